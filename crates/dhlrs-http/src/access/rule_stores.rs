//! Identifies rule stores. Their rules call programs, so a write to a rule store needs a token that lists the store
//! explicitly.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dhlrs_node_core::NodeHandle;
use dhlrs_path::{NodeName, StoreAddress};
use tokio::time::Instant;

use crate::response::failure::Failure;

/// How long the status of a node is cached. The cache must expire because a remote node may restart with different
/// stores.
const KNOWN_MS_MAX: u64 = 10_000;
const NODES_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(crate) struct RuleStores(Mutex<BTreeMap<NodeName, Known>>);

#[derive(Debug)]
struct Known {
    at: Instant,
    names: Vec<String>,
}

impl RuleStores {
    /// Fails if the store is a rule store. Called for writers whose token does not list the store explicitly.
    pub(crate) async fn check(
        &self,
        node: &NodeHandle,

        store: &StoreAddress,
    ) -> Result<(), Failure> {
        let name = store.store().as_str();
        if !self.contains(node, store).await? {
            return Ok(());
        }
        Err(
            Failure::denied(format!("{name} is a rule store, and writing to it needs an explicit right, because rules call programs")).hint(
                format!(
                    "use a token that lists this store explicitly: add a line `TOKEN write {name}` to --http-tokens FILE"
                ),
            ),
        )
    }

    async fn contains(&self, node: &NodeHandle, store: &StoreAddress) -> Result<bool, Failure> {
        let is_among = |names: &[String]| names.iter().any(|name| name == store.store().as_str());
        if let Some(known) = self.known().get(store.node())
            && known.at.elapsed() < Duration::from_millis(KNOWN_MS_MAX)
        {
            return Ok(is_among(&known.names));
        }
        let stores = node.status_of(Some(store.node())).await?.stores.into_iter();
        let ruled = stores.filter(|store| store.authority == "rules");
        let names: Vec<String> = ruled.map(|store| store.name).collect();
        let is_ruled = is_among(&names);
        let mut known = self.known();
        if known.len() >= NODES_MAX {
            known.clear();
        }
        let at = Instant::now();
        known.insert(store.node().clone(), Known { at, names });
        Ok(is_ruled)
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<NodeName, Known>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
