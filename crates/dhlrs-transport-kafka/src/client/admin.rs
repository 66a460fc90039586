//! Creating topics, reading their settings, deleting records.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, ResourceSpecifier, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::config::RDKafkaLogLevel;
use rdkafka::error::{KafkaResult, RDKafkaErrorCode};
use rdkafka::{Offset, TopicPartitionList};

use super::{Closing, Fault, FaultKind, Properties, REQUEST_MS_MAX, config};

/// A connection for the few calls that are neither reading nor appending.
pub(crate) struct Admin(Arc<Closing<AdminClient<DefaultClientContext>>>);

impl Admin {
    pub(crate) fn new(properties: &Properties) -> Result<Self, Fault> {
        let mut config = config(properties, &[]);
        // The events of this client are never polled.
        config.set_log_level(RDKafkaLogLevel::Emerg);
        Ok(Self(Closing::new(config.create()?)))
    }

    /// Creates a topic with one partition.
    pub(crate) async fn create(
        &self,
        topic: &str,
        copies: usize,
        settings: &[(&str, &str)],
    ) -> Result<(), Fault> {
        let copies = TopicReplication::Fixed(i32::try_from(copies).unwrap_or(1));
        let mut new = NewTopic::new(topic, 1, copies);
        for (name, value) in settings {
            new = new.set(name, value);
        }
        let created = within(self.0.get()?.create_topics([&new], &options())).await?;
        match created.into_iter().next() {
            Some(Err((_, code))) => Err(code.into()),
            _ => Ok(()),
        }
    }

    /// Returns the settings of a topic, keyed by name.
    pub(crate) async fn settings(&self, topic: &str) -> Result<BTreeMap<String, String>, Fault> {
        let topic = ResourceSpecifier::Topic(topic);
        let found = within(self.0.get()?.describe_configs([&topic], &options())).await?;
        let entries = match found.into_iter().next() {
            Some(Ok(resource)) => resource.entries,
            Some(Err(code)) => return Err(code.into()),
            None => Vec::new(),
        };
        let entries = entries.into_iter();
        Ok(entries
            .filter_map(|entry| Some((entry.name, entry.value?)))
            .collect())
    }

    /// Deletes the records before the given offset in each listed partition.
    pub(crate) async fn delete(&self, topic: &str, before: &[(u32, u64)]) -> Result<(), Fault> {
        let mut list = TopicPartitionList::new();
        for (partition, offset) in before {
            let out_of_range = |_| Fault::from(RDKafkaErrorCode::OffsetOutOfRange);
            let partition = i32::try_from(*partition).map_err(out_of_range)?;
            let offset = Offset::Offset(i64::try_from(*offset).map_err(out_of_range)?);
            list.add_partition_offset(topic, partition, offset)?;
        }
        let deleted = within(self.0.get()?.delete_records(&list, &options())).await?;
        for element in deleted.elements() {
            element.error()?;
        }
        Ok(())
    }
}

fn options() -> AdminOptions {
    let limit = Some(Duration::from_millis(REQUEST_MS_MAX));
    AdminOptions::new()
        .request_timeout(limit)
        .operation_timeout(limit)
}

async fn within<T>(answer: impl Future<Output = KafkaResult<T>>) -> Result<T, Fault> {
    // This timeout is a fallback: the library's own timeout fires first, unless the library has lost the request.
    let limit = Duration::from_millis(2 * REQUEST_MS_MAX);
    match tokio::time::timeout(limit, answer).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(Fault::new(
            FaultKind::Unreachable,
            "no answer from the broker",
        )),
    }
}
