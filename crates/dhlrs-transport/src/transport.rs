//! What a transport has to do.

use async_trait::async_trait;

use crate::{
    Channel, Keeps, RadioTransport, Topic, TransportError, TransportErrorKind, TransportUrl,
};

/// A way to reach other processes, registered under one or more URL schemes.
///
/// Options such as certificates are given to the implementation when it is built. Implementations
/// are judged by the suite in `dhlrs-transport-testkit`.
#[async_trait]
pub trait Transport: Send + Sync {
    /// Makes one attempt to open a channel to `url`, within a time limit of the transport's own. To stay connected, call it
    /// again after the delay of a [`Backoff`](crate::Backoff). Dropping the future ends the attempt.
    ///
    /// # Errors
    ///
    /// `Unavailable` if the peer does not answer or cannot be reached. `Denied`, `WrongProtocol`, `BadUrl` or `BadOptions`
    /// if a person has to change something.
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError>;

    /// Begins to listen at `url`.
    ///
    /// # Errors
    ///
    /// `AddressInUse`, `Denied`, `BadUrl` or `BadOptions`.
    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError>;

    /// Makes one attempt to open the topic at `url`, within a time limit of the transport's own. A missing topic is created
    /// with the retention of `keeps`; an existing one stays as it is.
    ///
    /// # Errors
    ///
    /// `Unsupported` if the transport has no topics, or the broker cannot keep any; `Unavailable`,
    /// `Denied`, `WrongProtocol`, `BadUrl` or `BadOptions` as [`connect`](Self::connect); `Closed` if
    /// the connection was lost at once.
    async fn topic(
        &self,
        url: &TransportUrl,
        keeps: Keeps,
    ) -> Result<Box<dyn Topic>, TransportError> {
        let _ = keeps;
        Err(TransportError::new(
            TransportErrorKind::Unsupported,
            format!("{url}: this transport has no topics; those of a broker have"),
        ))
    }

    /// `None`: the transport is no radio.
    #[doc(hidden)]
    fn radio(&self) -> Option<&dyn RadioTransport> {
        None
    }
}

/// A place where peers connect. Dropping it stops listening; channels it gave live on.
#[async_trait]
pub trait Listener: Send + Sync {
    /// The URL of the listener, with its actual port. A peer passes it to `connect`.
    fn url(&self) -> &TransportUrl;

    /// Whether only this process or this machine can connect.
    fn is_local(&self) -> bool;

    /// Waits until the listener's state differs from `is_listening`. A listener at a broker does not listen while it has no
    /// connection there. Any other one listens for as long as it lives.
    async fn changed(&self, is_listening: bool) {
        if is_listening {
            std::future::pending().await
        }
    }

    /// Waits for the next channel. Dropping the future loses none. One caller is served at a time.
    ///
    /// # Errors
    ///
    /// `Closed` means that the listener has ended. Any other error is one attempt that failed on
    /// its way in, for logs and counts; the listener goes on.
    async fn accept(&self) -> Result<Box<dyn Channel>, TransportError>;
}
