//! Reads records, and queries a topic's metadata and offsets.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use dhlrs_transport::Place;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{Message as _, Offset, TopicPartitionList};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::events::Events;
use super::{
    CONNECT_STEP_MS, Closing, Fault, FaultKind, Message, Properties, REQUEST_MS_MAX, ask, config,
    connect_steps,
};

/// If no event arrives within this many ms, the event queue is considered drained.
const EVENTS_MS: u64 = 5;

/// Consumer settings that override the user's properties.
const OWN: &[(&str, &str)] = &[
    ("enable.auto.commit", "false"),
    ("enable.partition.eof", "true"),
    // A deleted position must be reported to the reader as a gap, instead of being skipped silently.
    ("auto.offset.reset", "error"),
    // Only this log reveals that the topic was recreated.
    ("debug", "topic"),
];

/// A connection that reads one topic.
pub(crate) struct Consumer {
    client: Arc<Closing<BaseConsumer<Events>>>,
    events: Events,
    // Notified when an item arrives in the empty consumer queue.
    arrival: Arc<Notify>,
    topic: Arc<str>,
}

/// The brokers of a cluster, and the partitions of one topic.
#[derive(Debug)]
pub(crate) struct Layout {
    /// `HOST:PORT` of each broker that is up.
    pub(crate) brokers: Vec<String>,
    /// The number of partitions; `None` if the topic does not exist.
    pub(crate) partitions: Option<u32>,
    /// The lowest replica count of any partition.
    pub(crate) copies: usize,
}

/// An item that a consumer receives.
#[derive(Debug)]
pub(crate) enum Incoming {
    Message(Place, Message),
    /// Everything in this partition was read.
    End(u32),
    /// The next record of some partition was deleted.
    Deleted,
}

impl Consumer {
    pub(crate) async fn connect(
        properties: &Properties,
        topic: &Arc<str>,
    ) -> Result<(Self, Layout), Fault> {
        let consumer = Self::new(properties, topic)?;
        let mut last = Fault::lost();
        for step in connect_steps() {
            let found = consumer.layout_within(step).await;
            consumer.take_events().await?;
            match found {
                Ok(layout) => {
                    consumer.events.connected();
                    return Ok((consumer, layout));
                }
                Err(fault) if fault.kind == FaultKind::Unreachable => last = fault,
                Err(fault) => return Err(fault),
            }
            if let Some(reason) = consumer.events.failure() {
                return Err(reason);
            }
        }
        Err(last)
    }

    pub(crate) async fn layout(&self) -> Result<Layout, Fault> {
        self.layout_within(Duration::from_millis(REQUEST_MS_MAX))
            .await
    }

    async fn layout_within(&self, limit: Duration) -> Result<Layout, Fault> {
        let name = Arc::clone(&self.topic);
        ask(&self.client, move |client| {
            let found = client.fetch_metadata(Some(&name), limit)?;
            let topic = found.topics().iter().find(|topic| topic.name() == &*name);
            let partitions = match topic
                .and_then(|topic| topic.error())
                .map(RDKafkaErrorCode::from)
                .map(Fault::from)
            {
                Some(fault) if fault.kind == FaultKind::NoTopic => None,
                Some(fault) => return Err(fault),
                None => topic.map(|topic| topic.partitions()),
            };
            let brokers = found
                .brokers()
                .iter()
                .map(|broker| match broker.host().contains(':') {
                    true => format!("[{}]:{}", broker.host(), broker.port()),
                    false => format!("{}:{}", broker.host(), broker.port()),
                });
            let copies = partitions
                .into_iter()
                .flatten()
                .map(|partition| partition.replicas().len());
            Ok(Layout {
                brokers: brokers.collect(),
                partitions: partitions.map(|all| u32::try_from(all.len()).unwrap_or(u32::MAX)),
                copies: copies.min().unwrap_or(0),
            })
        })
        .await
    }

    fn new(properties: &Properties, topic: &Arc<str>) -> Result<Self, Fault> {
        let events = Events::new();
        let mut config = config(properties, OWN);
        config.set_log_level(RDKafkaLogLevel::Debug);
        let mut client: BaseConsumer<Events> = config.create_with_context(events.clone())?;
        let arrival = Arc::new(Notify::new());
        let notified = Arc::clone(&arrival);
        client.set_nonempty_callback(move || notified.notify_one());
        Ok(Self {
            client: Closing::new(client),
            events,
            arrival,
            topic: Arc::clone(topic),
        })
    }

    /// Polls the library for its events. No partition is assigned yet, so no record can arrive.
    async fn take_events(&self) -> Result<(), Fault> {
        let quiet = Duration::from_millis(EVENTS_MS);
        while let Ok(received) = timeout(quiet, self.receive()).await {
            let _ = received?;
        }
        Ok(())
    }

    /// Waits for a record or an error. (The library's own stream leaves a task behind until it has
    /// closed the client.)
    async fn receive(&self) -> Result<KafkaResult<BorrowedMessage<'_>>, Fault> {
        let client = self.client.get()?;
        loop {
            // Polling returns nothing both for an event and for an empty queue, but more items may follow an event.
            let mut is_empty = false;
            while !is_empty {
                let events = self.events.count();
                for _ in 0..2 {
                    if let Some(received) = client.poll(Duration::ZERO) {
                        return Ok(received);
                    }
                }
                is_empty = self.events.count() == events;
            }
            self.arrival.notified().await;
        }
    }

    /// Returns the offset of the oldest record, and the offset after the newest record.
    pub(crate) async fn bounds(&self, partition: u32) -> Result<(u64, u64), Fault> {
        let (partition, limit) = (signed(partition)?, Duration::from_millis(REQUEST_MS_MAX));
        let start = Instant::now();
        loop {
            let topic = Arc::clone(&self.topic);
            let found = ask(&self.client, move |client| {
                Ok(client.fetch_watermarks(&topic, partition, limit))
            });
            match found.await? {
                // A new topic is listed some time before its partitions have their leaders.
                Err(error) if has_no_leader(&error) && start.elapsed() < limit => {
                    sleep(Duration::from_millis(CONNECT_STEP_MS)).await;
                }
                found => {
                    let (low, high) = found?;
                    let offset = |raw| u64::try_from(raw).unwrap_or(0);
                    return Ok((offset(low), offset(high)));
                }
            }
        }
    }

    /// Returns the offset of the first record at this Unix time in ms or later. Returns `None` if there is no such
    /// record.
    pub(crate) async fn offset_at(
        &self,
        partition: u32,
        time_ms: u64,
    ) -> Result<Option<u64>, Fault> {
        let topic = Arc::clone(&self.topic);
        ask(&self.client, move |client| {
            let time = i64::try_from(time_ms).unwrap_or(i64::MAX);
            let mut times = TopicPartitionList::new();
            times.add_partition_offset(&topic, signed(partition)?, Offset::Offset(time))?;
            let limit = Duration::from_millis(REQUEST_MS_MAX);
            let found = client.offsets_for_times(times, limit)?;
            let elements = found.elements();
            let Some(element) = elements.first() else {
                return Ok(None);
            };
            element.error()?;
            Ok(match element.offset() {
                Offset::Offset(offset) => u64::try_from(offset).ok(),
                _ => None,
            })
        })
        .await
    }

    /// Starts reading each listed partition at the given offset.
    pub(crate) fn assign(&self, offsets: &[(u32, u64)]) -> Result<(), Fault> {
        let mut list = TopicPartitionList::new();
        for (partition, offset) in offsets {
            let offset = i64::try_from(*offset).map_err(|_| out_of_range())?;
            list.add_partition_offset(&self.topic, signed(*partition)?, Offset::Offset(offset))?;
        }
        Ok(self.client.get()?.assign(&list)?)
    }

    /// Returns the next item that has already arrived, if any.
    pub(crate) async fn ready(&self) -> Option<Result<Incoming, Fault>> {
        let quiet = Duration::from_millis(EVENTS_MS);
        timeout(quiet, self.next()).await.ok()
    }

    /// Waits for the next item. Dropping the future loses nothing.
    pub(crate) async fn next(&self) -> Result<Incoming, Fault> {
        loop {
            let received = self.receive().await?;
            // Check for a lost connection first. That event always precedes any records fetched after reconnecting.
            if self.events.is_lost() {
                return Err(self.events.failure().unwrap_or_else(Fault::lost));
            }
            let error = match received {
                Ok(message) => return Ok(Incoming::Message(place(&message), content(&message))),
                Err(KafkaError::PartitionEOF(partition)) => {
                    return Ok(Incoming::End(u32::try_from(partition).unwrap_or(0)));
                }
                Err(error) => error,
            };
            // No consumer joins the group, so its coordinator does not matter.
            if error.rdkafka_error_code() == Some(RDKafkaErrorCode::GroupAuthorizationFailed) {
                continue;
            }
            let fault = Fault::from(error);
            match fault.kind {
                FaultKind::OutOfRange => return Ok(Incoming::Deleted),
                // The error may concern only one broker among several. `Events` decides whether the error matters.
                FaultKind::Unreachable => {}
                _ => return Err(fault),
            }
        }
    }
}

fn has_no_leader(error: &KafkaError) -> bool {
    use RDKafkaErrorCode::{LeaderNotAvailable, NotLeaderForPartition};
    matches!(
        error.rdkafka_error_code(),
        Some(LeaderNotAvailable | NotLeaderForPartition)
    )
}

fn signed(partition: u32) -> Result<i32, Fault> {
    i32::try_from(partition).map_err(|_| out_of_range())
}

fn out_of_range() -> Fault {
    RDKafkaErrorCode::OffsetOutOfRange.into()
}

fn place(message: &BorrowedMessage<'_>) -> Place {
    Place {
        partition: u32::try_from(message.partition()).unwrap_or(0),
        offset: u64::try_from(message.offset()).unwrap_or(0),
        time_ms: time_ms(message.timestamp()),
    }
}

pub(super) fn time_ms(time: rdkafka::Timestamp) -> u64 {
    let time = time.to_millis().unwrap_or(0);
    u64::try_from(time).unwrap_or(0)
}

fn content(message: &BorrowedMessage<'_>) -> Message {
    let mut headers = Vec::new();
    if let Some(found) = message.headers() {
        for index in 0..found.count() {
            // rdkafka panics on a header name that is not UTF-8, which any writer can send.
            let header = catch_unwind(AssertUnwindSafe(|| found.try_get(index)));
            if let Ok(Some(header)) = header {
                let value = header.value.unwrap_or_default().to_vec();
                headers.push((header.key.to_owned(), value));
            }
        }
    }
    Message {
        key: message.key().map(<[u8]>::to_vec),
        headers,
        body: message.payload().map(Bytes::copy_from_slice),
    }
}
