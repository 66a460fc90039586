//! The options that an admin gives to the replicas of a running node.

use std::collections::BTreeMap;
use std::path::PathBuf;

use dhlrs_path::StoreName;

use crate::config::store_options::StoreOptions;
use crate::error::NodeError;
use crate::setup::merging::save;
use crate::setup::part::{Part, SetupPart};

/// The options of one store.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReplicaOptions {
    /// Whether the replica fetches all attachments.
    pub fetches_attachments: bool,
    /// Whether the replica keeps its whole history.
    pub retains_all: bool,
}

/// The options that an admin can add to each replica, and the directory that saves them.
#[derive(Debug)]
pub struct SavedReplicaOptions {
    /// `None`: the node has no data directory.
    dir: Option<PathBuf>,
    in_force: BTreeMap<StoreName, ReplicaOptions>,
}

impl SavedReplicaOptions {
    /// Starts with the options of the stores that the node opens.
    pub fn new(dir: Option<PathBuf>, stores: &[StoreOptions]) -> Self {
        let in_force = stores.iter().filter_map(|options| {
            let own = ReplicaOptions {
                fetches_attachments: options.fetches_attachments,
                retains_all: options.retains_all,
            };
            Some((options.name.clone().ok()?, own))
        });
        Self {
            dir,
            in_force: in_force.collect(),
        }
    }

    /// Returns the options in force.
    pub fn get(&self, store: &StoreName) -> ReplicaOptions {
        self.in_force.get(store).copied().unwrap_or_default()
    }

    /// Saves further options of a store. On error, nothing is changed.
    pub async fn add(&mut self, name: &StoreName, asked: ReplicaOptions) -> Result<(), NodeError> {
        let store = || name.to_string();
        let parts = [
            (asked.fetches_attachments).then(|| Part::Attachments { store: store() }),
            asked.retains_all.then(|| Part::Retain { store: store() }),
        ];
        self.save(parts.into_iter().flatten().collect()).await?;
        let own = self.in_force.entry(name.clone()).or_default();
        own.fetches_attachments |= asked.fetches_attachments;
        own.retains_all |= asked.retains_all;
        Ok(())
    }

    /// Forgets the options of a removed store.
    pub fn forget(&mut self, store: &StoreName) {
        self.in_force.remove(store);
    }

    /// Saves the option `principals=shared`.
    pub async fn share_principals(&self, name: &StoreName) -> Result<(), NodeError> {
        let store = name.to_string();
        self.save(vec![Part::Principals { store }]).await
    }

    async fn save(&self, parts: Vec<Part>) -> Result<(), NodeError> {
        save(self.dir.clone(), |setup| {
            for part in parts.into_iter().map(SetupPart) {
                if !setup.parts.contains(&part) {
                    setup.parts.push(part);
                }
            }
        })
        .await
    }
}
