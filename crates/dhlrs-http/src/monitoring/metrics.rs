//! Exports the status in the Prometheus text format.

#[cfg(test)]
mod reference;

use std::sync::atomic::AtomicU64;

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_node_core::{NodeHandle, wall_time};
use dhlrs_path::{StoreAddress, StoreName};
use prometheus_client::encoding::prometheus_text::{CONTENT_TYPE, encode};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use serde_json::{Value as Json, json};

use crate::monitoring::{primitives, status};
use crate::mutex::lock;
use crate::response::answer;
use crate::response::failure::Failure;
use crate::state::Api;

type Labels = Vec<(&'static str, String)>;

/// Selects the rows of the status that each produce one sample of a metric.
#[derive(Clone, Copy)]
enum Rows {
    Node,
    ProblemKinds,
    Peers,
    Stores,
    Forwards,
    Backlogs,
    Sources,
    Topics,
    Replicas,
    Members,
    Rules,
    Functions,
    Queues,
    JobStates,
    ActorTypes,
}

/// How a field becomes a sample.
#[derive(Clone, Copy)]
enum Kind {
    Gauge,
    /// A counter that resets when the node starts. The metric name gets the suffix `_total`.
    Counter,
    /// A gauge in seconds, converted from a field in ms.
    Seconds,
    /// A counter in seconds, converted from a field in ms.
    TotalSeconds,
    /// 1 if the field equals this keyword, else 0.
    Is(&'static str),
}

/// Name, rows, JSON pointer of the field, kind and help.
#[rustfmt::skip]
const METRICS: &[(&str, Rows, &str, Kind, &str)] = &[
    ("problems", Rows::ProblemKinds, "", Kind::Gauge, "Current problems, which `dhlrs status` lists with their remedies"),
    ("refused_frames", Rows::Node, "/refused_frames", Kind::Counter, "Frames that were malformed or violated the protocol"),
    ("longest_turn_seconds", Rows::Node, "/longest_turn_s", Kind::Gauge, "The longest stall in the last minute, during which the node answered no requests"),
    ("http_streams", Rows::Node, "/http_streams", Kind::Gauge, "Open event streams"),
    ("disk_used_bytes", Rows::Node, "/disk/used_bytes", Kind::Gauge, "The size of the files in the data directory"),
    ("disk_free_bytes", Rows::Node, "/disk/free_bytes", Kind::Gauge, "Free space on the data directory's file system (Unix only)"),
    ("memory_resident_bytes", Rows::Node, "/memory/resident_bytes", Kind::Gauge, "The resident memory of the process (Linux only)"),
    ("memory_needed_bytes", Rows::Node, "/memory/needed_bytes", Kind::Gauge, "The data size of all stores, plus headroom. The memory limit applies to this number"),
    ("memory_max_bytes", Rows::Node, "/memory/max_bytes", Kind::Gauge, "The memory limit: `--memory-max`, or its default"),
    ("peer_connected", Rows::Peers, "/phase", Kind::Is("running"), "Whether the link to the peer is up"),
    ("peer_messages_in_flight", Rows::Peers, "/in_flight", Kind::Gauge, "Messages that the peer has not acknowledged"),
    ("store_ready", Rows::Stores, "/ready", Kind::Gauge, "Whether the store is open and not fenced (read-only after a log failure)"),
    ("store_durable", Rows::Stores, "/durable", Kind::Gauge, "Whether writes are persisted to disk"),
    ("store_revision", Rows::Stores, "/revision", Kind::Gauge, "The current revision"),
    ("store_oldest_revision", Rows::Stores, "/oldest", Kind::Gauge, "The oldest revision from which a watch can start"),
    ("store_nodes", Rows::Stores, "/nodes", Kind::Gauge, "Bag nodes"),
    ("store_data_bytes", Rows::Stores, "/memory/data_bytes", Kind::Gauge, "The estimated memory of the store's data"),
    ("store_window_bytes", Rows::Stores, "/memory/window_bytes", Kind::Gauge, "The estimated memory of the store's replay window"),
    ("store_sessions", Rows::Stores, "/sessions", Kind::Gauge, "Open request sessions"),
    ("store_watches", Rows::Stores, "/watches", Kind::Gauge, "Open watches"),
    ("forward_running", Rows::Forwards, "/phase", Kind::Is("running"), "Whether the forward is running"),
    ("forward_revision", Rows::Forwards, "/revision", Kind::Gauge, "The last revision that the forward's target has accepted or refused"),
    ("forward_refused", Rows::Forwards, "/refused", Kind::Counter, "Changes that the forward's target has refused"),
    ("topic_running", Rows::Topics, "/phase", Kind::Is("running"), "Whether the broker topic is in use"),
    ("topic_waiting_revisions", Rows::Topics, "/waiting", Kind::Gauge, "Revisions not yet published to the topic"),
    ("topic_refused", Rows::Topics, "/refused", Kind::Counter, "Commands or messages from the topic that were refused"),
    ("topic_messages", Rows::Topics, "/messages", Kind::Counter, "Messages from or to an MQTT broker"),
    ("topic_repeated_messages", Rows::Topics, "/repeats", Kind::Counter, "Messages that an MQTT broker has redelivered"),
    ("topic_last_message_age_seconds", Rows::Topics, "/last_message_age_ms", Kind::Seconds, "Time since the last new message from or to an MQTT broker"),
    ("backlog_changes", Rows::Backlogs, "/changes", Kind::Gauge, "Revisions queued in the forward or publication"),
    ("backlog_bytes", Rows::Backlogs, "/bytes", Kind::Gauge, "The size of the queued revisions"),
    ("backlog_max_bytes", Rows::Backlogs, "/bytes_max", Kind::Gauge, "The backlog size above which the oldest revisions are dropped"),
    ("backlog_age_seconds", Rows::Backlogs, "/age_ms", Kind::Seconds, "The age of the oldest queued revision"),
    ("backlog_given_up", Rows::Backlogs, "/given_up", Kind::Counter, "Revisions dropped from the backlog"),
    ("backlog_gap", Rows::Backlogs, "/gap", Kind::Gauge, "Whether the target may be missing changes"),
    ("source_heard_age_seconds", Rows::Sources, "/heard_age_ms", Kind::Seconds, "Time since the last contact of a forward's source, which is at most 10 minutes if it is alive"),
    ("source_has_problems", Rows::Sources, "/has_problems", Kind::Gauge, "Whether the node of a forward's source has reported problems"),
    ("replica_events", Rows::Stores, "/feeds/events", Kind::Gauge, "Events stored in the replica"),
    ("replica_conflicts", Rows::Stores, "/conflicts", Kind::Gauge, "Open conflicts, which `dhlrs conflicts` lists"),
    ("replica_drafts", Rows::Stores, "/feeds/drafts", Kind::Gauge, "Local writes that were withdrawn, and can be applied again or dropped"),
    ("replica_pending_bytes", Rows::Stores, "/feeds/pending_bytes", Kind::Gauge, "Bytes of events waiting for missing earlier events"),
    ("replica_full", Rows::Stores, "/feeds/full", Kind::Gauge, "Whether the replica has reached its limit of feeds"),
    ("replica_refused", Rows::Stores, "/feeds/refused", Kind::Counter, "Messages from peers that were refused"),
    ("replica_peer_ahead_events", Rows::Replicas, "/ahead", Kind::Gauge, "Events that the peer has and this replica lacks"),
    ("replica_peer_behind_events", Rows::Replicas, "/behind", Kind::Gauge, "Events that this replica has and the peer lacks"),
    ("mirror_healthy", Rows::Stores, "/mirror/health", Kind::Is("healthy"), "Whether the mirror is keeping up with its source"),
    ("mirror_age_seconds", Rows::Stores, "/mirror/age_ms", Kind::Seconds, "Time since the mirror was known to be up to date"),
    ("mirror_lag_seconds", Rows::Stores, "/mirror/lag_ms", Kind::Seconds, "How long the latest changes took to appear in the mirror"),
    ("mirror_rows", Rows::Stores, "/mirror/rows", Kind::Counter, "Rows that the mirror has received"),
    ("mirror_full_copies", Rows::Stores, "/mirror/full_copies", Kind::Counter, "Full snapshots that the mirror has received"),
    ("mirror_outages", Rows::Stores, "/mirror/outages", Kind::Counter, "Times that the mirror's source stopped answering"),
    ("cluster_members_running", Rows::Stores, "/cluster/running", Kind::Gauge, "Voters that this member knows to be running"),
    ("cluster_members", Rows::Stores, "/cluster/size", Kind::Gauge, "Voters of the cluster"),
    ("cluster_lag_entries", Rows::Stores, "/cluster/lag", Kind::Gauge, "Committed entries that this member has not applied"),
    ("cluster_member_lag_entries", Rows::Members, "/lag", Kind::Gauge, "Committed entries missing from the member's log"),
    ("cluster_elections", Rows::Stores, "/cluster/elections", Kind::Counter, "Elections since the cluster was founded"),
    ("cluster_syncs", Rows::Stores, "/cluster/syncs/count", Kind::Counter, "Disk syncs of this member's log"),
    ("cluster_sync_seconds", Rows::Stores, "/cluster/syncs/total_ms", Kind::TotalSeconds, "Total time spent in log syncs"),
    ("cluster_commits", Rows::Stores, "/cluster/commits/count", Kind::Counter, "Commits that this member has made as leader"),
    ("cluster_commit_seconds", Rows::Stores, "/cluster/commits/total_ms", Kind::TotalSeconds, "Total time spent in commits"),
    ("queue_jobs", Rows::JobStates, "", Kind::Gauge, "Jobs that are ready, delayed or taken"),
    ("queue_dead_jobs", Rows::Queues, "/dead", Kind::Gauge, "Jobs in the dead-letter queue"),
    ("queue_oldest_job_age_seconds", Rows::Queues, "/age_ms", Kind::Seconds, "How long the oldest ready job has waited for a worker"),
    ("lock_waiters", Rows::Stores, "/lock_waiters", Kind::Gauge, "Callers that wait in `lock` or `dlock`. In a cluster, only the leader counts `lock` waiters"),
    ("actors_stored", Rows::ActorTypes, "/stored", Kind::Gauge, "Actors with saved state"),
    ("actors_running", Rows::ActorTypes, "/running", Kind::Gauge, "Actors running on any member"),
    ("rules_healthy", Rows::Stores, "/rules/health", Kind::Is("healthy"), "Whether all rules are running and no calls are failing"),
    ("rule_running", Rows::Rules, "/state", Kind::Is("runs"), "Whether the rule is neither halted nor stopped"),
    ("rule_matches", Rows::Rules, "/matches", Kind::Gauge, "Current matches of a rule that has a reaction"),
    ("rule_pending_calls", Rows::Rules, "/pending", Kind::Gauge, "Calls waiting for delivery"),
    ("rule_failed_calls", Rows::Rules, "/failed", Kind::Gauge, "Calls that failed and are no longer retried"),
    ("rule_loops_cut", Rows::Rules, "/loops_cut", Kind::Counter, "Reactions suppressed because the rule's own write caused the match"),
    ("function_calls", Rows::Functions, "/calls", Kind::Counter, "Calls of the function"),
    ("function_failures", Rows::Functions, "/failures", Kind::Counter, "Calls of the function that have failed"),
    ("function_call_seconds", Rows::Functions, "/total_ms", Kind::TotalSeconds, "Total time spent in calls of the function"),
    ("function_longest_call_seconds", Rows::Functions, "/max_ms", Kind::Seconds, "The duration of the longest call"),
];

const DURATIONS_NAME: &str = "http_request_duration_seconds";
const DURATIONS_HELP: &str = "Time until the HTTP response headers are ready";

pub(crate) async fn scrape(api: &Api) -> Result<Response, Failure> {
    let mut status = status::numbers(&api.node).await?;
    status["longest_turn_s"] = json!(api.node.longest_turn().as_secs_f64());
    status["http_streams"] = json!(lock(&api.places).taken);
    api.conflicts.add_to(&api.node, &mut status).await;
    for store in status["stores"].as_array_mut().into_iter().flatten() {
        add_primitives(&api.node, store).await;
    }
    if let Some((used_bytes, free_bytes)) = api.node.disk_bytes().await {
        status["disk"] = json!({ "used_bytes": used_bytes, "free_bytes": free_bytes });
    }
    let mut registry = Registry::with_prefix("dhlrs");
    for &(name, rows, pointer, kind, help) in METRICS {
        let rows = rows.of(&status).into_iter();
        let samples =
            rows.filter_map(|(labels, row)| Some((labels, kind.sample(row.pointer(pointer)?)?)));
        if let Kind::Counter | Kind::TotalSeconds = kind {
            let family = Family::<Labels, Counter<f64, AtomicU64>>::default();
            for (labels, sample) in samples {
                family.get_or_create(&labels).inc_by(sample);
            }
            registry.register(name, help, family);
        } else {
            let family = Family::<Labels, Gauge<f64, AtomicU64>>::default();
            for (labels, sample) in samples {
                family.get_or_create(&labels).set(sample);
            }
            registry.register(name, help, family);
        }
    }
    registry.register(DURATIONS_NAME, DURATIONS_HELP, api.durations.0.clone());
    let mut text = String::new();
    // Writing to memory cannot fail.
    let _ = encode(&mut text, &registry);
    Ok(answer(StatusCode::OK, CONTENT_TYPE, text.into()))
}

/// Adds the numbers of locks, queues and actors to the row of a store. `None`: the store does not answer.
async fn add_primitives(node: &NodeHandle, store: &mut Json) -> Option<()> {
    let name: StoreName = store["name"].as_str()?.parse().ok()?;
    let mut waiters = node.lock_waiters(name.clone()).await?;
    if store["cluster"].is_object() {
        let handle = node.handle(&StoreAddress::new(node.name().clone(), name));
        let (tree, _) = handle.published().ok()?;
        let now_ms = wall_time().as_millis().try_into().ok()?;
        // Each running actor has a lock, so counting can take milliseconds.
        let count = move || {
            (
                primitives::numbers(&tree, now_ms),
                primitives::dlock_waiters(&tree),
            )
        };
        let (numbers, claims) = tokio::task::spawn_blocking(count).await.ok()?;
        store["primitives"] = numbers;
        waiters += claims;
    }
    store["lock_waiters"] = waiters.into();
    Some(())
}

impl Kind {
    fn sample(self, field: &Json) -> Option<f64> {
        match self {
            Self::Is(text) => Some(f64::from(field == text)),
            Self::Seconds | Self::TotalSeconds => field.as_f64().map(|ms| ms / 1_000.0),
            Self::Gauge | Self::Counter => field.as_f64().or(field.as_bool().map(f64::from)),
        }
    }
}

impl Rows {
    fn of(self, status: &Json) -> Vec<(Labels, &Json)> {
        let node = vec![(Labels::new(), status)];
        let stores = || listed(&node, "/stores", &[("store", "name")]);
        match self {
            Self::Node => node,
            Self::ProblemKinds => named(&node, "/problem_counts", "kind"),
            Self::Stores => stores(),
            Self::Peers => {
                let mut peers = listed(&node, "/peers", &[("peer", "node")]);
                // Skip CLI peers: each invocation has a unique name, which would create a new time series.
                peers.retain(|(_, peer)| {
                    !peer["node"]
                        .as_str()
                        .is_some_and(|name| name.contains("/cli-"))
                });
                peers
            }
            Self::Forwards => listed(
                &stores(),
                "/forwards",
                &[("pattern", "pattern"), ("to", "to")],
            ),
            Self::Backlogs => listed(
                &stores(),
                "/backlogs",
                &[("pattern", "pattern"), ("target", "target")],
            ),
            Self::Sources => listed(
                &stores(),
                "/sources",
                &[("source", "source"), ("target", "target")],
            ),
            Self::Topics => {
                let names = [
                    ("store", "store"),
                    ("pattern", "pattern"),
                    ("url", "url"),
                    ("use", "used_for"),
                ];
                listed(&node, "/topics", &names)
            }
            Self::Replicas => listed(&stores(), "/feeds/peers", &[("peer", "node")]),
            Self::Members => listed(
                &stores(),
                "/cluster/roster",
                &[("member", "name"), ("id", "id")],
            ),
            Self::Rules => named(&stores(), "/rules/rules", "rule"),
            Self::Functions => named(&stores(), "/rules/functions", "function"),
            Self::Queues => named(&stores(), "/primitives/queues", "queue"),
            Self::JobStates => named(&Self::Queues.of(status), "/jobs", "state"),
            Self::ActorTypes => named(&stores(), "/primitives/actors", "type"),
        }
    }
}

/// Returns the items of a list in each row. `names` pairs each new label with the field that supplies its value.
fn listed<'a>(
    rows: &[(Labels, &'a Json)],
    pointer: &str,
    names: &[(&'static str, &str)],
) -> Vec<(Labels, &'a Json)> {
    let mut found = Vec::new();
    for (labels, row) in rows {
        for item in row
            .pointer(pointer)
            .and_then(Json::as_array)
            .into_iter()
            .flatten()
        {
            let text = |field: &str| item[field].as_str().unwrap_or_default().to_owned();
            let added = names.iter().map(|&(label, field)| (label, text(field)));
            found.push((labels.iter().cloned().chain(added).collect(), item));
        }
    }
    found
}

/// Returns the members of an object in each row, with their names in a new label.
fn named<'a>(
    rows: &[(Labels, &'a Json)],
    pointer: &str,
    label: &'static str,
) -> Vec<(Labels, &'a Json)> {
    let mut found = Vec::new();
    for (labels, row) in rows {
        for (name, member) in row
            .pointer(pointer)
            .and_then(Json::as_object)
            .into_iter()
            .flatten()
        {
            found.push((
                labels
                    .iter()
                    .cloned()
                    .chain([(label, name.clone())])
                    .collect(),
                member,
            ));
        }
    }
    found
}
