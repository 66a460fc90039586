//! A thin line in memory. Like TCP over a modem, it loses nothing, buffers much, and does not tell its speed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use dhlrs::transport::{
    Channel, Listener, Medium, StreamChannel, Transport, TransportError, TransportUrl,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::{Mutex, mpsc};
use tokio::time::sleep;

#[derive(Clone)]
pub(crate) struct Line(Arc<State>);

struct State {
    url: TransportUrl,
    bit_per_s: u64,
    bytes: AtomicU64,
    connections: AtomicU64,
    is_dead: AtomicBool,
    dialled: mpsc::Sender<DuplexStream>,
    accepted: Mutex<mpsc::Receiver<DuplexStream>>,
}

impl Line {
    pub(crate) fn new(bit_per_s: u64) -> Self {
        let (dialled, accepted) = mpsc::channel(8);
        Self(Arc::new(State {
            url: "line://far".parse().unwrap(),
            bit_per_s,
            bytes: AtomicU64::new(0),
            connections: AtomicU64::new(0),
            is_dead: AtomicBool::new(false),
            dialled,
            accepted: Mutex::new(accepted),
        }))
    }

    /// The bytes of both directions since the last call.
    pub(crate) fn take_bytes(&self) -> u64 {
        self.0.bytes.swap(0, Relaxed)
    }

    pub(crate) fn connections(&self) -> u64 {
        self.0.connections.load(Relaxed)
    }

    /// A dead line swallows all bytes, and reports no end.
    pub(crate) fn set_dead(&self, is_dead: bool) {
        self.0.is_dead.store(is_dead, Relaxed);
    }

    async fn carry(self, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
        let mut segment = [0; 1_400];
        while let Ok(bytes @ 1..) = from.read(&mut segment).await {
            sleep(Duration::from_millis(
                bytes as u64 * 8_000 / self.0.bit_per_s,
            ))
            .await;
            if self.0.is_dead.load(Relaxed) {
                return std::future::pending().await;
            }
            self.0.bytes.fetch_add(bytes as u64, Relaxed);
            let _ = to.write_all(&segment[..bytes]).await;
        }
        let _ = to.shutdown().await;
    }
}

#[async_trait]
impl Transport for Line {
    async fn connect(&self, _: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        self.0.connections.fetch_add(1, Relaxed);
        let ((near, left), (right, far)) = (duplex(4 << 20), duplex(4 << 20));
        let (left, right) = (split(left), split(right));
        tokio::spawn(self.clone().carry(left.0, right.1));
        tokio::spawn(self.clone().carry(right.0, left.1));
        self.0.dialled.send(far).await.unwrap();
        Ok(Box::new(StreamChannel::new(near, "far", Medium::Network)))
    }

    async fn listen(&self, _: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        Ok(Box::new(self.clone()))
    }
}

#[async_trait]
impl Listener for Line {
    fn url(&self) -> &TransportUrl {
        &self.0.url
    }

    fn is_local(&self) -> bool {
        true
    }

    async fn accept(&self) -> Result<Box<dyn Channel>, TransportError> {
        let far = self.0.accepted.lock().await.recv().await.unwrap();
        Ok(Box::new(StreamChannel::new(far, "near", Medium::Network)))
    }
}
