//! Adds stores to a running node, and finds the copies and grants that belong to the lines of a key.

use dhlrs_feed::Capability;
use dhlrs_identity::PublicKey;
use dhlrs_path::{Path, StoreAddress, StoreName};
use dhlrs_store::Authority;
use dhlrs_wire::access::{JoinedStore, KeyLine, Right, Welcome};
use dhlrs_wire::{Refusal, RefusalKind};
use tokio::sync::oneshot;

use crate::api::node_handle::NodeHandle;
use crate::api::store_handle::StoreHandle;
use crate::config::store_options::{StoreDefaults, StoreOptions};
use crate::error::{Error, NodeError};
use crate::mailbox::command::Command;

#[derive(Clone)]
pub(crate) struct RunningStores {
    pub(crate) node: NodeHandle,
    pub(crate) defaults: StoreDefaults,
}

/// A replicated store as it stands to one key.
struct Replica {
    name: StoreName,
    root: Option<PublicKey>,
    was_granted: bool,
    is_revoked: bool,
}

impl RunningStores {
    /// Returns whether the store is new. One that exists must be as asked. Without a `root`, any one fits.
    pub(super) async fn add(
        &self,
        name: &StoreName,
        is_replicated: bool,
        root: Option<PublicKey>,
        is_read_only: bool,
    ) -> Result<bool, Error> {
        let shared = &self.node.shared;
        if root.is_some() && shared.any.is_some() {
            return Err(Refusal::new(RefusalKind::Invalid, "the members of a cluster share one key, so a member cannot hold a store with a root key").into());
        }
        let (options, kind) = match is_replicated {
            true => (StoreOptions::replicated(name.as_str()), "replicated"),
            false => (StoreOptions::owned(name.as_str()), "owned"),
        };
        let options = (self.defaults)(StoreOptions {
            root,
            is_read_only,
            ..options
        });
        let (is_new, (sender, answer)) = (!shared.published.contains_key(name), oneshot::channel());
        shared
            .commands
            .send(Command::AddStore(Box::new(options), sender))
            .await
            .map_err(|_| Error::closed())?;
        let failed = |error: NodeError| Refusal::new(RefusalKind::Unavailable, error);
        if let Some(opening) = answer.await.map_err(|_| Error::closed())?.map_err(failed)? {
            opening.wait().await.map_err(failed)?;
            // The next start learns the kind from the disk.
            self.handle(name).checkpoint().await?;
        }
        let wanted = name.clone();
        let found = shared.with_engine(move |engine| {
            engine.store(&wanted).map(|store| {
                (
                    store.is_open(),
                    store.status().authority,
                    store.control_log().map(|log| *log.root()),
                )
            })
        });
        let (refused, what) = match found.await? {
            None | Some((false, ..)) => (
                RefusalKind::Unavailable,
                "that is not open: remove the cause in its log, and restart it".to_owned(),
            ),
            Some((_, present, _)) if present != kind => {
                (RefusalKind::Exists, format!("of the kind `{present}`"))
            }
            Some((.., present)) if (root.is_some() || is_read_only) && present != root => {
                (RefusalKind::Exists, "with another root key".to_owned())
            }
            Some(_) => return Ok(is_new),
        };
        Err(Refusal::new(
            refused,
            format!("{} has a store {name} {what}", shared.node),
        )
        .into())
    }

    /// Grants a key the stores that it may write. A key that has had a grant keeps that, also a restricted or revoked one.
    pub(super) async fn welcome(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Welcome, Error> {
        let mut welcome = Welcome {
            name: lines.iter().find_map(|line| line.name.clone()),
            stores: Vec::new(),
            lacks_grant: false,
        };
        for Replica {
            name,
            root,
            was_granted,
            ..
        } in self.replicas(key).await?
        {
            let Some(right) = right_to(lines, &name) else {
                continue;
            };
            let is_writable = right >= Right::Write;
            if is_writable && root.is_some() && !was_granted {
                // Only the node with the root key can grant.
                let granted = self.handle(&name).grant(key, Capability::default()).await;
                welcome.lacks_grant |= granted.is_err_and(|error| error.is_outage());
            }
            welcome.stores.push(JoinedStore {
                name,
                root,
                is_writable,
            });
        }
        Ok(welcome)
    }

    /// The stores in which a key has a grant, and by its lines no right to write.
    pub(super) async fn grants_beyond(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Vec<(String, PublicKey)>, Error> {
        let replicas = self.replicas(key).await?.into_iter();
        let granted = replicas.filter(|replica| {
            replica.was_granted
                && !replica.is_revoked
                && right_to(lines, &replica.name) < Some(Right::Write)
        });
        Ok(granted
            .map(|replica| (replica.name.to_string(), key))
            .collect())
    }

    /// A store that these lines let the key write, and whose root has revoked it.
    pub(super) async fn revoked_in(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Option<StoreName>, Error> {
        let mut replicas = self.replicas(key).await?.into_iter();
        Ok(replicas
            .find(|replica| {
                replica.is_revoked && right_to(lines, &replica.name) >= Some(Right::Write)
            })
            .map(|replica| replica.name))
    }

    async fn replicas(&self, key: PublicKey) -> Result<Vec<Replica>, Error> {
        self.node
            .shared
            .with_engine(move |engine| {
                let replicated = engine
                    .stores()
                    .filter(|store| store.authority() == Authority::Replicated);
                replicated
                    .map(|store| Replica {
                        name: store.address().store().clone(),
                        root: store.control_log().map(|log| *log.root()),
                        was_granted: store
                            .control_log()
                            .is_some_and(|log| log.grants_of(&key).next().is_some()),
                        is_revoked: store.is_revoked(&key),
                    })
                    .collect()
            })
            .await
    }

    pub(super) fn handle(&self, name: &StoreName) -> StoreHandle {
        self.node
            .handle(&StoreAddress::new(self.node.name().clone(), name.clone()))
    }
}

/// The greatest right to the whole store.
fn right_to(lines: &[KeyLine], store: &StoreName) -> Option<Right> {
    lines
        .iter()
        .map(|line| &line.permit)
        .filter(|permit| permit.covers(store, &Path::ROOT))
        .map(|permit| permit.right)
        .max()
}
