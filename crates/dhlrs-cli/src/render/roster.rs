//! Formats the roster: the list of known replicas.

use dhlrs_json::time_text;
use dhlrs_path::NodeName;
use dhlrs_wire::{ContactState, KnownReplica};

use super::Names;

/// Formats a known replica as `NAME KEY CONTACT, VERSION, STATE`.
pub(crate) fn replica_text(row: &KnownReplica, names: &Names) -> String {
    let Some(contact) = &row.contact else {
        let name = names.of(&row.key).map_or("-", NodeName::as_str);
        return format!("{name} {} no contact on record", row.key);
    };
    let when = match row.is_connected {
        true => "connected".to_owned(),
        false => format!(
            "last contact {}",
            time_text(contact.wall_ms / 1_000 * 1_000)
        ),
    };
    // Avoid the words "in sync" here: scripts search for them to find connected peers that are up to date.
    let state = match contact.state {
        ContactState::InSync => "synced",
        ContactState::NotInSync => "not synced",
        ContactState::Unknown => "not compared",
        ContactState::Revoked => "revoked",
        ContactState::CutOff => "CUT OFF by a fork of the control log",
    };
    format!(
        "{} {} {when}, version {}, {state}",
        contact.node,
        row.key,
        contact.version()
    )
}
