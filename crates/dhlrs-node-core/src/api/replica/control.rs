//! Reads and extends the control log of a store with a root key.

use dhlrs_feed::{Capability, EventId};
use dhlrs_identity::PublicKey;
use dhlrs_wire::{ControlRequest, ControlStatus, Reply, Request};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reads the control log, as far as the store's process has received it: the grants, and the point up to which
    /// history is compacted.
    ///
    /// Fails as `Unsupported` for a store without a [`root`](crate::StoreOptions::root), like the methods below.
    pub fn control(&self) -> ControlBuilder {
        ControlBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Allows the process with this key to write within the capability, and nowhere else. Its earlier writes remain.
    /// Like all control requests, the request goes to the root-key node. Granting is idempotent.
    ///
    /// Fails as `NotGranted` if the caller connects from another machine with a key that is not an
    /// admin (see `NodeBuilder::admin`), or if the author was revoked.
    pub fn grant(&self, author: PublicKey, capability: Capability) -> DecideBuilder {
        self.decide(ControlRequest::Grant { author, capability })
    }

    /// Permanently revokes the grant of this key. The key's events that the root-key node has not reduced by then
    /// become drafts in the process that wrote them.
    pub fn revoke(&self, author: PublicKey) -> DecideBuilder {
        self.decide(ControlRequest::Revoke { author })
    }

    /// Stops waiting for the process with this key to acknowledge events, so that history can be compacted. The process
    /// can write again when it reconnects. Its writes in the meantime that the root-key node has not reduced become
    /// drafts in that process.
    pub fn evict(&self, author: PublicKey) -> DecideBuilder {
        self.decide(ControlRequest::Evict { author })
    }

    /// Declares that the given control record is the last that the root key has written, so that the control log
    /// continues from it. Use this method after restoring a backup, or after moving the key to another machine.
    ///
    /// If that record is not the newest, the control log forks and cuts off replicas. So let the process synchronise with its
    /// peers first.
    pub fn adopt_control(&self, number: u64, id: EventId) -> DecideBuilder {
        self.decide(ControlRequest::Adopt { number, id })
    }

    #[doc(hidden)]
    pub fn decide(&self, request: ControlRequest) -> DecideBuilder {
        DecideBuilder {
            options: RequestOptions::of(self),
            request,
        }
    }
}

request_builder! {
    /// A pending read of a control log. All pages are combined into one result.
    ControlBuilder {} -> ControlStatus
}

impl ControlBuilder {
    async fn ask(self) -> Result<ControlStatus, Error> {
        let (mut rows, mut after) = (Vec::new(), None);
        loop {
            let request = Request::Control(Box::new(ControlRequest::Show { after }));
            let mut page = match self.options.send(request).await? {
                Reply::Control(page) => *page,
                _ => return Err(Error::unexpected()),
            };
            rows.append(&mut page.rows);
            // Stop if the cursor does not advance, to avoid an endless loop.
            if page.next.is_none() || page.next <= after {
                return Ok(ControlStatus {
                    rows,
                    next: None,
                    ..page
                });
            }
            after = page.next;
        }
    }
}

request_builder! {
    /// A control request to the root-key node that has not been sent yet.
    DecideBuilder { request: ControlRequest } -> ()
}

impl DecideBuilder {
    async fn ask(self) -> Result<(), Error> {
        let request = Request::Control(Box::new(self.request));
        match self.options.send(request).await? {
            Reply::Done => Ok(()),
            _ => Err(Error::unexpected()),
        }
    }
}
