//! Calls over `/v2/socket`.
#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests")]

use std::collections::VecDeque;
use std::time::Duration;

use dhlrs_http::{Options, Tokens};
use dhlrs_node::{FileChange, Node, StoreOptions};
use dhlrs_process_testkit::{PATIENCE, until_async};
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value as Json, json};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::world::World;

const READER: &str = "the-token-of-a-reader";
const WRITER: &str = "the-token-of-a-writer";

struct Socket {
    stream: WebSocketStream<TcpStream>,
    lines: VecDeque<String>,
    /// The pieces of all bodies so far.
    pieces: Vec<u8>,
}

impl Socket {
    async fn open(world: &World) -> Self {
        let tcp = TcpStream::connect(world.address).await.unwrap();
        let (mut stream, _) = client_async("ws://localhost/v2/socket", tcp).await.unwrap();
        assert_eq!(stream.next().await.unwrap().unwrap(), Message::text(""));
        let (lines, pieces) = Default::default();
        Self {
            stream,
            lines,
            pieces,
        }
    }

    async fn send(&mut self, message: String) {
        self.stream.send(Message::text(message)).await.unwrap();
    }

    async fn receive(&mut self) {
        match timeout(PATIENCE, self.stream.next()).await.unwrap() {
            Some(Ok(Message::Text(text))) => self.lines.extend(text.lines().map(str::to_owned)),
            Some(Ok(Message::Binary(piece))) => self.pieces.extend(&piece[4..]),
            other => panic!("{other:?}"),
        }
    }

    /// The id, the status and the body of the next answer.
    async fn answer(&mut self) -> (u32, u16, Json) {
        while self.lines.is_empty() {
            self.receive().await;
        }
        let line = self.lines.pop_front().unwrap();
        let fields = Vec::from_iter(line.split('\t'));
        let body = fields
            .get(3)
            .map_or(Json::Null, |json| json.parse().unwrap());
        (fields[0].parse().unwrap(), fields[1].parse().unwrap(), body)
    }

    async fn call(&mut self, token: &str, call: &Json) -> (u16, Json) {
        self.send(format!("{token}\n9999\t{call}")).await;
        let (id, status, body) = self.answer().await;
        assert_eq!(id, 9_999);
        (status, body)
    }

    async fn watch(&mut self, token: &str, id: u32) {
        let call =
            json!({"method": "POST", "url": "/v2/streams", "body": [{"url": "/v2/stores/main"}]});
        self.send(format!("{token}\n{id}\t{call}")).await;
    }
}

async fn handshake(world: &World, more: &[&str]) -> u16 {
    let head = format!(
        "GET /v2/socket HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
         Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n{}\r\n\r\n",
        more.join("\r\n")
    );
    world.send(&head).await.head.status
}

fn tokens() -> Tokens {
    Tokens::parse(&format!("{READER} read main/open\n{WRITER} write\n")).unwrap()
}

fn trusting() -> Options {
    Options::new().trust_all_callers().sockets()
}

#[tokio::test]
async fn the_handshake_admits_no_caller_that_a_request_would_not() {
    const HOST: &str = "Host: localhost";
    let plain = World::with(trusting()).await;
    let guarded = World::with(
        Options::new()
            .tokens(tokens())
            .origin("https://app.test")
            .sockets(),
    )
    .await;
    let bearer = format!("Authorization: Bearer {WRITER}");
    for (headers, statuses) in [
        (&[HOST][..], [101, 101]),
        (&[HOST, "Origin: http://localhost"], [101, 101]),
        (&[HOST, "Origin: https://app.test"], [403, 101]),
        (&[HOST, "Origin: https://other.test"], [403, 403]),
        (&[HOST, "Origin: null"], [403, 403]),
        (
            &["Host: other.test", "Origin: http://other.test"],
            [403, 101],
        ),
        (&[HOST, "X-Forwarded-For: 192.0.2.1"], [403, 101]),
        (&[HOST, &bearer], [400, 400]),
    ] {
        let seen = [
            handshake(&plain, headers).await,
            handshake(&guarded, headers).await,
        ];
        assert_eq!(seen, statuses, "{headers:?}");
    }
    assert_eq!(handshake(&World::new().await, &[HOST]).await, 404);
}

#[tokio::test]
async fn each_message_has_the_rights_of_its_own_token() {
    let world = World::with(Options::new().tokens(tokens()).sockets()).await;
    let mut socket = Socket::open(&world).await;
    let write = json!({"method": "PUT", "url": "/v2/stores/main", "body": {"open": 1, "shut": 2}});
    let [open, shut] =
        ["open", "shut"].map(|label| json!({"url": format!("/v2/stores/main/{label}")}));
    for (token, statuses) in [
        (WRITER, [200; 3]),
        ("", [401; 3]),
        (READER, [403, 200, 403]),
        ("an-unknown-token-ö", [401; 3]),
    ] {
        for (call, status) in [&write, &open, &shut].into_iter().zip(statuses) {
            assert_eq!(socket.call(token, call).await.0, status, "{token}: {call}");
        }
    }
}

#[tokio::test]
async fn a_stream_breaks_off_when_its_token_is_removed() {
    let tokens = tokens();
    let world = World::with(Options::new().tokens(tokens.clone()).sockets()).await;
    let mut socket = Socket::open(&world).await;
    socket.watch(WRITER, 1).await;
    assert_eq!(socket.answer().await.1, 200);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("{READER} read\n")).unwrap();
    tokens.reload(file.path(), FileChange::Announced).unwrap();
    assert_eq!(socket.answer().await, (1, 0, Json::Null));
    assert_eq!(
        socket
            .call(WRITER, &json!({"url": "/v2/stores/main"}))
            .await
            .0,
        401
    );
}

#[tokio::test]
async fn a_call_gets_the_answer_of_its_request() {
    let world = World::with(trusting()).await;
    let stored =
        json!({"a": {"text": "x\t\ny", "n": {"$dec": "1.50"}}, "list": [1, {"b": 2}], "a.b": 3});
    world.ok("PUT /v2/stores/main", &stored.to_string()).await;
    let mut socket = Socket::open(&world).await;
    for path in [
        "",
        "/",
        "/a",
        "/a/",
        "/a/text",
        "/a.n",
        "/a%5C.b",
        "/list/%231",
        "/list",
        "/absent",
        "/a/*",
        "/a?typed",
        "/a?wrong",
        "/a//n",
        "x/a",
    ] {
        let url = format!("/v2/stores/main{path}");
        let expected = world.ask(&format!("GET {url}"), "").await;
        let seen = socket.call("", &json!({"url": url})).await;
        assert_eq!(
            seen,
            (expected.status, expected.body.parse().unwrap()),
            "{url}"
        );
    }
    let add = json!({"method": "POST", "url": "/v2/stores/main/sum?add", "key": "k", "body": 2});
    assert_eq!(socket.call("", &add).await.1["value"], 2);
    let retry = world
        .ask_with("POST /v2/stores/main/sum?add", &["Idempotency-Key: k"], "2")
        .await;
    assert_eq!(
        (retry.status, world.json("/v2/stores/main/sum").await),
        (200, json!(2))
    );
}

#[tokio::test]
async fn an_invalid_call_fails_alone() {
    let world = World::with(trusting()).await;
    let mut socket = Socket::open(&world).await;
    for (call, status) in [
        (json!(7), 400),
        (json!({"url": "/v2/stores/main/a", "misspelt": 1}), 400),
        (
            json!({"method": "DELETE", "url": "/v2/stores/main/list/#0"}),
            400,
        ),
        (json!({"url": "http://other.test/v2/stores/main"}), 400),
        (
            json!({"method": "PUT", "url": "/v2/stores/main/a", "key": "a\nb", "body": 1}),
            400,
        ),
        (json!({"method": "PUT", "url": "/v2/status"}), 405),
        (json!({"url": "/v2/socket"}), 404),
        (json!({"url": "/stores/main"}), 404),
        (json!({"url": "/v2/stores/main"}), 200),
    ] {
        assert_eq!(socket.call("", &call).await.0, status, "{call}");
    }
    for message in [
        "\nfirst\t{}".to_owned(),
        "\n0".to_owned(),
        "\n5".repeat(513),
    ] {
        socket.send(message).await;
        let (id, status, _) = socket.answer().await;
        assert_eq!((id, status), (0, 400));
    }
    socket.send("x".repeat((256 << 10) + 1)).await;
    assert!(!matches!(
        socket.stream.next().await,
        Some(Ok(Message::Text(_)))
    ));
}

#[tokio::test]
async fn slow_calls_delay_no_other_and_free_their_places_when_cancelled() {
    let node = Node::builder("test/main".parse().unwrap())
        .resolver("never", Default::default(), |_| std::future::pending())
        .store(StoreOptions::owned("main").bind("lazy.*", "never", None));
    let node = node.start().await.unwrap();
    let router = dhlrs_http::router(&node, trusting());
    let world = World::of(node, router).await;
    world
        .ok("PUT /v2/stores/main", r#"{"lazy":{"x":null}}"#)
        .await;
    let mut socket = Socket::open(&world).await;
    let slow = |id| format!("\n{id}\t{}", json!({"url": "/v2/stores/main/lazy.x"}));
    let write = json!({"method": "PUT", "url": "/v2/stores/main/a", "body": 1});
    socket.send((1..256).map(slow).collect()).await;
    assert_eq!(socket.call("", &write).await.0, 200);
    socket.send(slow(256)).await;
    assert_eq!(socket.call("", &write).await.0, 503);
    socket.send("\n17".to_owned()).await;
    assert_eq!(socket.call("", &write).await.0, 200);

    // The reads of all sockets have a limit too, beyond which a read is refused at once.
    let absent = json!({"url": "/v2/stores/main/absent"});
    let mut others = Vec::new();
    for reads in [255, 255, 255, 4] {
        assert_eq!(socket.call("", &absent).await.0, 404);
        let mut other = Socket::open(&world).await;
        other.send((1..=reads).map(slow).collect()).await;
        assert_eq!(other.call("", &write).await.0, 200);
        others.push(other);
    }
    assert_eq!(socket.call("", &absent).await.0, 503);
}

#[tokio::test]
async fn a_short_answer_overtakes_a_long_one() {
    let world = World::with(trusting()).await;
    let text = "x".repeat(500_000);
    for number in 0..40 {
        world
            .ok(
                &format!("PUT /v2/stores/main/long/k{number}"),
                &json!(text).to_string(),
            )
            .await;
    }
    let whole = world.ask("GET /v2/stores/main/long", "").await.body;
    let mut socket = Socket::open(&world).await;
    socket
        .send(format!("\n1\t{}", json!({"url": "/v2/stores/main/long"})))
        .await;
    assert_eq!(socket.answer().await, (1, 200, Json::Null));
    assert_eq!(
        socket
            .call("", &json!({"url": "/v2/stores/main/absent"}))
            .await
            .0,
        404
    );
    assert!(socket.pieces.len() < whole.len());
    while socket.pieces.len() < whole.len() {
        socket.receive().await;
    }
    assert!(socket.pieces == whole.as_bytes());
}

#[tokio::test]
async fn sockets_and_their_streams_are_limited_and_end_with_the_listener() {
    let world = World::with(trusting().streams_max(1)).await;
    let mut socket = Socket::open(&world).await;
    assert_eq!(handshake(&world, &["Host: localhost"]).await, 503);
    for (id, status) in [(1, 200), (2, 503)] {
        socket.watch("", id).await;
        assert_eq!(socket.answer().await.1, status);
    }
    socket.send("\n1".to_owned()).await;
    until_async("the stream ends", async || {
        socket.watch("", 3).await;
        socket.answer().await.1 == 200
    })
    .await;
    drop(world);
    while let Some(Ok(_)) = timeout(PATIENCE, socket.stream.next()).await.unwrap() {}
}

#[tokio::test]
async fn an_idle_socket_is_closed_after_a_minute_or_for_a_stream() {
    for (has_stream, checks) in [(false, 13), (true, 1)] {
        let world = World::with(trusting().streams_max(1)).await;
        let mut socket = Socket::open(&world).await;
        socket.send(String::new()).await;
        assert_eq!(
            socket.stream.next().await.unwrap().unwrap(),
            Message::text("")
        );
        let mut streams = Vec::new();
        if has_stream {
            streams.push(world.follow("/v2/stores/main", &[]).await);
        }
        assert!(streams.iter().all(|stream| stream.head.status == 200));
        tokio::time::pause();
        tokio::time::sleep(Duration::from_secs(5 * checks + 1)).await;
        tokio::time::resume();
        let last = timeout(Duration::from_secs(45), socket.stream.next())
            .await
            .unwrap();
        assert!(matches!(last, Some(Ok(Message::Close(_)))), "{last:?}");
    }
}

#[tokio::test]
async fn the_pings_of_a_client_that_does_not_read_are_not_taken_for_ever() {
    const PINGS_MAX: usize = 1_000_000;
    let world = World::with(trusting()).await;
    let mut socket = Socket::open(&world).await;
    let mut sent = 0;
    // The buffers of both directions hold a few megabytes.
    while sent < PINGS_MAX {
        let ping = socket.stream.feed(Message::Ping(vec![0; 125].into()));
        if timeout(Duration::from_secs(1), ping).await.is_err() {
            break;
        }
        sent += 1;
    }
    assert!(sent < PINGS_MAX);
}
