//! Builds responses.

pub(crate) mod event;
pub(crate) mod failure;
pub(crate) mod notes;
pub(crate) mod revocable;
pub(crate) mod spool;
pub(crate) mod tags;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use dhlrs_wire::{Revision, WriteOutcome};

pub(crate) const JSON: &str = "application/json";

pub(crate) fn answer(status: StatusCode, media_type: &'static str, body: Body) -> Response {
    let mut answer = Response::new(body);
    *answer.status_mut() = status;
    answer.headers_mut().reserve(8);
    let media_type = HeaderValue::from_static(media_type);
    answer
        .headers_mut()
        .insert(header::CONTENT_TYPE, media_type);
    answer
}

pub(crate) fn json_answer(status: StatusCode, mut json: String) -> Response {
    json.push('\n');
    answer(status, JSON, json.into())
}

/// Sets a header, unless the string is not a valid header value.
pub(crate) fn with_header(mut answer: Response, name: HeaderName, text: String) -> Response {
    if let Ok(value) = HeaderValue::try_from(text) {
        answer.headers_mut().insert(name, value);
    }
    answer
}

pub(crate) fn with_etag(answer: Response, revision: Revision) -> Response {
    with_header(answer, header::ETAG, format!("\"{revision}\""))
}

/// Builds the response to a write. `more` contains any additional JSON fields, each preceded by a comma.
pub(crate) fn written(status: StatusCode, outcome: &WriteOutcome, more: &str) -> Response {
    with_etag(
        json_answer(status, dhlrs_json::outcome_json(outcome, more)),
        outcome.revision,
    )
}
