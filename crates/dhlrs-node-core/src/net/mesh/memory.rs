//! The file with the nodes that a listener has heard, so that the listener looks for them after a restart.
//!
//! The file has a line `TAG URL` for each node, the most recent one last. TAG is the tag of the node's name in hex, and
//! the URL contains the node's key.

use std::path::{Path, PathBuf};

use dhlrs_storage::file_names::MESH_PREFIX;
use dhlrs_transport::TransportUrl;
use tracing::warn;

use crate::disk::text_file;
use crate::net::mesh::card::{Card, Tag, tag};

pub(super) struct Memory {
    path: PathBuf,
    mesh: Tag,
    /// The text that was last read or written.
    text: String,
}

impl Memory {
    /// A node works without the file, so an unreadable file only causes a warning.
    pub(super) fn load(dir: &Path, listener: &TransportUrl, mesh: Tag) -> Self {
        let daemon = listener.authority().to_string();
        let name = hex(tag(&[&mesh[..], daemon.as_bytes()].concat()));
        let path = dir.join(format!("{MESH_PREFIX}{name}"));
        let text = text_file::read(&path).inspect_err(|error| warn!("{}: {error}", path.display()));
        let text = text.unwrap_or_default().unwrap_or_default();
        let memory = Self { path, mesh, text };
        let lines = memory.text.lines().count() - memory.nodes().len();
        if lines > 0 {
            warn!(lines, "{} could not be read in full", memory.path.display());
        }
        memory
    }

    pub(super) fn nodes(&self) -> Vec<(TransportUrl, Card)> {
        let parse = |line: &str| {
            let (node, url) = line.split_once(' ')?;
            let url: TransportUrl = url.parse().ok()?;
            let node = u64::from_str_radix(node, 16).ok()?.to_be_bytes();
            let card = Card {
                mesh: self.mesh,
                node: *node.last_chunk()?,
                key: url.key()?,
            };
            Some((url, card))
        };
        self.text.lines().filter_map(parse).collect()
    }

    /// Writes the file if its text changes.
    pub(super) async fn save(&mut self, nodes: &[(&TransportUrl, Tag)]) {
        let line = |(url, node): &(&TransportUrl, Tag)| format!("{} {url}\n", hex(*node));
        let text = String::from_iter(nodes.iter().map(line));
        if text == self.text {
            return;
        }
        self.text.clone_from(&text);
        if let Err(error) = text_file::save(self.path.clone(), text).await {
            warn!("{} could not be saved: {error}", self.path.display());
        }
    }
}

fn hex(tag: Tag) -> String {
    tag.map(|byte| format!("{byte:02x}")).concat()
}
