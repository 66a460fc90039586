//! A Redis server without persistence, and a client that keeps so many commands under way.

use std::process::Command;
use std::time::{Duration, Instant};

use dhlrs_transport_testkit::ServerProcess;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::messages::VALUE_BYTES;
use crate::meter::Run;

const ANSWER: &[u8] = b"+OK\r\n";

pub(crate) struct Redis {
    socket: TcpStream,
    written: u64,
    _server: ServerProcess,
}

/// A server with these arguments. `None` if Redis is not installed.
pub(crate) fn server(arguments: Vec<String>) -> Option<ServerProcess> {
    ServerProcess::start_new("redis", "Ready to accept connections", move |port, data| {
        let mut server = Command::new("redis-server");
        server.args(["--bind", "127.0.0.1", "--port", &port.to_string()]);
        server.args(["--save", "", "--dir"]).arg(data);
        server.args(&arguments);
        server
    })
}

impl Redis {
    /// `None` if Redis is not installed.
    pub(crate) async fn start() -> Option<Self> {
        let server = server(Vec::new())?;
        let socket = TcpStream::connect(("127.0.0.1", server.port()))
            .await
            .unwrap();
        socket.set_nodelay(true).unwrap();
        Some(Self {
            socket,
            written: 0,
            _server: server,
        })
    }

    /// `SET`s, so many of them in each pipeline.
    pub(crate) async fn sets(&mut self, window: usize, time: Duration) -> Run {
        let began = Instant::now();
        let mut latencies = Vec::new();
        let mut commands = Vec::new();
        let mut answers = vec![0; window * ANSWER.len()];
        while began.elapsed() < time {
            let sent = Instant::now();
            commands.clear();
            for _ in 0..window {
                self.written += 1;
                let key = format!("p{}", self.written % 1_000);
                let (key_bytes, value) = (key.len(), self.written);
                let head = format!("*3\r\n$3\r\nSET\r\n${key_bytes}\r\n{key}\r\n");
                commands.extend_from_slice(head.as_bytes());
                let value = format!("${VALUE_BYTES}\r\n{value:0VALUE_BYTES$}\r\n");
                commands.extend_from_slice(value.as_bytes());
            }
            self.socket.write_all(&commands).await.unwrap();
            self.socket.read_exact(&mut answers).await.unwrap();
            assert!(answers.chunks(ANSWER.len()).all(|answer| answer == ANSWER));
            latencies.extend(std::iter::repeat_n(sent.elapsed(), window));
        }
        Run::since(began, latencies)
    }
}
