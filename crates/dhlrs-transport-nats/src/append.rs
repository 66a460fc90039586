//! Appends records, pipelining many of them at a time.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_nats::HeaderMap;
use async_nats::header::{
    NATS_EXPECTED_LAST_MESSAGE_ID, NATS_EXPECTED_LAST_SEQUENCE, NATS_MESSAGE_ID,
};
use async_nats::jetstream::context::{PublishAckFuture, PublishError, PublishErrorKind};
use async_nats::jetstream::publish::PublishAck;
use bytes::Bytes;
use dhlrs_transport::{Place, Position, Record, TransportError, TransportErrorKind};

use crate::message;
use crate::opened::Opened;
use crate::stored;
use crate::subject;

use TransportErrorKind::{Conflict, Duplicate, Unacknowledged};

/// The maximum number of sent but unacknowledged records.
const IN_FLIGHT_MAX: usize = 1_024;
/// The retry delays in ms for a first record that no stream has received.
const RETRY_PAUSES_MS: [u64; 4] = [10, 50, 250, 1_000];

pub(crate) async fn append(
    opened: &Opened,
    records: Vec<Record>,
    last: Option<Place>,
) -> Result<Position, TransportError> {
    let mut sending = Sending {
        opened,
        waiting: VecDeque::new(),
        newest: None,
    };
    if records.is_empty() {
        let end = opened.newest().await?;
        return match last {
            Some(last) if end.place(0).map_or(0, |end| end.offset) != last.offset => {
                Err(sending.moved(last.offset))
            }
            _ => Ok(end),
        };
    }
    let mut chain = last.map(|last| Chain::new(opened, last));
    for record in records {
        let mut headers = message::headers(&record);
        // An unconditional append may have several records with one id, such as commands from one sender.
        if let Some(chain) = &mut chain {
            chain.link(message::message_id(&record), &mut headers);
        }
        let subject = subject::of_key(record.key.as_deref());
        let subject = format!("{}{subject}", opened.prefix);
        let body = record.body.unwrap_or_default();
        if !opened.has_acknowledged.load(Ordering::Relaxed) {
            sending.send_first(subject, headers, body, last).await?;
            continue;
        }
        let sent = sending.publish(subject, headers, body, last).await?;
        sending.waiting.push_back(sent);
        if sending.waiting.len() >= IN_FLIGHT_MAX {
            sending.acknowledge(last).await?;
        }
    }
    while !sending.waiting.is_empty() {
        sending.acknowledge(last).await?;
    }
    let newest = sending.newest.unwrap_or_default();
    // The acknowledgement does not include the time, and the message may be trimmed already.
    let found = stored::at(opened, newest).await;
    let found = found.map_err(|err| {
        let detail = format!("the records are stored, but their position is unknown: {err}");
        TransportError::caused_by(Unacknowledged, detail, err)
    })?;
    Ok(Position::from(match found {
        Some((place, _)) => place,
        None => Place {
            partition: 0,
            offset: newest,
            time_ms: 0,
        },
    }))
}

/// Makes the server reject any record that does not directly follow its predecessor. The first record expects a
/// sequence number, and later records expect the predecessor's id. With sequence numbers only, later records could be
/// accepted even if the first record was rejected.
struct Chain {
    last_sequence: Option<u64>,
    last_id: String,
    // A prefix unique to this call, for records without an id.
    prefix: String,
    records: u64,
}

impl Chain {
    fn new(opened: &Opened, last: Place) -> Self {
        Self {
            last_sequence: Some(last.offset),
            last_id: String::new(),
            // Inbox names from the library contain random digits, so they make unique prefixes.
            prefix: opened.session.client().new_inbox(),
            records: 0,
        }
    }

    fn link(&mut self, id: Option<String>, headers: &mut HeaderMap) {
        match self.last_sequence.take() {
            Some(sequence) => headers.insert(NATS_EXPECTED_LAST_SEQUENCE, sequence.to_string()),
            None => headers.insert(NATS_EXPECTED_LAST_MESSAGE_ID, self.last_id.as_str()),
        }
        self.last_id = id.unwrap_or_else(|| format!("{}.{}", self.prefix, self.records));
        self.records += 1;
        headers.insert(NATS_MESSAGE_ID, self.last_id.as_str());
    }
}

type Answer = Result<PublishAck, PublishError>;

struct Sending<'a> {
    opened: &'a Opened,
    waiting: VecDeque<PublishAckFuture>,
    // Sequence of the last acknowledged record.
    newest: Option<u64>,
}

impl Sending<'_> {
    /// Sends the first record without pipelining, with retries. A server can report a stream that another program is
    /// creating before the stream accepts messages. Nothing is stored until then, so a retry cannot duplicate or
    /// reorder records.
    async fn send_first(
        &mut self,
        subject: String,
        headers: HeaderMap,
        body: Bytes,
        last: Option<Place>,
    ) -> Result<(), TransportError> {
        let mut pauses_ms = RETRY_PAUSES_MS.into_iter();
        loop {
            let sent = self.publish(subject.clone(), headers.clone(), body.clone(), last);
            match (self.answer(sent.await?).await?, pauses_ms.next()) {
                (Err(err), Some(pause_ms)) if err.kind() == PublishErrorKind::StreamNotFound => {
                    tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                }
                (outcome, _) => return self.note(outcome, last),
            }
        }
    }

    async fn publish(
        &self,
        subject: String,
        headers: HeaderMap,
        body: Bytes,
        last: Option<Place>,
    ) -> Result<PublishAckFuture, TransportError> {
        let context = &self.opened.session.context;
        let sent = if headers.is_empty() {
            context.publish(subject, body).await
        } else {
            context.publish_with_headers(subject, headers, body).await
        };
        sent.map_err(|err| self.failed(err, last))
    }

    /// Waits for the oldest acknowledgement.
    async fn acknowledge(&mut self, last: Option<Place>) -> Result<(), TransportError> {
        let Some(oldest) = self.waiting.pop_front() else {
            return Ok(());
        };
        let outcome = self.answer(oldest).await?;
        self.note(outcome, last)
    }

    async fn answer(&self, sent: PublishAckFuture) -> Result<Answer, TransportError> {
        tokio::select! {
            outcome = sent => Ok(outcome),
            () = self.opened.session.lost() => Err(self.error(Unacknowledged, "the connection was lost")),
        }
    }

    fn note(&mut self, outcome: Answer, last: Option<Place>) -> Result<(), TransportError> {
        match outcome {
            Ok(acknowledged) if acknowledged.duplicate => {
                let why = "the server has dropped a record, because it has already received a record with the same id";
                Err(self.error(Duplicate, why))
            }
            Ok(acknowledged) => {
                self.newest = Some(acknowledged.sequence);
                self.opened.has_acknowledged.store(true, Ordering::Relaxed);
                Ok(())
            }
            Err(err) => Err(self.failed(err, last)),
        }
    }

    fn failed(&self, err: PublishError, last: Option<Place>) -> TransportError {
        match err.kind() {
            PublishErrorKind::WrongLastSequence if self.newest.is_none() => {
                self.moved(last.map_or(0, |last| last.offset))
            }
            PublishErrorKind::WrongLastSequence | PublishErrorKind::WrongLastMessageId => {
                let why = "another program appended at the same time, so its records are interleaved with these";
                self.error(Unacknowledged, why)
            }
            _ => {
                let failed = self.opened.failed(err);
                let why = format!("not all records were acknowledged: {failed}");
                TransportError::caused_by(Unacknowledged, why, failed)
            }
        }
    }

    fn moved(&self, last: u64) -> TransportError {
        let why =
            format!("the topic does not end at record {last}: another program is appending to it");
        self.error(Conflict, &why)
    }

    fn error(&self, kind: TransportErrorKind, why: &str) -> TransportError {
        TransportError::new(kind, format!("{}: {why}", self.opened.url))
    }
}
