//! Rejoining after a replica was cut off: its successor fetches a peer's state, and then imports the old replica's
//! missing writes.
//!
//! Progress is not logged. After a crash, the driver supplies the old replicas again.

use dhlrs_store_core::durable::draft::{Draft, DraftId};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;

use crate::drafts::returned::arrived_drafts;
use crate::membership::Standing;
use crate::old_replica::{Differences, OldReplica};
use crate::parts::drafts::DraftSet;
use crate::parts::feeds::Feeds;
use crate::reapplication::{PART_BYTES, parts_of, write_drafts};
use crate::recorder::Recorder;
use crate::replica::Replica;
use crate::replica::merging::Incoming;

/// The minimum interval in ms between two searches for drafts whose changes peers have already delivered. Each draft
/// lengthens the interval by 1 ms.
const SEARCH_MS_MIN: u64 = 200;

#[derive(Debug, Default)]
pub(crate) struct Rejoin {
    /// The old replicas that were not compared yet, the oldest first. `None`: the driver has not supplied any old
    /// replicas.
    pub(crate) old_replicas: Option<Vec<OldReplica>>,
    /// The revision at the last search for drafts whose changes peers have already delivered.
    searched_revision: u64,
    /// Monotonic time in ms before which there is no further search.
    search_ms: u64,
}

impl Rejoin {
    pub(crate) fn follow(&mut self, recorder: &mut Recorder<'_, '_>, out: &mut Outputs) {
        self.compare_old_replica(recorder, out);
        let search_ms = self.next_search_ms(&recorder.replica.drafts, recorder.cx.state);
        if search_ms.is_some_and(|at| at <= recorder.now.monotonic_ms) {
            self.drop_arrived(recorder);
        }
    }

    pub(crate) fn wake_ms(&self, replica: &Replica, state: &State) -> Option<u64> {
        self.is_comparison_due(replica, state)
            .then_some(0)
            .or(self.next_search_ms(&replica.drafts, state))
    }

    /// Drops an old replica's drafts once peers have delivered the same changes. The drop is logged, because a later
    /// write may overwrite those changes and so hide that they arrived.
    pub(crate) fn drop_arrived(&mut self, recorder: &mut Recorder<'_, '_>) {
        // Withdrawn events are needed to recognise their copies until they are processed.
        let arrived = arrived_drafts(recorder.replica, recorder.merges.has_withdrawn);
        for ids in arrived.chunks(PART_BYTES / size_of::<DraftId>()) {
            let replica = &mut *recorder.replica;
            replica.drafts.forget(&replica.reducer, ids);
            recorder.log_part(Merged::DraftsArrived(ids.to_vec()));
        }
        self.searched_revision = recorder.cx.state.head.revision;
        self.search_ms =
            recorder.now.monotonic_ms + SEARCH_MS_MIN + recorder.replica.drafts.len() as u64;
    }

    fn next_search_ms(&self, drafts: &DraftSet, state: &State) -> Option<u64> {
        let has_changed = self.searched_revision != state.head.revision;
        (has_changed && !drafts.is_empty() && !self.is_pending()).then_some(self.search_ms)
    }

    /// Whether an old replica waits for its comparison.
    pub(crate) fn is_pending(&self) -> bool {
        self.next_old_replica().is_some()
    }

    /// Whether an old replica is ready for comparison: this replica must have all events of a peer and, if it expects a
    /// grant, that grant.
    fn is_comparison_due(&self, replica: &Replica, state: &State) -> bool {
        let (true, Feeds::Gossiping(anti_entropy)) = (self.is_pending(), &replica.feeds) else {
            return false;
        };
        let log = anti_entropy.feeds().control();
        let is_decided = matches!(
            replica.membership().standing(),
            None | Some(Standing::Writes(_) | Standing::Revoked)
        );
        (is_decided || state.is_read_only)
            && anti_entropy.has_all_of_a_peer()
            && log.is_none_or(|log| log.number() == replica.reducer.control_number())
            && !state.commit_groups.is_full()
    }

    /// Compares the next old replica. If the differences exceed the commit group, a later call finds the rest.
    fn compare_old_replica(&mut self, recorder: &mut Recorder<'_, '_>, out: &mut Outputs) {
        let due = self.next_old_replica();
        let Some(old) = due.filter(|_| self.is_comparison_due(recorder.replica, recorder.cx.state))
        else {
            return;
        };
        let Differences { again, drafts } = old.compare(recorder.replica);
        let mut written = 0;
        for (list, is_safe) in [(again, !recorder.cx.state.is_read_only), (drafts, false)] {
            for mut part in parts_of(list) {
                if recorder.cx.state.commit_groups.is_full() {
                    return;
                }
                if is_safe {
                    written += reapply_part(recorder, &mut part);
                }
                keep_returned(recorder, part);
            }
        }
        self.old_replicas.as_mut().and_then(Vec::pop);
        self.drop_arrived(recorder);
        out.push(Output::Warning(format!(
            "the old replica was compared with the new one. Writes reapplied: {written}; drafts, which `dhlrs drafts \
             list` shows: {}",
            recorder.replica.drafts.write_count()
        )));
    }

    /// Returns the next old replica to compare. The newest is compared first, so that an older replica cannot turn the
    /// newest replica's writes into drafts.
    fn next_old_replica(&self) -> Option<&OldReplica> {
        self.old_replicas.as_ref()?.last()
    }
}

/// Reapplies the transactions in `part`, and returns how many succeeded. Refused transactions, such as those
/// outside the new grant, stay in `part`.
fn reapply_part(recorder: &mut Recorder<'_, '_>, part: &mut Vec<(DraftId, Draft)>) -> usize {
    let caller = Caller::own(recorder.cx.state.config.node.clone());
    let count = part.len();
    let mut is_written = |drafts| write_drafts(recorder, &caller, drafts).is_ok();
    match is_written(part.clone()) {
        true => part.clear(),
        false => part.retain(|one| !is_written(vec![one.clone()])),
    }
    count - part.len()
}

fn keep_returned(recorder: &mut Recorder<'_, '_>, drafts: Vec<(DraftId, Draft)>) {
    let pending = &mut recorder.replica.drafts.pending;
    pending.extend(drafts.iter().cloned());
    let parts = drafts.into_iter().map(|(id, draft)| Merged::Draft {
        id,
        draft: Box::new(draft),
    });
    recorder.merge(parts.collect(), Incoming::default());
}
