//! The file `joined` of a data directory: the settings that a node received with its invitation.
//!
//! Its lines are `invitation KEY`, `url URL`, `name NAME`, and `read|write STORE [ROOT]` for each replica.

mod store_sync;

use std::fmt;
use std::path::{Path, PathBuf};

use dhlrs_identity::PublicKey;
use dhlrs_node_access::Rights;
use dhlrs_node_core::internal::{StoreDefaults, text_file};
use dhlrs_node_core::{NodeError, NodeErrorKind, StoreOptions};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_storage::file_names::JOINED;
use dhlrs_transport::TransportUrl;
use dhlrs_wire::access::{JoinedStore, Right, words_of_lines};

#[derive(Clone, Debug)]
pub(crate) struct Joined {
    pub(crate) dir: PathBuf,
    /// The public key of the used invitation.
    pub(crate) invitation: PublicKey,
    /// The inviter's URL, including the inviter's key.
    pub(crate) url: TransportUrl,
    pub(crate) name: NodeName,
    pub(crate) stores: Vec<JoinedStore>,
}

impl Joined {
    /// `None`: the node was not invited.
    pub(crate) fn load(dir: &Path) -> Result<Option<Self>, NodeError> {
        let path = dir.join(JOINED);
        // If the directory is inaccessible, the error is reported when the directory is opened.
        if !path.exists() {
            return Ok(None);
        }
        let unusable = |why: &dyn fmt::Display| {
            NodeError::new(
                NodeErrorKind::Invitation,
                format!("{}: {why}", path.display()),
            )
        };
        let text = text_file::read(&path).map_err(|error| unusable(&error))?;
        text.map(|text| {
            Self::parse(dir, &text).ok_or_else(|| {
                unusable(&"the file is damaged: remove it, and start with the same --join again")
            })
        })
        .transpose()
    }

    pub(crate) async fn save(&self) -> Result<(), NodeError> {
        let path = self.dir.join(JOINED);
        let saved = text_file::save(path.clone(), self.to_string()).await;
        saved.map_err(|error| {
            NodeError::caused_by(
                NodeErrorKind::Storage,
                format!("cannot write {}: {error}", path.display()),
                error,
            )
        })
    }

    /// Adopts the inviter's current list of stores. Other replicas remain but become read-only,
    /// because their writes would reach no peer.
    pub(crate) fn take_stores(&mut self, mut stores: Vec<JoinedStore>) {
        self.stores
            .retain(|old| stores.iter().all(|new| new.name != old.name));
        stores.extend(self.stores.drain(..).map(|old| JoinedStore {
            is_writable: false,
            ..old
        }));
        self.stores = stores;
    }

    /// Returns the root key of a store. `None`: the node has not received this store, or the store has no root key.
    pub(crate) fn root_of(&self, store: &StoreName) -> Option<PublicKey> {
        self.stores.iter().find(|own| own.name == *store)?.root
    }

    /// Warns if this node's access file does not admit the inviter.
    pub(crate) fn check_admitted(&self, rights: &Rights) {
        if let Some(key) = self.url.key().filter(|key| !rights.admits(*key)) {
            let scopes: String = self
                .stores
                .iter()
                .map(|store| format!(" {}", store.name))
                .collect();
            tracing::warn!(
                "the access file does not list the inviting node, so the two nodes cannot connect. Run here: dhlrs access add {key}=ITS-NAME write{scopes}"
            );
        }
    }

    /// Adds the inviter's URL and the received stores to a builder's configuration. A store that is already configured
    /// keeps its other options.
    pub(crate) fn extend(
        &self,
        connects: &mut Vec<String>,
        stores: &mut Vec<StoreOptions>,
        defaults: &StoreDefaults,
    ) -> Result<(), NodeError> {
        connects.push(self.url.to_string());
        for store in &self.stores {
            let name = &store.name;
            let options = match stores
                .iter()
                .position(|options| options.has_name(name.as_str()))
            {
                Some(index) => stores.remove(index),
                None => defaults(StoreOptions::found(name.as_str())),
            };
            let Some(options) = options.joined(store) else {
                let message = format!(
                    "store {name} was joined as a replica from {}, but its options specify another kind or root key",
                    self.url.clone().without_key()
                );
                return Err(NodeError::new(NodeErrorKind::Config, message));
            };
            stores.push(options);
        }
        Ok(())
    }

    fn parse(dir: &Path, text: &str) -> Option<Self> {
        let (mut invitation, mut url, mut name, mut stores) = (None, None, None, Vec::new());
        for (_, mut words) in words_of_lines(text) {
            match (words.next()?, words.next()?) {
                ("invitation", word) => invitation = word.parse().ok(),
                ("url", word) => {
                    url = word
                        .parse()
                        .ok()
                        .filter(|url: &TransportUrl| url.key().is_some())
                }
                ("name", word) => name = word.parse().ok(),
                (right @ ("read" | "write"), word) => stores.push(JoinedStore {
                    name: word.parse().ok()?,
                    root: words.next().map(str::parse).transpose().ok()?,
                    is_writable: right == "write",
                }),
                _ => return None,
            }
        }
        Some(Self {
            dir: dir.to_owned(),
            invitation: invitation?,
            url: url?,
            name: name?,
            stores,
        })
    }
}

impl fmt::Display for Joined {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "invitation {}\nurl {}\nname {}",
            self.invitation, self.url, self.name
        )?;
        self.stores.iter().try_for_each(|store| {
            let right = if store.is_writable {
                Right::Write
            } else {
                Right::Read
            };
            let root = store
                .root
                .map(|root| format!(" {root}"))
                .unwrap_or_default();
            writeln!(f, "{right} {}{root}", store.name)
        })
    }
}
