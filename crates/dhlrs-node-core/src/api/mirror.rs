//! The acceptance of a mirror's new source.

use dhlrs_wire::{Reply, Request};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Lets this mirror follow the store that is now at its source's address. If a source on disk was replaced by another
    /// store, its mirror holds its copy until this call. The mirror then removes all data that the new source lacks.
    ///
    /// Returns once the decision is on disk; the copy follows. Fails with `Invalid` if the store is not a mirror, or if no
    /// other store has answered in place of its source. A remote caller needs the right to write to the whole store.
    pub fn accept_source(&self) -> AcceptSourceBuilder {
        AcceptSourceBuilder {
            options: RequestOptions::of(self),
        }
    }
}

request_builder! {
    /// A pending acceptance of a mirror's new source.
    AcceptSourceBuilder {} -> ()
}

impl AcceptSourceBuilder {
    async fn ask(self) -> Result<(), Error> {
        match self.options.send(Request::AcceptSource).await? {
            Reply::Done => Ok(()),
            _ => Err(Error::unexpected()),
        }
    }
}
