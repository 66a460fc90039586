//! A topic and the faults of its broker.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_transport::{
    Keeps, Position, ReadFrom, Reading, Record, Records, Topic, Transport, TransportUrl,
};

/// A topic that does not exist yet, in the hands of one case.
#[derive(Clone)]
pub struct TopicSite {
    /// Opens the topic.
    pub transport: Arc<dyn Transport>,
    /// The topic of this case alone.
    pub url: TransportUrl,
    /// Whether `append` checks `last`.
    pub checks_last: bool,
    /// `None`: the test cannot stop the broker, and the cases that do so do not apply.
    pub faults: Option<Arc<dyn BrokerFaults>>,
}

/// What a case does to a broker. Each call returns when it is done; a started broker takes
/// connections.
#[async_trait]
pub trait BrokerFaults: Send + Sync {
    /// Lets the broker shut down.
    async fn stop(&self);

    /// Ends the broker without a warning, as SIGKILL does.
    async fn kill(&self);

    /// Starts the broker with the data that it left.
    async fn start(&self);

    /// Suspends the broker with all its connections, as SIGSTOP does.
    async fn pause(&self);

    /// Lets a suspended broker go on.
    async fn resume(&self);

    /// Takes a copy of the broker's data.
    async fn remember(&self);

    /// Restarts the broker with the data of that copy.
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

/// Record `number` without key and headers.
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

/// The next record, past any end.
pub(crate) async fn next_record(records: &mut dyn Records) -> (Position, Record) {
    loop {
        match records.next().await.expect("a record") {
            Reading::Record { position, record } => return (position, record),
            Reading::End => {}
            other => panic!("a record was due, not {other:?}"),
        }
    }
}

/// Everything up to the end.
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
