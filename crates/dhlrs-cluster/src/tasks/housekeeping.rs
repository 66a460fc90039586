//! Once a second, each process looks through its local copy for what is to be cleaned up. So no call retries its own
//! clean-up. Only bag nodes that the primitives have made are touched.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{BagNode, Edit, Precondition, Snapshot};
use dhlrs_wire::{Problem, ProblemKind};
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::clock::timestamp_in;
use crate::layout::jobs::{DEAD, taken_jobs};
use crate::layout::locks::{is_claim, session_of, tidying};
use crate::layout::{
    LOCKS, MAPS, QUEUES, SESSIONS, children, has_expired, is_random_label, only_if,
};
use crate::process::Process;
use crate::process::chore::{Chore, do_all};
use crate::process::claims::releasing;
use crate::process::session::timeout_of;
use crate::process::shard::Shard;

/// The longest time between two rounds. With a short session timeout, it is a tenth of that.
const ROUND_TIME_MAX: Duration = Duration::from_secs(1);
/// The most expired keys of a shard that one round removes.
const ROUND_KEYS_MAX: usize = 100_000;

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
        process.show_problems(ProblemKind::JobsDead, dead_job_problems(&tree));
        drop(tree);
        do_all(process, &process.first, chores).await;
    }
}

/// The releases of the claims that this process has abandoned and, at the leader, of claims whose session is missing.
fn abandoned_claims(process: &Process, tree: &Snapshot, leads: bool) -> Vec<Chore> {
    let sessions = tree.root().child(SESSIONS);
    let claims = children(tree, LOCKS)
        .flat_map(|lock| lock.children())
        .filter(|child| is_claim(*child))
        .chain(taken_jobs(tree));
    let abandoned = claims.filter(|claim| {
        let label = claim.label().as_str();
        let is_missing = |session| sessions.and_then(|all| all.child(session)).is_none();
        process.has_made(label) && process.claims.is_abandoned(*claim)
            || leads && session_of(label).is_some_and(is_missing)
    });
    abandoned
        .filter_map(|claim| releasing(process, tree, &claim.path()))
        .collect()
}

/// Edits a bag node unless it has changed.
fn unless_changed(node: BagNode<'_>, edit: Edit) -> Chore {
    vec![only_if(Precondition::Revision(node.revision()), edit)].into()
}

async fn remove_expired(process: &Process, shard: &Shard) {
    loop {
        sleep(ROUND_TIME_MAX).await;
        if !shard.member.status().leads {
            continue;
        }
        let now = timestamp_in(Duration::ZERO);
        let due = shard.store.expired_map_keys(now, ROUND_KEYS_MAX).await;
        let Ok((tree, revision)) = shard.copy() else {
            return;
        };
        let keys = due
            .into_iter()
            .filter_map(|id| tree.node_by_id(id))
            .filter(|key| has_expired(*key, now));
        let paths = keys
            .map(|key| key.path())
            .filter(|path| path.step_texts().next() == Some(MAPS));
        let chores = paths.map(|path| Chore::removal(path, revision)).collect();
        drop(tree);
        do_all(process, shard, chores).await;
    }
}

/// A problem for each queue with dead jobs.
fn dead_job_problems(tree: &Snapshot) -> impl Iterator<Item = Problem> {
    let bags = children(tree, QUEUES).filter_map(|queue| queue.child(DEAD));
    bags.filter(|bag| {
        bag.child_at(0)
            .is_some_and(|job| is_random_label(job.label().as_str()))
    })
    .map(|bag| {
        Problem::new(
            ProblemKind::JobsDead,
            format!("jobs in {}: {}", bag.path(), bag.len()),
        )
    })
}
