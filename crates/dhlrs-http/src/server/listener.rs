//! A server for a router, with limits on connections and request headers.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};

use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::{Request, header};
use dhlrs_transport::Medium;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tracing::{debug, warn};

use crate::access::OwnUser;
use crate::server::routes::fallback;

/// The default of [`Listener::connections_max`].
pub const CONNECTIONS_MAX: usize = 512;
/// The maximum size of a request line with its headers.
pub const HEAD_BYTES_MAX: usize = 64 << 10;
/// The timeout for a TLS handshake, and for the headers of the next request.
pub const HEAD_MS_MAX: u64 = 10_000;
/// The time after which a connection is closed if its peer has stopped reading or is unreachable.
const STALL_MS_MAX: u64 = 60_000;
const ACCEPT_RETRY_MS: u64 = 100;
/// The minimum interval between two warnings.
const WARNING_MS_MIN: u64 = 10_000;

/// An HTTP/1.1 listener.
pub struct Listener {
    socket: TcpListener,
    address: SocketAddr,
    tls: Option<TlsAcceptor>,
    connections_max: usize,
    warned_at: Option<Instant>,
}

impl Listener {
    /// Binds the address. Port 0 selects a free port.
    ///
    /// # Errors
    ///
    /// The port is in use, or the address does not belong to this machine.
    pub async fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = TcpListener::bind(address).await?;
        Ok(Self {
            address: socket.local_addr()?,
            socket,
            tls: None,
            connections_max: CONNECTIONS_MAX,
            warned_at: None,
        })
    }

    /// Serves HTTPS.
    #[must_use]
    pub fn tls(mut self, acceptor: TlsAcceptor) -> Self {
        self.tls = Some(acceptor);
        self
    }

    /// Sets the maximum number of open connections, including event streams. Further connections wait until one closes.
    #[must_use]
    pub const fn connections_max(mut self, connections: usize) -> Self {
        self.connections_max = connections;
        self
    }

    /// Returns the bound address, with the actual port.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the URL of the server, without a trailing slash.
    #[must_use]
    pub fn url(&self) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}", self.address)
    }

    /// Serves until the future is dropped, which closes all connections. This replaces the router's fallback.
    pub async fn serve(mut self, router: Router) -> Infallible {
        let router = router.fallback(fallback);
        let mut connections = JoinSet::new();
        loop {
            if connections.len() >= self.connections_max {
                self.warn(format_args!(
                    "{} connections are open, and new connections must wait",
                    connections.len()
                ));
                connections.join_next().await;
            }
            let accepted = tokio::select! {
                biased;
                Some(_) = connections.join_next() => continue,
                accepted = self.socket.accept() => accepted,
            };
            match accepted {
                Ok((socket, _)) => {
                    let is_local = self.address.ip().to_canonical().is_loopback();
                    let is_own = is_local && dhlrs_net::medium(&socket) == Medium::Local;
                    let user = is_own.then_some(OwnUser);
                    connections.spawn(connection(socket, user, self.tls.clone(), router.clone()));
                }
                Err(error) => {
                    self.warn(format_args!("cannot accept a connection: {error}"));
                    sleep(Duration::from_millis(ACCEPT_RETRY_MS)).await;
                }
            }
        }
    }

    fn warn(&mut self, message: impl fmt::Display) {
        if self
            .warned_at
            .is_none_or(|at| at.elapsed() >= Duration::from_millis(WARNING_MS_MIN))
        {
            warn!("{}: {message}", self.url());
            self.warned_at = Some(Instant::now());
        }
    }
}

impl fmt::Debug for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Listener({})", self.url())
    }
}

async fn connection(
    socket: TcpStream,
    user: Option<OwnUser>,
    tls: Option<TlsAcceptor>,
    router: Router,
) {
    let served = async {
        limit_stalls(&socket)?;
        let peer = socket.peer_addr()?;
        match tls {
            None => requests(socket, peer, user, router).await,
            Some(tls) => {
                let handshake = timeout(Duration::from_millis(HEAD_MS_MAX), tls.accept(socket));
                requests(handshake.await??, peer, user, router).await
            }
        }
    };
    if let Err(error) = served.await {
        debug!("an HTTP connection has ended: {error}");
    }
}

fn limit_stalls(socket: &TcpStream) -> io::Result<()> {
    let (options, limit) = (SockRef::from(socket), Duration::from_millis(STALL_MS_MAX));
    options.set_tcp_keepalive(&TcpKeepalive::new().with_time(limit))?;
    #[cfg(target_os = "linux")]
    options.set_tcp_user_timeout(Some(limit))?;
    socket.set_nodelay(true)
}

async fn requests(
    socket: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    peer: SocketAddr,
    user: Option<OwnUser>,
    router: Router,
) -> io::Result<()> {
    let router = TowerToHyperService::new(router);
    let (holders, slot) = watch::channel(());
    let service = service_fn(move |mut request: Request<Incoming>| {
        if request.headers().contains_key(header::UPGRADE) {
            request
                .extensions_mut()
                .insert(ConnectionSlot(slot.clone()));
        }
        request.extensions_mut().insert(ConnectInfo(peer));
        if let Some(user) = user {
            request.extensions_mut().insert(user);
        }
        router.call(request)
    });
    http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(Duration::from_millis(HEAD_MS_MAX))
        .max_buf_size(HEAD_BYTES_MAX)
        .max_header_size(HEAD_BYTES_MAX)
        .serve_connection(TokioIo::new(socket), service)
        .with_upgrades()
        .await
        .map_err(io::Error::other)?;
    holders.closed().await;
    Ok(())
}

/// An upgraded connection counts towards the limit of its listener as long as it holds this.
#[derive(Clone, Debug)]
pub(super) struct ConnectionSlot(watch::Receiver<()>);

impl ConnectionSlot {
    /// Ends when the listener stops serving.
    pub(super) async fn revoked(mut self) {
        _ = self.0.changed().await;
    }
}
