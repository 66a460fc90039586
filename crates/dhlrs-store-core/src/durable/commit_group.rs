//! Commit groups (`CommitGroup`): the log step of a write. Changes that are ordered together are logged and released together.
//!
//! At most one commit group is being written to disk at a time. Meanwhile, further changes collect in the next, *open* group,
//! so that many writers share one sync. A group without records, or of a store without a log, is released as soon as the
//! earlier groups are.

use std::sync::Arc;

use dhlrs_bag::{Changes, Snapshot};
use dhlrs_feed::{FeedLinkId, Run};
use dhlrs_trigger::{Inside, Lost, change_bytes};
use dhlrs_wire::{Answer, Draft, Drafts, EventRow, ReadRow, Refusal, Reply};

use crate::durable::freshness::Standing;
use crate::durable::image::Image;
use crate::durable::sync_schedule::{Durability, Unsynced};
use crate::request::RequestId;

/// The bytes of records at which a commit group is full. The last record may exceed the limit.
pub const COMMIT_GROUP_BYTES_MAX: usize = 8 << 20;
/// The estimated bytes of memory at which a commit group is full. This counts the answers and the changes for
/// subscribers that the group holds until it is on disk, and excludes its records.
pub const COMMIT_GROUP_MEMORY_BYTES_MAX: usize = 32 << 20;
/// Estimated bytes of an answer without its variable part.
const ANSWER_BYTES: usize = 256;

/// The changes of one revision, to be delivered to subscribers.
#[derive(Debug)]
pub struct Batch {
    pub changes: Arc<Changes>,
    /// The trees before and after the revision. `None`: no affected subscriber or forward needs them.
    pub trees: Option<Trees>,
    /// The nodes that were added or removed inside branches, for subscribers to those paths.
    pub inside: Inside,
    pub lost: Lost,
}

/// The tree after a revision (used by subscribers) and the tree before the revision (used by forwards).
#[derive(Clone, Debug)]
pub struct Trees {
    pub before: Option<Snapshot>,
    pub after: Snapshot,
}

#[derive(Debug, Default)]
pub struct CommitGroup {
    pub number: u64,
    pub records: Vec<Vec<u8>>,
    record_bytes: usize,
    memory_bytes: usize,
    pub answers: Vec<(RequestId, Answer)>,
    pub batches: Vec<Batch>,
    /// Messages of the replica to its neighbours.
    pub sends: Vec<(FeedLinkId, Vec<u8>)>,
    /// This replica's event batches that were signed in this commit group.
    pub signed: Vec<Run>,
    /// The completeness and freshness of the tree after this commit group. `None`: unchanged.
    pub standing: Option<Standing>,
    /// Whether the commit group is synced before it is released, even in a store that defers syncs.
    requires_sync: bool,
    /// The number of records in this commit group that are safe to lose.
    dispensable_records: usize,
    /// How this commit group reaches the disk. Decided when the group is sealed.
    pub durability: Durability,
}

impl CommitGroup {
    fn is_empty(&self) -> bool {
        self.records.is_empty()
            && self.answers.is_empty()
            && self.batches.is_empty()
            && self.sends.is_empty()
            && self.signed.is_empty()
            && self.standing.is_none()
    }
}

/// A commit group that accepts no more changes, with the resulting tree.
#[derive(Debug)]
pub struct Sealed {
    pub commit_group: CommitGroup,
    pub tree: Snapshot,
    pub revision: u64,
    /// A checkpoint of exactly this state, to be written once the commit group is on disk. `None`: none is due.
    pub image: Option<Box<Image>>,
}

/// The commit group that is being written to disk, and the open group that collects new changes.
#[derive(Debug)]
pub struct CommitGroups {
    gathering: CommitGroup,
    out: Option<Sealed>,
    released: u64,
    /// The released commit groups that await a sync. `None`: all are synced.
    pub unsynced: Option<Unsynced>,
    /// The time in ms within which a released commit group is synced. `None`: each group is synced before it is
    /// released.
    pub sync_within_ms: Option<u64>,
    /// The tree's last recorded completeness and freshness. `None`: a commit group has been abandoned since then.
    standing: Option<Standing>,
    /// Bytes of records at which a commit group is full.
    pub bytes_max: usize,
}

impl CommitGroups {
    pub(crate) fn new() -> Self {
        Self {
            gathering: CommitGroup {
                number: 1,
                ..CommitGroup::default()
            },
            out: None,
            released: 0,
            unsynced: None,
            sync_within_ms: None,
            standing: None,
            bytes_max: COMMIT_GROUP_BYTES_MAX,
        }
    }

    /// Returns the sequence number of the open commit group.
    pub fn number(&self) -> u64 {
        self.gathering.number
    }

    /// Returns the sequence number of the last commit group that was released.
    pub fn released(&self) -> u64 {
        self.released
    }

    /// Returns the highest sequence number up to which all commit groups are released and synced.
    pub fn synced(&self) -> u64 {
        self.unsynced
            .as_ref()
            .map_or(self.released, |unsynced| unsynced.after_group)
    }

    /// Makes the open commit group wait for a sync before it is released.
    pub fn require_sync(&mut self) {
        self.gathering.requires_sync = true;
    }

    /// Records that the record which was logged last needs no sync of its own.
    pub fn note_dispensable(&mut self) {
        self.gathering.dispensable_records += 1;
    }

    /// Returns the monotonic time in ms from which the next commit group also syncs the released groups. `None`: all
    /// released groups are synced, or a group is in flight.
    pub fn sync_due_ms(&self) -> Option<u64> {
        let unsynced = self.unsynced.as_ref().filter(|_| self.out.is_none())?;
        match self.gathering.requires_sync {
            true => Some(0),
            false => Some(unsynced.due_ms(self.sync_within_ms?)),
        }
    }

    pub fn note_released(&mut self, number: u64) {
        self.released = number;
    }

    pub fn log(&mut self, record: Vec<u8>) {
        self.gathering.record_bytes += record.len();
        self.gathering.records.push(record);
    }

    /// Whether everything that was logged is on disk.
    pub fn is_idle(&self) -> bool {
        self.out.is_none() && self.gathering.is_empty()
    }

    /// Whether a commit group has records that are not on disk yet.
    pub fn has_records(&self) -> bool {
        self.out.is_some() || !self.gathering.records.is_empty()
    }

    /// Whether the open commit group is non-empty and can be sealed now.
    pub fn is_due(&self) -> bool {
        self.out.is_none() && !self.gathering.is_empty()
    }

    /// Whether the open commit group has reached a limit, so that nothing more may join it.
    pub fn is_full(&self) -> bool {
        self.gathering.record_bytes >= self.bytes_max
            || self.gathering.memory_bytes >= COMMIT_GROUP_MEMORY_BYTES_MAX
    }

    /// Queues an answer. The answer is sent once all preceding writes are on disk.
    pub fn answer(&mut self, request: RequestId, result: Answer) {
        self.gathering.memory_bytes += answer_bytes(&result);
        self.gathering.answers.push((request, result));
    }

    /// Adds an answer to the commit group `number`. If that commit group was released already, the answer joins the
    /// open group.
    pub fn answer_with(&mut self, number: u64, request: RequestId, result: Answer) {
        match &mut self.out {
            Some(out) if out.commit_group.number == number => {
                // The answer counts against the open commit group, so that the group's limit bounds it too.
                self.gathering.memory_bytes += answer_bytes(&result);
                out.commit_group.answers.push((request, result));
            }
            _ => self.answer(request, result),
        }
    }

    /// Adds the changes of a revision. Subscribers are notified of them when they are on disk.
    pub fn notify(&mut self, batch: Batch) {
        let changes = batch.changes.list.iter().map(change_bytes);
        self.gathering.memory_bytes += size_of::<Batch>() + changes.sum::<usize>();
        self.gathering.batches.push(batch);
    }

    /// Records head's completeness and freshness. Readers see both together with the changes made so far.
    pub fn note_standing(&mut self, standing: Standing) {
        if self.standing.replace(standing) != Some(standing) {
            self.gathering.standing = Some(standing);
        }
    }

    /// Queues a message to a neighbour. The message is sent once all preceding log records are on disk.
    pub fn send(&mut self, link: FeedLinkId, bytes: Vec<u8>) {
        self.gathering.memory_bytes += size_of::<(FeedLinkId, Vec<u8>)>() + bytes.len();
        self.gathering.sends.push((link, bytes));
    }

    /// Adds an event batch that this replica has signed. The batch is sent to neighbours when it is on disk.
    pub fn signed(&mut self, run: Run) {
        self.gathering.memory_bytes += size_of::<Run>() + run.bytes().len();
        self.gathering.signed.push(run);
    }

    /// Seals the open commit group, unless it is empty or another commit group is being written to disk. `image` is
    /// called only if there are records. `image` receives the changes of the commit group, which no subscriber has been
    /// notified of yet.
    pub fn seal(
        &mut self,
        tree: impl FnOnce() -> (Snapshot, u64),
        image: impl FnOnce(&[Batch]) -> Option<Box<Image>>,
    ) -> Option<Step> {
        if self.out.is_some() || self.gathering.is_empty() {
            return None;
        }
        let (tree, revision) = tree();
        let records = std::mem::take(&mut self.gathering.records);
        let mut sealed = self.seal_unlogged(tree, revision);
        if records.is_empty() {
            return Some(Step::Release(Box::new(sealed)));
        }
        sealed.image = image(&sealed.commit_group.batches);
        let durability = if sealed.commit_group.requires_sync || sealed.image.is_some() {
            Durability::Synced
        } else if records.len() == sealed.commit_group.dispensable_records {
            Durability::Needless
        } else if self.sync_within_ms.is_some() {
            Durability::Deferred
        } else {
            Durability::Synced
        };
        sealed.commit_group.durability = durability;
        let number = sealed.commit_group.number;
        self.out = Some(sealed);
        Some(Step::Persist {
            commit_group: number,
            records,
            syncs: durability == Durability::Synced,
        })
    }

    /// Seals the open commit group, which has no records, even if it is empty.
    pub fn seal_unlogged(&mut self, tree: Snapshot, revision: u64) -> Sealed {
        Sealed {
            commit_group: self.begin_next(),
            tree,
            revision,
            image: None,
        }
    }

    /// Opens a new commit group, and returns the previous one.
    fn begin_next(&mut self) -> CommitGroup {
        let next = CommitGroup {
            number: self.gathering.number + 1,
            ..CommitGroup::default()
        };
        std::mem::replace(&mut self.gathering, next)
    }

    /// Takes the commit group that is on disk now. `None`: no commit group with this number is in flight.
    pub fn durable(&mut self, number: u64) -> Option<Sealed> {
        self.out
            .take_if(|sealed| sealed.commit_group.number == number)
    }

    /// Takes the commit group that was in flight, whatever its number. `None`: no commit group was in flight.
    pub fn committed(&mut self) -> Option<Sealed> {
        self.out.take()
    }

    /// Returns the tree after the commit group that is being written to disk. `None`: there is none.
    pub fn tree_in_flight(&self) -> Option<&Snapshot> {
        self.out.as_ref().map(|sealed| &sealed.tree)
    }

    /// Returns the changes that no subscriber was notified of yet, the oldest first.
    pub fn unnotified(&self) -> impl Iterator<Item = &Batch> {
        let out = self
            .out
            .iter()
            .flat_map(|sealed| &sealed.commit_group.batches);
        out.chain(&self.gathering.batches)
    }

    /// Abandons and returns both commit groups. The first group was being written to disk, and its outcome is unknown.
    /// The second group was still open, and was never written.
    pub fn fail(&mut self) -> (Option<CommitGroup>, CommitGroup) {
        let out = self.out.take().map(|sealed| sealed.commit_group);
        self.standing = None;
        (out, self.begin_next())
    }
}

fn answer_bytes(result: &Answer) -> usize {
    let refusal = |refusal: &Refusal| ANSWER_BYTES + refusal.message().len();
    match result {
        Ok(Reply::Written(written)) => {
            let replaced = written
                .replaced
                .iter()
                .map(|bag| ANSWER_BYTES + bag.path.len());
            let notes = written.notes.iter().map(|note| {
                ANSWER_BYTES + note.path.as_str().len() + note.message.len() + note.remedy.len()
            });
            let refusals = written.refusals.iter().map(refusal);
            ANSWER_BYTES + refusals.chain(replaced).chain(notes).sum::<usize>()
        }
        Ok(Reply::History(page)) => {
            let rows = page.rows.iter().map(EventRow::encoded_bytes);
            ANSWER_BYTES + rows.sum::<usize>()
        }
        Ok(Reply::Attributions(found)) => {
            let texts = found
                .iter()
                .flat_map(|one| one.principal.iter().chain(&one.reason));
            ANSWER_BYTES + size_of_val(found.as_slice()) + texts.map(String::len).sum::<usize>()
        }
        Ok(Reply::SignedAttributions(Some(found))) => {
            let texts = found.iter().map(|one| one.span.attribution.len());
            ANSWER_BYTES + size_of_val(found.as_slice()) + texts.sum::<usize>()
        }
        Ok(Reply::Drafts(drafts)) => {
            let rows: &[Draft] = match &**drafts {
                Drafts::List { rows, .. } => rows,
                _ => &[],
            };
            let rows = rows.iter().map(|row| row.event.encoded_bytes());
            ANSWER_BYTES + rows.sum::<usize>()
        }
        Ok(Reply::Feeds(feeds)) => {
            ANSWER_BYTES + size_of_val(feeds.rows.as_slice()) + size_of_val(feeds.peers.as_slice())
        }
        Ok(Reply::Page(page)) => {
            let rows = page.rows.iter().map(ReadRow::encoded_bytes);
            ANSWER_BYTES + rows.sum::<usize>()
        }
        Ok(_) => ANSWER_BYTES,
        Err(own) => refusal(own),
    }
}

/// The next action for a commit group that was just sealed.
#[derive(Debug)]
pub enum Step {
    Persist {
        commit_group: u64,
        records: Vec<Vec<u8>>,
        syncs: bool,
    },
    Release(Box<Sealed>),
}
