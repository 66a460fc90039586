//! Which stored item each item of a file meets.

use std::io::Cursor;

use dhlrs_files::{DoubtKind, Export, FileNote, Import, ImportReport, OutputFormat};
use dhlrs_node::{Node, StoreHandle};
use serde_json::{Value as Json, json};

use crate::lists::{both_kinds, prepend, read, shown, text};

fn records() -> Json {
    json!([{"id": "a"}, {"id": "b"}, {"id": "c"}])
}

async fn holding(list: Json) -> (Node, StoreHandle) {
    let (node, [store, _]) = both_kinds().await;
    store.set_from("l", &list).await.unwrap();
    (node, store)
}

fn import(store: &StoreHandle) -> Import {
    Import::new(store, "l")
}

fn table(store: &StoreHandle) -> Import {
    import(store).file_name("t.csv")
}

fn notes(report: &ImportReport, kind: DoubtKind) -> bool {
    report
        .notes
        .iter()
        .any(|note| matches!(note, FileNote::Doubt(doubt) if doubt.kind == kind))
}

#[tokio::test]
async fn an_object_keeps_its_keys_over_a_keyed_list() {
    let (_node, store) = holding(records()).await;
    let file = json!({"alice": {"age": 1}, "crew": [{"id": "x"}]});
    read(import(&store).key("id").replace(), file).await;
    assert_eq!(shown(&store, "l.alice.age").await, 1);
    store.set_from("l", &records()).await.unwrap();
    let file = json!({"alice": {"age": 1}});
    read(import(&store).key("id").replace(), &file).await;
    assert_eq!(shown(&store, "l").await, file);
}

#[tokio::test]
async fn a_removed_item_returns_to_its_number() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        for mode in [|import| import, Import::replace, Import::if_missing] {
            read(import(store), records()).await;
            store.remove("l.0").await.unwrap();
            let export = shown(store, "l").await;
            assert_eq!(
                read(mode(import(store)).dry_run(), export)
                    .await
                    .planned
                    .unwrap(),
                []
            );
            read(mode(import(store)), records()).await;
            assert_eq!(shown(store, "l").await, records());
            for at in 0..3 {
                assert_eq!(shown(store, &format!("l.{at}")).await, records()[at]);
            }
            store.remove("l").await.unwrap();
        }
    }
}

#[tokio::test]
async fn the_numbers_of_an_object_are_labels() {
    let (_node, store) = holding(records()).await;
    store.remove("l.0").await.unwrap();
    read(import(&store), json!({"0": {"id": "a"}, "1": {"n": "BB"}})).await;
    assert_eq!(
        shown(&store, "l").await,
        json!([{"id": "a"}, {"id": "b", "n": "BB"}, {"id": "c"}])
    );
}

#[tokio::test]
async fn an_attachment_stays_with_its_record() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        for (name, file) in [
            ("t.json", r#"[{"id":"b","photo":null,"n":1}]"#),
            ("t.csv", "id,photo\nb,\n"),
        ] {
            store.set_from("l", &records()).await.unwrap();
            for path in ["l.0.photo", "l.1.photo"] {
                store.attach(path, Cursor::new(path)).await.unwrap();
            }
            let photo = text(store, "l.1.photo", OutputFormat::TypedJson).await;
            let merged = read(import(store).file_name(name).dry_run(), file).await;
            assert!(notes(&merged, DoubtKind::AttachmentPassed));
            let report = read(import(store).file_name(name).replace(), file).await;
            assert_eq!(report.notes, [FileNote::AttachmentsRemoved(1)]);
            assert_eq!(
                text(store, "l.#0.photo", OutputFormat::TypedJson).await,
                photo
            );
            store.remove("l").await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_table_with_other_keys_replaces_a_list_by_an_object() {
    let (_node, store) = holding(records()).await;
    read(table(&store).key("id").replace(), "id\nb\nd\n").await;
    assert_eq!(
        shown(&store, "l").await,
        json!({"b": {"id": "b"}, "d": {"id": "d"}})
    );
}

#[tokio::test]
async fn a_key_does_not_name_a_record_without_it() {
    let list = json!([{"id": 5}, {"n": "noid"}, {"id": 1}]);
    let (_node, store) = holding(list.clone()).await;
    read(Import::new(&store, "unmarked"), list).await;
    for path in ["l", "unmarked"] {
        read(
            Import::new(&store, path).file_name("t.csv").key("id"),
            "id,n\n1,X\n",
        )
        .await;
        assert_eq!(
            shown(&store, path).await,
            json!([{"id": 5}, {"n": "noid"}, {"id": 1, "n": "X"}])
        );
    }
}

#[tokio::test]
async fn a_list_outlives_plain_xml() {
    let (_node, store) = holding(records()).await;
    prepend(&store, "l", json!({"id": "z"})).await;
    let before = shown(&store, "l").await;
    for path in ["l", ""] {
        read(
            Import::new(&store, path).replace(),
            text(&store, path, OutputFormat::Xml).await,
        )
        .await;
        assert_eq!(shown(&store, "l").await, before);
    }
}

#[tokio::test]
async fn a_replacement_removes_a_numbered_field_without_a_column() {
    let (_node, store) = holding(json!([{"y": {"2023": 1, "2024": 2}}])).await;
    read(table(&store).replace(), "y.2023\n1\n").await;
    assert_eq!(shown(&store, "l").await, json!([{"y": {"2023": 1}}]));
}

#[tokio::test]
async fn a_dotted_field_beside_nested_ones_is_noted() {
    let (_node, store) = holding(json!([{"l": [{"x": 1}]}])).await;
    for (rows, is_noted) in [("1,\n", false), ("1,2\n", true), ("1,\n3,\n", true)] {
        let report = read(table(&store).dry_run(), format!("l.0.x,l.1.x\n{rows}")).await;
        assert_eq!(notes(&report, DoubtKind::DottedField), is_noted, "{rows}");
    }
}

#[tokio::test]
async fn a_tail_that_stays_is_noted() {
    let (_node, store) = holding(json!(["a", "b"])).await;
    store.append("l", "c").await.unwrap();
    for (file, is_noted) in [
        (json!(["a", "b", "c"]), false),
        (json!(["b", "c"]), true),
        (json!([]), true),
    ] {
        assert_eq!(
            notes(&read(import(&store), file).await, DoubtKind::ItemsKept),
            is_noted
        );
    }
}

#[tokio::test]
async fn a_table_returns_with_the_key_of_its_export() {
    let (_node, store) = holding(records()).await;
    prepend(&store, "l", json!({"id": "z"})).await;
    for key in ["k", "id"] {
        let mut file = Vec::new();
        Export::new(&store, "l")
            .format(OutputFormat::Csv)
            .key(key)
            .write(&mut file)
            .await
            .unwrap();
        for mode in [|import| import, Import::replace, Import::if_missing] {
            let report = read(
                mode(table(&store)).key(key).dry_run(),
                String::from_utf8_lossy(&file),
            )
            .await;
            assert_eq!(report.planned.unwrap(), []);
        }
    }
}

#[tokio::test]
async fn an_edited_number_of_a_table_stays_a_number() {
    let (_node, store) = holding(json!([{"a": 1, "b": 1, "c": true, "d": 1, "e": "1"}])).await;
    read(table(&store), "a,b,c,d,e\n5,2.5,false,007,2\n").await;
    assert_eq!(
        shown(&store, "l").await,
        json!([{"a": 5, "b": 2.5, "c": false, "d": "007", "e": "2"}])
    );
}

#[tokio::test]
async fn an_import_below_a_removed_item_is_refused() {
    let (_node, store) = holding(records()).await;
    store.remove("l.0").await.unwrap();
    let refused = Import::new(&store, "l.0.size")
        .read(Cursor::new(r#"{"n":1}"#))
        .await;
    assert!(
        refused
            .unwrap_err()
            .to_string()
            .contains("no item of the list")
    );
}
