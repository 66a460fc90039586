//! Topics on NATS JetStream: `nats://HOST[:PORT]/TOPIC` and, over TLS, `nats+tls://`.
//!
//! ```no_run
//! use bytes::Bytes;
//! use dhlrs_transport::{Keeps, ReadFrom, Reading, Record, Transport, TransportError};
//! use dhlrs_transport_nats::NatsTransport;
//!
//! # async fn example() -> Result<(), TransportError> {
//! let nats = NatsTransport::new();
//! let topic = nats.topic(&"nats://127.0.0.1/shop".parse()?, Keeps::Publication).await?;
//! let record = Record {
//!     key: Some("orders.o1.status".to_owned()),
//!     headers: Vec::new(),
//!     body: Some(Bytes::from_static(b"\"paid\"")),
//! };
//! // `nats sub 'shop.>'` shows it as shop.orders.o1.status.
//! topic.append(vec![record.clone()], None).await?;
//!
//! let mut records = topic.read(ReadFrom::Start).await?;
//! assert!(matches!(records.next().await?, Reading::Record { record: found, .. } if found == record));
//! # Ok(())
//! # }
//! ```
//!
//! A topic is a JetStream stream, kept in files, with the subjects `TOPIC.>`. `$KV.NAME` is the
//! key-value bucket NAME. The order is total, and `last` is checked.
//!
//! The transport carries topics only: it does not connect two nodes.

mod append;
mod builder;
mod error;
mod login;
mod message;
mod opened;
mod reader;
mod session;
mod stored;
mod stream;
mod subject;
mod topic;
mod transport;

pub use builder::NatsBuilder;
pub use transport::NatsTransport;
