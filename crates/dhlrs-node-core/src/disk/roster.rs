//! The file that records the last contact with each replica: a line `STORE KEY NAME MS LEVEL STATE` for each.

use dhlrs_storage::file_names::ROSTER;
use dhlrs_wire::{ContactState, KnownReplica, LastContact};
use tracing::warn;

use crate::disk::{Cause, DataDirectory};

/// A node works without its roster, so a file that cannot be read only causes a warning.
pub(crate) fn load(data: &dyn DataDirectory) -> Vec<KnownReplica> {
    let bytes = data.read_list(ROSTER).unwrap_or_else(|error| {
        warn!(error = %Cause(&error), "the roster could not be read");
        Vec::new()
    });
    let text = String::from_utf8_lossy(&bytes);
    let rows = Vec::from_iter(text.lines().filter_map(parse));
    let lines = text.lines().count() - rows.len();
    if lines > 0 {
        warn!(lines, "the roster could not be read in full");
    }
    rows
}

pub(crate) fn save(data: &dyn DataDirectory, rows: &[KnownReplica]) {
    let text: String = rows.iter().filter_map(line).collect();
    if let Err(error) = data.write_list(ROSTER, text.as_bytes()) {
        warn!(error = %Cause(&error), "the roster could not be saved");
    }
}

fn line(row: &KnownReplica) -> Option<String> {
    let LastContact {
        node,
        wall_ms,
        level,
        state,
    } = row.contact.as_ref()?;
    Some(format!(
        "{} {} {node} {wall_ms} {level} {}\n",
        row.store,
        row.key,
        state.name()
    ))
}

/// A later version may append fields to the line.
fn parse(line: &str) -> Option<KnownReplica> {
    let [store, key, node, wall_ms, level, state, ..] = Vec::from_iter(line.split(' '))[..] else {
        return None;
    };
    Some(KnownReplica {
        store: store.parse().ok()?,
        key: key.parse().ok()?,
        is_connected: false,
        contact: Some(LastContact {
            node: node.parse().ok()?,
            wall_ms: wall_ms.parse().ok()?,
            level: level.parse().ok()?,
            state: ContactState::ALL
                .into_iter()
                .find(|known| known.name() == state)?,
        }),
    })
}
