//! Once a second, each process looks through its local copy for what is to be cleaned up. So no call retries its own
//! clean-up. Only bag nodes that the primitives have made are touched.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Precondition, Snapshot};
use dhlrs_path::Path;
use dhlrs_wire::{ProblemKind, Revision};
use futures_util::StreamExt;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use crate::claims::{releasing, session_of};
use crate::clock::timestamp_in;
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{LOCKS, MAPS, QUEUES, SESSIONS, has_expired, only_if};
use crate::lock::{is_claim, tidying};
use crate::process::Process;
use crate::queue::{TAKEN, dead};
use crate::session::timeout_of;
use crate::shard::Shard;

/// The longest time between two rounds. With a short session timeout, it is a tenth of that.
const ROUND_TIME_MAX: Duration = Duration::from_secs(1);
/// The most expired keys of a shard that one round removes.
const ROUND_KEYS_MAX: usize = 100_000;
/// The most writes of one round that are in flight. They share the outbox with those of the program.
pub(crate) const WRITES_IN_FLIGHT_MAX: usize = 128;

/// One write of housekeeping. Its conditions make it harmless if the local copy is outdated.
#[derive(Clone, Debug)]
pub(crate) struct Chore {
    edits: Vec<GuardedEdit>,
    /// The bag node that must be unchanged since a revision. `None`: the edits have the conditions.
    unchanged: Option<(Path<'static>, Revision)>,
    /// The line for the log, once the write is applied. `None`: it needs none.
    warning: Option<String>,
}

impl Chore {
    pub(crate) fn with_warning(self, warning: Option<String>) -> Self {
        Self { warning, ..self }
    }

    /// Writes it for the program.
    pub(crate) async fn write(self, process: &Process, shard: &Shard) -> Result<(), ClusterError> {
        self.write_for(None, process, shard).await
    }

    async fn write_for(
        self,
        reason: Option<&str>,
        process: &Process,
        shard: &Shard,
    ) -> Result<(), ClusterError> {
        let mut write = shard.store.transaction(self.edits);
        if let Some(reason) = reason {
            write = write.reason(reason);
        }
        if let Some((path, revision)) = self.unchanged {
            write = write.guard(path, revision);
        }
        write.await?;
        if let Some(warning) = self.warning {
            process.warn(&warning);
        }
        Ok(())
    }
}

impl From<Vec<GuardedEdit>> for Chore {
    fn from(edits: Vec<GuardedEdit>) -> Self {
        Self {
            edits,
            unchanged: None,
            warning: None,
        }
    }
}

/// Makes the writes, and gives up the rest when one reaches no leader. The next round finds what is left.
pub(crate) async fn do_all(process: &Process, shard: &Shard, chores: Vec<Chore>) {
    let writes = futures_util::stream::iter(chores)
        .map(|chore| chore.write_for(Some("housekeeping"), process, shard));
    let mut results = writes.buffer_unordered(WRITES_IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        match result {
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
        process.show_problems(ProblemKind::JobsDead, dead::problems(&tree));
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

/// The taken jobs, the newest first. Each returns to the front, so they keep their order.
pub(crate) fn taken_jobs(tree: &Snapshot) -> impl Iterator<Item = BagNode<'_>> {
    let bags = children(tree, QUEUES).filter_map(|queue| queue.child(TAKEN));
    bags.flat_map(|bag| {
        (0..bag.len())
            .rev()
            .filter_map(move |index| bag.child_at(index.try_into().ok()?))
    })
}

pub(crate) fn children<'a>(
    tree: &'a Snapshot,
    bag: &str,
) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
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
        let chores = paths
            .map(|path| Chore {
                edits: vec![Edit::Remove { path: path.clone() }.into()],
                unchanged: Some((path, revision)),
                warning: None,
            })
            .collect();
        drop(tree);
        do_all(process, shard, chores).await;
    }
}
