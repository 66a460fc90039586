//! The only module that knows librdkafka, so that another client can take its place.

mod admin;
mod consumer;
mod events;
mod fault;
mod producer;

use std::borrow::Cow;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rdkafka::ClientConfig;
use rdkafka::config::RDKafkaLogLevel;

pub(crate) use admin::Admin;
pub(crate) use consumer::{Consumer, Incoming, Layout};
pub(crate) use fault::{Fault, FaultKind};
pub(crate) use producer::{Producer, Refused};

/// Time for one request to the broker, in ms.
pub(crate) const REQUEST_MS_MAX: u64 = 10_000;

/// Time for a connection with its first answer, in ms. With TLS and a login, that takes eight round trips.
const CONNECT_MS_MAX: u64 = 20_000;

/// The first wait for metadata in ms. Between two waits, a client looks whether its connection has failed.
const CONNECT_STEP_MS: u64 = 100;

/// The waits for metadata. An answer counts only within the wait of its question, so they grow.
fn connect_steps() -> impl Iterator<Item = Duration> {
    let (start, limit) = (Instant::now(), Duration::from_millis(CONNECT_MS_MAX));
    let steps_ms = (0..).map(|attempt: u32| CONNECT_STEP_MS << (attempt / 2).min(5));
    steps_ms
        .map(Duration::from_millis)
        .take_while(move |_| start.elapsed() < limit)
}

/// Properties of librdkafka by name.
pub(crate) type Properties = Vec<(String, String)>;

/// A record as the broker keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outgoing<'a> {
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) headers: Vec<(Cow<'static, str>, &'a [u8])>,
    pub(crate) body: Option<&'a [u8]>,
}

/// A message that has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) headers: Vec<(String, Vec<u8>)>,
    pub(crate) body: Option<Bytes>,
}

/// What the linked librdkafka can do, as in `ssl`, `sasl_scram` and `sasl_gssapi`.
pub(crate) fn features() -> Result<Vec<String>, Fault> {
    let config = ClientConfig::new().create_native_config()?;
    let list = config.get("builtin.features")?;
    let names = list.trim_end_matches('\0').split(',');
    Ok(names.map(|name| name.trim().to_owned()).collect())
}

fn config(properties: &[(String, String)], own: &[(&str, &str)]) -> ClientConfig {
    // Left to itself, OpenSSL frees its state at the exit of the process, and the threads of a client that is still open
    // or closing crash on it. They use it without TLS too, for random numbers. This call turns that clean-up off.
    #[cfg(feature = "tls")]
    openssl_sys::init();
    let mut config = ClientConfig::new();
    // `Events` reads lost connections from the log.
    config.set_log_level(RDKafkaLogLevel::Info);
    for (name, value) in properties {
        config.set(name, value);
    }
    // Such a topic would have the defaults of the broker.
    config.set("allow.auto.create.topics", "false");
    for (name, value) in own {
        config.set(*name, *value);
    }
    config
}

/// A client that is closed on a thread of its own when the last one drops it: that can take minutes,
/// and a runtime that ends would wait for one of its threads.
struct Closing<T: Send + 'static>(Option<T>);

impl<T: Send + 'static> Closing<T> {
    fn new(client: T) -> Arc<Self> {
        Arc::new(Self(Some(client)))
    }

    fn get(&self) -> Result<&T, Fault> {
        // Empty only while it is dropped.
        self.0.as_ref().ok_or_else(Fault::lost)
    }
}

impl<T: Send + 'static> Drop for Closing<T> {
    fn drop(&mut self) {
        let client = self.0.take();
        let closing = thread::Builder::new().name("kafka-close".to_owned());
        // Without a thread the client was dropped here, with the closure.
        let _ = closing.spawn(move || drop(client));
    }
}

/// Asks a client on a thread that may block.
async fn ask<T, A>(
    client: &Arc<Closing<T>>,
    question: impl FnOnce(&T) -> Result<A, Fault> + Send + 'static,
) -> Result<A, Fault>
where
    T: Send + Sync + 'static,
    A: Send + 'static,
{
    let client = Arc::clone(client);
    let answer = tokio::task::spawn_blocking(move || question(client.get()?));
    answer.await.unwrap_or_else(|_| Err(Fault::lost()))
}
