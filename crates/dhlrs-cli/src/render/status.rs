//! The output of `status`.

use dhlrs_json::time_text;
use dhlrs_path::NodeName;
use dhlrs_wire::{
    BacklogReport, BrokerGrant, IndexReport, PartPhase, Problems, SourceReport, Status,
    StoreStatus, TopicStatus,
};

/// Formats a count with a singular or plural noun: `1 node`, `2 nodes`.
pub(crate) fn counted(count: u64, one: &str) -> String {
    counted_as(count, one, &format!("{one}s"))
}

pub(crate) fn counted_as(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

/// Formats the status as text: one field per line, with lists below their headings.
#[must_use]
pub fn status_text(status: &Status) -> String {
    let mut lines = vec![
        format!("node        {}", status.node),
        format!("key         {}", status.key),
        format!("version     {}", status.version),
        format!("transports  {}", status.transports.join(" ")),
    ];
    lines.extend(status.listen.iter().map(|url| format!("listens     {url}")));
    let trusted = status.trusted.iter().map(super::principals::trusted_text);
    lines.extend(trusted.map(|text| format!("trusts      {text}")));
    lines.push(format!(
        "refused     {}",
        counted(status.refused_frames, "frame")
    ));
    let streams = status
        .streams_max
        .map(|streams| format!(", {}", counted(streams, "event stream")))
        .unwrap_or_default();
    lines.push(format!(
        "limits      {}{streams}",
        counted(status.links_max, "link")
    ));
    lines.extend(status.history_bytes.map(|bytes| {
        format!(
            "history     {} of old logs, checkpoints and attachments",
            counted(bytes, "byte")
        )
    }));
    if let Some(airtime) = status.airtime {
        let budget = airtime
            .budget_bytes
            .map(|bytes| format!(" of {bytes}"))
            .unwrap_or_default();
        let reserve = match airtime.budget_bytes {
            Some(_) if status.radio_waiting_bytes() > 0 => {
                "; about 2000 bytes of the budget are reserved for the links, and a sent byte counts for an hour"
            }
            _ => "",
        };
        let (used, waiting) = (airtime.used_bytes, status.radio_waiting_bytes());
        lines.push(format!(
            "radio       {used}{budget} bytes sent in the last hour, {waiting} waiting{reserve}"
        ));
    }
    for store in &status.stores {
        let durable = durability(store);
        let StoreStatus {
            name,
            authority,
            state,
            revision,
            oldest,
            nodes,
            sessions,
            watches,
            ..
        } = store;
        lines.push(format!(
            "store       {name} {authority} {state} {durable}, revision {revision}, oldest {oldest}, {}, {}, {}",
            counted(*nodes, "node"),
            counted(*sessions, "session"),
            counted_as(*watches, "watch", "watches"),
        ));
        lines.extend(store.history.map(|start| {
            let (since, revision) = (time_text(start.wall_ms), start.revision);
            format!("  history   since {since}, after revision {revision}")
        }));
        let conflicts = store.conflicts.filter(|count| *count > 0);
        lines.extend(conflicts.map(|count| format!("  conflicts {count} open")));
        if !store.delaying_compaction.is_empty() {
            lines.push(format!(
                "  compaction waits for {}",
                store.delaying_compaction.join(", ")
            ));
        }
        lines.extend(store.forwards.iter().map(|forward| {
            let (pattern, to) = (&forward.pattern, &forward.store);
            format!(
                "  forward   {pattern} -> {to} {}, up to revision {}, {} refused",
                forward.state, forward.revision, forward.refused
            )
        }));
        lines.extend(store.backlogs.iter().map(backlog_line));
        lines.extend(store.sources.iter().map(source_line));
        lines.extend(store.indexes.iter().map(index_line));
    }
    lines.extend(status.peers.iter().map(|peer| {
        format!(
            "peer        {} {} {}, {} in flight",
            peer.node, peer.key, peer.state, peer.in_flight
        )
    }));
    lines.extend(status.routes.iter().map(|route| {
        format!(
            "route       {} via {}, {}",
            route.node,
            route.via,
            counted(route.hops.into(), "hop")
        )
    }));
    lines.extend(topic_lines(&status.topics));
    lines.extend(problem_lines(&status.problems));
    // Escape newlines in user-supplied text, which would otherwise look like extra status lines.
    let lines: Vec<String> = lines.iter().map(|line| line.replace('\n', "\\n")).collect();
    lines.join("\n")
}

fn index_line(index: &IndexReport) -> String {
    let IndexReport {
        pattern,
        field,
        values,
        bytes,
        ..
    } = index;
    let records = counted(index.records, "record");
    format!("  index     {pattern}:{field} {records}, {values} with a value, {bytes} bytes")
}

fn backlog_line(backlog: &BacklogReport) -> String {
    let BacklogReport {
        pattern,
        target,
        bytes,
        bytes_max,
        given_up,
        ..
    } = backlog;
    let changes = counted(backlog.changes, "change");
    let age = backlog
        .age_ms
        .map(|ms| format!(", the oldest for {} s", ms / 1_000))
        .unwrap_or_default();
    let gap = match (backlog.is_repairing, backlog.has_gap) {
        (true, _) => ", repairing",
        (false, true) => ", with a gap",
        (false, false) => "",
    };
    format!(
        "  backlog   {pattern} -> {target} {changes}{age}, {bytes} of {bytes_max} bytes, {given_up} given up{gap}"
    )
}

fn source_line(report: &SourceReport) -> String {
    let SourceReport { source, target, .. } = report;
    let age = match report.heard_age_ms / 1_000 {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    };
    let silent = if report.is_silent { "silent, " } else { "" };
    let problems = match report.problems.as_slice() {
        [] => "no problems".to_owned(),
        kinds => format!("problems: {}", kinds.join(" ")),
    };
    format!("  source    {source} -> {target} {silent}heard {age} ago, {problems}")
}

fn problem_lines(problems: &Problems) -> Vec<String> {
    let mut lines = Vec::new();
    for problem in problems.listed() {
        let place = problem
            .store
            .as_ref()
            .map(|store| format!(" in {store}"))
            .unwrap_or_default();
        let (kind, message) = (problem.kind.name(), &problem.message);
        lines.push(format!("problem     {kind}{place}: {message}"));
        lines.push(format!("  remedy    {}", problem.remedy));
    }
    if let count @ 1.. = problems.unlisted() {
        lines.push(format!("problem     and {count} more of these kinds"));
    }
    lines
}

/// Formats the broker topics as text, one per line.
fn topic_lines(topics: &[TopicStatus]) -> Vec<String> {
    let lines = topics.iter().map(|topic| {
        let (store, pattern, url) = (&topic.store, &topic.pattern, &topic.url);
        let position = match topic.position.as_str() {
            "" => "",
            position => &format!(", at {position}"),
        };
        let state = &topic.state;
        match topic.used_for.as_str() {
            _ if let Some(counts) = &topic.counts => {
                let age = dhlrs_json::last_message_age(counts).map(|age| format!(", the last {} s ago", age.as_secs())).unwrap_or_default();
                let (messages, repeats, refused) = (counted(counts.messages, "message"), counts.repeats, topic.refused);
                let granted = counts.granted.map(|granted| {
                    let BrokerGrant { qos, session_s, replayed } = granted;
                    format!("; granted QoS {qos}, a session of {session_s} s, {replayed} replayed")
                });
                let granted = granted.unwrap_or_default();
                if topic.used_for == "publish" {
                    format!("topic       {store}/{pattern} -> {url} {state}, {messages}, {refused} refused{age}")
                } else {
                    format!("topic       {url} -> {store}/{pattern} {state}, {messages}, {repeats} repeated, {refused} refused{age}{granted}")
                }
            }
            "consume" => format!(
                "topic       {url} -> {store}/{pattern} {state}{position}, {} refused",
                topic.refused
            ),
            // While the topic is unreachable, the number of unsent revisions is unknown.
            "replicate" if topic.phase != PartPhase::Running => {
                format!("topic       {store}/{pattern} -> {url} {state}{position}")
            }
            _ => format!(
                "topic       {store}/{pattern} -> {url} {state}{position}, {} waiting",
                counted(topic.waiting, "revision")
            ),
        }
    });
    lines.collect()
}

// Returns the word that describes a store's durability. A store whose log has failed gets a separate word, because it
// is neither durable nor intentionally in-memory.
fn durability(store: &StoreStatus) -> &'static str {
    match store.durable {
        true => "durable",
        false if store.phase == PartPhase::Stopped => "not written",
        false => "in memory",
    }
}

/// Formats one line of the store list of `ls` as `ADDRESS<TAB>DESCRIPTION`. `node` is `None` for the `--via` node.
#[must_use]
pub fn store_line(node: Option<&NodeName>, store: &StoreStatus) -> String {
    let (name, nodes) = (&store.name, counted(store.nodes, "node"));
    let node = node.map_or("/", NodeName::as_str);
    let (authority, durable) = (&store.authority, durability(store));
    format!("{node}/{name}\t{authority}, {durable}, {nodes}")
}

/// Formats a store as one JSON object, with its complete address.
#[must_use]
pub fn store_json(node: &NodeName, store: &StoreStatus) -> String {
    dhlrs_json::store_value(node, store).to_string()
}

/// Formats the status as one JSON object.
#[must_use]
pub fn status_json(status: &Status) -> String {
    dhlrs_json::status_value(status).to_string()
}
