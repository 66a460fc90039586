//! Implements a mailbox as one record key in the realm's topic.

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_transport::{
    DATAGRAM_BYTES_MAX, Keeps, Mailbox, ReadFrom, Reading, Record, Records, Topic, TransportError,
    TransportErrorKind, TransportUrl,
};
use tokio::sync::Mutex;

use crate::login::Options;
use crate::topic::KafkaTopic;

pub(crate) struct KafkaMailbox {
    topic: KafkaTopic,
    key: String,
    records: Mutex<Box<dyn Records>>,
}

impl KafkaMailbox {
    pub(crate) async fn open(
        url: &TransportUrl,
        address: &str,
        options: &Options,
    ) -> Result<Self, TransportError> {
        // The topic name is `dhlrs.REALM`.
        let name: Vec<&str> = address.split('.').take(2).collect();
        let url = url.with_topic(&name.join("."))?;
        let topic = KafkaTopic::open(&url, Keeps::Links, options).await?;
        let body_bytes_max = topic.body_bytes_max();
        if body_bytes_max < DATAGRAM_BYTES_MAX {
            let detail = format!(
                "{url}: the topic accepts records of at most {body_bytes_max} bytes, but links need \
                 {DATAGRAM_BYTES_MAX}: raise its `max.message.bytes`"
            );
            return Err(TransportError::new(TransportErrorKind::Unsupported, detail));
        }
        let records = topic.read(ReadFrom::After(topic.newest().await?)).await?;
        Ok(Self {
            topic,
            key: address.to_owned(),
            records: Mutex::new(records),
        })
    }
}

#[async_trait]
impl Mailbox for KafkaMailbox {
    async fn publish(&self, address: &str, datagram: Bytes) -> Result<(), TransportError> {
        let record = Record {
            key: Some(address.to_owned()),
            headers: Vec::new(),
            body: Some(datagram),
        };
        self.topic.append(vec![record], None).await.map(drop)
    }

    async fn recv(&self) -> Result<Bytes, TransportError> {
        let mut records = self.records.lock().await;
        loop {
            // Ignore gaps: a channel detects lost data from its own stream offsets.
            if let Reading::Record { record, .. } = records.next().await?
                && record.key.as_ref() == Some(&self.key)
            {
                return Ok(record.body.unwrap_or_default());
            }
        }
    }
}
