//! A cluster of three processes beside three of etcd, on one machine and one disk.
//!
//! `cargo xtask bench cluster [--rounds N] [--seconds S] [--keys N]`. Values have 100 bytes. Clients are tasks of this
//! process, over one connection to the leader; calls "in a member" run in the leader's process. Both sides take turns within
//! each round, and a ratio is the median over the rounds. A missed aim is printed, and does not fail the run.
//! The rows over HTTP are those of `bench/scripts/programs.py`.
#![expect(
    clippy::unwrap_used,
    reason = "a measurement that cannot go on is over"
)]
#![expect(clippy::print_stdout, reason = "the figures are what this is for")]

mod etcd;
mod members;
mod meter;

use std::time::{Duration, Instant};

use dhlrs::{Edit, Node, StoreHandle};
use etcd::Etcd;
use futures_util::FutureExt;
use members::Members;
use meter::{compare, key, rate, value, verdict};
use mimalloc::MiMalloc;

/// That of the program `dhlrs`.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn option(name: &str, default: f64) -> f64 {
    let mut arguments = std::env::args().skip_while(|argument| argument != name);
    arguments
        .nth(1)
        .map_or(default, |text| text.parse().unwrap())
}

#[tokio::main]
async fn main() {
    if let Ok(shards) = std::env::var(members::SHARDS) {
        return members::serve(shards.parse().unwrap()).await;
    }
    let (rounds, time) = (
        option("--rounds", 5.0) as usize,
        Duration::from_secs_f64(option("--seconds", 1.0)),
    );
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let etcd = Etcd::start(dir.path()).await;
    let mut ours = Members::start(dir.path(), 1).await;
    let client = Node::client(ours.leader_url().await)
        .unwrap()
        .start()
        .await
        .unwrap();
    let store = client.store("bench/any/bench").await.unwrap();
    let put = async |_, n| drop(store.set(["maps", "m", &key(n)], value()).await.unwrap());
    let get = async |_, n| drop(store.get(["maps", "m", &key(n)]).await.unwrap());

    let etcd_put = async |clients| rate(clients, time, async |_, n| etcd.put(&key(n)).await).await;
    let etcd_get =
        async |clients| rate(clients, time, async |_, n| etcd.get(&key(n), false).await).await;
    for (clients, aim) in [(1, 2.0), (64, 3.0)] {
        let own = async || rate(clients, time, put).await;
        compare(
            &format!("put, {clients} clients"),
            rounds,
            aim,
            own,
            async || etcd_put(clients).await,
        )
        .await;
        let own = async || rate(clients, time, get).await;
        compare(
            &format!("get, {clients} clients"),
            rounds,
            aim,
            own,
            async || etcd_get(clients).await,
        )
        .await;
    }
    for clients in [1, 64] {
        let name = |call: &str| format!("{call} in a member, {clients} clients");
        let own = async || ours.rate("insert", clients, time).await;
        compare(&name("insert"), rounds, 2.0, own, async || {
            etcd_put(clients).await
        })
        .await;
        let own = async || ours.rate("get", clients, time).await;
        compare(&name("get"), rounds, 2.0, own, async || {
            etcd_get(clients).await
        })
        .await;
        let (own, lease) = (
            async || ours.rate("lock", clients, time).await,
            etcd.lease().await,
        );
        let theirs = async || {
            rate(clients, time, async |client, _| {
                etcd.lock_and_unlock(client, lease).await
            })
            .await
        };
        compare(&name("lock and unlock"), rounds, 2.0, own, theirs).await;
    }
    let theirs = async || rate(64, time, async |_, n| etcd.get(&key(n), true).await).await;
    let own = async || ours.rate("stale", 64, time).await;
    compare(
        "stale get in a member, 64 clients",
        rounds,
        20.0,
        own,
        theirs,
    )
    .await;

    let mut sharded = Members::start(dir.path(), 4).await;
    // Until each shard has its own leader.
    tokio::time::sleep(Duration::from_secs(12)).await;
    let (four, one) = (
        async || sharded.rate("insert", 64, time).await,
        async || ours.rate("insert", 64, time).await,
    );
    compare("insert, four shards beside one", rounds, 0.0, four, one).await;
    drop(sharded);

    large_store(&etcd, &mut ours, &store, option("--keys", 1e6) as u64).await;
}

/// The memory with many keys, and the catching up of a new member.
async fn large_store(etcd: &Etcd, ours: &mut Members, store: &StoreHandle, keys: u64) {
    const BATCH_KEYS: u64 = 125;
    for first in (0..keys).step_by(BATCH_KEYS as usize) {
        let keys: Vec<String> = (first..keys.min(first + BATCH_KEYS))
            .map(|n| format!("large{n:07}"))
            .collect();
        let edits = keys
            .iter()
            .map(|key| Edit::set(format!("maps.large.{key}").parse().unwrap(), value()).into());
        let (written, ()) = tokio::join!(
            store
                .transaction(edits.collect())
                .timeout(Duration::from_secs(60)),
            etcd.put_all(&keys)
        );
        written.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    let (own, theirs) = (
        meter::resident_mb_max(ours.ids()),
        meter::resident_mb_max(etcd.ids()),
    );
    let name = format!("memory with {keys} keys");
    println!(
        "{name:42} {own:>9.0} MB  beside {theirs:>9.0} MB  {:>7.2} x, aim at most 1 {}",
        own / theirs,
        verdict(own <= theirs)
    );

    let (leader, began, mut pause) = (ours.leader_url().await, Instant::now(), Duration::ZERO);
    let mut joining = ours.add().boxed_local();
    for n in 0.. {
        let sent = Instant::now();
        store
            .set(["maps", "m", &key(n)], n as i64)
            .timeout(Duration::from_secs(60))
            .await
            .unwrap();
        pause = pause.max(sent.elapsed());
        if (&mut joining).now_or_never().is_some() {
            break;
        }
    }
    drop(joining);
    println!(
        "a new member has caught up under writes in {:.1} s; the longest write took {:.2} s; the leader stays: {}",
        began.elapsed().as_secs_f64(),
        pause.as_secs_f64(),
        verdict(ours.leader_url().await == leader)
    );
}
