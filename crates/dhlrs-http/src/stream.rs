//! Server-sent events as the body of a response.

pub(crate) mod bundle;
mod fan_out;
mod heartbeat;
mod items;
mod lists;
mod outline;
mod patches;
mod query;
mod subscription;
mod translation;

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::sync::Arc;
use std::task::{Poll, ready};

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::Response;
use futures_util::future::{Either, pending};
use futures_util::{Stream, StreamExt, stream};
use tokio::time::{Instant, sleep};

use crate::read::groups::GroupTarget;
use crate::request::parameters::Parameters;
use crate::request::target::Target;
use crate::response::event::Event;
use crate::response::failure::Failure;
use crate::response::{answer, with_header};
use crate::state::Api;
use crate::state::stream_slots::{StreamSlot, reserve};
use crate::stream::fan_out::follow;
use crate::stream::heartbeat::HEARTBEAT_PAUSE;
use crate::stream::subscription::Subscription;

/// The range of reconnection delays for browsers, in ms.
const RETRY_MS: Range<u64> = 1_000..5_000;
const COMMENT: &str = ":\n\n";
const MEDIA_TYPE: &str = "text/event-stream";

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
        // A browser's `EventSource` reconnects after the end of a stream, but gives up at status 503.
        (Err(failure), Some(id)) if ends_if_away && failure.may_pass() => Ok(of_body(
            format!("id: {id}\nevent: end\ndata: {}\n\n", failure.to_json()).into(),
        )),
        (Err(failure), _) => Err(failure),
    }
}

pub(crate) async fn open_group(
    api: &Arc<Api>,
    group: &GroupTarget,
    request: &Parts,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    let place = reserve(api, request)?;
    let events = query::follow_group(api, group, parameters).await?;
    let events = events.map(|event| event.unwrap_or_else(|failure| Event::end(&failure)));
    Ok(of_events(place, events))
}

pub(crate) fn of_events(
    place: StreamSlot,
    events: impl Stream<Item = Event> + Send + 'static,
) -> Response {
    let events = events.take_until(match place.lifetime {
        Some(lifetime) => Either::Left(Box::pin(sleep(lifetime))),
        None => Either::Right(pending()),
    });
    let pieces = events.flat_map(|event| match event.into_pieces() {
        Ok(pieces) => stream::iter(pieces).left_stream(),
        Err(error) => stream::iter([Err(error)]).right_stream(),
    });
    // All chunks of an event are ready at once, so a keep-alive comment never splits an event.
    let (mut pieces, mut silence) = (Box::pin(pieces), Box::pin(sleep(HEARTBEAT_PAUSE)));
    let pieces = stream::poll_fn(move |context| {
        let _kept = &place;
        let piece = match pieces.poll_next_unpin(context) {
            Poll::Ready(piece) => piece,
            Poll::Pending => {
                ready!(silence.as_mut().poll(context));
                Some(Ok(COMMENT.into()))
            }
        };
        silence.as_mut().reset(Instant::now() + HEARTBEAT_PAUSE);
        Poll::Ready(piece)
    });
    // A client sees that the stream is open only when bytes arrive through every proxy.
    of_body(Body::from_stream(
        stream::iter([Ok(opening().into())]).chain(pieces),
    ))
}

/// Each stream gets a random delay, so that browsers do not all reconnect at once after a restart.
fn opening() -> String {
    let spread_ms = RandomState::new().hash_one(()) % (RETRY_MS.end - RETRY_MS.start);
    format!(":\nretry: {}\n\n", RETRY_MS.start + spread_ms)
}

fn of_body(body: Body) -> Response {
    let answer = answer(StatusCode::OK, "text/event-stream; charset=utf-8", body);
    // Otherwise nginx would buffer events.
    with_header(
        answer,
        HeaderName::from_static("x-accel-buffering"),
        "no".to_owned(),
    )
}
