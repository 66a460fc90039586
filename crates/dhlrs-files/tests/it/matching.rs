//! Which stored item each item of a file meets.

use std::io::Cursor;
use std::time::Duration;

use dhlrs_files::{Export, FileErrorKind, FileNote, Import, OutputFormat};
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
async fn the_numbered_list_of_an_earlier_release_keeps_its_labels_until_it_changes() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        for mode in [|import| import, Import::replace] {
            let old =
                r#"<l><a id="0"><n>a</n></a><a id="1"><n>b</n></a><a id="2"><n>c</n></a></l>"#;
            read(import(store).key("id"), old).await;
            let same = json!([{"n": "a"}, {"n": "b"}, {"n": "c"}]);
            let planned = read(mode(import(store)).dry_run(), same).await.planned;
            assert_eq!(planned.unwrap(), []);
            let shorter = json!([{"n": "c"}, {"n": "b"}]);
            read(mode(import(store)), &shorter).await;
            assert_eq!(shown(store, "l").await, shorter);
            assert_eq!(shown(store, "l.0.n").await, "c");
            store.remove("l").await.unwrap();
        }
    }
}

#[tokio::test]
async fn only_a_replacement_exchanges_a_list_and_an_object() {
    let (list, object) = (records(), json!({"0": {"id": "z"}}));
    for (stored, file) in [(&list, &object), (&object, &list)] {
        let (_node, store) = holding(stored.clone()).await;
        let error = import(&store).read(Cursor::new(file.to_string())).await;
        assert_eq!(error.unwrap_err().kind(), FileErrorKind::OtherData);
        let around = Cursor::new(json!({"l": file, "n": 1}).to_string());
        let report = Import::new(&store, "").read(around).await.unwrap();
        assert_eq!((report.nodes, report.skipped.first.len()), (1, 1));
        assert_eq!(shown(&store, "").await, json!({"l": stored, "n": 1}));
        read(import(&store).replace(), file).await;
        assert_eq!(&shown(&store, "l").await, file);
    }
}

#[tokio::test]
async fn rows_without_a_key_only_extend_the_stored_rows() {
    let (_node, store) = holding(records()).await;
    let rows = json!([{"id": "a"}, {"id": "b"}, {"id": "c"}, {"id": "d"}]);
    read(table(&store), "id\na\nb\nc\nd\n").await;
    for (name, other) in [
        ("t.csv", "id\nx\n"),
        ("t.csv", "id\na\n"),
        ("t.jsonl", "{\"id\":\"x\"}\n"),
    ] {
        let error = import(&store).file_name(name).read(other.as_bytes()).await;
        assert_eq!(error.unwrap_err().kind(), FileErrorKind::OtherData);
    }
    read(table(&store), "id\n").await;
    read(import(&store).file_name("t.jsonl"), "").await;
    assert_eq!(shown(&store, "l").await, rows);
}

#[tokio::test]
async fn an_item_that_stays_keeps_its_attributes_types_and_ttl() {
    let (_node, stores) = both_kinds().await;
    // A replica has no TTLs.
    for (store, expires) in stores.iter().zip([true, false]) {
        for mode in [|import| import, Import::replace] {
            read(
                import(store),
                json!([{"id": "a"}, {"id": "b", "price": {"$dec": "1.50"}}]),
            )
            .await;
            store.set("l.0?owner", "ann").await.unwrap();
            store.set("l.1?owner", "bob").await.unwrap();
            let price = store.get("l.1.price").await.unwrap().unwrap().row.name;
            if expires {
                store
                    .expire(&price, Duration::from_secs(3_600))
                    .await
                    .unwrap();
            }
            read(
                mode(import(store)),
                json!([{"id": "x"}, {"id": "b", "price": "2.50"}]),
            )
            .await;
            let typed = text(store, "l", OutputFormat::TypedJson).await;
            assert!(typed.contains("bob") && !typed.contains("ann"), "{typed}");
            assert!(typed.contains(r#"{"$dec":"2.50"}"#), "{typed}");
            assert_eq!(store.time_to_live(&price).await.unwrap().is_some(), expires);
            store.remove("l").await.unwrap();
        }
    }
}

#[tokio::test]
async fn an_attachment_stays_with_its_record() {
    let (_node, stores) = both_kinds().await;
    let json = r#"[{"id":"b","photo":null,"n":1}]"#;
    for store in &stores {
        for (name, file, replaces) in [
            ("t.json", json, false),
            ("t.json", json, true),
            ("t.csv", "id,photo\nb,\n", true),
        ] {
            store.set_from("l", &records()).await.unwrap();
            for path in ["l.0.photo", "l.1.photo"] {
                store.attach(path, Cursor::new(path)).await.unwrap();
            }
            let photo = text(store, "l.1.photo", OutputFormat::TypedJson).await;
            let import = import(store).file_name(name);
            if replaces {
                let report = read(import.replace(), file).await;
                assert_eq!(report.notes, [FileNote::AttachmentsRemoved(1)]);
            } else {
                read(import, file).await;
            }
            assert_eq!(
                text(store, "l.0.photo", OutputFormat::TypedJson).await,
                photo
            );
            store.remove("l").await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_file_that_the_store_lacks_is_skipped_and_reported() {
    let (_node, [store, _]) = both_kinds().await;
    let photo = json!({"$file": {"name": "a.jpg", "type": "image/jpeg", "size": 1, "hash": "0".repeat(64)}});
    for mode in [|import| import, Import::replace] {
        let file = Cursor::new(json!([{"id": "a", "photo": photo}]).to_string());
        let report = mode(import(&store)).read(file).await.unwrap();
        assert_eq!(report.skipped.nodes, 1, "{report:?}");
        assert_eq!(
            shown(&store, "l").await,
            json!([{"id": "a", "photo": null}])
        );
        store.remove("l").await.unwrap();
    }
}

#[tokio::test]
async fn an_object_is_not_merged_into_a_file_and_a_value_replaces_it() {
    let (_node, stores) = both_kinds().await;
    for store in stores {
        store.attach("l.photo", Cursor::new(b"wall")).await.unwrap();
        let file = Cursor::new(json!({"photo": {"caption": "north"}, "n": 1}).to_string());
        let report = import(&store).read(file).await.unwrap();
        assert_eq!(report.skipped.nodes, 2, "{report:?}");
        assert_eq!(shown(&store, "l").await["n"], 1);
        store.fetch("l.photo", tokio::io::sink()).await.unwrap();
        read(import(&store), json!({"photo": "gone"})).await;
        store.fetch("l.photo", tokio::io::sink()).await.unwrap_err();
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
    let (_node, store) = holding(json!([{"id": "a", "y": {"2023": 1, "2024": 2}}])).await;
    read(table(&store).replace(), "id,y.2023\na,1\n").await;
    assert_eq!(
        shown(&store, "l").await,
        json!([{"id": "a", "y": {"2023": 1}}])
    );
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
    let (_node, store) =
        holding(json!([{"id": "x", "a": 1, "b": 1, "c": true, "d": 1, "e": "1"}])).await;
    read(
        table(&store).key("id"),
        "id,a,b,c,d,e\nx,5,2.5,false,007,2\n",
    )
    .await;
    assert_eq!(
        shown(&store, "l").await,
        json!([{"id": "x", "a": 5, "b": 2.5, "c": false, "d": "007", "e": "2"}])
    );
}

#[tokio::test]
async fn an_import_below_a_removed_item_is_refused() {
    let (_node, store) = holding(records()).await;
    store.remove("l.0").await.unwrap();
    let refused = Import::new(&store, "l.2.size")
        .read(Cursor::new(r#"{"n":1}"#))
        .await;
    assert!(
        refused
            .unwrap_err()
            .to_string()
            .contains("no item of the list")
    );
}
