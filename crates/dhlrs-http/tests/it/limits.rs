//! Requests that are too large, too deep or too slow.

use dhlrs_http::{BODY_BYTES_MAX, HEAD_BYTES_MAX, STREAMS_MAX};

use crate::world::World;

#[tokio::test]
async fn a_body_over_the_limit_is_refused_before_it_has_come() {
    let world = World::new().await;
    let announced = world
        .ask_with(
            "PUT /v2/stores/main/a",
            &["Content-Length: 99999999999"],
            "1",
        )
        .await;
    assert_eq!(announced.status, 413);
    let (size, chunk) = (BODY_BYTES_MAX + 1, " ".repeat(BODY_BYTES_MAX + 1));
    let head = "PUT /v2/stores/main/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked";
    assert_eq!(
        world
            .send(&format!("{head}\r\n\r\n{size:x}\r\n{chunk}\r\n"))
            .await
            .head
            .status,
        413
    );
    let header = format!("Cookie: {}", "x".repeat(2 * HEAD_BYTES_MAX));
    assert!([0, 431].contains(&world.ask_with("GET /healthz", &[&header], "").await.status));
}

#[tokio::test]
async fn json_that_is_nested_100_000_deep_is_refused() {
    let world = World::new().await;
    for (open, close) in [
        ("[", "]"),
        (r#"{"a":"#, "}"),
        (r#"{"$bag":[["a","#, ",{}]]}"),
    ] {
        let deep = format!("{}1{}", open.repeat(100_000), close.repeat(100_000));
        let step = format!(r#"[{{"op":"set","path":"a","value":{deep}}}]"#);
        for (request, body) in [
            ("PUT /v2/stores/main/a", &deep),
            ("PUT /v2/stores/main/a?typed", &deep),
            ("PATCH /v2/stores/main/a", &deep),
            ("POST /v2/stores/main/a?add", &deep),
            ("POST /v2/transactions/main", &step),
        ] {
            assert_eq!(
                world.ask(request, body).await.status,
                400,
                "{request} {open}"
            );
        }
    }
}

#[tokio::test]
async fn requests_that_never_end_are_ended() {
    let world = World::new().await;
    let (silent, head, body, upload) = tokio::join!(
        world.send(""),
        world.send("GET /v2/stores HTTP/1.1\r\nHost: loc"),
        world.ask_with("PUT /v2/stores/main/a", &["Content-Length: 5"], "1"),
        world.ask_with(
            "PUT /v2/stores/main/a?attachment",
            &["Content-Length: 5"],
            "1"
        ),
    );
    assert_eq!(
        [
            silent.head.status,
            head.head.status,
            body.status,
            upload.status
        ],
        [0, 0, 408, 408]
    );
    assert_eq!(world.ask("GET /v2/stores/main/a", "").await.status, 404);
}

#[tokio::test]
async fn a_closed_stream_makes_room_for_another_one() {
    let world = World::new().await;
    let mut streams = Vec::new();
    for _ in 0..STREAMS_MAX {
        streams.push(world.follow("/v2/stores/main", &[]).await);
    }
    assert_eq!(world.follow("/v2/stores/main", &[]).await.head.status, 503);
    streams.pop();
    let room = async { while world.follow("/v2/stores/main", &[]).await.head.status != 200 {} };
    tokio::time::timeout(std::time::Duration::from_secs(60), room)
        .await
        .unwrap();
}
