//! A served node, and an HTTP client that shares no code with the server.

#![allow(clippy::unwrap_used, clippy::panic, reason = "helpers of tests")]

use std::net::SocketAddr;

use dhlrs_http::{Listener, Options};
use dhlrs_node::{Node, StoreHandle, StoreOptions};
use dhlrs_process_testkit::PATIENCE;
use serde_json::Value as Json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

const RULES: &str = "fact Well(level: number) at \"main/wells.{well}\"\nfact Dry(well) key well\n\
    rule \"dry\" when w: Well(level < 2) then emit Dry(well: w.well)\n";

pub(crate) struct World {
    pub(crate) node: Node,
    pub(crate) address: SocketAddr,
    server: JoinHandle<()>,
}

#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    headers: Vec<(String, String)>,
    pub(crate) body: String,
}

/// An answer whose body is still to be read.
pub(crate) struct Open {
    pub(crate) head: Answer,
    socket: BufReader<TcpStream>,
    unread: Vec<u8>,
}

#[derive(Debug, PartialEq)]
pub(crate) struct Event {
    pub(crate) name: String,
    pub(crate) id: String,
    pub(crate) data: Json,
}

impl World {
    pub(crate) async fn new() -> Self {
        Self::with(Options::new()).await
    }

    /// The node `test/main`, with the owned store `main`, the replicated store `field` and the rule store `alarms`.
    pub(crate) async fn with(options: Options) -> Self {
        let node = Node::builder("test/main".parse().unwrap())
            .store(StoreOptions::owned("main"))
            .store(StoreOptions::replicated("field"))
            .store(StoreOptions::rules("alarms", RULES));
        let node = node.start().await.unwrap();
        let router = dhlrs_http::router(&node, options);
        Self::of(node, router).await
    }

    pub(crate) async fn of(node: Node, router: axum::Router) -> Self {
        let listener = Listener::bind("127.0.0.1:0".parse().unwrap())
            .await
            .unwrap();
        Self {
            node,
            address: listener.address(),
            server: tokio::spawn(async { match listener.serve(router).await {} }),
        }
    }

    pub(crate) async fn store(&self, name: &str) -> StoreHandle {
        self.node.store(name).await.unwrap()
    }

    /// `request` is `METHOD URL`.
    pub(crate) async fn ask(&self, request: &str, body: &str) -> Answer {
        self.ask_with(request, &[], body).await
    }

    pub(crate) async fn ask_with(&self, request: &str, headers: &[&str], body: &str) -> Answer {
        self.open(request, headers, body).await.whole().await
    }

    /// The body of a request that succeeds.
    pub(crate) async fn ok(&self, request: &str, body: &str) -> String {
        let answer = self.ask(request, body).await;
        assert!(answer.status < 300, "{request}: {answer:?}");
        answer.body.trim_end().to_owned()
    }

    pub(crate) async fn json(&self, url: &str) -> Json {
        serde_json::from_str(&self.ok(&format!("GET {url}"), "").await).unwrap()
    }

    pub(crate) async fn follow(&self, url: &str, more: &[&str]) -> Open {
        let headers = [&["Accept: text/event-stream"], more].concat();
        self.open(&format!("GET {url}"), &headers, "").await
    }

    pub(crate) async fn open(&self, request: &str, headers: &[&str], body: &str) -> Open {
        let mut text = format!("{request} HTTP/1.1\r\nConnection: close\r\n");
        for own in [
            "Host: localhost".to_owned(),
            format!("Content-Length: {}", body.len()),
        ] {
            let name = own.split(':').next().unwrap();
            if !headers.iter().any(|header| header.starts_with(name)) {
                text += &format!("{own}\r\n");
            }
        }
        text.extend(headers.iter().map(|header| format!("{header}\r\n")));
        self.send(&format!("{text}\r\n{body}")).await
    }

    pub(crate) async fn send(&self, text: &str) -> Open {
        let mut socket = BufReader::new(TcpStream::connect(self.address).await.unwrap());
        // The server may answer and close before it has taken everything.
        let _ = socket.write_all(text.as_bytes()).await;
        let first = line(&mut socket).await;
        let status = first
            .split(' ')
            .nth(1)
            .map_or(0, |code| code.parse().unwrap());
        let mut headers = Vec::new();
        while let Some((name, value)) = line(&mut socket).await.split_once(": ") {
            headers.push((name.to_owned(), value.to_owned()));
        }
        let body = String::new();
        Open {
            head: Answer {
                status,
                headers,
                body,
            },
            socket,
            unread: Vec::new(),
        }
    }
}

impl Drop for World {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn line(socket: &mut BufReader<TcpStream>) -> String {
    let mut line = String::new();
    let _ = tokio::time::timeout(PATIENCE, socket.read_line(&mut line))
        .await
        .unwrap();
    line.trim_end().to_owned()
}

impl Answer {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(own, _)| own == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Resolves the header `Location` against the URL of the request.
    pub(crate) fn location(&self, url: &str) -> String {
        let (folder, _) = url.rsplit_once('/').unwrap();
        let relative = self.header("location").unwrap().strip_prefix("./").unwrap();
        format!("{folder}/{relative}")
    }

    pub(crate) fn json(&self) -> Json {
        serde_json::from_str(&self.body).unwrap()
    }
}

impl Open {
    /// `false`: the body has ended.
    async fn read_chunk(&mut self) -> bool {
        let size = usize::from_str_radix(&line(&mut self.socket).await, 16).unwrap();
        let mut chunk = vec![0; size + 2];
        self.socket.read_exact(&mut chunk).await.unwrap();
        self.unread.extend(&chunk[..size]);
        size > 0
    }

    pub(crate) async fn whole(mut self) -> Answer {
        if self.head.header("transfer-encoding").is_some() {
            while self.read_chunk().await {}
        } else {
            // A reset follows an early answer.
            let _ = self.socket.read_to_end(&mut self.unread).await;
        }
        Answer {
            body: String::from_utf8(self.unread).unwrap(),
            ..self.head
        }
    }

    /// The lines of a stream up to the next empty one.
    pub(crate) async fn block(&mut self) -> String {
        // The server ends each event with a chunk.
        while !self.unread.ends_with(b"\n\n") {
            assert!(self.read_chunk().await, "the stream has ended");
        }
        String::from_utf8(std::mem::take(&mut self.unread)).unwrap()
    }

    pub(crate) async fn event(&mut self) -> Event {
        assert_eq!(self.head.status, 200);
        loop {
            let text = self.block().await;
            let field = |name| text.lines().find_map(|line| line.strip_prefix(name));
            if let Some(name) = field("event: ").filter(|name| !name.starts_with("progress ")) {
                return Event {
                    name: name.to_owned(),
                    id: field("id: ").unwrap_or_default().to_owned(),
                    data: serde_json::from_str(field("data: ").unwrap()).unwrap(),
                };
            }
        }
    }
}
