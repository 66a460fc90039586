//! `POST /v2/streams`: the events of many URLs on one connection.
//!
//! The node keeps no state between requests. To follow one more URL, a client opens the stream again, with the last
//! event ids that it received.
//!
//! If a stream accepted further requests, a proxy would have to route them all to the same member.

use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{Principal, Right};
use futures_util::{StreamExt, TryFutureExt, stream};
use serde::Deserialize;

use crate::access;
use crate::read::groups::GroupTarget;
use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::V2;
use crate::response::event::{Data, Event, Events};
use crate::response::failure::Failure;
use crate::state::Api;
use crate::state::stream_slots::reserve;
use crate::stream::fan_out::follow;
use crate::stream::of_events;
use crate::stream::query::follow_group;

/// The maximum number of URLs in one stream.
const SUBSCRIPTIONS_MAX: usize = 1_024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wanted {
    url: String,
    after: Option<String>,
}

pub(crate) async fn open(
    api: &Arc<Api>,
    principal: &Arc<Principal>,
    request: &Parts,
    parameters: &Parameters,
    body: Body,
) -> Result<Response, Failure> {
    parameters.only(&[])?;
    let wanted: Vec<Wanted> = serde_json::from_str(&body::text(body).await?).map_err(|error| {
        Failure::bad_input(error)
            .hint(r#"the body must be a list: [{"url":"/v2/stores/main/orders?whole"}]"#)
    })?;
    if wanted.len() > SUBSCRIPTIONS_MAX {
        return Err(Failure::refused(
            RefusalKind::TooLarge,
            format!("one stream can follow at most {SUBSCRIPTIONS_MAX} URLs"),
        ));
    }
    let all = wanted
        .into_iter()
        .enumerate()
        .map(|(number, Wanted { url, after })| {
            let (api, principal) = (api.clone(), principal.clone());
            let begin = async move {
                let events = subscribe(&api, &principal, &url, after.as_deref()).await?;
                let open = Event::new("open", None, Data::Text("null".into()));
                Ok(stream::iter([Ok(open)]).chain(events))
            };
            // There is no status code for each URL, so the event name distinguishes a refusal from an outage.
            let failed = |failure: Failure| Event {
                name: if failure.may_pass() { "away" } else { "end" },
                ..Event::end(&failure)
            };
            begin
                .try_flatten_stream()
                .map(move |event| Event {
                    number: Some(number),
                    ..event.unwrap_or_else(failed)
                })
                .boxed()
        });
    Ok(of_events(reserve(api, request)?, stream::select_all(all)))
}

async fn subscribe(
    api: &Arc<Api>,
    principal: &Arc<Principal>,
    url: &str,
    after: Option<&str>,
) -> Result<Events, Failure> {
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let segments = Vec::from_iter(path.strip_prefix(V2).unwrap_or_default().split('/').take(6));
    if !matches!(
        segments[..],
        ["", "stores", _, ..] | ["", "nodes", _, _, "stores", _]
    ) {
        return Err(Failure::usage(
            "each subscribed URL must begin with /v2/stores/STORE or /v2/nodes/MACHINE/PROCESS/stores/STORE",
        ));
    }
    if let Some(group) = GroupTarget::parse(api, principal, path)? {
        return Box::pin(follow_group(api, &group, &Parameters::parse(Some(query))?)).await;
    }
    let mut target = access::target(principal, path, api.node.name())?;
    target.create_if_new(&api.node, principal, false).await?;
    target.settle(&api.node, principal).await?;
    target.read_by(principal, false);
    access::check_place(principal, Right::Read, &target, &target.prefix())?;
    let parameters = Parameters::parse(Some(query))?;
    Ok(follow(api, target, &parameters, after).await?.boxed())
}
