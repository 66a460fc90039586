//! The backlogs of forwards and publications, and the repair of their gaps.

use dhlrs_wire::{BacklogAction, BacklogReport, Reply, Request};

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
        match options.send(Request::Backlogs { action, target }).await? {
            Reply::Backlogs(reports) => Ok(reports),
            _ => Err(Error::unexpected()),
        }
    }
}
