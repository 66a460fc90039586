//! A handle to all stores of one node whose names have a prefix.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_wire::access::{Principal, StorePrefix};
use dhlrs_wire::{Reply, Request, STORES_PAGE_MAX, StoreRevision, StoresWanted};

use crate::api::node_handle::NodeHandle;
use crate::api::store_handle::StoreHandle;
use crate::clock::ms;
use crate::error::Error;
use crate::mailbox::shared::Shared;

/// The maximum number of stores that one call asks at a time.
pub(crate) const STORES_AT_ONCE_MAX: usize = 16;

/// All stores of one node whose names have a prefix, such as `tech-*`. `Node::stores` returns it.
/// Cheap to clone.
///
/// The caller needs a right for the whole prefix, such as `read tech-*`. Otherwise each call fails as `Denied`.
#[derive(Clone, Debug)]
pub struct StoreGroup {
    pub(crate) shared: Arc<Shared>,
    node: NodeName,
    pub(crate) prefix: StorePrefix,
    /// The caller on whose behalf the group reads. `None`: the program itself.
    principal: Option<Arc<Principal>>,
}

impl NodeHandle {
    /// Returns the stores of a node that have a prefix. The rights of `principal` are not checked.
    #[doc(hidden)]
    #[must_use]
    pub fn group(
        &self,
        node: NodeName,
        prefix: StorePrefix,
        principal: Option<Arc<Principal>>,
    ) -> StoreGroup {
        StoreGroup {
            shared: self.shared.clone(),
            node,
            prefix,
            principal,
        }
    }
}

impl StoreGroup {
    pub(crate) fn is_local(&self) -> bool {
        self.node == self.shared.node
    }

    pub(crate) fn store(&self, name: &StoreName) -> StoreHandle {
        StoreHandle {
            shared: self.shared.clone(),
            address: StoreAddress::new(self.node.clone(), name.clone()),
            principal: self.principal.clone(),
        }
    }

    /// Returns the stores in the order of their names. The caller must be able to read `path` in all of them.
    pub(crate) async fn list(
        &self,
        path: Path<'static>,
        timeout: Duration,
    ) -> Result<Vec<StoreRevision>, Error> {
        if self.is_local() {
            let readers = self.shared.published.subscribe();
            let readers = readers.borrow();
            let matching = readers
                .range(self.prefix.start().clone()..)
                .take_while(|(store, _)| self.prefix.matches(store.as_str()));
            return Ok(Vec::from_iter(matching.map(|(store, reader)| {
                StoreRevision {
                    store: store.clone(),
                    revision: reader.borrow().revision,
                }
            })));
        }
        let mut all: Vec<StoreRevision> = Vec::new();
        loop {
            let request = Request::Stores(Box::new(StoresWanted {
                prefix: self.prefix.clone(),
                path: path.clone(),
                after: all.last().map(|last| last.store.clone()),
            }));
            let call = self
                .shared
                .request(self.node.clone(), None, request, ms(timeout));
            let Reply::Stores(page) = call.await?.answer().await? else {
                return Err(Error::unexpected());
            };
            let is_last = page.len() < STORES_PAGE_MAX;
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
    }
}
