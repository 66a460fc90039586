//! The history of a store, and the conflicts and consistency tokens of a replica.

use std::collections::BTreeSet;
use std::io::Write;
use std::time::{Duration, UNIX_EPOCH};

use axum::http::{HeaderName, StatusCode};
use axum::response::Response;
use dhlrs_json::{
    Names, attributed_event_json, history_bound, logged_change_json, moment_or_age, time_text,
};
use dhlrs_node_core::{ChangeLogPages, FoundConflict, Listing, PublicKey};
use dhlrs_path::Path;
use dhlrs_wire::access::{Principal, Right};
use dhlrs_wire::{Attribution, HistoryFilter};
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::timeout;

use crate::read::limit;
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::response::{JSON, answer, json_answer, with_header};
use crate::state::Api;

/// The header with the time up to which entries may be missing from the response.
const INCOMPLETE_UNTIL: HeaderName = HeaderName::from_static("dhlrs-incomplete-until");
/// The maximum number of neighbours that are asked for the names of authors.
const ASKED_NEIGHBOURS_MAX: usize = 16;
/// The timeout for a neighbour's names.
const NAMES_MS_MAX: u64 = 500;

pub(crate) async fn history(
    api: &Api,
    principal: &Principal,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["history", "siblings", "before", "since", "limit"])?;
    let store = target.handle(&api.node);
    let before = parameters.text("before").map(|text| {
        let message = "the option `before` must be a time such as 2026-01-31T12:00:00Z, or a `stamp` from the history";
        history_bound(text).ok_or_else(|| Failure::usage(message))
    });
    let since = parameters.text("since").map(|text| {
        moment_or_age(text, UNIX_EPOCH.elapsed().unwrap_or_default()).ok_or_else(|| {
            Failure::usage("the option `since` must be a time such as 2026-01-31T12:00:00Z, or an age such as 7d")
                .hint("in a URL, write the + of a time zone as %2B")
        })
    });
    let filter = HistoryFilter {
        selection: target.selection.clone(),
        since_ms: since.transpose()?.map_or(0, |stamp| stamp.wall_ms()),
        before: before.transpose()?,
        limit: limit(parameters)?,
        siblings: parameters.flag("siblings")?,
    };
    let readable = principal.scope(Right::Read, target.is_here);
    let reads_whole_store = readable.covers(target.store.store(), &Path::ROOT);
    if filter.siblings {
        target.path()?;
    } else if store.has_change_log(None).await? {
        return change_log(api, store.filtered_change_log(filter).pages()?).await;
    }
    let listing = store.filtered_history(filter).listing().await?;
    let rows = &listing.rows;
    let names = names(
        api,
        target,
        rows.iter().map(|row| row.dot.feed.author).collect(),
    )
    .await;
    let attributions = match reads_whole_store {
        true => store.attributions(rows).await?,
        false => vec![Attribution::default(); rows.len()],
    };
    let events = rows.iter().zip(&attributions);
    list(
        api,
        listing.cut_time(),
        events.map(|(row, attribution)| attributed_event_json(row, &names, attribution)),
    )
}

async fn change_log(api: &Api, mut pages: ChangeLogPages) -> Result<Response, Failure> {
    let mut list = List::new(api)?;
    while let Some(changes) = pages.next().await? {
        list.extend(changes.iter().map(logged_change_json))?;
    }
    let now_ms = || {
        UNIX_EPOCH
            .elapsed()
            .map_or(0, |time| time.as_millis() as u64)
    };
    let until_ms = pages
        .missing()
        .map(|missing| missing.until_ms.unwrap_or_else(now_ms));
    list.finish(until_ms.map(time_text))
}

pub(crate) async fn conflicts(
    api: &Api,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["conflicts"])?;
    let listing = api
        .node
        .handle(&target.store)
        .conflicts(target.bag_node()?)
        .listing()
        .await?;
    conflict_list(api, target, &listing).await
}

pub(super) async fn conflict_list(
    api: &Api,
    target: &Target,
    listing: &Listing<FoundConflict>,
) -> Result<Response, Failure> {
    let conflicts = &listing.rows;
    let authors = conflicts
        .iter()
        .flat_map(|conflict| &conflict.values)
        .map(|value| value.author)
        .collect();
    let names = names(api, target, authors).await;
    list(
        api,
        listing.cut_time(),
        conflicts.iter().map(|conflict| conflict.to_json(&names)),
    )
}

pub(crate) async fn token(
    api: &Api,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["token"])?;
    let token = api.node.handle(&target.store).token().await?;
    Ok(json_answer(
        StatusCode::OK,
        json!({ "token": token.to_string() }).to_string(),
    ))
}

/// Looks up the node names of `keys` at the store's node, and the remaining ones at its connected replicas, which may have relayed
/// their events. A key that none of them knows stays without a name.
async fn names(api: &Api, target: &Target, keys: BTreeSet<PublicKey>) -> Names {
    let mut names = Names::default();
    names.insert(api.node.key(), api.node.name().clone());
    let mut keys = Vec::from_iter(keys);
    let at_store = api.node.names_at(target.store.node().clone(), keys.clone());
    for known in at_store.await.unwrap_or_default() {
        names.insert(known.key, known.node);
    }
    keys.retain(|key| names.of(key).is_none());
    if keys.is_empty() {
        return names;
    }
    let feeds = api.node.handle(&target.store).feeds().await;
    let peers = feeds.into_iter().flat_map(|feeds| feeds.peers);
    let neighbours = peers.map(|peer| peer.node).take(ASKED_NEIGHBOURS_MAX);
    let patience = Duration::from_millis(NAMES_MS_MAX);
    let asked = neighbours.map(|node| timeout(patience, api.node.names_at(node, keys.clone())));
    let answers = join_all(asked).await.into_iter().flatten().flatten();
    for known in answers.flatten().filter(|known| keys.contains(&known.key)) {
        names.insert(known.key, known.node);
    }
    names
}

fn list(
    api: &Api,
    cut_time: Option<String>,
    items: impl Iterator<Item = String>,
) -> Result<Response, Failure> {
    let mut list = List::new(api)?;
    list.extend(items)?;
    list.finish(cut_time)
}

/// The body of a response with a JSON array.
struct List {
    out: Spool,
    /// Goes before the next item.
    comma: &'static str,
}

impl List {
    fn new(api: &Api) -> Result<Self, Failure> {
        let mut out = Spool::new(&api.room);
        out.write_all(b"[")?;
        Ok(Self { out, comma: "" })
    }

    fn extend(&mut self, items: impl Iterator<Item = String>) -> Result<(), Failure> {
        for item in items {
            write!(self.out, "{}{item}", self.comma)?;
            self.comma = ",";
        }
        Ok(())
    }

    fn finish(mut self, cut_time: Option<String>) -> Result<Response, Failure> {
        self.out.write_all(b"]")?;
        let list = answer(StatusCode::OK, JSON, self.out.into_body());
        Ok(match cut_time {
            Some(time) => with_header(list, INCOMPLETE_UNTIL, time),
            None => list,
        })
    }
}
