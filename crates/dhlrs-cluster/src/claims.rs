//! Claims: the bag nodes by which a session holds a lock or an item of a queue.
//!
//! A claim has the label `S-n`, where S is the session. It has one owner in its process. When the owner is dropped, the claim
//! is released; if that fails, housekeeping finds it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};

use dhlrs_bag::{Edit, GuardedEdit, Snapshot};
use dhlrs_path::Path;
use tokio::sync::Notify;

use crate::error::ClusterError;
use crate::housekeeping::{Chore, do_all};
use crate::layout::{LOCKS, is_random_label};
use crate::process::{Process, lock};
use crate::queue::returning;
use crate::session::Session;

/// The most dropped claims that wait for their release. Housekeeping finds further ones.
const DROPPED_MAX: usize = 4_096;

/// The claims of this process.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    state: Mutex<State>,
    has_dropped: Notify,
}

#[derive(Debug, Default)]
struct State {
    last_number: u64,
    /// The labels of the claims that have an owner.
    owned: BTreeSet<String>,
    /// Each with [`Claim::release`].
    dropped: Vec<(Path<'static>, Option<Vec<GuardedEdit>>)>,
    /// The labels of the newest claims that were dropped before the program got their items.
    undelivered: VecDeque<String>,
}

impl Claims {
    pub(crate) fn is_owned(&self, label: &str) -> bool {
        lock(&self.state).owned.contains(label)
    }

    pub(crate) fn has_any(&self) -> bool {
        !lock(&self.state).owned.is_empty()
    }
}

/// The label of the session that has made a claim. `None`: `label` is not that of a claim.
pub(crate) fn session_of(label: &str) -> Option<&str> {
    let (session, number) = label.split_once('-')?;
    let is_number = !number.starts_with(['0', '+']) && number.parse::<u64>().is_ok();
    (is_number && is_random_label(session)).then_some(session)
}

/// The owner of a claim. It exists before the claim is written.
pub(crate) struct Claim {
    pub(crate) process: Arc<Process>,
    pub(crate) session: Session,
    pub(crate) label: String,
    pub(crate) path: Path<'static>,
    /// Whether the tree may have the claim.
    may_exist: bool,
    /// Whether the claim is for an item that the program has not got yet.
    pub(crate) is_undelivered: bool,
    /// The edits that release the claim. `None`: they follow from the tree.
    pub(crate) release: Option<Vec<GuardedEdit>>,
}

impl Claim {
    /// A new claim in a bag. It waits while the process has no session.
    pub(crate) async fn new(
        process: &Arc<Process>,
        bag: &Path<'static>,
    ) -> Result<Self, ClusterError> {
        let session = Session::of(process).await?;
        let mut state = lock(&process.claims.state);
        state.last_number += 1;
        let label = format!("{}-{}", session.label, state.last_number);
        let path = bag.child(&label)?;
        state.owned.insert(label.clone());
        Ok(Self {
            process: process.clone(),
            session,
            label,
            path,
            may_exist: true,
            is_undelivered: false,
            release: None,
        })
    }

    /// Notes that the tree does not have the claim, so that it needs no release.
    pub(crate) fn note_gone(&mut self) {
        self.may_exist = false;
    }

    /// Runs a future for as long as the claim's session lasts. `None`: the session is lost.
    pub(crate) async fn while_alive<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            () = self.session.lost(&self.process) => None,
            value = future => Some(value),
        }
    }

    /// Waits until the session is lost, or the claim is gone. The local copy must have had the claim.
    pub(crate) async fn lost(&self) {
        let is_gone = |tree: &Snapshot, _| tree.stored_node(&self.path).is_none().then_some(());
        self.while_alive(self.process.first.store.published_when(is_gone))
            .await;
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let claims = &self.process.claims;
        let mut state = lock(&claims.state);
        state.owned.remove(&self.label);
        if self.may_exist && self.is_undelivered {
            if state.undelivered.len() == DROPPED_MAX {
                state.undelivered.pop_front();
            }
            state.undelivered.push_back(self.label.clone());
        }
        if self.may_exist && state.dropped.len() < DROPPED_MAX {
            state.dropped.push((self.path.clone(), self.release.take()));
            claims.has_dropped.notify_one();
        }
    }
}

impl std::fmt::Debug for Claim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Claim({})", self.path)
    }
}

/// The edits that release a claim. `None`: it is that of an item, and this tree does not have it.
pub(crate) fn releasing(
    claims: &Claims,
    tree: &Snapshot,
    claim: &Path<'static>,
) -> Option<Vec<GuardedEdit>> {
    match claim.head(1).as_str() {
        LOCKS => Some(vec![
            Edit::Remove {
                path: claim.clone(),
            }
            .into(),
        ]),
        _ => {
            let (item, state) = (tree.stored_node(claim)?, lock(&claims.state));
            let was_delivered = state
                .undelivered
                .iter()
                .all(|own| own != item.label().as_str());
            returning(item, was_delivered).ok()
        }
    }
}

/// Releases claims as their owners are dropped. Each release follows the write that made the claim, in the same outbox.
pub(crate) async fn release_dropped(process: Arc<Process>) {
    loop {
        process.claims.has_dropped.notified().await;
        let dropped = std::mem::take(&mut lock(&process.claims.state).dropped);
        let Ok((tree, _)) = process.first.copy() else {
            return;
        };
        let chores = dropped
            .into_iter()
            .filter_map(|(claim, release)| {
                release.or_else(|| releasing(&process.claims, &tree, &claim))
            })
            .map(Chore::from)
            .collect();
        drop(tree);
        do_all(&process, &process.first, chores).await;
    }
}
