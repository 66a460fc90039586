//! The status of a node and of its stores.

use std::time::{Duration, UNIX_EPOCH};

use dhlrs_path::NodeName;
use dhlrs_wire::{
    BacklogReport, IndexReport, MessageCounts, PartPhase, SourceReport, Status, StoreStatus,
    TopicStatus,
};
use serde_json::{Value as Json, json};

use crate::replicas::time_text;

/// Returns the status of a node.
#[must_use]
pub fn status_value(status: &Status) -> Json {
    let stores = Vec::from_iter(status.stores.iter().map(|own| detailed_store(status, own)));
    let peers = Vec::from_iter(status.peers.iter().map(|peer| {
        let traffic = &peer.traffic;
        json!({
            "node": peer.node.to_string(), "key": peer.key.to_string(), "state": peer.state,
            "in_flight": peer.in_flight, "phase": peer.phase, "sent_bytes": traffic.sent_bytes,
            "received_bytes": traffic.received_bytes, "waiting_bytes": traffic.waiting_bytes,
        })
    }));
    let topics = Vec::from_iter(status.topics.iter().map(topic));
    let mut document = json!({
        "node": status.node.to_string(), "key": status.key.to_string(), "version": status.version,
        "transports": status.transports, "listen": status.listen, "refused_frames": status.refused_frames,
        "stores": stores, "topics": topics, "peers": peers, "routes": status.routes,
        "level": status.protocol, "commit": status.commit,
        "unlisted_stores": status.unlisted_stores,
        "limits": { "links": status.links_max, "streams": status.streams_max },
    });
    if !status.trusted.is_empty() {
        let rows = status.trusted.iter().map(|principal| {
            let rights = Vec::from_iter(principal.permits().iter().map(ToString::to_string));
            json!({ "kind": principal.kind().as_str(), "name": principal.name(), "rights": rights })
        });
        document["trusted"] = rows.collect();
    }
    if let Some(bytes) = status.history_bytes {
        document["history_bytes"] = bytes.into();
    }
    if let Some(airtime) = status.airtime {
        document["radio"] = json!(airtime);
        document["radio"]["waiting_bytes"] = status.radio_waiting_bytes().into();
    }
    document["problems"] = json!(status.problems.listed());
    document["problem_counts"] = status
        .problems
        .counts()
        .map(|(kind, count)| (kind.name(), count))
        .collect();
    document
}

/// Returns the backlog of a forward or a publication.
#[must_use]
pub fn backlog_value(backlog: &BacklogReport) -> Json {
    json!({
        "pattern": backlog.pattern, "target": backlog.target, "topic": backlog.is_topic, "changes": backlog.changes,
        "bytes": backlog.bytes, "bytes_max": backlog.bytes_max, "age_ms": backlog.age_ms, "given_up": backlog.given_up,
        "gap": backlog.has_gap, "repairing": backlog.is_repairing,
    })
}

/// Returns the status of a store, with its complete address.
#[must_use]
pub fn store_value(node: &NodeName, status: &StoreStatus) -> Json {
    let mut row = store(status);
    row["address"] = format!("{node}/{}", status.name).into();
    row
}

/// Returns the time since the last message of a subscription, by this machine's clock.
#[must_use]
pub fn last_message_age(counts: &MessageCounts) -> Option<Duration> {
    let last = UNIX_EPOCH + Duration::from_nanos(counts.last?.as_ns().try_into().ok()?);
    Some(last.elapsed().unwrap_or_default())
}

fn topic(topic: &TopicStatus) -> Json {
    let mut row = json!({
        "store": topic.store, "pattern": topic.pattern, "url": topic.url, "used_for": topic.used_for,
        "state": topic.state, "position": topic.position, "waiting": topic.waiting, "refused": topic.refused,
    });
    if let Some(counts) = &topic.counts {
        row["messages"] = counts.messages.into();
        row["repeats"] = counts.repeats.into();
        row["last_message_age_ms"] = last_message_age(counts)
            .map(|age| age.as_millis() as u64)
            .into();
        row["granted"] = json!(counts.granted);
    }
    row["phase"] = json!(topic.phase);
    row
}

fn detailed_store(status: &Status, own: &StoreStatus) -> Json {
    let mut row = store(own);
    row["phase"] = json!(own.phase);
    row["ready"] = own.is_ready().into();
    let rows = row["forwards"].as_array_mut().into_iter().flatten();
    for (row, forward) in rows.zip(&own.forwards) {
        row["phase"] = json!(forward.phase);
    }
    let has_topic = status.topics.iter().any(|topic| topic.store == own.name);
    if own.phase != PartPhase::Starting && (has_topic || !own.forwards.is_empty()) {
        row["backlogs"] = own.backlogs.iter().map(backlog_value).collect();
    }
    if !own.sources.is_empty() {
        row["sources"] = own.sources.iter().map(source_value).collect();
    }
    if let Some(start) = own.history {
        row["history"] = json!({ "revision": start.revision, "since": time_text(start.wall_ms) });
    }
    if let Some(conflicts) = own.conflicts {
        row["conflicts"] = conflicts.into();
    }
    if !own.delaying_compaction.is_empty() {
        row["delaying_compaction"] = own.delaying_compaction.clone().into();
    }
    if !own.indexes.is_empty() {
        row["indexes"] = own.indexes.iter().map(index_value).collect();
    }
    if own.authority == "strong" {
        row["cluster"] = match &own.cluster {
            Some(cluster) => json!(cluster),
            None => json!({ "leader": null, "running": null, "size": null }),
        };
        row["cluster"]["members"] = members(status, &own.name).collect();
    }
    row
}

fn store(store: &StoreStatus) -> Json {
    let forwards: Vec<Json> = store
        .forwards
        .iter()
        .map(|forward| {
            json!({
                "pattern": forward.pattern, "to": forward.store.to_string(), "revision": forward.revision,
                "refused": forward.refused, "state": forward.state,
            })
        })
        .collect();
    json!({
        "name": store.name, "authority": store.authority, "state": store.state, "durable": store.durable,
        "revision": store.revision.number, "incarnation": store.revision.incarnation.to_string(),
        "oldest": store.oldest, "nodes": store.nodes, "sessions": store.sessions, "watches": store.watches,
        "forwards": forwards,
    })
}

/// Returns the cluster members among this node and its connected peers: the nodes whose process names begin with the
/// cluster's name and a number.
fn members<'a>(status: &'a Status, cluster: &str) -> impl Iterator<Item = &'a str> {
    let prefix = format!("{cluster}-");
    let is_member = move |node: &&NodeName| {
        let rest = node.process().strip_prefix(&prefix);
        rest.is_some_and(|rest| rest.starts_with(|first: char| first.is_ascii_digit()))
    };
    let connected = status
        .peers
        .iter()
        .filter(|peer| peer.phase == PartPhase::Running);
    std::iter::once(&status.node)
        .chain(connected.map(|peer| &peer.node))
        .filter(is_member)
        .map(NodeName::as_str)
}

fn source_value(source: &SourceReport) -> Json {
    json!({
        "source": source.source, "target": source.target, "heard_age_ms": source.heard_age_ms,
        "silent": source.is_silent, "has_problems": !source.problems.is_empty(), "problems": source.problems,
    })
}

fn index_value(index: &IndexReport) -> Json {
    json!({
        "pattern": index.pattern,
        "field": index.field,
        "records": index.records,
        "values": index.values,
        "bytes": index.bytes,
    })
}
