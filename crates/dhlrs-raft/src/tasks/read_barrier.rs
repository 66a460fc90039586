//! Confirms that the local replica has applied all committed entries, so that reads are linearizable.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_store::StrongInput;
use openraft::ReadPolicy;
use tokio::sync::watch;
use tokio::time::sleep;

use crate::machine::Raft;
use crate::mutex::lock;
use crate::protocol::message::{Answer, Call};
use crate::protocol::raft_config::MemberId;
use crate::state::Shared;

/// The pause after an attempt that has failed.
const RETRY_TIME: Duration = Duration::from_millis(20);

/// Serves the store's confirmation requests, one at a time.
pub(crate) async fn answer_store(shared: Arc<Shared>, raft: Raft, mut asked: watch::Receiver<u64>) {
    while asked.changed().await.is_ok() {
        let number = *asked.borrow_and_update();
        confirm(&shared, &raft).await;
        if shared
            .to_store(StrongInput::Confirmed { number })
            .await
            .is_err()
        {
            return;
        }
    }
}

/// Waits until this member has applied all entries that are committed now. Retries after each change of the leader.
pub(crate) async fn confirm(shared: &Shared, raft: &Raft) {
    let mut leaders = shared.leader.subscribe();
    loop {
        let leader = *leaders.borrow_and_update();
        let attempt = async {
            let Some(leader) = leader else {
                return std::future::pending().await;
            };
            while attempt(shared, raft, leader).await.is_none() {
                sleep(RETRY_TIME).await;
            }
        };
        tokio::select! {
            () = attempt => return,
            _ = leaders.changed() => {}
        }
    }
}

async fn attempt(shared: &Shared, raft: &Raft, leader: MemberId) -> Option<()> {
    let index = match leader == shared.id {
        true => read_index(shared, raft).await?,
        false => match shared.call_raft(leader, Call::ReadIndex).await {
            Ok(Answer::Index(index)) => index,
            _ => return None,
        },
    };
    let mut applied = shared.applied.subscribe();
    let reached = applied.wait_for(|applied| applied.index >= Some(index));
    reached.await.ok().map(drop)
}

/// Returns an index that covers all committed entries, after a quorum has confirmed leadership. `None`: this member
/// does not lead, or its store may still have bag nodes that expired before its term.
pub(crate) async fn read_index(shared: &Shared, raft: &Raft) -> Option<u64> {
    // Read first, so that the index covers the removals.
    let swept = lock(&shared.lead).filter(|lead| lead.is_swept);
    let linearizer = raft.get_read_linearizer(ReadPolicy::ReadIndex).await.ok()?;
    let read = linearizer.read_log_id();
    let is_swept = swept.is_some_and(|lead| lead.term == read.committed_leader_id().term);
    // The store does not lead before the group is founded. A reader then learns from its own store what is missing.
    let applied = shared.applied.borrow();
    let is_unfounded = !applied.has_incarnation && applied.index >= Some(read.index());
    (is_swept || is_unfounded).then_some(read.index())
}
