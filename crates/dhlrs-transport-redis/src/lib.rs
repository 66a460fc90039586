//! Links and topics over Redis: `redis://HOST[:PORT]/REALM/NAME` links nodes, and `redis://HOST[:PORT]/TOPIC` is a topic.
//! With TLS, the scheme is `redis+tls`.
//!
//! ```no_run
//! use bytes::Bytes;
//! use dhlrs_transport::{Keeps, ReadFrom, Reading, Record, Transport, TransportError};
//! use dhlrs_transport_redis::RedisTransport;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
//! let redis = RedisTransport::new();
//! let topic = redis.topic(&"redis://127.0.0.1/shop".parse()?, Keeps::Publication).await?;
//! let record = Record {
//!     key: Some("orders.o1.status".to_owned()),
//!     headers: Vec::new(),
//!     body: Some(Bytes::from_static(b"\"paid\"")),
//! };
//! // `XRANGE shop - +` shows it, and so does `HGETALL {shop}:latest`.
//! topic.append(vec![record.clone()], None).await?;
//!
//! let mut records = topic.read(ReadFrom::Start).await?;
//! assert!(matches!(records.next().await?, Reading::Record { record: found, .. } if found == record));
//! # Ok(())
//! # }
//! ```
//!
//! A topic consists of a stream and the hash `{TOPIC}:latest`, which maps each key to its newest body. Records are
//! totally ordered, and an append checks its precondition `last`. Requires Redis 6.2 or later.
//!
//! Links use the pub/sub channels `dhlrs.REALM.*`, and store nothing.

mod append;
mod builder;
mod entry;
mod error;
mod mailbox;
mod reader;
mod retention;
mod server;
mod session;
mod topic;
mod transport;

pub use builder::RedisBuilder;
pub use transport::RedisTransport;
