//! The deadlines of bag nodes. They are stored outside the tree, so that a copy of a bag node has no deadline, and a renewal
//! is not a change.
//!
//! A deadline is converted to monotonic time when this process learns of it, so later clock jumps do not move it. The
//! stored wall-clock time (its *date*) is used at the next start, and is corrected when it no longer matches the
//! monotonic time.
//!
//! No member of a cluster knows whose clock is right, and a late removal does less harm than an early one. So a leader only
//! moves dates later.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound::{self, Excluded, Unbounded};

use dhlrs_bag::{NodeId, Tree};
use dhlrs_clock::Time;

use crate::durable::deadline::{Deadline, DeadlineChange, correction_header, split_header};
use crate::state::schedule::Schedule;

/// Grace period in ms after a start or a change of leader. No lock or held entry from before expires during it, so that its
/// holder can renew it.
const GRACE_MS: u64 = 10_000;
/// Minimum shift in ms between the wall clock and the monotonic clock that is treated as a jump.
pub const JUMP_MS_MIN: u64 = 2_000;
/// The error in ms up to which a stored expiry time is not corrected.
const DATE_ERROR_MS_MAX: u64 = 1_000;

/// The monotonic time in ms at which a deadline is due, and the deadline.
pub type Entry = (u64, Deadline);

/// The way in which a process turns a logged deadline into a monotonic time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Counting {
    /// Use the stored expiry time. This applies when the process reads its own log.
    #[default]
    Date,
    /// Used when a cluster member starts. The stored expiry time may come from another member's clock, so a lock or a
    /// kept entry gets its full TTL.
    DateUnlessHeld,
    /// Use the full TTL. This applies while the process is running, when the deadline is new.
    TimeToLive,
}

/// The removal of the *overdue* bag nodes: those that expired before a start or a change of leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sweep {
    #[default]
    Done,
    /// Head has bag nodes that had expired at this time, so neither reads nor writes are served.
    Removing(Time),
    /// The published tree has overdue bag nodes until it reaches this revision, so reads are not served.
    Committing(u64),
}

#[derive(Debug, Default)]
pub struct Deadlines {
    pub sweep: Sweep,
    pub counting: Counting,
    schedule: Schedule<Deadline>,
    /// The time of the input that is being handled.
    pub now: Time,
    /// The wall clock minus the monotonic clock in ms, as of the start or the last jump.
    clock_offset_ms: i64,
    /// The size in ms of a clock jump that was not reported yet. Positive: forwards.
    pub unreported_jump_ms: Option<i64>,
    /// The position at which the check of the stored expiry times continues. `None`: no check is under way.
    unchecked: Option<Bound<NodeId>>,
    /// The [adopted](Self::adopt) deadlines that the check has yet to log.
    unlogged: BTreeSet<NodeId>,
    /// Whether the store has ever had a deadline.
    pub was_used: bool,
    /// The time at which this process began to validate writes.
    judges_since: Time,
    /// The entries that pending commit groups have replaced, oldest first. Each is paired with the sequence number of
    /// its commit group.
    replaced: VecDeque<(u64, NodeId, Option<Entry>)>,
}

impl Deadlines {
    pub fn memory_bytes(&self) -> u64 {
        self.schedule.memory_bytes()
    }

    pub fn get(&self, id: NodeId) -> Option<Entry> {
        self.schedule.get(id)
    }

    /// Returns the bag nodes with a deadline. Some of them may already have been removed.
    pub(crate) fn ids(&self) -> impl ExactSizeIterator<Item = NodeId> {
        self.schedule.iter().map(|(id, _)| id)
    }

    /// Like `ids`, from the first id above `after`.
    pub fn ids_after(&self, after: Option<NodeId>) -> impl Iterator<Item = NodeId> {
        let start = after.map_or(Unbounded, Excluded);
        self.schedule.entries_from(start).map(|(id, _)| id)
    }

    /// Records the time of an input. A clock jump starts a check of the stored expiry times.
    pub fn note_time(&mut self, now: Time) {
        self.now = now;
        let offset_ms = now.wall_ms.wrapping_sub(now.monotonic_ms).cast_signed();
        let jump_ms = offset_ms.saturating_sub(self.clock_offset_ms);
        if self.ids().len() == 0 {
            self.clock_offset_ms = offset_ms;
        } else if jump_ms.unsigned_abs() >= JUMP_MS_MIN {
            self.clock_offset_ms = offset_ms;
            self.unreported_jump_ms = Some(jump_ms);
            self.begin_date_check();
            self.recount_guesses();
        }
    }

    /// A machine without a clock battery starts in the past, and learns the time later.
    fn recount_guesses(&mut self) {
        let guesses = self.schedule.entries_from(Unbounded);
        let guesses = guesses.filter(|(_, (_, deadline))| deadline.is_guessed);
        for (id, (guessed_ms, deadline)) in Vec::from_iter(guesses) {
            let (due_ms, deadline) = self.entry_by_date(deadline);
            self.schedule
                .set(id, Some((due_ms.min(guessed_ms), deadline)));
        }
    }

    /// Applies a record from commit group `commit_group`. `commit_group` is 0 if the record is already durable.
    pub fn apply(&mut self, tree: &Tree, record: Vec<DeadlineChange>, commit_group: u64) {
        let (corrected_at_ms, changes) = split_header(&record);
        for &(id, deadline) in changes {
            match corrected_at_ms.zip(deadline) {
                Some((wall_ms, deadline)) if self.counting == Counting::TimeToLive => {
                    let due_ms = self.now.plus_ms(deadline.left_ms(wall_ms)).monotonic_ms;
                    let known_ms = self.get(id).map_or(0, |(known_ms, _)| known_ms);
                    self.put(id, Some((due_ms.max(known_ms), deadline)), commit_group);
                }
                _ => self.set(id, deadline, commit_group),
            }
            for stale in self.schedule.stale(tree) {
                self.set(stale, None, commit_group);
            }
        }
    }

    pub fn set(&mut self, id: NodeId, deadline: Option<Deadline>, commit_group: u64) {
        self.put(
            id,
            deadline.map(|deadline| self.entry_of(deadline)),
            commit_group,
        );
    }

    /// Sets a deadline that the log lacks. The check of the stored expiry times logs it.
    pub fn adopt(&mut self, id: NodeId, deadline: Deadline) {
        self.set(id, Some(deadline), 0);
        self.unlogged.insert(id);
    }

    /// Converts the deadlines of an installed image as `former` would. Deadlines that `former` also has keep their
    /// monotonic time.
    pub fn continue_from(&mut self, former: &Self) {
        self.counting = former.counting;
        for (id, deadline) in Vec::from_iter(self.schedule.iter()) {
            let known = former.get(id).filter(|(_, known)| {
                (known.wall_ms, known.ttl) == (deadline.wall_ms, deadline.ttl)
            });
            self.put(id, known.or(Some(self.entry_of(deadline))), 0);
        }
    }

    fn entry_of(&self, deadline: Deadline) -> Entry {
        match self.counting {
            Counting::Date => self.entry_by_date(deadline),
            Counting::DateUnlessHeld if !deadline.ttl.is_held => self.entry_by_date(deadline),
            _ => (self.now.plus_ms(deadline.ttl.ms).monotonic_ms, deadline),
        }
    }

    fn entry_by_date(&self, mut deadline: Deadline) -> Entry {
        let written_ms = deadline.wall_ms.saturating_sub(deadline.ttl.ms);
        // A holder relies on the full TTL, whatever the clock does.
        deadline.is_guessed =
            !deadline.ttl.is_held && written_ms.saturating_sub(self.now.wall_ms) >= JUMP_MS_MIN;
        let left_ms = deadline.left_ms(self.now.wall_ms);
        (self.now.plus_ms(left_ms).monotonic_ms, deadline)
    }

    fn put(&mut self, id: NodeId, entry: Option<Entry>, commit_group: u64) {
        let former = self.schedule.set(id, entry);
        self.was_used = true;
        if commit_group > 0 {
            self.replaced.push_back((commit_group, id, former));
        }
    }

    pub const fn begin_grace(&mut self, now: Time) {
        self.judges_since = now;
        self.counting = Counting::TimeToLive;
        self.unreported_jump_ms = None;
    }

    pub const fn begin_date_check(&mut self) {
        self.unchecked = Some(Unbounded);
    }

    /// Checks up to `count` more stored expiry times, and returns the record that corrects them. `None`: none of them
    /// is wrong.
    pub fn correct_dates(
        &mut self,
        count: usize,
        only_to_later: bool,
    ) -> Option<Vec<DeadlineChange>> {
        let checked = Vec::from_iter(self.schedule.entries_from(self.unchecked?).take(count));
        self.unchecked = checked.get(count - 1).map(|(id, _)| Excluded(*id));
        let corrections = checked.into_iter().filter_map(|(id, (due_ms, deadline))| {
            let is_unlogged = self.unlogged.remove(&id);
            let left_ms = due_ms.checked_sub(self.now.monotonic_ms)?;
            let wall_ms = self.now.plus_ms(left_ms).wall_ms;
            let is_wrong =
                wall_ms.abs_diff(deadline.wall_ms) > DATE_ERROR_MS_MAX && !deadline.is_guessed;
            (is_unlogged || is_wrong && (wall_ms > deadline.wall_ms || !only_to_later)).then_some((
                id,
                Some(Deadline {
                    wall_ms,
                    ..deadline
                }),
            ))
        });
        let mut corrections = corrections.peekable();
        corrections.peek()?;
        let header = correction_header(self.now.wall_ms);
        Some(header.into_iter().chain(corrections).collect())
    }

    /// Removes and returns up to `count` due entries, whose bag nodes will be removed in commit group `commit_group`. A held
    /// entry gets the grace period if `has_grace`.
    pub fn take_due(
        &mut self,
        count: usize,
        commit_group: u64,
        has_grace: impl Fn(NodeId) -> bool,
    ) -> Vec<(NodeId, Deadline)> {
        let (now_ms, since_ms) = (self.now.monotonic_ms, self.judges_since.monotonic_ms);
        let ids = Vec::from_iter(self.schedule.due(now_ms).take(count));
        let due = ids.into_iter().filter_map(|id| {
            let (due_ms, deadline) = self.get(id)?;
            if deadline.ttl.is_held
                && now_ms < since_ms + GRACE_MS
                && due_ms <= since_ms.saturating_add(deadline.ttl.ms)
                && has_grace(id)
            {
                self.schedule.set(id, Some((since_ms + GRACE_MS, deadline)));
                return None;
            }
            self.set(id, None, commit_group);
            Some((id, deadline))
        });
        due.collect()
    }

    /// Whether [`take_due`](Self::take_due) has yet to take an entry that was due at this time.
    pub fn has_due(&self, time: Time) -> bool {
        self.schedule.due(time.monotonic_ms).next().is_some()
    }

    /// Returns the monotonic time in ms of the next removal or check of stored expiry times. `None`: there is no
    /// deadline.
    pub fn next_due_ms(&self) -> Option<u64> {
        let first_ms = self.schedule.first_ms()?;
        Some(self.unchecked.map_or(first_ms, |_| self.now.monotonic_ms))
    }

    pub fn note_released(&mut self, commit_group: u64) {
        while self
            .replaced
            .pop_front_if(|(validated, ..)| *validated <= commit_group)
            .is_some()
        {}
    }

    /// Rolls back the pending commit groups.
    pub fn take_back(&mut self) {
        while let Some((_, id, former)) = self.replaced.pop_back() {
            self.schedule.set(id, former);
        }
    }

    /// Returns the deadlines of head, for a checkpoint.
    pub fn image(&self) -> Option<Vec<(NodeId, Deadline)>> {
        self.was_used.then(|| self.schedule.iter().collect())
    }

    /// Returns the deadlines without the pending commit groups.
    pub fn released_image(&self) -> Option<Vec<(NodeId, Deadline)>> {
        let former: BTreeMap<_, _> = self
            .replaced
            .iter()
            .rev()
            .map(|(_, id, former)| (*id, *former))
            .collect();
        let mut image = self.image()?;
        image.retain(|(id, _)| !former.contains_key(id));
        image.extend(
            former
                .into_iter()
                .filter_map(|(id, former)| Some((id, former?.1))),
        );
        Some(image)
    }
}
