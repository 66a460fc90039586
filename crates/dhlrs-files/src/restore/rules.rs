//! Asks the node of a store for the rules that can react to a restore.

use std::time::Duration;

use dhlrs_bag::{Attributes, Bag, Name, Value};
use dhlrs_node_core::{Error, StoreHandle};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_wire::views;

use crate::note::{FileNote, Notes};

#[derive(Default)]
pub(super) struct DependentRules {
    /// The names of the rules, each as `STORE/RULE`.
    pub(super) names: Vec<String>,
    /// Why some rules would react even though the restore suppresses reactions. `None`: no such rule is known.
    pub(super) obstacle: Option<String>,
}

impl DependentRules {
    /// A failed query only produces a note, because the caller may have rights only to the branch.
    pub(super) async fn ask(
        store: &StoreHandle,
        branch: &Path<'_>,
        timeout: Duration,
        notes: &mut Notes,
    ) -> Self {
        let mut rules = Self::default();
        let node = store.own_node();
        let address = store.address();
        let (stores, key) = match node.status_of(Some(address.node())).await {
            Ok(status) => (status.stores, status.key),
            Err(cause) => {
                notes.add(FileNote::RulesUnknown(cause.to_string()));
                return rules;
            }
        };
        let is_replica = stores.iter().any(|listed| {
            listed.name == address.store().as_str() && listed.authority == "replicated"
        });
        // A replica marks a restore with an emitted event, which its grant may forbid.
        let is_unmarked = is_replica
            && store.control().await.is_ok_and(|control| {
                let mut own = control
                    .rows
                    .iter()
                    .filter(|row| row.feed.author == key && row.close.is_none());
                own.any(|row| !row.capability.operations.names().any(|name| name == "emit"))
            });
        for listed in stores.iter().filter(|listed| listed.authority == "rules") {
            let Ok(name) = listed.name.parse() else {
                continue;
            };
            let ruled = node.handle(&StoreAddress::new(address.node().clone(), name));
            match reactions(&ruled, address.store().as_str(), branch, timeout).await {
                Ok(shown) => rules.add(&listed.name, &shown, is_unmarked),
                Err(cause) => notes.add(FileNote::RulesUnknown(cause.to_string())),
            }
        }
        rules
    }

    fn add(&mut self, store: &str, shown: &Bag, is_unmarked: bool) {
        for rule in shown.root().children() {
            let name = format!("{store}/{}", rule.label());
            if is_unmarked && let Some(node) = rule.value().and_then(Value::as_text) {
                self.obstacle = Some(format!(
                    "the rule {name} would react again at {node}, because this replica may write only a part of the store"
                ));
            }
            self.names.push(name);
        }
    }
}

async fn reactions(
    ruled: &StoreHandle,
    store: &str,
    branch: &Path<'_>,
    timeout: Duration,
) -> Result<Bag, Error> {
    let mut arguments = Attributes::new();
    arguments.insert(Name::new(views::STORE_ARGUMENT)?, Value::from(store));
    arguments.insert(Name::new(views::PATH)?, Value::from(branch.as_str()));
    let read = ruled.read(Path::ROOT).reduced_by(views::REACTIONS);
    let rows = read.arguments(arguments).timeout(timeout).await?;
    Ok(rows.into_bag().await?.unwrap_or_default())
}
