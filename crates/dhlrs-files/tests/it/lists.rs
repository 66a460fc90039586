//! Files, rules, queries, mirrors and forwards see a list in its order, whatever the labels of its items.

use std::io::Cursor;
use std::time::Duration;

use dhlrs_files::{Export, Import, ImportReport, OutputFormat, Restore};
use dhlrs_json::document::Document;
use dhlrs_node::{Node, StoreHandle, StoreOptions};
use serde_json::{Value as Json, json};

pub(crate) async fn text(store: &StoreHandle, path: &str, format: OutputFormat) -> String {
    let mut out = Vec::new();
    Export::new(store, path)
        .format(format)
        .write(&mut out)
        .await
        .unwrap();
    String::from_utf8(out).unwrap()
}

pub(crate) async fn shown(store: &StoreHandle, path: &str) -> Json {
    serde_json::from_str(&text(store, path, OutputFormat::Json).await).unwrap()
}

pub(crate) async fn read(import: Import, file: impl ToString) -> ImportReport {
    let import = import.timeout(Duration::from_secs(60));
    let report = import.read(Cursor::new(file.to_string())).await.unwrap();
    assert_eq!(report.skipped.nodes, 0, "{report:?}");
    report
}

async fn node(stores: impl IntoIterator<Item = StoreOptions>) -> Node {
    let builder = Node::builder("base/main".parse().unwrap());
    stores
        .into_iter()
        .fold(builder, |builder, store| builder.store(store))
        .start()
        .await
        .unwrap()
}

pub(crate) async fn both_kinds() -> (Node, [StoreHandle; 2]) {
    let node = node([
        StoreOptions::owned("main"),
        StoreOptions::replicated("field"),
    ])
    .await;
    let stores = [
        node.store("main").await.unwrap(),
        node.store("field").await.unwrap(),
    ];
    (node, stores)
}

/// Gives a list a first item whose label sorts last.
pub(crate) async fn prepend(store: &StoreHandle, list: &str, item: Json) {
    let item = Document::parse(&item.to_string()).unwrap();
    let added = store.append_document(list, item).await.unwrap();
    store
        .move_to(added.path, format!("{list}.#0"))
        .await
        .unwrap();
}

async fn assert_reimport_changes_nothing(store: &StoreHandle, path: &str, format: OutputFormat) {
    let before = text(store, "", OutputFormat::TypedJson).await;
    let revision = store.read("").await.unwrap().revision();
    let file = text(store, path, format).await;
    for mode in [|import| import, Import::replace, Import::if_missing] {
        let import = mode(Import::new(store, path));
        let import = match format {
            OutputFormat::Csv => import.file_name("t.csv"),
            OutputFormat::TypedJson => import.typed(),
            _ => import,
        };
        read(import, &file).await;
        assert_eq!(
            text(store, "", OutputFormat::TypedJson).await,
            before,
            "{path} as {format:?}"
        );
        assert_eq!(store.read("").await.unwrap().revision(), revision);
    }
}

#[tokio::test]
async fn importing_an_export_changes_nothing() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        let cards = json!([{"id": 1, "tags": ["a"], "grid": [[1], []], "none": {}}, {"at": {"0": {"x": 1.5}}, "id": "=2"}, 7]);
        store.set_from("cards", &cards).await.unwrap();
        prepend(store, "cards.0.tags", json!("b")).await;
        prepend(store, "cards.0.grid.0", json!(0)).await;
        prepend(store, "cards.0.grid", json!([{"y": null}])).await;
        prepend(
            store,
            "cards",
            json!({"price": {"$dec": "1.50"}, "a.b": true, "gone": [{}]}),
        )
        .await;
        store.remove("cards.#0.gone.#0").await.unwrap();
        store
            .attach("cards.2.photo", Cursor::new("jpeg"))
            .await
            .unwrap();
        for path in [
            "",
            "cards",
            "cards.#0",
            "cards.1.tags",
            "cards.1.tags.#0",
            "cards.#0.gone",
            "cards.2.photo",
        ] {
            assert_reimport_changes_nothing(store, path, OutputFormat::Json).await;
            assert_reimport_changes_nothing(store, path, OutputFormat::TypedJson).await;
        }
        for path in ["cards", "cards.1.tags", "cards.1.grid", "cards.#0.gone"] {
            assert_reimport_changes_nothing(store, path, OutputFormat::Csv).await;
        }
    }
}

#[tokio::test]
async fn a_file_of_many_batches_meets_its_items() {
    let (_node, [store, _]) = both_kinds().await;
    let record = |n| json!({"n": n, "pad": "x".repeat(900), "tags": [n]});
    let keyed = Json::from_iter((0..400).map(|n| (format!("k{n}"), record(n))));
    read(
        Import::new(&store, ""),
        json!({"keyed": keyed, "log": Json::from_iter((0..1_000).map(record))}),
    )
    .await;
    for list in ["keyed.k0.tags", "keyed.k99.tags", "log.999.tags", "log"] {
        prepend(&store, list, json!("first")).await;
    }
    assert_reimport_changes_nothing(&store, "", OutputFormat::Json).await;
    assert_reimport_changes_nothing(&store, "log", OutputFormat::Csv).await;
    let long = json!(vec![1; 30_000]);
    read(Import::new(&store, "keyed.k0.tags"), &long).await;
    assert_eq!(shown(&store, "keyed.k0.tags").await, long);
}

#[tokio::test]
async fn objects_are_merged_and_lists_are_replaced() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        let import = || Import::new(store, "doc");
        let users = json!([{"name": "bob", "admin": true}, {"name": "eve"}]);
        read(import(), json!({"port": 80, "users": users})).await;
        for users in [
            json!([{"name": "eve"}]),
            json!([{"name": "ann"}, {"name": "eve", "age": null}, [1, {"0": {}}]]),
            json!([1, 2]),
            json!([]),
            json!([{"name": "bob"}]),
        ] {
            read(import(), json!({"users": users})).await;
            assert_eq!(
                shown(store, "doc").await,
                json!({"port": 80, "users": users})
            );
        }
    }
}

#[tokio::test]
async fn records_with_a_key_are_merged_into_a_list() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        let import = || Import::new(store, "l");
        read(import(), json!([{"id": "b", "m": 1}])).await;
        prepend(store, "l", json!({"id": "a"})).await;
        read(Import::new(store, "l.0"), json!({"n": 1})).await;
        read(
            import().key("id"),
            json!([{"id": "d"}, {"id": "b", "n": 2}]),
        )
        .await;
        assert_eq!(
            shown(store, "l").await,
            json!([{"id": "a", "n": 1}, {"id": "b", "m": 1, "n": 2}, {"id": "d"}])
        );
        let turned = json!([{"id": "d"}, {"id": "e"}, {"id": "b"}]);
        read(import().key("id").replace(), &turned).await;
        assert_eq!(shown(store, "l").await, turned);
        for file in [json!([1, 2, 3, 4]), json!([5]), json!([]), json!({})] {
            read(import().replace(), &file).await;
            assert_eq!(shown(store, "l").await, file);
        }
    }
}

#[tokio::test]
async fn an_imported_list_is_stored_like_a_written_one() {
    let (_node, stores) = both_kinds().await;
    let value = json!([{"grid": [[1], [{"0": "x"}]], "none": {}}, 7]);
    for store in &stores {
        store.set_from("set", &value).await.unwrap();
        let written = text(store, "set", OutputFormat::TypedJson).await;
        for mode in [|import| import, Import::replace, Import::if_missing] {
            read(mode(Import::new(store, "l")), &value).await;
            assert_eq!(text(store, "l", OutputFormat::TypedJson).await, written);
            store.remove("l").await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_list_of_many_batches_is_replaced_and_its_items_keep_their_labels() {
    let (_node, stores) = both_kinds().await;
    let record = |id: usize| json!({"id": id, "pad": "x".repeat(60)});
    let name = async |store: &StoreHandle, list: &[usize]| {
        let at = list.iter().position(|id| *id == 5_000).unwrap();
        store
            .get(format!("doc.l.{at}"))
            .await
            .unwrap()
            .unwrap()
            .row
            .name
    };
    let lists: [Vec<usize>; 4] = [
        (0..6_000).collect(),
        (10_000..13_000).chain(0..6_000).collect(),
        (0..6_000).filter(|id| id % 7 != 0).chain([7]).collect(),
        vec![5_000],
    ];
    for store in &stores {
        let mut first = None;
        for list in &lists {
            let file = json!({"l": Json::from_iter(list.iter().copied().map(record))});
            let revision = read(Import::new(store, "doc"), &file).await.revision;
            assert!(shown(store, "doc").await == file, "{} items", list.len());
            let name = name(store, list).await;
            assert_eq!(first.get_or_insert(name.clone()), &name);
            assert_eq!(
                read(Import::new(store, "doc"), &file).await.revision,
                revision
            );
        }
    }
}

#[tokio::test]
async fn an_item_of_many_batches_is_replaced() {
    let (_node, [store, _]) = both_kinds().await;
    let members = |keys: &[usize]| {
        let members = keys
            .iter()
            .map(|key| format!(r#""k{key}":"{}""#, "x".repeat(50_000)));
        format!(
            r#"[1,{{"inner":{{{}}}}},2]"#,
            Vec::from_iter(members).join(",")
        )
    };
    let all = Vec::from_iter(0..16);
    for keys in [
        &all[..],
        &[0, 20, 1, 2, 3, 15, 5, 6, 7, 21, 9, 10, 11],
        &all[..8],
    ] {
        let file = members(keys);
        let revision = read(Import::new(&store, "l"), &file).await.revision;
        assert!(
            shown(&store, "l").await == file.parse::<Json>().unwrap(),
            "{keys:?}"
        );
        assert_eq!(
            read(Import::new(&store, "l"), &file).await.revision,
            revision
        );
    }
}

#[tokio::test]
async fn a_file_that_breaks_off_removes_no_later_item() {
    let (_node, [store, _]) = both_kinds().await;
    let list = Json::from_iter((0..1_000).map(|n| json!({"n": n, "pad": "x".repeat(900)})));
    read(Import::new(&store, "l"), &list).await;
    let half = Cursor::new(list.to_string()[..600_000].to_owned());
    Import::new(&store, "l").read(half).await.unwrap_err();
    assert!(shown(&store, "l").await == list);
}

#[tokio::test]
async fn a_restored_item_returns_to_its_place() {
    let (dir, _node, store) = crate::start().await;
    read(Import::new(&store, "l"), json!([{"n": 1}])).await;
    prepend(&store, "l", json!({"n": 0})).await;
    let all = json!([{"n": 0}, {"n": 1}, {"n": 2}]);
    read(Import::new(&store, "l"), &all).await;
    let item = store.get("l.0").await.unwrap().unwrap().row.name;
    store.remove(&item).await.unwrap();
    Restore::new(&store, &item, dir.path().join("data"))
        .run()
        .await
        .unwrap();
    assert_eq!(shown(&store, "l").await, all);
}

#[tokio::test]
async fn rules_mirrors_and_forwards_follow_the_items() {
    let rules = r#"fact Card(tags) at "main/cards.{card}"
        fact Seen(card, tags) key card
        rule "seen" when c: Card("bug" in tags) then emit Seen(card: c.card, tags: c.tags)"#;
    let node = node([
        StoreOptions::owned("main").forward("cards.**", "base/main/target/cards"),
        StoreOptions::owned("target"),
        StoreOptions::mirror("mirror", "base/main/main"),
        StoreOptions::rules("found", rules),
    ])
    .await;
    let all_show = async |wanted: Json| {
        for (name, path) in [
            ("target", "cards.a.tags"),
            ("mirror", "cards.a.tags"),
            ("found", "Seen.a.tags"),
        ] {
            let store = node.store(name).await.unwrap();
            let arrival = async {
                while !matches!(store.get(path).await, Ok(Some(_)))
                    || shown(&store, path).await != wanted
                {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            };
            assert!(
                tokio::time::timeout(Duration::from_secs(20), arrival)
                    .await
                    .is_ok(),
                "{name} lacks {wanted}"
            );
        }
    };
    let store = node.store("main").await.unwrap();
    store
        .set_from("cards.a.tags", &["ui", "new"])
        .await
        .unwrap();
    prepend(&store, "cards.a.tags", json!("bug")).await;
    all_show(json!(["bug", "ui", "new"])).await;
    store
        .move_to("cards.a.tags.#0", "cards.a.tags.#-1")
        .await
        .unwrap();
    all_show(json!(["ui", "new", "bug"])).await;
    store.set("cards.a.tags.#1", "old").await.unwrap();
    store.remove("cards.a.tags.#0").await.unwrap();
    all_show(json!(["old", "bug"])).await;
}

#[tokio::test]
async fn a_cursor_pages_through_a_list_in_its_order() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        store
            .set_from("l", &json!([{"n": 2}, {"n": 1}, {"n": 0}]))
            .await
            .unwrap();
        // These ranks move no bag node in the tree.
        for rank in [2, 1] {
            let item = store
                .get(format!("l.{}", 3 - rank))
                .await
                .unwrap()
                .unwrap()
                .row
                .name;
            let position = format!("{} {rank}", &item[2..]);
            store.set(format!("{item}?_pos"), position).await.unwrap();
        }
        for pattern in ["l.*", "*.*"] {
            let mut cursor = None::<String>;
            for n in 0..3 {
                let search = store.search(pattern).limit(1);
                let page = cursor
                    .into_iter()
                    .fold(search, |search, at| search.after(at))
                    .await
                    .unwrap();
                assert_eq!(page.to_types::<Json>().unwrap(), [json!({"n": n})]);
                cursor = page.after;
            }
            assert_eq!(cursor, None);
        }
    }
}
