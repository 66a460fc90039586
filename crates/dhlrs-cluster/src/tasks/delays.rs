//! Moves delayed jobs to `ready` when they are due.
//!
//! Jobs join `delayed` at its end. So an index by time follows the bag by reading its end, and waiting jobs cost no time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{BagNode, Label, Position, Timestamp, Value};
use tokio::time::sleep;

use crate::clock::timestamp_in;
use crate::error::ClusterError;
use crate::layout::jobs::{DELAYED, DUE, READY, moving, new_place};
use crate::layout::{QUEUES, children, is_random_label};
use crate::process::Process;
use crate::process::chore::{Chore, do_all};

const ROUND_TIME: Duration = Duration::from_millis(100);
/// The most jobs of one queue that a round moves.
const ROUND_JOBS_MAX: usize = 4_096;
const NEVER: Timestamp = Timestamp::from_ns(i64::MAX);

/// The children of one bag `delayed`, in the order in which they are due.
#[derive(Debug, Default)]
struct Schedule(BTreeSet<(Timestamp, Label)>);

impl Schedule {
    /// Returns the number of jobs that it has added.
    fn follow(&mut self, bag: BagNode<'_>, now: Timestamp) -> usize {
        let is_gone = |entry: &&(Timestamp, Label)| {
            bag.child(entry.1.as_str())
                .is_none_or(|job| entry_of(job) != **entry)
        };
        for entry in self.due(now).filter(is_gone).cloned().collect::<Vec<_>>() {
            self.0.remove(&entry);
        }
        let newest_first = (0..bag.len())
            .rev()
            .filter_map(|index| bag.child_at(index.try_into().ok()?));
        let added = newest_first
            .take_while(|job| self.0.insert(entry_of(*job)))
            .count();
        if self.0.len() as u64 == bag.len() {
            return added;
        }
        // Somebody has edited the bag by hand.
        self.0 = bag.children().map(entry_of).collect();
        self.0.len()
    }

    fn due(&self, now: Timestamp) -> impl Iterator<Item = &(Timestamp, Label)> {
        self.0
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
    Ok(moving(job.path(), to, Position::Last, [(DUE, Value::Null)])?.into())
}

pub(crate) async fn wake_delayed(process: Arc<Process>) {
    let mut schedules: BTreeMap<Label, Schedule> = BTreeMap::new();
    loop {
        sleep(ROUND_TIME).await;
        let (status, mut before) = (process.member().status(), std::mem::take(&mut schedules));
        // A leader of the release a7a8b6a knows no delays, so all later members stand in for it.
        if !status.leads && !status.has_old_leader {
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
    }
}
