//! Imports of real-world files: the resulting tree, or the error message.

use serde_json::Value as Json;

use crate::world::{Done, Server, World, text};

/// A node that takes one file after the other, each into a bag of its own.
pub(crate) struct Files {
    world: World,
    server: Server,
}

impl Files {
    pub(crate) fn new() -> Self {
        let world = World::new();
        let server = world.serve::<&str>(&[]);
        Self { world, server }
    }

    fn import(&self, name: &str, content: &[u8], words: &[&str]) -> (String, Done) {
        let file = self.world.file(name, content);
        let target = format!("//main/{}", name.replace('.', "-"));
        self.server.dhlrs(&self.world, &["rm", &target]);
        let words = [&["import", &target, text(&file)], words].concat();
        let done = self.server.dhlrs(&self.world, &words);
        (target, done)
    }

    /// The file is imported whole, and `dhlrs get` prints this then.
    #[track_caller]
    pub(crate) fn reads(
        &self,
        name: &str,
        content: impl AsRef<[u8]>,
        words: &[&str],
        wanted: &str,
    ) {
        let (target, done) = self.import(name, content.as_ref(), words);
        assert_eq!((done.code, done.err.as_str()), (0, ""), "{name}: {done:?}");
        let got = self.server.dhlrs(&self.world, &["get", &target]).ok();
        let [got, wanted] = [got.as_str(), wanted].map(|json| -> Json {
            serde_json::from_str(json).unwrap_or_else(|cause| panic!("{name}: {cause}: {json}"))
        });
        assert_eq!(got, wanted, "{name}");
    }

    /// Nothing of the file is imported; the message has these parts.
    #[track_caller]
    pub(crate) fn refuses(
        &self,
        name: &str,
        content: impl AsRef<[u8]>,
        words: &[&str],
        parts: &[&str],
    ) {
        let (target, done) = self.import(name, content.as_ref(), words);
        let said = done.fails(2);
        for part in parts {
            assert!(said.contains(part), "{name}: {part:?} in {said}");
        }
        let got = self.server.dhlrs(&self.world, &["get", &target]);
        assert_eq!(got.code, 1, "{name}: {got:?}");
    }
}

pub(crate) fn utf16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    let marked = format!("\u{feff}{text}");
    marked.encode_utf16().flat_map(to_bytes).collect()
}

// Encodes a string that contains only Latin-1 characters.
fn latin1(text: &str) -> Vec<u8> {
    text.chars()
        .map(|char| u8::try_from(u32::from(char)).unwrap())
        .collect()
}

const WELLS: &str =
    r#"[{"well":"W1","place":"Norte","depth":"31,5m"},{"well":"W2","place":"Sul","depth":"8"}]"#;

#[test]
fn tables_with_other_separators() {
    let files = Files::new();
    for (name, content) in [
        (
            "semicolon.csv",
            "well;place;depth\r\nW1;Norte;31,5m\r\nW2;Sul;8\r\n",
        ),
        (
            "tab.csv",
            "well\tplace\tdepth\nW1\tNorte\t31,5m\nW2\tSul\t8\n",
        ),
        ("pipe.csv", "well|place|depth\nW1|Norte|31,5m\nW2|Sul|8\n"),
        (
            "comma.csv",
            "well,place,depth\nW1,Norte,\"31,5m\"\nW2,Sul,8\n",
        ),
        (
            "named.csv",
            "sep=;\r\nwell;place;depth\r\nW1;Norte;31,5m\r\nW2;Sul;8\r\n",
        ),
        (
            "ending.tsv",
            "well\tplace\tdepth\nW1\tNorte\t31,5m\nW2\tSul\t8\n",
        ),
        (
            "quoted.csv",
            "\"well\";\"place\";\"depth\"\n\"W1\";\"Norte\";\"31,5m\"\n\"W2\";\"Sul\";\"8\"\n",
        ),
    ] {
        files.reads(name, content, &[], WELLS);
    }
    let given = "well:place:depth\nW1:Norte:31,5m\nW2:Sul:8\n";
    files.reads("given.csv", given, &["--delimiter", ":"], WELLS);
    files.reads("given.txt", given, &["--delimiter", ":"], WELLS);
    let unclear = "well;depth, m\nW1;31,5\nW2;8,0\n";
    files.refuses(
        "unclear.csv",
        unclear,
        &[],
        &["line 1", "`,` and `;`", "--delimiter"],
    );
    files.reads(
        "unclear.csv",
        unclear,
        &["--delimiter", ";", "--key", "well"],
        r#"{"W1":{"well":"W1","depth, m":"31.5"},"W2":{"well":"W2","depth, m":"8.0"}}"#,
    );
}

#[test]
fn tables_with_more_and_less_than_their_cells() {
    let files = Files::new();
    for (name, content) in [
        (
            "empty-rows.csv",
            "well,place,depth\r\n,,\r\nW1,Norte,\"31,5m\"\r\n\r\n , ,\r\nW2,Sul,8\r\n,,\r\n,,\r\n",
        ),
        (
            "comma-behind.csv",
            "well,place,depth,\nW1,Norte,\"31,5m\",\nW2,Sul,8,\n",
        ),
        (
            "empty-columns.csv",
            "well,,place,depth,,\nW1,,Norte,\"31,5m\",,\nW2,,Sul,8\n",
        ),
        (
            "old-mac.csv",
            "well,place,depth\rW1,Norte,\"31,5m\"\rW2,Sul,8\r",
        ),
    ] {
        files.reads(name, content, &[], WELLS);
    }
    files.reads(
        "missing-cells.csv",
        "well,place,depth\r\nW1\r\nW2,Sul\r\n",
        &[],
        r#"[{"well":"W1","place":"","depth":""},{"well":"W2","place":"Sul","depth":""}]"#,
    );
    // A decimal comma without quotes.
    files.refuses(
        "decimal-comma.csv",
        "well,depth\r\n\r\nW1,31,5\r\n",
        &[],
        &["line 3", "`5`", "column 3", "quotes"],
    );
    for (name, title) in [
        ("title.csv", "Wells, spring\n\n"),
        ("title-cells.csv", "Wells;;\n;;\n"),
        ("title-alone.csv", "Wells\n\n"),
    ] {
        let table = format!("{title}well;place;depth\nW1;Norte;31,5m\nW2;Sul;8\n");
        let (target, done) = files.import(name, table.as_bytes(), &[]);
        assert!(
            done.err.contains("line 3 is read as the header"),
            "{done:?}"
        );
        assert_eq!(
            files
                .server
                .dhlrs(&files.world, &["get", &target])
                .ok()
                .replace('\n', ""),
            WELLS
        );
        let unclear = table.replace("well;", "a;b;c\nwell;");
        files.refuses(name, unclear, &[], &["line ", "--header-line"]);
        files.reads(name, &table, &["--header-line", "3"], WELLS);
    }
    files.refuses(
        "open-quote.csv",
        "well,place\r\n\r\nW1,\"Norte\r\nW2,Sul\r\n",
        &[],
        &["line 3", "not closed"],
    );
}

#[test]
fn a_row_whose_key_is_too_long_is_named_and_the_others_are_there() {
    let files = Files::new();
    let table = format!("id,n\na,1\n{},2\nb,3\n", "x".repeat(256));
    let (target, done) = files.import("long-key.csv", table.as_bytes(), &["--key", "id"]);
    assert!(
        done.fails(1).contains("3 bag nodes were skipped"),
        "{done:?}"
    );
    assert!(
        done.err.contains("skipped: line 3: the key: `xxx"),
        "{done:?}"
    );
    assert!(done.err.len() < 600, "{done:?}");
    let got = files.server.dhlrs(&files.world, &["get", &target]).ok();
    let got: Json = serde_json::from_str(&got).unwrap();
    let wanted = serde_json::json!({"a": {"id": "a", "n": 1}, "b": {"id": "b", "n": 3}});
    assert_eq!(got, wanted);
}

#[test]
fn files_in_other_encodings() {
    let files = Files::new();
    let table = "id;town\r\n1;São João\r\n";
    let wanted = r#"[{"id":1,"town":"São João"}]"#;
    files.reads("mark.csv", format!("\u{feff}{table}"), &[], wanted);
    files.reads("little.csv", utf16(table, u16::to_le_bytes), &[], wanted);
    files.reads("big.csv", utf16(table, u16::to_be_bytes), &[], wanted);
    let unmarked = &utf16(table, u16::to_le_bytes)[2..];
    files.refuses("unmarked.csv", unmarked, &[], &["UTF-16", "--encoding"]);
    let sheet = "id\ttown\r\n1\tSão João\r\n";
    files.reads("sheet.txt", utf16(sheet, u16::to_le_bytes), &[], wanted);
    let latin = latin1(table);
    files.refuses(
        "latin.csv",
        &latin,
        &[],
        &["line 2", "not UTF-8", "--encoding"],
    );
    files.reads("latin.csv", &latin, &["--encoding", "windows-1252"], wanted);

    let json = "[{\"id\":1,\"town\":\"São João\"}]";
    files.reads("mark.json", format!("\u{feff}{json}"), &[], wanted);
    files.reads("little.json", utf16(json, u16::to_le_bytes), &[], wanted);
    files.refuses(
        "latin.json",
        latin1(json),
        &[],
        &["line 1", "not UTF-8", "--encoding"],
    );
    files.reads(
        "latin.json",
        latin1(json),
        &["--encoding", "latin1"],
        wanted,
    );

    let xml = "<r><town>São João</town></r>";
    let wanted = r#"{"town":"São João"}"#;
    for (name, declared) in [("a.xml", "ISO-8859-1"), ("b.xml", "windows-1252")] {
        let declared = format!("<?xml version=\"1.0\" encoding=\"{declared}\"?>\n{xml}");
        files.reads(name, latin1(&declared), &[], wanted);
    }
    let declared = format!("<?xml version=\"1.0\" encoding=\"UTF-16\"?>\n{xml}");
    files.reads("c.xml", utf16(&declared, u16::to_be_bytes), &[], wanted);
    files.refuses(
        "d.xml",
        latin1(xml),
        &[],
        &["line 1", "not UTF-8", "--encoding"],
    );
    files.reads("d.xml", latin1(xml), &["--encoding", "latin1"], wanted);
    let declared = "<?xml version=\"1.0\" encoding=\"cp850\"?><r/>";
    files.refuses("e.xml", declared, &[], &["cp850", "UTF-8"]);
}

#[test]
fn the_format_is_detected_from_the_name_or_the_first_bytes() {
    let files = Files::new();
    let wanted = r#"[{"id":"a"},{"id":"b"}]"#;
    for (name, content) in [
        ("a.jsonl", "{\"id\":\"a\"}\n{\"id\":\"b\"}\n"),
        ("a.ndjson", "{\"id\":\"a\"}\r\n\r\n{\"id\":\"b\"}"),
        ("lines.json", "{\"id\":\"a\"}\n{\"id\":\"b\"}\n"),
        ("a.log", "{\"id\":\"a\"}\n{\"id\":\"b\"}\n"),
        ("a.geojson", "[{\"id\":\"a\"},\n{\"id\":\"b\"}]"),
        ("a.tsv", "id\na\nb\n"),
        ("a.TAB", "id\na\nb\n"),
    ] {
        files.reads(name, content, &[], wanted);
    }
    let keyed = r#"{"a":{"id":"a"},"b":{"id":"b"}}"#;
    let lines = "{\"id\":\"a\"}\n{\"id\":\"b\"}\n";
    files.reads("keyed.jsonl", lines, &["--key", "id"], keyed);
    let wanted = r#"{"name":"Ridge"}"#;
    for name in ["a.gpx", "a.svg", "a.plist", "a.kml", "none"] {
        files.reads(name, "\n<doc><name>Ridge</name></doc>", &[], wanted);
    }
    files.refuses(
        "book.csv",
        b"PK\x03\x04\x14\0\0\0",
        &[],
        &["workbook", "CSV"],
    );
    files.refuses("list.plist", b"bplist00\xd1\x01", &[], &["plutil"]);
    files.refuses("a.txt", "Dear Ana", &[], &["line 1", "--format"]);
    files.refuses("bad.jsonl", "{\"id\":1}\n\n{\"id\":2,}\n", &[], &["line 3"]);
}

#[test]
fn files_that_were_joined_or_come_from_dos() {
    let files = Files::new();
    let wanted = r#"[{"id":"a","n":1},{"id":"b","n":2}]"#;
    for (name, content) in [
        ("joined.csv", "id,n\na,1\nid,n\nb,2\n"),
        (
            "marked.csv",
            "\u{feff}id;n\r\na;1\r\n\u{feff}id;n\r\nb;2\r\n",
        ),
        ("dos.csv", "id,n\r\na,1\r\nb,2\r\n\u{1a}"),
    ] {
        files.reads(name, content, &[], wanted);
    }
}

#[test]
fn tables_in_another_dialect_and_other_files_are_reported() {
    let files = Files::new();
    for (name, content, parts) in [
        (
            "rows.csv",
            "id,name,n\n\"1,Ana,5\"\n\"2,Eva,6\"\n",
            ["line 2", "remove the outer quotes"],
        ),
        (
            "lines.csv",
            "\"id;name\"\n\"1;Ana\"\n",
            ["line 2", "remove the outer quotes"],
        ),
        (
            "backslash.csv",
            "id,said\n1,\"a \\\"b\\\" c\"\n",
            ["line 2", r#"write each `\"` as `""`"#],
        ),
        (
            "page.csv",
            "<!doctype html>\n<html><head><title>Log in, please</title></head></html>",
            ["line 1", "an HTML page"],
        ),
        ("saved.csv", "[{\"id\": 1, \"n\": 2}]", ["JSON", "--format"]),
    ] {
        files.refuses(name, content, &[], &parts);
    }
    // Last cells are missing, and the commas are those of numbers.
    files.reads(
        "decimal.csv",
        "well;depth;note\nW1;31,5\nW2;8,25\n",
        &[],
        r#"[{"well":"W1","depth":"31.5","note":""},{"well":"W2","depth":"8.25","note":""}]"#,
    );
    files.reads(
        "names.csv",
        b"id\n\x93\x8c\x8b\x9e\n",
        &["--encoding", "cp932"],
        r#"[{"id":"東京"}]"#,
    );
}
