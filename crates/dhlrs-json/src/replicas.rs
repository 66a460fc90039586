//! The feeds and the history of a replicated store.

use std::collections::BTreeMap;

use dhlrs_bag::Timestamp;
use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_wire::{Attribution, ControlStanding, Draft, EventAction, EventRow, FeedsStatus};
use serde_json::{Value as Json, json};

use crate::Names;

const NS_PER_MS: i64 = 1_000_000;

/// The peers that have a store of the same name with a different root key. Maps each peer to that root key, or to
/// `None` if the peer's store has no root key.
pub type OtherRoots = BTreeMap<NodeName, Option<PublicKey>>;

/// Returns the state of a replica as JSON. Unknown node names are null.
#[must_use]
pub fn feeds_value(status: &FeedsStatus, names: &Names, roots: &OtherRoots) -> Json {
    let name = |key| names.of(key).map(NodeName::as_str);
    let feeds: Vec<Json> = status
        .rows
        .iter()
        .map(|row| {
            json!({
                "author": row.feed.author.to_string(), "epoch": row.feed.epoch.to_string(), "held": row.held,
                "reduced": row.reduced, "head": hex(row.head.as_bytes()), "stamp": row.stamp.to_string(),
                "lag": row.lag, "standing": row.standing.name(), "future": row.future, "void": row.void,
                "wall_ms": row.wall_ms, "node": name(&row.feed.author),
            })
        })
        .collect();
    let peers: Vec<Json> = status
        .peers
        .iter()
        .map(|peer| {
            let mut told = json!({
                "node": peer.node.to_string(), "key": peer.key.to_string(), "known": peer.is_known,
                "ahead": peer.ahead, "behind": peer.behind,
            });
            if let Some(root) = roots.get(&peer.node) {
                told["mismatch"] = json!({ "root": root.map(|root| root.to_string()) });
            }
            told
        })
        .collect();
    let own = status
        .own
        .map(|own| json!({ "author": own.author.to_string(), "epoch": own.epoch.to_string() }));
    json!({
        "store": hex(status.store.as_bytes()), "state_hash": hex(&status.state_hash), "own": own,
        "events": status.events, "drafts": status.drafts, "pending_bytes": status.pending_bytes,
        "full": status.is_full, "clock_ahead_ms": status.clock_ahead_ms, "refused": status.refused,
        "peers": peers, "feeds": feeds,
        "control": status.control.as_ref().map(standing_value),
    })
}

/// Formats a history event as JSON, with the whole key and the epoch; `node` is null where the name is not known.
#[must_use]
pub fn event_json(row: &EventRow, names: &Names) -> String {
    attributed_event_json(row, names, &Attribution::default())
}

/// Like [`event_json`], with `principal` and `reason` where they are known.
#[must_use]
pub fn attributed_event_json(row: &EventRow, names: &Names, attribution: &Attribution) -> String {
    let known: String = [
        ("principal", &attribution.principal),
        ("reason", &attribution.reason),
    ]
    .iter()
    .filter_map(|(field, text)| Some(format!(r#","{field}":{}"#, text_to_json(text.as_ref()?))))
    .collect();
    let name = names.of(&row.dot.feed.author);
    let name = name.map_or_else(|| "null".to_owned(), |name| text_to_json(name.as_str()));
    format!(r#"{{{},"node":{name}{known}}}"#, event_fields(row))
}

/// Formats a draft as JSON, with its event and the reason why it is a draft.
#[must_use]
pub fn draft_json(draft: &Draft) -> String {
    let fields = event_fields(&draft.event);
    format!(r#"{{{fields},"cause":"{}"}}"#, draft.cause.name())
}

fn event_fields(row: &EventRow) -> String {
    let detail = match &row.action {
        EventAction::SetAttribute { name } => {
            format!(r#","attr":{}"#, text_to_json(name.as_str()))
        }
        EventAction::Move { to } => format!(r#","to":{}"#, text_to_json(to)),
        EventAction::Rename { label } => format!(r#","label":{}"#, text_to_json(label.as_str())),
        EventAction::Emit { kind } => format!(r#","event":{}"#, text_to_json(kind)),
        _ => String::new(),
    };
    format!(
        r#""stamp":"{}","time":"{}","author":"{}","epoch":"{}","seq":{},"following":{},"kind":"{}","path":{}{detail},"value":{},"verdict":"{}""#,
        row.stamp,
        time_text(row.stamp.wall_ms()),
        row.dot.feed.author,
        row.dot.feed.epoch,
        row.dot.seq,
        row.following,
        row.action.name(),
        text_to_json(&row.path),
        row.value
            .as_ref()
            .map_or_else(|| "null".to_owned(), value_to_json),
        row.verdict.name(),
    )
}

/// Returns a hash in lowercase hex digits.
#[must_use]
pub fn hex(bytes: &[u8; 32]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns the `name` and the `stores` that a server gives a browser replica.
#[must_use]
pub fn welcome_value(welcome: &dhlrs_wire::access::Welcome) -> Json {
    let stores = welcome.stores.iter().map(|store| {
        let root = store.root.map(|root| root.to_string());
        json!({ "name": store.name.as_str(), "root": root, "writable": store.is_writable })
    });
    let name = welcome.name.as_ref().map(ToString::to_string);
    json!({ "name": name, "stores": Vec::from_iter(stores) })
}

/// Returns a node's position in a control log, and whether the node may write.
#[must_use]
pub fn standing_value(standing: &ControlStanding) -> Json {
    json!({
        "root": standing.root.to_string(), "record": standing.number, "reduced": standing.reduced,
        "mark": standing.mark, "standing": standing.author.name(),
    })
}

/// Returns the wall-clock time of a hybrid logical timestamp, in RFC 3339.
#[must_use]
pub fn time_text(wall_ms: u64) -> String {
    let ns = i64::try_from(wall_ms)
        .unwrap_or(i64::MAX)
        .saturating_mul(NS_PER_MS);
    Timestamp::from_ns(ns).to_string()
}

/// Like [`moment`], but also accepts an age such as `10m`. The unit is required, because a bare number could be meant as a
/// revision.
#[must_use]
pub fn moment_or_age(text: &str, now: std::time::Duration) -> Option<Stamp> {
    moment(text).or_else(|| {
        let age = crate::duration(text).filter(|_| text.ends_with(char::is_alphabetic))?;
        Stamp::new(
            now.saturating_sub(age).as_millis().try_into().ok()?,
            u16::MAX,
        )
    })
}

/// Parses a hybrid logical timestamp. An RFC 3339 time yields the last timestamp of its millisecond.
#[must_use]
pub fn moment(text: &str) -> Option<Stamp> {
    text.parse().ok().or_else(|| {
        let time: Timestamp = text.parse().ok()?;
        Stamp::new(
            time.as_ns().div_euclid(NS_PER_MS).try_into().ok()?,
            u16::MAX,
        )
    })
}
