//! A subscription to one pub/sub channel. With RESP3, the same connection also publishes.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use dhlrs_transport::{
    FrameReceiver, Mailbox, QueueLimits, Queued, TransportError, TransportErrorKind, TransportUrl,
    frame_queue,
};
use redis::aio::MultiplexedConnection;
use redis::{ProtocolVersion, PushInfo, PushKind, RedisError, Value};
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::error::{connect_failed, request_failed};
use crate::session::{self, Options, REQUEST_MS_MAX};

/// The limits of the receive queue. The client library has no back-pressure, so excess datagrams are dropped, which
/// closes their channels.
const INBOX: QueueLimits = QueueLimits {
    frames_max: 1 << 16,
    bytes_max: 64 << 20,
};

pub(crate) struct RedisMailbox {
    url: TransportUrl,
    connection: MultiplexedConnection,
    datagrams: Mutex<FrameReceiver>,
}

impl RedisMailbox {
    pub(crate) async fn open(
        url: &TransportUrl,
        channel: &str,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let (inbox, datagrams) = frame_queue(INBOX);
        // Use no timeout: on a slow connection, the response to PUBLISH queues behind incoming datagrams. The link
        // layer detects a dead server.
        let config = session::config(REQUEST_MS_MAX).set_response_timeout(None);
        let config = config.set_push_sender(move |mut push: PushInfo| {
            match (push.kind, push.data.pop()) {
                (PushKind::Message, Some(Value::BulkString(datagram))) => {
                    let _ = inbox.try_send(datagram.into());
                }
                (PushKind::Disconnection, _) => inbox.close(),
                _ => {}
            }
            Ok::<(), Infallible>(())
        });
        // Messages published on a Redis replica reach no other server.
        let server = match url.also().next() {
            Some(_) => crate::server::primary(url, options).await?.0.url,
            None => url.clone(),
        };
        let client = session::client(url, &server, options, ProtocolVersion::RESP3)?;
        let connection = session::connect(&client, config).await;
        let mut connection = connection.map_err(|err| connect_failed(url, err))?;
        let limit = Duration::from_millis(REQUEST_MS_MAX);
        let subscribed = timeout(limit, connection.subscribe(channel)).await;
        let subscribed = subscribed.unwrap_or_else(|late| Err(io::Error::from(late).into()));
        subscribed.map_err(|err| failed(url, err))?;
        Ok(Self {
            url: url.clone(),
            connection,
            datagrams: Mutex::new(datagrams),
        })
    }
}

#[async_trait]
impl Mailbox for RedisMailbox {
    async fn publish(&self, address: &str, datagram: Bytes) -> Result<(), TransportError> {
        let mut command = redis::cmd("PUBLISH");
        command.arg(address).arg(&*datagram);
        let published = command.exec_async(&mut self.connection.clone()).await;
        published.map_err(|err| failed(&self.url, err))
    }

    async fn recv(&self) -> Result<Bytes, TransportError> {
        match self.datagrams.lock().await.recv().await {
            Some(Queued::Frame(datagram, _)) => Ok(datagram),
            _ => {
                let detail = format!("{}: the connection was lost", self.url);
                Err(TransportError::new(TransportErrorKind::Closed, detail))
            }
        }
    }
}

fn failed(url: &TransportUrl, err: RedisError) -> TransportError {
    if !err.is_io_error() {
        return request_failed(url, err);
    }
    let detail = format!("{url}: the connection was lost: {err}");
    TransportError::caused_by(TransportErrorKind::Closed, detail, err)
}
