//! Reads through a temporary consumer. No durable consumer is needed, because the caller stores the position.

use std::sync::Arc;
use std::time::Duration;

use async_nats::datetime;
use async_nats::jetstream::Message;
use async_nats::jetstream::consumer::pull::{Config, Stream as Messages};
use async_nats::jetstream::consumer::{AckPolicy, Consumer, DeliverPolicy};
use async_nats::jetstream::stream::ConsumerErrorKind;
use async_trait::async_trait;
use dhlrs_transport::{Keeps, Position, Reading, Records, TransportError, TransportErrorKind};
use futures_util::StreamExt;

use crate::error::lost;
use crate::message;
use crate::opened::{Opened, place};
use crate::stored::{self, Commands};

use TransportErrorKind::{Conflict, Malformed, Unavailable};

/// The maximum number of records that the reader prefetches.
pub(crate) const AHEAD_RECORDS_MAX: usize = 500;
/// The maximum number of bytes that the reader prefetches. A single larger record is still fetched.
const AHEAD_BYTES_MAX: usize = 8 << 20;
const HEARTBEAT_MS: u64 = 5_000;
const PULL_MS: u64 = 30_000;
/// The server deletes a consumer that has been inactive for this many ms.
const FORGOTTEN_MS: u64 = 120_000;
/// After this many ms without a record, the reader asks the server whether any records remain. The pending count in
/// each message becomes wrong if records are deleted afterwards.
const QUIET_MS: u64 = 500;

/// The starting position of a read.
pub(crate) enum Start {
    First,
    /// After the record with this number.
    After(u64),
    /// At the first record after this time in ms.
    Later(u64),
}

pub(crate) async fn read(
    opened: Arc<Opened>,
    start: Start,
) -> Result<Box<dyn Records>, TransportError> {
    if let Start::After(sequence) = start {
        let end = opened.info().await?.state.last_sequence;
        if end < sequence {
            let why = format!("the topic ends at record {end}, before record {sequence}");
            return Err(error(&opened, Conflict, &why));
        }
    }
    match (opened.keeps, start) {
        (Keeps::Commands, Start::First) => Ok(Box::new(Commands::new(opened, None))),
        (Keeps::Commands, Start::After(last)) => Ok(Box::new(Commands::new(opened, Some(last)))),
        (_, start) => consume(opened, start).await,
    }
}

/// Reads with a consumer.
pub(crate) async fn consume(
    opened: Arc<Opened>,
    start: Start,
) -> Result<Box<dyn Records>, TransportError> {
    let (policy, after) = match start {
        Start::First => (DeliverPolicy::All, None),
        Start::After(sequence) => {
            let start_sequence = sequence + 1;
            (
                DeliverPolicy::ByStartSequence { start_sequence },
                Some(sequence),
            )
        }
        Start::Later(time_ms) => {
            let nanos = (i128::from(time_ms) + 1) * 1_000_000;
            let start_time = datetime::from_nanos(nanos).map_err(|_| {
                error(
                    &opened,
                    Malformed,
                    &format!("{time_ms} ms since 1970 is not a valid time"),
                )
            })?;
            (DeliverPolicy::ByStartTime { start_time }, None)
        }
    };
    let reader = Reader::new(opened, policy, String::new()).await?;
    Ok(Box::new(FromPosition {
        reader,
        after,
        next: None,
        unchecked: None,
    }))
}

pub(crate) async fn latest(opened: Arc<Opened>) -> Result<Box<dyn Records>, TransportError> {
    let position = opened.newest().await?;
    let filter = format!("{}>", opened.prefix);
    let reader = Reader::new(opened, DeliverPolicy::LastPerSubject, filter).await?;
    Ok(Box::new(Latest {
        reader,
        position,
        at_end: false,
    }))
}

struct Reader {
    opened: Arc<Opened>,
    consumer: Consumer<Config>,
    messages: Messages,
    // Number of messages that this consumer has received.
    received: u64,
    // Whether the end of the stream has already been reported to the caller.
    at_end: bool,
    // The number of records still pending at the server when the last record was sent.
    pending: u64,
}

impl Reader {
    async fn new(
        opened: Arc<Opened>,
        deliver_policy: DeliverPolicy,
        filter_subject: String,
    ) -> Result<Self, TransportError> {
        let config = Config {
            deliver_policy,
            filter_subject,
            ack_policy: AckPolicy::None,
            max_deliver: 1,
            memory_storage: true,
            num_replicas: 1,
            inactive_threshold: Duration::from_millis(FORGOTTEN_MS),
            ..Config::default()
        };
        let consumer = opened.stream.create_consumer(config).await;
        let consumer = consumer.map_err(|err| match err.kind() {
            ConsumerErrorKind::JetStream(err) => opened.refused(err),
            _ => opened.failed(err),
        })?;
        // The byte limit must fit the largest record, or the reader would stall at that record.
        let record_bytes_max = opened.session.client().max_payload().saturating_mul(2);
        let messages = consumer
            .stream()
            .max_messages_per_batch(AHEAD_RECORDS_MAX)
            .max_bytes_per_batch(AHEAD_BYTES_MAX.max(record_bytes_max))
            .heartbeat(Duration::from_millis(HEARTBEAT_MS))
            .expires(Duration::from_millis(PULL_MS))
            .messages()
            .await;
        let messages = messages.map_err(|err| opened.failed(err))?;
        let pending = consumer.cached_info().num_pending;
        Ok(Self {
            opened,
            consumer,
            messages,
            received: 0,
            at_end: false,
            pending,
        })
    }

    /// Returns the next message. Returns `None` once each time the reader reaches the end.
    async fn next(&mut self) -> Result<Option<Message>, TransportError> {
        loop {
            if self.pending == 0 && !self.at_end {
                self.at_end = true;
                return Ok(None);
            }
            let quiet = tokio::time::sleep(Duration::from_millis(QUIET_MS));
            tokio::select! {
                biased;
                () = self.opened.session.lost() => {
                    return Err(lost(&self.opened.url));
                }
                message = self.messages.next() => return self.received(message),
                () = quiet, if !self.at_end => self.pending = self.ask_pending().await?,
            }
        }
    }

    /// Asks the server how many records remain, including records in transit.
    async fn ask_pending(&self) -> Result<u64, TransportError> {
        let info = self.consumer.get_info().await;
        let info = info.map_err(|err| self.opened.failed(err))?;
        let on_their_way = info
            .delivered
            .consumer_sequence
            .saturating_sub(self.received);
        Ok(info.num_pending.saturating_add(on_their_way))
    }

    fn received<E>(
        &mut self,
        message: Option<Result<Message, E>>,
    ) -> Result<Option<Message>, TransportError>
    where
        E: std::error::Error + Send + Sync + 'static,
    {
        let ended = |why: String| {
            let why = format!("{why}; resume reading after the last position");
            error(&self.opened, Unavailable, &why)
        };
        let message = match message {
            Some(Ok(message)) => message,
            Some(Err(err)) => return Err(ended(format!("the server stopped sending: {err}"))),
            None => return Err(ended("the server stopped sending".to_owned())),
        };
        let info = message.info().map_err(|err| {
            error(
                &self.opened,
                Malformed,
                &format!("received a message without its sequence number: {err}"),
            )
        })?;
        if info.consumer_sequence != self.received + 1 {
            return Err(ended("a record was lost in transit".to_owned()));
        }
        self.received = info.consumer_sequence;
        self.pending = info.pending;
        self.at_end = false;
        Ok(Some(message))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let (stream, name) = (
            self.opened.stream.clone(),
            self.consumer.cached_info().name.clone(),
        );
        // Try to delete the consumer. If that is not possible, or after a crash, the server expires the consumer.
        if let (Ok(runtime), false) = (
            tokio::runtime::Handle::try_current(),
            self.opened.session.is_lost(),
        ) {
            runtime.spawn(async move { drop(stream.delete_consumer(&name).await) });
        }
    }
}

struct FromPosition {
    reader: Reader,
    // The sequence number of the last record read; `None` before the first record.
    after: Option<u64>,
    // The record to return after a gap has been reported.
    next: Option<Reading>,
    // A record that follows a gap, with its sequence number. It is held until the gap has been checked.
    unchecked: Option<(u64, Reading)>,
}

impl FromPosition {
    /// Fails if the stream has an unread record before the sequence number `end`. When one subject is purged, some
    /// servers move all consumers past the records of other subjects too.
    async fn check_gap(&self, end: u64) -> Result<(), TransportError> {
        let (opened, Some(after)) = (&self.reader.opened, self.after) else {
            return Ok(());
        };
        match stored::next_after(opened, after).await? {
            Some(next) if next < end => {
                let why = format!(
                    "the server has skipped record {next}; resume reading after the last position"
                );
                Err(error(opened, Unavailable, &why))
            }
            _ => Ok(()),
        }
    }
}

#[async_trait]
impl Records for FromPosition {
    async fn next(&mut self) -> Result<Reading, TransportError> {
        if let Some(next) = self.next.take() {
            return Ok(next);
        }
        if let Some(&(sequence, _)) = self.unchecked.as_ref() {
            self.check_gap(sequence).await?;
            self.after = Some(sequence);
            self.next = self.unchecked.take().map(|(_, reading)| reading);
            return Ok(Reading::Gap);
        }
        let was_pending = self.reader.pending > 0;
        let Some(message) = self.reader.next().await? else {
            if was_pending {
                self.check_gap(u64::MAX).await?;
            }
            return Ok(Reading::End);
        };
        let prefix = &self.reader.opened.prefix;
        let (sequence, position) = {
            let info = message
                .info()
                .map_err(|err| error(&self.reader.opened, Malformed, &err.to_string()))?;
            let place = place(info.stream_sequence, info.published);
            (info.stream_sequence, Position::from(place))
        };
        let message = message.message;
        let subject = message.subject.strip_prefix(&**prefix);
        let subject = subject.unwrap_or(&message.subject);
        let record = message::record(subject, message.headers.as_ref(), message.payload);
        let reading = Reading::Record { position, record };
        let is_gap = self.after.is_some_and(|after| sequence > after + 1);
        if is_gap {
            // Save the record first, because this future may be dropped during the gap check.
            self.unchecked = Some((sequence, reading));
            return self.next().await;
        }
        self.after = Some(sequence);
        Ok(reading)
    }
}

struct Latest {
    reader: Reader,
    position: Position,
    at_end: bool,
}

#[async_trait]
impl Records for Latest {
    async fn next(&mut self) -> Result<Reading, TransportError> {
        while !self.at_end {
            let Some(message) = self.reader.next().await? else {
                self.at_end = true;
                break;
            };
            let message = message.message;
            let subject = message.subject.strip_prefix(&*self.reader.opened.prefix);
            let subject = subject.unwrap_or(&message.subject);
            let record = message::record(subject, message.headers.as_ref(), message.payload);
            if record.key.is_some() {
                return Ok(Reading::Record {
                    position: self.position.clone(),
                    record,
                });
            }
        }
        Ok(Reading::End)
    }
}

fn error(opened: &Opened, kind: TransportErrorKind, why: &str) -> TransportError {
    TransportError::new(kind, format!("{}: {why}", opened.url))
}
