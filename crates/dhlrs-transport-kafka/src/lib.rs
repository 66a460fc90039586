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
//! Records are ordered per key, and keys are partitioned as by the Java client. An append does not check its
//! precondition `last`. A compacted topic rejects records without a key. If an append to several partitions fails, any
//! of its records may have been stored; within each partition, the stored records are a prefix.
//!
//! Links share the topic `dhlrs.REALM`. Each end of a link reads the whole topic, so Kafka suits only a small number of
//! nodes.
//!
//! The client is librdkafka, which is compiled with this crate. The feature `tls` adds TLS and SCRAM authentication,
//! and `kerberos` adds Kerberos.
//!
//! With `tls`, the transport initialises OpenSSL without its clean-up at process exit, because librdkafka threads may
//! still be using it then. This works only if OpenSSL has not been used yet. If your program uses OpenSSL earlier, call
//! `openssl_sys::init()` first; the `openssl` crate does this automatically.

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
