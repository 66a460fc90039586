//! Builds batches of records from revisions, on a separate thread, while the previous batch is sent
//! to the broker.

use std::collections::{BTreeMap, HashSet};

use dhlrs_bag::SubscriberId;
use dhlrs_store::{PendingRevision, Recorded};
use dhlrs_transport::Record;
use dhlrs_wire::{CAUSE_MAX, Incarnation, Revision};

use crate::event::{self, Event};

/// The maximum number of records per append.
const BATCH_RECORDS_MAX: usize = 4_096;
/// The maximum total size of the bodies in a batch. A single record may exceed this limit.
const BATCH_BYTES_MAX: usize = 2 << 20;

/// For each former incarnation of the store, the revision and number of its last record in the topic. The backlog of a
/// restored backup may have reached the topic long ago.
pub(crate) type FormerEnds = BTreeMap<Incarnation, (u64, u64)>;

/// Builds the records of one connection.
pub(crate) struct Maker {
    pub(crate) recorded: Recorded,
    /// The CloudEvents `source` of the records.
    pub(crate) source: String,
    pub(crate) subscriber: SubscriberId,
    pub(crate) body_bytes_max: usize,
    /// The revision and number of each record that is already in the topic, but is not covered by the cursor.
    pub(crate) there: HashSet<(u64, u64)>,
    pub(crate) former: FormerEnds,
}

/// Records that are appended together.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) records: Vec<Record>,
    bytes: usize,
    /// The position after this batch: the last complete revision, and the number of records of the next revision.
    pub(crate) upto: (u64, u64),
}

impl Maker {
    /// Passes the records after the position `from` to `give`, in batches, until `give` returns `false`.
    pub(crate) fn make(
        &mut self,
        revisions: &[PendingRevision],
        from: (u64, u64),
        mut give: impl FnMut(Batch) -> bool,
    ) {
        let mut batch = Batch::default();
        let (mut upto, mut records_of_next) = from;
        for pending in revisions {
            let payload = pending.payload(&self.recorded).unwrap_or_else(|error| {
                let (source, revision) = (&self.source, pending.number());
                tracing::error!(%source, revision, %error, "a change in the backlog cannot be decoded, so the topic lacks it");
                None
            });
            let Some(payload) = payload else {
                upto = pending.number();
                continue;
            };
            let mut cause = payload.cause;
            cause.push(self.subscriber);
            let revision = Revision {
                incarnation: payload.incarnation,
                number: pending.number(),
            };
            let event = Event::new(
                &self.source,
                revision,
                pending.wall_ms(),
                payload.reason,
                &cause,
            );
            let mut nodes = payload.nodes.into_iter().zip(0_u64..).peekable();
            // As with triggers, a change that has passed through too many subscribers is not propagated further.
            while cause.len() <= CAUSE_MAX
                && let Some(((key, body), number)) = nodes.next()
            {
                let id = (revision.number, number);
                let is_former = self
                    .former
                    .get(&revision.incarnation)
                    .is_some_and(|last| id <= *last);
                if number < records_of_next || is_former || self.there.remove(&id) {
                    continue;
                }
                let more = nodes.peek().is_some();
                let body = body.map(|body| event::body_within(body, self.body_bytes_max));
                batch.push(event.record((key, body), &number.to_string(), more));
                if batch.is_full() {
                    batch.upto = (revision.number.saturating_sub(1), number + 1);
                    if !give(std::mem::take(&mut batch)) {
                        return;
                    }
                }
            }
            (upto, records_of_next) = (revision.number, 0);
        }
        batch.upto = (upto, 0);
        give(batch);
    }
}

impl Batch {
    pub(crate) fn push(&mut self, record: Record) {
        self.bytes += record.body.as_ref().map_or(0, |body| body.len());
        self.records.push(record);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.records.len() >= BATCH_RECORDS_MAX || self.bytes >= BATCH_BYTES_MAX
    }
}
