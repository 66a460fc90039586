//! The [`Transport`] trait, which moves frames between two processes, and an in-memory implementation.
//!
//! A transport is registered under a URL scheme. It connects to a URL or listens at one; both produce [`Channel`]s,
//! which carry frames: opaque byte strings of limited size. A channel declares its guarantees in its
//! `ChannelProperties`, and `dhlrs-link` adds any guarantees that are missing.
//!
//! ```
//! use bytes::Bytes;
//! use dhlrs_transport::{Listener, MemoryBus, Received, Transport, TransportError};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), TransportError> {
//! let bus = MemoryBus::new();
//! let (alice, bob) = (bus.endpoint("alice")?, bus.endpoint("bob")?);
//!
//! let listener = bob.listen(&"memory://bob".parse()?).await?;
//! let near = alice.connect(listener.url()).await?;
//! let far = listener.accept().await?;
//!
//! let receipt = near.send(Bytes::from_static(b"hello")).await?;
//! assert_eq!(far.recv().await?, Received::Frame(Bytes::from_static(b"hello")));
//! receipt.await?;
//!
//! bus.link("alice", "bob").cut();
//! assert!(near.send(Bytes::new()).await.is_err());
//! # Ok(())
//! # }
//! ```
//!
//! A new transport needs little code. [`StreamChannel`] turns any byte stream into a channel. [`connect_over`] and
//! [`listen_over`] build channels and listeners on any broker that implements [`PubSub`].
//!
//! A broker also provides [`Topic`]s: logs of records that any program can read and write. [`MemoryBroker`] is an
//! in-memory broker with fault injection, for tests.
//!
//! Transports do not reconnect: each [`Transport::connect`] is one attempt. The caller (`dhlrs-node`) retries
//! indefinitely, with delays from a [`Backoff`].

mod advance;
mod backoff;
mod channel;
mod credentials;
mod error;
#[cfg(feature = "memory")]
mod memory;
mod messages;
#[cfg(feature = "pubsub")]
mod pubsub;
mod queue;
mod radio;
mod receipt;
mod registry;
mod servers;
mod stream;
mod topic;
mod transport;
mod url;

#[doc(hidden)]
pub use advance::Advance;
pub use backoff::{Backoff, RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN};
pub use channel::{Channel, Received};
pub use credentials::{Credentials, ServerCredentials};
pub use dhlrs_link::Medium;
pub use error::{TransportError, TransportErrorKind};
#[cfg(feature = "memory")]
pub use memory::{
    MEMORY_BACKLOG_MAX, MEMORY_TOPIC_RECORDS_MAX, MemoryBroker, MemoryBus, MemoryChannel,
    MemoryEndpoint, MemoryLink, MemoryOptions, MemoryPubSub,
};
#[doc(hidden)]
pub use messages::{
    Arrival, BrokerSession, FilterAnswer, FilterRequest, IncomingMessage, MessageBroker,
    MessagePurpose, MessageReceiver, MessageSender, OutgoingMessage, PublishOutcome,
    SubscribeOptions,
};
#[cfg(feature = "pubsub")]
pub use pubsub::{DATAGRAM_BYTES_MAX, Mailbox, PubSub, connect_over, listen_over};
pub use queue::{
    Delivery, FrameReceiver, FrameSender, QUEUE_BYTES_MAX, QUEUE_FRAMES_MAX, QueueLimits, Queued,
    frame_queue,
};
#[doc(hidden)]
pub use radio::{Airtime, Announce, RadioTransport};
pub use receipt::Receipt;
pub use registry::Registry;
pub use servers::KnownServers;
pub use stream::StreamChannel;
pub use topic::{
    HEADER_BYTES_MAX, HEADERS_MAX, KEY_BYTES_MAX, Keeps, Look, POSITION_PARTITIONS_MAX, Place,
    Position, ReadFrom, Reading, Record, Records, Topic, check_use,
};
pub use transport::{Listener, Transport};
pub use url::{TransportUrl, URL_BYTES_MAX};
