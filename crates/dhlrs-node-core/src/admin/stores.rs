//! Adds stores to a running node, and removes them.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use dhlrs_identity::PublicKey;
use dhlrs_path::StoreName;
use dhlrs_store::Authority;
use dhlrs_wire::{Refusal, RefusalKind};
use tokio::sync::oneshot;

use crate::api::node_handle::NodeHandle;
use crate::config::store_options::{StoreDefaults, StoreOptions};
use crate::disk::DataDirectory;
use crate::disk::ledger::Ledger;
use crate::error::{Error, NodeError, NodeErrorKind};
use crate::mailbox::command::Command;
use crate::setup::merging::save;
use crate::supervisor::joined;

/// The stores of a running node.
#[derive(Clone)]
pub struct RunningStores {
    /// The node that hosts the stores.
    pub node: NodeHandle,
    /// Completes the options of an added store.
    pub defaults: StoreDefaults,
    /// The stores that the options of this start name.
    pub configured: Arc<BTreeSet<StoreName>>,
    /// `None`: the node has no data directory.
    pub data: Option<Weak<dyn DataDirectory>>,
    /// The directory with the saved set-up. `None`: it is not saved.
    pub dir: Option<PathBuf>,
}

impl RunningStores {
    /// Returns whether the store is new. An existing store must match the request. If `root` is not
    /// given, any root key matches.
    pub async fn add(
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
    pub async fn add_with(&self, name: &StoreName, options: StoreOptions) -> Result<bool, Error> {
        let StoreOptions {
            root, is_read_only, ..
        } = options;
        let shared = &self.node.shared;
        if root.is_some() && shared.any.is_some() {
            return Err(Refusal::new(RefusalKind::Invalid, "the members of a cluster share one key, so a member cannot hold a store with a root key").into());
        }
        if self.add_by_template(name).await? {
            return Ok(true);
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
            self.node.local(name).checkpoint().await?;
        }
        let wanted = name.clone();
        let found = shared.with_engine(move |engine| {
            engine.store(&wanted).map(|store| {
                #[cfg(feature = "replicated")]
                let root = store.replica().control_log().map(|log| *log.root());
                #[cfg(not(feature = "replicated"))]
                let root = None;
                (store.is_open(), store.status().authority, root)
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

    /// Allows the name of a template's store again after its removal, and creates the store. Returns `false` if the name is
    /// not that of a missing store of a template.
    async fn add_by_template(&self, name: &StoreName) -> Result<bool, Error> {
        let ledger = self.node.shared.templates.ledger().clone();
        if ledger.removing.contains(name) {
            self.remove(name).await?;
        }
        let Some(prefix) = ledger
            .prefix_of(name)
            .filter(|_| !self.node.has_store(name))
        else {
            return Ok(false);
        };
        // The store would go to the user whose claim is the rest of the name.
        if !ledger.is_removed(name) {
            let message = format!(
                "the name {name} belongs to the template {prefix}, which creates the store at its first use: write to it, or choose another name"
            );
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        self.change_ledger(|ledger| _ = ledger.removed.remove(name))
            .await?;
        self.node.use_store(name).await.map(|_| true)
    }

    /// Deletes a store with its files and its saved options. Returns `false` if it was removed before.
    pub async fn remove(&self, name: &StoreName) -> Result<bool, Error> {
        let shared = &self.node.shared;
        let ledger = shared.templates.ledger().clone();
        if ledger.removed.contains(name) {
            return Ok(false);
        }
        if !ledger.removing.contains(name) {
            self.check_removal(name).await?;
            self.change_ledger(|ledger| _ = ledger.removing.insert(name.clone()))
                .await?;
        }
        let (sender, closing) = oneshot::channel();
        let command = Command::CloseStore(name.clone(), sender);
        shared
            .commands
            .send(command)
            .await
            .map_err(|_| Error::closed())?;
        closing.await.map_err(|_| Error::closed())?.await;
        let store = name.clone();
        self.on_disk(move |data| Ok(data.remove_store(&store)?))
            .await?;
        let store = name.clone();
        let saving = save(self.dir.clone(), move |setup| setup.forget_store(&store));
        saving
            .await
            .map_err(|error| Refusal::new(RefusalKind::Unavailable, error))?;
        self.change_ledger(|ledger| ledger.end_removal(name))
            .await?;
        tracing::info!(target: "dhlrs::access", "the store {name} was removed");
        Ok(true)
    }

    /// Turns on the exchange of principals in a replica.
    pub async fn share_principals(&self, name: StoreName) -> Result<(), Error> {
        let sent = self
            .node
            .shared
            .commands
            .send(Command::SharePrincipals(name));
        sent.await.map_err(|_| Error::closed())
    }

    async fn check_removal(&self, name: &StoreName) -> Result<(), Error> {
        let (shared, store) = (&self.node.shared, name.clone());
        let found = shared.with_engine(move |engine| {
            Some((engine.store(&store)?.has_rules(), engine.reader_of(&store)))
        });
        let why = match found.await?.ok_or_else(|| shared.no_store(name))? {
            _ if self.configured.contains(name) => {
                "the options of the node name it: restart the node without them first".to_owned()
            }
            (_, Some(reader)) => format!("the rules of {reader} read it"),
            (true, _) => {
                "it is a rule store: stop the node, and delete the store's directory".to_owned()
            }
            (false, None) => return Ok(()),
        };
        let message = format!("cannot remove the store {name}, because {why}");
        Err(Refusal::new(RefusalKind::Invalid, message).into())
    }

    /// A change takes effect once it is saved.
    async fn change_ledger(&self, change: impl FnOnce(&mut Ledger)) -> Result<(), Error> {
        let templates = &self.node.shared.templates;
        let mut ledger = templates.ledger().clone();
        change(&mut ledger);
        let saved = ledger.clone();
        self.on_disk(move |data| saved.save(data)).await?;
        *templates.ledger() = ledger;
        Ok(())
    }

    async fn on_disk(
        &self,
        work: impl FnOnce(&dyn DataDirectory) -> Result<(), NodeError> + Send + 'static,
    ) -> Result<(), Error> {
        let Some(data) = &self.data else {
            return Ok(());
        };
        let data = data.upgrade().ok_or_else(Error::closed)?;
        let done = joined(tokio::task::spawn_blocking(move || work(&*data)).await);
        let done = done.ok_or_else(Error::closed)?;
        Ok(done.map_err(|error| Refusal::new(RefusalKind::Unavailable, error))?)
    }
}
