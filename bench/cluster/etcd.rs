//! Three members of etcd with their defaults, and a client of its gRPC interface.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use bytes::Bytes;
use h2::client::SendRequest;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::task::JoinSet;

use crate::meter::value;

pub(crate) struct Etcd {
    processes: Vec<Child>,
    leader: Client,
}

impl Etcd {
    pub(crate) async fn start(dir: &Path) -> Self {
        let ports: [u16; 6] = dhlrs_broker_testkit::free_ports().unwrap();
        let url = |at: usize| format!("http://127.0.0.1:{}", ports[at]);
        let all = [0, 1, 2]
            .map(|at| format!("e{at}={}", url(at + 3)))
            .join(",");
        let start = |at: usize| {
            Command::new("etcd")
                .args(["--name", &format!("e{at}"), "--initial-cluster", &all])
                .args([
                    "--listen-client-urls",
                    &url(at),
                    "--advertise-client-urls",
                    &url(at),
                ])
                .args([
                    "--listen-peer-urls",
                    &url(at + 3),
                    "--initial-advertise-peer-urls",
                    &url(at + 3),
                ])
                .arg("--data-dir")
                .arg(dir.join(format!("etcd-{at}")))
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .kill_on_drop(true)
                .spawn()
                .unwrap()
        };
        let (processes, began) = ((0..3).map(start).collect(), Instant::now());
        for port in ports[..3].iter().cycle() {
            assert!(began.elapsed().as_secs() < 60, "etcd has no leader");
            if let Ok(Some(leader)) =
                tokio::time::timeout(Duration::from_secs(2), Client::if_leader(*port)).await
            {
                return Self { processes, leader };
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        unreachable!("the ports go round")
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u32> {
        self.processes.iter().filter_map(Child::id)
    }

    pub(crate) async fn put(&self, key: &str) {
        self.leader
            .call("etcdserverpb.KV/Put", put_request(key))
            .await
            .unwrap();
    }

    /// One transaction of at most 128 puts.
    pub(crate) async fn put_all(&self, keys: &[String]) {
        let puts = keys
            .iter()
            .flat_map(|key| bytes_field(2, &bytes_field(2, &put_request(key))));
        self.leader
            .call("etcdserverpb.KV/Txn", puts.collect())
            .await
            .unwrap();
    }

    pub(crate) async fn get(&self, key: &str, is_serializable: bool) {
        let request = [
            bytes_field(1, key.as_bytes()),
            number_field(7, is_serializable.into()),
        ]
        .concat();
        self.leader
            .call("etcdserverpb.KV/Range", request)
            .await
            .unwrap();
    }

    pub(crate) async fn lease(&self) -> u64 {
        let granted = self
            .leader
            .call("etcdserverpb.Lease/LeaseGrant", number_field(1, 3_600))
            .await
            .unwrap();
        field(&granted, 2).unwrap().0
    }

    pub(crate) async fn lock_and_unlock(&self, lock: usize, lease: u64) {
        let request = [
            bytes_field(1, format!("lock{lock}").as_bytes()),
            number_field(2, lease),
        ]
        .concat();
        let locked = self
            .leader
            .call("v3lockpb.Lock/Lock", request)
            .await
            .unwrap();
        self.leader
            .call(
                "v3lockpb.Lock/Unlock",
                bytes_field(1, field(&locked, 2).unwrap().1),
            )
            .await
            .unwrap();
    }
}

struct Client {
    sender: SendRequest<Bytes>,
    _connection: JoinSet<Result<(), h2::Error>>,
}

impl Client {
    async fn if_leader(port: u16) -> Option<Self> {
        let socket = TcpStream::connect(("127.0.0.1", port)).await.ok()?;
        socket.set_nodelay(true).ok()?;
        let (sender, connection) = h2::client::handshake(socket).await.ok()?;
        let mut _connection = JoinSet::new();
        _connection.spawn(connection);
        let client = Self {
            sender,
            _connection,
        };
        let status = client
            .call("etcdserverpb.Maintenance/Status", Vec::new())
            .await?;
        let (own, leader) = (field(field(&status, 1)?.1, 2)?.0, field(&status, 4)?.0);
        (own == leader).then_some(client)
    }

    /// `None`: the call has failed.
    async fn call(&self, method: &str, message: Vec<u8>) -> Option<Vec<u8>> {
        let request = http::Request::post(format!("http://127.0.0.1/{method}"));
        let request = request
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())
            .ok()?;
        let (response, mut stream) = self
            .sender
            .clone()
            .ready()
            .await
            .ok()?
            .send_request(request, false)
            .ok()?;
        let framed = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
        stream.send_data(framed.into(), true).ok()?;
        let (mut body, mut answer) = (response.await.ok()?.into_body(), Vec::new());
        while let Some(data) = body.data().await.transpose().ok()? {
            body.flow_control().release_capacity(data.len()).ok()?;
            answer.extend_from_slice(&data);
        }
        let is_ok = body.trailers().await.ok()??.get("grpc-status")? == "0";
        answer.get(5..).filter(|_| is_ok).map(<[u8]>::to_vec)
    }
}

fn put_request(key: &str) -> Vec<u8> {
    [
        bytes_field(1, key.as_bytes()),
        bytes_field(2, value().as_bytes()),
    ]
    .concat()
}

// The two kinds of Protocol Buffers field that these messages have.

fn number_field(number: u8, value: u64) -> Vec<u8> {
    varint(vec![number << 3], value)
}

fn bytes_field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&varint(vec![number << 3 | 2], bytes.len() as u64), bytes].concat()
}

fn varint(mut to: Vec<u8>, mut value: u64) -> Vec<u8> {
    while value >= 0x80 {
        to.push(value as u8 | 0x80);
        value >>= 7;
    }
    to.push(value as u8);
    to
}

/// The number or the bytes of a field.
fn field(mut message: &[u8], wanted: u8) -> Option<(u64, &[u8])> {
    loop {
        let (tag, rest) = message.split_first()?;
        let (digits, rest) = rest.split_at(rest.iter().position(|byte| *byte < 0x80)? + 1);
        let number = digits
            .iter()
            .rev()
            .fold(0, |number, digit| number << 7 | u64::from(digit & 0x7f));
        let (bytes, rest) =
            rest.split_at_checked(if tag & 7 == 2 { number as usize } else { 0 })?;
        if tag >> 3 == wanted {
            return Some((number, bytes));
        }
        message = rest;
    }
}
