//! Moves of records between stores.

use std::io::Cursor;
use std::time::Duration;

use dhlrs::{Identity, Node, RefusalKind, StoreHandle, StoreOptions};
use dhlrs_process_testkit::{PATIENCE, Random, repetitions, until};
use serde_json::{Value as Json, json};

use crate::http::curl;
use crate::rooted::serve;
use crate::world::{Server, World};

const ORDER: &str = "orders.o1";

async fn stores(a: StoreOptions, b: StoreOptions) -> (Node, StoreHandle, StoreHandle) {
    let node = Node::builder("base/main".parse().unwrap())
        .store(a)
        .store(b);
    let node = node.start().await.unwrap();
    let a = node.store("tech-a").await.unwrap();
    let b = node.store("tech-b").await.unwrap();
    (node, a, b)
}

async fn replicas() -> (Node, StoreHandle, StoreHandle) {
    stores(
        StoreOptions::replicated("tech-a"),
        StoreOptions::replicated("tech-b"),
    )
    .await
}

async fn document(store: &StoreHandle, path: &str) -> Option<Json> {
    store.get_into(path).await.unwrap()
}

#[tokio::test]
async fn a_record_moves_there_and_back_with_all_that_it_has() {
    let (_node, a, b) = replicas().await;
    a.set_policy("orders.*.note", "text").await.unwrap();
    let order = json!({ "note": "pump leaks", "parts": [{ "id": 1 }, { "id": 2 }], "tags": ["x"] });
    a.set_from(ORDER, &order).await.unwrap();
    a.set("orders.o1?colour", "red").await.unwrap();
    a.attach("orders.o1.photo", Cursor::new(vec![7; 300_000]))
        .await
        .unwrap();
    let before = document(&a, ORDER).await;
    for (from, to) in [(&a, &b), (&b, &a), (&a, &b)] {
        let name = to.address().store().as_str();
        assert_eq!(
            from.move_to_store(ORDER, name).await.unwrap().changed,
            Some(true)
        );
        assert_eq!(
            from.move_to_store(ORDER, name).await.unwrap().changed,
            Some(false)
        );
        assert_eq!(document(from, ORDER).await, None);
        assert_eq!(document(to, ORDER).await, before);
        let top = to.get(ORDER).await.unwrap().unwrap();
        assert_eq!(top.attributes().get("colour"), Some(&"red".into()));
        let mut photo = Vec::new();
        to.fetch("orders.o1.photo", &mut photo).await.unwrap();
        assert_eq!(photo, vec![7; 300_000]);
        assert_eq!(to.policies().await.unwrap()[0].name.as_str(), "text");
    }
}

#[tokio::test]
async fn an_item_joins_the_end_of_the_other_list() {
    let (_node, a, b) = replicas().await;
    a.set_from("orders", &json!([{ "n": 1 }, { "n": 2 }]))
        .await
        .unwrap();
    let items = a.search("orders.*").await.unwrap().records;
    let by_position = a.move_to_store("orders.0", "tech-b").await.unwrap_err();
    assert_eq!(by_position.refusal(), Some(RefusalKind::Invalid));
    for item in items.iter().rev() {
        a.move_to_store(&item.path, "tech-b").await.unwrap();
    }
    assert_eq!(
        document(&b, "orders").await,
        Some(json!([{ "n": 2 }, { "n": 1 }]))
    );
}

#[tokio::test]
async fn a_refused_move_changes_neither_store() {
    use RefusalKind::{Exists, Invalid, Missing, NoBlob, NoStore, PreconditionFailed};

    let checked = StoreOptions::owned("tech-b").check("orders.*", "n < 9");
    let source = StoreOptions::owned("tech-a").check("kept.*", "not $removed");
    let (_node, a, b) = stores(source, checked).await;
    let orders =
        json!({ "both": { "n": 1 }, "large": { "n": 9 }, "brief": { "n": 1 }, "o1": { "n": 1 } });
    let old = a.set_from("orders", &orders).await.unwrap().revision;
    a.set("kept.k1.n", 1).await.unwrap();
    a.set("orders.o1.n", 2).await.unwrap();
    a.expire("orders.brief", Duration::from_secs(3_600))
        .await
        .unwrap();
    a.set("lost.photo?blob", "ab".repeat(32)).await.unwrap();
    a.set("lost.photo?size", 5).await.unwrap();
    b.set("orders.both.n", 2).await.unwrap();
    let before = (document(&a, "orders").await, document(&b, "orders").await);
    for (moving, kind) in [
        (a.move_to_store("orders.both", "tech-b"), Exists),
        (a.move_to_store("orders.none", "tech-b"), Missing),
        (a.move_to_store("orders.large", "tech-b"), Invalid),
        (a.move_to_store("orders.brief", "tech-b"), Invalid),
        (a.move_to_store("kept.k1", "tech-b"), Invalid),
        (a.move_to_store("lost", "tech-b"), NoBlob),
        (a.move_to_store("", "tech-b"), Invalid),
        (a.move_to_store(ORDER, "tech-a"), Invalid),
        (a.move_to_store(ORDER, "tech-c"), NoStore),
        (
            a.move_to_store(ORDER, "tech-b").if_unchanged_since(old),
            PreconditionFailed,
        ),
    ] {
        let error = moving.await.unwrap_err();
        assert_eq!(error.refusal(), Some(kind), "{error}");
        assert!(
            kind != NoStore || !error.message().contains("tech-b"),
            "{error}"
        );
    }
    assert_eq!(
        (document(&a, "orders").await, document(&b, "orders").await),
        before
    );
    assert!(a.get("kept.k1").await.unwrap().is_some() && b.get("kept.k1").await.unwrap().is_none());
}

#[tokio::test]
async fn an_edit_during_a_move_moves_too_and_a_query_finds_the_record_once() {
    let (node, a, b) = replicas().await;
    a.set_from(ORDER, &json!({ "n": 0 })).await.unwrap();
    let search = node.stores("tech-*").await.unwrap().search("orders.*");
    for (round, (from, to)) in (1..=20).zip([(&a, &b), (&b, &a)].into_iter().cycle()) {
        let mut copies = to.watch(ORDER).await.unwrap();
        let edit = async {
            if round % 2 == 0 {
                copies.next().await;
            }
            from.set("orders.o1.n", round).if_present().await.is_ok()
        };
        let moving = from.move_to_store(ORDER, to.address().store().as_str());
        let query = async {
            for _ in 0..10 {
                assert_eq!(search.clone().await.unwrap().records.len(), 1);
            }
        };
        let (moved, is_edited, ()) = tokio::join!(moving.into_future(), edit, query);
        moved.unwrap();
        assert_eq!(document(from, ORDER).await, None);
        assert_eq!(
            document(to, ORDER).await == Some(json!({ "n": round })),
            is_edited
        );
    }
}

fn base(world: &World, more: &[&str]) -> Server {
    let words = ["--store", "tech-b=replicated", "--http", "127.0.0.1:0"];
    serve(
        world,
        "base/main",
        "tech-a=replicated",
        &[&words, more].concat(),
    )
}

async fn connect(world: &World, server: &Server) -> (Node, [StoreHandle; 2]) {
    let identity = Identity::load_or_create(world.path("identity")).unwrap();
    let client = Node::client(&server.url).unwrap().identity(identity);
    let client = client.start().await.unwrap();
    client.connected(PATIENCE).await.unwrap();
    let a = client.store("//tech-a").await.unwrap();
    let b = client.store("//tech-b").await.unwrap();
    (client, [a, b])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_at_any_step_neither_loses_nor_doubles_the_record() {
    const ORDER: &str = r"orders.o\.1";
    const PHOTO: &str = r"orders.o\.1.photo";

    for more in [&[][..], &["--root-key", "root.key"]] {
        let (world, mut random) = (World::new(), Random::new(3));
        world.dhlrs(&["key", "--identity", "root.key"]).ok();
        let is_unfinished =
            || std::fs::read(world.path("base/move")).is_ok_and(|json| json.len() > 4);
        let (mut kills, mut interrupted) = (0, 0);
        while interrupted < repetitions(10, 200) {
            let server = base(&world, more);
            let (_client, [a, b]) = connect(&world, &server).await;
            if kills == 0 {
                a.set_from(ORDER, &json!({ "n": 1 })).await.unwrap();
                a.attach(PHOTO, Cursor::new(b"photo")).await.unwrap();
            }
            assert!(!is_unfinished());
            let (from, to) = match (a.get(ORDER).await.unwrap(), b.get(ORDER).await.unwrap()) {
                (Some(_), None) => (a, b),
                (None, Some(_)) => (b, a),
                found => panic!("after {kills} kills: {found:?}\n{}", server.log()),
            };
            let mut photo = Vec::new();
            from.fetch(PHOTO, &mut photo).await.unwrap();
            assert_eq!(photo, b"photo");
            assert!(
                !server.log().contains("interrupted move"),
                "{}",
                server.log()
            );
            let moving = tokio::spawn(async move {
                for (from, to) in [(&from, &to), (&to, &from)].into_iter().cycle() {
                    let name = to.address().store().as_str();
                    if from.move_to_store(ORDER, name).await.is_err() {
                        return;
                    }
                }
            });
            until("a move begins", is_unfinished);
            tokio::time::sleep(Duration::from_micros(random.roll(20_000))).await;
            server.kill();
            moving.abort();
            kills += 1;
            interrupted += usize::from(is_unfinished());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_has_a_moving_record_once() {
    let world = World::new();
    let server = base(&world, &[]);
    let (_client, [a, b]) = connect(&world, &server).await;
    b.set_from(ORDER, &json!({ "n": 1 })).await.unwrap();
    b.move_to_store(ORDER, "tech-a").await.unwrap();
    let moving = tokio::spawn(async move {
        for (from, to) in [(&a, "tech-b"), (&b, "tech-a")].into_iter().cycle() {
            while let Err(error) = from.move_to_store(ORDER, to).await {
                assert_eq!(error.refusal(), Some(RefusalKind::Overloaded), "{error}");
            }
        }
    });
    let sources = [&["base"][..], &["--via", &server.url]];
    for (turn, source) in (0..repetitions(6, 100)).zip(sources.iter().cycle()) {
        let copy = format!("copy{turn}");
        world.dhlrs(&[&["backup"], *source, &[&copy]].concat()).ok();
        let saved_move = std::fs::read(world.path(&copy).join("move")).unwrap();
        assert_eq!(saved_move, b"null");
        let restored = world.serve(&["--data", &copy]);
        let holders = ["tech-a", "tech-b"].into_iter().filter(|store| {
            let order = format!("//{store}/{ORDER}");
            let found = restored.dhlrs(&world, &["get", &order, "--default", "none"]);
            !found.ok().contains("none")
        });
        assert_eq!(holders.count(), 1, "{copy}");
    }
    assert!(!moving.is_finished());
    moving.abort();
}

#[test]
fn a_late_edit_is_listed_at_the_old_store_with_its_photo() {
    let world = World::new();
    let root = world.dhlrs(&["key", "--identity", "root.key"]).ok();
    let mut base = base(&world, &["--root-key", "root.key"]);
    let store = format!("tech-a=replicated,root={}", root.trim());
    let online = ["--connect", &base.url.clone()];
    let phone = serve(&world, "phone/main", &store, &online);
    base.dhlrs(&world, &["grant", "//tech-a", &phone.key]).ok();
    base.dhlrs(
        &world,
        &[
            "set",
            "//tech-a/orders.o1",
            r#"{"done":false}"#,
            "--type",
            "json",
        ],
    )
    .ok();
    until("the phone has the order", || {
        phone
            .dhlrs(&world, &["get", "//tech-a/orders.o1.done"])
            .out
            .trim()
            == "false"
    });
    phone.terminate();
    let phone = serve(&world, "phone/main", &store, &[]);
    world.file("late.jpg", "late photo");
    phone
        .dhlrs(&world, &["set", "//tech-a/orders.o1.done", "true"])
        .ok();
    phone
        .dhlrs(&world, &["attach", "//tech-a/orders.o1.photo", "late.jpg"])
        .ok();
    phone.terminate();
    base.dhlrs(&world, &["mv", "//tech-a/orders.o1", "//tech-b/orders.o1"])
        .ok();

    let _phone = serve(&world, "phone/main", &store, &online);
    let stores = format!("http://{}/v2/stores", base.http_address());
    let late = || {
        let listing = curl(&world, &format!("'{stores}/tech-*/orders?conflicts'")).ok();
        serde_json::from_str::<Json>(&listing).unwrap()[0].clone()
    };
    until("the late photo is listed", || {
        late()["record"]["photo"].is_object()
    });
    let conflict = late();
    assert_eq!(
        [&conflict["store"], &conflict["kind"]],
        ["tech-a", "removed"]
    );
    assert_eq!(conflict["record"]["done"], true);
    let hash = conflict["record"]["photo"]["$file"]["hash"]
        .as_str()
        .unwrap();
    let download = |store| format!("'{stores}/{store}/orders.o1?attachment&hash={hash}'");
    assert_eq!(curl(&world, &download("tech-a")).ok(), "late photo");
    assert!(curl(&world, &download("tech-b")).err.contains("404"));
    let listed = base.dhlrs(&world, &["conflicts", "//tech-*"]).ok();
    assert!(
        listed.starts_with("//tech-a/orders.o1\tremoved"),
        "{listed}"
    );

    base.dhlrs(&world, &["mv", "//tech-b/orders.o1", "//tech-a/orders.o1"])
        .ok();
    let back = base.dhlrs(&world, &["get", "//tech-a/orders.o1.done"]).ok();
    assert_eq!(back.trim(), "false");
    assert_eq!(late()["record"], conflict["record"]);
}
