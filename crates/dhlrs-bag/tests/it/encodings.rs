//! Texts and documents in other encodings than UTF-8.

use std::io::{self, Read};

use dhlrs_bag::{
    Bag, Value,
    formats::{
        BEGINNING_BYTES_MAX, FormatError, FormatErrorKind as Kind, ReadLimits, ReadSetting,
        TextEncoding, Utf8Reader,
    },
};

fn utf8(bytes: &[u8], encoding: Option<&str>) -> Result<String, FormatError> {
    let encoding = encoding.map(|name| TextEncoding::named(name).unwrap());
    let mut text = String::new();
    Utf8Reader::new(bytes, encoding)
        .read_to_string(&mut text)
        .map_err(FormatError::io)?;
    Ok(text)
}

#[track_caller]
fn reads(bytes: &[u8], encoding: Option<&str>, wanted: &str) {
    assert_eq!(utf8(bytes, encoding).unwrap(), wanted);
    let encoding = encoding.map(|name| TextEncoding::named(name).unwrap());
    let mut text = String::new();
    let mut drip = Utf8Reader::new(Drip(bytes), encoding);
    drip.read_to_string(&mut text).unwrap();
    assert_eq!(text, wanted, "byte by byte");
}

/// Gives one byte at a time.
struct Drip<'a>(&'a [u8]);

impl Read for Drip<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let some = buffer.len().min(1);
        self.0.read(&mut buffer[..some])
    }
}

fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(to_bytes).collect()
}

#[test]
fn a_byte_order_mark_says_the_encoding_and_is_left_out() {
    let text = "æble;1\r\n😀;2\r\n";
    let marked = format!("\u{feff}{text}");
    reads(marked.as_bytes(), None, text);
    reads(&utf16(&marked, u16::to_le_bytes), None, text);
    reads(&utf16(&marked, u16::to_be_bytes), None, text);
    // It counts for more than what is said.
    reads(&utf16(&marked, u16::to_be_bytes), Some("latin1"), text);
    reads(b"", None, "");
    reads(b"a", None, "a");
}

#[test]
fn utf_16_without_a_mark_is_refused_unless_it_is_given() {
    for (to_bytes, name) in [
        (u16::to_le_bytes as fn(u16) -> [u8; 2], "utf-16le"),
        (u16::to_be_bytes, "utf-16be"),
    ] {
        let error = utf8(&utf16("a,b\n", to_bytes), None).unwrap_err();
        assert!(error.to_string().contains("UTF-16"), "{error}");
        reads(&utf16("a,ø\n", to_bytes), Some(name), "a,ø\n");
    }
}

#[test]
fn a_content_type_names_its_charset() {
    let named = |content_type| TextEncoding::of_content_type(content_type).map(TextEncoding::name);
    assert_eq!(
        named("text/plain; x=1; Charset=\"ISO-8859-1\""),
        Some("windows-1252")
    );
    assert_eq!(named("text/plain"), None);
}

#[test]
fn an_encoding_that_is_given_counts() {
    reads(b"caf\xe9 \x80", Some("ISO-8859-1"), "café €");
    reads(b"\x8e\xa1", Some("euc-jp"), "｡");
    reads(b"\xa0\x82", Some("UTF-16"), "芠");
}

#[test]
fn an_xml_declaration_says_the_encoding() {
    let limits = ReadLimits::default();
    for (bytes, wanted) in [
        (
            &b"<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?><r><a>caf\xe9</a></r>"[..],
            "café",
        ),
        (
            b"<?xml version='1.0' encoding = 'windows-1251' standalone='yes'?><r><a>\xc4\xe0</a></r>",
            "Да",
        ),
        // It was saved anew in UTF-8.
        (
            "<?xml version=\"1.0\" encoding=\"utf-16\"?><r><a>é</a></r>".as_bytes(),
            "é",
        ),
        (
            "<?xml version=\"1.0\" encoding=\"US-ASCII\"?><r><a>é</a></r>".as_bytes(),
            "é",
        ),
    ] {
        let bag = Bag::from_xml(bytes, &limits).unwrap();
        assert_eq!(bag.get("a"), Some(&Value::from(wanted)));
    }
    let declared = "\u{feff}<?xml version=\"1.0\" encoding=\"UTF-16\"?><r><a>é</a></r>";
    let bag = Bag::from_xml(&utf16(declared, u16::to_be_bytes), &limits).unwrap();
    assert_eq!(bag.get("a"), Some(&Value::from("é")));
    let error = Bag::from_xml(b"<?xml version=\"1.0\" encoding=\"cp850\"?><r/>", &limits);
    let error = error.unwrap_err();
    assert_eq!(error.setting(), Some(ReadSetting::Encoding));
    assert!(error.to_string().contains("`cp850`"), "{error}");
}

#[test]
fn encodings_have_the_names_that_people_use() {
    for (name, wanted) in [
        ("cp932", "Shift_JIS"),
        ("CP936", "GBK"),
        ("cp949", "EUC-KR"),
        ("cp950", "Big5"),
        ("cp1252", "windows-1252"),
        (" Latin-1", "windows-1252"),
        ("utf-8-sig", "UTF-8"),
        ("ASCII", "UTF-8"),
    ] {
        let encoding = TextEncoding::named(name).map(TextEncoding::name);
        assert_eq!(encoding, Some(wanted), "{name}");
    }
    assert_eq!(TextEncoding::named("cp850"), None);
}

#[test]
fn a_long_text_is_decoded_whole() {
    let text = "Größe;Höhe\r\n".repeat(20_000);
    let latin: Vec<u8> = text.chars().map(|char| u32::from(char) as u8).collect();
    assert!(utf8(&latin, Some("latin1")).unwrap() == text);
    assert!(utf8(text.as_bytes(), None).unwrap() == text);
    let marked = format!("\u{feff}{text}");
    assert!(utf8(&utf16(&marked, u16::to_le_bytes), None).unwrap() == text);
}

#[track_caller]
fn refuses(bytes: &[u8], encoding: Option<&str>, line: u64, part: &str) {
    let error = utf8(bytes, encoding).unwrap_err();
    assert_eq!((error.kind(), error.line()), (Kind::Syntax, Some(line)));
    assert!(error.to_string().contains(part), "{error}");
}

#[test]
fn an_invalid_byte_is_refused_with_its_line() {
    let latin = b"name;town\r\nJo\xe3o;S\xe3o Pedro\r\n";
    refuses(latin, None, 2, "not UTF-8");
    let far = [b"a,b\n".repeat(50_000).as_slice(), latin].concat();
    refuses(&far, None, 50_002, "not UTF-8");
    refuses(b"a\n\x81", Some("shift_jis"), 2, "not Shift_JIS");
}

#[test]
fn other_files_are_refused_with_their_format() {
    refuses(b"PK\x03\x04\x14\0\x06\0", None, 1, "workbook");
    refuses(b"\x1f\x8b\x08\0", None, 1, "gzip");
    refuses(b"bplist00\xd1\x01", None, 1, "property list");
    refuses(b"\xff\xfe\0\0a\0\0\0", None, 1, "UTF-32");
}

#[test]
fn no_text_follows_an_invalid_byte() {
    let mut reader = Utf8Reader::new(&b"one\ntwo\xffthree"[..], None);
    let mut begin = [0; 7];
    for _ in 0..2 {
        let error = FormatError::io(reader.read(&mut begin).unwrap_err());
        assert_eq!(error.line(), Some(2), "{error}");
    }
}

#[test]
fn the_beginning_stays_to_be_read() {
    let text = "0123456789".repeat(10_000);
    let mut reader = Utf8Reader::new(text.as_bytes(), None);
    let mut read = String::new();
    for _ in 0..3 {
        assert_eq!(
            reader.beginning().unwrap(),
            &text.as_bytes()[read.len()..][..BEGINNING_BYTES_MAX]
        );
        let some = reader.by_ref().take(7_000).read_to_string(&mut read);
        assert_eq!(some.unwrap(), 7_000);
    }
    reader.read_to_string(&mut read).unwrap();
    assert!(read == text);
}
