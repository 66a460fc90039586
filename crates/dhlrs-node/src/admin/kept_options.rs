//! The file `store-options` of a data directory: a line `NAME OPTION...` for each replica that has options other than
//! its root key.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use dhlrs_path::StoreName;
use dhlrs_storage::file_names::STORE_OPTIONS;

use crate::config::store_kind::StoreKind;
use crate::config::store_options::StoreOptions;
use crate::disk::text_file;
use crate::error::{NodeError, NodeErrorKind};

const ALL_ATTACHMENTS: &str = "attachments=all";
const RETAIN_ALL: &str = "retain=all";
const SHARED_PRINCIPALS: &str = "principals=shared";

/// The options of one store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Kept {
    pub(super) fetches_attachments: bool,
    pub(super) retains_all: bool,
    pub(super) shares_principals: bool,
}

#[derive(Debug)]
pub(crate) struct KeptOptions {
    /// `None`: the node has no data directory.
    path: Option<PathBuf>,
    stores: BTreeMap<StoreName, Kept>,
}

impl KeptOptions {
    /// The stores whose kind is configured at this start. Their options replace the saved ones.
    pub(crate) fn configured(stores: &[StoreOptions]) -> BTreeSet<StoreName> {
        let named = stores
            .iter()
            .filter(|options| !matches!(options.kind, StoreKind::Stored));
        named
            .filter_map(|options| options.name.clone().ok())
            .collect()
    }

    /// Applies the saved options to each store that is not in `configured`.
    pub(crate) fn open(
        dir: Option<&Path>,
        stores: &mut [StoreOptions],
        configured: &BTreeSet<StoreName>,
    ) -> Result<Self, NodeError> {
        let path = dir.map(|dir| dir.join(STORE_OPTIONS));
        let text = path
            .as_deref()
            .map_or(Ok(None), text_file::read)
            .map_err(|error| {
                let message = format!("the file {STORE_OPTIONS} cannot be read: {error}");
                NodeError::caused_by(NodeErrorKind::Storage, message, error)
            })?;
        let saved = BTreeMap::from_iter(text_file::parse_lines(
            STORE_OPTIONS,
            &text.unwrap_or_default(),
            parse,
        ));
        let mut in_force = BTreeMap::new();
        for options in stores {
            let name = options.name.clone()?;
            let before = saved.get(&name).copied().unwrap_or_default();
            if !configured.contains(&name) {
                options.fetches_attachments |= before.fetches_attachments;
                options.retains_all |= before.retains_all;
                options.shares_principals |= before.shares_principals;
            }
            let now = Kept {
                fetches_attachments: options.fetches_attachments,
                retains_all: options.retains_all,
                shares_principals: options.shares_principals,
            };
            for option in before.words().difference(&now.words()) {
                tracing::warn!(
                    "store {name} loses the option {option}, because the node was started with the store configured without it"
                );
            }
            in_force.insert(name, now);
        }
        Ok(Self {
            path,
            stores: in_force,
        })
    }

    /// Saves the options. Call this after the stores have accepted them. A failure is only logged as a warning, so that
    /// a node can start on a full disk.
    pub(crate) async fn save_at_start(&self) {
        if let Err(error) = self.save(&self.stores).await {
            tracing::warn!("{STORE_OPTIONS} could not be saved: {error}");
        }
    }

    pub(super) fn get(&self, store: &StoreName) -> Kept {
        self.stores.get(store).copied().unwrap_or_default()
    }

    /// Sets and saves the options of a store. On error, nothing is changed.
    pub(super) async fn set(&mut self, store: &StoreName, options: Kept) -> io::Result<()> {
        let mut stores = self.stores.clone();
        stores.insert(store.clone(), options);
        self.save(&stores).await?;
        self.stores = stores;
        Ok(())
    }

    async fn save(&self, stores: &BTreeMap<StoreName, Kept>) -> io::Result<()> {
        let Some(path) = &self.path else {
            return Ok(());
        };
        let with_options = stores.iter().filter(|(_, kept)| **kept != Kept::default());
        let text =
            String::from_iter(with_options.map(|(name, kept)| {
                format!("{name} {}\n", Vec::from_iter(kept.words()).join(" "))
            }));
        if text_file::read(path)?.unwrap_or_default() == text {
            return Ok(());
        }
        text_file::save(path.clone(), text).await
    }
}

impl Kept {
    fn words(self) -> BTreeSet<&'static str> {
        let words = [
            self.fetches_attachments.then_some(ALL_ATTACHMENTS),
            self.retains_all.then_some(RETAIN_ALL),
            self.shares_principals.then_some(SHARED_PRINCIPALS),
        ];
        words.into_iter().flatten().collect()
    }
}

fn parse(line: &str) -> Option<(StoreName, Kept)> {
    let (name, options) = line.split_once(' ')?;
    let has = |option| options.split_whitespace().any(|word| word == option);
    let kept = Kept {
        fetches_attachments: has(ALL_ATTACHMENTS),
        retains_all: has(RETAIN_ALL),
        shares_principals: has(SHARED_PRINCIPALS),
    };
    Some((name.parse().ok()?, kept))
}
