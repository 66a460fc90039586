//! Channels and listeners over a broker. The broker only needs to support publishing and subscribing to an address.

mod address;
mod connect;
mod datagram;
mod flow;
mod listener;
mod pump;

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{Channel, Listener, TransportError, TransportUrl};
use address::Address;

/// Maximum size in bytes of a datagram that a [`Mailbox`] has to carry.
pub const DATAGRAM_BYTES_MAX: usize = datagram::HEAD_BYTES + datagram::DATA_BYTES_MAX;

/// A broker that passes datagrams to the subscribers of an address.
///
/// An address is `dhlrs.REALM.NAME` or `dhlrs.REALM.NAME.ID`. Each part may contain only `A-Z a-z 0-9 _ -`.
#[async_trait]
pub trait PubSub: Send + Sync {
    /// Makes one connection to the broker of `url`, with an implementation-defined timeout, and subscribes to
    /// `address`. The subscription takes effect before anything that the mailbox publishes.
    ///
    /// # Errors
    ///
    /// The same errors as [`Transport::connect`](crate::Transport::connect).
    async fn open(
        &self,
        url: &TransportUrl,
        address: &str,
    ) -> Result<Box<dyn Mailbox>, TransportError>;
}

/// One connection to a broker, subscribed to one address. It never reconnects, and any error ends it.
///
/// Both methods may be called at the same time from several tasks. The broker may lose datagrams. It must preserve the
/// order of the datagrams that one task publishes to one address.
#[async_trait]
pub trait Mailbox: Send + Sync {
    /// Publishes a datagram, and returns when dropping the mailbox would no longer lose the datagram. It is not an
    /// error if the address has no subscriber.
    ///
    /// # Errors
    ///
    /// `Closed` or `Unavailable` if the connection is lost, `Denied` if the account lacks a permission.
    async fn publish(&self, address: &str, datagram: Bytes) -> Result<(), TransportError>;

    /// Waits for the next datagram. Dropping the future loses no datagram.
    ///
    /// # Errors
    ///
    /// The same errors as [`publish`](Self::publish).
    async fn recv(&self) -> Result<Bytes, TransportError>;
}

/// Opens a channel to the listener at `SCHEME://HOST[:PORT]/REALM/NAME`. The channel ends at the first lost datagram.
///
/// # Errors
///
/// `BadUrl`, `Unavailable` if no listener answers within 5 s, or the error of the broker.
pub async fn connect_over(
    broker: &dyn PubSub,
    url: &TransportUrl,
) -> Result<Box<dyn Channel>, TransportError> {
    connect::connect(broker, &Address::of(url)?).await
}

/// Listens at `SCHEME://HOST[:PORT]/REALM/NAME`. First probes for 1 s to check that no other listener uses the address.
///
/// While the broker cannot be reached, at the start or later, the listener logs a warning and tries again.
///
/// # Errors
///
/// `BadUrl`, `AddressInUse`, or an error of the broker that an operator must fix.
pub async fn listen_over(
    broker: Arc<dyn PubSub>,
    url: &TransportUrl,
) -> Result<Box<dyn Listener>, TransportError> {
    listener::listen(broker, Address::of(url)?).await
}
