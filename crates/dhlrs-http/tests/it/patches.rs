//! Streams with `?patch`. The laws that compare them with plain reads are tests of the clients.

use serde_json::{Value as Json, json};

use crate::world::World;

fn board(cards: usize) -> String {
    let cards: Json = (0..cards).map(|id| json!({ "id": id })).collect();
    json!({ "columns": [{ "name": "a", "cards": cards }] }).to_string()
}

#[tokio::test]
async fn an_edit_in_a_nested_list_sends_only_its_patch() {
    let world = World::new().await;
    for store in ["main", "field"] {
        let url = format!("/v2/stores/{store}/board");
        world.ok(&format!("PUT {url}"), &board(1_000)).await;
        let mut lists = world.follow(&format!("{url}?patch"), &[]).await;
        let mut whole = world.follow(&format!("{url}?whole&patch"), &[]).await;
        assert_eq!(lists.event().await.data, whole.event().await.data);
        let item = json!({ "b": [{}], "a": 1 });
        for (method, place, body, op, pointer) in [
            ("PUT", "/700/id", json!("x"), "replace", "700/id"),
            ("PUT", "/700/new", json!(1), "add", "700/new"),
            ("POST", "?at=3", item.clone(), "add", "3"),
            ("PUT", "/3/b/0", json!(2), "replace", "3/b/0"),
            ("POST", "", item, "add", "1001"),
            ("DELETE", "/701/new", Json::Null, "remove", "701/new"),
            ("DELETE", "/3", Json::Null, "remove", "3"),
        ] {
            let request = format!("{method} {url}/columns/0/cards{place}");
            let mut operation = json!({ "op": op });
            if body.is_null() {
                world.ok(&request, "").await;
            } else {
                world.ok(&request, &body.to_string()).await;
                operation["value"] = body;
            }
            for (stream, path, above) in [
                (&mut lists, "board.columns", ""),
                (&mut whole, "board", "/columns"),
            ] {
                operation["path"] = format!("{above}/0/cards/{pointer}").into();
                let entry = json!({ "path": path, "patch": [operation], "reason": null });
                assert_eq!(stream.event().await.data, json!([entry]), "{request}");
            }
        }
        let cards = format!("{url}/columns/0/cards");
        for (request, body) in [
            (format!("POST {cards}/900?move&at=2"), ""),
            (format!("PUT {cards}/2"), r#"{"other":1,"id":900}"#),
            (format!("PUT {cards}/5/photo?attachment"), "abc"),
        ] {
            world.ok(&request, body).await;
            let data = whole.event().await.data.to_string();
            assert!(data.len() < 500, "{store}: {request}");
        }
    }
}

#[tokio::test]
async fn a_resumed_stream_sends_a_list_whole_before_it_patches_it() {
    let world = World::new().await;
    let url = "/v2/stores/main/board";
    world.ok(&format!("PUT {url}"), &board(2)).await;
    let url_of_stream = format!("{url}?patch");
    let state = world.follow(&url_of_stream, &[]).await.event().await;
    let header = format!("Last-Event-ID: {}", state.id);
    let mut stream = world
        .follow(&format!("{url_of_stream}=true"), &[&header])
        .await;
    for field in ["value", "patch"] {
        let request = format!("PUT {url}/columns/0/name");
        world.ok(&request, &json!(field).to_string()).await;
        assert!(stream.event().await.data[0][field].is_array(), "{field}");
    }
}

#[tokio::test]
async fn patches_need_a_state_of_one_document() {
    let world = World::new().await;
    for rest in [
        "?patch&typed",
        "?patch&items",
        "?patch&state=false",
        "/*?patch",
        "/*?patch&count",
    ] {
        let stream = world.follow(&format!("/v2/stores/main/a{rest}"), &[]).await;
        assert_eq!(stream.head.status, 400, "{rest}");
    }
}

#[tokio::test]
async fn a_patch_never_has_the_value_of_a_later_revision() {
    let world = World::new().await;
    let url = "/v2/stores/main/pair";
    world.ok(&format!("PUT {url}"), r#"{"a":{"n":0}}"#).await;
    let mut stream = world.follow(&format!("{url}?whole&patch"), &[]).await;
    stream.event().await;
    // The stream can read the replaced bag only after later writes of the batch.
    let calls: Json = (1..20)
        .map(|n| json!({ "method": "PUT", "url": "pair.a", "body": { "n": n } }))
        .collect();
    world.ok("POST /v2/batches/main", &calls.to_string()).await;
    world.ok(&format!("PUT {url}/end"), "1").await;
    let mut seen = Vec::new();
    loop {
        let data = stream.event().await.data;
        if data.to_string().contains("end") {
            break;
        }
        assert!(!seen.contains(&data), "{data} came before its revision");
        seen.push(data);
    }
}
