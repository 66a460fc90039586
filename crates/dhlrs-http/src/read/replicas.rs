//! The reads that only a replicated store answers: history, conflicts and consistency tokens.

use std::collections::BTreeSet;
use std::io::Write;

use axum::http::{HeaderName, StatusCode};
use axum::response::Response;
use dhlrs_json::{Names, attributed_event_json};
use dhlrs_node::PublicKey;
use dhlrs_wire::Attribution;
use dhlrs_wire::access::Principal;
use serde_json::json;

use crate::access::check_whole_store;
use crate::read::limit;
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::spool::Spool;
use crate::response::{JSON, answer, json_answer, with_header};
use crate::state::Api;

/// The header with the time up to which entries may be missing from the response.
const INCOMPLETE_UNTIL: HeaderName = HeaderName::from_static("dhlrs-incomplete-until");

pub(crate) async fn history(
    api: &Api,
    principal: &Principal,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["history", "siblings", "before", "limit"])?;
    let store = api.node.handle(&target.store);
    let mut history = store.history(target.path()?);
    let whole_store = check_whole_store(
        principal,
        target,
        "a bag node may have been moved from another path, so its history",
    );
    let reads_whole_store = whole_store.is_ok();
    if parameters.flag("siblings")? {
        history = history.siblings();
    } else {
        whole_store
            .map_err(|failure| failure.hint("`?history&siblings` lists its concurrent values"))?;
    }
    if let Some(stamp) = parameters.parsed("before")? {
        history = history.before(stamp);
    }
    let listing = history.limit(limit(parameters)?).listing().await?;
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

/// Looks up the node names of `keys`. This is best-effort: nodes of earlier releases report no names.
async fn names(api: &Api, target: &Target, keys: BTreeSet<PublicKey>) -> Names {
    let mut names = Names::default();
    names.insert(api.node.key(), api.node.name().clone());
    for known in api
        .node
        .names_at(target.store.node().clone(), keys.into_iter().collect())
        .await
        .unwrap_or_default()
    {
        names.insert(known.key, known.node);
    }
    names
}

fn list(
    api: &Api,
    cut_time: Option<String>,
    items: impl Iterator<Item = String>,
) -> Result<Response, Failure> {
    let mut out = Spool::new(&api.room);
    out.write_all(b"[")?;
    for (at, item) in items.enumerate() {
        write!(out, "{}{item}", if at == 0 { "" } else { "," })?;
    }
    out.write_all(b"]")?;
    let list = answer(StatusCode::OK, JSON, out.into_body());
    Ok(match cut_time {
        Some(time) => with_header(list, INCOMPLETE_UNTIL, time),
        None => list,
    })
}
