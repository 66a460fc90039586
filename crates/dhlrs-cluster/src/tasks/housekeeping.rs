//! Once a second, each process scans its local replica for leftovers to clean up, so no call has to retry its own clean-up.
//! Only bag nodes that the primitives created are touched.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{BagNode, Edit, Precondition, Snapshot};
use dhlrs_wire::{Problem, ProblemKind};
use tokio::time::sleep;

use crate::layout::jobs::{DEAD, taken_jobs};
use crate::layout::locks::{is_session_claim, session_bag, session_of, tidying};
use crate::layout::{LOCKS, QUEUES, children, is_random_label, only_if};
use crate::migrate::{stale_job_ids, tagging_of_untagged};
use crate::process::Process;
use crate::process::claims::releasing;
use crate::process::cleanup::{Chore, do_all};
use crate::tasks::unhosted_actors::Unhosted;

/// The longest time between two rounds. With a short session timeout, the interval is a tenth of the session timeout.
const ROUND_TIME_MAX: Duration = Duration::from_secs(1);

pub(crate) async fn keep_house(process: Arc<Process>) {
    let process = &*process;
    let mut unhosted = Unhosted::default();
    loop {
        sleep(ROUND_TIME_MAX.min(process.session_timeout / 10)).await;
        let Ok((tree, _)) = process.first.copy() else {
            return;
        };
        let leads = process.member().status().leads;
        let mut chores = Vec::new();
        if leads {
            let locks = children(&tree, LOCKS);
            chores.extend(locks.filter_map(|lock| {
                let edit = tidying(lock).or_else(|| tagging_of_untagged(lock))?;
                Some(unless_changed(lock, edit))
            }));
            let ids = children(&tree, QUEUES).flat_map(stale_job_ids);
            chores.extend(ids.map(|id| unless_changed(id, Edit::Remove { path: id.path() })));
        }
        // Releasing a claim modifies the lock, so the release must come after the edit that tags the lock.
        chores.extend(abandoned_claims(process, &tree, leads));
        process.show_problems(ProblemKind::JobsDead, dead_job_problems(&tree));
        let problems = unhosted.problems(&tree, process.session_timeout);
        process.show_problems(ProblemKind::ActorsUnhosted, problems.into_iter());
        drop(tree);
        do_all(process, &process.first, chores).await;
    }
}

/// Returns the writes that release this process's abandoned claims on locks and jobs. The leader also releases claims
/// whose session is missing.
fn abandoned_claims(process: &Process, tree: &Snapshot, leads: bool) -> Vec<Chore> {
    let sessions = session_bag(tree);
    let claims = children(tree, LOCKS)
        .flat_map(|lock| lock.children())
        .filter(|child| is_session_claim(*child))
        .chain(taken_jobs(tree));
    let abandoned = claims.filter(|claim| {
        let label = claim.label().as_str();
        let is_missing = |session| sessions.is_some_and(|all| all.child(session).is_none());
        process.has_made(label) && process.claims.is_abandoned(*claim)
            || leads && session_of(label).is_some_and(is_missing)
    });
    abandoned
        .filter_map(|claim| releasing(process, tree, &claim.path()))
        .collect()
}

/// Edits a bag node unless it has changed.
fn unless_changed(node: BagNode<'_>, edit: Edit) -> Chore {
    vec![only_if(Precondition::OwnRevision(node.revision()), edit)].into()
}

/// Returns a problem for each queue with dead-letter jobs.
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
