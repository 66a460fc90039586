//! Rejoining after a replica was cut off: its successor fetches a peer's state, and then imports the old replica's
//! missing writes.
//!
//! Progress is not logged. After a crash, the driver supplies the old replicas again.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;

use crate::control::membership::Standing;
use crate::drafts::reapplication::PART_BYTES;
use crate::merging::Incoming;
use crate::old_copy::{Differences, OldCopy};
use crate::replica::Feeds;
use crate::replicated::{ReplicaContext, Replicated};

/// The minimum interval in ms between two searches for drafts whose changes peers have already delivered. Each draft
/// lengthens the interval by 1 ms.
const SEARCH_MS_MIN: u64 = 200;

#[derive(Debug, Default)]
pub struct Returning {
    /// The old replicas that were not compared yet, the oldest first. `None`: the driver has not supplied any old
    /// replicas.
    pub old_copies: Option<Vec<OldCopy>>,
    /// The revision at the last search for drafts whose changes peers have already delivered.
    searched_revision: u64,
    /// Monotonic time in ms before which there is no further search.
    search_ms: u64,
}

impl Replicated {
    pub(crate) fn follow_return(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) {
        self.compare_old_copy(cx, now, out);
        if self
            .next_search_ms(cx.state)
            .is_some_and(|at| at <= now.monotonic_ms)
        {
            self.drop_arrived(cx, now);
        }
    }

    pub(crate) fn return_wake_ms(&self, state: &State) -> Option<u64> {
        self.is_comparison_due(state)
            .then_some(0)
            .or(self.next_search_ms(state))
    }

    /// Drops an old replica's drafts once peers have delivered the same changes. The drop is logged, because a later
    /// write may overwrite those changes and so hide that they arrived.
    pub(crate) fn drop_arrived(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        for ids in self
            .replica
            .arrived_drafts()
            .chunks(PART_BYTES / size_of::<DraftId>())
        {
            self.replica.forget_drafts(ids.iter().copied());
            self.merge_alone(cx, now, Merged::DraftsArrived(ids.to_vec()));
        }
        self.returning.searched_revision = cx.state.head.revision;
        self.returning.search_ms =
            now.monotonic_ms + SEARCH_MS_MIN + self.replica.drafts.len() as u64;
    }

    fn next_search_ms(&self, state: &State) -> Option<u64> {
        let has_changed = self.returning.searched_revision != state.head.revision;
        (has_changed && !self.replica.drafts.is_empty() && !self.is_returning())
            .then_some(self.returning.search_ms)
    }

    /// Whether an old replica waits for its comparison.
    pub(crate) fn is_returning(&self) -> bool {
        self.next_old_copy().is_some()
    }

    /// Whether an old replica is ready for comparison: this replica must have all events of a peer and, if it expects a
    /// grant, that grant.
    fn is_comparison_due(&self, state: &State) -> bool {
        let replica = &self.replica;
        let (true, Feeds::Gossiping(machine)) = (self.is_returning(), &replica.feeds) else {
            return false;
        };
        let log = machine.feeds().control();
        let is_decided = matches!(
            replica.standing(),
            None | Some(Standing::Writes(_) | Standing::Revoked)
        );
        (is_decided || state.is_read_only)
            && machine.has_all_of_a_peer()
            && log.is_none_or(|log| log.number() == replica.reducer.control_number())
            && !state.tickets.is_full()
    }

    /// Compares the next old replica. If the differences exceed the commit group, a later call finds the rest.
    fn compare_old_copy(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let due = self.next_old_copy();
        let Some(old) = due.filter(|_| self.is_comparison_due(cx.state)) else {
            return;
        };
        let Differences { again, drafts } = old.compare(&self.replica);
        let mut written = 0;
        for (list, is_safe) in [(again, !cx.state.is_read_only), (drafts, false)] {
            for mut part in parts_of(list) {
                if cx.state.tickets.is_full() {
                    return;
                }
                if is_safe {
                    written += self.write_again(cx, now, &mut part);
                }
                self.keep_returned(cx, now, part);
            }
        }
        self.returning.old_copies.as_mut().and_then(Vec::pop);
        self.drop_arrived(cx, now);
        out.push(Output::Warning(format!(
            "the old replica was compared with the new one. Writes reapplied: {written}; drafts, which `dhlrs drafts \
             list` shows: {}",
            self.replica.drafts.values().map(Draft::count).sum::<u64>()
        )));
    }

    /// Returns the next old replica to compare. The newest is compared first, so that an older replica cannot turn the
    /// newest replica's writes into drafts.
    fn next_old_copy(&self) -> Option<&OldCopy> {
        self.returning.old_copies.as_ref()?.last()
    }

    /// Reapplies the transactions in `part`, and returns how many succeeded. Refused transactions, such as those
    /// outside the new grant, stay in `part`.
    fn write_again(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        part: &mut Vec<(DraftId, Draft)>,
    ) -> usize {
        let caller = Caller::own(cx.state.config.node.clone());
        let count = part.len();
        let mut is_written = |drafts| self.write_drafts(cx, now, &caller, drafts).is_ok();
        match is_written(part.clone()) {
            true => part.clear(),
            false => part.retain(|one| !is_written(vec![one.clone()])),
        }
        count - part.len()
    }

    fn keep_returned(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        drafts: Vec<(DraftId, Draft)>,
    ) {
        self.replica.drafts.extend(drafts.iter().cloned());
        let parts = drafts.into_iter().map(|(id, draft)| Merged::Draft {
            id,
            draft: Box::new(draft),
        });
        self.merge(cx, now, parts.collect(), Incoming::default());
    }
}

/// Splits drafts into groups that each fit a record.
fn parts_of(drafts: Vec<(DraftId, Draft)>) -> impl Iterator<Item = Vec<(DraftId, Draft)>> {
    let mut drafts = drafts.into_iter().peekable();
    std::iter::from_fn(move || {
        let (mut part, mut bytes) = (Vec::new(), 0);
        while let Some((id, draft)) = drafts.next_if(|_| bytes < PART_BYTES) {
            bytes += draft.encoded().len();
            part.push((id, draft));
        }
        (!part.is_empty()).then_some(part)
    })
}
