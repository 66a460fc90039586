//! The producer, which appends records to a topic.

use std::sync::Arc;

use dhlrs_transport::Place;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord, Producer as _, PurgeConfig};

use super::consumer::time_ms;
use super::events::Events;
use super::{Closing, Fault, FaultKind, Outgoing, Properties, ask, config, connect_steps};

/// Producer settings that override the user's properties.
const OWN: &[(&str, &str)] = &[
    ("acks", "all"),
    ("enable.idempotence", "true"),
    // As in the Java client, so that all programs find a key in the same partition.
    ("partitioner", "murmur2_random"),
];

/// A connection that appends to one topic.
pub(crate) struct Producer {
    client: Arc<Closing<FutureProducer<Events>>>,
    events: Events,
    topic: Arc<str>,
}

/// A record in the client library's format.
pub(crate) struct Prepared<'a>(FutureRecord<'a, [u8], [u8]>);

/// Why a record could not be queued.
pub(crate) enum Refused<'a> {
    Full(Prepared<'a>),
    Failed(Fault),
}

/// The pending acknowledgement of one record.
pub(crate) struct Delivery(DeliveryFuture);

impl Producer {
    /// Connects to the broker. `batch_bytes_max` limits the size of each batch.
    pub(crate) async fn connect(
        properties: &Properties,
        topic: &Arc<str>,
        batch_bytes_max: usize,
    ) -> Result<Self, Fault> {
        let events = Events::new();
        let mut config = config(properties, OWN);
        config.set("message.max.bytes", batch_bytes_max.to_string());
        let producer = Self {
            client: Closing::new(config.create_with_context(events.clone())?),
            events,
            topic: Arc::clone(topic),
        };
        let mut last = Fault::lost();
        for step in connect_steps() {
            let name = Arc::clone(topic);
            let found = ask(&producer.client, move |client| {
                client.client().fetch_metadata(Some(&name), step)?;
                Ok(())
            });
            let Err(fault) = found.await else {
                producer.events.connected();
                return Ok(producer);
            };
            // A thread of the client library reads the events.
            if let Some(reason) = producer.events.failure() {
                return Err(reason);
            }
            if fault.kind != FaultKind::Unreachable {
                return Err(fault);
            }
            last = fault;
        }
        Err(last)
    }

    /// Prepares a message for [`send`](Self::send).
    pub(crate) fn prepare<'a>(&'a self, message: &Outgoing<'a>) -> Prepared<'a> {
        let mut record: FutureRecord<'a, [u8], [u8]> = FutureRecord::to(&self.topic);
        record.key = message.key;
        record.payload = message.body;
        if !message.headers.is_empty() {
            let mut headers = OwnedHeaders::new_with_capacity(message.headers.len());
            for (key, value) in &message.headers {
                let value = Some(*value);
                headers = headers.insert(Header { key, value });
            }
            record.headers = Some(headers);
        }
        Prepared(record)
    }

    /// Puts a record into the queue. If the queue is full, it returns the record: wait for an earlier delivery first.
    pub(crate) fn send<'a>(&self, record: Prepared<'a>) -> Result<Delivery, Refused<'a>> {
        let client = self.client.get().map_err(Refused::Failed)?;
        client
            .send_result(record.0)
            .map(Delivery)
            .map_err(|(error, record)| {
                let fault = Fault::from(error);
                match fault.kind {
                    FaultKind::Full => Refused::Full(Prepared(record)),
                    _ => Refused::Failed(fault),
                }
            })
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.events.is_lost()
    }

    /// Waits until the connection has ended.
    pub(crate) async fn lost(&self) -> Fault {
        self.events.lost().await;
        self.events.failure().unwrap_or_else(Fault::lost)
    }

    /// Drops unsent records before the client library can reconnect and send them.
    pub(crate) fn give_up(&self) {
        self.events.give_up();
        if let Ok(client) = self.client.get() {
            client.purge(PurgeConfig::default().queue().inflight().non_blocking());
        }
    }
}

impl Delivery {
    /// Waits for the acknowledgement, and returns the position at which the broker stored the record.
    pub(crate) async fn place(self) -> Result<Place, Fault> {
        let delivered = self.0.await.map_err(|_| Fault::lost())?;
        let delivery = delivered.map_err(|(error, _)| error)?;
        // The offset is -1 if an earlier attempt stored the record, and the broker no longer knows its offset.
        let offset = u64::try_from(delivery.offset)
            .map_err(|_| Fault::from(RDKafkaErrorCode::DuplicateSequenceNumber))?;
        Ok(Place {
            partition: u32::try_from(delivery.partition).unwrap_or(0),
            offset,
            time_ms: time_ms(delivery.timestamp),
        })
    }
}
