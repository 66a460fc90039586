//! `.env` and `.properties` files.

use dhlrs_bag::formats::FormatErrorKind;
use dhlrs_files::{DoubtKind, FileErrorKind};
use serde_json::{Value, json};

use crate::imported;

async fn reads(name: &str, text: &str, wanted: Value, notes: &[DoubtKind]) {
    let seen = imported(name, text).await.unwrap();
    assert_eq!(seen, (wanted.to_string(), notes.to_vec()), "{text}");
}

async fn refuses(name: &str, text: &str, kind: FormatErrorKind, words: &str) {
    let error = imported(name, text).await.unwrap_err();
    assert_eq!(error.kind(), FileErrorKind::Format(kind), "{error}");
    let message = error.to_string();
    assert!(
        message.contains(words) && !message.contains("hunter2"),
        "{message}"
    );
}

#[tokio::test]
async fn an_env_file_has_quotes_comments_and_references() {
    for (written, value) in [
        ("a=b#c # why", "a=b#c"),
        (" # none", ""),
        ("#fff", "#fff"),
        ("${HOST:-db}:${PORT:-80}${NONE:-}", "mq:80"),
        ("  007 ", "007"),
        (r"C:\new", r"C:\new"),
        (r"'${HOST} \n it\'s' # why", r"${HOST} \n it's"),
        (
            r#""${HOST}:5$ \${HOST}\n\"q\" \\""#,
            "mq:5$ ${HOST}\n\"q\" \\",
        ),
        ("\"one\r\n# two=2\"", "one\n# two=2"),
    ] {
        let text = format!("HOST=mq\n\texport  V ={written}\nexport=1");
        reads(
            "a.env",
            &text,
            json!({"HOST": "mq", "V": value, "export": "1"}),
            &[],
        )
        .await;
    }
}

#[tokio::test]
async fn a_file_with_env_in_its_name_and_upper_case_names_is_an_env_file() {
    for name in ["env.production", ".env-prod", "app.env.example"] {
        reads(name, "V=1.10", json!({"V": "1.10"}), &[]).await;
    }
    reads("env.conf", "port=80", json!({"port": 80}), &[]).await;
}

#[tokio::test]
async fn an_env_value_that_readers_take_differently_gets_a_note() {
    for (text, value, note) in [
        (r#"V="C:\temp""#, "C:\temp", DoubtKind::Backslash),
        (r#"V="\d+""#, r"\d+", DoubtKind::Backslash),
        (r"V='a\\b'", r"a\\b", DoubtKind::Backslash),
        (r"V=a\ b", r"a\ b", DoubtKind::Backslash),
        ("V=“a”", "“a”", DoubtKind::KeptInValue),
        ("V=1\nV=2", "2", DoubtKind::RepeatedName),
    ] {
        let (json, notes) = imported(".env", text).await.unwrap();
        assert_eq!((json, notes[0]), (json!({"V": value}).to_string(), note));
    }
}

#[tokio::test]
async fn a_malformed_file_is_refused_with_its_line_and_without_its_values() {
    for (name, text, words) in [
        (".env", "A='1\n2'\nhunter2\nB=1", "line 3"),
        (".env", "A=1\nB=\"hunter2\nC=\"x\"", "line 2"),
        (".env", "A='hunter2", "closing quote"),
        (".env", "A=1\nset B=2", "line 2"),
        (".env", "A\u{a0}=1", "no-break space"),
        ("a.properties", "a=1\\\n2\nb=C:\\users", "line 3"),
        ("a.properties", "a=\\ud834x", "line 1"),
        ("a.properties", "a=\\u+123", "line 1"),
    ] {
        refuses(name, text, FormatErrorKind::Syntax, words).await;
    }
    for name in [".env", "a.properties"] {
        refuses(name, "# nothing\n", FormatErrorKind::Refused, "empty").await;
    }
    let doubling = format!("A=x\n{}", "A=${A}${A}\n".repeat(40));
    refuses(".env", &doubling, FormatErrorKind::TooLarge, "expand").await;
}

#[tokio::test]
async fn a_properties_file_has_continuations_escapes_and_flat_names() {
    let text = "! old \\\nlog=warn\nlog.file : a\\:b=c\n  hosts = a,\\\r\n    #b\nk\\ e\\=y=\\u00e4\\ud834\\udd1e\\t\\\\\nref=${log}\nnone=\\";
    let wanted = json!({"log": "warn", "log.file": "a:b=c", "hosts": "a,#b", "k e=y": "ä𝄞\t\\", "ref": "${log}", "none": ""});
    reads("a.properties", text, wanted, &[]).await;
}

#[tokio::test]
async fn a_reference_that_programs_expand_differently_is_refused() {
    for value in [
        "${PATH}",
        "hunter2$A",
        "$$",
        "$(date)",
        "${A-1}",
        "${A:?no}",
        "${B:-${A}}",
        "${E:-1}",
        "${A",
    ] {
        let text = format!("A=1\nE=\nV={value}");
        refuses(
            ".env",
            &text,
            FormatErrorKind::Refused,
            "line 3: the value of `V`",
        )
        .await;
    }
}

#[tokio::test]
async fn json_under_the_name_of_settings_keeps_its_types() {
    reads("a.env", r#"{"v":1}"#, json!({"v": 1}), &[]).await;
}

#[tokio::test]
async fn a_colon_separates_a_property_and_is_refused_in_an_env_file() {
    let text = "port: 007\nsecret: hunter2\nlist: [a, b]\n";
    let strings = json!({"port": "007", "secret": "hunter2", "list": "[a, b]"});
    reads("a.properties", text, strings, &[]).await;
    let cause = "the line has the form `name: value`; for a YAML file add `InputFormat::Yaml`";
    for name in ["a.env", ".env", ".env.local"] {
        refuses(name, "secret: hunter2\n", FormatErrorKind::Syntax, cause).await;
    }
}
