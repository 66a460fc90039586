//! The backlogs of forwards and publications, and the repair of their gaps.

use dhlrs_path::StoreAddress;
use dhlrs_wire::{AnyReply, AnyRequest, BacklogAction, BacklogReport, NodeReport, PartPhase};
use futures_util::future::join_all;

use crate::api::node_handle::NodeHandle;
use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reports the changes that wait in each forward and publication of the store. Each member of a cluster reports its
    /// own backlogs.
    pub fn backlogs(&self) -> BacklogsBuilder {
        BacklogsBuilder::new(self, BacklogAction::Show)
    }

    /// Resends the current values through each forward and publication that has a gap. If the store has only one
    /// forward or publication, uses it even without a gap. If that selects nothing, marks the gaps that the sources of
    /// forwards have reported to this store, so that those sources repair them.
    ///
    /// Returns the backlog reports once the repair has begun. Use [`backlogs`](Self::backlogs) to see when the repair
    /// is complete. A remote caller needs admin rights.
    pub fn repair_gaps(&self) -> BacklogsBuilder {
        BacklogsBuilder::new(self, BacklogAction::Repair)
    }

    /// Dismisses the gaps of the store's forwards and publications, without resending anything. A remote caller needs
    /// admin rights.
    pub fn dismiss_gaps(&self) -> BacklogsBuilder {
        BacklogsBuilder::new(self, BacklogAction::Dismiss)
    }
}

request_builder! {
    /// A request about the backlogs of a store.
    BacklogsBuilder { action: BacklogAction, target: Option<String> } -> Vec<BacklogReport>
}

impl BacklogsBuilder {
    fn new(handle: &StoreHandle, action: BacklogAction) -> Self {
        Self {
            options: RequestOptions::of(handle),
            action,
            target: None,
        }
    }

    /// Chooses the forwards and publications with this [`BacklogReport::target`], whether they have a gap or not.
    pub fn to(mut self, target: impl Into<String>) -> Self {
        self.target = Some(target.into());
        self
    }

    async fn ask(self) -> Result<Vec<BacklogReport>, Error> {
        let Self {
            options,
            action,
            target,
        } = self;
        match options
            .send(AnyRequest::Backlogs { action, target })
            .await?
        {
            AnyReply::Backlogs(reports) => Ok(reports),
            _ => Err(Error::unexpected()),
        }
    }
}

impl NodeHandle {
    /// Adds the backlogs to the report of a node. A store that refuses the request is omitted.
    #[doc(hidden)]
    pub async fn with_backlogs(&self, mut report: NodeReport) -> NodeReport {
        let sending = report.stores().filter(|(store, details)| {
            let has_topic = report
                .topics
                .iter()
                .any(|(topic, _)| topic.store == store.name);
            details.phase != PartPhase::Starting && (has_topic || !store.forwards.is_empty())
        });
        let mut asked = Vec::new();
        for name in sending.filter_map(|(store, _)| store.name.parse().ok()) {
            let address = StoreAddress::new(report.status.node.clone(), name);
            let backlogs = self.handle(&address).backlogs();
            asked.push(async move { Some((address.store().to_string(), backlogs.await.ok()?)) });
        }
        report.backlogs = join_all(asked).await.into_iter().flatten().collect();
        report
    }
}
