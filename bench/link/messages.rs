//! How many messages pass between two nodes whose store is in memory, and how long one takes.

use std::future::IntoFuture;
use std::time::{Duration, Instant};

use dhlrs::{Node, StoreHandle, StoreOptions, WatchEvent};
use futures_util::StreamExt;
use futures_util::stream::{self, FuturesUnordered};

use crate::far_away::FarAway;
use crate::meter::{Meter, Run, resident_mb};

/// Bytes of each value.
pub(crate) const VALUE_BYTES: usize = 200;
/// Bag nodes that are written in turn.
const PATHS: u64 = 1_000;

/// The connection between the two nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Socket {
    Web,
    Tcp,
    SealedTcp,
}

/// Two connected nodes. One has a store without a log.
pub(crate) struct Messages {
    far: Node,
    near: Node,
    remote: StoreHandle,
    local: StoreHandle,
    written: u64,
}

impl Messages {
    pub(crate) async fn start(socket: Socket) -> Self {
        let far = Node::builder("far/main".parse().unwrap())
            .store(StoreOptions::owned("main"))
            .listen(match socket {
                Socket::Web => "ws://127.0.0.1:0",
                Socket::Tcp | Socket::SealedTcp => "tcp://127.0.0.1:0",
            });
        let far = far.start().await.unwrap();
        let mut near = Node::builder("near/main".parse().unwrap()).connect(&far.listen_urls()[0]);
        if socket == Socket::SealedTcp {
            near = near.transport("tcp", FarAway);
        }
        let near = near.start().await.unwrap();
        near.connected(Duration::from_secs(10)).await.unwrap();
        let remote = near.remote(&"far/main/main".parse().unwrap());
        let local = far.store("main").await.unwrap();
        remote.set("x", value(0)).await.unwrap();
        Self {
            far,
            near,
            remote,
            local,
            written: 0,
        }
    }

    /// Sets from the other node, so many of them under way at any time.
    pub(crate) async fn sets(&mut self, window: usize, time: Duration) -> Run {
        let began = Instant::now();
        let mut meter = Meter::new(began + time);
        let mut under_way = FuturesUnordered::new();
        loop {
            while under_way.len() < window {
                self.written += 1;
                let path = format!("p{}", self.written % PATHS);
                let set = self.remote.set(path, value(self.written));
                under_way.push(set.into_future());
            }
            under_way.next().await.unwrap().unwrap();
            if !meter.done() {
                break;
            }
        }
        let took = began.elapsed();
        while let Some(set) = under_way.next().await {
            set.unwrap();
        }
        Run {
            took,
            latencies: meter.latencies(),
            syncs: None,
        }
    }

    /// Gets from the other node, one after the other.
    pub(crate) async fn gets(&self, time: Duration) -> Run {
        let began = Instant::now();
        let mut meter = Meter::new(began + time);
        loop {
            let row = self.remote.get("x").await.unwrap().unwrap();
            assert!(row.value().is_some());
            if !meter.done() {
                break;
            }
        }
        Run::since(began, meter.latencies())
    }

    /// The growth of this process in MB over 1,000,000 messages: gets and their answers.
    pub(crate) async fn growth_mb(&self, window: usize) -> f64 {
        let gets = |count| {
            let gets = stream::repeat_with(|| self.remote.get("x").into_future()).take(count);
            gets.buffer_unordered(window)
                .for_each(async |row| assert!(row.unwrap().is_some()))
        };
        gets(50_000).await;
        let before_mb = resident_mb(std::process::id());
        gets(500_000).await;
        resident_mb(std::process::id()) - before_mb
    }

    /// From a write beside the store to its event at a watcher on the other node, one after the other.
    pub(crate) async fn events(&mut self, time: Duration) -> Run {
        let mut watch = self.remote.watch("x").await.unwrap();
        let began = Instant::now();
        let mut latencies = Vec::new();
        while began.elapsed() < time {
            self.written += 1;
            let written = Instant::now();
            let set = self.local.set("x", value(self.written)).into_future();
            let event = async {
                let event = watch.next().await;
                latencies.push(written.elapsed());
                event
            };
            let (set, event) = tokio::join!(set, event);
            set.unwrap();
            assert!(matches!(event, Some(WatchEvent::Changes(_))), "{event:?}");
        }
        Run::since(began, latencies)
    }

    pub(crate) async fn stop(self) {
        self.near.shutdown().await;
        self.far.shutdown().await;
    }
}

/// Another one each time: a set that changes nothing is no revision.
fn value(n: u64) -> String {
    let mut value = String::with_capacity(VALUE_BYTES);
    value.push_str(&n.to_string());
    value.extend(std::iter::repeat_n("0", VALUE_BYTES - value.len()));
    value
}
