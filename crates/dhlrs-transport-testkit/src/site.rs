//! A topic and the faults of its broker.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_transport::{
    Keeps, Position, ReadFrom, Reading, Record, Records, Topic, Transport, TransportUrl,
};

/// A topic that does not exist yet, for use by one test case.
#[derive(Clone)]
pub struct TopicSite {
    /// The transport that opens the topic.
    pub transport: Arc<dyn Transport>,
    /// The URL of a topic that only this case uses.
    pub url: TransportUrl,
    /// Whether `append` checks `last`.
    pub checks_last: bool,
    /// Fault injection for the broker. If `None`, the cases that stop the broker are skipped.
    pub faults: Option<Arc<dyn BrokerFaults>>,
}

/// Fault injection for a broker. Each call returns when it has taken effect; a started broker accepts connections.
#[async_trait]
pub trait BrokerFaults: Send + Sync {
    /// Shuts the broker down gracefully.
    async fn stop(&self);

    /// Kills the broker abruptly, as SIGKILL does.
    async fn kill(&self);

    /// Restarts the broker with its existing data.
    async fn start(&self);

    /// Suspends the broker with all its connections, as SIGSTOP does.
    async fn pause(&self);

    /// Resumes a suspended broker.
    async fn resume(&self);

    /// Takes a copy of the broker's data.
    async fn remember(&self);

    /// Restarts the broker with the data that `remember` saved.
    async fn roll_back(&self);
}

impl TopicSite {
    pub(crate) async fn open(&self, keeps: Keeps) -> Box<dyn Topic> {
        let topic = self.transport.topic(&self.url, keeps).await;
        topic.expect("the topic opens")
    }

    pub(crate) fn faults(&self, case: &str) -> Option<&dyn BrokerFaults> {
        if self.faults.is_none() {
            eprintln!("{case} does not apply: the test cannot stop this broker");
        }
        self.faults.as_deref()
    }
}

/// Builds the record with this number, without a key or headers.
pub(crate) fn numbered(number: u64) -> Record {
    Record {
        body: Some(Bytes::from(number.to_string())),
        ..Record::default()
    }
}

#[track_caller]
pub(crate) fn number(record: &Record) -> u64 {
    let body = record.body.as_ref().expect("a numbered record");
    let text = std::str::from_utf8(body).expect("a numbered record");
    text.parse().expect("a numbered record")
}

pub(crate) async fn append(topic: &dyn Topic, numbers: impl IntoIterator<Item = u64>) -> Position {
    let records = numbers.into_iter().map(numbered).collect();
    topic
        .append(records, None)
        .await
        .expect("an acknowledgement")
}

/// Returns the next record, skipping any `Reading::End`.
pub(crate) async fn next_record(records: &mut dyn Records) -> (Position, Record) {
    loop {
        match records.next().await.expect("a record") {
            Reading::Record { position, record } => return (position, record),
            Reading::End => {}
            other => panic!("a record was due, not {other:?}"),
        }
    }
}

/// Reads all items up to `Reading::End`.
pub(crate) async fn rest(records: &mut dyn Records) -> Vec<Reading> {
    let mut found = Vec::new();
    loop {
        match records.next().await.expect("a record or the end") {
            Reading::End => return found,
            other => found.push(other),
        }
    }
}

pub(crate) async fn all(topic: &dyn Topic, from: ReadFrom) -> Vec<Record> {
    let mut records = topic.read(from).await.expect("records");
    let found = rest(&mut *records).await.into_iter();
    let only = found.map(|reading| match reading {
        Reading::Record { record, .. } => record,
        other => panic!("records were due, not {other:?}"),
    });
    only.collect()
}

pub(crate) async fn all_numbers(topic: &dyn Topic, from: ReadFrom) -> Vec<u64> {
    all(topic, from).await.iter().map(number).collect()
}
