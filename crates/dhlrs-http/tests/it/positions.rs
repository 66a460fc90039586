//! In a list, a number is a position.

#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests")]

use dhlrs_bag::{Edit, Value, marks};
use dhlrs_http::{Options, Tokens};
use dhlrs_node::WatchEvent;
use dhlrs_wire::RefusalKind;
use serde_json::{Value as Json, json};

use crate::world::World;

const STORES: [&str; 2] = ["main", "field"];
const TODO: &str = r#"[{"t":"wash"},{"t":"dry"},{"t":"fold"}]"#;

async fn put(world: &World, url: &str, body: &str) {
    world.ok(&format!("PUT /v2/stores/{url}"), body).await;
}

async fn get(world: &World, url: &str) -> Json {
    world.json(&format!("/v2/stores/{url}")).await
}

fn column(rows: &Json, name: &str) -> Json {
    let rows = rows.get("rows").unwrap_or(rows).as_array().unwrap();
    rows.iter().map(|row| row[name].clone()).collect()
}

#[tokio::test]
async fn paths_patterns_and_fields_select_the_item_that_a_read_shows_there() {
    let world = World::new().await;
    for store in STORES {
        let order = format!(r#"{{"todo":{TODO},"tags":["a","b"]}}"#);
        put(&world, &format!("{store}/o/k"), &order).await;
        world
            .ok(&format!("DELETE /v2/stores/{store}/o.k.todo.0"), "")
            .await;
        assert_eq!(get(&world, &format!("{store}/o.k.todo.1.t")).await, "fold");
        for (pattern, value) in [
            ("o.*.todo.1.t", "fold"),
            ("**.todo.0.t", "dry"),
            ("o.*.tags.1", "b"),
        ] {
            for options in ["", "?limit=9"] {
                let rows = get(&world, &format!("{store}/{pattern}{options}")).await;
                assert_eq!(column(&rows, "value"), json!([value]), "{pattern}{options}");
            }
        }
        for (field, value) in [("todo.1.t", "fold"), ("tags.0", "a"), ("tags.%23-1", "b")] {
            let url = format!("{store}/o.*?where=field(%22{field}%22)==%22{value}%22");
            assert_eq!(
                column(&get(&world, &url).await, "label"),
                json!(["k"]),
                "{field}"
            );
        }
        let rows = get(&world, &format!("{store}/o.*?fields=todo.1")).await;
        assert_eq!(column(&rows, "value"), json!([{"todo": [{"t": "fold"}]}]));
        let rows = get(&world, &format!("{store}/o.*?fields=tags.1")).await;
        assert_eq!(column(&rows, "value"), json!([{"tags": ["b"]}]));
    }
}

#[tokio::test]
async fn a_ttl_and_a_history_are_those_of_the_item_at_the_position() {
    let world = World::new().await;
    put(&world, "main/todo", TODO).await;
    world
        .ok("POST /v2/stores/main/todo.%231?expire=1h", "")
        .await;
    let store = world.store("main").await;
    assert!(store.time_to_live("todo.0").await.unwrap().is_none());
    assert!(store.time_to_live("todo.1").await.unwrap().is_some());

    put(&world, "field/todo", TODO).await;
    let history = world.ok("GET /v2/stores/field/todo.1.t?history", "").await;
    assert!(
        history.contains("dry") && !history.contains("wash"),
        "{history}"
    );
}

#[tokio::test]
async fn the_path_of_a_scalar_item_stays_valid_when_its_list_becomes_a_bag() {
    let world = World::new().await;
    for store in STORES {
        put(&world, &format!("{store}/tags"), r#"["a","b","c"]"#).await;
        for step in ["1", "%231", "%23-2"] {
            assert_eq!(get(&world, &format!("{store}/tags.{step}")).await, "b");
        }
        let url = format!("GET /v2/stores/{store}/tags.3");
        assert_eq!(world.ask(&url, "").await.status, 404);
        let paths = column(&get(&world, &format!("{store}/tags.*")).await, "path");
        let [a, _, c] = [0, 1, 2].map(|at| format!("{store}/{}", paths[at].as_str().unwrap()));
        assert_eq!(get(&world, &c).await, "c");
        world.ok(&format!("DELETE /v2/stores/{a}"), "").await;
        assert_eq!(get(&world, &c).await, "c");
        assert_eq!(
            get(&world, &format!("{store}/tags")).await,
            json!(["b", "c"])
        );
    }
}

#[tokio::test]
async fn a_query_pages_through_a_list_of_scalars_and_removes_all_its_matches() {
    let world = World::new().await;
    put(&world, "main/n", &json!(Vec::from_iter(0..900)).to_string()).await;
    let first = get(&world, "main/n.*?limit=2").await;
    put(&world, "main/other", r#"{"a":1,"b":2}"#).await;
    let url = format!(
        "main/n.*?limit=2&after={}",
        first["after"].as_str().unwrap()
    );
    assert_eq!(column(&get(&world, &url).await, "value"), json!([2, 3]));
    world
        .ok("DELETE /v2/stores/main/n.*?where=$value%3E1", "")
        .await;
    assert_eq!(get(&world, "main/n").await, json!([0, 1]));
}

#[tokio::test]
async fn a_stored_list_with_numeric_labels_is_addressed_by_label() {
    let world = World::new().await;
    let store = world.store("main").await;
    let mark = Edit::SetAttributes {
        path: "old".parse().unwrap(),
        attributes: marks::attribute(marks::SHAPE, "list"),
    };
    let items = ["1", "2"].map(|label| Edit::set(format!("old.{label}").parse().unwrap(), label));
    let edits = items.into_iter().chain([mark]).map(Into::into).collect();
    store.transaction(edits).literal().await.unwrap();
    assert_eq!(get(&world, "main/old.1").await, "1");
    let refused = world.ask("GET /v2/stores/main/old.0", "").await;
    assert!(
        refused.body.contains("bad_position") && refused.body.contains("`#0`"),
        "{refused:?}"
    );
}

#[tokio::test]
async fn followers_and_live_queries_see_the_next_item_at_their_position() {
    let world = World::new().await;
    let store = world.store("main").await;
    let mut title = store.follow::<String>("todo.0.t").await.unwrap();
    let mut tag = store.follow::<String>("tags.0").await.unwrap();
    for follow in [&mut title, &mut tag] {
        assert_eq!(follow.next().await.unwrap().unwrap(), None);
    }
    put(&world, "main/todo", TODO).await;
    put(&world, "main/tags", r#"["a"]"#).await;
    assert_eq!(title.next().await.unwrap().unwrap().unwrap(), "wash");
    assert_eq!(tag.next().await.unwrap().unwrap().unwrap(), "a");

    let mut whole = world.follow("/v2/stores/main/todo.0.t?whole", &[]).await;
    let mut fields = world.follow("/v2/stores/main/todo.0.*?limit=9", &[]).await;
    let mut tags = world.follow("/v2/stores/main/tags.*?limit=9", &[]).await;
    for stream in [&mut whole, &mut fields, &mut tags] {
        stream.event().await;
    }
    world
        .ok("POST /v2/stores/main/todo?at=0", r#"{"t":"sort"}"#)
        .await;
    put(&world, "main/tags", r#"["b"]"#).await;
    assert_eq!(title.next().await.unwrap().unwrap().unwrap(), "sort");
    assert_eq!(tag.next().await.unwrap().unwrap().unwrap(), "b");
    assert_eq!(whole.event().await.data, "sort");
    assert_eq!(column(&fields.event().await.data, "value"), json!(["sort"]));
    assert_eq!(column(&tags.event().await.data, "value"), json!(["b"]));
}

#[tokio::test]
async fn a_watched_pattern_with_a_position_is_refused_now_or_when_the_list_appears() {
    let world = World::new().await;
    let store = world.store("main").await;
    let mut early = store.watch("o.*.todo.1.t").await.unwrap();
    put(&world, "main/o/keyed", r#"{"todo":{"1":{"t":"dry"}}}"#).await;
    assert!(matches!(early.next().await, Some(WatchEvent::Changes(_))));
    put(&world, "main/o/listed", &format!(r#"{{"todo":{TODO}}}"#)).await;
    let ended = early.next().await;
    assert!(
        matches!(&ended, Some(WatchEvent::Ended(why)) if why.kind() == RefusalKind::BadPosition),
        "{ended:?}"
    );
    let late = store.watch("o.*.todo.1.t").await.unwrap_err();
    assert_eq!(late.refusal(), Some(RefusalKind::BadPosition));

    let mut bound = store.watch("o.listed.todo.1").await.unwrap();
    put(&world, "main/o.listed.todo.%231.t", r#""air""#).await;
    let Some(WatchEvent::Changes(seen)) = bound.next().await else {
        panic!("the watch has ended");
    };
    assert_eq!(
        seen.changes[0].new,
        dhlrs_bag::Shown::Scalar(Value::from("air"))
    );
}

#[tokio::test]
async fn a_scope_never_selects_an_item_by_its_position() {
    const ALL: &[&str] = &["Authorization: Bearer everything-0123456789"];
    const ONE: &[&str] = &["Authorization: Bearer second-0123456789abc"];
    const LIST: &[&str] = &["Authorization: Bearer list-0123456789abcde"];
    let tokens = "everything-0123456789 write\nsecond-0123456789abc write main/l.1\nlist-0123456789abcde write main/l\n";
    let world = World::with(Options::new().tokens(Tokens::parse(tokens).unwrap())).await;
    let status =
        async |request: &str, token, body| world.ask_with(request, token, body).await.status;

    assert_eq!(
        status("PUT /v2/stores/main/l/1", ONE, r#"{"t":"own"}"#).await,
        200
    );
    let mut stream = world.follow("/v2/stores/main/l/1?whole", ONE).await;
    assert_eq!(stream.event().await.data, json!({"t": "own"}));

    for list in [
        r#"[{"t":"SECRET"},{"t":"SECRET"}]"#,
        r#"["SECRET","SECRET"]"#,
    ] {
        assert_eq!(status("PUT /v2/stores/main/l", ALL, list).await, 200);
        assert_eq!(status("GET /v2/stores/main/l/1", LIST, "").await, 200);
        for end in [
            "",
            "?typed",
            "?children",
            "?items",
            "?ttl",
            "?attachment",
            "/*",
            "/*?limit=9",
            "/t",
        ] {
            let url = format!("/v2/stores/main/l/1{end}");
            assert_eq!(status(&format!("GET {url}"), ONE, "").await, 403, "{url}");
        }
        for end in ["", "?whole", "/*?limit=9"] {
            let stream = world
                .follow(&format!("/v2/stores/main/l/1{end}"), ONE)
                .await;
            assert_eq!(stream.head.status, 403, "{end}");
        }
        for (request, body) in [
            ("PUT /v2/stores/main/l/1", "1"),
            (
                "PUT /v2/stores/main/l/1?typed",
                r#"{"$value":1,"attrs":{}}"#,
            ),
            ("PUT /v2/stores/main/l/1/f?attachment", "x"),
            ("PATCH /v2/stores/main/l/1", r#"{"t":1}"#),
            ("DELETE /v2/stores/main/l/1", ""),
            ("DELETE /v2/stores/main/l/1/*?where=true", ""),
            ("POST /v2/stores/main/l/1/n?add", "1"),
            ("POST /v2/stores/main/l/1?expire=1h", ""),
            (
                "POST /v2/transactions/main",
                r#"[{"op":"remove","path":"l.1"}]"#,
            ),
        ] {
            let answer = world.ask_with(request, ONE, body).await;
            assert!(
                answer.body.contains("a scope never selects"),
                "{request}: {answer:?}"
            );
        }
        assert_eq!(
            world
                .ask_with("GET /v2/stores/main/l", ALL, "")
                .await
                .body
                .trim_end(),
            list
        );
    }
    let rest = stream.whole().await.body;
    assert!(!rest.contains("SECRET"), "{rest}");
}
