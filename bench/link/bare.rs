//! Baselines without dhlrs: an append with a sync, and an echo over a WebSocket.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::{FutureExt, SinkExt, StreamExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, accept_async, client_async};

use crate::meter::{Meter, Run};

/// Appends records to a file and syncs each.
pub(crate) struct Append {
    file: File,
    record: Vec<u8>,
}

impl Append {
    pub(crate) fn new(path: &Path, record_bytes: usize) -> Self {
        Self {
            file: File::create_new(path).unwrap(),
            record: vec![0x5a; record_bytes],
        }
    }

    pub(crate) fn run(&self, time: Duration) -> Run {
        let began = Instant::now();
        let mut meter = Meter::new(began + time);
        loop {
            (&self.file).write_all(&self.record).unwrap();
            self.file.sync_data().unwrap();
            if !meter.done() {
                break;
            }
        }
        Run::since(began, meter.latencies())
    }
}

/// One socket that sends messages of one size and gets messages of another size back.
pub(crate) struct Echo {
    socket: WebSocketStream<TcpStream>,
    request: Vec<u8>,
    _server: Server,
}

impl Echo {
    pub(crate) async fn start(request_bytes: usize, reply_bytes: usize) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = tokio::spawn(async move {
            let (tcp, _) = listener.accept().await.unwrap();
            tcp.set_nodelay(true).unwrap();
            let mut socket = accept_async(tcp).await.unwrap();
            while let Some(Ok(Message::Binary(_))) = socket.next().await {
                socket.feed(reply(reply_bytes)).await.unwrap();
                // Answer the messages that have arrived meanwhile in the same batch.
                while let Some(Some(Ok(Message::Binary(_)))) = socket.next().now_or_never() {
                    socket.feed(reply(reply_bytes)).await.unwrap();
                }
                socket.flush().await.unwrap();
            }
        });
        let tcp = TcpStream::connect(address).await.unwrap();
        tcp.set_nodelay(true).unwrap();
        let url = format!("ws://{address}");
        let (socket, _) = client_async(url, tcp).await.unwrap();
        Self {
            socket,
            request: vec![0xa5; request_bytes],
            _server: Server(server),
        }
    }

    /// So many messages are under way at any time.
    pub(crate) async fn run(&mut self, window: usize, time: Duration) -> Run {
        let began = Instant::now();
        let mut meter = Meter::new(began + time);
        let mut under_way = 0;
        loop {
            while under_way < window {
                let request = Message::binary(self.request.clone());
                self.socket.feed(request).await.unwrap();
                under_way += 1;
            }
            self.socket.flush().await.unwrap();
            self.socket.next().await.unwrap().unwrap();
            under_way -= 1;
            let mut goes_on = meter.done();
            while let Some(reply) = self.socket.next().now_or_never() {
                reply.unwrap().unwrap();
                under_way -= 1;
                goes_on = meter.done();
            }
            if !goes_on {
                break;
            }
        }
        for _ in 0..under_way {
            self.socket.next().await.unwrap().unwrap();
        }
        Run::since(began, meter.latencies())
    }
}

fn reply(bytes: usize) -> Message {
    Message::binary(vec![0x5a; bytes])
}

struct Server(JoinHandle<()>);

impl Drop for Server {
    fn drop(&mut self) {
        self.0.abort();
    }
}
