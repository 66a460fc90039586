//! Batches, and series of idempotency keys.
#![allow(clippy::unwrap_used, reason = "helpers of tests")]

use dhlrs_http::{Options, Tokens};
use dhlrs_node::{Node, StoreOptions};
use serde_json::{Value as Json, json};

use crate::world::World;

async fn batch(world: &World, calls: Json) -> Vec<Json> {
    serde_json::from_str(&world.ok("POST /v2/batches/main", &calls.to_string()).await).unwrap()
}

#[tokio::test]
async fn a_refused_slow_or_oversized_call_leaves_the_others_alone() {
    let node = Node::builder("test/main".parse().unwrap())
        .resolver("never", Default::default(), |_| std::future::pending())
        .store(StoreOptions::owned("main").bind("lazy.*", "never", None));
    let node = node.start().await.unwrap();
    let router = dhlrs_http::router(&node, Options::new().trust_all_callers());
    let world = World::of(node, router).await;
    let wide = Json::from_iter((0..2_000).map(|n| (format!("k{n}"), n)));
    let stored = json!({"a": 1, "lazy": {"x": null}, "long": "x".repeat(40_000), "wide": wide, "door": {"holder-1": ""}});
    world.ok("PUT /v2/stores/main", &stored.to_string()).await;
    let cases = [
        (json!({"url": "a"}), Some(200)),
        (json!({"url": "absent"}), Some(404)),
        (json!({"url": "lazy.x"}), None),
        (json!({"url": "lazy.x.deeper"}), None),
        (json!({"url": "long"}), None),
        (json!({"url": "wide.*"}), None),
        (json!({"url": "a?history"}), None),
        (json!({"url": "no..path"}), None),
        (json!({"method": "DELETE", "url": ""}), None),
        (json!({"method": "DELETE", "url": "door/"}), None),
        (json!({"method": "DELETE", "url": "door/#0"}), None),
        (json!({"method": "DELETE", "url": "wide"}), None),
        (
            json!({"method": "PUT", "url": "door?acquire&ttl=1h&wait=30s", "body": {"holder-2": ""}}),
            None,
        ),
        (
            json!({"method": "PUT", "url": "b", "body": "x".repeat(300_000)}),
            None,
        ),
        (
            json!({"method": "PUT", "url": "b", "key": "a\nb", "body": 1}),
            None,
        ),
        (json!({"method": "PUT", "url": "b"}), Some(400)),
        (json!({"method": "PUT", "url": "a.b", "body": 1}), Some(409)),
        (
            json!({"method": "PUT", "url": "a", "if_none_match": "*", "body": 2}),
            Some(412),
        ),
        (
            json!({"method": "PUT", "url": "c", "body": null}),
            Some(200),
        ),
        (
            json!({"method": "POST", "url": "d?list", "body": {"n": 1}}),
            Some(201),
        ),
    ];
    let answers = batch(&world, cases.iter().map(|(call, _)| call.clone()).collect()).await;
    for (at, (call, status)) in cases.iter().enumerate() {
        assert_eq!(answers[at]["status"].as_u64(), *status, "{}", call["url"]);
    }
    let mut expected = stored;
    expected["c"] = Json::Null;
    expected["d"] = json!([{"n": 1}]);
    // A read of the whole store would wait for the resolver.
    world.ok("DELETE /v2/stores/main/lazy/x", "").await;
    expected["lazy"] = json!({});
    assert_eq!(world.json("/v2/stores/main").await, expected);
}

#[tokio::test]
async fn a_wrong_batch_executes_nothing() {
    let world = World::new().await;
    let put = json!({"method": "PUT", "url": "a", "body": 1});
    for (calls, status) in [
        (json!([put, {"url": "a", "if": "*"}]), 400),
        (json!(vec![&put; 65]), 413),
        (put.clone(), 400),
    ] {
        assert_eq!(
            world
                .ask("POST /v2/batches/main", &calls.to_string())
                .await
                .status,
            status
        );
    }
    assert_eq!(world.json("/v2/stores/main").await, json!({}));
}

#[tokio::test]
async fn a_call_acts_once_in_batches_and_alone() {
    let world = World::new().await;
    let keys = ["chosen", "dhlrs-series:a:1"];
    let calls = Json::from_iter(
        keys.map(|key| json!({"method": "POST", "url": "n?add", "key": key, "body": 1})),
    );
    let first = batch(&world, calls.clone()).await;
    assert_ne!(first[0]["body"]["revision"], first[1]["body"]["revision"]);
    assert_eq!(batch(&world, calls).await, first);
    for (key, answer) in keys.iter().zip(first) {
        let alone = world
            .ask_with(
                "POST /v2/stores/main/n?add",
                &[&format!("Idempotency-Key: {key}")],
                "1",
            )
            .await;
        assert_eq!(alone.json(), answer["body"]);
    }
    assert_eq!(world.json("/v2/stores/main/n").await, 2);
}

#[tokio::test]
async fn a_forgotten_key_of_a_series_does_not_act_and_a_series_belongs_to_its_token() {
    let tokens = Tokens::parse("ada-0123456789abcdef write\nbo-0123456789abcdef write\n").unwrap();
    let world = World::with(Options::new().tokens(tokens)).await;
    for store in ["main", "field"] {
        for (user, number, sum) in [
            ("ada", 1, Some(1)),
            ("ada", 2, Some(2)),
            ("ada", 5, Some(3)),
            ("ada", 5, Some(3)),
            ("ada", 1, None),
            ("ada", 4, None),
            ("bo", 1, Some(4)),
        ] {
            let token = format!("Authorization: Bearer {user}-0123456789abcdef");
            let key = format!("Idempotency-Key: dhlrs-series:s:{number}");
            let answer = world
                .ask_with(
                    &format!("POST /v2/stores/{store}/n?add"),
                    &[&token, &key],
                    "1",
                )
                .await
                .json();
            assert_eq!(answer["value"].as_u64(), sum, "{user} {number}");
            assert_eq!(answer["error"]["kind"] == "outcome_unknown", sum.is_none());
        }
    }
}
