//! Running one case.

use std::future::Future;
use std::time::Duration;

use dhlrs_transport::{Channel, Medium};

use crate::{Pair, TlsMaterial, TopicSite};

/// The timeout in ms after which a case is considered hung, and fails. On a busy machine, Kafka takes 20 s to start,
/// and one case starts Kafka three times.
pub const HANG_MS: u64 = 180_000;

/// The environment variable that sets how many messages the volume cases send: 1000000 for an overnight run, 100000 if
/// it is not set.
pub const MESSAGES_VARIABLE: &str = "DHLRS_CONFORMANCE_MESSAGES";

const MESSAGES: u64 = 100_000;

/// The environment variable that sets how many records each writer of a topic appends: 10000 before a release, 500 if
/// it is not set.
pub const RECORDS_VARIABLE: &str = "DHLRS_CONFORMANCE_RECORDS";

const RECORDS: u64 = 500;

/// Runs a case of [`conformance!`](crate::conformance).
pub fn run<F: Future<Output = ()>>(name: &str, case: fn(Pair) -> F, pair: fn() -> Pair) {
    block_on(name, async { case(pair()).await });
}

/// Runs a case of [`conformance!`](crate::conformance), unless there is no broker.
pub fn run_if_present<F: Future<Output = ()>, P: Into<Option<Pair>>>(
    name: &str,
    case: fn(Pair) -> F,
    pair: fn() -> P,
) {
    block_on(name, async {
        if let Some(pair) = pair().into() {
            case(pair).await;
        }
    });
}

/// Runs a case of [`conformance_tls!`](crate::conformance_tls).
pub fn run_tls<F: Future<Output = ()>>(
    name: &str,
    case: fn(fn(&TlsMaterial) -> Pair) -> F,
    pair: fn(&TlsMaterial) -> Pair,
) {
    block_on(name, case(pair));
}

/// Runs a case of [`conformance_topic!`](crate::conformance_topic), unless there is no broker.
pub fn run_topic<F: Future<Output = ()>>(
    name: &str,
    case: fn(TopicSite) -> F,
    site: fn() -> Option<TopicSite>,
) {
    if let Some(site) = site() {
        block_on(name, case(site));
    }
}

fn block_on(name: &str, case: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .expect("a runtime");
    let guarded = async { tokio::time::timeout(Duration::from_millis(HANG_MS), case).await };
    if runtime.block_on(guarded).is_err() {
        panic!("{name} hangs");
    }
}

pub(crate) fn messages() -> u64 {
    from_environment(MESSAGES_VARIABLE, MESSAGES)
}

/// Scales a number of frames or bytes for this channel. A slow channel carries one small packet per round trip, and
/// gets 1/32 of the usual volume.
pub(crate) fn volume(channel: &dyn Channel, usual: u64) -> u64 {
    match channel.medium() {
        Medium::Slow => usual.div_ceil(32),
        _ => usual,
    }
}

pub(crate) fn records() -> u64 {
    from_environment(RECORDS_VARIABLE, RECORDS)
}

fn from_environment(variable: &str, default: u64) -> u64 {
    match std::env::var(variable) {
        Ok(text) => text
            .parse()
            .unwrap_or_else(|_| panic!("{variable}={text}: a number")),
        Err(_) => default,
    }
}

/// Whether the channel is reliable and ordered, as the case requires.
pub(crate) fn is_lossless(case: &str, channel: &dyn Channel) -> bool {
    let capability = channel.capability();
    let missing = match (capability.reliable, capability.ordered) {
        (true, true) => return true,
        (false, _) => "reliable",
        (true, false) => "ordered",
    };
    eprintln!("{case} does not apply: the channel does not declare `{missing}`");
    false
}
