//! Reads and changes the rights in the Raft log.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_engine::{Input, MemberInput};
use dhlrs_node_core::internal::wall_timestamp;
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_path::StoreName;
use dhlrs_store::{RightsStanding, RightsView, StrongInput};
use dhlrs_wire::access::{ClusterRights, RightsChange};
use dhlrs_wire::{Refusal, RefusalKind, Reply, Request};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use crate::access_text::AccessText;

/// How long a read or an edit waits for a quorum. It covers an election, and ends before a command's default timeout.
const QUORUM_TIME_MAX: Duration = Duration::from_secs(3);
/// The pause before a refused change is tried again.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

#[derive(Clone, Debug)]
pub(super) struct RightsLog {
    pub(super) node: NodeHandle,
    store: StoreName,
    /// `None`: the member has not caught up since its start.
    view: watch::Receiver<Option<RightsView>>,
}

pub(super) struct Edited<T> {
    pub(super) result: T,
    pub(super) has_changed: bool,
}

impl RightsLog {
    pub(super) fn new(node: NodeHandle, store: StoreName) -> Self {
        let view = node.shared().rights.clone();
        Self { node, store, view }
    }

    /// Makes the store report its rights to the engine, and to this type.
    pub(super) async fn subscribe(&self) {
        let store = self.store.clone();
        let input = MemberInput::Store(StrongInput::ReportRights);
        self.node
            .shared()
            .send_inputs(vec![Input::Member { store, input }])
            .await;
    }

    /// Returns the rights that this member enforces. `None`: it has not caught up, or the cluster has no rights yet.
    pub(super) fn applied(&self) -> Option<Arc<ClusterRights>> {
        let rights = self.view.borrow().as_ref()?.rights.clone();
        rights.is_founded.then_some(rights)
    }

    /// Whether the member has caught up with a leader. [`changed`](Self::changed) reports later changes.
    pub(super) fn is_current(&mut self) -> bool {
        let view = self.view.borrow_and_update();
        view.as_ref()
            .is_some_and(|view| view.standing == RightsStanding::Current)
    }

    /// This method is cancel safe.
    pub(super) async fn changed(&mut self) {
        if self.view.changed().await.is_err() {
            std::future::pending().await
        }
    }

    /// Returns rights that include every change that was committed before the call.
    pub(super) async fn read(&self) -> Result<Arc<ClusterRights>, Error> {
        self.request(None, Instant::now() + QUORUM_TIME_MAX).await
    }

    /// Replaces these rights, unless they have changed in the meantime. Returns the committed rights.
    pub(super) async fn replace(
        &self,
        rights: &Arc<ClusterRights>,
        text: &AccessText,
        author: &str,
    ) -> Result<Arc<ClusterRights>, Error> {
        let Some(change) = change(rights, text, author) else {
            return Ok(rights.clone());
        };
        self.request(Some(change), Instant::now() + QUORUM_TIME_MAX)
            .await
    }

    /// Applies an edit to the newest rights, and commits the result.
    pub(super) async fn edit<T>(
        &self,
        author: &str,
        edit: impl Fn(&mut AccessText) -> Result<T, Refusal>,
    ) -> Result<Edited<T>, Error> {
        let deadline = Instant::now() + QUORUM_TIME_MAX;
        let mut unanswered: Option<(RightsChange, Edited<T>)> = None;
        loop {
            let rights = match self.request(None, deadline).await {
                Ok(rights) => rights,
                Err(error) if error.is_outage() => return Err(no_quorum(unanswered.is_some())),
                Err(error) => return Err(error),
            };
            if let Some((_, edited)) = unanswered.take_if(|(change, _)| rights.reflects(change)) {
                return Ok(edited);
            }
            let mut text = AccessText::of_cluster(&rights);
            text.drop_expired(wall_timestamp());
            let before = text.clone();
            let result = edit(&mut text)?;
            text.conclude_change(&before);
            let has_changed = text != before;
            let edited = Edited {
                result,
                has_changed,
            };
            let Some(change) = change(&rights, &text, author) else {
                return Ok(edited);
            };
            match self.request(Some(change.clone()), deadline).await {
                Ok(_) => return Ok(edited),
                Err(error) if error.outcome_unknown() => unanswered = Some((change, edited)),
                Err(error) if error.is_outage() => {}
                Err(error) if error.refusal() == Some(RefusalKind::PreconditionFailed) => {}
                Err(error) => return Err(error),
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends a request to the store, and waits until this member has applied the version in the answer.
    async fn request(
        &self,
        change: Option<RightsChange>,
        deadline: Instant,
    ) -> Result<Arc<ClusterRights>, Error> {
        let is_change = change.is_some();
        let left = deadline.saturating_duration_since(Instant::now());
        let timeout_ms = u64::try_from(left.as_millis()).unwrap_or(u64::MAX);
        if timeout_ms == 0 {
            return Err(no_quorum(false));
        }
        let (node, store) = (self.node.name().clone(), Some(self.store.clone()));
        let request = Request::Rights(change.map(Box::new));
        let call = self.node.shared().request(node, store, request, timeout_ms);
        let Reply::RightsVersion(version) = call.await?.answer().await? else {
            return Err(Error::unexpected());
        };
        let mut view = self.view.clone();
        let applied = view.wait_for(|view| {
            view.as_ref()
                .is_some_and(|view| view.rights.version >= version)
        });
        match timeout_at(deadline, applied).await {
            Ok(Ok(view)) => Ok(view.as_ref().ok_or_else(Error::closed)?.rights.clone()),
            Ok(Err(_)) => Err(Error::closed()),
            Err(_) => Err(no_quorum(is_change)),
        }
    }
}

/// `None`: the rights are in force, and equal the text.
fn change(rights: &ClusterRights, text: &AccessText, author: &str) -> Option<RightsChange> {
    let change = rights.change_to(&text.entries(), author);
    let is_empty = change.added.is_empty() && change.removed.is_empty();
    (!is_empty || !rights.is_founded).then_some(change)
}

fn no_quorum(may_be_committed: bool) -> Error {
    let message = "a change of a cluster's rights needs a quorum, and this member reaches none";
    let error = Error::from(Refusal::new(RefusalKind::Unavailable, message));
    if may_be_committed {
        error.with_unknown_outcome()
    } else {
        error
    }
}
