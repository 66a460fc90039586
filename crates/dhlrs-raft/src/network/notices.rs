//! Commit notices: empty appends that follow acknowledged entries to announce their commit.
//!
//! A follower does not answer a commit notice, so the leader can send the next entries immediately. openraft treats the
//! answer to those entries as acknowledging the notice too. Every append and heartbeat also carries the commit index,
//! so during a series of writes no separate notice is needed.

use std::time::Duration;

use futures_util::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout};

use crate::protocol::raft_config::{LogId, Types};

/// During a series of writes, a commit notice is delayed this long, because the next append makes it unnecessary.
const NOTICE_DELAY_MAX: Duration = Duration::from_millis(3);
/// Commit notices are delayed once this many consecutive notices were each followed by an append within
/// `NOTICE_DELAY_MAX`. Some followers write only after seeing a commit, for example when waiting for a lock. Their
/// writes are delayed once per this many commits.
const SERIES_NOTICES_MIN: u32 = 16;

type Request = AppendEntriesRequest<Types>;

/// Separates the commit notices from the requests to one member.
pub(super) struct Notices<S, F> {
    requests: S,
    /// Sends a notice. Returns `false` if the notice cannot be sent now.
    notify: F,
    /// The last entry of the last call. `None`: the call had no entries.
    acknowledged: Option<LogId>,
    /// The number of consecutive notices that were promptly followed by an append.
    series: u32,
}

impl<S: Stream<Item = Request> + Unpin, F: FnMut(&Request) -> bool> Notices<S, F> {
    pub(super) fn new(requests: S, notify: F) -> Self {
        Self {
            requests,
            notify,
            acknowledged: None,
            series: 0,
        }
    }

    /// Returns the next request that needs an answer. The previous request must have succeeded.
    pub(super) async fn next_call(&mut self) -> Option<Request> {
        let mut request = self.requests.next().await?;
        let continues = self.acknowledged.is_some() && self.acknowledged == request.prev_log_id;
        if continues && request.entries.is_empty() {
            request = self.call_after(request).await?;
        }
        self.acknowledged = request.entries.last().map(|entry| entry.log_id);
        Some(request)
    }

    /// Handles a commit notice, and returns the next request to send. If the notice cannot be sent as a one-way
    /// message, returns the notice itself as a normal request.
    async fn call_after(&mut self, notice: Request) -> Option<Request> {
        let committed = Instant::now();
        if self.series >= SERIES_NOTICES_MIN
            && let Ok(next) = timeout(NOTICE_DELAY_MAX, self.requests.next()).await
        {
            if next.is_none() {
                (self.notify)(&notice);
            }
            return next;
        }
        if !(self.notify)(&notice) {
            return Some(notice);
        }
        let next = self.requests.next().await;
        self.series = match committed.elapsed() < NOTICE_DELAY_MAX {
            true => self.series + 1,
            false => 0,
        };
        next
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;
    use openraft::EntryPayload;
    use tokio::time::sleep;

    use super::*;
    use crate::protocol::format::PlainLogId;
    use crate::protocol::raft_config::{Entry, Vote};

    const WRITES: u64 = 40;

    /// Builds an append that follows the committed entry with this index.
    fn append(index: u64, has_entry: bool) -> Request {
        let id = |index| LogId::from(PlainLogId { term: 1, index });
        Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(index)),
            entries: Vec::from_iter(has_entry.then(|| Entry {
                log_id: id(index + 1),
                payload: EntryPayload::Blank,
            })),
            leader_commit: Some(id(index)),
        }
    }

    /// Returns the number of calls, and the commits that get a notice. The writer pauses after the commits for which
    /// `pauses` returns `true`.
    async fn sent(pauses: fn(u64) -> bool, has_room: bool) -> (u64, Vec<u64>) {
        let requests = stream::iter(0..WRITES).then(|index| async move {
            if pauses(index) {
                sleep(NOTICE_DELAY_MAX * 2).await;
            }
            stream::iter([append(index, true), append(index + 1, false)])
        });
        let mut commits = Vec::new();
        let mut notices = Notices::new(Box::pin(requests.flatten()), |notice: &Request| {
            commits.extend(notice.leader_commit.map(|id| id.index));
            has_room
        });
        let mut calls = 0;
        while notices.next_call().await.is_some() {
            calls += 1;
        }
        (calls, commits)
    }

    #[tokio::test(start_paused = true)]
    async fn each_single_write_gets_a_notice() {
        assert_eq!(sent(|_| true, true).await, (WRITES, (1..=WRITES).collect()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_series_gets_notices_at_its_beginning_and_its_end() {
        let commits = (1..=16).chain([WRITES]).collect();
        assert_eq!(sent(|_| false, true).await, (WRITES, commits));
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_ends_a_series() {
        let commits = (1..=16).chain(30..=WRITES).collect();
        assert_eq!(sent(|index| index == 30, true).await, (WRITES, commits));
    }

    #[tokio::test(start_paused = true)]
    async fn a_notice_without_room_becomes_a_call() {
        assert_eq!(sent(|_| false, false).await.0, WRITES * 2);
    }
}
