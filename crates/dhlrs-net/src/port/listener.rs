//! Accepting connections.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use dhlrs_transport::{Channel, Listener, TransportError, TransportErrorKind, TransportUrl};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::{Id, JoinError, JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::PortLimits;
use super::greetings::{Greetings, HandshakeSlot};

/// The maximum number of connection attempts that wait to be accepted.
const BACKLOG_MAX: usize = 16;

/// How long to wait when the operating system has no more sockets, in milliseconds.
const ACCEPT_RETRY_MS: u64 = 100;

/// How often to look for a peer to evict while all slots are taken, in milliseconds.
const PLACE_RETRY_MS: u64 = 100;

type Attempt = Result<Box<dyn Channel>, TransportError>;

/// A connection whose peer has sent its first byte, or has hung up.
#[derive(Debug)]
pub struct Arrival {
    /// The connection. Nothing has been read from it.
    pub stream: TcpStream,
    /// The peer's address.
    pub peer: SocketAddr,
    /// The first byte of the stream. `None`: the peer has hung up.
    pub first_byte: Option<u8>,
    /// The channel keeps this permit until it is dropped. `None`: the listener is full, and the handshake must refuse
    /// the peer.
    pub permit: Option<OwnedSemaphorePermit>,
}

/// Listens at `port` of the host of `url`. `handshake` turns each connection into a channel. `handshake` must not fail
/// with `Closed`, because that error means that the listener has ended.
///
/// ```
/// use dhlrs_net::{Arrival, PortLimits};
/// use dhlrs_transport::{Channel, StreamChannel, TransportError};
///
/// async fn handshake(arrival: Arrival) -> Result<Box<dyn Channel>, TransportError> {
///     let medium = dhlrs_net::medium(&arrival.stream);
///     let channel = StreamChannel::new(arrival.stream, arrival.peer.to_string(), medium);
///     Ok(Box::new(channel.holding(arrival.permit)))
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), TransportError> {
/// let url = "mine://127.0.0.1:0".parse()?;
/// let listener = dhlrs_net::listen(&url, 0, PortLimits::default(), handshake).await?;
/// assert!(listener.is_local());
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// `AddressInUse`, `Denied`, `BadUrl` if the address is not this machine's, or `Unavailable`.
pub async fn listen<F>(
    url: &TransportUrl,
    port: u16,
    limits: PortLimits,
    handshake: impl Fn(Arrival) -> F + Clone + Send + Sync + 'static,
) -> Result<Box<dyn Listener>, TransportError>
where
    F: Future<Output = Result<Box<dyn Channel>, TransportError>> + Send + 'static,
{
    let failed = |err| cannot_listen(url, err);
    let tcp = TcpListener::bind((url.host(), port))
        .await
        .map_err(failed)?;
    let address = tcp.local_addr().map_err(failed)?;
    let (attempts, incoming) = mpsc::channel(BACKLOG_MAX);
    let places = Arc::new(Semaphore::new(
        limits.connections_max.min(Semaphore::MAX_PERMITS),
    ));
    let door = Door {
        handshake,
        limits,
        places,
    };
    Ok(Box::new(PortListener {
        url: url.clone().without_key().with_port(address.port()),
        is_local: address.ip().to_canonical().is_loopback(),
        incoming: Mutex::new(incoming),
        task: tokio::spawn(door.keep(tcp, attempts)),
    }))
}

fn cannot_listen(url: &TransportUrl, err: std::io::Error) -> TransportError {
    use std::io::ErrorKind;
    let (kind, why) = match err.kind() {
        ErrorKind::AddrInUse => (
            TransportErrorKind::AddressInUse,
            "the port is in use; stop the process that uses it, or write :0 for any free port"
                .to_owned(),
        ),
        ErrorKind::PermissionDenied => (
            TransportErrorKind::Denied,
            format!("{err}; ports below 1024 need privileges"),
        ),
        ErrorKind::AddrNotAvailable => (
            TransportErrorKind::BadUrl,
            "this machine does not have that address".to_owned(),
        ),
        _ => (TransportErrorKind::Unavailable, err.to_string()),
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

struct PortListener {
    url: TransportUrl,
    is_local: bool,
    incoming: Mutex<mpsc::Receiver<Attempt>>,
    task: JoinHandle<()>,
}

#[async_trait]
impl Listener for PortListener {
    fn url(&self) -> &TransportUrl {
        &self.url
    }

    fn is_local(&self) -> bool {
        self.is_local
    }

    async fn accept(&self) -> Attempt {
        self.incoming.lock().await.recv().await.unwrap_or_else(|| {
            let detail = format!("{}: the listener has stopped", self.url);
            Err(TransportError::new(TransportErrorKind::Closed, detail))
        })
    }
}

impl Drop for PortListener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[derive(Clone)]
struct Door<H> {
    handshake: H,
    limits: PortLimits,
    places: Arc<Semaphore>,
}

impl<H, F> Door<H>
where
    H: Fn(Arrival) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Attempt> + Send + 'static,
{
    // Accepts connections. Dropping this future aborts all pending handshakes.
    async fn keep(self, tcp: TcpListener, attempts: mpsc::Sender<Attempt>) {
        let mut handshakes = JoinSet::new();
        let mut greetings = Greetings::new(self.limits.handshakes_max);
        loop {
            tokio::select! {
                Some(ended) = handshakes.join_next_with_id() => greetings.leave(id(ended)),
                accepted = tcp.accept() => match accepted {
                    Ok((stream, peer)) => {
                        while greetings.is_full() && !greetings.make_room(Instant::now()) {
                            let retry = Duration::from_millis(PLACE_RETRY_MS);
                            if let Ok(Some(ended)) = timeout(retry, handshakes.join_next_with_id()).await {
                                greetings.leave(id(ended));
                            }
                        }
                        let greet = |place| {
                            let greeting = self.clone().greet(stream, peer, place, attempts.clone());
                            handshakes.spawn(greeting).id()
                        };
                        greetings.enter(Instant::now(), peer.ip(), greet);
                    }
                    Err(err) => {
                        let detail = format!("cannot accept a connection: {err}");
                        let kind = TransportErrorKind::Unavailable;
                        // If these reports are not being read, dropping one is harmless.
                        let _ = attempts.try_send(Err(TransportError::caused_by(kind, detail, err)));
                        sleep(Duration::from_millis(ACCEPT_RETRY_MS)).await;
                    }
                },
            }
        }
    }

    async fn greet(
        self,
        tcp: TcpStream,
        peer: SocketAddr,
        place: HandshakeSlot,
        attempts: mpsc::Sender<Attempt>,
    ) {
        let HandshakeSlot {
            has_spoken,
            give_way,
        } = place;
        let attempt = tokio::select! {
            attempt = self.admit(tcp, peer, &has_spoken) => attempt,
            Ok(()) = give_way => {
                let detail = format!("{peer}: it sent nothing, and was dropped to make room for other connections");
                let kind = TransportErrorKind::Unavailable;
                // Many connections may be dropped at once, so losing some reports is acceptable.
                let _ = attempts.try_send(Err(TransportError::new(kind, detail)));
                return;
            }
        };
        // This fails only if the listener has been dropped.
        let _ = attempts.send(attempt).await;
    }

    async fn admit(&self, tcp: TcpStream, peer: SocketAddr, has_spoken: &AtomicBool) -> Attempt {
        let place = Arc::clone(&self.places).try_acquire_owned().ok();
        let limit = self.limits.handshake_max;
        timeout(limit, self.shake_hands(tcp, peer, has_spoken, place))
            .await
            .unwrap_or_else(|_| {
                let detail = format!("{peer}: no handshake within {} ms", limit.as_millis());
                Err(TransportError::new(TransportErrorKind::Unavailable, detail))
            })
    }

    async fn shake_hands(
        &self,
        stream: TcpStream,
        peer: SocketAddr,
        has_spoken: &AtomicBool,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Attempt {
        // Do not report `Closed`, which would mean that the listener has ended.
        let hung_up = |err: std::io::Error| {
            let detail = format!("{peer}: {err}");
            TransportError::caused_by(TransportErrorKind::Unavailable, detail, err)
        };
        stream.set_nodelay(true).map_err(hung_up)?;
        let mut first = [0];
        let peeked = stream.peek(&mut first).await.map_err(hung_up)?;
        has_spoken.store(true, Relaxed);
        let arrival = Arrival {
            stream,
            peer,
            first_byte: (peeked == 1).then_some(first[0]),
            permit,
        };
        (self.handshake)(arrival).await
    }
}

/// Returns the id of a finished task, whether it completed, panicked or was cancelled.
fn id(ended: Result<(Id, ()), JoinError>) -> Id {
    ended.map_or_else(|err| err.id(), |(id, ())| id)
}
