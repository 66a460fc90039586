//! The listening side. All channels of a listener share one mailbox, which is reopened if it closes.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{debug, info, warn};

use super::address::Address;
use super::connect::{in_time, knock};
use super::datagram::{Datagram, Id};
use super::pump::{self, Route, Stream};
use super::{Mailbox, PubSub};
use crate::{Backoff, Channel, Listener, TransportError, TransportErrorKind, TransportUrl};

/// Maximum number of channels of one listener.
const CHANNELS_MAX: usize = 1_024;

/// Maximum number of channels that wait to be accepted. Further peers retry their `Open`.
const BACKLOG_MAX: usize = 64;

/// Maximum number of answers that wait to be published. Further answers are dropped, as a broker may drop them.
const ANSWERS_MAX: usize = 256;

/// How long a new listener probes for an existing listener with the same name, in ms.
const PROBE_MS: u64 = 1_000;

/// Time in ms between two empty datagrams that a listener sends to itself.
const HEARTBEAT_MS: u64 = 10_000;

/// Time in ms without any datagram after which the mailbox is replaced.
const SILENCE_MS_MAX: u64 = 30_000;

pub(super) async fn listen(
    broker: Arc<dyn PubSub>,
    address: Address,
) -> Result<Box<dyn Listener>, TransportError> {
    let first = match claim(&*broker, &address).await {
        Err(error) if !error.kind().is_transient() => return Err(error),
        first => first,
    };
    let url = address.url.clone();
    let backoff = Backoff::new(Id::random()?.0 as u64);
    let (accepted, incoming) = mpsc::channel(BACKLOG_MAX);
    let (state, is_listening) = watch::channel(first.is_ok());
    // The task stops once the listener and all its channels are closed.
    tokio::spawn(keep(broker, address, first, backoff, accepted, state));
    Ok(Box::new(MailboxListener {
        url,
        incoming: Mutex::new(incoming),
        is_listening,
    }))
}

struct MailboxListener {
    url: TransportUrl,
    incoming: Mutex<mpsc::Receiver<Box<dyn Channel>>>,
    is_listening: watch::Receiver<bool>,
}

#[async_trait]
impl Listener for MailboxListener {
    fn url(&self) -> &TransportUrl {
        &self.url
    }

    fn is_local(&self) -> bool {
        false
    }

    async fn changed(&self, is_listening: bool) {
        let mut state = self.is_listening.clone();
        if state.wait_for(|now| *now != is_listening).await.is_err() {
            std::future::pending().await
        }
    }

    async fn accept(&self) -> Result<Box<dyn Channel>, TransportError> {
        self.incoming.lock().await.recv().await.ok_or_else(|| {
            let detail = format!("{}: the listener has stopped", self.url);
            TransportError::new(TransportErrorKind::Closed, detail)
        })
    }
}

/// Opens the listener's mailbox, unless another listener answers at its address.
async fn claim(broker: &dyn PubSub, address: &Address) -> Result<Arc<dyn Mailbox>, TransportError> {
    let url = &address.url;
    if let Some((route, _)) = knock(broker, address, PROBE_MS).await? {
        // If this `Reset` is lost, the other listener's link layer eventually closes the probe channel.
        let _ = in_time(address, route.publish(&Datagram::Reset)).await;
        return Err(taken(url));
    }
    let mailbox = broker.open(url, &address.listener).await?;
    // Send a datagram to this mailbox's own address. Receiving it confirms the subscription and the permissions, which
    // NATS reports in no other way. If a peer's `Open` arrives first and is consumed, the peer retries.
    in_time(address, mailbox.publish(&address.listener, Bytes::new())).await?;
    let heard = async { mailbox.recv().await.map(drop) };
    in_time(address, heard).await?;
    Ok(mailbox.into())
}

fn taken(url: &TransportUrl) -> TransportError {
    let detail = format!(
        "{url}: another node listens under this name; stop that node, or choose another NAME in /REALM/NAME"
    );
    TransportError::new(TransportErrorKind::AddressInUse, detail)
}

/// Serves the listener's mailbox, and opens a new mailbox whenever the current mailbox fails.
async fn keep(
    broker: Arc<dyn PubSub>,
    address: Address,
    mut claimed: Result<Arc<dyn Mailbox>, TransportError>,
    mut backoff: Backoff,
    accepted: mpsc::Sender<Box<dyn Channel>>,
    is_listening: watch::Sender<bool>,
) {
    let url = &address.url;
    loop {
        let error = match claimed {
            Ok(mailbox) => {
                if backoff.failures() > 0 {
                    info!("listening at {url} again");
                }
                backoff.reset();
                is_listening.send_replace(true);
                match Switch::serve(mailbox, &address, &accepted).await {
                    Ok(()) => return,
                    Err(error) => error,
                }
            }
            Err(error) => error,
        };
        is_listening.send_replace(false);
        if backoff.failures() == 0 || !error.kind().is_transient() {
            warn!(%error, "not listening at {url}; trying again");
        } else {
            debug!(%error, "not listening at {url}; trying again");
        }
        let pause = backoff.after(error.kind());
        claimed = tokio::select! {
            () = accepted.closed() => return,
            claimed = async { sleep(pause).await; claim(&*broker, &address).await } => claimed,
        };
    }
}

/// Passes the datagrams of one mailbox to its channels.
struct Switch<'a> {
    mailbox: Arc<dyn Mailbox>,
    address: &'a Address,
    accepted: &'a mpsc::Sender<Box<dyn Channel>>,
    /// The queue of answers to publish, so that a slow publish does not block the channels.
    answers: mpsc::Sender<(Id, Datagram)>,
    streams: BTreeMap<Id, Arc<Stream>>,
    pumps: JoinSet<Id>,
}

impl<'a> Switch<'a> {
    /// Returns `Ok` when the listener is dropped and its last channel has ended.
    async fn serve(
        mailbox: Arc<dyn Mailbox>,
        address: &'a Address,
        accepted: &'a mpsc::Sender<Box<dyn Channel>>,
    ) -> Result<(), TransportError> {
        let (answers, due) = mpsc::channel(ANSWERS_MAX);
        let mut switch = Self {
            mailbox: Arc::clone(&mailbox),
            address,
            accepted,
            answers,
            streams: BTreeMap::new(),
            pumps: JoinSet::new(),
        };
        // The first heartbeat may still be on its way.
        let heartbeats = AtomicU64::new(1);
        let outcome = tokio::select! {
            outcome = switch.receive(&heartbeats) => outcome,
            Err(error) = answer(&*mailbox, address, due) => Err(error),
            Err(error) = beat(&*mailbox, address, accepted, &heartbeats) => Err(error),
        };
        switch.streams.values().for_each(|stream| stream.lose());
        // Let each pump deliver the bytes that have arrived. A pump stops at the latest when its channel is dropped.
        switch.pumps.detach_all();
        outcome
    }

    /// Receives and dispatches datagrams. `heartbeats` counts the heartbeats that this listener has sent.
    async fn receive(&mut self, heartbeats: &AtomicU64) -> Result<(), TransportError> {
        let mut heartbeats_heard = 0;
        let silence = Duration::from_millis(SILENCE_MS_MAX);
        let mut heard = Instant::now();
        let mut silent = pin!(sleep(silence));
        let mailbox = Arc::clone(&self.mailbox);
        loop {
            tokio::select! {
                biased;
                Some(Ok(id)) = self.pumps.join_next() => drop(self.streams.remove(&id)),
                () = self.accepted.closed(), if self.pumps.is_empty() => return Ok(()),
                received = mailbox.recv() => {
                    heard = Instant::now();
                    let received = received?;
                    heartbeats_heard += u64::from(received.is_empty());
                    if heartbeats_heard > heartbeats.load(Relaxed) && !self.accepted.is_closed() {
                        // Another listener uses this address, and the initial probe missed it. Two listeners would
                        // break every new channel, so probe again.
                        return Err(taken(&self.address.url));
                    }
                    if let Some((id, datagram)) = Datagram::decode(received) {
                        self.take(id, datagram);
                    }
                }
                // A dropped listener sends no heartbeats, so silence is not an error. The links' pings then detect a
                // dead broker.
                () = &mut silent, if !self.accepted.is_closed() => {
                    if heard.elapsed() >= silence {
                        let url = &self.address.url;
                        let detail = format!("{url}: nothing received from the broker for {SILENCE_MS_MAX} ms");
                        return Err(TransportError::new(TransportErrorKind::Unavailable, detail));
                    }
                    silent.set(sleep_until(heard + silence));
                }
            }
        }
    }

    fn take(&mut self, id: Id, datagram: Datagram) {
        let answer = match (self.streams.get(&id), datagram) {
            (Some(_), Datagram::Open) => Datagram::Opened,
            (Some(stream), datagram) => return stream.receive(datagram),
            // This listener was dropped, and another listener may own the name by now, so do not answer.
            (None, _) if self.accepted.is_closed() => return,
            (None, Datagram::Open) => match self.open(id) {
                true => Datagram::Opened,
                false => return,
            },
            (None, Datagram::Data { .. }) => Datagram::Reset,
            (None, _) => return,
        };
        let _ = self.answers.try_send((id, answer));
    }

    /// Creates a channel. Returns `false` at the channel limit or the backlog limit, or if the listener was dropped.
    fn open(&mut self, id: Id) -> bool {
        let place = self.accepted.try_reserve().ok();
        let Some(place) = place.filter(|_| self.streams.len() < CHANNELS_MAX) else {
            return false;
        };
        let stream = Arc::new(Stream::default());
        let route = Route {
            mailbox: Arc::clone(&self.mailbox),
            address: self.address.connector(id),
            id,
        };
        let peer = self.address.url.to_string();
        let (channel, pump) = pump::channel(Arc::clone(&stream), route, peer);
        self.streams.insert(id, Arc::clone(&stream));
        self.pumps.spawn(async move {
            pump.await;
            id
        });
        if self.streams.len() == CHANNELS_MAX {
            let url = &self.address.url;
            warn!("{url} has {CHANNELS_MAX} connections, and accepts no more peers");
        }
        place.send(Box::new(channel));
        // If the listener was dropped after the reservation, the channel stays in the queue for as long as this task
        // runs. This task waits for the channel's pump, so end the pump.
        let is_orphan = self.accepted.is_closed();
        if is_orphan {
            stream.lose();
        }
        !is_orphan
    }
}

/// Publishes the answers of the listener.
async fn answer(
    mailbox: &dyn Mailbox,
    address: &Address,
    mut due: mpsc::Receiver<(Id, Datagram)>,
) -> Result<(), TransportError> {
    while let Some((id, datagram)) = due.recv().await {
        let to = address.connector(id);
        mailbox.publish(&to, datagram.encode(id)).await?;
    }
    Ok(())
}

/// Publishes heartbeats until the listener is dropped. A new listener at the same address would mistake later
/// heartbeats for a competing listener.
async fn beat(
    mailbox: &dyn Mailbox,
    address: &Address,
    accepted: &mpsc::Sender<Box<dyn Channel>>,
    heartbeats: &AtomicU64,
) -> Result<(), TransportError> {
    let period = Duration::from_millis(HEARTBEAT_MS);
    while timeout(period, accepted.closed()).await.is_err() {
        heartbeats.fetch_add(1, Relaxed);
        mailbox.publish(&address.listener, Bytes::new()).await?;
    }
    Ok(())
}
