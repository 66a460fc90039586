//! Adds stores to a running node, and finds the replicas and grants that correspond to a key's lines in the access
//! file.

use dhlrs_bag::Label;
use dhlrs_feed::{Capability, EventId, Operations};
use dhlrs_identity::PublicKey;
use dhlrs_path::{Path, Step, StoreAddress, StoreName};
use dhlrs_store::{Authority, Store};
use dhlrs_wire::access::{JoinedStore, KeyLine, Permit, Right, Welcome, writable_paths};
use dhlrs_wire::{Refusal, RefusalKind};
use tokio::sync::oneshot;

use crate::api::node_handle::NodeHandle;
use crate::api::store_handle::StoreHandle;
use crate::config::store_options::{StoreDefaults, StoreOptions};
use crate::error::{Error, NodeError, NodeErrorKind};
use crate::mailbox::command::Command;

#[derive(Clone)]
pub(crate) struct RunningStores {
    pub(crate) node: NodeHandle,
    pub(crate) defaults: StoreDefaults,
}

/// A replicated store, and the status of one key in it.
struct Replica {
    name: StoreName,
    root: Option<PublicKey>,
    /// The topmost paths that the access file lets the key write.
    writable: Vec<Path<'static>>,
    was_granted: bool,
    /// Whether the key's grant covers nothing outside of `writable`.
    is_granted_within: bool,
    /// The path of the key's grant. `None`: the key has no open feed.
    open_prefix: Option<Path<'static>>,
    is_revoked: bool,
    /// The newest control record. Set when a fork is the only thing that prevents this node from continuing the control
    /// log.
    stopped_at: Option<(u64, EventId)>,
}

impl Replica {
    fn new(store: &Store, key: PublicKey, permits: &[Permit]) -> Self {
        let name = store.address().store().clone();
        let writable = writable_paths(permits, &name);
        let newest = store
            .control_log()
            .and_then(|log| log.grants_of(&key).next_back());
        let open = newest.filter(|(_, grant)| grant.close.is_none());
        Self {
            name,
            root: store.control_log().map(|log| *log.root()),
            was_granted: newest.is_some(),
            is_granted_within: store.is_granted_within(&key, &writable),
            writable,
            open_prefix: open.and_then(|(_, grant)| {
                Path::from_labels(grant.capability.prefix.iter().map(Label::as_str)).ok()
            }),
            is_revoked: store.is_revoked(&key),
            stopped_at: store
                .control_log()
                .filter(|log| log.is_stopped_by_fork())
                .map(|log| log.head()),
        }
    }
}

impl RunningStores {
    /// Returns whether the store is new. An existing store must match the request. If `root` is not
    /// given, any root key matches.
    pub(super) async fn add(
        &self,
        name: &StoreName,
        is_replicated: bool,
        root: Option<PublicKey>,
        is_read_only: bool,
    ) -> Result<bool, Error> {
        let options = match is_replicated {
            true => StoreOptions::replicated(name.as_str()),
            false => StoreOptions::owned(name.as_str()),
        };
        self.add_with(
            name,
            StoreOptions {
                root,
                is_read_only,
                ..options
            },
        )
        .await
    }

    /// Like [`add`](Self::add), with additional options that apply only if the store is new.
    pub(super) async fn add_with(
        &self,
        name: &StoreName,
        options: StoreOptions,
    ) -> Result<bool, Error> {
        let StoreOptions {
            root, is_read_only, ..
        } = options;
        let shared = &self.node.shared;
        if root.is_some() && shared.any.is_some() {
            return Err(Refusal::new(RefusalKind::Invalid, "the members of a cluster share one key, so a member cannot hold a store with a root key").into());
        }
        let kind = match options.kind.authority() {
            Some(Authority::Replicated) => "replicated",
            _ => "owned",
        };
        let options = (self.defaults)(options);
        let (is_new, (sender, answer)) = (!shared.published.contains_key(name), oneshot::channel());
        shared
            .commands
            .send(Command::AddStore(Box::new(options), sender))
            .await
            .map_err(|_| Error::closed())?;
        let failed = |error: NodeError| match error.kind() {
            NodeErrorKind::Config => Refusal::new(RefusalKind::Invalid, error),
            _ => Refusal::new(RefusalKind::Unavailable, error),
        };
        if let Some(opening) = answer.await.map_err(|_| Error::closed())?.map_err(failed)? {
            opening.wait().await.map_err(failed)?;
            // Write a checkpoint, because the next start reads the store's kind from disk.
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
                "that is not open: fix the cause that the node has logged, and restart the node"
                    .to_owned(),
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

    /// Grants a key write access to the store, or to the single path that its access lines allow. An existing grant is
    /// left unchanged, even if it is restricted or revoked.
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
        for replica in self.replicas(key, lines).await? {
            let Some(right) = right_to(lines, &replica.name) else {
                continue;
            };
            let mut is_writable = right >= Right::Write || replica.is_granted_within;
            if let (Some(_), false, [path]) =
                (replica.root, replica.was_granted, &replica.writable[..])
                && let Some(capability) = capability_for(path)
            {
                // Only the node with the root key can grant.
                let granted = self.handle(&replica.name).grant(key, capability).await;
                is_writable |= granted.is_ok();
                welcome.lacks_grant |=
                    granted.is_err_and(|error| error.is_outage() || replica.stopped_at.is_some());
            }
            welcome.stores.push(JoinedStore {
                name: replica.name,
                root: replica.root,
                is_writable,
            });
        }
        Ok(welcome)
    }

    /// Ends the feeds of a key that its replica no longer uses, so that compaction does not wait
    /// for them. The old replica still has the secret, so any new feed of the key gets no rights.
    /// Revoking the key instead would turn all writes of the old replica into drafts.
    pub(super) async fn retire(&self, key: PublicKey) -> Result<(), Error> {
        let nothing = Capability {
            operations: Operations::NONE,
            ..Capability::default()
        };
        for replica in self.replicas(key, &[]).await? {
            if !replica.was_granted || replica.is_revoked {
                continue;
            }
            self.pass_fork(&replica).await;
            let store = self.handle(&replica.name);
            let retiring = async {
                store.evict(key).await?;
                store.grant(key, nothing.clone()).await
            };
            // Only the root-key node can write control records. It refuses temporarily while it
            // awaits `control adopt`.
            if let Err(error) = retiring.await
                && error.is_outage()
            {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Continues the forked control logs of the stores that an invitation may write.
    pub(super) async fn pass_forks(&self, key: PublicKey, lines: &[KeyLine]) -> Result<(), Error> {
        for replica in self.replicas(key, lines).await? {
            if !replica.writable.is_empty() {
                self.pass_fork(&replica).await;
            }
        }
        Ok(())
    }

    /// By inviting a replica to this node, an admin chooses this node's branch of a forked control log.
    async fn pass_fork(&self, replica: &Replica) {
        if let Some((number, id)) = replica.stopped_at
            && self
                .handle(&replica.name)
                .adopt_control(number, id)
                .await
                .is_ok()
        {
            tracing::warn!(store = %replica.name, "the control log had forked, and now continues from this node's records");
        }
    }

    /// Returns the stores in which a key's grant covers more than the access file lets the key write.
    pub(super) async fn grants_beyond(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Vec<(String, PublicKey)>, Error> {
        let replicas = self.replicas(key, lines).await?.into_iter();
        let granted = replicas.filter(|replica| {
            replica.was_granted && !replica.is_revoked && !replica.is_granted_within
        });
        Ok(granted
            .map(|replica| (replica.name.to_string(), key))
            .collect())
    }

    /// Returns a store that these lines let the key write, but in which the root key has revoked the key.
    pub(super) async fn revoked_in(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Option<StoreName>, Error> {
        let mut replicas = self.replicas(key, lines).await?.into_iter();
        Ok(replicas
            .find(|replica| replica.is_revoked && !replica.writable.is_empty())
            .map(|replica| replica.name))
    }

    /// Returns the stores in which a key's grant covers less than the access file lets the key write.
    pub(super) async fn grants_below(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Vec<StoreName>, Error> {
        let replicas = self.replicas(key, lines).await?.into_iter();
        let narrow = replicas.filter(|replica| {
            let is_outside = |prefix| {
                replica
                    .writable
                    .iter()
                    .any(|path| !path.starts_with(prefix))
            };
            replica.open_prefix.as_ref().is_some_and(is_outside)
        });
        Ok(narrow.map(|replica| replica.name).collect())
    }

    async fn replicas(&self, key: PublicKey, lines: &[KeyLine]) -> Result<Vec<Replica>, Error> {
        let permits = Vec::from_iter(lines.iter().map(|line| line.permit.clone()));
        self.node
            .shared
            .with_engine(move |engine| {
                let replicated = engine
                    .stores()
                    .filter(|store| store.authority() == Authority::Replicated);
                replicated
                    .map(|store| Replica::new(store, key, &permits))
                    .collect()
            })
            .await
    }

    pub(super) fn handle(&self, name: &StoreName) -> StoreHandle {
        self.node
            .handle(&StoreAddress::new(self.node.name().clone(), name.clone()))
    }
}

/// Returns the grant that corresponds to the right to write a path. `None`: a grant cannot express the path.
fn capability_for(path: &Path<'_>) -> Option<Capability> {
    let labels = path.steps().map(|step| match step {
        Step::Label(label) => Label::new(&label).ok(),
        _ => None,
    });
    // `emit` has no path, so it needs a grant for the whole store.
    let operations = Operations::NAMED
        .into_iter()
        .map(|(_, operation)| operation)
        .filter(|operation| path.is_root() || *operation != Operations::OTHER);
    Some(Capability {
        prefix: labels.collect::<Option<_>>()?,
        operations: operations.fold(Operations::NONE, Operations::and),
        ..Capability::default()
    })
}

/// Returns the highest right that the lines give for the whole store.
fn right_to(lines: &[KeyLine], store: &StoreName) -> Option<Right> {
    lines
        .iter()
        .map(|line| &line.permit)
        .filter(|permit| permit.covers(store, &Path::ROOT))
        .map(|permit| permit.right)
        .max()
}
