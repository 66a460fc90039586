//! Handles `POST /v2/rules/STORE/workers/FUNCTION[/ATTEMPT]`: a worker fetches calls, or settles an attempt.

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use dhlrs_expr::{FunctionOptions, Outcome};
use dhlrs_node_core::{WorkRequest, WorkerPoll};
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::access::Principal;
use serde::Deserialize;

use crate::access::lacking_right;
use crate::request::body;
use crate::request::target::decoded;
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;
use crate::state::stream_slots::reserve;

/// The maximum size of a worker's id. A longer id is refused.
const WORKER_ID_BYTES_MAX: usize = 64;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Report {
    Done(Box<serde_json::value::RawValue>),
    Retry(String),
    GiveUp(String),
}

pub(crate) async fn execute(
    api: &Api,
    principal: &Principal,
    request: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    let segments = request.uri.path().split('/').map(decoded);
    let segments = segments.collect::<Result<Vec<_>, _>>()?;
    let [_, _, _, store, _, function, attempt @ ..] = &segments[..] else {
        return Err(Failure::usage(
            "the URL must be /v2/rules/STORE/workers/FUNCTION",
        ));
    };
    let (store, function) = (StoreName::new(store)?, function.to_string());
    if !principal.may_work(&store, &Path::from_labels([&function])?) {
        let why = format!("the token may not fetch the calls of {store}/{function}");
        return Err(lacking_right(&why, principal.permits())
            .hint(format!("give it the right `work {store}/{function}`")));
    }
    let body = body::text(body).await?;
    let json = if let Some(attempt) = attempt.first() {
        let outcome = match serde_json::from_str(&body).map_err(Failure::bad_input)? {
            Report::Done(answer) => Outcome::Answered {
                answer: answer.get().into(),
            },
            Report::Retry(why) => Outcome::NoAnswer { why: why.into() },
            Report::GiveUp(why) => Outcome::Refused { why: why.into() },
        };
        let settle = |reply| WorkRequest::Settle(attempt.to_string(), outcome, reply);
        let answer = api.node.ask_for_worker((store, function), settle).await?;
        let is_accepted = answer.map_err(dhlrs_node_core::Error::from)?;
        format!(r#"{{"accepted":{is_accepted}}}"#)
    } else {
        let poll: WorkerPoll = serde_json::from_str(&body).map_err(Failure::bad_input)?;
        if poll.worker.len() > WORKER_ID_BYTES_MAX || poll.at_once > FunctionOptions::AT_ONCE_MAX {
            return Err(Failure::bad_input(format!(
                "`worker` must have at most {WORKER_ID_BYTES_MAX} bytes, and `at_once` must be at most {}",
                FunctionOptions::AT_ONCE_MAX
            )));
        }
        // Event streams must not displace the heartbeat of a running job.
        let _slot = poll
            .running
            .is_empty()
            .then(|| reserve(api, request))
            .transpose()?;
        let fetch = |reply| WorkRequest::Poll(poll, reply);
        let answer = api.node.ask_for_worker((store, function), fetch).await?;
        let attempts = answer.map_err(dhlrs_node_core::Error::from)?.into_iter();
        let attempts =
            attempts.map(|attempt| format!(r#"{{"id":"{}","call":{}}}"#, attempt.id, attempt.call));
        format!(r#"{{"attempts":[{}]}}"#, Vec::from_iter(attempts).join(","))
    };
    Ok(json_answer(StatusCode::OK, json))
}
