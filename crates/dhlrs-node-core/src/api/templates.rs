//! The stores of templates, as callers see them.

use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_engine::Input;
use dhlrs_path::{Path, StoreAddress, StoreName};
use dhlrs_wire::access::{Permit, Principal, Right, StorePrefix};
use dhlrs_wire::{Reply, StoreStatus};

use crate::api::node_handle::NodeHandle;
use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::error::Error;
use crate::mailbox::shared::Published;

impl NodeHandle {
    /// Whether the node has this store, or a template that would create it.
    #[doc(hidden)]
    #[must_use]
    pub fn may_have_store(&self, store: &StoreName) -> bool {
        self.has_store(store) || self.shared.templates.of(store).is_some()
    }

    /// Returns the store of a template for the value of a claim. The template may be that of an earlier start.
    ///
    /// # Errors
    ///
    /// The node lacks this template, or the template has not created the store of that name.
    #[doc(hidden)]
    pub fn claimed_store(&self, prefix: &StorePrefix, claim: &str) -> Result<StoreName, String> {
        if !self.shared.templates.ledger().prefixes.contains(prefix) {
            self.check_template(prefix)?;
        }
        let store = prefix
            .store_of(claim)
            .ok_or("the claim gives no valid name")?;
        match self.shared.templates.ledger().prefix_of(&store) {
            Some(_) => Ok(store),
            None => Err(format!(
                "the template {prefix} has not created the store {store}"
            )),
        }
    }

    /// # Errors
    ///
    /// The node runs without this template.
    #[doc(hidden)]
    pub fn check_template(&self, prefix: &StorePrefix) -> Result<(), String> {
        if self
            .shared
            .templates
            .given
            .iter()
            .any(|own| own.prefix == *prefix)
        {
            return Ok(());
        }
        Err(format!(
            "the node has no template {prefix}: start it with --store '{prefix}=replicated'"
        ))
    }

    /// Whether a caller's use of a missing store creates it. A mere read does so only if the caller's rights name that very
    /// store, so that the mistyped read of a dispatcher creates nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn creates_for(&self, caller: &Principal, store: &StoreName, is_write: bool) -> bool {
        let permits = caller
            .permits()
            .iter()
            .filter(|permit| permit.right >= Right::Read);
        let mut scopes = permits.flat_map(|permit| &permit.places);
        self.shared.templates.of(store).is_some()
            && !self.is_ready(store)
            && (is_write && caller.scope(Right::Write, true).enters(store.as_str())
                || scopes.any(|scope| scope.store.name() == Some(store)))
    }

    /// Waits until a store exists with its policies. A template may create it now. Returns whether it is replicated.
    ///
    /// # Errors
    ///
    /// `NoStore` if the store was removed, or its template is full or missing.
    #[doc(hidden)]
    pub async fn use_store(&self, store: &StoreName) -> Result<bool, Error> {
        let input = |call| Input::UseStore {
            call,
            store: store.clone(),
            timeout_ms: DEFAULT_TIMEOUT_MS,
        };
        let Reply::IsReplica(is_replica) = self.shared.begin(false, input).await?.answer().await?
        else {
            return Err(Error::unexpected());
        };
        let published = self.shared.published.get(store);
        if let Some(bindings) =
            published.and_then(|own| self.lacking_bindings(store, &own.borrow()))
        {
            self.local(store)
                .set_attributes(Path::ROOT, bindings)
                .await?;
        }
        Ok(is_replica)
    }

    /// Returns the attributes that bind the policies of a store's template, unless the store has them.
    pub(crate) fn lacking_bindings(
        &self,
        store: &StoreName,
        published: &Published,
    ) -> Option<Attributes> {
        let bindings = &self.shared.templates.of(store)?.bindings;
        let root = published.tree.root();
        let is_bound =
            |(name, value): (&Name, &Value)| root.attributes().get(name.as_str()) == Some(value);
        (!bindings.iter().all(is_bound)).then(|| bindings.clone())
    }

    /// Returns each store in which the permits give a right. A status omits stores of large templates.
    ///
    /// # Errors
    ///
    /// The node has stopped.
    #[doc(hidden)]
    pub async fn stores_in(&self, permits: &[Permit]) -> Result<Vec<StoreStatus>, Error> {
        let permits = permits.to_vec();
        let listing = self
            .shared
            .with_engine(move |engine| engine.status_of_stores(&permits));
        listing.await
    }

    /// Whether a store exists, has read its log, and has the policies of its template.
    fn is_ready(&self, store: &StoreName) -> bool {
        let published = self.shared.published.get(store);
        published.is_some_and(|published| {
            let published = published.borrow();
            published.answers_reads && self.lacking_bindings(store, &published).is_none()
        })
    }

    #[doc(hidden)]
    pub fn local(&self, store: &StoreName) -> StoreHandle {
        self.handle(&StoreAddress::new(self.name().clone(), store.clone()))
    }
}
