//! A subscription to one subject, without JetStream.

use std::fmt::Display;

use async_nats::{Client, Subscriber};
use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_transport::{
    DATAGRAM_BYTES_MAX, Mailbox, TransportError, TransportErrorKind, TransportUrl,
};
use futures_util::StreamExt;
use tokio::sync::Mutex;

use crate::error::lacks_right;
use crate::session::{Options, Session};

pub(crate) struct NatsMailbox {
    url: TransportUrl,
    session: Session,
    client: Client,
    messages: Mutex<Subscriber>,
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
            Ok(message.payload)
        })
        .await
    }
}

fn lost(url: &TransportUrl, why: impl Display) -> TransportError {
    let detail = format!("{url}: the connection was lost: {why}");
    TransportError::new(TransportErrorKind::Closed, detail)
}
