//! Brokers that deliver messages to subscriptions, and keep no log. MQTT is one.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{TransportError, TransportUrl};

/// The interface of such a broker. Only the server of a URL counts.
#[doc(hidden)]
#[async_trait]
pub trait MessageBroker: Send + Sync {
    /// Makes one attempt to open the session of `client`. The broker keeps the session while the client is away.
    async fn open(&self, url: &TransportUrl, client: &str)
    -> Result<BrokerSession, TransportError>;
}

/// One connection of a session. After an error, the broker delivers the unacknowledged messages to the next one.
#[doc(hidden)]
pub struct BrokerSession {
    /// Dropping the receiver closes the connection.
    pub receiver: Box<dyn MessageReceiver>,
    pub sender: Arc<dyn MessageSender>,
    /// Whether the broker still had the session.
    pub is_resumed: bool,
    /// Whether the broker tells which subscriptions a message matches.
    pub has_identifiers: bool,
    /// The time for which the broker keeps the session of an absent client.
    pub expiry: Duration,
}

#[doc(hidden)]
#[async_trait]
pub trait MessageReceiver: Send + Sync {
    /// Waits for arrivals, and returns them in order. Dropping the future loses none.
    async fn receive(&mut self) -> Result<Vec<Arrival>, TransportError>;

    /// Acknowledges a message. The caller keeps the order of arrival.
    async fn acknowledge(&mut self, id: u16) -> Result<(), TransportError>;

    /// Sends a request. Its answer is an [`Arrival::Answer`].
    async fn request(&mut self, request: FilterRequest<'_>) -> Result<(), TransportError>;

    /// Closes the connection, and lets the broker forget the session.
    async fn end_session(&mut self) -> Result<(), TransportError>;
}

#[doc(hidden)]
#[async_trait]
pub trait MessageSender: Debug + Send + Sync {
    /// Publishes messages in order, and waits until the broker has answered each.
    ///
    /// An error of the kind `BadRecord` means that the broker has closed the connection because of one of them.
    async fn publish(
        &self,
        messages: Vec<OutgoingMessage>,
    ) -> Result<Vec<PublishOutcome>, TransportError>;
}

#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum FilterRequest<'a> {
    Subscribe(&'a [String], SubscribeOptions),
    Unsubscribe(&'a [String]),
}

#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct SubscribeOptions {
    /// The identifier that each message of the subscription carries.
    pub id: Option<usize>,
    /// Whether messages may have QoS 1.
    pub is_reliable: bool,
    /// Whether the broker sends its retained messages now.
    pub replays: bool,
    /// Whether a new message shows that the broker retains it.
    pub shows_retention: bool,
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum Arrival {
    Message(IncomingMessage),
    /// Each request gets one answer, in the order of the requests.
    Answer(FilterAnswer),
}

#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FilterAnswer {
    /// The QoS of the first filter. It is 0 for an unsubscription.
    Granted(u8),
    /// The broker has refused a filter, or has had no subscription to end. The text is the cause.
    Refused(String),
    /// The broker has answered a later request instead. Mosquitto drops any packet while its queue is full.
    Lost,
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct IncomingMessage {
    pub topic: String,
    pub payload: Bytes,
    /// The id to acknowledge. `None`: the broker delivers the message at most once.
    pub id: Option<u16>,
    /// Whether the broker has sent the message before.
    pub is_repeated: bool,
    /// The flag RETAIN.
    pub is_retained: bool,
    /// The [identifiers](SubscribeOptions::id) of the subscriptions that deliver this copy of the message.
    pub subscriptions: Vec<usize>,
    /// The [`source`](OutgoingMessage::source), if a node has published the message.
    pub source: Option<String>,
}

/// A message that is delivered at least once.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct OutgoingMessage {
    pub topic: String,
    pub payload: Bytes,
    /// The name of the sender.
    pub source: String,
    pub purpose: MessagePurpose,
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum MessagePurpose {
    /// A message for the present subscribers.
    Command {
        /// The idempotency key.
        key: String,
        /// The time for which the broker keeps the message in the session of an absent subscriber.
        expiry: Duration,
    },
    /// A message that the broker retains.
    State,
}

#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PublishOutcome {
    Accepted,
    /// The broker has accepted the message, but no subscription matches it.
    Unreceived,
    /// The broker takes no message now. The text is the cause.
    Declined(String),
    /// A retry cannot help. The text is the cause.
    Refused(String),
}
