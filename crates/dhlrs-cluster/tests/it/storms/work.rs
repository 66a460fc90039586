//! The clients of one member during a storm. Each notes a call before it makes it, so a crash leaves it unknown.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterError, ClusterErrorKind, ShardedMap};
use dhlrs_process_testkit::Random;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::history::{Call, End, History, KEYS, Outcome};
use crate::lab::{soon, wait_ms};

type Shared = Arc<Mutex<History>>;

const TIMEOUT: Duration = Duration::from_millis(1_500);

pub(super) fn begin(member: &Cluster, history: &Shared, seed: u64) -> JoinSet<()> {
    let mut clients = JoinSet::new();
    clients.spawn(use_map(member.clone(), history.clone(), Random::new(seed)));
    clients.spawn(use_lock(
        member.clone(),
        history.clone(),
        Random::new(seed + 1),
    ));
    clients.spawn(use_queue(
        member.clone(),
        history.clone(),
        Random::new(seed + 2),
    ));
    clients
}

/// Makes a call between its two notes.
async fn noted<T>(
    history: &Shared,
    call: Call,
    result: impl IntoFuture<Output = Result<T, ClusterError>>,
) -> Option<T> {
    let place = history.lock().unwrap().begin(call);
    let result = result.await;
    let outcome = match result.as_ref().map_err(ClusterError::kind) {
        Ok(_) => Outcome::Applied,
        Err(ClusterErrorKind::OutcomeUnknown) => Outcome::Unknown,
        Err(ClusterErrorKind::BadValue) => panic!("{call:?}: {:?}", result.err()),
        Err(_) => Outcome::NotApplied,
    };
    history.lock().unwrap().end(place, outcome);
    result.ok()
}

async fn read(
    map: &ShardedMap<u64, u64>,
    history: &Shared,
    key: u64,
) -> Option<Option<dhlrs_cluster::Entry<u64>>> {
    let began = history.lock().unwrap().tick();
    let entry = map.entry(key).timeout(TIMEOUT).await.ok()?;
    history
        .lock()
        .unwrap()
        .note_read(began, key, entry.as_ref().map(|entry| entry.value));
    Some(entry)
}

async fn use_map(member: Cluster, history: Shared, mut random: Random) {
    let map = member.sharded_map::<u64, u64>("m").await.unwrap();
    loop {
        wait_ms(random.roll(400)).await;
        let (key, value) = (random.roll(KEYS), history.lock().unwrap().tick());
        let write = map.insert(key, value).timeout(TIMEOUT);
        let written = match random.roll(3) {
            0 => {
                noted(
                    &history,
                    Call::Put {
                        key,
                        value,
                        expected: None,
                    },
                    write,
                )
                .await
            }
            choice => match read(&map, &history, key).await {
                Some(Some(old)) if choice == 1 => {
                    let call = Call::Put {
                        key,
                        value,
                        expected: Some(old.value),
                    };
                    noted(&history, call, write.if_revision(old.revision)).await
                }
                _ => None,
            },
        };
        history
            .lock()
            .unwrap()
            .incarnations
            .extend(written.map(|revision| (key, revision.incarnation.0 >> 32)));
    }
}

async fn use_lock(member: Cluster, history: Shared, mut random: Random) {
    let (lock, map) = (
        member.dlock("l").await.unwrap(),
        member.dhashmap::<u8, u64>("n").await.unwrap(),
    );
    loop {
        wait_ms(random.roll(800)).await;
        let Ok(guard) = lock.lock().await else {
            continue;
        };
        let Ok(old) = map.get(0).timeout(TIMEOUT).await else {
            continue;
        };
        wait_ms(random.roll(100)).await;
        let (to, token) = (old.unwrap_or(0) + 1, guard.token());
        noted(
            &history,
            Call::Add { to, token },
            map.insert(0, to).fenced(&guard).timeout(TIMEOUT),
        )
        .await;
    }
}

async fn use_queue(member: Cluster, history: Shared, mut random: Random) {
    let queue = loop {
        match member.dqueue::<u64>("q").await {
            Ok(queue) => break queue,
            Err(_) => wait_ms(100).await,
        }
    };
    loop {
        wait_ms(random.roll(800)).await;
        let job = history.lock().unwrap().tick();
        noted(&history, Call::Push(job), queue.push(job)).await;
        if let Ok(Ok(taken)) = timeout(Duration::from_millis(random.roll(300)), queue.take()).await
        {
            wait_ms(random.roll(200)).await;
            noted(&history, Call::Ack(*taken), taken.ack()).await;
        }
    }
}

/// Reads everything once more, after the clients have ended.
pub(super) async fn finish(member: &Cluster, history: &Shared) -> End {
    let map = member.sharded_map::<u64, u64>("m").await.unwrap();
    // The lock is free, and the taken jobs are back, once the sessions of crashed members have ended.
    let guard = soon(member.dlock("l").await.unwrap().lock()).await.unwrap();
    wait_ms(5_000).await;
    for key in 0..KEYS {
        soon(async { while read(&map, history, key).await.is_none() {} }).await;
    }
    let (tree, _) = member.store().published().unwrap();
    drop(guard);
    let jobs = |bag: &str| -> Vec<u64> {
        let jobs = tree
            .node(&format!("queues.q.{bag}").parse().unwrap())
            .into_iter()
            .flat_map(|bag| bag.children());
        jobs.map(|job| job.to_type().unwrap()).collect()
    };
    assert_eq!(jobs("taken"), [0; 0]);
    End {
        number: tree
            .get("maps.n.0")
            .map_or(0, |number| number.to_type().unwrap()),
        jobs: [jobs("ready"), jobs("dead")].concat(),
    }
}
