//! The roster of a replicated store.

use dhlrs_path::NodeName;
use dhlrs_wire::{KnownReplica, LastContact};
use serde_json::{Value as Json, json};

use crate::{Names, time_text};

/// Returns the roster as JSON. `names` supplies the names of replicas that were never linked directly.
#[must_use]
pub fn roster_value(rows: &[KnownReplica], names: &Names) -> Json {
    let value = |row: &KnownReplica| {
        let contact = row.contact.as_ref();
        let node = contact.map(|contact| &contact.node).or(names.of(&row.key));
        json!({
            "node": node.map(NodeName::as_str), "key": row.key.to_string(), "connected": row.is_connected,
            "last_contact": contact.map(|contact| time_text(contact.wall_ms)), "level": contact.map(|contact| contact.level),
            "version": contact.map(LastContact::version), "state": row.state().name(),
        })
    };
    rows.iter().map(value).collect()
}
