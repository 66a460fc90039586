//! Administration of a running node: added stores, backups, moves, history, and the state of an invited node.

#[cfg(feature = "replicated")]
pub(crate) mod attributions;
mod backups;
pub(crate) mod history;
#[cfg(feature = "replicated")]
pub(crate) mod joined;
pub(crate) mod moves;
#[cfg(feature = "replicated")]
pub(crate) mod old_replicas;

use dhlrs_identity::PublicKey;
use dhlrs_node_access::AccessAdmin;
use dhlrs_node_core::internal::{
    AdminCall, ReplicaOptions, RunningStores, SavedReplicaOptions, Tasks, admin_answer,
};
use dhlrs_node_core::{Error, StoreOptions};
use dhlrs_path::StoreName;
use dhlrs_wire::access::{AccessChange, AdminReply, AdminRequest};
use dhlrs_wire::{Refusal, RefusalKind};
use tokio::sync::mpsc;

/// The task that executes admin requests one at a time.
pub(crate) struct Administration {
    stores: RunningStores,
    access: AccessAdmin,
    replica_options: SavedReplicaOptions,
    /// A task for each store that an admin has asked to fetch all attachments.
    fetchers: Tasks,
    backups: backups::Backups,
    moves: moves::MoveQueue,
}

impl Administration {
    pub(crate) fn new(
        stores: RunningStores,
        access: AccessAdmin,
        replica_options: SavedReplicaOptions,
        moves: moves::MoveQueue,
    ) -> Self {
        Self {
            fetchers: Tasks::new(&stores.node.shared().supervisor),
            stores,
            access,
            replica_options,
            backups: backups::Backups::default(),
            moves,
        }
    }

    pub(crate) async fn run(mut self, mut calls: mpsc::Receiver<AdminCall>) {
        while let Some(call) = self.access.serve_until_store_call(&mut calls).await {
            let (node, id) = (self.stores.node.clone(), call.id);
            match *call.request {
                AdminRequest::Backup(request) => {
                    self.backups.serve(&node, id, call.caller, request).await
                }
                AdminRequest::Move(request) => self.moves.push(&node, id, *request).await,
                request => {
                    let answer = admin_answer(id, self.execute(request).await);
                    node.shared().send_inputs(vec![answer]).await;
                }
            }
        }
    }

    async fn execute(&mut self, request: AdminRequest) -> Result<AdminReply, Error> {
        Ok(match request {
            #[cfg(feature = "replicated")]
            AdminRequest::AddReplica {
                name,
                root,
                fetches_attachments,
                retains_all,
            } => {
                let asked = ReplicaOptions {
                    fetches_attachments,
                    retains_all,
                };
                let is_new = self.add_replica(name, root, asked).await?;
                AdminReply::StoreAdded { is_new }
            }
            #[cfg(not(feature = "replicated"))]
            AdminRequest::AddReplica { name, .. } => {
                let message = crate::features::refusal_of_kind(name.as_str(), "replicated");
                return Err(Refusal::new(RefusalKind::Invalid, message).into());
            }
            AdminRequest::SharePrincipals { name } => {
                self.share_principals(name).await?;
                AdminReply::StoreAdded { is_new: false }
            }
            AdminRequest::AddStore { name } => AdminReply::StoreAdded {
                is_new: self.stores.add(&name, false, None, false).await?,
            },
            AdminRequest::RemoveStore { name } => {
                let has_changed = self.stores.remove(&name).await?;
                self.replica_options.forget(&name);
                AdminReply::Edited(AccessChange {
                    has_changed,
                    ..AccessChange::default()
                })
            }
            _ => return Err(Error::unexpected()),
        })
    }

    /// Returns whether the store is new. An existing store keeps its options, except that fetching of attachments can
    /// be enabled.
    #[cfg(feature = "replicated")]
    async fn add_replica(
        &mut self,
        name: StoreName,
        root: Option<PublicKey>,
        asked: ReplicaOptions,
    ) -> Result<bool, Error> {
        let mut options = StoreOptions::replicated(name.as_str());
        if let Some(root) = root {
            options = options.root(root);
        }
        if asked.retains_all {
            options = options.retain_all();
        }
        let is_new = self.stores.add_with(&name, options).await?;
        let before = self.replica_options.get(&name);
        if !is_new && asked.retains_all && !before.retains_all {
            let message = format!(
                "the store {name} is open without retain=all: restart the node with that option in \
                 `dhlrs serve --store`"
            );
            return Err(Refusal::new(RefusalKind::Exists, message).into());
        }
        self.replica_options
            .add(&name, asked)
            .await
            .map_err(|error| {
                let message = format!(
                    "the store {name} is open, but its options could not be saved: {error}"
                );
                Refusal::new(RefusalKind::Unavailable, message)
            })?;
        if asked.fetches_attachments && !before.fetches_attachments {
            self.fetchers.task(
                "a fetcher of attachments",
                dhlrs_node_core::internal::Fetcher::new(self.stores.node.clone(), name).run(),
            );
        }
        Ok(is_new)
    }

    async fn share_principals(&mut self, name: StoreName) -> Result<(), Error> {
        self.replica_options
            .share_principals(&name)
            .await
            .map_err(|error| {
                let message =
                    format!("the options of the store {name} could not be saved: {error}");
                Refusal::new(RefusalKind::Unavailable, message)
            })?;
        self.stores.share_principals(name).await
    }
}
