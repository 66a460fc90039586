//! Idempotency keys, tags, ranges, shared streams and queries. The tests of the Python client have random documents and queries.

use std::collections::BTreeMap;

use dhlrs_http::{Options, Tokens};
use serde_json::json;

use crate::world::World;

#[tokio::test]
async fn a_key_belongs_to_its_token_and_to_its_request() {
    let tokens = "first-token-0123456789 write\nsecond-token-0123456789 write\n";
    let world = World::with(Options::new().tokens(Tokens::parse(tokens).unwrap())).await;
    let append = async |token: &str, body| {
        let bearer = format!("Authorization: Bearer {token}-token-0123456789");
        world
            .ask_with(
                "POST /v2/stores/field/log",
                &[&bearer, "Idempotency-Key: k"],
                body,
            )
            .await
    };
    let first = append("first", "{}").await;
    assert_eq!(first.status, 201);
    assert_eq!(append("first", "{}").await.body, first.body);
    assert_eq!(append("first", "2").await.status, 400);
    assert_ne!(
        append("second", "{}").await.json()["label"],
        first.json()["label"]
    );
    assert_eq!(
        world
            .store("field")
            .await
            .get("log")
            .await
            .unwrap()
            .unwrap()
            .row
            .children,
        2
    );
}

#[tokio::test]
async fn a_tag_holds_until_its_own_content_changes() {
    let world = World::new().await;
    world.ok("PUT /v2/stores/main/a", "[{}]").await;
    let tag = world
        .ask("GET /v2/stores/main/a", "")
        .await
        .header("etag")
        .unwrap()
        .to_owned();
    let read = async || {
        world
            .ask_with(
                "GET /v2/stores/main/a",
                &[&format!("If-None-Match: \"x\", W/{tag}")],
                "",
            )
            .await
            .status
    };
    world.ok("PUT /v2/stores/main/b", "1").await;
    assert_eq!(read().await, 304);
    assert_eq!(
        world
            .ask_with("PUT /v2/stores/main/a", &[&format!("If-Match: {tag}")], "2")
            .await
            .status,
        200
    );
    assert_eq!(read().await, 200);
}

#[tokio::test]
async fn ranges_of_an_attachment_cross_its_pieces() {
    let (world, url) = (World::new().await, "/v2/stores/main/a?attachment");
    let content: String = (0..120_000).map(|number| number.to_string()).collect();
    world.ok(&format!("PUT {url}"), &content).await;
    let (get, size) = (format!("GET {url}"), content.len());
    for (header, range) in [
        ("0-0", 0..1),
        ("262140-524290", 262_140..524_291),
        ("-7", size - 7..size),
        ("524288-", 524_288..size),
        ("9-99999999", 9..size),
    ] {
        let answer = world
            .ask_with(&get, &[&format!("Range: bytes={header}")], "")
            .await;
        let told = format!("bytes {}-{}/{size}", range.start, range.end - 1);
        assert_eq!(
            (answer.status, answer.header("content-range")),
            (206, Some(told.as_str()))
        );
        assert!(answer.body == content[range], "{header}");
    }
    assert_eq!(
        world
            .ask_with(&get, &["Range: bytes=9999999-"], "")
            .await
            .status,
        416
    );
    for ignored in [
        &["Range: bytes=0-1,5-6"][..],
        &["Range: bytes=0-1", "If-Range: \"0/1;other\""],
    ] {
        assert_eq!(world.ask_with(&get, ignored, "").await.body.len(), size);
    }
}

#[tokio::test]
async fn a_slash_that_a_proxy_has_decoded_stays_in_its_label() {
    let world = World::new().await;
    let answer = world.ask("POST /v2/stores/main/text%5C/html", "1").await;
    let label = answer.json()["label"].as_str().unwrap().to_owned();
    assert_eq!(
        answer.header("location").unwrap(),
        format!("./text%5C%2Fhtml/{label}")
    );
    assert_eq!(
        world.json("/v2/stores/main").await,
        json!({ "text/html": [1] })
    );
}

#[tokio::test]
async fn a_head_ends_at_its_stated_limit() {
    let world = World::new().await;
    for (bytes, status) in [(65_000, 200), (66_000, 431)] {
        assert_eq!(
            world
                .ask_with(
                    "GET /healthz",
                    &[&format!("Cookie: {}", "x".repeat(bytes))],
                    ""
                )
                .await
                .status,
            status
        );
    }
}

#[tokio::test]
async fn a_replica_has_a_past_a_token_and_conflicts() {
    let (world, url) = (World::new().await, "/v2/stores/field/a");
    world.ok(&format!("PUT {url}"), "1").await;
    let stamp = world.json(&format!("{url}?history")).await[0]["stamp"].take();
    world.ok(&format!("PUT {url}"), "2").await;
    let token = world.json(&format!("{url}?token")).await["token"].take();
    assert_eq!(
        world
            .json(&format!("{url}?at={}", stamp.as_str().unwrap()))
            .await,
        1
    );
    assert_eq!(
        world
            .json(&format!("{url}?reach={}", token.as_str().unwrap()))
            .await,
        2
    );
    assert_eq!(world.json(&format!("{url}?conflicts")).await, json!([]));
}

#[tokio::test]
async fn a_shared_stream_refuses_only_the_url_outside_of_the_token() {
    let world = World::with(
        Options::new().tokens(Tokens::parse("first-token-0123456789 read main/a\n").unwrap()),
    )
    .await;
    let body = r#"[{"url":"/v2/stores/main/b"},{"url":"/v2/stores/main/a?whole"}]"#;
    let mut stream = world
        .open(
            "POST /v2/streams",
            &["Authorization: Bearer first-token-0123456789"],
            body,
        )
        .await;
    assert_eq!(
        [
            stream.event().await.name,
            stream.event().await.name,
            stream.event().await.name
        ],
        ["end 0", "open 1", "state 1"]
    );
}

#[tokio::test]
async fn rust_finds_and_follows_the_documents_of_http() {
    type Order = BTreeMap<String, Vec<Vec<i64>>>;
    let world = World::new().await;
    let store = world.store("field").await;
    let mut results = store
        .search("orders.*")
        .descending()
        .limit(1)
        .follow()
        .await
        .unwrap();
    assert!(results.next().await.unwrap().unwrap().records.is_empty());
    world
        .ok("PUT /v2/stores/field/orders", r#"[{},{"":[[1],[2]]}]"#)
        .await;
    let found: Vec<Order> = results.next().await.unwrap().unwrap().to_types().unwrap();
    assert_eq!(json!(found), json!([{ "": [[1], [2]] }]));
    assert_eq!(
        store.get_into("orders").await.unwrap(),
        Some(json!([{}, { "": [[1], [2]] }]))
    );
}

#[tokio::test]
async fn a_large_result_ends_early_with_a_cursor() {
    let world = World::new().await;
    let store = world.store("main").await;
    for number in 0..100 {
        store
            .set(format!("r.{number}.text"), "x".repeat(200_000))
            .await
            .unwrap();
    }
    let first = store.search("r.*").limit(100).await.unwrap();
    let rest = store
        .search("r.*")
        .after(first.after.unwrap())
        .await
        .unwrap();
    assert_eq!(
        (first.records.len(), rest.records.len(), rest.after),
        (83, 17, None)
    );
}

#[tokio::test]
async fn a_change_of_more_alone_is_an_event_at_each_limit() {
    let world = World::new().await;
    let seats = json!(BTreeMap::from_iter(
        (0..1_000).map(|n| (format!("a{n}"), n))
    ));
    world
        .ok("PUT /v2/stores/main/seats", &seats.to_string())
        .await;
    let url = "/v2/stores/main/seats.*";
    for option in ["limit=1000", "where=$value==0&limit=1"] {
        let mut stream = world.follow(&format!("{url}?{option}"), &[]).await;
        let mut result = stream.event().await.data;
        assert_eq!(result["more"], false);
        for (method, body, more) in [("PUT", "0", true), ("DELETE", "", false)] {
            world
                .ok(&format!("{method} /v2/stores/main/seats.b"), body)
                .await;
            result["more"] = more.into();
            assert_eq!(stream.event().await.data, result);
        }
    }
}
