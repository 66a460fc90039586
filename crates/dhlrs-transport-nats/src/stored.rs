//! Fetches stored messages one at a time, without a consumer.
//!
//! The server stores subjects and headers that the client library cannot parse. If a consumer is sent such a message,
//! the library drops its connection. Responses to single-message requests are JSON, so every message can be read.

use std::sync::Arc;

use async_nats::jetstream::ErrorCode;
use async_nats::jetstream::message::StreamMessage;
use async_nats::jetstream::response::Response;
use async_nats::jetstream::stream::RawMessage;
use async_trait::async_trait;
use dhlrs_transport::{Place, Reading, Record, Records, TransportError, TransportErrorKind};
use serde::{Deserialize, Serialize};

use crate::message;
use crate::opened::{Opened, place};
use crate::reader::{self, AHEAD_RECORDS_MAX, Start};

/// The number of records that are fetched one at a time when a read of commands starts. A consumer prefetches fewer
/// records than this. So if an unparsable message breaks the consumer, the next read gets past that message.
const ASKED_RECORDS_MAX: usize = 2 * AHEAD_RECORDS_MAX;

#[derive(Serialize)]
struct Ask {
    seq: u64,
    /// If set, `seq` is a lower bound instead of an exact sequence number.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_by_subj: Option<&'static str>,
}

#[derive(Deserialize)]
struct Answer {
    message: RawMessage,
}

/// Returns the record with this sequence number; `None` if the stream does not contain it.
pub(crate) async fn at(
    opened: &Opened,
    seq: u64,
) -> Result<Option<(Place, Record)>, TransportError> {
    ask(
        opened,
        Ask {
            seq,
            next_by_subj: None,
        },
    )
    .await
}

/// Returns the sequence number of the first record after `last`, if any.
pub(crate) async fn next_after(opened: &Opened, last: u64) -> Result<Option<u64>, TransportError> {
    let next_by_subj = Some(">");
    let next = ask(
        opened,
        Ask {
            seq: last + 1,
            next_by_subj,
        },
    )
    .await?;
    Ok(next.map(|(place, _)| place.offset))
}

async fn ask(opened: &Opened, ask: Ask) -> Result<Option<(Place, Record)>, TransportError> {
    let subject = format!("STREAM.MSG.GET.{}", opened.stream.cached_info().config.name);
    let answer = opened.session.context.request(subject, &ask).await;
    let raw = match answer.map_err(|err| opened.failed(err))? {
        Response::Ok(Answer { message }) => message,
        Response::Err { error } if error.error_code() == ErrorCode::NO_MESSAGE_FOUND => {
            return Ok(None);
        }
        Response::Err { error } => return Err(opened.refused(error)),
    };
    let (message, has_bad_headers) = match StreamMessage::try_from(raw.clone()) {
        Ok(message) => (message, false),
        Err(_) => {
            let bare = StreamMessage::try_from(RawMessage {
                headers: None,
                ..raw
            });
            let detail = |err| format!("{}: the server sent an invalid message: {err}", opened.url);
            (
                bare.map_err(|err| {
                    TransportError::new(TransportErrorKind::Malformed, detail(err))
                })?,
                true,
            )
        }
    };
    let subject = message
        .subject
        .strip_prefix(&*opened.prefix)
        .unwrap_or(&message.subject);
    let mut record = message::record(subject, Some(&message.headers), message.payload);
    // The server substitutes this character for bytes that JSON cannot represent.
    if subject.contains(char::REPLACEMENT_CHARACTER) {
        record.mark_unreadable("its subject is not UTF-8");
    }
    if has_bad_headers {
        record.mark_unreadable("its headers are malformed, or not UTF-8");
    }
    Ok(Some((place(message.sequence, message.time), record)))
}

/// Reads commands, which other programs write. It fetches the first records one at a time, and then continues with a
/// consumer.
pub(crate) struct Commands {
    opened: Arc<Opened>,
    /// The sequence number of the last record read. `None`: the read starts at the oldest retained record.
    after: Option<u64>,
    asked: usize,
    /// The record to return after a gap has been reported.
    next: Option<Reading>,
    consumer: Option<Box<dyn Records>>,
}

impl Commands {
    pub(crate) fn new(opened: Arc<Opened>, after: Option<u64>) -> Self {
        Self {
            opened,
            after,
            asked: 0,
            next: None,
            consumer: None,
        }
    }
}

#[async_trait]
impl Records for Commands {
    async fn next(&mut self) -> Result<Reading, TransportError> {
        loop {
            if let Some(next) = self.next.take() {
                return Ok(next);
            }
            if let Some(consumer) = &mut self.consumer {
                return consumer.next().await;
            }
            let seq = self.after.unwrap_or(0) + 1;
            let found = match self.asked < ASKED_RECORDS_MAX {
                true => {
                    ask(
                        &self.opened,
                        Ask {
                            seq,
                            next_by_subj: Some(">"),
                        },
                    )
                    .await?
                }
                false => None,
            };
            let Some((place, record)) = found else {
                let start = self.after.map_or(Start::First, Start::After);
                self.consumer = Some(reader::consume(Arc::clone(&self.opened), start).await?);
                continue;
            };
            let is_gap = self.after.is_some() && place.offset > seq;
            (self.after, self.asked) = (Some(place.offset), self.asked + 1);
            self.next = Some(Reading::Record {
                position: place.into(),
                record,
            });
            if is_gap {
                return Ok(Reading::Gap);
            }
        }
    }
}
