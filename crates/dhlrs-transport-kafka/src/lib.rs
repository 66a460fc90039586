//! Links and topics over Kafka: `kafka://HOST[:PORT]/REALM/NAME` links nodes, and `kafka://HOST[:PORT]/TOPIC` is a topic.
//! With TLS, the scheme is `kafka+tls`.
//!
//! ```no_run
//! use bytes::Bytes;
//! use dhlrs_transport::{Keeps, ReadFrom, Reading, Record, Transport, TransportError};
//! use dhlrs_transport_kafka::KafkaTransport;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
//! let kafka = KafkaTransport::new();
//! let topic = kafka.topic(&"kafka://127.0.0.1/orders".parse()?, Keeps::Publication).await?;
//! let record = Record {
//!     key: Some("orders.o1.status".to_owned()),
//!     headers: Vec::new(),
//!     body: Some(Bytes::from_static(b"\"paid\"")),
//! };
//! topic.append(vec![record.clone()], None).await?;
//!
//! let mut records = topic.read(ReadFrom::Start).await?;
//! assert!(matches!(records.next().await?, Reading::Record { record: found, .. } if found == record));
//! # Ok(())
//! # }
//! ```
//!
//! The order is by key: a key is in the partition where the Java client puts it. `last` is not
//! checked. A compacted topic takes no record without a key. If an append to several partitions fails,
//! any of its records may be there; in one partition it is the first ones.
//!
//! Links share the topic `dhlrs.REALM`. Each end of a link reads all of it, so Kafka suits few nodes.
//!
//! The client is librdkafka, which is compiled with this crate.
//! The feature `tls` adds TLS and passwords by SCRAM, `kerberos` adds
//! Kerberos.
//!
//! With `tls`, the transport initializes OpenSSL so that it frees nothing at the exit of the process:
//! threads of librdkafka may still use it then. This works only if nothing has used OpenSSL before. A
//! program that does calls `openssl_sys::init()` first; the crate `openssl` does so by itself.

mod append;
mod builder;
mod client;
mod error;
mod fit;
mod login;
mod mailbox;
mod message;
mod reader;
mod source;
mod topic;
mod transport;

pub use builder::KafkaBuilder;
pub use transport::KafkaTransport;
