//! Once a second, each process looks through its local copy for what is to be cleaned up. So no call retries its own
//! clean-up. Only bag nodes that the primitives have made are touched.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Precondition, Snapshot, Timestamp, Value};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use futures_util::StreamExt;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::claims::{releasing, session_of};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{EXPIRES, LOCKS, MAPS, QUEUES, SESSIONS, only_if};
use crate::lock::{is_claim, tidying};
use crate::process::Process;
use crate::queue::TAKEN;
use crate::session::timeout_of;
use crate::shard::Shard;

/// The longest time between two rounds. With a short session timeout, it is a tenth of that.
const ROUND_TIME_MAX: Duration = Duration::from_secs(1);
/// The most keys of a shard whose expiry one round looks at.
const ROUND_KEYS_MAX: u64 = 100_000;
/// The most writes of one round that are in flight. They share the outbox with those of the program.
const WRITES_IN_FLIGHT_MAX: usize = 128;

/// One write of housekeeping. Its conditions make it harmless if the local copy is outdated.
#[derive(Debug)]
pub(crate) struct Chore {
    edits: Vec<GuardedEdit>,
    /// The bag node that must be unchanged since a revision. `None`: the edits have the conditions.
    unchanged: Option<(Path<'static>, Revision)>,
}

impl From<Vec<GuardedEdit>> for Chore {
    fn from(edits: Vec<GuardedEdit>) -> Self {
        Self {
            edits,
            unchanged: None,
        }
    }
}

/// Makes the writes, and gives up the rest when one reaches no leader. The next round finds what is left.
pub(crate) async fn do_all(process: &Process, shard: &Shard, chores: Vec<Chore>) {
    let writes = futures_util::stream::iter(chores).map(|chore| {
        let write = shard.store.transaction(chore.edits).reason("housekeeping");
        match chore.unchanged {
            Some((path, revision)) => write.guard(path, revision).into_future(),
            None => write.into_future(),
        }
    });
    let mut results = writes.buffer_unordered(WRITES_IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        match result.map_err(ClusterError::from) {
            Err(error)
                if matches!(
                    error.kind(),
                    ClusterErrorKind::BadValue | ClusterErrorKind::TooLarge
                ) =>
            {
                tracing::warn!(cluster = %process.name, %error, "a write of housekeeping was refused");
            }
            Err(error) if error.kind() != ClusterErrorKind::Conflict => return,
            _ => {}
        }
    }
}

pub(crate) async fn keep_house(process: Arc<Process>) {
    let expiring = process
        .shards()
        .map(|shard| remove_expired(&process, shard));
    tokio::join!(tidy_claims(&process), join_all(expiring));
}

async fn tidy_claims(process: &Process) {
    // The revision of each session, and since when this process has seen it as the leader.
    let mut seen = BTreeMap::new();
    loop {
        sleep(ROUND_TIME_MAX.min(process.session_timeout / 10)).await;
        let Ok((tree, _)) = process.first.copy() else {
            return;
        };
        let leads = process.member().status().leads;
        let mut chores = Vec::new();
        let before = std::mem::take(&mut seen);
        if leads {
            for session in children(&tree, SESSIONS) {
                let Some(timeout) = timeout_of(session) else {
                    continue;
                };
                let key = (session.label().clone(), session.revision());
                let since = before.get(&key).copied().unwrap_or_else(Instant::now);
                if since.elapsed() >= timeout {
                    let path = session.path();
                    chores.push(unless_changed(session, Edit::Remove { path }));
                }
                seen.insert(key, since);
            }
            let locks = children(&tree, LOCKS);
            chores.extend(locks.filter_map(|lock| Some(unless_changed(lock, tidying(lock)?))));
        }
        // A release changes its lock, so it has to follow the edit that tags the lock.
        chores.extend(abandoned_claims(process, &tree, leads));
        drop(tree);
        do_all(process, &process.first, chores).await;
    }
}

/// The releases of own claims without an owner and, at the leader, of claims whose session is missing.
fn abandoned_claims(process: &Process, tree: &Snapshot, leads: bool) -> Vec<Chore> {
    let (own, sessions) = (
        process.session.borrow().clone(),
        tree.root().child(SESSIONS),
    );
    let taken = children(tree, QUEUES).filter_map(|queue| queue.child(TAKEN));
    let claims = children(tree, LOCKS)
        .flat_map(|lock| lock.children())
        .filter(|child| is_claim(*child))
        .chain(taken.flat_map(|bag| bag.children()));
    let abandoned = claims.filter(|claim| {
        let label = claim.label().as_str();
        let Some(session) = session_of(label) else {
            return false;
        };
        let is_own = own.as_ref().is_some_and(|own| *own.label == *session);
        is_own && !process.claims.is_owned(label)
            || leads && sessions.and_then(|all| all.child(session)).is_none()
    });
    abandoned
        .filter_map(|claim| releasing(&process.claims, tree, &claim.path()))
        .map(Chore::from)
        .collect()
}

fn children<'a>(tree: &'a Snapshot, bag: &str) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
    tree.root()
        .child(bag)
        .into_iter()
        .flat_map(|bag| bag.children())
}

/// Edits a bag node unless it has changed.
fn unless_changed(node: BagNode<'_>, edit: Edit) -> Chore {
    vec![only_if(Precondition::Revision(node.revision()), edit)].into()
}

async fn remove_expired(process: &Process, shard: &Shard) {
    // The place of the next key, among those of all maps.
    let mut next = 0;
    loop {
        sleep(ROUND_TIME_MAX).await;
        let Ok((tree, revision)) = shard.copy() else {
            return;
        };
        if !shard.member.status().leads || tree.root().child(MAPS).is_none() {
            continue;
        }
        let Ok((chores, after)) =
            tokio::task::spawn_blocking(move || expired(&tree, revision, next)).await
        else {
            return;
        };
        next = after;
        do_all(process, shard, chores).await;
    }
}

/// The removals of the expired keys among those from the place `from` on, and the place for the next round.
fn expired(tree: &Snapshot, revision: Revision, from: u64) -> (Vec<Chore>, u64) {
    let now = timestamp_in(Duration::ZERO);
    let (mut skipped, mut looked, mut chores) = (0, 0, Vec::new());
    for map in children(tree, MAPS) {
        let first = (from - skipped).min(map.len());
        skipped += first;
        for key in (first..map.len()).filter_map(|index| map.child_at(i64::try_from(index).ok()?)) {
            if looked == ROUND_KEYS_MAX {
                // The keys that go make room.
                let next = from + looked - chores.len() as u64;
                return (chores, next);
            }
            looked += 1;
            if matches!(key.attribute(EXPIRES), Some(Value::Timestamp(expires)) if *expires <= now)
            {
                chores.push(Chore {
                    edits: vec![Edit::Remove { path: key.path() }.into()],
                    unchanged: Some((key.path(), revision)),
                });
            }
        }
    }
    (chores, 0)
}

/// The time of this machine's clock after a duration, or the last time that a timestamp can hold.
pub(crate) fn timestamp_in(duration: Duration) -> Timestamp {
    let since_epoch = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    Timestamp::from_ns(
        i64::try_from(since_epoch.saturating_add(duration).as_nanos()).unwrap_or(i64::MAX),
    )
}
