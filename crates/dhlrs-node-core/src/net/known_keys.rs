//! The keys that answer at dialled URLs. A data directory keeps them in the file `known-keys`, as lines `KEY URL`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use dhlrs_identity::PublicKey;
use dhlrs_storage::file_names::KNOWN_KEYS;
use dhlrs_transport::TransportUrl;
use tokio::sync::Mutex;
use tracing::warn;

use crate::disk::text_file;
use crate::error::{NodeError, NodeErrorKind};

#[derive(Debug, Default)]
pub(crate) struct KnownKeys {
    /// `None`: the node has no data directory, and remembers the keys until it stops.
    path: Option<PathBuf>,
    /// The keys of each URL without its `?key=`. A cluster that rotates its secret has two.
    keys: Mutex<BTreeMap<String, Vec<PublicKey>>>,
}

impl KnownKeys {
    pub(crate) fn open(dir: &Path) -> Result<Self, NodeError> {
        let path = dir.join(KNOWN_KEYS);
        let text = text_file::read(&path).map_err(|error| {
            let what = format!(
                "cannot read {}: {error}. Correct the file, or delete it to trust the next keys",
                path.display()
            );
            NodeError::caused_by(NodeErrorKind::Storage, what, error)
        })?;
        let mut keys = BTreeMap::<_, Vec<_>>::new();
        for (url, key) in text_file::parse_lines(KNOWN_KEYS, &text.unwrap_or_default(), parse) {
            keys.entry(url).or_default().push(key);
        }
        Ok(Self {
            path: Some(path),
            keys: Mutex::new(keys),
        })
    }

    /// Returns the keys that may answer at a URL. Empty: any key.
    pub(crate) async fn at(&self, url: &TransportUrl) -> Vec<PublicKey> {
        let keys = self.keys.lock().await;
        keys.get(&bare(url)).cloned().unwrap_or_default()
    }

    /// Replaces the keys of a URL. If the file cannot be saved, they still hold until the node stops.
    pub(crate) async fn set(&self, url: &TransportUrl, new: Vec<PublicKey>) {
        let mut keys = self.keys.lock().await;
        let old = keys.insert(bare(url), new.clone()).unwrap_or_default();
        let Some(path) = self.path.as_ref().filter(|_| old != new) else {
            return;
        };
        let lines = keys
            .iter()
            .flat_map(|(url, keys)| keys.iter().map(move |key| format!("{key} {url}\n")));
        let text = String::from_iter(lines);
        if let Err(error) = text_file::save(path.clone(), text).await {
            warn!("cannot save {}: {error}", path.display());
        }
    }
}

fn bare(url: &TransportUrl) -> String {
    url.clone().without_key().to_string()
}

fn parse(line: &str) -> Option<(String, PublicKey)> {
    let (key, url) = line.trim().split_once(' ')?;
    Some((url.to_owned(), key.parse().ok()?))
}
