//! The only module that uses librdkafka, so that the client library can be replaced.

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

/// The timeout of one request to the broker, in ms.
pub(crate) const REQUEST_MS_MAX: u64 = 10_000;

/// The timeout for connecting and receiving the first response, in ms. With TLS and a login, that takes eight round
/// trips.
const CONNECT_MS_MAX: u64 = 20_000;

/// The timeout of the first metadata request, in ms. Between requests, the client checks whether its connection has
/// failed.
const CONNECT_STEP_MS: u64 = 100;

/// Returns the timeouts of successive metadata requests. They increase, because a response that arrives after its
/// request's timeout is discarded.
fn connect_steps() -> impl Iterator<Item = Duration> {
    let (start, limit) = (Instant::now(), Duration::from_millis(CONNECT_MS_MAX));
    let steps_ms = (0..).map(|attempt: u32| CONNECT_STEP_MS << (attempt / 2).min(5));
    steps_ms
        .map(Duration::from_millis)
        .take_while(move |_| start.elapsed() < limit)
}

/// librdkafka properties, as name-value pairs.
pub(crate) type Properties = Vec<(String, String)>;

/// A record as the broker keeps it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outgoing<'a> {
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) headers: Vec<(Cow<'static, str>, &'a [u8])>,
    pub(crate) body: Option<&'a [u8]>,
}

/// A received message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) headers: Vec<(String, Vec<u8>)>,
    pub(crate) body: Option<Bytes>,
}

/// Returns the features of the linked librdkafka, such as `ssl`, `sasl_scram` and `sasl_gssapi`.
pub(crate) fn features() -> Result<Vec<String>, Fault> {
    let config = ClientConfig::new().create_native_config()?;
    let list = config.get("builtin.features")?;
    let names = list.trim_end_matches('\0').split(',');
    Ok(names.map(|name| name.trim().to_owned()).collect())
}

fn config(properties: &[(String, String)], own: &[(&str, &str)]) -> ClientConfig {
    // Disable OpenSSL's clean-up at process exit. Otherwise the threads of a client that is still open or closing would
    // crash on the freed state. These threads use OpenSSL for random numbers even without TLS.
    #[cfg(feature = "tls")]
    openssl_sys::init();
    let mut config = ClientConfig::new();
    // `Events` detects lost connections from librdkafka's log messages.
    config.set_log_level(RDKafkaLogLevel::Info);
    for (name, value) in properties {
        config.set(name, value);
    }
    // An auto-created topic would get the broker's default settings.
    config.set("allow.auto.create.topics", "false");
    for (name, value) in own {
        config.set(*name, *value);
    }
    config
}

/// Closes a client on a dedicated thread when the last reference is dropped. Closing can take minutes, which would
/// delay the runtime's shutdown if it ran on a runtime thread.
struct Closing<T: Send + 'static>(Option<T>);

impl<T: Send + 'static> Closing<T> {
    fn new(client: T) -> Arc<Self> {
        Arc::new(Self(Some(client)))
    }

    fn get(&self) -> Result<&T, Fault> {
        // The option is `None` only during `drop`.
        self.0.as_ref().ok_or_else(Fault::lost)
    }
}

impl<T: Send + 'static> Drop for Closing<T> {
    fn drop(&mut self) {
        let client = self.0.take();
        let closing = thread::Builder::new().name("kafka-close".to_owned());
        // If the thread cannot be spawned, the closure is dropped, which closes the client on this thread.
        let _ = closing.spawn(move || drop(client));
    }
}

/// Runs a blocking client call on the blocking thread pool.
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
