//! Raft's calls to another member.

use std::sync::Arc;

use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, RaftNetworkFactory, RaftNetworkV2};
use tokio::time::Instant;

use crate::calls::{CALL_TIME_MAX, CallError};
use crate::files::blocking;
use crate::machine::SnapshotData;
use crate::message::{Answer, Call};
use crate::raft_config::{MemberId, Snapshot, Types, Vote, random};
use crate::shared::{Shared, lock};

pub(crate) struct Network(pub(crate) Arc<Shared>);

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, to: MemberId, _: &EmptyNode) -> Client {
        let shared = self.0.clone();
        Client { shared, to }
    }
}

/// Calls one member. It ignores the deadlines of openraft: they are shorter than a large append or a slow sync may take.
pub(crate) struct Client {
    shared: Arc<Shared>,
    to: MemberId,
}

type Failed = Unreachable<Types>;

impl Client {
    async fn call(&self, call: Call) -> Result<Answer, Failed> {
        let answer = self.shared.call(self.to, call, Some(CALL_TIME_MAX)).await;
        answer.map_err(|error| Failed::new(&error))
    }

    async fn ask_for_vote(
        &self,
        request: VoteRequest<Types>,
        is_pre_vote: bool,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let call = Call::Vote {
            vote: (&request.vote).into(),
            last: request.last_log_id.map(Into::into),
            is_transfer: request.leadership_transfer,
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

    async fn send_snapshot(&self, vote: Vote, snapshot: Snapshot) -> Result<Vote, Failed> {
        let SnapshotData::Stored(covers) = snapshot.snapshot else {
            return Err(unexpected());
        };
        let unreadable = |error| {
            tracing::warn!(%error, "a checkpoint cannot be read for another member");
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
            let Some(bytes) = chunk.map(Into::into) else {
                break;
            };
            self.call(Call::Chunk {
                transfer,
                index,
                bytes,
            })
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

fn unexpected() -> Failed {
    Failed::from_string("the answer does not fit the call")
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        let call = Call::Append {
            vote: (&request.vote).into(),
            previous: request.prev_log_id.map(Into::into),
            entries: request.entries.iter().map(Into::into).collect(),
            committed: request.leader_commit.map(Into::into),
        };
        let response = match self.call(call).await? {
            Answer::Done => AppendEntriesResponse::Success,
            Answer::Partial(last) => AppendEntriesResponse::PartialSuccess(last.map(Into::into)),
            Answer::Conflict => AppendEntriesResponse::Conflict,
            Answer::HasVote(vote) => AppendEntriesResponse::HigherVote(vote.into()),
            _ => return Err(unexpected().into()),
        };
        lock(&self.shared.links)
            .answered
            .insert(self.to, Instant::now());
        Ok(response)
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
