//! The law of each format: an export, imported into an empty store, exports the same again.

use std::io::Cursor;

use dhlrs_bag::document::{Action, Document};
use dhlrs_files::{Export, FileError, FileErrorKind, Import, OutputFormat};
use dhlrs_node::StoreHandle;
use dhlrs_process_testkit::{Random, repetitions};
use serde_json::{Value as Json, json};

use crate::lists::{both_kinds, shown};

/// Texts that are syntax or another type in some format.
const PIECES: [&str; 52] = [
    "",
    " ",
    "a",
    "Zoë",
    "𝄞",
    "0",
    "007",
    "1.10",
    "-5",
    "1e5",
    "1,5",
    "+49",
    "true",
    "No",
    "null",
    "~",
    "=1",
    "'",
    "\"",
    "\\",
    "\n",
    "\r\n",
    "\t",
    ",",
    ";",
    "|",
    "#",
    " #",
    ": ",
    "- ",
    "---",
    "<<",
    "[",
    "{",
    "<b>",
    "&",
    "*",
    "!",
    "$",
    "${a}",
    "$dec",
    "`",
    "%",
    "@",
    ".",
    "_",
    "a_1",
    "\u{1b}",
    "\u{85}",
    "\u{a0}",
    "\u{2028}",
    "2026-01-31T12:00:00Z",
];

fn text(random: &mut Random) -> String {
    (0..=random.below(2))
        .map(|_| random.pick(&PIECES))
        .collect()
}

fn key(random: &mut Random) -> String {
    if random.chance(75) {
        return format!("k{}", random.below(5));
    }
    // A document takes `$dec` for a type tag.
    text(random).replace("$dec", "cent")
}

fn scalar(random: &mut Random) -> Json {
    match random.below(30) {
        0 => Json::Null,
        1..=3 => json!(random.chance(50)),
        4..=8 => json!(random.pick(&[0, -7, 42, i64::MAX])),
        9..=11 => json!(random.pick(&[0.5, -2.0, 1e300, 1e-7])),
        12 => json!({"$dec": random.pick(&["1.50", "3"])}),
        13 => json!({"$dt": "2026-01-31T12:00:00.5Z"}),
        14 => json!({"$b64": random.pick(&["", "+/8="])}),
        15 => json!({"$f": random.pick(&["nan", "-inf"])}),
        _ => json!(text(random)),
    }
}

fn collection(random: &mut Random, depth: usize) -> Json {
    let is_list = random.chance(40);
    let members = (0..random.below(5)).map(|_| {
        let is_scalar = depth == 0 || random.chance(35);
        let member = if is_scalar {
            scalar(random)
        } else {
            collection(random, depth - 1)
        };
        (key(random), member)
    });
    if is_list {
        return members.map(|(_, member)| member).collect();
    }
    members.collect()
}

/// `None`: the format cannot hold the data.
async fn export(store: &StoreHandle, path: &str, format: OutputFormat) -> Option<String> {
    let mut out = Vec::new();
    match Export::new(store, path)
        .format(format)
        .write(&mut out)
        .await
    {
        Ok(_) => Some(String::from_utf8(out).unwrap()),
        Err(error) => {
            let kinds = [FileErrorKind::Unwritable, FileErrorKind::NotATable];
            assert!(kinds.contains(&error.kind()), "{error}");
            None
        }
    }
}

async fn law(name: &str, is_typed: bool) {
    let format = match OutputFormat::of_file_name(name).unwrap() {
        OutputFormat::Json if is_typed => OutputFormat::TypedJson,
        OutputFormat::Xml if is_typed => OutputFormat::TypedXml,
        format => format,
    };
    let (_node, stores) = both_kinds().await;
    let (seeds, mut written, mut ambiguous) = (repetitions(300, 10_000), 0, 0);
    for seed in 0..seeds {
        let random = &mut Random::new(seed as u64);
        let [source, copy] = [&stores[seed % 2], &stores[1 - seed % 2]];
        let (data, path) = (collection(random, seed % 3), &format!("d{seed}"));
        source
            .set_document(
                path.parse().unwrap(),
                Action::set(Document::parse(&data.to_string()).unwrap()),
            )
            .await
            .unwrap();
        let Some(file) = export(source, path, format).await else {
            continue;
        };
        written += 1;
        let import = Import::new(copy, path).file_name(name);
        let import = if is_typed { import.typed() } else { import };
        let report = import.read(Cursor::new(file.clone())).await;
        if report.as_ref().is_err_and(is_ambiguous_table) {
            ambiguous += 1;
            continue;
        }
        let context = format!("seed {seed}: {data}\n{file}\n{report:?}");
        assert!(
            report.is_ok_and(|report| report.skipped.nodes == 0),
            "{context}"
        );
        assert_eq!(export(copy, path, format).await, Some(file), "{context}");
        // These formats keep the structure and the types of JSON, so a writer that loses data cannot pass.
        if is_typed
            || matches!(
                format,
                OutputFormat::Json | OutputFormat::Jsonl | OutputFormat::Yaml | OutputFormat::Toml
            )
        {
            assert_eq!(
                shown(copy, path).await,
                shown(source, path).await,
                "{context}"
            );
        }
    }
    assert!(written > seeds / 20, "only {written} exports were written");
    assert!(ambiguous <= seeds / 500, "{ambiguous} exports were refused");
}

/// An import refuses a row of column names, and a header with two plausible separators, even in an export.
fn is_ambiguous_table(error: &FileError) -> bool {
    let message = error.to_string();
    message.contains("a second header") || message.contains("ambiguous separator")
}

#[tokio::test]
async fn a_table_refuses_a_record_that_an_import_would_skip_as_blank() {
    let (_node, [store, _]) = both_kinds().await;
    let records = Document::parse(r#"{"a": {"n": 1}, " ": {}}"#).unwrap();
    let saved = store.set_document("t".parse().unwrap(), Action::set(records));
    saved.await.unwrap();
    let format = OutputFormat::of_file_name("a.csv").unwrap();
    assert_eq!(export(&store, "t", format).await, None);
}

#[tokio::test]
async fn a_formula_after_a_leading_tab_returns_without_its_guards() {
    let (_node, [store, _]) = both_kinds().await;
    store.set("t.a.text", "\t=1").await.unwrap();
    let format = OutputFormat::of_file_name("a.csv").unwrap();
    let file = export(&store, "t", format).await.unwrap();
    let import = Import::new(&store, "copy").file_name("a.csv").key("label");
    import.read(Cursor::new(file)).await.unwrap();
    let text = store.get_into::<String>("copy.a.text").await.unwrap();
    assert_eq!(text.as_deref(), Some("\t=1"));
}

macro_rules! laws {
    ($($(#[$gate:meta])* $test:ident: $name:literal, $is_typed:literal;)*) => {$(
        $(#[$gate])*
        #[tokio::test]
        async fn $test() {
            law($name, $is_typed).await;
        }
    )*};
}

laws! {
    json_returns_unchanged: "a.json", false;
    typed_json_returns_unchanged: "a.json", true;
    json_lines_return_unchanged: "a.jsonl", false;
    xml_returns_unchanged: "a.xml", false;
    typed_xml_returns_unchanged: "a.xml", true;
    csv_returns_unchanged: "a.csv", false;
    tsv_returns_unchanged: "a.tsv", false;
    an_env_file_returns_unchanged: ".env", false;
    a_properties_file_returns_unchanged: "a.properties", false;
    #[cfg(feature = "yaml")]
    yaml_returns_unchanged: "a.yaml", false;
    #[cfg(feature = "toml")]
    toml_returns_unchanged: "a.toml", false;
}

#[tokio::test]
async fn each_format_is_written_as_people_write_it() {
    let (_node, [store, _]) = both_kinds().await;
    let data = json!({"flat": {"HOST": "db", "PORT": 5432, "PASS": "a$b", "TIP": "it's ä"}, "list": [{"id": 1, "tags": ["a", "no"]}, {"id": 2}], "floats": [1e-7, 1.5e16]});
    store.set_from("d", &data).await.unwrap();
    for (path, format, wanted) in [
        (
            "d.flat",
            OutputFormat::Env,
            "HOST=db\nPORT=5432\nPASS='a$b'\nTIP=\"it's ä\"\n",
        ),
        (
            "d.flat",
            OutputFormat::Properties,
            "HOST=db\nPORT=5432\nPASS=a$b\nTIP=it's \\u00e4\n",
        ),
        ("d.floats", OutputFormat::Yaml, "- 1.0e-7\n- 1.5e+16\n"),
        (
            "d.list",
            OutputFormat::Jsonl,
            "{\"id\":1,\"tags\":[\"a\",\"no\"]}\n{\"id\":2}\n",
        ),
        (
            "d.list",
            OutputFormat::Yaml,
            "- id: 1\n  tags:\n    - a\n    - \"no\"\n- id: 2\n",
        ),
    ] {
        assert_eq!(export(&store, path, format).await.unwrap(), wanted);
    }
}

#[tokio::test]
async fn a_format_refuses_the_data_that_it_cannot_hold() {
    let (_node, [store, _]) = both_kinds().await;
    for (data, format, cause) in [
        (json!({"a": {"b": 1}}), OutputFormat::Env, "`a`"),
        (json!({"a b": 1}), OutputFormat::Env, "`a b`"),
        (json!({"a": "it's `id`"}), OutputFormat::Env, "expand"),
        (json!({"a": "it's $5"}), OutputFormat::Env, "expand"),
        (json!({"a": "${HOME}"}), OutputFormat::Env, "expand"),
        (json!({"a": null}), OutputFormat::Properties, "`a`"),
        (json!({"a": {"b": 1}}), OutputFormat::Jsonl, "only a list"),
        (json!([{"a": "a", "b": "b"}]), OutputFormat::Csv, "header"),
        (json!([1]), OutputFormat::Toml, "TOML"),
        (json!({"a": [null]}), OutputFormat::Toml, "TOML"),
        (json!(1), OutputFormat::Yaml, "single value"),
        (json!({"a": "\u{1b}"}), OutputFormat::Xml, "`a`"),
    ] {
        store.set_from("d", &data).await.unwrap();
        let error = Export::new(&store, "d")
            .format(format)
            .write(Vec::new())
            .await
            .unwrap_err();
        assert_eq!(error.kind(), FileErrorKind::Unwritable, "{data}");
        assert!(error.to_string().contains(cause), "{error}");
    }
}
