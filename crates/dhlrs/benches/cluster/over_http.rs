//! Three processes of the program `dhlrs`, and clients of the leader's HTTP API, each with its own connection.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use dhlrs_process_testkit::TestNode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

use crate::etcd::Etcd;
use crate::meter::{compare, key, rate, value};

/// Few enough for the first round to write all of them.
const KEYS: u64 = 100;

pub(crate) async fn measure(etcd: &Etcd, dir: &Path, rounds: usize, time: Duration) {
    let ports: [u16; 6] = dhlrs_broker_testkit::free_ports().unwrap();
    let addresses = ports.map(|port| format!("127.0.0.1:{port}"));
    let (peers, apis) = addresses.split_at(3);
    let start = |api: &String| {
        let mut serve = Command::new(std::env::var_os("DHLRS_PROGRAM").unwrap());
        serve
            .args([
                "serve",
                "--cluster=web",
                "--peer",
                &peers.join(","),
                "--http",
                api,
                "--data",
            ])
            .arg(dir);
        TestNode::spawn(&mut serve).unwrap()
    };
    let members: Vec<_> = apis.iter().map(start).collect();
    let ready = Vec::from_iter(members.iter().map(|member| member.ready().unwrap()));
    let mut leader = None;
    for (ready, api) in ready.iter().zip(apis).cycle().take(60) {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let leads = format!(r#""leader":"{}""#, ready.name);
        if Client::connect(api)
            .await
            .call("GET /status", "")
            .await
            .contains(&leads)
        {
            leader = Some(api);
            break;
        }
    }

    for (count, put_aim, get_aim) in [(1, 1.0, 1.0), (64, 1.5, 2.0)] {
        let clients = (0..count).map(|_| Client::connect(leader.unwrap()));
        let clients = futures_util::future::join_all(clients).await;
        let call = async |at: usize, method: &str, n: u64, body: &str| {
            clients[at]
                .call(
                    &format!("{method} /v2/stores/web/m/{}", key(n % KEYS)),
                    body,
                )
                .await;
        };
        let own = async || {
            rate(count, time, async |at, n| {
                call(at, "PUT", n, &format!("\"{}\"", value())).await
            })
            .await
        };
        let theirs = async || rate(count, time, async |_, n| etcd.put(&key(n % KEYS)).await).await;
        compare(
            &format!("put over HTTP, {count} clients"),
            rounds,
            put_aim,
            own,
            theirs,
        )
        .await;
        let own = async || rate(count, time, async |at, n| call(at, "GET", n, "").await).await;
        let theirs = async || {
            rate(count, time, async |_, n| {
                etcd.get(&key(n % KEYS), false).await
            })
            .await
        };
        compare(
            &format!("get over HTTP, {count} clients"),
            rounds,
            get_aim,
            own,
            theirs,
        )
        .await;
    }
}

struct Client(Mutex<TcpStream>);

impl Client {
    async fn connect(address: &str) -> Self {
        let socket = TcpStream::connect(address).await.unwrap();
        socket.set_nodelay(true).unwrap();
        Self(Mutex::new(socket))
    }

    /// The whole answer, whose body is one line.
    async fn call(&self, line: &str, body: &str) -> String {
        let (mut socket, mut answer) = (self.0.lock().await, Vec::with_capacity(1_024));
        let request = format!(
            "{line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        socket.write_all(request.as_bytes()).await.unwrap();
        while !answer.ends_with(b"\n") || answer.ends_with(b"\r\n") {
            assert!(socket.read_buf(&mut answer).await.unwrap() > 0);
        }
        let answer = String::from_utf8(answer).unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        answer
    }
}
