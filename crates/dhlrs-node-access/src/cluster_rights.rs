//! The rights of a cluster, as the admin requests at a member see them. Decision 0090 explains the design.

mod file_edits;
mod founding;
mod log;
mod members;
mod upkeep;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_node_core::internal::refusal_of;
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_path::StoreName;
use dhlrs_wire::access::{AccessChange, AdminReply, AdminRequest, MemberOutcome};
use dhlrs_wire::{Refusal, RefusalKind};
use futures_util::future::{BoxFuture, join_all};
use tokio::sync::watch;
use tokio::time::timeout;

use self::log::RightsLog;
use self::members::MEMBER_TIMEOUT;
pub(crate) use self::upkeep::Upkeep;
use self::upkeep::{MemberFile, Progress};
use crate::access_source::AccessSource;
use crate::access_text::AccessText;

/// How long a request waits for a member to catch up. A cluster accepts writes a moment before it has its rights.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct MemberRights {
    pub(crate) source: Arc<AccessSource>,
    /// The rights at `version`, or the member's file while that is 0.
    pub(crate) text: AccessText,
    version: u64,
    store: StoreName,
    progress: watch::Receiver<Progress>,
    /// `None`: the task of the upkeep has taken it.
    file: Option<Box<MemberFile>>,
    /// `None`: the node has not started yet.
    log: Option<RightsLog>,
}

impl MemberRights {
    /// Reads the member's access file. `store` is the cluster's first strong store.
    pub(crate) fn open(
        source: AccessSource,
        store: StoreName,
        data_dir: Option<&Path>,
    ) -> Result<Self, String> {
        let source = Arc::new(source);
        let file = MemberFile::open(source.clone(), data_dir)?;
        let progress = file.progress();
        let text = progress.borrow().file.clone().unwrap_or_default();
        Ok(Self {
            source,
            text,
            version: 0,
            store,
            progress,
            file: Some(Box::new(file)),
            log: None,
        })
    }

    /// Returns the task that keeps the member's file and the log in step. `None`: it has been returned before.
    pub(crate) fn start(&mut self, node: &NodeHandle) -> Option<Upkeep> {
        let log = RightsLog::new(node.clone(), self.store.clone());
        self.log = Some(log.clone());
        Some(Upkeep::new(*self.file.take()?, log))
    }

    /// Takes the rights that the member has applied. Returns `false` if it has not caught up with them.
    pub(crate) fn refresh(&mut self) -> bool {
        let Some(rights) = self.log.as_ref().and_then(RightsLog::applied) else {
            return false;
        };
        if std::mem::replace(&mut self.version, rights.version) != rights.version {
            self.text = AccessText::of_cluster(&rights);
        }
        true
    }

    /// Waits for a short time until the member has caught up.
    pub(crate) fn catch_up(&self) -> impl Future<Output = ()> + use<> {
        let mut progress = self.progress.clone();
        async move {
            let caught_up = progress.wait_for(|progress| progress.version > 0);
            let _ = timeout(CATCH_UP_TIME_MAX, caught_up).await;
        }
    }

    pub(crate) async fn edit<T: Send>(
        &mut self,
        author: &str,
        edit: impl Fn(&mut AccessText) -> Result<T, Refusal> + Sync,
    ) -> Result<(T, bool), Error> {
        let source = &self.source;
        let checked = |text: &mut AccessText| {
            let was_valid = source.check(text).is_ok();
            let result = edit(text)?;
            match source.check(text) {
                Err(why) if was_valid => {
                    let message = format!("nothing was changed: {why}");
                    Err(Refusal::new(RefusalKind::Invalid, message))
                }
                _ => Ok(result),
            }
        };
        let log = self.log.as_mut().ok_or_else(Error::closed)?;
        let edited = log.edit(author, checked).await?;
        self.refresh();
        Ok((edited.result, edited.has_changed))
    }

    /// Returns the answer to another member's question. `None`: the request is no such question.
    pub(crate) fn answer(
        &self,
        request: &AdminRequest,
    ) -> Option<BoxFuture<'static, Result<AdminReply, Error>>> {
        let progress = self.progress.clone();
        match *request {
            AdminRequest::OwnFile => {
                let file = progress.borrow().file.as_ref().map(ToString::to_string);
                Some(Box::pin(async { Ok(AdminReply::OwnFile(file)) }))
            }
            AdminRequest::AwaitRights { version } => Some(Box::pin(async move {
                reach(progress, version).await?;
                Ok(AdminReply::Edited(AccessChange::default()))
            })),
            _ => None,
        }
    }

    /// Waits until each member that is reachable enforces the rights that this member has.
    pub(crate) fn spread(
        &self,
        node: NodeHandle,
    ) -> impl Future<Output = Vec<MemberOutcome>> + use<> {
        let (progress, version) = (self.progress.clone(), self.version);
        async move {
            let roster = members::group(&node).await.map(|group| group.roster);
            let others = Vec::from_iter(
                roster
                    .iter()
                    .flatten()
                    .filter(|row| !members::is_own(&node, row)),
            );
            let request = AdminRequest::AwaitRights { version };
            let asked = others
                .iter()
                .map(|row| members::ask(&node, row, request.clone()));
            let (answers, _) = tokio::join!(join_all(asked), reach(progress, version));
            let own = MemberOutcome {
                member: node.name().to_string(),
                refusal: None,
            };
            let outcomes = others
                .iter()
                .zip(answers)
                .map(|(row, answer)| MemberOutcome {
                    member: members::name_of(row),
                    refusal: answer.err().as_ref().map(refusal_of),
                });
            std::iter::once(own).chain(outcomes).collect()
        }
    }
}

async fn reach(mut progress: watch::Receiver<Progress>, version: u64) -> Result<(), Refusal> {
    let reached = progress.wait_for(|progress| progress.version >= version);
    match timeout(MEMBER_TIMEOUT, reached).await {
        Ok(Ok(_)) => Ok(()),
        _ => Err(Refusal::new(RefusalKind::Timeout, "it is catching up")),
    }
}
