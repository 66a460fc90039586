//! Checkpoints in the topic of a store with a root key. A replica that lacks older events begins at a checkpoint, and
//! the records before the checkpoint can be deleted.

use std::collections::BTreeMap;

use dhlrs_blob::Outline;
use dhlrs_clock::Time;
use dhlrs_feed::{Passed, SignedRecord, TopicOutput};
use dhlrs_store::TopicCheckpoint;
use dhlrs_wire::{BlobReply, Refusal, RefusalKind};

use super::{Meeting, MeetingOutput, MeetingRecord, Sought};

/// A new checkpoint is due when the records after the newest checkpoint amount to at least 1/`SHARE` of that
/// checkpoint's size. So the records between checkpoints add little to the size of a topic, unless much is written
/// between two compaction points.
const SHARE: u64 = 4;

/// Maximum number of different checkpoints of one compaction point that are read at the same time. Some of them may be
/// forged.
const BEGUN_MAX: usize = 8;

/// The checkpoints that the topic is known to have.
#[derive(Debug)]
pub(super) struct Checkpoints<P> {
    /// Checkpoints that were read in part, keyed by the sequence number of their compaction point.
    arriving: BTreeMap<u64, Vec<(TopicCheckpoint, Standing<P>)>>,
    /// Checkpoints that were read completely, keyed by the number of their compaction point.
    whole: BTreeMap<u64, Standing<P>>,
    /// Bytes of the records after the newest checkpoint.
    since_bytes: u64,
    /// The newest compaction point for which this process has decided whether to append a checkpoint. 0: none yet.
    decided: u64,
    /// Whether an appended checkpoint has not been read back yet.
    is_awaited: bool,
    /// Whether the last checkpoint was appended because the topic lacked it, rather than because a regular checkpoint
    /// was due.
    was_lacked: bool,
    /// The sequence number of a compaction point whose checkpoint the topic needs. The local replica no longer keeps
    /// the events before that point, so it cannot append them instead.
    pub(super) lacked: Option<u64>,
    /// The position before which all records can be deleted. `None`: nothing new to delete.
    settled: Option<P>,
    /// Whether to read the topic again. The replica has resumed from a checkpoint, and may now accept records that it
    /// had to refuse before reaching the checkpoint.
    pub(super) reads_again: bool,
    /// Whether the current pass over the topic has reached a record that belongs to no checkpoint.
    has_other: bool,
}

/// The location of a checkpoint in the topic.
#[derive(Debug)]
struct Standing<P> {
    outline: Outline,
    /// The positions of the checkpoint's records.
    places: Vec<P>,
    /// The total size of the records' bodies.
    bytes: u64,
}

impl<P> Default for Checkpoints<P> {
    fn default() -> Self {
        Self {
            arriving: BTreeMap::new(),
            whole: BTreeMap::new(),
            since_bytes: 0,
            decided: 0,
            is_awaited: false,
            was_lacked: false,
            lacked: None,
            settled: None,
            reads_again: false,
            has_other: false,
        }
    }
}

impl<P> Checkpoints<P> {
    /// Counts a record that belongs to no checkpoint.
    pub(super) fn read_other(&mut self, bytes: usize) {
        self.has_other = true;
        self.since_bytes += bytes as u64;
    }

    /// Whether this compaction point's checkpoint was already read completely. If it is the newest checkpoint, also
    /// resets the count of bytes since that checkpoint.
    fn passes_known(&mut self, mark: u64) -> bool {
        let newest = self.whole.last_key_value();
        if newest.is_some_and(|(newest, _)| *newest == mark) {
            self.since_bytes = 0;
        }
        self.whole.contains_key(&mark)
    }

    /// Returns the compaction point whose checkpoint the topic still needs. A request waits while another checkpoint is
    /// appended. That checkpoint satisfies the request if it is at least as new as the requested checkpoint.
    fn take_lacked(&mut self) -> Option<u64> {
        let lacked = self.lacked.take();
        lacked.filter(|mark| self.whole.range(mark..).next().is_none())
    }

    /// Whether it is time to append a checkpoint of this compaction point, and this process has not already made that
    /// decision for this point.
    fn is_due(&self, mark: u64) -> bool {
        let newest = self.whole.last_key_value();
        newest.is_none_or(|(newest, standing)| {
            *newest < mark && self.since_bytes * SHARE >= standing.bytes
        }) && self.decided < mark
    }
}

/// Returns the topic records of a checkpoint, encoded one by one. `None` if the checkpoint is too large for a topic.
pub fn checkpoint_records(
    mark: &SignedRecord,
    bytes: Vec<u8>,
) -> Option<impl Iterator<Item = MeetingRecord> + use<>> {
    let number = mark.number();
    let records = TopicCheckpoint::records(mark, bytes)?.enumerate();
    Some(records.map(move |(index, body)| MeetingRecord {
        checkpoint: Some(header(number, index)),
        body,
    }))
}

/// Returns the header of a checkpoint's record: the sequence number of the compaction point, and the record's index in
/// the checkpoint.
fn header(mark: u64, index: usize) -> String {
    format!("{mark}/{index}")
}

fn numbers(header: &str) -> Option<(u64, usize)> {
    let (mark, index) = header.split_once('/')?;
    Some((mark.parse().ok()?, index.parse().ok()?))
}

/// Answers a request of the local replica with a record of a checkpoint.
pub(super) fn answer<P>(id: u64, found: Option<MeetingRecord>) -> MeetingOutput<P> {
    let reply = found
        .ok_or_else(missing)
        .and_then(|record| TopicCheckpoint::piece(&record.body));
    MeetingOutput::Answer(id, reply)
}

fn missing() -> Refusal {
    let message = "the topic no longer has this piece of the checkpoint";
    Refusal::new(RefusalKind::Missing, message)
}

impl<P: Clone> Meeting<P> {
    pub(super) fn read_checkpoint(
        &mut self,
        now: Time,
        header: &str,
        (place, body): (P, &[u8]),
        wanted: &mut Vec<TopicOutput>,
        outputs: &mut Vec<MeetingOutput<P>>,
    ) {
        let passed = match numbers(header) {
            // A known checkpoint is seen again when the topic is reread.
            Some((mark, _)) if self.checkpoints.passes_known(mark) => Ok(()),
            Some((mark, 0)) => self.begin_checkpoint(mark, place, body),
            Some((mark, index)) => {
                self.go_on_with_checkpoint(now, (mark, index), place, body, wanted)
            }
            None => Err("its header is invalid".to_owned()),
        };
        if let Err(why) = passed {
            let refused = format!("ignored a checkpoint of the topic: {why}");
            outputs.push(MeetingOutput::Refused(refused));
        }
    }

    fn begin_checkpoint(&mut self, mark: u64, place: P, body: &[u8]) -> Result<(), String> {
        let checkpoint = TopicCheckpoint::begin(body).map_err(|error| error.to_string())?;
        if checkpoint.mark().number() != mark {
            return Err("its first record belongs to another compaction point".to_owned());
        }
        let known = self.checkpoints.arriving.entry(mark).or_default();
        let mut same = known.iter();
        // Two nodes may write the same checkpoint at the same time. The first copy of each record is used.
        if same.any(|(known, _)| known.outline() == checkpoint.outline()) {
            return Ok(());
        }
        if known.len() >= BEGUN_MAX {
            return Err(format!(
                "too many checkpoints for its compaction point, limit {BEGUN_MAX}"
            ));
        }
        let begun = self.replica.begin(checkpoint.mark());
        begun.map_err(|error| error.to_string())?;
        let standing = Standing {
            outline: checkpoint.outline().clone(),
            places: vec![place],
            bytes: body.len() as u64,
        };
        known.push((checkpoint, standing));
        Ok(())
    }

    fn go_on_with_checkpoint(
        &mut self,
        now: Time,
        (mark, index): (u64, usize),
        place: P,
        body: &[u8],
        wanted: &mut Vec<TopicOutput>,
    ) -> Result<(), String> {
        let known = &mut self.checkpoints;
        // If the topic was trimmed in the middle of a checkpoint, the first record is missing.
        let Some(arriving) = known.arriving.get_mut(&mark) else {
            return Ok(());
        };
        let mut fitting = None;
        for (at, (checkpoint, standing)) in arriving.iter_mut().enumerate() {
            if index == standing.places.len()
                && checkpoint.take(body).map_err(|error| error.to_string())?
            {
                fitting = Some(at);
                break;
            }
        }
        // A record that fits no checkpoint is a duplicate, which another node has written.
        let Some(at) = fitting else { return Ok(()) };
        if let Some((_, standing)) = arriving.get_mut(at) {
            standing.places.push(place);
            standing.bytes += body.len() as u64;
        }
        if (arriving.get(at)).is_none_or(|(checkpoint, _)| checkpoint.base().is_none()) {
            return Ok(());
        }
        let (checkpoint, standing) = arriving.swap_remove(at);
        known.arriving = known.arriving.split_off(&(mark + 1));
        known.since_bytes = 0;
        known.is_awaited = false;
        known.whole.insert(mark, standing);
        let base = checkpoint.base().unwrap_or_default();
        let passed = self.replica.pass(now, checkpoint.mark(), base, wanted);
        match passed.map_err(|error| error.to_string())? {
            Passed::Nothing => {}
            Passed::Began => known.reads_again |= known.has_other,
            Passed::Settled(mark) => {
                known.whole = known.whole.split_off(&mark);
                let first = known
                    .whole
                    .get(&mark)
                    .and_then(|checkpoint| checkpoint.places.first());
                known.settled = first.cloned();
                self.forget_settled();
            }
        }
        Ok(())
    }

    pub(super) fn read_again(&mut self, outputs: &mut Vec<MeetingOutput<P>>) {
        if std::mem::take(&mut self.checkpoints.reads_again) {
            self.checkpoints.has_other = false;
            outputs.push(MeetingOutput::ReadAgain);
        }
    }

    /// Deletes records that are no longer needed, and appends a checkpoint if one is due or lacking.
    pub(super) fn tend(&mut self, outputs: &mut Vec<MeetingOutput<P>>) {
        let known = &mut self.checkpoints;
        outputs.extend(known.settled.take().map(MeetingOutput::Trim));
        // The local replica resends its request for a checkpoint until the checkpoint has been read back.
        if known.is_awaited {
            return;
        }
        let last = self.replica.last_mark().unwrap_or(0);
        let lacked = known.take_lacked();
        let mark = match lacked {
            Some(mark) => mark,
            None if known.is_due(last) => last,
            None => return,
        };
        known.decided = known.decided.max(mark);
        known.is_awaited = true;
        known.was_lacked = lacked.is_some();
        outputs.push(MeetingOutput::AppendCheckpoint {
            mark,
            if_compacting: lacked.is_none(),
        });
    }

    pub(super) fn checkpoint_appended(
        &mut self,
        now: Time,
        is_there: bool,
        wanted: &mut Vec<TopicOutput>,
    ) {
        if is_there {
            return;
        }
        self.checkpoints.is_awaited = false;
        // The local replica may have compacted its history again: ask which checkpoint it has now.
        if self.checkpoints.was_lacked {
            self.replica.look_for_base(now, wanted);
        }
    }

    /// Answers the local replica's request for the outline or a piece of a checkpoint in the topic.
    pub(super) fn asked(
        &mut self,
        id: u64,
        mark: u64,
        piece: Option<u32>,
        outputs: &mut Vec<MeetingOutput<P>>,
    ) {
        let standing = self.checkpoints.whole.get(&mark);
        let Some(piece) = piece else {
            let outline = standing.map(|standing| BlobReply::Outline(standing.outline.clone()));
            return outputs.push(MeetingOutput::Answer(id, outline.ok_or_else(missing)));
        };
        let index = (piece as usize).saturating_add(1);
        match standing
            .and_then(|standing| standing.places.get(index))
            .cloned()
        {
            Some(place) => self.look(Sought::Piece(id, header(mark, index)), place, outputs),
            None => outputs.push(answer(id, None)),
        }
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_blob::OutlineBuilder;

    use super::{Checkpoints, Standing};

    #[test]
    fn a_checkpoint_is_not_appended_behind_a_newer_one() {
        let mut known = Checkpoints::<u64>::default();
        let standing = Standing {
            outline: OutlineBuilder::new().finish(),
            places: vec![1],
            bytes: 1,
        };
        known.whole.insert(12, standing);
        for (asked, lacked) in [(11, None), (12, None), (13, Some(13))] {
            known.lacked = Some(asked);
            assert_eq!(known.take_lacked(), lacked);
        }
    }
}
