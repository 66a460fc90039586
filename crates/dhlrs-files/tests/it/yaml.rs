//! Layouts and limits of YAML.

use dhlrs_bag::formats::FormatErrorKind;
use dhlrs_files::FileErrorKind;

use crate::imported;

#[tokio::test]
async fn brackets_and_their_items_may_stand_under_their_key() {
    for yaml in [
        "job:\n  env: {\n    tz: UTC,\n    hosts: [\n      a,\n    ]\n  }\n  tries: 2\n",
        "job:\r\n  env: {\r\n  tz: 'UTC',\r\n  hosts: [\r\n  a\r\n]} # end\r\n  tries: 2\r\n",
    ] {
        let (json, _) = imported("ci.yml", yaml).await.unwrap();
        assert_eq!(
            json,
            r#"{"job":{"env":{"tz":"UTC","hosts":["a"]},"tries":2}}"#
        );
    }
}

#[tokio::test]
async fn a_bracket_that_is_never_closed_is_refused() {
    let error = imported("ci.yml", "hosts: [\n  a,\ntries: 2\n")
        .await
        .unwrap_err();
    assert_eq!(error.kind(), FileErrorKind::Format(FormatErrorKind::Syntax));
}

#[tokio::test]
async fn json_with_surrogate_pairs_is_yaml() {
    let (json, _) = imported("a.yaml", "{\n\t\"key\":\"\\ud834\\udd1e\"\n}")
        .await
        .unwrap();
    assert_eq!(json, r#"{"key":"𝄞"}"#);
}

#[tokio::test]
async fn nested_merge_keys_cannot_multiply_a_mapping() {
    let keys: Vec<String> = (0..40_000).map(|n| format!("{n}: 1")).collect();
    let yaml = format!(
        "{}{{{}}}{}",
        "{<<: ".repeat(60),
        keys.join(","),
        "}".repeat(60)
    );
    let error = imported("a.yaml", &yaml).await.unwrap_err();
    assert_eq!(
        error.kind(),
        FileErrorKind::Format(FormatErrorKind::TooLarge)
    );
}

#[tokio::test]
async fn an_alias_may_refer_to_an_earlier_document() {
    let (json, _) = imported("a.yaml", "a: &n 1\n---\nb: &m 2\nc: *n\n")
        .await
        .unwrap();
    assert_eq!(json, r#"[{"a":1},{"b":2,"c":1}]"#);
    let error = imported("a.yaml", "a: *n\n").await.unwrap_err();
    assert_eq!(error.kind(), FileErrorKind::Format(FormatErrorKind::Syntax));
}

#[tokio::test]
async fn a_control_character_is_refused_with_its_line() {
    let error = imported("a.yaml", "a: 1\nv: \u{1b}[1m\n")
        .await
        .unwrap_err();
    assert!(error.to_string().contains("line 2"), "{error}");
}
