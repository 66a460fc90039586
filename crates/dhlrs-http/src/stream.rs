//! Server-sent events as the body of an answer.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::Response;
use dhlrs_wire::{RefusalKind, Revision};
use futures_util::{Stream, StreamExt, stream};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;

use crate::api::{Api, answer, with_header};
use crate::failure::Failure;
use crate::parameters::Parameters;
use crate::spool::Spool;
use crate::subscription::Subscription;
use crate::target::Target;

/// The most event streams of a router.
pub const STREAMS_MAX: usize = 256;
/// The silence after which a comment is sent.
const COMMENT_MS: u64 = 15_000;
const COMMENT: &str = ":\n\n";
const MEDIA_TYPE: &str = "text/event-stream";

#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) name: &'static str,
    /// The place of its subscription in a bundle.
    pub(crate) number: Option<usize>,
    pub(crate) id: Option<Revision>,
    pub(crate) data: Data,
}

#[derive(Debug)]
pub(crate) enum Data {
    Text(String),
    Spooled(Spool),
}

impl Event {
    pub(crate) const fn new(name: &'static str, id: Revision, data: Data) -> Self {
        Self {
            name,
            number: None,
            id: Some(id),
            data,
        }
    }

    pub(crate) fn end(failure: &Failure) -> Self {
        Self {
            name: "end",
            number: None,
            id: None,
            data: Data::Text(failure.to_json()),
        }
    }

    fn into_pieces(self) -> io::Result<impl Iterator<Item = io::Result<Bytes>>> {
        let mut head = format!("event: {}", self.name).into_bytes();
        self.number
            .map(|number| write!(head, " {number}"))
            .transpose()?;
        self.id.map(|id| write!(head, "\nid: {id}")).transpose()?;
        head.extend(b"\ndata: ");
        let rest = match self.data {
            Data::Text(text) => write!(head, "{text}\n\n").map(|()| None)?,
            Data::Spooled(spool) => Some(spool.into_pieces("\n\n")?),
        };
        Ok([Ok(head.into())]
            .into_iter()
            .chain(rest.into_iter().flatten()))
    }
}

pub(crate) fn is_wanted(request: &Parts) -> bool {
    let values = request.headers.get_all(header::ACCEPT).into_iter();
    let mut ranges = values.flat_map(|value| value.to_str().unwrap_or_default().split(','));
    ranges.any(|range| {
        let weight = range
            .split_once("q=")
            .map(|(_, weight)| weight.trim().parse());
        range.contains(MEDIA_TYPE) && weight != Some(Ok(0.0))
    })
}

pub(crate) async fn open(
    api: &Arc<Api>,
    target: Target,
    request: &Parts,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    let ends_if_away = Subscription::ends_if_away(api, &target, parameters)?;
    let last = request
        .headers
        .get("last-event-id")
        .map(|id| id.to_str().unwrap_or_default());
    let begin = async {
        Ok::<_, Failure>((
            reserve(api)?,
            Subscription::begin(api, target, parameters, last).await?,
        ))
    };
    match (begin.await, last) {
        (Ok((permit, events)), _) => Ok(of_events(
            permit,
            events.map(|event| event.unwrap_or_else(|failure| Event::end(&failure))),
        )),
        // A browser's `EventSource` tries again after the end of a stream, but gives up at status 503.
        (Err(failure), Some(id)) if ends_if_away && failure.may_pass() => Ok(of_body(
            format!("id: {id}\nevent: end\ndata: {}\n\n", failure.to_json()).into(),
        )),
        (Err(failure), _) => Err(failure),
    }
}

pub(crate) fn reserve(api: &Api) -> Result<OwnedSemaphorePermit, Failure> {
    let permit = api.streams.clone().try_acquire_owned();
    permit.map_err(|_| {
        Failure::refused(
            RefusalKind::Overloaded,
            format!("{STREAMS_MAX} event streams are open"),
        )
    })
}

pub(crate) fn of_events(
    permit: OwnedSemaphorePermit,
    events: impl Stream<Item = Event> + Send + 'static,
) -> Response {
    let pieces = events.flat_map(|event| match event.into_pieces() {
        Ok(pieces) => stream::iter(pieces).left_stream(),
        Err(error) => stream::iter([Err(error)]).right_stream(),
    });
    // The pieces of one event are ready together, so no comment comes between them.
    let pieces = stream::unfold((Box::pin(pieces), permit), |mut state| async {
        let piece = timeout(Duration::from_millis(COMMENT_MS), state.0.next())
            .await
            .unwrap_or(Some(Ok(COMMENT.into())));
        piece.map(|piece| (piece, state))
    });
    // A client sees that the stream is open only when bytes arrive through every proxy.
    of_body(Body::from_stream(
        stream::iter([Ok(COMMENT.into())]).chain(pieces),
    ))
}

fn of_body(body: Body) -> Response {
    let answer = answer(StatusCode::OK, "text/event-stream; charset=utf-8", body);
    // nginx would hold events back.
    with_header(
        answer,
        HeaderName::from_static("x-accel-buffering"),
        "no".to_owned(),
    )
}
