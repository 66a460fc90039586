//! HTTP beside a bare axum handler and beside the Rust client. The servers run in a process of their own.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a benchmark prints, and ends at any failure"
)]

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use dhlrs::http::{Listener, Options};
use dhlrs::{Node, StoreOptions};
use dhlrs_process_testkit::ChildProcess;
use futures_util::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SERVE: &str = "--serve";
const CALLERS: usize = 64;
const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(1);
const VALUE: &str = "a value of thirty-two characters";

#[tokio::main]
async fn main() {
    if std::env::args().any(|argument| argument == SERVE) {
        return serve().await;
    }
    let mut server = Command::new(std::env::current_exe().unwrap());
    let server = server.arg(SERVE).stdin(Stdio::piped());
    let mut server = ChildProcess::spawn(server.stdout(Stdio::piped())).unwrap();
    let [link, api, bare] = [(); 3].map(|()| server.line().unwrap());
    let client = Node::builder("bench/client".parse().unwrap()).client(true);
    let client = client.connect(&link).start().await.unwrap();
    client.connected(Duration::from_secs(10)).await.unwrap();
    let store = client.remote(&"bench/main/main".parse().unwrap());

    let mut rates = [(); 4].map(|()| Vec::new());
    for _ in 0..ROUNDS {
        let writers = (0..CALLERS).map(|caller| {
            let (store, path) = (&store, format!("k{caller}"));
            calls(async move |turn| drop(store.set(&path, format!("{turn:032}")).await.unwrap()))
        });
        rates[0].push(join_all(writers).await.into_iter().sum());
        rates[1].push(requests(&api, "PUT").await);
        rates[2].push(requests(&bare, "GET").await);
        rates[3].push(requests(&api, "GET").await);
    }
    let [sets, puts, bare_gets, gets] = rates.map(|mut rates: Vec<f64>| {
        rates.sort_by(f64::total_cmp);
        rates[ROUNDS / 2]
    });
    println!("{CALLERS} callers, a store on disk, the median of {ROUNDS} rounds");
    println!(
        "GET {gets:.0}/s, bare axum {bare_gets:.0}/s: {:.2}, aim at least 0.5",
        gets / bare_gets
    );
    println!(
        "PUT {puts:.0}/s, Rust client {sets:.0}/s: {:.2}, aim at least 0.8",
        puts / sets
    );
    client.shutdown().await;
    server.wait().unwrap();
}

/// Prints the addresses of the link, the API and the bare handler. Ends with its standard input.
async fn serve() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let node = Node::builder("bench/main".parse().unwrap()).data_dir(dir.path());
    let node = node
        .store(StoreOptions::owned("main"))
        .listen("ws://127.0.0.1:0");
    let node = node.start().await.unwrap();
    let bind = async || {
        Listener::bind("127.0.0.1:0".parse().unwrap())
            .await
            .unwrap()
    };
    let (api, bare) = (bind().await, bind().await);
    println!(
        "{}\n{}\n{}",
        node.listen_urls()[0],
        api.address(),
        bare.address()
    );
    let handler = axum::routing::get(async || format!("\"{VALUE}\"\n"));
    let (mut input, mut byte) = (tokio::io::stdin(), [0]);
    tokio::select! {
        never = api.serve(dhlrs::http::router(&node, Options::new().trust_all_callers())) => match never {},
        never = bare.serve(axum::Router::new().route("/v2/stores/{*rest}", handler)) => match never {},
        _ = input.read(&mut byte) => node.shutdown().await,
    }
}

/// The calls a second of one caller.
async fn calls(mut call: impl AsyncFnMut(u64)) -> f64 {
    let (began, mut turns) = (Instant::now(), 0);
    while began.elapsed() < ROUND {
        turns += 1;
        call(turns).await;
    }
    turns as f64 / began.elapsed().as_secs_f64()
}

/// The requests a second of all callers. Each has a connection and a bag node of its own.
async fn requests(address: &str, method: &str) -> f64 {
    let callers = (0..CALLERS).map(async |caller| {
        let mut socket = TcpStream::connect(address).await.unwrap();
        socket.set_nodelay(true).unwrap();
        let mut answer = Vec::with_capacity(1_024);
        calls(async |turn| {
            let body = if method == "PUT" {
                format!("\"{turn:032}\"")
            } else {
                String::new()
            };
            let head = format!("{method} /v2/stores/main/k{caller} HTTP/1.1\r\nHost: localhost");
            let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            socket.write_all(request.as_bytes()).await.unwrap();
            answer.clear();
            // Only a body ends with a bare line feed.
            while !answer.ends_with(b"\n") || answer.ends_with(b"\r\n") {
                assert!(socket.read_buf(&mut answer).await.unwrap() > 0);
            }
            assert!(answer.starts_with(b"HTTP/1.1 200"));
        })
        .await
    });
    join_all(callers).await.into_iter().sum()
}
