//! The fixtures of a test case.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::UNIX_EPOCH;

use dhlrs_transport::{Channel, Listener, Transport, TransportUrl};

/// Two transports that can reach each other, for use by one test case.
#[derive(Clone)]
pub struct Pair {
    /// The transport that connects.
    pub near: Arc<dyn Transport>,
    /// The transport that listens.
    pub far: Arc<dyn Transport>,
    /// Where `far` listens: an address unique to this pair, or port 0.
    pub url: TransportUrl,
}

/// A pair whose far side listens.
pub(crate) struct Site {
    pub(crate) pair: Pair,
    pub(crate) listener: Box<dyn Listener>,
}

pub(crate) type Ends = (Box<dyn Channel>, Box<dyn Channel>);

impl Pair {
    /// Creates a pair that communicates through a broker, in a unique realm. `server` is `SCHEME://HOST[:PORT]`.
    pub fn at_broker(transport: impl Transport + 'static, server: &str) -> Self {
        let transport: Arc<dyn Transport> = Arc::new(transport);
        Self {
            near: Arc::clone(&transport),
            far: transport,
            url: format!("{server}/{}/far", realm()).parse().expect("a URL"),
        }
    }

    /// Replaces port 0 with a port that no other test takes after the listener has closed.
    pub(crate) fn with_reserved_port(mut self) -> Self {
        if self.url.port() == Some(0) {
            let [port] = dhlrs_broker_testkit::free_ports().expect("a free port");
            self.url = self.url.with_port(port);
        }
        self
    }

    pub(crate) async fn listen(self) -> Site {
        let listener = self
            .far
            .listen(&self.url)
            .await
            .expect("the far side listens");
        Site {
            pair: self,
            listener,
        }
    }

    pub(crate) async fn connected(self) -> (Site, Ends) {
        let site = self.listen().await;
        let ends = site.connect().await;
        (site, ends)
    }
}

impl Site {
    pub(crate) async fn connect(&self) -> Ends {
        let connect = self.pair.near.connect(self.listener.url());
        let (near, far) = tokio::join!(connect, self.listener.accept());
        (
            near.expect("the near side connects"),
            far.expect("the far side accepts"),
        )
    }
}

/// Returns a realm that no other test uses, in this process or in an earlier test run.
#[doc(hidden)]
pub fn realm() -> String {
    static REALMS: AtomicU32 = AtomicU32::new(0);
    let number = REALMS.fetch_add(1, Ordering::Relaxed);
    let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    format!("r{now_ms}-{}-{number}", std::process::id())
}
