//! A subscription to one subject, without JetStream.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use async_nats::{Client, Subscriber};
use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_transport::{
    DATAGRAM_BYTES_MAX, Mailbox, TransportError, TransportErrorKind, TransportUrl,
};
use futures_util::StreamExt;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::error::lacks_right;
use crate::session::{Options, Session};

/// Time in ms for which the connection outlives its mailbox.
const LINGER_MS: u64 = 2_000;

pub(crate) struct NatsMailbox {
    url: TransportUrl,
    session: Session,
    client: Client,
    messages: Mutex<Subscriber>,
    /// Whether a datagram has arrived, so that more may follow.
    has_received: AtomicBool,
}

impl NatsMailbox {
    pub(crate) async fn open(
        url: &TransportUrl,
        subject: &str,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let session = Session::connect(url, options).await?;
        let client = session.client();
        let payload_bytes_max = client.server_info().max_payload;
        if payload_bytes_max < DATAGRAM_BYTES_MAX {
            let detail = format!(
                "{url}: the server accepts messages of at most {payload_bytes_max} bytes, but \
                 links need {DATAGRAM_BYTES_MAX}: raise its `max_payload`"
            );
            return Err(TransportError::new(TransportErrorKind::Unsupported, detail));
        }
        // The server handles the commands of one connection in order, so the subscription takes effect before any
        // publication.
        let messages = client.subscribe(subject.to_owned()).await;
        Ok(Self {
            messages: Mutex::new(messages.map_err(|cause| lost(url, cause))?),
            url: url.clone(),
            session,
            client,
            has_received: AtomicBool::new(false),
        })
    }

    /// Runs a client library call, and fails on a missing permission or a lost connection. The call itself reports
    /// neither.
    async fn call<T>(
        &self,
        call: impl Future<Output = Result<T, TransportError>>,
    ) -> Result<T, TransportError> {
        tokio::select! {
            biased;
            outcome = call => outcome,
            () = self.session.refused() => Err(lacks_right(&self.url, &self.session)),
            () = self.session.lost() => Err(lost(&self.url, "the server has disconnected")),
        }
    }
}

#[async_trait]
impl Mailbox for NatsMailbox {
    async fn publish(&self, address: &str, datagram: Bytes) -> Result<(), TransportError> {
        self.call(async {
            let published = self.client.publish(address.to_owned(), datagram).await;
            published.map_err(|cause| lost(&self.url, cause))?;
            let flushed = self.client.flush().await;
            flushed.map_err(|cause| lost(&self.url, cause))
        })
        .await
    }

    async fn recv(&self) -> Result<Bytes, TransportError> {
        self.call(async {
            let message = self.messages.lock().await.next().await;
            let message = message.ok_or_else(|| lost(&self.url, "the subscription has ended"))?;
            self.has_received.store(true, Relaxed);
            Ok(message.payload)
        })
        .await
    }
}

/// Keeps the connection open until the server has had time to read the last datagrams.
///
/// The library's `flush` only writes them to the socket. A message that arrives at a closed socket resets the
/// connection, and the server then discards what it has not read. If the runtime ends sooner, the peer may learn of the
/// end only from its pings.
impl Drop for NatsMailbox {
    fn drop(&mut self) {
        if let (true, Ok(runtime)) = (*self.has_received.get_mut(), Handle::try_current()) {
            let client = self.client.clone();
            runtime.spawn(async move {
                sleep(Duration::from_millis(LINGER_MS)).await;
                drop(client);
            });
        }
    }
}

fn lost(url: &TransportUrl, why: impl Display) -> TransportError {
    let detail = format!("{url}: the connection was lost: {why}");
    TransportError::new(TransportErrorKind::Closed, detail)
}
