//! The file with the names of neighbours that have shared a replicated store: a line `KEY NAME` for each.

use dhlrs_storage::file_names::NAMES;
use dhlrs_wire::KnownName;
use tracing::warn;

use crate::disk::{Cause, DataDirectory};

/// Loads the saved names. A node works without them, so a file that cannot be read only causes a warning.
pub(crate) fn load(data: &dyn DataDirectory) -> Vec<KnownName> {
    let bytes = data.read_list(NAMES).unwrap_or_else(|error| {
        warn!(error = %Cause(&error), "the names of neighbours could not be read");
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
        warn!(lines, "the names of neighbours could not be read in full");
    }
    names
}

pub(crate) fn save(data: &dyn DataDirectory, names: &[KnownName]) {
    let lines = names
        .iter()
        .map(|known| format!("{} {}\n", known.key, known.node));
    if let Err(error) = data.write_list(NAMES, lines.collect::<String>().as_bytes()) {
        warn!(error = %Cause(&error), "the names of neighbours could not be saved");
    }
}
