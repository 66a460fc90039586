//! Reads the replicas that earlier releases have stored. The functions run when a record is replayed or a store opens, and
//! rewrite no file.
//!
//! Two fields of a replica's records contain a time that other clocks have reported. They are ignored.

use std::collections::BTreeMap;

use dhlrs_feed::{FeedId, FeedSet};
use dhlrs_store_core::durable::cursor::{ForwardCursor, ForwardId};
use dhlrs_store_core::durable::record::{Left, Merged};
use dhlrs_wire::DraftCause;

use crate::reapplication::copy_withdrawn;
use crate::recorder::Recorder;
use crate::replica::Replica;

/// Signs the events that an earlier release has left unsigned in a store with a root key.
pub(crate) fn sign_unsigned_events(recorder: &mut Recorder<'_, '_>) {
    recorder.seal();
}

/// Reapplies, in a new feed, the events that an earlier release has left unsigned in a store without a root key. No
/// other replica has these events.
pub(crate) fn reapply_unsigned_events(recorder: &mut Recorder<'_, '_>) {
    let Some((feed, signed)) = recorder.replica.own.signed_end() else {
        return;
    };
    let left = Left {
        feed,
        why: DraftCause::Restored,
        void_from: signed.seq + 1,
    };
    recorder.merge(vec![Merged::Left(left)], left.into());
    copy_withdrawn(recorder, feed, false);
}

/// Fills in the number of events that the replica has written to its feed, if the checkpoint lacks that number.
pub(crate) fn count_written_events(replica: &mut Replica) {
    if let Some(own) = &replica.own.current {
        let (feed, end) = (*own.writer.feed(), own.writer.head());
        replica.own.written.entry(feed).or_insert(end.seq);
    }
}

/// Drops a logged [`Merged::Unheard`] in a store without a root key, where only earlier releases wrote one. In such a
/// store, neighbours may have heard of every run on disk.
pub(crate) fn unheard_if_rooted(
    first: Option<(FeedId, u64)>,
    set: &FeedSet,
) -> Option<(FeedId, u64)> {
    first.filter(|_| set.control().is_some())
}

/// Whether a release without policies has merged the shares of this replica. Its log has no [`Merged::Policies`].
pub(crate) fn has_shares_without_policies(replica: &Replica) -> bool {
    replica.shares.merged_by.is_none() && replica.reducer.has_shares()
}

/// Ends the sessions of the forwards of a replica that [has shares without policies](has_shares_without_policies). That
/// release produced other messages for the last revisions, so the targets would mistake the next ones for duplicates.
pub(crate) fn end_sessions_without_policies(cursors: &mut BTreeMap<ForwardId, ForwardCursor>) {
    for cursor in cursors.values_mut() {
        cursor.session = None;
    }
}
