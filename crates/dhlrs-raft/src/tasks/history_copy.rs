//! Copies the history that a snapshot has skipped, from any member that has it.
//!
//! The copy goes back in time, one span after another. Each span is complete in itself, so an interruption loses at most one,
//! and the next may come from another member. Raft does not wait for any of this.
//!
//! If the history came with the snapshot, Raft would wait for it, and a change of leader would restart it.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::disk::files::blocking;
use crate::disk::spans::{Spans, entries_upto};
use crate::error::RaftError;
use crate::mutex::lock;
use crate::network::parts::FIRST_PART_BYTES;
use crate::protocol::history::{HistoryAnswer, HistoryCall, OfferedSpan, PIECE_BYTES_MAX};
use crate::protocol::message::{Answer, Call};
use crate::protocol::raft_config::MemberId;
use crate::state::Shared;
use crate::state::calls::CallError;
use crate::state::checkpoints::needed_bytes;
use crate::timers::HEARTBEAT_TIME;

/// The pause after a round without progress.
const RETRY_TIME: Duration = Duration::from_millis(200);
/// After this time without progress, the member becomes ready, and keeps trying at this interval.
const STALL_TIME_MAX: Duration = Duration::from_secs(30);
const CALL_TIME_MAX: Duration = Duration::from_secs(10);
/// The number of failed calls for one piece after which its span is abandoned.
const PIECE_FAILURES_MAX: u32 = 3;

/// Runs as long as the member does.
pub(crate) async fn copy_history(shared: Arc<Shared>) {
    let mut snapshots = shared.history.snapshots.subscribe();
    let mut search = Search::new(0..0);
    loop {
        let snapshot = *snapshots.borrow_and_update();
        let failure = match round(&shared, &mut search).await {
            Ok(Round::Advanced) => continue,
            Ok(Round::Complete) => {
                shared.history.settle(snapshot);
                let _ = snapshots.changed().await;
                continue;
            }
            Err(failure) => failure,
        };
        let mut pause = RETRY_TIME;
        if search.since.elapsed() >= STALL_TIME_MAX {
            if shared.history.is_lacking() {
                let store = &shared.store;
                tracing::warn!(%store, "this member may lack a part of the history, and keeps trying to copy it: {failure}");
            }
            shared.history.settle(snapshot);
            pause = STALL_TIME_MAX;
        }
        tokio::select! {
            () = sleep(pause) => {}
            _ = snapshots.changed() => {}
        }
    }
}

/// Answers a call of a member that copies the history. `None`: this member cannot answer now.
pub(crate) async fn answer(shared: &Shared, call: HistoryCall) -> Option<Answer> {
    if let HistoryCall::Span { until } = call {
        // Only applied entries are known to be committed.
        let applied = shared.applied.borrow().index;
        applied.filter(|index| index + 1 >= until && shared.journal.failure().is_none())?;
        shared.journal.flush().await.ok()?;
    }
    let answer = on_disk(shared, |spans| spans.answer(call)).await;
    answer.ok().map(Answer::History)
}

/// The search for the span at the end of one gap.
struct Search {
    gap: Range<u64>,
    since: Instant,
    /// The members that lack the span.
    lacking: BTreeSet<MemberId>,
    /// The start of the newest span that was copied although it ends earlier. The search goes on there if all members lack
    /// the rest.
    earlier: Option<u64>,
}

impl Search {
    fn new(gap: Range<u64>) -> Self {
        Self {
            gap,
            since: Instant::now(),
            lacking: BTreeSet::new(),
            earlier: None,
        }
    }
}

enum Round {
    Advanced,
    Complete,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Disk(#[from] RaftError),
}

/// Tries to shorten the newest gap.
async fn round(shared: &Shared, search: &mut Search) -> Result<Round, Failure> {
    let checkpointed = {
        let state = lock(&shared.checkpoints.state);
        entries_upto(state.newest.as_ref().and_then(|own| own.meta.last_log_id))
    };
    let mut gaps = on_disk(shared, |spans| spans.gaps()).await?.into_iter();
    let Some(gap) = gaps.rfind(|gap| gap.end <= checkpointed) else {
        return Ok(Round::Complete);
    };
    if search.gap != gap {
        *search = Search::new(gap.clone());
    }
    let (mut next_end, mut failure) = (None, None);
    for member in &others(shared) - &search.lacking {
        match copy_span(shared, member, &gap).await {
            Ok(Some(entries)) if entries.end == gap.end => {
                next_end = Some(entries.start);
                break;
            }
            Ok(entries) => {
                search.lacking.insert(member);
                search.earlier = search.earlier.max(entries.map(|entries| entries.start));
            }
            Err(error) => failure = Some(error),
        }
    }
    let end = match (next_end, failure) {
        (Some(end), _) => end,
        (None, Some(failure)) => return Err(failure),
        (None, None) => search.earlier.unwrap_or(0),
    };
    on_disk(shared, move |spans| {
        spans.replace_gap(&gap, &(gap.start..end))
    })
    .await?;
    Ok(Round::Advanced)
}

/// The other members of the group. The applied membership may be outdated, so that of the newest snapshot and the linked
/// members count too.
fn others(shared: &Shared) -> BTreeSet<MemberId> {
    let membership = shared.applied.borrow().membership.clone();
    let mut members = BTreeSet::from_iter(membership.nodes().map(|(id, _)| *id));
    if let Some(newest) = &lock(&shared.checkpoints.state).newest {
        let nodes = newest.meta.last_membership.membership().nodes();
        members.extend(nodes.map(|(id, _)| *id));
    }
    let group = shared.journal.member().group;
    let links = lock(&shared.links);
    let linked = links.infos().filter(|(_, info)| info.group == group);
    members.extend(linked.map(|(_, info)| info.id));
    members.remove(&shared.id);
    members
}

/// Copies a member's newest span that begins before the end of the gap, and returns its entries. `None`: the member has no
/// entry of the gap.
async fn copy_span(
    shared: &Shared,
    member: MemberId,
    gap: &Range<u64>,
) -> Result<Option<Range<u64>>, Failure> {
    let until = gap.end;
    let span = match call(shared, member, HistoryCall::Span { until }).await? {
        HistoryAnswer::Span(Some(span)) if span.start < until => span,
        _ => return Ok(None),
    };
    let lengths = span.files.iter().map(|(_, bytes)| *bytes);
    // History must not take the room that Raft needs.
    let bytes = lengths.fold(needed_bytes(shared), u64::saturating_add);
    let offered = span.clone();
    let dir = on_disk(shared, move |spans| spans.begin(&offered, until, bytes)).await?;
    download(shared, member, &span, &dir).await?;
    let (start, gap) = (span.start, gap.clone());
    let end = on_disk(shared, move |spans| spans.finish(&dir, &span, &gap)).await?;
    Ok(end.map(|end| start..end))
}

/// Fetches one piece at a time. The pieces grow as long as they would not delay a heartbeat on the link.
async fn download(
    shared: &Shared,
    member: MemberId,
    span: &OfferedSpan,
    dir: &std::path::Path,
) -> Result<(), Failure> {
    let bytes_min = FIRST_PART_BYTES as u64;
    let (mut piece_bytes, mut quickest) = (bytes_min, Duration::MAX);
    for (file, len_bytes) in &span.files {
        let (mut offset, mut failures) = (0, 0);
        while offset < *len_bytes {
            let asked = HistoryCall::Piece {
                beginning: span.beginning,
                file: file.clone(),
                offset,
                bytes: piece_bytes.min(len_bytes - offset),
            };
            let sent = Instant::now();
            let piece = match call(shared, member, asked).await {
                Ok(HistoryAnswer::Piece(piece)) if !piece.is_empty() => piece,
                _ if failures < PIECE_FAILURES_MAX => {
                    (failures, piece_bytes) = (failures + 1, bytes_min);
                    sleep(RETRY_TIME).await;
                    continue;
                }
                failed => return Err(failed.err().unwrap_or(CallError::Unanswered).into()),
            };
            let took = sent.elapsed();
            quickest = quickest.min(took);
            piece_bytes = if took - quickest < shared.timers.scaled(HEARTBEAT_TIME) / 2 {
                PIECE_BYTES_MAX.min(piece_bytes * 2)
            } else {
                bytes_min.max(piece_bytes / 2)
            };
            (offset, failures) = (offset + piece.len() as u64, 0);
            let (dir, file) = (PathBuf::from(dir), file.clone());
            on_disk(shared, move |spans| spans.append(&dir, &file, &piece)).await?;
        }
    }
    Ok(())
}

async fn call(
    shared: &Shared,
    member: MemberId,
    call: HistoryCall,
) -> Result<HistoryAnswer, CallError> {
    let answer = shared.call(member, Call::History(call), Some(CALL_TIME_MAX));
    match answer.await? {
        Answer::History(answer) => Ok(answer),
        _ => Err(CallError::Unanswered),
    }
}

async fn on_disk<T: Send + 'static>(
    shared: &Shared,
    work: impl FnOnce(&dyn Spans) -> Result<T, RaftError> + Send + 'static,
) -> Result<T, RaftError> {
    let spans = shared.history.spans.clone();
    blocking(move || work(&*spans)).await
}
