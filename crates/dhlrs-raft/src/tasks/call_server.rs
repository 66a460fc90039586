//! Reads the node's port, and answers the calls of other members.

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use dhlrs_engine::MemberOutput;
use dhlrs_store::StrongOutput;
use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest, VoteRequest};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::error::{RaftError, RaftErrorKind};
use crate::machine::Raft;
use crate::mutex::lock;
use crate::protocol::message::{Answer, Call, MemberInfo, Message, NOTICE};
use crate::protocol::raft_config::{
    CommitGroup, GroupId, MemberId, Snapshot, SnapshotData, Types, Vote,
};
use crate::state::Shared;
use crate::tasks::history_copy;
use crate::tasks::read_barrier::read_index;

/// The maximum number of Raft calls served concurrently.
const RAFT_CALLS_MAX: usize = 1_024;
/// The maximum number of application calls served concurrently.
const APPLICATION_CALLS_MAX: usize = 16_384;

/// An application call from another member.
#[derive(Debug)]
pub struct IncomingCall {
    /// The content of the call.
    pub bytes: Bytes,
    /// The sender for the answer. If it is dropped, the caller waits until its timeout.
    pub answer: oneshot::Sender<Bytes>,
}

/// Hands each output of the node to the task that needs it. Never waits for any of those tasks.
pub(crate) struct Serving {
    pub(crate) shared: Arc<Shared>,
    /// Empty while the checkpoint is being installed.
    pub(crate) raft: Arc<OnceLock<Raft>>,
    pub(crate) answers: mpsc::Sender<StrongOutput>,
    /// The newest proposal. An earlier proposal that was not consumed belongs to an earlier period of leadership.
    pub(crate) proposal: watch::Sender<CommitGroup>,
    /// The sequence number of the store's newest `Confirm`.
    pub(crate) confirm: watch::Sender<u64>,
    pub(crate) incoming: mpsc::Sender<IncomingCall>,
    pub(crate) raft_calls: JoinSet<()>,
    pub(crate) application_calls: JoinSet<()>,
}

impl Serving {
    pub(crate) async fn run(mut self, mut outputs: mpsc::Receiver<MemberOutput>) {
        while let Some(output) = outputs.recv().await {
            while self.raft_calls.try_join_next().is_some() {}
            while self.application_calls.try_join_next().is_some() {}
            self.take(output);
        }
        self.shared.stop(RaftError::closed());
    }

    fn take(&mut self, output: MemberOutput) {
        let links = &self.shared.links;
        match output {
            MemberOutput::Store(StrongOutput::Propose { lead, records }) => {
                self.proposal.send_replace(CommitGroup { lead, records });
            }
            MemberOutput::Store(StrongOutput::Confirm { number }) => {
                self.confirm.send_replace(number);
            }
            MemberOutput::Store(StrongOutput::Swept { lead }) => {
                if let Some(own) = lock(&self.shared.lead).as_mut() {
                    own.is_swept |= own.id == lead;
                }
            }
            MemberOutput::Store(StrongOutput::Drain(is_wanted)) => {
                self.shared.is_draining.store(is_wanted, Ordering::Relaxed);
            }
            MemberOutput::Store(StrongOutput::Memory(memory)) => {
                *lock(&self.shared.memory) = memory
            }
            MemberOutput::Store(StrongOutput::Failed(why)) => {
                self.shared
                    .stop(RaftError::new(RaftErrorKind::Unreadable, why));
            }
            // The state machine sends one request at a time, so the queue always has room for the answer.
            MemberOutput::Store(answer) => drop(self.answers.try_send(answer)),
            MemberOutput::LinkUp { link, name } => lock(links).up(link, name),
            MemberOutput::LinkDown { link } => {
                lock(links).down(link);
                self.shared.news.notify_one();
            }
            MemberOutput::Unsent { call } => lock(links).answer(None, call, Answer::Refused),
            MemberOutput::Received { link, bytes } => match postcard::from_bytes(&bytes) {
                Ok(Message::Info(info)) => self.note_info(link, info),
                Ok(Message::Answer { number, answer }) => {
                    lock(links).answer(Some(link), number, answer);
                }
                Ok(Message::Call {
                    number,
                    group,
                    from,
                    to,
                    call,
                }) => {
                    let call = self.admits(group, to, &call).then_some(call);
                    self.serve(link, number, from, call);
                }
                Err(error) => warn_undecodable(&error),
            },
        }
    }

    fn note_info(&self, link: u64, info: MemberInfo) {
        if let Some(committed) = info
            .standing_of(self.shared.id)
            .and_then(|standing| standing.lost_upto)
        {
            self.shared.journal.raise_floor(committed.into());
        }
        if let Some(link) = lock(&self.shared.links).by_number.get_mut(&link) {
            link.info = Some(info);
        }
    }

    /// Whether a call is for this member of this group. The first append or snapshot makes a new member join the
    /// caller's group.
    fn admits(&self, group: GroupId, to: MemberId, call: &Call) -> bool {
        let (shared, journal) = (&self.shared, &self.shared.journal);
        let may_join = shared.options.shard == 0
            && matches!(
                call,
                Call::Append { .. } | Call::Chunk { .. } | Call::Part { .. }
            );
        let takes_part = matches!(call, Call::Application(_)) || journal.failure().is_none();
        to == shared.id
            && takes_part
            && match may_join {
                true => journal.join(group) == group,
                false => journal.member().group == Some(group),
            }
    }

    /// Answers a call in a task of its own. `None`: the call is refused.
    fn serve(&mut self, link: u64, number: u64, from: MemberId, call: Option<Call>) {
        let is_minor = call.as_ref().is_some_and(Call::is_minor);
        let (tasks, tasks_max) = match is_minor {
            true => (&mut self.application_calls, APPLICATION_CALLS_MAX),
            false => (&mut self.raft_calls, RAFT_CALLS_MAX),
        };
        if tasks.len() >= tasks_max {
            let answer = Answer::Refused;
            self.shared
                .try_send(link, &Message::Answer { number, answer }, is_minor);
            return;
        }
        let (shared, raft, incoming) = (
            self.shared.clone(),
            self.raft.clone(),
            self.incoming.clone(),
        );
        tasks.spawn(async move {
            let answer = match (call, raft.get()) {
                (Some(Call::Application(bytes)), _) => {
                    let (answer, answered) = oneshot::channel();
                    match incoming.try_send(IncomingCall { bytes, answer }) {
                        Ok(()) => match answered.await {
                            Ok(bytes) => Some(Answer::Application(bytes)),
                            Err(_) => return,
                        },
                        Err(_) => None,
                    }
                }
                (Some(call), Some(raft)) => execute(&shared, raft, (link, from), call).await,
                _ => None,
            };
            if number == NOTICE {
                return;
            }
            let answer = answer.unwrap_or(Answer::Refused);
            shared
                .send(link, &Message::Answer { number, answer }, None, is_minor)
                .await;
        });
    }
}

/// Executes a Raft call. Returns `None` if the call fails.
async fn execute(
    shared: &Shared,
    raft: &Raft,
    (link, from): (u64, MemberId),
    call: Call,
) -> Option<Answer> {
    let call = match call {
        Call::Part {
            transfer,
            offset,
            bytes,
            is_last,
        } => {
            let mut links = lock(&shared.links);
            let joined = links
                .by_number
                .get_mut(&link)?
                .join_part(transfer, offset, &bytes)?;
            if !is_last {
                return Some(Answer::Done);
            }
            postcard::from_bytes(&std::mem::take(joined))
                .inspect_err(warn_undecodable)
                .ok()?
        }
        whole => whole,
    };
    Some(match call {
        Call::Append {
            vote,
            previous,
            entries,
            committed,
        } => {
            let request = AppendEntriesRequest::<Types> {
                vote: vote.into(),
                prev_log_id: previous.map(Into::into),
                entries: entries.into_iter().map(Into::into).collect(),
                leader_commit: committed.map(Into::into),
            };
            let sent = request.last_log_id();
            let answer = match raft.append_entries(request).await.ok()? {
                Ok(last) if last < sent => Answer::Partial(last.map(Into::into)),
                Ok(_) => Answer::Done,
                Err(AppendError::Conflict { .. }) => Answer::Conflict,
                Err(AppendError::HigherVote(vote)) => return Some(Answer::HasVote((&vote).into())),
            };
            if let Some(committed) = committed.filter(|committed| committed.term == vote.term) {
                shared.note_commit(committed.index);
            }
            *lock(&shared.heard) = Some((from, Instant::now()));
            if *shared.leader.borrow() != Some(from) {
                shared.news.notify_one();
            }
            answer
        }
        Call::Vote {
            vote,
            last,
            is_transfer,
            is_pre_vote,
        } => {
            // The vote request does not identify the leader that is transferring leadership. Infer that leader from
            // this member's own vote in the term before the candidate's term.
            let own_vote = shared.journal.vote();
            let previous =
                own_vote.filter(|own| Some(own.leader_id.term) == vote.term.checked_sub(1));
            let request = VoteRequest {
                vote: vote.into(),
                last_log_id: last.map(Into::into),
                leadership_transfer_from: previous.filter(|_| is_transfer),
            };
            if !shared.journal.floor().may_elect(request.last_log_id) {
                return None;
            }
            let response = match is_pre_vote {
                true => raft.pre_vote(request).await.ok()?,
                false => raft.vote(request).await.ok()?,
            };
            Answer::Voted {
                vote: (&response.vote).into(),
                is_granted: response.vote_granted,
                last: response.last_log_id.map(Into::into),
            }
        }
        Call::Chunk {
            transfer,
            index,
            bytes,
        } => {
            let mut chunks = arrived(shared, link, transfer, index)?;
            chunks.push(bytes.into());
            lock(&shared.links).by_number.get_mut(&link)?.snapshot = Some((transfer, chunks));
            Answer::Done
        }
        Call::Snapshot {
            transfer,
            chunks,
            vote,
            meta,
        } => {
            let snapshot = Snapshot {
                meta: meta.into(),
                snapshot: SnapshotData::Received(arrived(shared, link, transfer, chunks)?),
            };
            let response = raft
                .install_full_snapshot(vote.into(), snapshot)
                .await
                .ok()?;
            Answer::HasVote((&response.vote).into())
        }
        Call::TransferLeader { vote, to, last } => {
            let request = TransferLeaderRequest::new(Vote::from(vote), to, last.map(Into::into));
            raft.handle_transfer_leader(request).await.ok()?.ok()?;
            Answer::Done
        }
        Call::ReadIndex => Answer::Index(read_index(shared, raft).await?),
        Call::History(call) => history_copy::answer(shared, call).await?,
        Call::Application(_) | Call::Part { .. } => return None,
    })
}

/// Takes the first `count` chunks of a transfer. `None`: the received chunks do not match.
fn arrived(shared: &Shared, link: u64, transfer: u64, count: u64) -> Option<Vec<Vec<u8>>> {
    match lock(&shared.links)
        .by_number
        .get_mut(&link)?
        .snapshot
        .take()
    {
        _ if count == 0 => Some(Vec::new()),
        Some((own, chunks)) if own == transfer && chunks.len() as u64 == count => Some(chunks),
        _ => None,
    }
}

fn warn_undecodable(error: &impl std::error::Error) {
    tracing::warn!(%error, "a message from another member cannot be decoded");
}
