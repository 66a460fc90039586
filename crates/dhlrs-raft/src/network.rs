//! Raft's calls to another member.

mod notices;
pub(crate) mod parts;

use std::sync::Arc;

use futures_util::{Stream, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, RaftNetworkFactory, RaftNetworkV2};
use tokio::time::{Instant, timeout};

use crate::disk::files::blocking;
use crate::mutex::lock;
use crate::network::notices::Notices;
use crate::network::parts::{FIRST_PART_BYTES, Pacer};
use crate::protocol::format::entry_bytes;
use crate::protocol::message::{Answer, Call};
use crate::protocol::raft_config::{
    Entry, LogId, MemberId, Snapshot, SnapshotData, Types, Vote, random,
};
use crate::state::Shared;
use crate::state::calls::CallError;

pub(crate) struct Network(pub(crate) Arc<Shared>);

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, to: MemberId, _: &EmptyNode) -> Client {
        let shared = self.0.clone();
        Client {
            shared,
            to,
            pacer: Pacer::new(),
            log_end: None,
            sends_heartbeats: false,
        }
    }

    async fn new_heartbeat_client(&mut self, to: MemberId, node: &EmptyNode) -> Client {
        Client {
            sends_heartbeats: true,
            ..self.new_client(to, node).await
        }
    }
}

/// Calls one member. Only heartbeats observe the deadlines of openraft: a large append or a slow sync may take longer.
pub(crate) struct Client {
    shared: Arc<Shared>,
    to: MemberId,
    pacer: Pacer,
    /// The last entry that this client has sent successfully. `None`: the member may have later entries.
    log_end: Option<LogId>,
    sends_heartbeats: bool,
}

type Failed = Unreachable<Types>;
type Answers<'s> = BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>;

impl Client {
    async fn call(&self, call: Call) -> Result<Answer, Failed> {
        let answer = self.shared.call_raft(self.to, call).await;
        answer.map_err(|error| Failed::new(&error))
    }

    async fn call_in_parts(&mut self, call: Call, bytes: usize) -> Result<Answer, Failed> {
        let answer = self.pacer.call(&self.shared, self.to, call, bytes).await;
        answer.map_err(|error| Failed::new(&error))
    }

    /// Appends these entries after the first `skipped` entries of a request.
    async fn append(
        &mut self,
        request: &AppendEntriesRequest<Types>,
        skipped: usize,
        entries: &[Entry],
    ) -> Result<AppendResult<Types>, Failed> {
        let end = |entries: &[Entry]| entries.last().map(|entry| entry.log_id);
        let previous = end(&request.entries[..skipped]).or(request.prev_log_id);
        let call = append_call(request, previous, entries);
        let acknowledged = lock(&self.shared.rollbacks).acknowledged(self.to, &request.vote);
        let response = match self.call_in_parts(call, bytes_of(entries)).await? {
            Answer::Done => {
                let last = end(entries).or(previous);
                lock(&self.shared.rollbacks).note_acknowledged(self.to, request.vote, last);
                Ok(last)
            }
            Answer::Partial(last) => Ok(last.map(Into::into)),
            Answer::Conflict => {
                if let Some(acknowledged) = acknowledged.filter(|last| previous <= Some(*last)) {
                    lock(&self.shared.rollbacks)
                        .note_loss(self.to, request.leader_commit.unwrap_or(acknowledged));
                }
                let log_id = previous.ok_or_else(unexpected)?;
                Err(AppendError::Conflict { log_id, hint: None })
            }
            Answer::HasVote(vote) => Err(AppendError::HigherVote(vote.into())),
            _ => return Err(unexpected()),
        };
        lock(&self.shared.links)
            .answered
            .insert(self.to, Instant::now());
        Ok(response)
    }

    /// Probes the follower with empty appends to find out how many entries of a request it already has. The probes
    /// queue behind all messages in flight. `None`: the follower rejects even the start of the request.
    async fn count_present(
        &mut self,
        request: &AppendEntriesRequest<Types>,
    ) -> Result<Option<usize>, Failed> {
        let (mut present, mut unknown) = (None, 0..request.entries.len() + 1);
        while !unknown.is_empty() {
            let count = unknown.start.midpoint(unknown.end);
            match self.append(request, count, &[]).await? {
                Ok(_) => (present, unknown.start) = (Some(count), count + 1),
                Err(_) => unknown.end = count,
            }
        }
        Ok(present)
    }

    async fn ask_for_vote(
        &self,
        request: VoteRequest<Types>,
        is_pre_vote: bool,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        if !self.shared.journal.floor().may_elect(request.last_log_id) {
            return Err(Failed::from_string("this member has lost log entries").into());
        }
        let call = Call::Vote {
            vote: (&request.vote).into(),
            last: request.last_log_id.map(Into::into),
            is_transfer: request.leadership_transfer_from.is_some(),
            is_pre_vote,
        };
        match self.call(call).await? {
            Answer::Voted {
                vote,
                is_granted,
                last,
            } => Ok(VoteResponse::new(
                Vote::from(vote),
                last.map(Into::into),
                is_granted,
            )),
            _ => Err(unexpected().into()),
        }
    }

    async fn send_snapshot(&mut self, vote: Vote, snapshot: Snapshot) -> Result<Vote, Failed> {
        let SnapshotData::Stored(covers) = snapshot.snapshot else {
            return Err(unexpected());
        };
        let unreadable = |error| {
            tracing::warn!(%error, "cannot read a checkpoint to send it to another member");
            Failed::new(&error)
        };
        if lock(&self.shared.links).to(self.to).is_none() {
            return Err(Failed::new(&CallError::NotDelivered));
        }
        let (files, transfer) = (
            self.shared.journal.files.clone(),
            random().map_err(unreadable)?,
        );
        let mut image = blocking(move || files.read_image(covers))
            .await
            .map_err(unreadable)?;
        let mut index = 0;
        loop {
            let chunk;
            let read = blocking(move || Ok((image.next().transpose()?, image)));
            (chunk, image) = read.await.map_err(unreadable)?;
            let Some(chunk) = chunk else {
                break;
            };
            let (length, bytes) = (chunk.len(), chunk.into());
            self.call_in_parts(
                Call::Chunk {
                    transfer,
                    index,
                    bytes,
                },
                length,
            )
            .await?;
            index += 1;
        }
        let last = Call::Snapshot {
            transfer,
            chunks: index,
            vote: (&vote).into(),
            meta: (&snapshot.meta).into(),
        };
        match self.shared.call(self.to, last, None).await {
            Ok(Answer::HasVote(vote)) => Ok(vote.into()),
            Ok(_) => Err(unexpected()),
            Err(error) => Err(Failed::new(&error)),
        }
    }
}

fn append_call(
    request: &AppendEntriesRequest<Types>,
    previous: Option<LogId>,
    entries: &[Entry],
) -> Call {
    Call::Append {
        vote: (&request.vote).into(),
        previous: previous.map(Into::into),
        entries: entries.iter().map(Into::into).collect(),
        committed: request.leader_commit.map(Into::into),
    }
}

fn bytes_of(entries: &[Entry]) -> usize {
    entries.iter().map(entry_bytes).sum()
}

fn unexpected() -> Failed {
    Failed::from_string("the answer does not match the call")
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // openraft sends no heartbeat while another heartbeat is in flight. Without a deadline, a single lost heartbeat
        // would therefore start an election.
        if self.sends_heartbeats {
            let answer = timeout(option.hard_ttl(), self.append(&request, 0, &[])).await;
            return Ok(answer.map_err(|elapsed| Failed::new(&elapsed))??);
        }
        if request.entries.is_empty() {
            return Ok(self.append(&request, 0, &[]).await?);
        }
        let continues = self
            .log_end
            .take()
            .is_some_and(|end| Some(end) == request.prev_log_id);
        // Without a probe, a new leader or a leader whose call timed out would resend entries that the member already
        // has.
        let is_small = bytes_of(&request.entries) <= FIRST_PART_BYTES;
        let present = match continues || is_small {
            true => Some(0),
            false => self.count_present(&request).await?,
        };
        let Some(present) = present else {
            return Ok(self.append(&request, 0, &[]).await?);
        };
        let missing = &request.entries[present..];
        let response = self.append(&request, present, missing).await?;
        match response {
            Ok(last) if last == request.last_log_id() && (continues || !is_small) => {
                self.log_end = missing.last().map(|entry| entry.log_id)
            }
            // openraft expects a conflict only at the beginning of its request, so a conflict after the probed entries
            // is an error.
            Err(AppendError::Conflict { .. }) if present > 0 => return Err(unexpected().into()),
            _ => {}
        }
        Ok(response)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<Answers<'s>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let (shared, to) = (self.shared.clone(), self.to);
        let notices = Notices::new(requests, move |notice: &AppendEntriesRequest<Types>| {
            shared.notify(to, append_call(notice, notice.prev_log_id, &[]))
        });
        let calls = stream::unfold(notices, |mut notices| async move {
            Some((notices.next_call().await?, notices))
        });
        stream_append_sequential(self, Box::pin(calls), option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_for_vote(request, false).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_for_vote(request, true).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancelled: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            sent = self.send_snapshot(vote, snapshot) => Ok(SnapshotResponse::new(sent?)),
            closed = cancelled => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let call = Call::TransferLeader {
            vote: request.from_leader().into(),
            to: *request.to_node_id(),
            last: request.last_log_id().copied().map(Into::into),
        };
        self.call(call).await?;
        Ok(Ok(()))
    }
}
