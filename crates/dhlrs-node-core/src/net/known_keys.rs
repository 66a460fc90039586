//! The keys and names that answer at dialled URLs. A data directory keeps them in `known-keys`, as lines `KEY URL [NAME]`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use dhlrs_engine::ClusterNames;
use dhlrs_identity::PublicKey;
use dhlrs_link::Admission;
use dhlrs_path::NodeName;
use dhlrs_storage::file_names::KNOWN_KEYS;
use dhlrs_transport::TransportUrl;
use tokio::sync::Mutex;
use tracing::warn;

use crate::disk::text_file;
use crate::error::{NodeError, NodeErrorKind};
use crate::net::linker::Linker;

#[derive(Debug, Default)]
pub(crate) struct KnownKeys {
    /// `None`: the node has no data directory, and remembers the keys until it stops.
    path: Option<PathBuf>,
    /// A cluster that rotates its secret has two lines for a URL.
    lines: Mutex<Vec<Line>>,
    /// The URLs that the node dials, each with the key of its `?key=`. Only these URLs reserve their names.
    connects: BTreeMap<String, Option<PublicKey>>,
}

#[derive(Debug, PartialEq)]
struct Line {
    key: PublicKey,
    /// The URL without its `?key=`.
    url: String,
    /// `None`: the name is unknown, or belongs to the key of another URL.
    name: Option<NodeName>,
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
        let lines = text_file::parse_lines(KNOWN_KEYS, &text.unwrap_or_default(), parse);
        Ok(Self {
            path: Some(path),
            lines: Mutex::new(lines),
            connects: BTreeMap::new(),
        })
    }

    /// Sets the URLs that the node dials. Returns their names, each reserved for its keys.
    pub(crate) fn set_connects(&mut self, urls: &[TransportUrl]) -> Admission {
        self.connects = urls.iter().map(|url| (bare(url), url.key())).collect();
        names(&self.connects, self.lines.get_mut())
    }

    /// Returns the keys that may answer at a URL. Empty: any key.
    pub(crate) async fn at(&self, url: &TransportUrl) -> Vec<PublicKey> {
        let (url, lines) = (bare(url), self.lines.lock().await);
        let own = lines.iter().filter(|line| line.url == url);
        own.map(|line| line.key).collect()
    }

    /// Replaces the keys and the name of a URL. A name stays with the keys that had it first. If the file cannot be saved,
    /// the change still holds until the node stops.
    pub(crate) async fn set(
        &self,
        url: &TransportUrl,
        keys: &[PublicKey],
        name: NodeName,
        linker: &Linker,
    ) {
        let (url, mut lines) = (bare(url), self.lines.lock().await);
        let old = Vec::from_iter(lines.extract_if(.., |line| line.url == url));
        let others = names(&self.connects, &lines);
        let has_name = old.iter().any(|line| line.name.as_ref() == Some(&name))
            || keys.iter().any(|key| !others.reserves(&name, key));
        let name = has_name.then_some(name);
        lines.extend(keys.iter().map(|&key| Line {
            key,
            url: url.clone(),
            name: name.clone(),
        }));
        if lines[lines.len() - keys.len()..] == old {
            return;
        }
        let names = names(&self.connects, &lines);
        linker.with(|engine| engine.set_dialled_names(names)).await;
        let Some(path) = &self.path else { return };
        let text = String::from_iter(lines.iter().map(|Line { key, url, name }| match name {
            Some(name) => format!("{key} {url} {name}\n"),
            None => format!("{key} {url}\n"),
        }));
        if let Err(error) = text_file::save(path.clone(), text).await {
            warn!("cannot save {}: {error}", path.display());
        }
    }
}

fn names(connects: &BTreeMap<String, Option<PublicKey>>, lines: &[Line]) -> Admission {
    let mut names = Admission::default();
    for line in lines {
        let (Some(name), Some(pinned)) = (&line.name, connects.get(&line.url)) else {
            continue;
        };
        let cluster = ClusterNames::of_member(name).map(|cluster| cluster.any);
        for name in cluster.into_iter().chain([name.clone()]) {
            names.reserve(name.clone(), line.key);
            names.reserve(name, pinned.unwrap_or(line.key));
        }
    }
    names
}

fn bare(url: &TransportUrl) -> String {
    url.clone().without_key().to_string()
}

fn parse(line: &str) -> Option<Line> {
    let mut words = line.trim().splitn(3, ' ');
    let (key, url) = (words.next()?.parse().ok()?, words.next()?.to_owned());
    let name = words.next().and_then(|name| name.parse().ok());
    Some(Line { key, url, name })
}
