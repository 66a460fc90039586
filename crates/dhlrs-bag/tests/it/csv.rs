//! CSV in: the header labels the cells, rows are bags of Text.

use std::io::{self, Read};

use proptest::{collection::vec, prelude::*, sample::select};

use dhlrs_bag::formats::{
    CSV_ROW_BYTES_MAX, CsvReader, FormatError, FormatErrorKind as Kind, Item, ReadSetting,
    value_to_json,
};

// One row a line: two spaces a level, label, value.
fn show(items: &[Item]) -> String {
    let lines = items.iter().map(|item| match item {
        Item::Row(row) => {
            let value = row.value.as_ref();
            let value = value.map_or_else(|| "{}".to_owned(), value_to_json);
            format!("{}{} {value}", "  ".repeat(row.depth.into()), row.label)
        }
        other => format!("{other:?}"),
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn import(text: &[u8], key: Option<&str>) -> Result<Vec<Item>, FormatError> {
    CsvReader::new(text, key.map(str::to_owned)).collect()
}

#[track_caller]
fn refuses(text: &str, key: Option<&str>, kind: Kind, line: u64) {
    let error = import(text.as_bytes(), key).unwrap_err();
    assert_eq!((error.kind(), error.line()), (kind, Some(line)), "{error}");
}

#[test]
fn rows_are_bags_of_text() {
    let items = import(
        b"code,name\r\nAD-02,\"Canillo, \"\"C\"\"\nx\"\r\n007,\r\n",
        None,
    )
    .unwrap();
    let wanted = "0 {}\n  code \"AD-02\"\n  name \"Canillo, \\\"C\\\"\\nx\"\n1 {}\n  code \"007\"\n  name \"\"";
    assert_eq!(show(&items), wanted);
}

#[test]
fn a_key_column_labels_the_rows_and_stays() {
    let items = import(b"\xef\xbb\xbfcode,name\nAD-02,Canillo\n", Some("code")).unwrap();
    assert_eq!(
        show(&items),
        "AD-02 {}\n  code \"AD-02\"\n  name \"Canillo\""
    );
}

#[test]
fn mistakes_are_named_with_their_line() {
    refuses("", None, Kind::Syntax, 1);
    refuses("a,a\n", None, Kind::DuplicateLabel, 1);
    refuses("a,b\n1,2\n", Some("c"), Kind::MissingKey, 1);
    refuses("a,b\n1,2\n1,2,3\n", None, Kind::Syntax, 3);
    refuses("a,b\n1,2\n1,3\n", Some("a"), Kind::DuplicateKey, 3);
    refuses("a,b\n,2\n", Some("a"), Kind::BadLabel, 2);
}

#[test]
fn a_row_whose_key_is_no_label_is_skipped() {
    let text = format!("id,n\n1,a\n{},b\n,c\n2,d\n", "x".repeat(256));
    let (read, errors): (Vec<_>, Vec<_>) = CsvReader::new(text.as_bytes(), Some("id".to_owned()))
        .partition(|item: &Result<Item, FormatError>| item.is_ok());
    let read: Vec<Item> = read.into_iter().map(Result::unwrap).collect();
    assert_eq!(
        show(&read),
        "1 {}\n  id \"1\"\n  n \"a\"\n2 {}\n  id \"2\"\n  n \"d\""
    );
    let skipped = errors.into_iter().map(|error| {
        let error = error.unwrap_err();
        (error.kind(), error.line(), error.skipped_nodes())
    });
    let wanted = [3, 4].map(|line| (Kind::BadLabel, Some(line), 3));
    assert_eq!(skipped.collect::<Vec<_>>(), wanted);
}

#[test]
fn a_quote_that_never_closes_does_not_take_the_file_into_memory() {
    let text = format!("a\n\"{}", "x".repeat(CSV_ROW_BYTES_MAX + 100_000));
    let error = import(text.as_bytes(), None).unwrap_err();
    assert_eq!(error.kind(), Kind::TooLarge, "{error}");
}

#[test]
fn a_quote_that_is_not_closed_is_named_where_it_opens() {
    refuses("a,b\n1,\"2\n3,4\n", None, Kind::Syntax, 2);
    refuses("a,b\n\"x\ny\",1\n1,\"2", None, Kind::Syntax, 4);
    refuses("\"a", None, Kind::Syntax, 1);
    let error = import(b"a\n\"x", None).unwrap_err();
    assert!(error.to_string().contains("not closed"), "{error}");
}

#[test]
fn nothing_stands_between_a_closing_quote_and_the_end_of_the_cell() {
    refuses("a,b\n1,\"2\"x\n", None, Kind::Syntax, 2);
    refuses("a,b\n1,\"2\" \n", None, Kind::Syntax, 2);
    refuses("a,b\n\"x\ny\"z,2\n", None, Kind::Syntax, 3);
    refuses("a,b\n1,\"2\"\"\"x\n", None, Kind::Syntax, 2);
    refuses("\u{feff}\"a\"b\n", None, Kind::Syntax, 1);
}

#[test]
fn rows_before_a_mistake_are_read() {
    let mut reader = CsvReader::new("a\n1\n\"2\"x\n".as_bytes(), None);
    let read: Vec<_> = reader.by_ref().take(2).map(Result::unwrap).collect();
    assert_eq!(show(&read), "0 {}\n  a \"1\"");
    assert_eq!(reader.next().unwrap().unwrap_err().line(), Some(3));
}

/// Gives one byte at a time.
struct Drip<'a>(&'a [u8]);

impl Read for Drip<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let some = buffer.len().min(1);
        self.0.read(&mut buffer[..some])
    }
}

#[test]
fn quotes_that_are_right_are_read_however_the_bytes_come() {
    for text in [
        "\"a\",b\r\n\"1\"\"\",\"x,\ny\"\r\n",
        "\u{feff}a,b\n\"1\"\"\",\"x,\ny\"",
        "a,b\r\"1\"\"\",\"x,\ny\"\r",
    ] {
        for items in [
            import(text.as_bytes(), None),
            CsvReader::new(Drip(text.as_bytes()), None).collect(),
        ] {
            let shown = show(&items.unwrap());
            assert!(
                shown.contains("\"1\\\"\"") && shown.contains("\"x,\\ny\""),
                "{shown}"
            );
        }
    }
    // Within a cell that does not begin with one, a quote is text.
    let items = import(b"size\n5\" pipe\n a \"x\"\n", None).unwrap();
    assert_eq!(
        show(&items),
        "0 {}\n  size \"5\\\" pipe\"\n1 {}\n  size \" a \\\"x\\\"\""
    );
}

// The rows of a table, each as its label and its cells in one line.
fn rows(text: &str) -> Result<Vec<String>, FormatError> {
    let mut rows = Vec::new();
    for item in CsvReader::new(text.as_bytes(), None) {
        let Item::Row(row) = item? else { continue };
        match row.value {
            None => rows.push(format!("{}:", row.label)),
            Some(value) => {
                let value = value.as_text().unwrap().to_owned();
                *rows.last_mut().unwrap() += &format!(" {}={value}", row.label);
            }
        }
    }
    Ok(rows)
}

#[track_caller]
fn has(text: &str, wanted: &[&str]) {
    assert_eq!(rows(text).unwrap(), wanted, "{text:?}");
}

#[track_caller]
fn tells(text: &str, setting: ReadSetting, line: u64, part: &str) {
    let error = rows(text).unwrap_err();
    let told = (error.setting(), error.line());
    assert_eq!(told, (Some(setting), Some(line)), "{error}");
    assert!(error.to_string().contains(part), "{error}");
}

#[test]
fn the_header_says_what_separates_the_columns() {
    let wanted = ["0: id=P1 depth=12,5", "1: id=P2 depth=7"];
    has("id;depth\nP1;12,5\nP2;7\n", &wanted);
    has("id\tdepth\nP1\t12,5\nP2\t7\n", &wanted);
    has("id|depth\nP1|12,5\nP2|7\n", &wanted);
    has("id,depth\nP1,\"12,5\"\nP2,7\n", &wanted);
    has("sep=;\r\nid;depth\r\nP1;12,5\r\nP2;7\r\n", &wanted);
    has("sep=.\nid.depth\nP1.\"12,5\"\nP2.7\n", &wanted);
    has("\"id;x\",n\n1,2\n", &["0: id;x=1 n=2"]);
    has("id\n1\n", &["0: id=1"]);
    has("id,in|out\n", &[]);
}

#[test]
fn a_header_with_several_separators_is_settled_by_the_rows_or_not_at_all() {
    has("id,state (0;1)\nP1,0\n", &["0: id=P1 state (0;1)=0"]);
    let wanted = ["0: id=P1 m, kg=1,5 n=1", "1: id=P2 m, kg=3 n=1"];
    has("id;m, kg;n\nP1;1,5;1\nP2;3;1\n", &wanted);
    tells(
        "id;depth, m\nP1;12,5\n",
        ReadSetting::Separator,
        1,
        "`,` and `;`",
    );
    let text = "id;depth, m\nP1;12,5\n";
    let given = CsvReader::new(text.as_bytes(), None).separated_by(b';');
    let items: Vec<Item> = given.collect::<Result<_, _>>().unwrap();
    assert_eq!(show(&items), "0 {}\n  id \"P1\"\n  depth, m \"12,5\"");
}

#[test]
fn a_title_above_the_header_is_reported_and_can_be_left_out() {
    let titles = [
        "Pumps of 2024\n\nid;depth\nP1;12\n",
        "Pumps of 2024;\n;\nid;depth\nP1;12\n",
        "Pumps, all\n\nid;depth\nP1;12\n",
        "Pumps, all\n\nid;depth\nP1;12\nP2;1,5\n",
        "Pumps\n\nid,depth\nP1,12\n",
    ];
    for text in titles {
        let error = rows(text).unwrap_err();
        assert_eq!(error.setting(), Some(ReadSetting::HeaderLine), "{error}");
        let reader = CsvReader::new(text.as_bytes(), None).header_on_line(3);
        let items: Vec<Item> = reader.collect::<Result<_, _>>().unwrap();
        let shown = show(&items);
        assert!(
            shown.starts_with("0 {}\n  id \"P1\"\n  depth \"12\""),
            "{shown}"
        );
    }
}

#[test]
fn decimal_commas_are_no_columns_where_last_cells_are_missing() {
    has(
        "well;depth;note\nW1;31,5\nW2;8,25\n",
        &["0: well=W1 depth=31,5 note=", "1: well=W2 depth=8,25 note="],
    );
}

#[test]
fn a_surplus_cell_beside_a_decimal_comma_is_reported_with_its_line() {
    let text = "id;price\n100;9,00;extra\n";
    tells(text, ReadSetting::HeaderLine, 2, "`extra` is in column 3");
}

#[test]
fn a_header_that_comes_again_is_no_row() {
    let joined = "id,n\nP1,1\n\u{feff}id,n\nP2,2\n\u{feff}\"id\",n\nP3,3\n";
    has(joined, &["0: id=P1 n=1", "1: id=P2 n=2", "2: id=P3 n=3"]);
    has("id,,n\nid,,n\nP1,,1\n", &["0: id=P1 n=1"]);
    // A list of words can have any word.
    has("word\nword\nother\n", &["0: word=word", "1: word=other"]);
}

#[test]
fn a_header_of_another_order_is_reported() {
    let joined = "id,name,depth\nP1,Ana,3\n";
    for header in [
        "name,id,depth",
        "ID,Name,Depth",
        "id, name, depth",
        "id,name,metres",
        "depth,id,",
        "id,depth",
    ] {
        refuses_saying(
            &format!("{joined}{header}\nP2,Ola,4\n"),
            3,
            "differs from line 1",
        );
    }
    has(
        "id,name\nname,name\nid,\n",
        &["0: id=name name=name", "1: id=id name="],
    );
}

#[test]
fn quotes_after_spaces_are_reported() {
    refuses_saying(
        "id,name\n1, \"Ana, Ola\"\n",
        2,
        "there are spaces before a quoted cell",
    );
    refuses_saying(
        "id,name\n  \"1\",Ana\n",
        2,
        "there are spaces before a quoted cell",
    );
    has("id,size\n 1 , 5\"\n", &["0: id= 1  size= 5\""]);
}

fn refuses_saying(text: &str, line: u64, part: &str) {
    let error = rows(text).unwrap_err();
    assert_eq!((error.kind(), error.line()), (Kind::Syntax, Some(line)));
    assert!(error.to_string().contains(part), "{text}: {error}");
}

#[test]
fn rows_quoted_as_a_whole_are_reported() {
    refuses_saying("id,name\n\"1,Ana\"\n", 2, "`1,Ana` is the only cell");
    for separator in [",", ";"] {
        let text = "\"id,name\"\n\"1,\"\"Ana\"\"\"\n".replace(',', separator);
        refuses_saying(&text, 2, "remove the outer quotes");
    }
    has("\"name, first\"\nAna\n", &["0: name, first=Ana"]);
    has("id,name\n\"1,Ana\",\n", &["0: id=1,Ana name="]);
}

#[test]
fn backslashes_before_quotes_are_reported_and_others_are_text() {
    for row in [
        r#"1,"a \"b\" c""#,
        r#"1,"a\", b""#,
        r#"1,"5\"",2"#,
        r#""\"a\"",1"#,
    ] {
        refuses_saying(&format!("id,a,b\n{row}\n2,\"x\",\"y\"\n"), 2, "backslash");
    }
    has(
        "dir,n\n\"C:\\new\\\",5\"\n".trim_end_matches("\"\n"),
        &["0: dir=C:\\new\\ n=5"],
    );
    has(
        "dir,n\n\"C:\\new\\\",1\nx,5\"\n",
        &["0: dir=C:\\new\\ n=1", "1: dir=x n=5\""],
    );
}

#[test]
fn pages_and_documents_are_no_tables() {
    for (text, part) in [
        (
            "\n<!DOCTYPE html>\n<html><p>Log in, please</p></html>",
            "HTML",
        ),
        ("<HTML><body>1,2</body></HTML>", "HTML"),
        ("<?xml version=\"1.0\"?><r/>", "XML"),
        ("<r><a>1</a></r>\n", "XML"),
        ("[\n  {\"id\": 1}]", "JSON"),
        ("{\"id\": 1, \"n\": 2}", "JSON"),
    ] {
        refuses_saying(text, 1, part);
    }
    has("<DATE>,[n]\n1,2\n", &["0: <DATE>=1 [n]=2"]);
    has("[n],<DATE>\n1,2\n", &["0: [n]=1 <DATE>=2"]);
}

#[test]
fn rows_without_text_and_cells_beyond_the_columns_are_no_data() {
    has(
        "id,n\r\n,\r\nP1,1\r\n , \r\n\"\",\"\"\r\n",
        &["0: id=P1 n=1"],
    );
    has(
        "id,n,,\nP1,1,,\nP2,2,,,\n",
        &["0: id=P1 n=1", "1: id=P2 n=2"],
    );
    has("id,,n\nP1,,1\n", &["0: id=P1 n=1"]);
    has("id,n,m\nP1\nP2,2\n", &["0: id=P1 n= m=", "1: id=P2 n=2 m="]);
    tells(
        "id,n,\nP1,1,x\n",
        ReadSetting::HeaderLine,
        2,
        "`x` is in column 3",
    );
    tells(
        "id,n\nP1,1,50\n",
        ReadSetting::HeaderLine,
        2,
        "`50` is in column 3",
    );
}

#[test]
fn errors_name_the_line_that_an_editor_shows() {
    for end in ["\n", "\r\n", "\r"] {
        let text = "a,b\n\n\n\"x\ny\",2\n\n1,2,3\n".replace('\n', end);
        refuses(&text, None, Kind::Syntax, 7);
    }
    refuses("a,b\n\n\n1,2\n1,\"2\n", None, Kind::Syntax, 5);
}

#[test]
fn tables_are_read_in_the_encoding_that_they_say() {
    let text = "\u{feff}id\tname\r\n1\tSão\r\n";
    let bytes: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let items = import(&bytes, Some("id")).unwrap();
    assert_eq!(show(&items), "1 {}\n  id \"1\"\n  name \"São\"");
    let error = import(b"id,name\n1,a\n2,S\xe3o\n", None).unwrap_err();
    assert_eq!((error.kind(), error.line()), (Kind::Syntax, Some(3)));
}

// Fragments of valid and malformed tables.
const PIECES: [&[u8]; 16] = [
    b"a",
    b"12,5",
    b" ",
    b",",
    b";",
    b"\t",
    b"|",
    b"\"",
    b"\"\"",
    b"\r",
    b"\n",
    b"\r\n",
    b"sep=;",
    b"\xc3\xa9",
    b"\xe9",
    b"\xef\xbb\xbf",
];

proptest! {
    #[test]
    fn any_table_ends_and_is_the_same_however_its_bytes_come(
        pieces in vec(select(&PIECES[..]), 0..40),
        header_line in 0..4_u64,
    ) {
        let text = pieces.concat();
        // Up to the first error that ends the table.
        let read = |reader: &mut dyn Iterator<Item = Result<Item, FormatError>>| {
            let mut read = Vec::new();
            for item in reader {
                let is_end = item.as_ref().is_err_and(|error| error.skipped_nodes() == 0);
                read.push(item.map_err(|error| (error.to_string(), error.line())));
                if is_end {
                    break;
                }
            }
            read
        };
        let whole = read(&mut CsvReader::new(&text[..], None).header_on_line(header_line));
        let drip = read(&mut CsvReader::new(Drip(&text), None).header_on_line(header_line));
        prop_assert_eq!(&whole, &drip);
        // A header that is missing would be on the line behind the last.
        let lines = 2 + text.iter().filter(|byte| matches!(byte, b'\r' | b'\n')).count() as u64;
        if let Some(Err((error, line))) = whole.last() {
            prop_assert!(line.is_some_and(|line| line <= lines), "{error}");
        }
    }
}
