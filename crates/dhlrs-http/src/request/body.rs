//! The bodies of requests.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, BodyDataStream, Bytes, HttpBody};
use axum::http::StatusCode;
use dhlrs_bag::formats::{Item, TextEncoding, TypedJsonReader, read_text};
use dhlrs_bag::{Attributes, Branch, Content};
use dhlrs_wire::RefusalKind;
use futures_util::StreamExt;
use hyper::body::{Frame, SizeHint};
use tokio::time::{Instant, timeout_at};

use crate::response::failure::Failure;

/// The maximum size of a JSON body.
pub const BODY_BYTES_MAX: usize = 2 << 20;
/// The time in which a JSON body, or the next chunk of an attachment, must arrive.
pub const BODY_MS_MAX: u64 = 10_000;

/// Tells whether a handler has left a part of its body unread.
pub(crate) struct Progress {
    /// `None`: there is no body.
    has_ended: Option<Arc<AtomicBool>>,
}

impl Progress {
    pub(crate) fn of(body: Body) -> (Body, Self) {
        if body.is_end_stream() {
            return (body, Self { has_ended: None });
        }
        let has_ended = Arc::default();
        let progress = Self {
            has_ended: Some(Arc::clone(&has_ended)),
        };
        (Body::new(Observed { body, has_ended }), progress)
    }

    pub(crate) fn has_rest(&self) -> bool {
        self.has_ended
            .as_ref()
            .is_some_and(|has_ended| !has_ended.load(Ordering::Relaxed))
    }
}

struct Observed {
    body: Body,
    has_ended: Arc<AtomicBool>,
}

impl HttpBody for Observed {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if frame.is_none() || self.body.is_end_stream() {
            self.has_ended.store(true, Ordering::Relaxed);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Returns the whole body as text. JSON has no charset (RFC 8259), and clients often declare a wrong one.
pub(crate) async fn text(body: Body) -> Result<String, Failure> {
    check_size(body.size_hint().lower(), BODY_BYTES_MAX as u64)?;
    let (mut pieces, deadline) = (body.into_data_stream(), deadline());
    let mut bytes = Vec::new();
    while let Some(piece) = next_piece(&mut pieces, deadline).await? {
        check_size((bytes.len() + piece.len()) as u64, BODY_BYTES_MAX as u64)?;
        bytes.extend_from_slice(&piece);
    }
    read_text(bytes.as_slice(), Some(TextEncoding::UTF_8), usize::MAX)
        .map_err(|error| Failure::bad_input(format!("the body, {error}")))
}

pub(crate) fn deadline() -> Instant {
    Instant::now() + Duration::from_millis(BODY_MS_MAX)
}

pub(crate) fn check_size(bytes: u64, bytes_max: u64) -> Result<(), Failure> {
    match bytes <= bytes_max {
        true => Ok(()),
        false => Err(Failure::refused(
            RefusalKind::TooLarge,
            format!("the body has more than the limit of {bytes_max} bytes"),
        )),
    }
}

pub(crate) async fn next_piece(
    pieces: &mut BodyDataStream,
    deadline: Instant,
) -> Result<Option<Bytes>, Failure> {
    let Ok(piece) = timeout_at(deadline, pieces.next()).await else {
        let message = format!("the body has not arrived within {BODY_MS_MAX} ms");
        return Err(Failure::new(
            StatusCode::REQUEST_TIMEOUT,
            "timeout",
            message,
        ));
    };
    piece
        .transpose()
        .map_err(|error| Failure::bad_input(format!("the body is incomplete: {error}")))
}

/// Returns the content of a body, and its attributes. `None`: the body has no attributes, so the stored attributes are
/// kept.
pub(crate) fn typed_content(json: &str) -> Result<(Content, Option<Attributes>), Failure> {
    let (mut rows, mut value, mut attributes) = (Vec::new(), None, None);
    for item in TypedJsonReader::new(json.as_bytes()) {
        match item? {
            Item::Row(row) if row.resolver.is_some() => {
                return Err(Failure::denied("resolvers cannot be written over HTTP"));
            }
            Item::Row(row) => rows.push(row),
            Item::RootValue(own) => value = Some(own),
            Item::RootAttributes(own) => attributes = Some(own),
            Item::Late { .. } => {
                return Err(Failure::refused(
                    RefusalKind::TooLarge,
                    "the body has too many bag nodes for one write",
                ));
            }
        }
    }
    let content = match value {
        Some(_) if !rows.is_empty() => {
            return Err(Failure::bad_input(
                "the body must not have both `$value` and `$bag`",
            ));
        }
        Some(value) => Content::Value(value),
        None if !names_bag(json) => {
            return Err(Failure::bad_input(
                "a typed body must have `$value` or `$bag`",
            ));
        }
        None => Content::Branch(Branch::from_rows(rows).map_err(Failure::bad_input)?),
    };
    Ok((content, attributes))
}

/// The parser treats a document with only `attrs` as an empty bag, which would replace the value.
fn names_bag(json: &str) -> bool {
    #[derive(serde::Deserialize)]
    struct Document {
        #[serde(rename = "$bag")]
        _bag: serde::de::IgnoredAny,
    }
    serde_json::from_str::<Document>(json).is_ok()
}
