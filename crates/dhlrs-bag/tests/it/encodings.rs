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
fn utf_16_without_a_mark_is_known_by_its_zero_bytes() {
    reads(&utf16("a,ø\n", u16::to_le_bytes), None, "a,ø\n");
    reads(&utf16("a,ø\n", u16::to_be_bytes), None, "a,ø\n");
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
fn a_document_in_utf_8_is_read_so_whatever_one_byte_encoding_it_declares() {
    let declared = |name: &str| format!("<?xml version=\"1.0\" encoding=\"{name}\"?>");
    let blank = |name: &str| {
        declared(name).replace(
            &format!("encoding=\"{name}\""),
            &" ".repeat(11 + name.len()),
        )
    };
    // The first character beyond ASCII stands across the end of what is read at once, or near it.
    for spaces in [0, 16_000, 16_320, 16_321, 16_322, 16_323, 16_324, 40_000] {
        for name in ["ISO-8859-1", "windows-1252"] {
            let text = format!("{}<a>José €</a>", " ".repeat(spaces));
            let wanted = blank(name) + &text;
            reads((declared(name) + &text).as_bytes(), None, &wanted);
            let mut latin = (declared(name) + &" ".repeat(spaces)).into_bytes();
            latin.extend(b"<a>Jos\xe9 \x80</a>");
            reads(&latin, None, &wanted);
        }
    }
    let document = declared("ISO-8859-1") + "<a>José</a>";
    let overruled = |encoding| {
        let mut reader = Utf8Reader::new(document.as_bytes(), encoding);
        let mut text = String::new();
        reader.read_to_string(&mut text).unwrap();
        (
            reader.overruled().map(TextEncoding::name),
            text.contains("José"),
        )
    };
    assert_eq!(overruled(None), (Some("windows-1252"), true));
    // An explicit encoding takes precedence.
    assert_eq!(overruled(TextEncoding::named("latin1")), (None, false));
    // Two bytes of another encoding for one character are often UTF-8, too.
    reads(
        b"<?xml version='1.0' encoding='gbk'?><a>\xc4\xa3</a>",
        None,
        "<?xml version='1.0'               ?><a>模</a>",
    );
}

#[test]
fn marks_of_joined_files_and_the_end_mark_of_dos_are_left_out() {
    let joined = "\u{feff}\u{feff}a\n\u{feff}b\r\u{feff}ｃ\u{feff}d\u{1a}\n\u{1a}";
    reads(joined.as_bytes(), None, "a\nb\rｃ\u{feff}d\u{1a}\n");
    reads(
        &utf16(joined, u16::to_le_bytes),
        None,
        "a\nb\rｃ\u{feff}d\u{1a}\n",
    );
    let long = "\n\u{feff}é".repeat(20_000);
    assert!(utf8(long.as_bytes(), None).unwrap() == "\né".repeat(20_000));
    reads(b"\x1a", None, "");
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
fn another_encoding_is_named_with_the_line_as_it_reads_then() {
    let latin = b"name;town\r\nJo\xe3o;S\xe3o Pedro\r\n";
    refuses(
        latin,
        None,
        2,
        "not UTF-8; decoded as windows-1252, it reads `João;São Pedro`",
    );
    let far = [b"a,b\n".repeat(50_000).as_slice(), latin].concat();
    refuses(&far, None, 50_002, "João;São Pedro");
    let japanese = b"\x96\xbc\x91O,\x8f\x5a\x8f\x8a\n\x93\x8c\x8b\x9e,\x91\xe5\x8d\xe3\n";
    refuses(
        japanese,
        None,
        1,
        "decoded as Shift_JIS, it reads `名前,住所`",
    );
    refuses(
        b"item,price\ntea,\xa35\n",
        None,
        2,
        "decoded as windows-1252, it reads `tea,£5`",
    );
    let polish = b"Miasto;Ulica\n\xa3\xf3d\x9f;D\xb3uga\nGda\xf1sk;\xa3\xb9kowa\n";
    refuses(
        polish,
        None,
        2,
        "decoded as windows-1250, it reads `Łódź;Długa`",
    );
    refuses(b"a\n\x81", Some("shift_jis"), 2, "not valid Shift_JIS");
    refuses(b"a\n\0\xff\0", None, 2, "zero bytes");
}

#[test]
fn other_files_are_refused_with_their_format() {
    refuses(b"PK\x03\x04\x14\0\x06\0", None, 1, "workbook");
    refuses(b"\x1f\x8b\x08\0", None, 1, "gzip");
    refuses(b"bplist00\xd1\x01", None, 1, "property list");
    refuses(b"\xff\xfe\0\0a\0\0\0", None, 1, "UTF-32");
}

#[test]
fn text_before_an_invalid_byte_can_be_read() {
    let mut reader = Utf8Reader::new(&b"one\ntwo\xff"[..], None);
    assert_eq!(reader.beginning().unwrap(), b"one\ntwo");
    let mut begin = [0; 7];
    reader.read_exact(&mut begin).unwrap();
    assert_eq!(&begin, b"one\ntwo");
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
