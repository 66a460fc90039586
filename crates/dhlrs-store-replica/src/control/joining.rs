//! Joining at a compaction point: if no neighbour keeps the events that a replica lacks, the replica continues from the
//! checkpoint of a compaction point.

use dhlrs_blob::{BlobHash, Outline, PIECE_BYTES};
use dhlrs_clock::Time;
use dhlrs_feed::{ControlLog, ControlRecord, FeedCut, FeedLinkId, FeedOutput, SignedRecord};
use dhlrs_path::StoreAddress;
use dhlrs_store_core::durable::mark_checkpoint::{join, outline, part};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::kinds::owned::no_checkpoint;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{ErrandId, RequestId};
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, BlobReply, DraftCause, Problem, ProblemKind, Refusal, RefusalKind, Reply, Request,
};
use miniz_oxide::deflate::{CompressionLevel, compress_to_vec};
use miniz_oxide::inflate::decompress_to_vec_with_limit;

use crate::merging::Incoming;
use crate::replica::Replica;
use crate::replicated::{ReplicaContext, Replicated};

/// The time to wait for one chunk of a checkpoint, in ms.
const PIECE_TIMEOUT_MS: u64 = 30_000;
/// The pause before peers are asked again after a checkpoint could not be fetched, in ms.
const JOIN_AGAIN_MS: u64 = 2_000;
/// A replica needs about this many times the size of its checkpoint in memory, with small and with large values.
const CHECKPOINT_FACTOR: u64 = 2;
/// The pause in ms before peers are asked whether a checkpoint that did not fit into memory has shrunk.
const TOO_LARGE_AGAIN_MS: u64 = 60_000;
/// The time for which an encoded checkpoint is kept after the last request for it, in ms.
const SERVED_MS: u64 = 60_000;

/// A checkpoint that is being fetched from a neighbour.
#[derive(Debug)]
pub(crate) struct Joining {
    mark: SignedRecord,
    from: StoreAddress,
    outline: Option<Outline>,
    /// The index of the next chunk.
    next: u32,
    errand: ErrandId,
}

/// A checkpoint that could not be fetched.
#[derive(Debug)]
pub(crate) struct FailedJoin {
    /// The store that failed to send the checkpoint. The next attempt prefers another store. `None`: any store may be
    /// asked.
    from: Option<StoreAddress>,
    /// Monotonic time in ms at which peers are asked again. `None`: the retry has already been sent.
    pub(crate) again_ms: Option<u64>,
    /// The memory that the checkpoint needs. `None`: the attempt has failed for another reason.
    needed_bytes: Option<u64>,
}

/// A checkpoint that neighbours fetch in chunks.
#[derive(Debug)]
pub(crate) struct Served {
    mark: u64,
    outline: Outline,
    bytes: Vec<u8>,
    until_ms: u64,
}

/// Prepares a chunk for sending, using fast compression if that makes the chunk smaller.
pub(crate) fn deflated(piece: &[u8]) -> BlobReply {
    let bytes = compress_to_vec(piece, CompressionLevel::BestSpeed as u8);
    match bytes.len() < piece.len() {
        true => BlobReply::Deflated(bytes),
        false => BlobReply::Piece(piece.to_vec()),
    }
}

/// Extracts the chunk from a reply. Returns `None` if the reply contains no valid chunk.
pub(crate) fn inflated(reply: &BlobReply) -> Option<Vec<u8>> {
    match reply {
        BlobReply::Piece(bytes) => Some(bytes.clone()),
        BlobReply::Deflated(bytes) => decompress_to_vec_with_limit(bytes, PIECE_BYTES).ok(),
        _ => None,
    }
}

fn ask_for_checkpoint(
    state: &mut State,
    from: &StoreAddress,
    mark: u64,
    piece: Option<u32>,
    out: &mut Outputs,
) -> ErrandId {
    let errand = state.next_errand();
    out.push(Output::Errand {
        errand,
        target: from.clone(),
        request: Request::MarkCheckpoint { mark, piece },
        timeout_ms: PIECE_TIMEOUT_MS,
    });
    errand
}

impl Replica {
    fn uncertain_drafts(&self) -> usize {
        let drafts = self.drafts.values();
        drafts.filter(|draft| draft.is_uncertain()).count()
    }

    /// Whether this replica has applied the compaction point `mark`, and has every event that its applied compaction
    /// points list.
    fn has_passed(&self, mark: u64) -> bool {
        let set = self.feeds.set();
        let mut grants = set.control().into_iter().flat_map(ControlLog::grants);
        self.reducer.control_number() >= mark
            && grants.all(|(feed, _)| set.head(feed).seq >= self.reducer.marked(feed))
    }
}

impl Replicated {
    /// Fetches the checkpoint of a compaction point, because this replica lacks events that the neighbour keeps only in
    /// compacted form.
    pub(crate) fn join_at(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        link: FeedLinkId,
        mark: SignedRecord,
        out: &mut Outputs,
    ) {
        let waits = |failed: &FailedJoin| failed.again_ms.is_some();
        if self.joining.is_some() || self.failed_join.as_ref().is_some_and(waits) {
            return;
        }
        let Some(met) = cx.neighbours.get(&link) else {
            return;
        };
        let from = StoreAddress::new(met.neighbour.node.clone(), cx.state.config.name.clone());
        let failed = self.failed_join.take().and_then(|failed| failed.from);
        if failed.as_ref() == Some(&from) && cx.neighbours.len() > 1 {
            return self.join_later(now, None);
        }
        let errand = ask_for_checkpoint(cx.state, &from, mark.number(), None, out);
        self.joining = Some(Joining {
            mark,
            from,
            outline: None,
            next: 0,
            errand,
        });
    }

    fn join_later(&mut self, now: Time, from: Option<StoreAddress>) {
        let again_ms = Some(now.monotonic_ms.saturating_add(JOIN_AGAIN_MS));
        self.failed_join = Some(FailedJoin {
            from,
            again_ms,
            needed_bytes: None,
        });
    }

    fn await_room(&mut self, now: Time, needed_bytes: u64, out: &mut Outputs) {
        self.failed_join = Some(FailedJoin {
            from: None,
            again_ms: Some(now.monotonic_ms.saturating_add(TOO_LARGE_AGAIN_MS)),
            needed_bytes: Some(needed_bytes),
        });
        out.extend(
            self.join_problem()
                .map(|problem| Output::Warning(problem.message)),
        );
    }

    pub(crate) fn join_problem(&self) -> Option<Problem> {
        let failed = self
            .failed_join
            .as_ref()
            .filter(|failed| failed.again_ms.is_some())?;
        let message = format!(
            "this replica cannot catch up, because the store needs about {} MiB, which the memory limit does not leave",
            failed.needed_bytes?.div_ceil(1 << 20)
        );
        Some(Problem::new(ProblemKind::MemoryFull, message))
    }

    /// Once the retry delay has passed, asks peers again for a compaction point from which this replica can continue.
    pub(crate) fn join_again(&mut self, cx: &mut ReplicaContext<'_>, now: Time, out: &mut Outputs) {
        let room_bytes = self.checkpoint_room_bytes(cx.state);
        let due = self.failed_join.as_mut().and_then(|failed| {
            let fits = failed.needed_bytes.is_some_and(|bytes| bytes <= room_bytes);
            failed
                .again_ms
                .take_if(|at| fits || *at <= now.monotonic_ms)
        });
        if due.is_some() {
            _ = self.drive(cx, now, out, |machine, outputs| {
                machine.look_for_base(now, outputs);
                Ok(())
            });
        }
    }

    /// Handles the answer to a request for a checkpoint.
    pub fn joining_answered(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        errand: ErrandId,
        result: &Answer,
        out: &mut Outputs,
    ) {
        let Some(joining) = self.joining.take_if(|joining| joining.errand == errand) else {
            return;
        };
        let from = joining.from.clone();
        if cx.state.is_open() && !self.join_on(cx, now, joining, result, out) {
            self.join_later(now, Some(from));
        }
    }

    /// Stores a chunk and requests the next one. After the last chunk, the replica continues from the compaction point.
    /// Returns `false` if the attempt has failed, unless it waits for room.
    fn join_on(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        mut joining: Joining,
        result: &Answer,
        out: &mut Outputs,
    ) -> bool {
        let (Ok(Reply::Blob(reply)), ControlRecord::Mark { hash, .. }) =
            (result, joining.mark.record())
        else {
            return false;
        };
        let (hash, number) = (BlobHash::from_bytes(*hash), joining.mark.number());
        match (&**reply, &joining.outline, inflated(reply)) {
            (BlobReply::Outline(outline), None, _) if outline.hash() == hash => {
                let needed_bytes = outline.size_bytes() * CHECKPOINT_FACTOR;
                if needed_bytes > self.checkpoint_room_bytes(cx.state) {
                    self.await_room(now, needed_bytes, out);
                    return true;
                }
                joining.outline = Some(outline.clone());
            }
            (_, Some(outline), Some(bytes)) if outline.fits(joining.next, &bytes) => {
                let index = joining.next;
                self.replica.take_piece(index, &bytes);
                self.merge_alone(cx, now, Merged::Piece { index, bytes });
                joining.next += 1;
                if joining.next == outline.piece_count() {
                    return self.begin_at_mark(cx, now, &joining.mark, out);
                }
            }
            _ => {
                out.push(Output::Warning(format!(
                    "{} sent data that is not the checkpoint of control record {number}",
                    joining.from
                )));
                return false;
            }
        }
        let next = Some(joining.next);
        joining.errand = ask_for_checkpoint(cx.state, &joining.from, number, next, out);
        self.joining = Some(joining);
        true
    }

    /// Continues from the compaction point, once all chunks have arrived and are verified. Returns whether this
    /// succeeded.
    fn begin_at_mark(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        mark: &SignedRecord,
        out: &mut Outputs,
    ) -> bool {
        let bytes = std::mem::take(&mut self.replica.arriving);
        // Another neighbour may have sent the missing events meanwhile. In that case, skip the checkpoint: a replica
        // that keeps all history would lose those events, and would have no checkpoint to offer peers instead.
        if self.replica.has_passed(mark.number()) {
            return false;
        }
        // Only signed events are compared with the checkpoint.
        self.seal(cx, now);
        let (Some((feeds, reducer)), Some(machine)) = (part(&bytes), self.replica.machine_mut())
        else {
            return false;
        };
        let mut outputs = Vec::new();
        if let Err(error) = machine.begin_at(now, mark, feeds, &mut outputs) {
            let message = format!(
                "the replica cannot continue from control record {}: {error}",
                mark.number()
            );
            out.push(Output::Warning(message));
            return false;
        }
        // The withdrawal of other authors' events needs no separate record, because replaying the compaction point's
        // record repeats the withdrawal. If our own events are withdrawn, this process abandons the feed and logs that
        // separately.
        let is_theirs = |cut: &FeedCut| !self.replica.has_own_above(&cut.feed, cut.at);
        let mut cuts = Vec::new();
        outputs.retain(|output| match output {
            FeedOutput::Cut(cut) if is_theirs(cut) => {
                cuts.push(*cut);
                false
            }
            _ => true,
        });
        let incoming = Incoming {
            checkpoint: Some(reducer.to_vec()),
            cuts,
            ..Incoming::default()
        };
        let part = Merged::Mark(mark.bytes().to_vec());
        let (drafts, uncertain) = (self.replica.drafts.len(), self.replica.uncertain_drafts());
        self.merge(cx, now, vec![part], incoming);
        self.carry_out_all(cx, now, outputs, out);
        self.leave_unlisted_branch(cx, now);
        self.follow_control(cx, now, out);
        let uncertain = self.replica.uncertain_drafts().saturating_sub(uncertain);
        self.tell_of_drafts(drafts + uncertain, out);
        if uncertain > 0 {
            out.push(Output::Warning(format!(
                "{uncertain} of this process's writes may be lost: the compacted history does not show whether other nodes \
                 had them. `dhlrs drafts list` shows them; `dhlrs drafts apply` writes them again, `dhlrs drafts drop` \
                 deletes them"
            )));
        }
        true
    }

    /// Abandons our feed if the compaction point from which the replica started lists another branch of that feed.
    fn leave_unlisted_branch(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let Some(own) = &self.replica.own else { return };
        let feed = *own.writer.feed();
        let base = self.replica.feeds.set().base(&feed);
        if own.signed.0 != base && !self.replica.runs.contains_key(&feed) {
            self.leave_from(cx, now, feed, DraftCause::Overtaken, base.seq + 1);
        }
    }

    /// Answers a neighbour that joins at a compaction point.
    pub(crate) fn serve_checkpoint(
        &mut self,
        now: Time,
        id: RequestId,
        (mark, piece): (u64, Option<u32>),
        out: &mut Outputs,
    ) {
        let result = match self.served_checkpoint(now) {
            None => Err(no_checkpoint(mark)),
            Some(served) => match piece {
                None => Ok(BlobReply::Outline(served.outline.clone())),
                Some(index) => {
                    let mut pieces = served.bytes.chunks(PIECE_BYTES);
                    let message = format!("the checkpoint has no piece {index}");
                    (pieces.nth(index as usize).map(deflated))
                        .ok_or_else(|| Refusal::new(RefusalKind::Missing, message))
                }
            },
        };
        let result = result.map(|reply| Reply::Blob(Box::new(reply)));
        out.push(Output::Answer { id, result });
    }

    fn served_checkpoint(&mut self, now: Time) -> Option<&Served> {
        let served = self.served.as_mut()?;
        served.until_ms = now.monotonic_ms.saturating_add(SERVED_MS);
        Some(served)
    }

    /// Whether the checkpoint of this compaction point is encoded, as [`serve_checkpoint`](Self::serve_checkpoint) requires.
    pub(crate) fn serves(&self, mark: u64) -> bool {
        self.served
            .as_ref()
            .is_some_and(|served| served.mark == mark)
    }

    pub(crate) fn encoded_checkpoint(
        &self,
        state: &State,
        mark: u64,
        piece: Option<u32>,
    ) -> Result<LongRead, Refusal> {
        let feeds = self.replica.feeds_of_mark(mark).filter(|_| state.is_open());
        let feeds = feeds.ok_or_else(|| no_checkpoint(mark))?;
        let reducer = self.replica.reducer.snapshot_of_history();
        Ok(LongRead::new(move || {
            let tree = reducer.checkpoint_at(mark).and_then(Result::ok);
            let bytes = join(&feeds, &tree.ok_or_else(|| no_checkpoint(mark))?);
            let outline = outline(&bytes).ok_or_else(|| no_checkpoint(mark))?;
            Ok(Computed::Checkpoint {
                mark,
                piece,
                outline,
                bytes,
            })
        }))
    }

    pub(crate) fn keep_served(&mut self, mark: u64, outline: Outline, bytes: Vec<u8>) {
        self.served = Some(Served {
            mark,
            outline,
            bytes,
            until_ms: 0,
        });
    }

    /// Drops the encoded checkpoint if no neighbour has asked for it for a while.
    pub(crate) fn forget_served(&mut self, now: Time) {
        self.served
            .take_if(|served| served.until_ms <= now.monotonic_ms);
    }
}
