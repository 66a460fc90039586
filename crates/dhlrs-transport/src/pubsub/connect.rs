//! The connecting side of a channel.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tracing::warn;

use super::address::Address;
use super::datagram::{Datagram, Id};
use super::pump::{self, Route, Stream};
use super::{Mailbox, PubSub};
use crate::{Channel, TransportError, TransportErrorKind};

/// Maximum time in ms for which `connect` waits for the listener.
const CONNECT_MS_MAX: u64 = 5_000;

/// Time in ms after which `Open` is retried.
const OPEN_AGAIN_MS: u64 = 500;

/// Maximum time in ms that the broker may take for the first `Open`.
const PUBLISH_MS_MAX: u64 = 10_000;

pub(super) async fn connect(
    broker: &dyn PubSub,
    address: &Address,
) -> Result<Box<dyn Channel>, TransportError> {
    let url = &address.url;
    let Some((route, answer)) = knock(broker, address, CONNECT_MS_MAX).await? else {
        let detail = format!(
            "{url}: the broker answers, but no node listens under this name: start one with `--listen {url}`, or \
             correct the realm and the name"
        );
        return Err(TransportError::new(TransportErrorKind::Unavailable, detail));
    };
    let stream = Arc::new(Stream::default());
    stream.receive(answer);
    let (mailbox, id) = (Arc::clone(&route.mailbox), route.id);
    let (channel, pump) = pump::channel(Arc::clone(&stream), route, url.to_string());
    let receive = async move {
        let error = loop {
            match next(&*mailbox, id).await {
                Ok(datagram) => stream.receive(datagram),
                Err(error) => break error,
            }
        };
        warn!(%error, "the connection to the broker has ended");
        stream.lose();
        pending().await
    };
    // The pump task stops soon after its channel closes.
    tokio::spawn(async move {
        tokio::select! {
            () = receive => {}
            () = pump => {}
        }
    });
    Ok(Box::new(channel))
}

/// Opens a new mailbox, and sends `Open` from that mailbox until the listener answers. Returns `None` if no answer
/// arrives within `wait_ms`.
///
/// The answer is `Opened`, or a later datagram of the channel that has overtaken `Opened`.
pub(super) async fn knock(
    broker: &dyn PubSub,
    address: &Address,
    wait_ms: u64,
) -> Result<Option<(Route, Datagram)>, TransportError> {
    let id = Id::random()?;
    let mailbox = broker.open(&address.url, &address.connector(id)).await?;
    let route = Route {
        mailbox: mailbox.into(),
        address: address.listener.clone(),
        id,
    };
    // The first publish has its own timeout: a Kafka client is slow to send its first record, and that delay must not
    // count against the listener.
    in_time(address, route.publish(&Datagram::Open)).await?;
    let answer = async {
        tokio::select! {
            answer = next(&*route.mailbox, id) => answer,
            Err(error) = repeat_open(&route) => Err(error),
        }
    };
    match timeout(Duration::from_millis(wait_ms), answer).await {
        Ok(answer) => Ok(Some((route, answer?))),
        Err(_) => Ok(None),
    }
}

/// Applies a timeout to a mailbox's first publish.
pub(super) async fn in_time(
    address: &Address,
    publish: impl Future<Output = Result<(), TransportError>>,
) -> Result<(), TransportError> {
    let limit = Duration::from_millis(PUBLISH_MS_MAX);
    timeout(limit, publish).await.unwrap_or_else(|_| {
        let url = &address.url;
        let detail = format!("{url}: no answer from the broker within {PUBLISH_MS_MAX} ms");
        Err(TransportError::new(TransportErrorKind::Unavailable, detail))
    })
}

async fn repeat_open(route: &Route) -> Result<Infallible, TransportError> {
    loop {
        sleep(Duration::from_millis(OPEN_AGAIN_MS)).await;
        route.publish(&Datagram::Open).await?;
    }
}

/// Returns the next datagram of this channel.
async fn next(mailbox: &dyn Mailbox, id: Id) -> Result<Datagram, TransportError> {
    loop {
        match Datagram::decode(mailbox.recv().await?) {
            Some((its, datagram)) if its == id => return Ok(datagram),
            _ => {}
        }
    }
}
