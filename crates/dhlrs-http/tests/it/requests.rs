//! Reads, writes, conditions and errors.

use std::time::Duration;

use dhlrs_http::Options;
use dhlrs_node::{Node, StoreOptions};
use serde_json::json;

use crate::world::World;

#[tokio::test]
async fn slashes_dots_and_escapes_name_the_same_bag_nodes() {
    let world = World::new().await;
    world
        .ok(
            "PUT /v2/stores/main/users/ana@example%5C.org/name",
            r#""Ana""#,
        )
        .await;
    world.ok("PUT /v2/stores/main/users/a%5C%2Fb", "1").await;
    world
        .ok("PUT /v2/stores/main/users.%230%3Fcolour", r#""red""#)
        .await;
    let users = r#"{"ana@example.org":{"name":"Ana"},"a/b":1}"#;
    assert_eq!(world.ok("GET /v2/stores/main/users/", "").await, users);
    assert_eq!(
        world
            .json("/v2/nodes/test/main/stores/main/users.%230.name")
            .await,
        "Ana"
    );
    assert_eq!(
        world
            .json("/v2/stores/main/users/ana@example.org/%3Fcolour")
            .await,
        "red"
    );
    assert_eq!(
        world.json("/v2/stores/main/users/ana@example.org%3F").await,
        json!({ "colour": "red" })
    );
}

#[tokio::test]
async fn wrong_requests_get_their_status_and_change_nothing() {
    let world = World::new().await;
    world.ok("PUT /v2/stores/main/a", "1").await;
    for (request, body, status, words) in [
        ("GET /v2/stores/main/b", "", 404, "there is nothing"),
        ("GET /v2/stores/main/a%3Fb", "", 404, "there is nothing"),
        ("GET /v2/stores/nope", "", 404, "no store"),
        ("GET /store", "", 404, "no such URL"),
        ("GET /v2/nodes/far/away/stores/main", "", 503, "no route"),
        (
            "GET /v2/stores/main?colour",
            "",
            400,
            "known options: typed",
        ),
        ("GET /v2/stores/main?typed=no", "", 400, "`true` or `false`"),
        (
            "GET /v2/stores/main?children&limit=1001",
            "",
            400,
            "at most 1000",
        ),
        (
            "GET /v2/stores/main?children&after=z",
            "",
            400,
            "not a cursor",
        ),
        ("GET /v2/stores/main?history", "", 409, "in memory"),
        ("DELETE /v2/stores/main/", "", 400, "%230"),
        ("GET /v2/stores/main/a//b", "", 400, "two slashes"),
        ("GET /v2/stores/main/%FF", "", 400, "UTF-8"),
        ("PUT /v2/stores/main/x%5C", "1", 400, "bad_address"),
        ("PUT /v2/stores/main/*", "1", 400, "pattern"),
        ("PUT /v2/stores/main/a", "paid", 400, "quotes"),
        ("PUT /v2/stores/main/a", "", 400, "bad_input"),
        ("PUT /v2/stores/main/a", "1,5", 400, "bad_input"),
        (
            "PUT /v2/stores/main/a",
            r#"{"k":1,"k":2}"#,
            400,
            "bad_input",
        ),
        (
            "PUT /v2/stores/main/a?typed",
            r#"{"attrs":{}}"#,
            400,
            "`$value` or `$bag`",
        ),
        ("PUT /v2/stores/main/a/b", "1", 409, "through_scalar"),
        (
            "PATCH /v2/stores/main/a/b",
            r#"{"c":1}"#,
            409,
            "through_scalar",
        ),
        ("POST /v2/stores/main/a?add", r#""1""#, 400, "amount"),
        ("POST /v2/transactions/main", "{}", 400, "a list"),
        (
            "POST /v2/transactions/main",
            r#"[{"op":"set","path":"a"}]"#,
            400,
            "step 1",
        ),
        (
            "POST /v2/transactions/main",
            r#"[{"op":"set","path":"a","value":2,"iff":"missing"}]"#,
            400,
            "iff",
        ),
        (
            "POST /v2/transactions/main",
            r#"[{"op":"set","path":"a","value":2,"if":null}]"#,
            400,
            "`if`",
        ),
        ("GET /v2/transactions/main", "", 405, "POST"),
        ("PUT /status", "1", 405, "GET"),
    ] {
        let answer = world.ask(request, body).await;
        assert!(
            answer.status == status && answer.body.contains(words),
            "{request}: {answer:?}"
        );
        assert!(answer.json()["error"]["message"].is_string());
        assert_eq!(answer.header("retry-after").is_some(), status == 503);
    }
    assert_eq!(world.json("/v2/stores/main").await, json!({ "a": 1 }));
}

#[tokio::test]
async fn the_typed_form_keeps_types_and_attributes() {
    let world = World::new().await;
    let typed = concat!(
        r#"{"$bag":[["d",{"$dec":"12.50"},{"unit":"EUR"}],["i",9223372036854775807,{}],"#,
        r#"["b",{"$b64":"AAE="},{}]],"attrs":{"v":1}}"#
    );
    for url in ["/v2/stores/main/o", "/v2/stores/main"] {
        world.ok(&format!("PUT {url}?typed"), typed).await;
        assert_eq!(world.ok(&format!("GET {url}?typed"), "").await, typed);
    }
    assert_eq!(
        world.json("/v2/stores/main/d").await,
        json!({ "$dec": "12.50" })
    );
    world
        .ok("PUT /v2/stores/main/d?typed", r#"{"$value":3}"#)
        .await;
    assert_eq!(world.json("/v2/stores/main/d%3Funit").await, "EUR");
    world
        .ok("PUT /v2/stores/main/l", r#"[{"a":1},{"a":2}]"#)
        .await;
    assert_eq!(
        world.json("/v2/stores/main/l").await,
        json!([{ "a": 1 }, { "a": 2 }])
    );
}

/// The oracle is the pseudocode of RFC 7386.
#[tokio::test]
async fn a_patch_is_one_revision_with_the_result_of_rfc_7386() {
    fn merged(target: &serde_json::Value, patch: &serde_json::Value) -> serde_json::Value {
        let Some(members) = patch.as_object() else {
            return patch.clone();
        };
        let mut result = target.as_object().cloned().unwrap_or_default();
        for (name, value) in members {
            match value.is_null() {
                true => result.remove(name),
                false => result.insert(name.clone(), merged(&target[name], value)),
            };
        }
        result.into()
    }

    let world = World::new().await;
    let documents = [
        json!(5),
        json!([1, 2]),
        json!([]),
        json!({}),
        json!({ "a": null }),
        json!({ "a": "", "b": 2 }),
        json!({ "a": { "b": null }, "x.y": 1 }),
        json!({ "a": { "b": { "c": 1 }, "d": [3] } }),
        json!({ "a": [{ "k": 1 }, { "k": null }] }),
    ];
    for target in &documents {
        for patch in &documents {
            let before = world
                .ask("PUT /v2/stores/main/t", &target.to_string())
                .await
                .json();
            let after = world
                .ask("PATCH /v2/stores/main/t", &patch.to_string())
                .await
                .json();
            assert!(
                after["revision"].as_u64().unwrap() - before["revision"].as_u64().unwrap() <= 1
            );
            assert_eq!(
                world.json("/v2/stores/main/t").await,
                merged(target, patch),
                "{target} {patch}"
            );
        }
    }
    let operations = world.ask_with(
        "PATCH /v2/stores/main/t",
        &["Content-Type: application/json-patch+json"],
        "[]",
    );
    assert_eq!(operations.await.status, 415);
    let members =
        serde_json::Value::from_iter((0..10_000).map(|n| (format!("k{n}"), 1))).to_string();
    for store in ["main", "field"] {
        world
            .ok(&format!("PATCH /v2/stores/{store}/t"), &members)
            .await;
        assert_eq!(world.json(&format!("/v2/stores/{store}/t/k9999")).await, 1);
    }
}

#[tokio::test]
async fn conditions_hold_for_each_kind_of_write() {
    let world = World::new().await;
    for (request, body) in [
        ("PUT /v2/stores/main/o", r#"{"n":7}"#),
        ("PATCH /v2/stores/main/o", r#"{"n":7}"#),
        ("POST /v2/stores/main/o", "7"),
        ("PUT /v2/stores/main/o%3Fa", "7"),
        ("DELETE /v2/stores/main/o", ""),
    ] {
        let status = async |header: &str| world.ask_with(request, &[header], body).await.status;
        world.ok("DELETE /v2/stores/main/o", "").await;
        assert_eq!(status("If-Match: *").await, 412, "{request}");
        world.ok("PUT /v2/stores/main/o", r#"{"n":1}"#).await;
        assert_eq!(status("If-None-Match: *").await, 412, "{request}");
        let tag = async || {
            world
                .ask("GET /v2/stores/main/o", "")
                .await
                .header("etag")
                .unwrap()
                .to_owned()
        };
        let old = tag().await;
        world.ok("POST /v2/stores/main/o/n?add", "1").await;
        assert_eq!(status(&format!("If-Match: {old}")).await, 412, "{request}");
        assert_eq!(
            status("If-Match: \"0123456789abcdef/1\"").await,
            412,
            "{request}"
        );
        assert_eq!(status("If-Match: yesterday").await, 400, "{request}");
        let new = tag().await;
        world.ok("POST /v2/stores/main/elsewhere?add", "0.25").await;
        assert_eq!(world.json("/v2/stores/main/o").await, json!({ "n": 2 }));
        assert!(
            status(&format!("If-Match: W/{new}")).await < 300,
            "{request}"
        );
    }
    assert_eq!(
        world.json("/v2/stores/main/elsewhere").await,
        json!({ "$dec": "1.25" })
    );
}

#[tokio::test]
async fn a_transaction_is_applied_whole_or_names_the_refused_step() {
    let world = World::new().await;
    let steps = r#"[{"op":"add","path":"n","value":1},{"op":"set","path":"a","value":null},
        {"op":"set","path":"b","value":{"c":2},"if":"missing"}]"#;
    world.ok("POST /v2/transactions/main", steps).await;
    let refused = world.ask("POST /v2/transactions/main", steps).await;
    assert!(
        refused.status == 412 && refused.body.contains("step 3: "),
        "{refused:?}"
    );
    let late = r#"[{"op":"add","path":"n","value":1},{"op":"set","path":"n","value":0}]"#;
    assert_eq!(
        world.ask("POST /v2/transactions/main", late).await.status,
        400
    );
    assert_eq!(
        world.json("/v2/stores/main").await,
        json!({ "a": null, "b": { "c": 2 }, "n": 1 })
    );
}

#[tokio::test]
async fn appended_children_are_listed_page_by_page() {
    let world = World::new().await;
    for number in 0..5 {
        let answer = world
            .ask(
                "POST /v2/stores/field/log?reason=a+b%21",
                &number.to_string(),
            )
            .await;
        assert_eq!(answer.status, 201);
        assert_eq!(
            world.json(&answer.location("/v2/stores/field/log")).await,
            number
        );
    }
    let (mut values, mut after) = (Vec::new(), String::new());
    loop {
        let page = world
            .json(&format!("/v2/stores/field/log?children&limit=2{after}"))
            .await;
        assert_eq!(page["node"]["children"], 5);
        values.extend(
            page["rows"]
                .as_array()
                .unwrap()
                .iter()
                .map(|row| row["value"].clone()),
        );
        match page["after"].as_str() {
            Some(cursor) => after = format!("&after={cursor}"),
            None => break,
        }
    }
    assert_eq!(values, [0, 1, 2, 3, 4]);
    assert_eq!(world.json("/v2/stores/field/log/*").await[4]["value"], 4);
    assert_eq!(
        world.json("/v2/stores/field/log?history&limit=1").await[0]["value"],
        4
    );
}

#[tokio::test]
async fn the_children_of_a_resolver_are_paged_by_label() {
    let node = Node::builder("test/main".parse().unwrap())
        .resolver("letters", Default::default(), async |_| {
            Ok(dhlrs_store::content_from_json(br#"{"a":1,"b":2,"c":3}"#).unwrap())
        })
        .store(StoreOptions::owned("main").bind("lazy", "letters", None));
    let node = node.start().await.unwrap();
    let router = dhlrs_http::router(&node, Options::new().trust_all_callers());
    let world = World::of(node, router).await;
    world.ok("PUT /v2/stores/main/lazy", "null").await;
    let url = "/v2/stores/main/lazy?children&limit=2";
    let first = world.json(url).await;
    assert_eq!(first["rows"].as_array().unwrap().len(), 2);
    assert_eq!(first["after"], "b");
    let last = world.json(&format!("{url}&after=b")).await;
    assert_eq!(
        (&last["rows"][0]["label"], &last["after"]),
        (&json!("c"), &json!(null))
    );
    let gone = world.ask(&format!("GET {url}&after=z"), "").await;
    assert!(
        gone.status == 409 && gone.body.contains("no child"),
        "{gone:?}"
    );
}

/// A store keeps 16 reads of several pages for one node.
#[tokio::test]
async fn forty_readers_of_a_large_branch_all_get_it_whole() {
    let world = World::new().await;
    let text = "x".repeat(100_000);
    for number in 0..12 {
        world
            .store("main")
            .await
            .set(format!("big.k{number}"), text.as_str())
            .await
            .unwrap();
    }
    let reads = (0..40).map(|_| world.json("/v2/stores/main/big"));
    for big in futures_util::future::join_all(reads).await {
        assert_eq!(
            (big.as_object().unwrap().len(), big["k11"].as_str()),
            (12, Some(&*text))
        );
    }
}

#[tokio::test]
async fn an_attachment_comes_back_with_its_name_as_text() {
    let world = World::new().await;
    for content in [String::new(), "0123456789".repeat(70_000)] {
        let request = "PUT /v2/stores/main/p?attachment&name=a%22%0D%0AX:%C3%A4.html";
        let put = world
            .ask_with(request, &["Content-Type: text/html"], &content)
            .await;
        assert_eq!(put.json()["size"], content.len());
        let got = world.ask("GET /v2/stores/main/p?attachment", "").await;
        assert!(got.status == 200 && got.body == content);
        let disposition = "attachment; filename*=UTF-8''a%22%0D%0AX%3A%C3%A4.html";
        assert_eq!(got.header("content-disposition"), Some(disposition));
        assert_eq!(got.header("content-type"), Some("text/html"));
        assert_eq!(got.header("x-content-type-options"), Some("nosniff"));
        let head = world.ask("HEAD /v2/stores/main/p?attachment", "").await;
        assert_eq!(
            head.header("content-length"),
            Some(&*content.len().to_string())
        );
    }
    world
        .ok(
            "PUT /v2/stores/main/p%3Fblob",
            &format!("\"{}\"", "0".repeat(64)),
        )
        .await;
    assert_eq!(
        world
            .ask("GET /v2/stores/main/p?attachment", "")
            .await
            .status,
        503
    );
}

#[tokio::test]
async fn a_nested_router_reaches_another_node() {
    let far = Node::builder("far/main".parse().unwrap()).store(StoreOptions::owned("shop"));
    let far = far.listen("ws://127.0.0.1:0").start().await.unwrap();
    let near = Node::builder("near/main".parse().unwrap()).connect(&far.listen_urls()[0]);
    let near = near.start().await.unwrap();
    near.connected(Duration::from_secs(60)).await.unwrap();
    let router = dhlrs_http::router(&near, Options::new().trust_all_callers());
    let world = World::of(near, axum::Router::new().nest("/db", router)).await;
    let appended = world
        .ask("POST /db/v2/nodes/far/main/stores/shop", "7")
        .await;
    assert_eq!(
        world
            .json(&appended.location("/db/v2/nodes/far/main/stores/shop"))
            .await,
        7
    );
    assert_eq!(
        world.json("/db/v2/stores").await["stores"][0]["address"],
        "far/main/shop"
    );
    assert_eq!(
        world.json("/db/status").await["peers"][0]["transport"],
        "ws"
    );
}

#[tokio::test]
async fn a_record_keeps_its_types_through_a_read_and_a_write() {
    let world = World::new().await;
    let record = r#"{"name":"Ada","zip":"10115","card":{"seen":{"$dt":"2026-03-01T08:00:00Z"},"key":{"$b64":"AAE="}}}"#;
    for store in ["main", "field"] {
        let url = format!("/v2/stores/{store}/ada");
        let (read_typed, add) = (format!("GET {url}?typed"), format!("POST {url}/credit?add"));
        world.ok(&format!("PUT {url}"), record).await;
        world.ok(&add, r#"{"$dec":"12.50"}"#).await;
        let typed = world.ok(&read_typed, "").await;

        let change = |json: &str| json.replace("Ada", "Eve").replace("03-01", "04-02");
        let document = world.ok(&format!("GET {url}"), "").await;
        world.ok(&format!("PUT {url}"), &change(&document)).await;
        assert_eq!(world.ok(&read_typed, "").await, change(&typed));

        world.ok(&add, "1").await;
        assert_eq!(world.json(&url).await["credit"], json!({ "$dec": "13.50" }));
    }
}

#[tokio::test]
async fn each_spelling_of_a_time_is_the_same_value() {
    let world = World::new().await;
    let stored = r#"{"seen":{"$dt":"2026-03-01T08:00:00.12Z"}}"#;
    world.ok("PUT /v2/stores/main/a", stored).await;
    let typed = world.ok("GET /v2/stores/main/a?typed", "").await;
    for time in [
        "08:00:00.120Z",
        "08:00:00.120000+00:00",
        "09:00:00.12+01:00",
    ] {
        let document = format!(r#"{{"seen":{{"$dt":"2026-03-01T{time}"}}}}"#);
        world.ok("PUT /v2/stores/main/a", &document).await;
        assert_eq!(world.ok("GET /v2/stores/main/a?typed", "").await, typed);
    }
}

#[tokio::test]
async fn a_string_keeps_a_decimal_only_as_a_field_that_parses() {
    let world = World::new().await;
    for (request, body, value) in [
        ("PUT /v2/stores/main/a/price", r#""7.5""#, json!("7.5")),
        (
            "PUT /v2/stores/main/a/price?typed",
            r#"{"$value":"7.5"}"#,
            json!("7.5"),
        ),
        (
            "PATCH /v2/stores/main/a",
            r#"{"price":"8.50"}"#,
            json!({"$dec": "8.50"}),
        ),
        // The stored decimal has the same label, in another bag.
        (
            "PUT /v2/stores/main",
            r#"{"price":"7.5","a":{"price":"free","x":"1"}}"#,
            json!("free"),
        ),
    ] {
        world
            .ok("PUT /v2/stores/main/a/price", r#"{"$dec":"7.5"}"#)
            .await;
        world.ok(request, body).await;
        assert_eq!(
            world.json("/v2/stores/main/a/price?typed").await["$value"],
            value
        );
    }
    assert_eq!(
        world.json("/v2/stores/main/price?typed").await["$value"],
        "7.5"
    );
}

#[tokio::test]
async fn uploads_and_removals_of_matches_keep_their_reason() {
    let world = World::new().await;
    for (request, body, reason) in [
        (
            "PUT /v2/stores/field/maps/m1?attachment",
            "pixels",
            "scanned",
        ),
        ("DELETE /v2/stores/field/maps/*?where=true", "", "outdated"),
    ] {
        world.ok(&format!("{request}&reason={reason}"), body).await;
        let history = world.json("/v2/stores/field?history&limit=1").await;
        assert_eq!(history[0]["reason"], reason);
    }
    world.ok("PUT /v2/stores/main/a", "1").await;
    world
        .ok("POST /v2/stores/main/a?expire=1h&reason=idle", "")
        .await;
}

#[tokio::test]
async fn a_refusal_names_the_right_that_the_request_needs() {
    let token = "k".repeat(32);
    let tokens = dhlrs_http::Tokens::parse(&format!("{token} write main/own")).unwrap();
    let world = World::with(dhlrs_http::Options::new().tokens(tokens)).await;
    let header = format!("Authorization: Bearer {token}");
    for (method, right) in [("GET", "read"), ("PUT", "write"), ("DELETE", "write")] {
        let request = format!("{method} /v2/stores/main/other");
        let said = world
            .ask_with(&request, &[&header], "")
            .await
            .json()
            .to_string();
        assert!(
            said.contains(&format!("may not {right} main/other")),
            "{said}"
        );
    }
}

#[tokio::test]
async fn an_answer_that_leaves_the_body_unread_announces_the_end_of_the_connection() {
    let world = World::new().await;
    for (request, body, status, is_closed) in [
        ("PUT /v2/stores/main/n", "12", 200, false),
        ("PUT /v2/stores/main/n", "{{", 400, false),
        ("DELETE /v2/stores/main/n", "", 200, true),
        ("PUT /status", "", 405, true),
    ] {
        let text =
            format!("{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{body}");
        let head = world.send(&text).await.head;
        assert_eq!(head.status, status, "{request}");
        assert_eq!(
            head.header("connection") == Some("close"),
            is_closed,
            "{request}"
        );
    }
}
