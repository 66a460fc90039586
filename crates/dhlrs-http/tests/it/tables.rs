//! Renames, imports and exports.

use serde_json::json;

use crate::world::World;

const PEOPLE: &str = "/v2/stores/main/people";

#[tokio::test]
async fn a_rename_keeps_files_and_attributes_and_replaces_nothing() {
    let world = World::new().await;
    let people = r#"{"anna":{"age":3},"ben":{"age":4}}"#;
    world.ok(&format!("PUT {PEOPLE}"), people).await;
    let attach = format!("PUT {PEOPLE}/anna/photo?attachment");
    world.ok(&attach, "pixels").await;
    world.ok(&format!("PUT {PEOPLE}/anna%3Frank"), "1").await;
    let rename = format!("POST {PEOPLE}/anna?rename=a.2");
    for _ in 0..2 {
        let renamed = world.ask_with(&rename, &["Idempotency-Key: k"], "").await;
        assert_eq!(renamed.json()["path"], r"people.a\.2", "{renamed:?}");
    }
    let download = format!("GET {PEOPLE}/a.2/photo?attachment");
    assert_eq!(world.ok(&download, "").await, "pixels");
    assert_eq!(world.json(&format!("{PEOPLE}/a.2%3Frank")).await, 1);
    for (request, status) in [
        ("ben?rename=a.2", 409),
        ("ben?rename=", 400),
        ("anna?rename=c", 404),
    ] {
        let refused = world.ask(&format!("POST {PEOPLE}/{request}"), "").await;
        assert_eq!(refused.status, status, "{request}: {refused:?}");
    }
}

#[tokio::test]
async fn an_export_is_filtered_and_sorted_and_can_be_imported() {
    let world = World::new().await;
    let people = json!({
        "anna": {"age": 3, "note": "=1\n2"}, "ben": {"age": 4, "note": "b"}, "cy": {"age": 1},
    });
    let put = format!("PUT {PEOPLE}");
    world.ok(&put, &people.to_string()).await;
    let query = "where=age%3E2&sort=age&desc";
    let export = format!("GET {PEOPLE}?export=csv&{query}");
    let table = world.ask(&export, "").await.body;
    assert_eq!(table, "label,age,note\nben,4,b\nanna,3,\"'=1\n2\"\n");
    let exported = world.json(&format!("{PEOPLE}?export=json&{query}")).await;
    assert_eq!(
        exported,
        json!({"ben": people["ben"], "anna": people["anna"]})
    );

    let import = "POST /v2/stores/main/copy?import&name=people.CSV&key=label";
    let planned = world.ask(&format!("{import}&dry_run"), &table).await;
    assert!(planned.json()["planned"]["insert"].is_u64(), "{planned:?}");
    assert_eq!(world.ask("GET /v2/stores/main/copy", "").await.status, 404);
    world.ok(import, &table).await;
    assert_eq!(world.json("/v2/stores/main/copy/anna/note").await, "=1\n2");

    world.ok(&put, r#"[{"age":1},{"age":2}]"#).await;
    let export = format!("GET {PEOPLE}?export=csv&desc");
    assert_eq!(world.ok(&export, "").await, "age\n2\n1");
    let list = world.json(&format!("{PEOPLE}?export=json")).await;
    assert_eq!(list, json!([{"age": 1}, {"age": 2}]));

    for (last, expected) in [("1", json!([5, 6])), ("x", json!({"0": 5, "x": 6}))] {
        let unmarked = json!({ "$bag": [["0", 5, {}], [last, 6, {}]] }).to_string();
        let url = format!("/v2/stores/main/unmarked{last}");
        world.ok(&format!("PUT {url}?typed"), &unmarked).await;
        assert_eq!(world.json(&format!("{url}?export=json")).await, expected);
    }
}

#[tokio::test]
async fn bad_files_and_options_are_refused_and_write_nothing() {
    let world = World::new().await;
    world.ok("PUT /v2/stores/main/one", "1").await;
    for (request, body, status) in [
        ("POST people?import&name=a.json", r#"{"a":1,"#, 400),
        ("POST people?import&name=a.xml", "<a><b>1</b></a>", 400),
        ("POST people?import", "{}", 400),
        ("GET people?export=csv", "", 404),
        ("GET one?export=csv", "", 400),
        ("GET ?export=xlsx", "", 400),
        ("GET ?export=csv&where=(", "", 400),
    ] {
        let request = request.replacen(' ', " /v2/stores/main/", 1);
        let refused = world.ask(&request, body).await;
        assert_eq!(refused.status, status, "{request}: {refused:?}");
    }
    let import = format!("POST {PEOPLE}?import&name=a.csv");
    let utf16 = world.ask(&import, "i\0d\0\n\0").await;
    assert!(utf16.body.contains("save the file in UTF-8"), "{utf16:?}");
    let large = world
        .ask_with(&import, &["Content-Length: 40000000"], "")
        .await;
    assert_eq!(large.status, 413);
    assert_eq!(world.json("/v2/stores/main").await, json!({"one": 1}));
}
