//! Evaluates rules on given facts, and explains conclusions.

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use dhlrs_bag::{Name, Value};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_store::EVALUATION_BYTES_MAX;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{Principal, Right};
use tracing::{Instrument, debug, field, info_span};

use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;

const OPTIONS: [&str; 2] = ["fact", "conclusion"];

pub(crate) async fn evaluate(
    api: &Api,
    store: &StoreAddress,
    request: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    let parameters = Parameters::parse(request.uri.query())?;
    parameters.only(&OPTIONS)?;
    let facts = body::text(body).await?;
    body::check_size(facts.len() as u64, EVALUATION_BYTES_MAX as u64)?;
    let given = OPTIONS
        .map(|name| (name, parameters.text(name)))
        .into_iter()
        .chain([("facts", Some(facts.as_str()))]);
    let arguments = given
        .filter_map(|(name, text)| Some((Name::new(name).ok()?, Value::from(text?))))
        .collect();

    let trace_id = trace_id(&request.headers).map(field::display);
    let span = info_span!(target: "dhlrs::rules", "evaluation", store = %store.store(), trace_id);
    let handle = api.node.handle(store);
    let read = async {
        handle
            .read(Path::ROOT)
            .reduced_by("evaluate")
            .arguments(arguments)
            .await?
            .into_bag()
            .await
    };
    let conclusions = read.instrument(span.clone()).await;
    debug!(target: "dhlrs::rules", parent: &span, has_answer = conclusions.is_ok(), "the evaluation has ended");
    let conclusions = conclusions.map_err(|error| match error.refusal() {
        Some(RefusalKind::Unsupported) => {
            Failure::refused(RefusalKind::Unsupported, format!("{store} has no rules"))
        }
        _ => error.into(),
    })?;
    // Line breaks in strings are escaped.
    let json = conclusions
        .unwrap_or_default()
        .root()
        .to_json()
        .0
        .replace('\n', "");
    Ok(json_answer(StatusCode::OK, json))
}

/// `GET ?why`: the rules and facts behind a conclusion, as a list.
pub(crate) async fn why(
    api: &Api,
    principal: &Principal,
    target: &Target,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["why"])?;
    if !principal
        .scope(Right::Read, target.is_here)
        .has_all_stores()
    {
        return Err(Failure::denied(
            "explanations reveal the facts of other stores, so they need a token without scopes",
        ));
    }
    let reasons = api
        .node
        .handle(&target.store)
        .read(target.bag_node()?)
        .reduced_by("why")
        .await?
        .into_bag()
        .await?
        .unwrap_or_default();
    let reasons = Vec::from_iter(
        reasons
            .root()
            .children()
            .map(|reason| reason.to_json().0.replace('\n', "")),
    );
    Ok(json_answer(
        StatusCode::OK,
        format!("[{}]", reasons.join(",")),
    ))
}

/// Returns the trace id in the W3C header `traceparent`. `None`: there is no valid header.
fn trace_id(headers: &HeaderMap) -> Option<&str> {
    let mut parts = headers.get("traceparent")?.to_str().ok()?.split('-');
    let mut hex = |digits| {
        parts.next().filter(|part| {
            part.len() == digits
                && part
                    .bytes()
                    .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        })
    };
    let [version, trace, parent, _flags] = [hex(2)?, hex(32)?, hex(16)?, hex(2)?];
    let is_zero = |id: &str| id.bytes().all(|byte| byte == b'0');
    // Later versions of the `traceparent` format can add fields.
    let is_invalid = version == "ff"
        || version == "00" && parts.next().is_some()
        || is_zero(trace)
        || is_zero(parent);
    (!is_invalid).then_some(trace)
}
