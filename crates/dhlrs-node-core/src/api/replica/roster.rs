//! The other replicas that the node of a store knows.

use dhlrs_wire::{KnownReplica, Reply, Request};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reads the roster.
    #[doc(hidden)]
    pub fn roster(&self) -> RosterBuilder {
        RosterBuilder {
            options: RequestOptions::of(self),
        }
    }
}

request_builder! {
    /// A pending read of the roster.
    #[doc(hidden)]
    RosterBuilder {} -> Vec<KnownReplica>
}

impl RosterBuilder {
    async fn ask(self) -> Result<Vec<KnownReplica>, Error> {
        let StoreHandle {
            shared, address, ..
        } = &self.options.handle;
        let timeout_ms = self
            .options
            .timeout()
            .as_millis()
            .try_into()
            .unwrap_or(u64::MAX);
        let request = Request::Roster(address.store().clone());
        let mut sent = shared
            .request(address.node().clone(), None, request, timeout_ms)
            .await?;
        match sent.answer().await {
            Ok(Reply::Roster(rows)) => Ok(rows),
            Ok(_) => Err(Error::unexpected()),
            Err(error) => Err(error),
        }
    }
}
