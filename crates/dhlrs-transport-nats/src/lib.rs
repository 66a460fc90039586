//! Links and topics over NATS: `nats://HOST[:PORT]/REALM/NAME` links nodes, and `nats://HOST[:PORT]/TOPIC` is a topic.
//! With TLS, the scheme is `nats+tls`.
//!
//! ```no_run
//! use bytes::Bytes;
//! use dhlrs_transport::{Keeps, ReadFrom, Reading, Record, Transport, TransportError};
//! use dhlrs_transport_nats::NatsTransport;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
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
//! A topic is a file-backed JetStream stream with the subjects `TOPIC.>`. `$KV.NAME` is the key-value bucket NAME.
//! Records are totally ordered, and an append checks its precondition `last`.
//!
//! Links use the subjects `dhlrs.REALM.>`, and need no JetStream.

mod append;
mod builder;
mod error;
mod login;
mod mailbox;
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
