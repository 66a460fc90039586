//! Joining at a compaction point: if no neighbour keeps the events that a replica lacks, the replica continues from the
//! checkpoint of a compaction point. It fetches the checkpoint in chunks from a neighbour, which serves them.

use dhlrs_blob::{BlobHash, Outline, PIECE_BYTES};
use dhlrs_clock::Time;
use dhlrs_feed::{ControlLog, ControlRecord, FeedCut, FeedLinkId, FeedOutput, SignedRecord};
use dhlrs_path::StoreAddress;
use dhlrs_store_core::durable::compaction_checkpoint::{join, outline, part};
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::kinds::owned::no_checkpoint;
use dhlrs_store_core::port::long_read::{Computed, LongRead};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{OutgoingId, RequestId};
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, BlobReply, DraftCause, Problem, ProblemKind, Refusal, RefusalKind, Reply, Request,
};
use miniz_oxide::deflate::{CompressionLevel, compress_to_vec};
use miniz_oxide::inflate::decompress_to_vec_with_limit;

use crate::control::ControlFollower;
use crate::exchange::Exchange;
use crate::feed_closures::abandon_feed;
use crate::recorder::Recorder;
use crate::replica::Replica;
use crate::replica::merging::Incoming;

/// The time to wait for one chunk of a checkpoint, in ms.
const PIECE_TIMEOUT_MS: u64 = 30_000;
/// The pause before peers are asked again after a checkpoint could not be fetched, in ms.
const JOIN_AGAIN_MS: u64 = 2_000;
/// The pause in ms before peers are asked whether a checkpoint that did not fit into memory has shrunk.
const TOO_LARGE_AGAIN_MS: u64 = 60_000;
/// The time for which an encoded checkpoint is kept after the last request for it, in ms.
const SERVED_MS: u64 = 60_000;
/// A replica needs about this many times the size of its checkpoint in memory, with small and with large values.
const CHECKPOINT_FACTOR: u64 = 2;

/// A replica's attempts to continue from the checkpoint of a compaction point.
#[derive(Debug, Default)]
pub(crate) struct Join {
    /// The checkpoint that is being fetched. `None`: no fetch is in progress.
    fetch: Option<Fetch>,
    /// The last checkpoint that could not be fetched. `None`: no fetch needs a retry.
    failed: Option<FailedFetch>,
}

/// A checkpoint that is being fetched from a neighbour.
#[derive(Debug)]
struct Fetch {
    mark: SignedRecord,
    from: StoreAddress,
    outline: Option<Outline>,
    /// The index of the next chunk.
    next: u32,
    outgoing: OutgoingId,
}

/// A checkpoint that could not be fetched.
#[derive(Debug)]
struct FailedFetch {
    /// The store that failed to send the checkpoint. The next attempt prefers another store. `None`: any store may be
    /// asked.
    from: Option<StoreAddress>,
    /// Monotonic time in ms at which peers are asked again. `None`: the retry has already been sent.
    again_ms: Option<u64>,
    /// The memory that the checkpoint needs. `None`: the attempt has failed for another reason.
    needed_bytes: Option<u64>,
}

impl Join {
    pub(crate) const fn is_fetching(&self) -> bool {
        self.fetch.is_some()
    }

    pub(crate) fn wake_ms(&self) -> Option<u64> {
        self.failed.as_ref()?.again_ms
    }

    /// Fetches the checkpoint of a compaction point, because this replica lacks events that the neighbour keeps only in
    /// compacted form.
    pub(crate) fn begin(
        &mut self,
        recorder: &mut Recorder<'_, '_>,
        link: FeedLinkId,
        mark: SignedRecord,
        out: &mut Outputs,
    ) {
        if self.is_fetching() || self.wake_ms().is_some() {
            return;
        }
        let (state, neighbours) = (&mut *recorder.cx.state, recorder.cx.neighbours);
        let Some(met) = neighbours.get(&link) else {
            return;
        };
        let from = StoreAddress::new(met.neighbour.node.clone(), state.config.name.clone());
        let failed = self.failed.take().and_then(|failed| failed.from);
        if failed.as_ref() == Some(&from) && neighbours.len() > 1 {
            return self.retry_later(recorder.now, None);
        }
        let outgoing = ask_for_checkpoint(state, &from, mark.number(), None, out);
        self.fetch = Some(Fetch {
            mark,
            from,
            outline: None,
            next: 0,
            outgoing,
        });
    }

    fn retry_later(&mut self, now: Time, from: Option<StoreAddress>) {
        let again_ms = Some(now.monotonic_ms.saturating_add(JOIN_AGAIN_MS));
        self.failed = Some(FailedFetch {
            from,
            again_ms,
            needed_bytes: None,
        });
    }

    fn await_room(&mut self, now: Time, needed_bytes: u64, out: &mut Outputs) {
        self.failed = Some(FailedFetch {
            from: None,
            again_ms: Some(now.monotonic_ms.saturating_add(TOO_LARGE_AGAIN_MS)),
            needed_bytes: Some(needed_bytes),
        });
        let problem = self.problem();
        out.extend(problem.map(|problem| Output::Warning(problem.message)));
    }

    pub(crate) fn problem(&self) -> Option<Problem> {
        let failed = self.failed.as_ref().filter(|_| self.wake_ms().is_some())?;
        let message = format!(
            "this replica cannot catch up, because the store needs about {} MiB, which the memory limit does not leave",
            failed.needed_bytes?.div_ceil(1 << 20)
        );
        Some(Problem::new(ProblemKind::MemoryFull, message))
    }

    /// Whether peers are to be asked again, because the delay has passed or the checkpoint fits. Returns `true` once.
    fn take_due_retry(&mut self, now: Time, room_bytes: u64) -> bool {
        self.failed.as_mut().is_some_and(|failed| {
            let fits = failed.needed_bytes.is_some_and(|bytes| bytes <= room_bytes);
            let is_due = |at: &mut u64| fits || *at <= now.monotonic_ms;
            failed.again_ms.take_if(is_due).is_some()
        })
    }
}

/// Returns the memory that the replica may need after it has continued from a checkpoint.
fn checkpoint_room_bytes(replica: &Replica, state: &State) -> u64 {
    let own = replica.footprint(&state.head.bag);
    let bytes_max = state.memory.store_bytes_max.unwrap_or(u64::MAX);
    bytes_max.max(own.data_bytes + own.reserve_bytes)
}

/// Once the retry delay has passed, asks peers again for a compaction point from which this replica can continue.
pub(crate) fn retry_join(exchange: &mut Exchange<'_, '_>) {
    let (recorder, now) = (&exchange.recorder, exchange.recorder.now);
    let room_bytes = checkpoint_room_bytes(recorder.replica, recorder.cx.state);
    if exchange.inbound.join.take_due_retry(now, room_bytes) {
        _ = exchange.drive(|anti_entropy, outputs| {
            anti_entropy.look_for_base(now, outputs);
            Ok(())
        });
    }
}

/// Handles the answer to a request for a checkpoint.
pub(crate) fn handle_checkpoint_answer(
    exchange: &mut Exchange<'_, '_>,
    follower: &mut ControlFollower,
    outgoing: OutgoingId,
    result: &Answer,
) {
    let join = &mut exchange.inbound.join;
    let Some(fetch) = join.fetch.take_if(|fetch| fetch.outgoing == outgoing) else {
        return;
    };
    let from = fetch.from.clone();
    if exchange.recorder.cx.state.is_open() && !continue_fetch(exchange, follower, fetch, result) {
        let join = &mut exchange.inbound.join;
        join.retry_later(exchange.recorder.now, Some(from));
    }
}

/// Stores a chunk and requests the next one. After the last chunk, the replica continues from the compaction point.
/// Returns `false` if the attempt has failed, unless it waits for room.
fn continue_fetch(
    exchange: &mut Exchange<'_, '_>,
    follower: &mut ControlFollower,
    mut fetch: Fetch,
    result: &Answer,
) -> bool {
    let (recorder, join) = (&mut exchange.recorder, &mut exchange.inbound.join);
    let (Ok(Reply::Blob(reply)), ControlRecord::Mark { hash, .. }) = (result, fetch.mark.record())
    else {
        return false;
    };
    let (hash, number) = (BlobHash::from_bytes(*hash), fetch.mark.number());
    match (&**reply, &fetch.outline, inflated(reply)) {
        (BlobReply::Outline(outline), None, _) if outline.hash() == hash => {
            let needed_bytes = outline.size_bytes() * CHECKPOINT_FACTOR;
            if needed_bytes > checkpoint_room_bytes(recorder.replica, recorder.cx.state) {
                join.await_room(recorder.now, needed_bytes, exchange.out);
                return true;
            }
            fetch.outline = Some(outline.clone());
        }
        (_, Some(outline), Some(bytes)) if outline.fits(fetch.next, &bytes) => {
            let index = fetch.next;
            recorder.replica.take_piece(index, &bytes);
            recorder.log_part(Merged::Piece { index, bytes });
            fetch.next += 1;
            if fetch.next == outline.piece_count() {
                return begin_at_checkpoint(exchange, follower, &fetch.mark);
            }
        }
        _ => {
            exchange.out.push(Output::Warning(format!(
                "{} sent data that is not the checkpoint of control record {number}",
                fetch.from
            )));
            return false;
        }
    }
    let next = Some(fetch.next);
    fetch.outgoing = ask_for_checkpoint(recorder.cx.state, &fetch.from, number, next, exchange.out);
    join.fetch = Some(fetch);
    true
}

/// Continues from the compaction point, once all chunks have arrived and are verified. Returns whether this
/// succeeded.
fn begin_at_checkpoint(
    exchange: &mut Exchange<'_, '_>,
    follower: &mut ControlFollower,
    mark: &SignedRecord,
) -> bool {
    let recorder = &mut exchange.recorder;
    let bytes = std::mem::take(&mut recorder.replica.arriving);
    // Another neighbour may have sent the missing events meanwhile. In that case, skip the checkpoint: a replica
    // that keeps all history would lose those events, and would have no checkpoint to offer peers instead.
    if has_passed(recorder.replica, mark.number()) {
        return false;
    }
    // Only signed events are compared with the checkpoint.
    recorder.seal();
    let anti_entropy = recorder.replica.feeds.anti_entropy_mut();
    let (Some((feeds, reducer)), Some(anti_entropy)) = (part(&bytes), anti_entropy) else {
        return false;
    };
    let mut outputs = Vec::new();
    if let Err(error) = anti_entropy.begin_at(recorder.now, mark, feeds, &mut outputs) {
        let message = format!(
            "the replica cannot continue from control record {}: {error}",
            mark.number()
        );
        exchange.out.push(Output::Warning(message));
        return false;
    }
    // The withdrawal of other authors' events needs no separate record, because replaying the compaction point's
    // record repeats the withdrawal. If our own events are withdrawn, this process abandons the feed and logs that
    // separately.
    let is_theirs = |cut: &FeedCut| !recorder.replica.has_own_above(&cut.feed, cut.at);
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
    let drafts = recorder.replica.drafts.len();
    let uncertain = recorder.replica.drafts.uncertain_len();
    recorder.merge(vec![part], incoming);
    exchange.execute_all(outputs);
    leave_unlisted_branch(&mut exchange.recorder);
    follower.follow(exchange);
    let recorder = &exchange.recorder;
    let uncertain = (recorder.replica.drafts.uncertain_len()).saturating_sub(uncertain);
    recorder.warn_of_drafts(drafts + uncertain, exchange.out);
    if uncertain > 0 {
        exchange.out.push(Output::Warning(format!(
            "{uncertain} of this process's writes may be lost: the compacted history does not show whether other nodes \
             had them. `dhlrs drafts list` shows them; `dhlrs drafts apply` writes them again, `dhlrs drafts drop` \
             deletes them"
        )));
    }
    true
}

/// Whether this replica has applied the compaction point `mark`, and has every event that its applied compaction
/// points list.
fn has_passed(replica: &Replica, mark: u64) -> bool {
    let (set, reducer) = (replica.feeds.set(), &replica.reducer);
    let mut grants = set.control().into_iter().flat_map(ControlLog::grants);
    reducer.control_number() >= mark
        && grants.all(|(feed, _)| set.head(feed).seq >= reducer.compaction().marked(feed))
}

/// Abandons our feed if the compaction point from which the replica started lists another branch of that feed.
fn leave_unlisted_branch(recorder: &mut Recorder<'_, '_>) {
    let replica = &*recorder.replica;
    let Some((feed, signed)) = replica.own.signed_end() else {
        return;
    };
    let base = replica.feeds.set().base(&feed);
    if signed != base && !replica.runs.by_feed.contains_key(&feed) {
        abandon_feed(recorder, feed, DraftCause::Overtaken, base.seq + 1);
    }
}

fn ask_for_checkpoint(
    state: &mut State,
    from: &StoreAddress,
    mark: u64,
    piece: Option<u32>,
    out: &mut Outputs,
) -> OutgoingId {
    let outgoing = state.next_outgoing_id();
    out.push(Output::OutgoingRequest {
        outgoing,
        target: from.clone(),
        request: Request::CompactionCheckpoint { mark, piece },
        timeout_ms: PIECE_TIMEOUT_MS,
    });
    outgoing
}

/// The checkpoint that neighbours fetch from this process. `None`: no neighbour has requested one recently.
#[derive(Debug, Default)]
pub(crate) struct ServedCheckpoint(Option<EncodedCheckpoint>);

#[derive(Debug)]
struct EncodedCheckpoint {
    mark: u64,
    outline: Outline,
    bytes: Vec<u8>,
    until_ms: u64,
}

impl ServedCheckpoint {
    /// Answers a neighbour that joins at a compaction point.
    pub(crate) fn serve(
        &mut self,
        now: Time,
        id: RequestId,
        (mark, piece): (u64, Option<u32>),
        out: &mut Outputs,
    ) {
        let served = self.0.as_mut().ok_or_else(|| no_checkpoint(mark));
        let result = served.and_then(|served| {
            served.until_ms = now.monotonic_ms.saturating_add(SERVED_MS);
            let Some(index) = piece else {
                return Ok(BlobReply::Outline(served.outline.clone()));
            };
            let piece = served.bytes.chunks(PIECE_BYTES).nth(index as usize);
            let message = format!("the checkpoint has no piece {index}");
            (piece.map(deflated)).ok_or_else(|| Refusal::new(RefusalKind::Missing, message))
        });
        let result = result.map(|reply| Reply::Blob(Box::new(reply)));
        out.push(Output::Answer { id, result });
    }

    /// Whether the checkpoint of this compaction point is encoded, as [`serve`](Self::serve) requires.
    pub(crate) fn has(&self, mark: u64) -> bool {
        self.0.as_ref().is_some_and(|served| served.mark == mark)
    }

    pub(crate) fn keep(&mut self, mark: u64, outline: Outline, bytes: Vec<u8>) {
        self.0 = Some(EncodedCheckpoint {
            mark,
            outline,
            bytes,
            until_ms: 0,
        });
    }

    /// Drops the encoded checkpoint if no neighbour has asked for it for a while.
    pub(crate) fn expire(&mut self, now: Time) {
        self.0.take_if(|served| served.until_ms <= now.monotonic_ms);
    }
}

pub(crate) fn encoded_checkpoint(
    replica: &Replica,
    state: &State,
    mark: u64,
    piece: Option<u32>,
) -> Result<LongRead, Refusal> {
    let feeds = replica.ledger().feeds_of_checkpoint(mark);
    let feeds = feeds.filter(|_| state.is_open());
    let feeds = feeds.ok_or_else(|| no_checkpoint(mark))?;
    let reducer = replica.reducer.snapshot_of_history();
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
