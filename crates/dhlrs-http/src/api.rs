//! The state that all requests share, and the forms of answers.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use dhlrs_node::NodeHandle;
use dhlrs_wire::Revision;
use tokio::sync::Semaphore;

use crate::Options;
use crate::attachments::UPLOADS_MAX;
use crate::conflict_counts::ConflictCounts;
use crate::fan_out::Broadcasts;
use crate::leaders::Leaders;
use crate::metrics::Durations;
use crate::options::Callers;
use crate::places::Places;
use crate::reading::Rereads;
use crate::rule_stores::RuleStores;
use crate::spool::Room;

pub(crate) const JSON: &str = "application/json";

/// The most requests with a body that are handled at a time. Further ones wait.
const BODIES_MAX: usize = 512;

#[derive(Debug)]
pub(crate) struct Api {
    pub(crate) node: NodeHandle,
    pub(crate) options: Options,
    pub(crate) rule_stores: RuleStores,
    pub(crate) leaders: Leaders,
    pub(crate) durations: Durations,
    pub(crate) conflicts: ConflictCounts,
    pub(crate) room: Room,
    pub(crate) rereads: Rereads,
    pub(crate) places: Arc<Mutex<Places>>,
    pub(crate) broadcasts: Broadcasts,
    pub(crate) uploads: Semaphore,
    pub(crate) bodies: Semaphore,
}

impl Api {
    pub(crate) fn new(node: NodeHandle, options: Options) -> Self {
        if let Callers::With(tokens) = &options.callers {
            tokens.warn_of_lacking_stores(&node);
        }
        Self {
            node,
            options,
            rule_stores: RuleStores::default(),
            leaders: Leaders::default(),
            durations: Durations::new(),
            conflicts: ConflictCounts::default(),
            room: Room::default(),
            rereads: Rereads::new(),
            places: Arc::default(),
            broadcasts: Broadcasts::default(),
            uploads: Semaphore::new(UPLOADS_MAX),
            bodies: Semaphore::new(BODIES_MAX),
        }
    }
}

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

/// Sets a header, unless no header can have this text.
pub(crate) fn with_header(mut answer: Response, name: HeaderName, text: String) -> Response {
    if let Ok(value) = HeaderValue::try_from(text) {
        answer.headers_mut().insert(name, value);
    }
    answer
}

pub(crate) fn with_etag(answer: Response, revision: Revision) -> Response {
    with_header(answer, header::ETAG, format!("\"{revision}\""))
}

/// The answer to a write. `more` is empty, or further fields with a comma before each.
pub(crate) fn written(status: StatusCode, revision: Revision, more: &str) -> Response {
    let Revision {
        incarnation,
        number,
    } = revision;
    let json = format!(r#"{{"revision":{number},"incarnation":"{incarnation}"{more}}}"#);
    with_etag(json_answer(status, json), revision)
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
