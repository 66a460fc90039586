//! Stores with a root: what their control log says, and who decides what it says next.

use dhlrs_feed::{Capability, EventId};
use dhlrs_identity::PublicKey;
use dhlrs_wire::{AnyReply, AnyRequest, ControlRequest, ControlStatus};

use crate::api::request::{RequestOptions, request_builder};
use crate::api::store_handle::StoreHandle;
use crate::error::Error;

impl StoreHandle {
    /// Reads the control log, as far as the asked process has it: the grants, and the point up to which history is
    /// compacted.
    ///
    /// Fails as `Unsupported` for a store without a [`root`](crate::StoreOptions::root), like all that follows here.
    pub fn control(&self) -> ControlBuilder {
        ControlBuilder {
            options: RequestOptions::of(self),
        }
    }

    /// Lets the process with this key write within the capability, and nowhere else. Its earlier writes stay. Like the other
    /// decisions of the root, the request goes to the process that has the root key. Repeating it has no further effect.
    ///
    /// Fails as `NotGranted` if the caller connects from another machine with a key that is no
    /// [`admin`](crate::NodeBuilder::admin), or if the author was revoked.
    pub fn grant(&self, author: PublicKey, capability: Capability) -> DecideBuilder {
        self.decide(ControlRequest::Grant { author, capability })
    }

    /// Ends the grant of this key for good. Its events that the root has not reduced by then become drafts in its process.
    pub fn revoke(&self, author: PublicKey) -> DecideBuilder {
        self.decide(ControlRequest::Revoke { author })
    }

    /// Stops waiting for the process with this key to acknowledge events, so that history can be compacted. The process can
    /// write again when it returns. Its writes in the meantime that the root has not reduced become drafts in that process.
    pub fn evict(&self, author: PublicKey) -> DecideBuilder {
        self.decide(ControlRequest::Evict { author })
    }

    /// Says that the root has never written a record after this one, so that it goes on from here: after a backup was put
    /// back, or with the key on another machine.
    ///
    /// If that record is not the newest, the control log forks and ends for good. So let the process synchronise with its
    /// peers first.
    pub fn adopt_control(&self, number: u64, id: EventId) -> DecideBuilder {
        self.decide(ControlRequest::Adopt { number, id })
    }

    fn decide(&self, request: ControlRequest) -> DecideBuilder {
        DecideBuilder {
            options: RequestOptions::of(self),
            request,
        }
    }
}

request_builder! {
    /// A look at a control log that is about to be taken: all its feeds on one page.
    ControlBuilder {} -> ControlStatus
}

impl ControlBuilder {
    async fn ask(self) -> Result<ControlStatus, Error> {
        let (mut rows, mut after) = (Vec::new(), None);
        loop {
            let request = AnyRequest::Control(Box::new(ControlRequest::Show { after }));
            let mut page = match self.options.send(request).await? {
                AnyReply::Control(page) => *page,
                _ => return Err(Error::unexpected()),
            };
            rows.append(&mut page.rows);
            // A page that does not get any further would be asked for without end.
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
    /// A decision that the process with the root key is about to be asked for.
    DecideBuilder { request: ControlRequest } -> ()
}

impl DecideBuilder {
    async fn ask(self) -> Result<(), Error> {
        let request = AnyRequest::Control(Box::new(self.request));
        match self.options.send(request).await? {
            AnyReply::Done => Ok(()),
            _ => Err(Error::unexpected()),
        }
    }
}
