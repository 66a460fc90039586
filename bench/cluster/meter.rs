//! Rates, ratios and memory.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

/// A value of 100 bytes that no earlier call of this process has returned, so that each write changes its key.
pub(crate) fn value() -> String {
    static LAST: AtomicU64 = AtomicU64::new(0);
    format!(
        "{:020}{:080}",
        std::process::id(),
        LAST.fetch_add(1, Ordering::Relaxed)
    )
}

/// One of 10,000 keys.
pub(crate) fn key(n: u64) -> String {
    format!("k{}", n % 10_000)
}

/// Calls a second. Each client makes one call after the other, which gets the client's number and that of the call.
pub(crate) async fn rate(clients: usize, time: Duration, call: impl AsyncFn(usize, u64)) -> f64 {
    let (began, calls) = (Instant::now(), Cell::new(0));
    let client = async |client| {
        while began.elapsed() < time {
            call(client, calls.replace(calls.get() + 1)).await;
        }
    };
    (0..clients)
        .map(client)
        .collect::<FuturesUnordered<_>>()
        .count()
        .await;
    calls.get() as f64 / began.elapsed().as_secs_f64()
}

/// Prints two rates of the round with the median ratio. An aim of 0 is none.
pub(crate) async fn compare(
    name: &str,
    rounds: usize,
    aim: f64,
    mut own: impl AsyncFnMut() -> f64,
    mut theirs: impl AsyncFnMut() -> f64,
) {
    let mut rates = Vec::new();
    for _ in 0..rounds {
        rates.push((own().await, theirs().await));
    }
    rates.sort_by(|a, b| (a.0 / a.1).total_cmp(&(b.0 / b.1)));
    let (own, theirs) = rates[rounds / 2];
    let aim = if aim > 0.0 {
        format!(", aim {aim} {}", verdict(own / theirs >= aim))
    } else {
        String::new()
    };
    println!(
        "{name:42} {own:>9.0} /s  beside {theirs:>9.0} /s  {:>7.2} x{aim}",
        own / theirs
    );
}

pub(crate) fn verdict(is_met: bool) -> &'static str {
    if is_met { "met" } else { "MISSED" }
}

/// The resident memory of the largest of these processes.
pub(crate) fn resident_mb_max(processes: impl Iterator<Item = u32>) -> f64 {
    let resident_kib = |process| dhlrs_process_testkit::resident_bytes(process).unwrap() / 1_024;
    processes.map(resident_kib).max().unwrap_or(0) as f64 / 1_000.0
}
