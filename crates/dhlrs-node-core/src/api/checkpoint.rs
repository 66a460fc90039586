//! The request for a checkpoint.

use dhlrs_wire::{Reply, Request};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Writes a checkpoint now, so that the next start reads less of the log.
    pub fn checkpoint(&self) -> CheckpointBuilder {
        CheckpointBuilder {
            options: RequestOptions::of(self),
        }
    }
}

request_builder! {
    /// A pending request for a checkpoint.
    CheckpointBuilder {} -> ()
}

impl CheckpointBuilder {
    async fn ask(self) -> Result<(), Error> {
        match self.options.send(Request::Checkpoint).await? {
            Reply::Done => Ok(()),
            _ => Err(Error::unexpected()),
        }
    }
}
