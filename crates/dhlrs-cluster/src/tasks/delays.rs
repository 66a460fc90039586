//! Moves delayed jobs to `ready` when they are due.
//!
//! Jobs are appended to `delayed`. Updating the index of due times therefore reads only the end of that bag, and
//! waiting jobs cost no CPU time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{BagNode, Label, Position, Timestamp, Value};
use tokio::time::sleep;

use crate::clock::timestamp_in;
use crate::error::ClusterError;
use crate::layout::jobs::{DELAYED, DUE, READY, READY_SINCE, new_place, relocating};
use crate::layout::{QUEUES, children, is_random_label};
use crate::process::Process;
use crate::process::cleanup::{Chore, do_all};

const ROUND_TIME: Duration = Duration::from_millis(100);
/// The maximum number of jobs moved per queue and round.
const ROUND_JOBS_MAX: usize = 4_096;
/// After a cancellation, the bag is reread after a delay. The delay in rounds is the number of jobs in the bag divided
/// by this value.
const REREAD_JOBS_PER_ROUND: u64 = 1_000;
const NEVER: Timestamp = Timestamp::from_ns(i64::MAX);

/// The children of one bag `delayed`, in the order in which they are due.
#[derive(Debug, Default)]
struct Schedule {
    entries: BTreeSet<(Timestamp, Label)>,
    /// The number of rounds since a job left the bag before it was due. 0: no job has left early.
    outdated_rounds: u64,
}

impl Schedule {
    /// Updates the schedule from the bag. Returns the number of jobs added.
    fn follow(&mut self, bag: BagNode<'_>, now: Timestamp) -> usize {
        let is_gone = |entry: &&(Timestamp, Label)| {
            bag.child(entry.1.as_str())
                .is_none_or(|job| entry_of(job) != **entry)
        };
        for entry in self.due(now).filter(is_gone).cloned().collect::<Vec<_>>() {
            self.entries.remove(&entry);
        }
        let newest_first = (0..bag.len())
            .rev()
            .filter_map(|index| bag.child_at(index.try_into().ok()?));
        let added = newest_first
            .take_while(|job| self.entries.insert(entry_of(*job)))
            .count();
        let known = self.entries.len() as u64;
        // A cancelled job leaves a stale entry in this index. The stale entry inflates the count, and so can hide a job
        // that was inserted by hand.
        self.outdated_rounds += u64::from(self.outdated_rounds > 0 || known > bag.len());
        if known >= bag.len() && self.outdated_rounds * REREAD_JOBS_PER_ROUND <= bag.len() {
            return added;
        }
        self.outdated_rounds = 0;
        self.entries = bag.children().map(entry_of).collect();
        self.entries.len()
    }

    fn due(&self, now: Timestamp) -> impl Iterator<Item = &(Timestamp, Label)> {
        self.entries
            .iter()
            .take_while(move |(due, _)| *due <= now)
            .take(ROUND_JOBS_MAX)
    }
}

/// Other data in the bag is never due.
fn entry_of(job: BagNode<'_>) -> (Timestamp, Label) {
    match job.attribute(DUE) {
        Some(Value::Timestamp(due)) if is_random_label(job.label().as_str()) => {
            (*due, job.label().clone())
        }
        _ => (NEVER, job.label().clone()),
    }
}

fn waking(job: BagNode<'_>) -> Result<Chore, ClusterError> {
    let to = new_place(&job.path(), READY)?;
    let due = job.attribute(DUE).cloned().unwrap_or_default();
    let notes = [(DUE, Value::Null), (READY_SINCE, due)];
    Ok(relocating(job, to, Position::Last, notes)?.into())
}

pub(crate) async fn wake_delayed(process: Arc<Process>) {
    let mut schedules: BTreeMap<Label, Schedule> = BTreeMap::new();
    loop {
        sleep(ROUND_TIME).await;
        let (status, mut before) = (process.member().status(), std::mem::take(&mut schedules));
        if !status.leads {
            continue;
        }
        let Ok((tree, _)) = process.first.copy() else {
            return;
        };
        let (now, mut chores) = (timestamp_in(Duration::ZERO), Vec::new());
        for queue in children(&tree, QUEUES) {
            if let Some(bag) = queue.child(DELAYED).filter(|bag| !bag.is_empty()) {
                let mut schedule = before.remove(queue.label()).unwrap_or_default();
                schedule.follow(bag, now);
                chores.extend(
                    schedule
                        .due(now)
                        .filter_map(|(_, label)| waking(bag.child(label.as_str())?).ok()),
                );
                schedules.insert(queue.label().clone(), schedule);
            }
        }
        drop(tree);
        do_all(&process, &process.first, chores).await;
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::Bag;

    use super::*;

    #[test]
    fn a_round_reads_only_new_jobs_unless_the_bag_was_edited_by_hand() {
        let (mut bag, mut schedule, now) = (Bag::new(), Schedule::default(), Timestamp::from_ns(1));
        let delay = |bag: &mut Bag, n: i64| {
            bag.set(
                &format!("{n:016x}?due"),
                Value::Timestamp(Timestamp::from_ns(n)),
            )
            .unwrap()
        };
        (2..1_002).for_each(|n| delay(&mut bag, n));
        assert_eq!(
            [(); 2].map(|()| schedule.follow(bag.root(), now)),
            [1_000, 0]
        );
        delay(&mut bag, 1);
        assert_eq!(
            (schedule.follow(bag.root(), now), schedule.due(now).count()),
            (1, 1)
        );
        bag.remove("0000000000000001").unwrap();
        assert_eq!(
            (schedule.follow(bag.root(), now), schedule.due(now).count()),
            (0, 0)
        );
        bag.remove("0000000000000007").unwrap();
        assert_eq!(schedule.follow(bag.root(), now), 999);

        (2_000..4_000).for_each(|n| delay(&mut bag, n));
        assert_eq!(schedule.follow(bag.root(), now), 2_000);
        let cancel = |n: i64| {
            bag.remove(&format!("{n:016x}")).unwrap();
            schedule.follow(bag.root(), now)
        };
        assert_eq!([20, 21, 22].map(cancel), [0, 0, 2_996]);
    }
}
