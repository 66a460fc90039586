//! The names of neighbours that have shared a replicated store: their file, with a line `KEY NAME` for each, and the request
//! for them.

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_wire::{ExtendedReply, ExtendedRequest, KnownName, NAMES_MAX};
use tracing::warn;

use crate::api::node_handle::NodeHandle;
use crate::api::store_handle::DEFAULT_TIMEOUT_MS;
use crate::disk::{Cause, DataDirectory};
use crate::error::Error;

impl NodeHandle {
    /// The names that a node remembers for the first [`NAMES_MAX`] of these keys.
    ///
    /// # Errors
    ///
    /// `Unsupported` from a node of an earlier release; `NoRoute`, `Timeout`.
    #[doc(hidden)]
    pub async fn names_at(
        &self,
        node: NodeName,
        mut keys: Vec<PublicKey>,
    ) -> Result<Vec<KnownName>, Error> {
        keys.truncate(NAMES_MAX);
        let request = ExtendedRequest::Names { keys };
        let asked = (self.shared).ask_extended((node, None), request, DEFAULT_TIMEOUT_MS);
        match asked.await? {
            ExtendedReply::Names(names) => Ok(names),
            _ => Err(Error::unexpected()),
        }
    }
}

/// The saved names. A node works without them, so a file that cannot be read only causes a warning.
pub(crate) fn load(data: &dyn DataDirectory) -> Vec<KnownName> {
    let bytes = data.read_names().unwrap_or_else(|error| {
        warn!(error = %Cause(&error), "the names of neighbours were not read");
        Vec::new()
    });
    let parse = |line: &str| {
        let (key, node) = line.split_once(' ')?;
        let (key, node) = (key.parse().ok()?, node.parse().ok()?);
        Some(KnownName { key, node })
    };
    let text = String::from_utf8_lossy(&bytes);
    let names: Vec<KnownName> = text.lines().filter_map(parse).collect();
    let lines = text.lines().count() - names.len();
    if lines > 0 {
        warn!(lines, "the names of neighbours were not read in full");
    }
    names
}

pub(crate) fn save(data: &dyn DataDirectory, names: &[KnownName]) {
    let lines = names
        .iter()
        .map(|own| format!("{} {}\n", own.key, own.node));
    if let Err(error) = data.write_names(lines.collect::<String>().as_bytes()) {
        warn!(error = %Cause(&error), "the names of neighbours were not saved");
    }
}
