//! The list of stores, the status of the node, and its readiness.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_json::{Names, feeds_value, status_value, store_value};
use dhlrs_node_core::{Error, NodeHandle, StoreHandle};
use dhlrs_path::{NodeName, Path, StoreAddress};
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::status_view::STATUS;
use dhlrs_wire::{Status, StoreStatus};
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use serde_json::{Value as Json, json};
use tokio::time::{Instant, timeout, timeout_at};

use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;

/// The maximum number of nodes queried concurrently.
const ASKED_NODES_MAX: usize = 64;
/// The timeout for another node's status.
const ANSWER_MS_MAX: u64 = 1_000;

pub(crate) async fn stores(node: &NodeHandle, principal: &Principal) -> Result<Response, Failure> {
    let mut here = node.status_of(None).await?;
    if here.unlisted_stores > 0 {
        here.stores = node.stores_in(principal.permits()).await?;
    }
    let others = here.routes.iter().map(|route| route.node.clone());
    let mut others: Vec<NodeName> = others
        .filter(|name| principal.reaches_nodes() && *name != here.node)
        .collect();
    others.sort_unstable();
    let ask = |name: NodeName| async move {
        let status = timeout(
            Duration::from_millis(ANSWER_MS_MAX),
            node.status_of(Some(&name)),
        )
        .await;
        (name, status.ok().and_then(Result::ok))
    };
    let mut all = vec![(here.node.clone(), Some(here))];
    all.extend(
        stream::iter(others)
            .map(ask)
            .buffered(ASKED_NODES_MAX)
            .collect::<Vec<_>>()
            .await,
    );
    let (mut stores, mut unanswered, mut mirrors) = (Vec::new(), Vec::new(), Vec::new());
    for (name, status) in all {
        let Some(status) = status else {
            unanswered.push(name.to_string());
            continue;
        };
        let scope = principal.scope(Right::Read, name == *node.name());
        for store in status
            .stores
            .iter()
            .filter(|store| scope.enters(&store.name))
        {
            let mut row = store_value(&name, store);
            if !scope.has_all_stores() {
                // Forwards would reveal paths outside the token's scope.
                row["forwards"] = json!([]);
                row["places"] = json!(Vec::from_iter(
                    scope.places_in(&store.name).map(Path::as_str)
                ));
            }
            row["writable"] = json!(writable(principal, store, name == *node.name()));
            if store.authority == "mirror" {
                let address = StoreAddress::new(name.clone(), store.name.parse()?);
                mirrors.push((stores.len(), node.handle(&address)));
            }
            stores.push(row);
        }
    }
    add_health(mirrors, &mut stores).await;
    let caller = principal
        .is_named()
        .then(|| format!("{}:{}", principal.kind().as_str(), principal.name()));
    let list = json!({
        "node": node.name().as_str(), "caller": caller, "stores": stores, "unanswered": unanswered,
    });
    Ok(json_answer(StatusCode::OK, list.to_string()))
}

/// Returns the paths of a store that the principal may write.
fn writable<'a>(principal: &'a Principal, store: &StoreStatus, is_here: bool) -> Vec<&'a str> {
    let is_locked = match store.authority.as_str() {
        "mirror" => true,
        "rules" => !store
            .name
            .parse()
            .is_ok_and(|name| principal.may_write_rules(&name, is_here)),
        _ => false,
    };
    let scope = principal.scope(Right::Write, is_here);
    if is_locked {
        Vec::new()
    } else if scope.has_all_stores() {
        vec![""]
    } else {
        scope.places_in(&store.name).map(Path::as_str).collect()
    }
}

/// Adds `health` to the rows of the mirrors that answer in time. Each mirror comes with the index of its row.
async fn add_health(mirrors: Vec<(usize, StoreHandle)>, rows: &mut [Json]) {
    let deadline = Instant::now() + Duration::from_millis(ANSWER_MS_MAX);
    let mut views = stream::iter(mirrors)
        .map(|(at, store)| async move { (at, view(&store).await) })
        .buffer_unordered(ASKED_NODES_MAX);
    while let Ok(Some((at, view))) = timeout_at(deadline, views.next()).await {
        if let Some(health) = view.unwrap_or_default().get("health") {
            rows[at]["health"] = health.clone();
        }
    }
}

/// Reports whether the node is ready. `shows_names` is true if the caller may see the whole status.
pub(crate) async fn readiness(node: &NodeHandle, shows_names: bool) -> Result<Response, Failure> {
    let report = node.report_of(None, shows_names).await?;
    let mut waiting = Vec::new();
    for store in report.stores.iter().filter(|store| !store.is_ready()) {
        waiting.push(json!({ "name": store.name, "state": store.state, "phase": store.phase }));
    }
    let mut body = json!({ "ready": waiting.is_empty() });
    let status = if waiting.is_empty() {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    if shows_names {
        body["waiting"] = waiting.into();
        body["problems"] = json!(report.problems.listed());
    }
    Ok(json_answer(status, body.to_string()))
}

/// Returns the status of the node, with the details of each store.
pub(crate) async fn document(api: &Api) -> Result<Json, Failure> {
    let mut status = gather(&api.node, true).await?;
    api.conflicts.add_to(&api.node, &mut status).await;
    Ok(status)
}

/// Returns the status without the feeds and state hashes of replicas. These fields are costly to compute, and no metric
/// uses them.
pub(super) async fn numbers(node: &NodeHandle) -> Result<Json, Failure> {
    gather(node, false).await
}

async fn gather(node: &NodeHandle, with_feeds: bool) -> Result<Json, Failure> {
    let mut status = node.report_of(None, true).await?;
    status.trusted = node.trusted();
    let mut document = status_value(&status);
    let links = node.links();
    for (peer, row) in status.peers.iter().zip(rows_of(&mut document, "peers")) {
        row["transport"] = json!(links.get(&peer.node));
    }
    let details = join_all(
        status
            .stores
            .iter()
            .map(|store| details(node, &status, store, with_feeds)),
    )
    .await;
    for (details, row) in details.into_iter().zip(rows_of(&mut document, "stores")) {
        match details {
            Ok(Some((name, details))) => row[name] = details,
            Ok(None) => {}
            Err(error) => row["error"] = error.message().into(),
        }
    }
    add_memory(node, &mut document).await;
    Ok(document)
}

async fn add_memory(node: &NodeHandle, document: &mut Json) {
    let memory = node.memory().await.unwrap_or_default();
    document["memory"] = json!({
        "needed_bytes": memory.needed_bytes,
        "max_bytes": memory.bytes_max,
        "is_enforced": memory.bytes_max.is_some(),
        "resident_bytes": dhlrs_node_core::resident_bytes(),
    });
    for row in rows_of(document, "stores") {
        if let Some(store) = row["name"]
            .as_str()
            .and_then(|name| memory.stores.get(name))
        {
            row["memory"] =
                json!({ "data_bytes": store.data_bytes, "window_bytes": store.window_bytes });
        }
    }
}

fn rows_of<'a>(document: &'a mut Json, name: &str) -> impl Iterator<Item = &'a mut Json> + use<'a> {
    document[name].as_array_mut().into_iter().flatten()
}

async fn details(
    node: &NodeHandle,
    status: &Status,
    listed: &StoreStatus,
    with_feeds: bool,
) -> Result<Option<(&'static str, Json)>, Error> {
    let store = node.handle(&StoreAddress::new(
        status.node.clone(),
        listed.name.parse()?,
    ));
    Ok(Some(match listed.authority.as_str() {
        "replicated" if with_feeds => ("feeds", feeds(node, status, &store).await?),
        "replicated" => match node.replica_totals(listed.name.parse()?).await {
            Some(totals) => (
                "feeds",
                feeds_value(&totals, &Names::default(), &BTreeMap::new()),
            ),
            None => return Ok(None),
        },
        "rules" => ("rules", view(&store).await?),
        "mirror" => ("mirror", view(&store).await?),
        _ => return Ok(None),
    }))
}

async fn view(store: &StoreHandle) -> Result<Json, Error> {
    let shown = store
        .read(Path::ROOT)
        .reduced_by(STATUS)
        .await?
        .into_bag()
        .await?;
    let json = shown.and_then(|bag| serde_json::from_str(&bag.root().to_json().0).ok());
    Ok(json.unwrap_or_default())
}

async fn feeds(node: &NodeHandle, status: &Status, store: &StoreHandle) -> Result<Json, Error> {
    let feeds = store.feeds().await?;
    let mut names = Names::default();
    names.insert(status.key, status.node.clone());
    for peer in &feeds.peers {
        names.insert(peer.key, peer.node.clone());
    }
    let roster = store.roster().await?;
    let keys = roster.iter().map(|row| row.key).collect();
    for known in node.names_at(status.node.clone(), keys).await? {
        names.insert(known.key, known.node);
    }
    let roots = node.other_roots(store.address().store(), &feeds).await;
    let mut shown = feeds_value(&feeds, &names, &roots);
    shown["copies"] = dhlrs_json::roster_value(&roster, &names);
    Ok(shown)
}
