//! A rule store evaluates the facts of a request.

use dhlrs_http::{Options, Tokens};
use dhlrs_node::{Node, StoreOptions};
use serde_json::json;

use crate::world::World;

const POST: &str = "POST /rules/alarms/evaluate";

#[tokio::test]
async fn only_the_given_facts_count_and_nothing_changes() {
    let world = World::new().await;
    world
        .ok("PUT /v2/stores/main/wells/stored/level", "0")
        .await;
    let before = world.json("/v2/stores/alarms").await;
    let wells = r#"{"Well":[{"well":"a.b","level":"1.5"},{"well":"full","level":7},{"well":"c","level":0}]}"#;
    for (options, facts, conclusions) in [
        (
            "",
            wells,
            json!({ "Dry": [{ "well": "a.b" }, { "well": "c" }] }),
        ),
        ("", r#"{"Well":[]}"#, json!({})),
        ("", "{}", json!({})),
        (
            "?fact=Well&conclusion=Dry",
            r#"{"key":"1-2","well":"w","level":{"$dec":"0.5"}}"#,
            json!({ "well": "w" }),
        ),
        ("?fact=Well&conclusion=Dry", r#"{"well":"w"}"#, json!({})),
    ] {
        assert_eq!(
            world.ask(&format!("{POST}{options}"), facts).await.json(),
            conclusions
        );
    }
    assert_eq!(world.json("/v2/stores/alarms").await, before);
}

#[tokio::test]
async fn mistakes_are_named() {
    let world = World::new().await;
    let (two, long) = (
        r#"{"Well":[{"well":"a","level":0},{"well":"b","level":0}]}"#,
        " ".repeat(70_000) + "{}",
    );
    for (options, facts, status, words) in [
        ("", r#"{"Wel":[]}"#, 400, "they read Well"),
        ("", r#"{"Dry":[{"well":"w"}]}"#, 400, "they read Well"),
        ("", r#"{"Well":[{"levle":1}]}"#, 400, "it has level, well"),
        ("", r#"{"Well":[{"level":"low"}]}"#, 400, "low"),
        (
            "",
            r#"{"Well":{"level":1}}"#,
            400,
            "must be a list of objects",
        ),
        ("", "5", 400, "must be an object"),
        ("?conclusion=Well", "{}", 400, "they conclude Dry"),
        ("?conclusion=Dry", two, 400, "several conclusions"),
        ("", &long, 413, "65536"),
    ] {
        let answer = world.ask(&format!("{POST}{options}"), facts).await;
        assert!(
            answer.status == status && answer.body.contains(words),
            "{words}: {answer:?}"
        );
    }
    for store in ["main", "field"] {
        let answer = world
            .ask(&format!("POST /rules/{store}/evaluate"), "{}")
            .await;
        assert!(answer.body.contains("has no rules"), "{answer:?}");
    }
}

#[tokio::test]
async fn the_work_is_bounded_and_no_rule_reacts() {
    let text = r#"fact N(v) at "main/n.{id}" fact Sum(v) key v
        rule "sum" when a: N() b: N() c: N() d: N() then emit Sum(v: a.v + b.v + c.v + d.v)
        rule "write" when n: N() then put N(id: "made", v: 1)"#;
    let node = Node::builder("test/main".parse().unwrap()).store(StoreOptions::owned("main"));
    let node = node
        .store(StoreOptions::rules("alarms", text))
        .start()
        .await
        .unwrap();
    let router = dhlrs_http::router(&node, Options::new().trust_all_callers());
    let world = World::of(node, router).await;
    let facts = |count| json!({ "N": vec![json!({ "v": 2 }); count] }).to_string();
    assert_eq!(world.ask(POST, &facts(5_000)).await.status, 413);
    assert_eq!(
        world.ask(POST, &facts(3)).await.json(),
        json!({ "Sum": [{ "v": 8 }] })
    );
    assert_eq!(world.json("/v2/stores/main").await, json!({}));
}

#[tokio::test]
async fn a_token_must_read_the_whole_rule_store() {
    const TOKEN: &str = "a-token-that-is-long-enough";
    for (rights, status) in [
        ("read", 200),
        ("read alarms", 200),
        ("read alarms/Dry", 403),
        ("write main", 403),
    ] {
        let world = World::with(
            Options::new().tokens(Tokens::parse(&format!("{TOKEN} {rights}")).unwrap()),
        )
        .await;
        let answer = world
            .ask_with(POST, &[&format!("Authorization: Bearer {TOKEN}")], "{}")
            .await;
        assert_eq!(
            (answer.status, world.ask(POST, "{}").await.status),
            (status, 401),
            "{rights}"
        );
    }
}
