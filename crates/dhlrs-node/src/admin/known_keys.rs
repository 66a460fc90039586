//! The file `known-keys` of a data directory: a line `KEY URL` for the key that first answered at each dialled URL.

use std::collections::BTreeMap;
use std::path::PathBuf;

use dhlrs_identity::PublicKey;
use dhlrs_storage::file_names::KNOWN_KEYS;
use dhlrs_transport::TransportUrl;
use dhlrs_wire::ProblemKind;
use tracing::warn;

use crate::api::node_handle::NodeHandle;
use crate::disk::text_file;

/// Compares the key of each dialled peer with the known key for its URL. Runs until the node stops.
pub(crate) async fn follow_keys(node: NodeHandle, dir: PathBuf, urls: Vec<TransportUrl>) {
    let (path, mut neighbours) = (dir.join(KNOWN_KEYS), node.shared.neighbours.clone());
    let text = text_file::read(&path).inspect_err(|error| warn!("{}: {error}", path.display()));
    let text = text.unwrap_or_default().unwrap_or_default();
    let mut known = BTreeMap::from_iter(text_file::parse_lines(KNOWN_KEYS, &text, parse));
    let mut answers = BTreeMap::new();
    loop {
        let Ok(newer) = neighbours
            .wait_for(|now| now.answers != answers)
            .await
            .map(|now| now.answers.clone())
        else {
            return;
        };
        answers = newer;
        let before = known.clone();
        for url in &urls {
            let Some((Some(peer), _)) = answers.get(&url.to_string()) else {
                continue;
            };
            let bare = url.clone().without_key().to_string();
            let key = known.entry(bare.clone()).or_insert(peer.key);
            *key = url.key().unwrap_or(*key);
            let message = (*key != peer.key).then(|| {
                format!("another key answers at {bare}: the key was {key}, but {peer} now answers with a different key")
            });
            node.shared
                .report_problem(ProblemKind::KeyChanged, bare, message)
                .await;
        }
        if known != before {
            let text = String::from_iter(known.iter().map(|(url, key)| format!("{key} {url}\n")));
            if let Err(error) = text_file::save(path.clone(), text).await {
                warn!("{} could not be saved: {error}", path.display());
            }
        }
    }
}

fn parse(line: &str) -> Option<(String, PublicKey)> {
    let (key, url) = line.split_once(' ')?;
    Some((url.to_owned(), key.parse().ok()?))
}
