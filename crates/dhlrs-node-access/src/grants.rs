//! Keeps the grants of a key in line with its rights.

use std::time::Duration;

use dhlrs_bag::Label;
use dhlrs_feed::{Capability, EventId, Operations};
use dhlrs_identity::PublicKey;
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_path::{Path, Step, StoreName};
use dhlrs_store::{Authority, Store};
use dhlrs_wire::ControlRequest;
use dhlrs_wire::access::{
    AccessChange, JoinedStore, KeyLine, Permit, Right, Welcome, writable_paths,
};
use futures_util::future::join_all;

/// How long a key keeps its removed rights at this node while its grants are being ended.
const GRANT_END_TIME_MAX: Duration = Duration::from_secs(2);

/// The grants in some of a node's stores.
pub(crate) struct Grants<'a> {
    node: &'a NodeHandle,
    /// The permits that select the stores.
    among: Vec<Permit>,
    /// Whether the rights are those of a token. Nobody else adapts such a key's grant.
    follows_token: bool,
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
    /// The key's present grant, as the replica returns it.
    grant: Option<Capability>,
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
            .replica()
            .control_log()
            .and_then(|log| log.grants_of(&key).next_back());
        Self {
            name,
            root: store.replica().control_log().map(|log| *log.root()),
            was_granted: newest.is_some(),
            is_granted_within: store.replica().is_granted_within(&key, &writable),
            writable,
            grant: store.replica().grant_of(&key),
            is_revoked: store.replica().is_revoked(&key),
            stopped_at: store
                .replica()
                .control_log()
                .filter(|log| log.is_stopped_by_fork())
                .map(|log| log.head()),
        }
    }

    fn has_empty_grant(&self) -> bool {
        self.grant.as_ref().is_some_and(Capability::is_empty)
    }

    /// Whether the key has a grant whose path leaves out a part of `writable`.
    fn is_granted_less(&self) -> bool {
        let prefix = self.grant.as_ref().and_then(prefix_of);
        prefix.is_some_and(|prefix| self.writable.iter().any(|path| !path.starts_with(&prefix)))
    }

    /// Returns the part of the key's grant that lies within `writable`. A grant has only one path, so the part is empty if
    /// it would need several. `None`: the grant needs no change.
    fn narrowed_grant(&self) -> Option<Capability> {
        let grant = self
            .grant
            .as_ref()
            .filter(|grant| !grant.is_empty() && !self.is_granted_within)?;
        let prefix = prefix_of(grant)?;
        let inside = Vec::from_iter(
            self.writable
                .iter()
                .filter(|path| path.starts_with(&prefix)),
        );
        let narrowed = match inside[..] {
            [path] => capability_for(path, grant.clone()),
            _ => None,
        };
        narrowed.or_else(|| {
            Some(Capability {
                operations: Operations::NONE,
                ..grant.clone()
            })
        })
    }
}

impl<'a> Grants<'a> {
    pub(crate) fn everywhere(node: &'a NodeHandle) -> Self {
        Self::among(node, [&Permit::UNLIMITED])
    }

    pub(crate) fn among<'p>(
        node: &'a NodeHandle,
        permits: impl IntoIterator<Item = &'p Permit>,
    ) -> Self {
        let among = permits.into_iter().cloned().collect();
        Self {
            node,
            among,
            follows_token: false,
        }
    }

    pub(crate) fn of_token(node: &'a NodeHandle, permits: &[Permit]) -> Self {
        Self {
            follows_token: true,
            ..Self::among(node, permits)
        }
    }

    /// Grants a key write access to the store, or to the single path that its access lines allow. An existing grant is
    /// left unchanged, even if it is restricted or revoked, unless it is empty, or covers less than a token.
    pub(crate) async fn welcome(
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
            let is_empty = replica.has_empty_grant();
            let is_outgrown = self.follows_token && replica.is_granted_less();
            let mut is_writable = right >= Right::Write || replica.is_granted_within && !is_empty;
            let limits = Capability {
                operations: Operations::ALL,
                ..replica.grant.unwrap_or_default()
            };
            if let (Some(_), [path]) = (replica.root, &replica.writable[..])
                && (!replica.was_granted || is_empty || is_outgrown)
                && let Some(capability) = capability_for(path, limits)
            {
                // Only the node with the root key can grant.
                let granted = self.node.local(&replica.name).grant(key, capability).await;
                match granted {
                    Ok(()) => is_writable = true,
                    Err(error) if error.is_outage() || replica.stopped_at.is_some() => {
                        welcome.lacks_grant = true;
                    }
                    Err(error) if self.follows_token => {
                        tracing::warn!(store = %replica.name, "the replica of a user gets no grant: {error}");
                        is_writable = false;
                    }
                    Err(_) => {}
                }
            }
            welcome.stores.push(JoinedStore {
                name: replica.name,
                root: replica.root,
                is_writable,
            });
        }
        Ok(welcome)
    }

    /// Sends a request about a key to each store that has granted it. Only the root-key node accepts the request.
    pub(crate) async fn decide(
        &self,
        key: PublicKey,
        request: ControlRequest,
    ) -> Result<(), Error> {
        let replicas = self.replicas(key, &[]).await?;
        for replica in replicas.iter().filter(|replica| replica.was_granted) {
            let _ = self.node.local(&replica.name).decide(request.clone()).await;
        }
        Ok(())
    }

    pub(crate) async fn has_grant(&self, key: PublicKey) -> Result<bool, Error> {
        let replicas = self.replicas(key, &[]).await?;
        Ok(replicas.iter().any(|replica| replica.grant.is_some()))
    }

    /// Ends the feeds of a key that its replica no longer uses, so that compaction does not wait
    /// for them. The old replica still has the secret, so any new feed of the key gets no rights.
    /// Revoking the key instead would turn all writes of the old replica into drafts.
    pub(crate) async fn retire(&self, key: PublicKey) -> Result<(), Error> {
        let nothing = Capability {
            operations: Operations::NONE,
            ..Capability::default()
        };
        for replica in self.replicas(key, &[]).await? {
            if !replica.was_granted || replica.is_revoked {
                continue;
            }
            self.pass_fork(&replica).await;
            let store = self.node.local(&replica.name);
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
    pub(crate) async fn pass_forks(&self, key: PublicKey, lines: &[KeyLine]) -> Result<(), Error> {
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
                .node
                .local(&replica.name)
                .adopt_control(number, id)
                .await
                .is_ok()
        {
            tracing::warn!(store = %replica.name, "the control log had forked, and now continues from this node's records");
        }
    }

    /// Revokes the grants of a key without lines, or narrows them to its lines, in the stores that `is_meant` selects.
    /// Adds the outcomes to `change`.
    ///
    /// Call it before the engine gets the new rights and closes the key's link, so that a linked replica learns of it.
    pub(crate) async fn trim_grants(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
        is_meant: impl Fn(&StoreName) -> bool,
        change: &mut AccessChange,
    ) -> Result<(), Error> {
        let mut replicas = self.replicas(key, lines).await?;
        // A replaced key keeps its empty grant: see `retire`.
        replicas.retain(|replica| {
            is_meant(&replica.name)
                && replica.was_granted
                && !replica.is_revoked
                && (change.has_changed || !replica.has_empty_grant())
        });
        let requests = replicas.iter().filter_map(|replica| {
            let store = self.node.local(&replica.name);
            let (request, outcome) = if lines.is_empty() {
                (
                    store.revoke(key),
                    (
                        "is revoked permanently",
                        "only a new key can get another grant",
                    ),
                )
            } else {
                let request = store.grant(key, replica.narrowed_grant()?);
                (
                    request,
                    ("is narrowed", "`dhlrs control show` lists the grants"),
                )
            };
            Some(async move {
                (
                    &replica.name,
                    request.timeout(GRANT_END_TIME_MAX).await,
                    outcome,
                )
            })
        });
        for (store, result, (outcome, hint)) in join_all(Vec::from_iter(requests)).await {
            let subject = format!("the grant of the key in {store}");
            change.has_changed |= result.is_ok();
            change.notes.push(match result {
                Ok(()) => (format!("{subject} {outcome}"), hint.to_owned()),
                Err(error) => {
                    tracing::warn!("the grant of {key} in {store} outlives its rights: {error}");
                    change.grants.push((store.to_string(), key));
                    (format!("{subject} remains"), error.message().to_owned())
                }
            });
        }
        Ok(())
    }

    /// Returns a store that these lines let the key write, but in which the root key has revoked the key.
    pub(crate) async fn revoked_in(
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
    pub(crate) async fn grants_below(
        &self,
        key: PublicKey,
        lines: &[KeyLine],
    ) -> Result<Vec<StoreName>, Error> {
        let replicas = self.replicas(key, lines).await?.into_iter();
        let narrow =
            replicas.filter(|replica| replica.has_empty_grant() || replica.is_granted_less());
        Ok(narrow.map(|replica| replica.name).collect())
    }

    async fn replicas(&self, key: PublicKey, lines: &[KeyLine]) -> Result<Vec<Replica>, Error> {
        let permits = Vec::from_iter(lines.iter().map(|line| line.permit.clone()));
        let among = self.among.clone();
        self.node
            .shared()
            .with_engine(move |engine| {
                let replicated = engine
                    .stores_in(&among)
                    .filter(|store| store.authority() == Authority::Replicated);
                replicated
                    .map(|store| Replica::new(store, key, &permits))
                    .collect()
            })
            .await
    }
}

fn prefix_of(grant: &Capability) -> Option<Path<'static>> {
    Path::from_labels(grant.prefix.iter().map(Label::as_str)).ok()
}

/// Returns the grant for a path, with the other restrictions of `limits`. `None`: a grant cannot express the path.
fn capability_for(path: &Path<'_>, limits: Capability) -> Option<Capability> {
    let labels = path.steps().map(|step| match step {
        Step::Label(label) => Label::new(&label).ok(),
        _ => None,
    });
    // `emit` has no path, so it needs a grant for the whole store.
    let operations = Operations::NAMED
        .into_iter()
        .map(|(_, operation)| operation)
        .filter(|operation| limits.operations.has(*operation))
        .filter(|operation| path.is_root() || *operation != Operations::OTHER);
    Some(Capability {
        prefix: labels.collect::<Option<_>>()?,
        operations: operations.fold(Operations::NONE, Operations::and),
        ..limits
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
