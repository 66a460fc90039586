//! The messages that wait to be sent over a socket.
//!
//! A text message has one line for each answer: `ID`, `STATUS`, `HEADERS` and `BODY`, with tabs between them. A long or
//! streamed body is left out of its line. It follows in binary messages, each of which starts with the id.

use std::fmt::Write;

use axum::http::{HeaderMap, StatusCode, header};
use tokio_tungstenite::tungstenite::Message;

/// The size in bytes at which a text message ends, and above which the socket takes no further calls.
const FULL_BYTES: usize = 32 << 10;
/// Stands for the status if a body breaks off.
const BROKEN: &str = "0";

/// The number that a client has given to a call.
pub(super) type CallId = u32;

#[derive(Debug, Default)]
pub(super) struct Outbox {
    messages: Vec<Message>,
    /// The text message that follows `messages`. `None`: none has begun.
    text: Option<String>,
}

impl Outbox {
    pub(super) const fn has_messages(&self) -> bool {
        !self.messages.is_empty() || self.text.is_some()
    }

    pub(super) fn is_full(&self) -> bool {
        self.messages.iter().map(Message::len).sum::<usize>() >= FULL_BYTES
    }

    pub(super) fn take(&mut self) -> impl Iterator<Item = Message> {
        self.end_text();
        self.messages.drain(..)
    }

    /// Makes sure that a text message is sent, even an empty one.
    pub(super) fn push_sign_of_life(&mut self) {
        self.text.get_or_insert_default();
    }

    /// `headers` is the result of [`headers_json`]. `None` as the body: it follows in pieces.
    pub(super) fn push_answer(
        &mut self,
        id: CallId,
        status: StatusCode,
        headers: &str,
        body: Option<&str>,
    ) {
        self.push_line(id, [status.as_str(), headers].into_iter().chain(body));
    }

    /// An empty piece ends the body.
    pub(super) fn push_piece(&mut self, id: CallId, piece: &[u8]) {
        self.end_text();
        self.messages
            .push(Message::binary([&id.to_be_bytes(), piece].concat()));
    }

    pub(super) fn push_break(&mut self, id: CallId) {
        self.push_line(id, [BROKEN]);
    }

    fn push_line<'a>(&mut self, id: CallId, fields: impl IntoIterator<Item = &'a str>) {
        let text = self.text.get_or_insert_with(|| String::with_capacity(512));
        _ = write!(text, "{id}");
        for field in fields {
            text.push('\t');
            text.push_str(field);
        }
        text.push('\n');
        if text.len() >= FULL_BYTES {
            self.end_text();
        }
    }

    fn end_text(&mut self) {
        self.messages.extend(self.text.take().map(Message::text));
    }
}

/// Returns the headers as a JSON object. It leaves out the media type of JSON.
pub(super) fn headers_json(headers: &HeaderMap) -> String {
    let mut json = Vec::with_capacity(64);
    let members = headers.iter().filter_map(|(name, value)| {
        let is_implied = name == header::CONTENT_TYPE && value == crate::response::JSON;
        Some((name.as_str(), value.to_str().ok().filter(|_| !is_implied)?))
    });
    _ = serde::Serializer::collect_map(&mut serde_json::Serializer::new(&mut json), members);
    String::from_utf8(json).unwrap_or_default()
}
