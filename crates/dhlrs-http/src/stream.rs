//! Server-sent events as the body of an answer.

use std::io::{self, Write};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::Response;
use dhlrs_wire::Revision;
use futures_util::{Stream, StreamExt, stream};
use tokio::time::{Instant, sleep};

use crate::api::{Api, answer, with_header};
use crate::failure::Failure;
use crate::fan_out::follow;
use crate::parameters::Parameters;
use crate::places::{Place, reserve};
use crate::spool::Line;
use crate::subscription::Subscription;
use crate::target::Target;

/// The silence after which a comment is sent.
const COMMENT_PAUSE: Duration = Duration::from_secs(15);
const COMMENT: &str = ":\n\n";
const USUAL_EVENT_BYTES: usize = 192;
const MEDIA_TYPE: &str = "text/event-stream";

#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) name: &'static str,
    /// The place of its subscription in a bundle.
    pub(crate) number: Option<usize>,
    pub(crate) id: Option<Revision>,
    pub(crate) data: Data,
    /// Whether it tells only of resolved values, which have the revision of the change before them.
    pub(crate) is_of_resolver: bool,
    /// The hash of a whole state, which a reader does not get twice in a row. `None`: the stream is one of changes.
    pub(crate) hash: Option<Arc<str>>,
}

#[derive(Clone, Debug)]
pub(crate) enum Data {
    Text(Arc<str>),
    Spooled(Line),
}

impl Data {
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Text(text) => text.len() as u64,
            Self::Spooled(line) => line.bytes(),
        }
    }
}

impl Event {
    pub(crate) fn new(name: &'static str, id: impl Into<Option<Revision>>, data: Data) -> Self {
        Self {
            name,
            number: None,
            id: id.into(),
            data,
            is_of_resolver: false,
            hash: None,
        }
    }

    pub(crate) fn end(failure: &Failure) -> Self {
        Self::new("end", None, Data::Text(failure.to_json().into()))
    }

    fn into_pieces(self) -> io::Result<impl Iterator<Item = io::Result<Bytes>>> {
        let mut head = Vec::with_capacity(USUAL_EVENT_BYTES);
        write!(head, "event: {}", self.name)?;
        self.number
            .map(|number| write!(head, " {number}"))
            .transpose()?;
        self.id.map(|id| write!(head, "\nid: {id}")).transpose()?;
        head.extend(b"\ndata: ");
        let rest = match self.data {
            Data::Text(text) => write!(head, "{text}\n\n").map(|()| None)?,
            Data::Spooled(line) => Some(line.chain([Ok("\n\n".into())])),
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
            reserve(api, request)?,
            follow(api, target, parameters, last).await?,
        ))
    };
    match (begin.await, last) {
        (Ok((place, events)), _) => Ok(of_events(
            place,
            events.map(|event| event.unwrap_or_else(|failure| Event::end(&failure))),
        )),
        // A browser's `EventSource` tries again after the end of a stream, but gives up at status 503.
        (Err(failure), Some(id)) if ends_if_away && failure.may_pass() => Ok(of_body(
            format!("id: {id}\nevent: end\ndata: {}\n\n", failure.to_json()).into(),
        )),
        (Err(failure), _) => Err(failure),
    }
}

pub(crate) fn of_events(
    place: Place,
    events: impl Stream<Item = Event> + Send + 'static,
) -> Response {
    let pieces = events.flat_map(|event| match event.into_pieces() {
        Ok(pieces) => stream::iter(pieces).left_stream(),
        Err(error) => stream::iter([Err(error)]).right_stream(),
    });
    // The pieces of one event are ready together, so no comment comes between them.
    let (mut pieces, mut silence) = (Box::pin(pieces), Box::pin(sleep(COMMENT_PAUSE)));
    let pieces = stream::poll_fn(move |context| {
        let _kept = &place;
        let piece = match pieces.poll_next_unpin(context) {
            Poll::Ready(piece) => piece,
            Poll::Pending => {
                ready!(silence.as_mut().poll(context));
                Some(Ok(COMMENT.into()))
            }
        };
        silence.as_mut().reset(Instant::now() + COMMENT_PAUSE);
        Poll::Ready(piece)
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
