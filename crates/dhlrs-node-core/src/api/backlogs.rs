//! The backlogs of forwards and publications, and the repair of their gaps.

use dhlrs_wire::{BacklogAction, BacklogReport, Reply, Request, SourceReport};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reports the changes that wait in each forward and publication of the store. Each member of a cluster reports its
    /// own backlogs.
    pub fn backlogs(&self) -> BacklogsBuilder {
        BacklogsBuilder::new(self, BacklogAction::Show)
    }

    /// Reports each forward into this store: when its source was last heard, and whether that has problems. The list is
    /// empty if the caller may not see the whole status of the store's node.
    pub fn sources(&self) -> SourcesBuilder {
        SourcesBuilder {
            options: RequestOptions::of(self),
        }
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

    /// Dismisses the records that an archive has moved. If there are none, dismisses the gaps of the store's forwards and
    /// publications, without resending anything. With [`to`](BacklogsBuilder::to), a target then also drops that source from
    /// its [`sources`](Self::sources) until its next contact. A remote caller needs admin rights.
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
        match options.send(Request::Backlogs { action, target }).await? {
            Reply::Backlogs(reports) => Ok(reports),
            _ => Err(Error::unexpected()),
        }
    }
}

request_builder! {
    /// A request for the sources of the forwards into a store.
    SourcesBuilder {} -> Vec<SourceReport>
}

impl SourcesBuilder {
    async fn ask(self) -> Result<Vec<SourceReport>, Error> {
        let StoreHandle {
            shared, address, ..
        } = &self.options.handle;
        let timeout_ms = self.options.timeout().as_millis();
        let request = Request::Status { is_detailed: true };
        let call = shared.request(
            address.node().clone(),
            None,
            request,
            timeout_ms.try_into().unwrap_or(u64::MAX),
        );
        let Reply::Status(status) = call.await?.answer().await? else {
            return Err(Error::unexpected());
        };
        let name = address.store().as_str();
        let store = status.stores.into_iter().find(|store| store.name == name);
        Ok(store.map(|store| store.sources).unwrap_or_default())
    }
}
