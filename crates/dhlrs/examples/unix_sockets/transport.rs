//! A transport for Unix sockets, with URLs like `unix:///run/shop.sock`.
use std::io::{self, ErrorKind};

use async_trait::async_trait;
use dhlrs_transport::{Channel, Listener, Medium, StreamChannel, Transport};
use dhlrs_transport::{TransportError, TransportErrorKind as Kind, TransportUrl};
use tokio::net::{UnixListener, UnixStream};

type Result<T> = std::result::Result<T, TransportError>;
pub(crate) struct Unix;
struct Socket(UnixListener, TransportUrl);

#[async_trait]
impl Transport for Unix {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>> {
        channel(UnixStream::connect(path(url)?).await, url)
    }
    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>> {
        let probe = UnixStream::connect(path(url)?).await.map_err(|e| e.kind());
        if probe.err() == Some(ErrorKind::ConnectionRefused) && url.path().ends_with(".sock") {
            _ = std::fs::remove_file(url.path()); // An earlier process has left it behind.
        }
        let listener = UnixListener::bind(url.path()).map_err(|error| failed(url, &error))?;
        Ok(Box::new(Socket(listener, url.clone())))
    }
    fn needs_host(&self) -> bool {
        false
    }
}

#[async_trait]
impl Listener for Socket {
    fn url(&self) -> &TransportUrl {
        &self.1
    }
    fn is_local(&self) -> bool {
        true
    }
    async fn accept(&self) -> Result<Box<dyn Channel>> {
        channel(self.0.accept().await.map(|(stream, _)| stream), &self.1)
    }
}

fn path(url: &TransportUrl) -> Result<&str> {
    let path = url.host().is_empty().then(|| url.path());
    path.ok_or_else(|| TransportError::new(Kind::BadUrl, format!("{url}: write unix:///PATH")))
}
fn channel(stream: io::Result<UnixStream>, url: &TransportUrl) -> Result<Box<dyn Channel>> {
    let socket = stream.map_err(|error| failed(url, &error))?;
    // A node trusts a `Local` peer, so that must be a process of this user. The peer of a new pair is this process.
    let user = |socket: &UnixStream| socket.peer_cred().map(|peer| peer.uid());
    let own = UnixStream::pair().and_then(|(own, _)| user(&own));
    let is_own = own.is_ok_and(|own| user(&socket).is_ok_and(|peer| peer == own));
    let medium = if is_own {
        Medium::Local
    } else {
        Medium::Network
    };
    let channel = StreamChannel::new(socket, url.path(), medium);
    Ok(Box::new(channel))
}
fn failed(url: &TransportUrl, error: &io::Error) -> TransportError {
    match error.kind() {
        ErrorKind::AddrInUse => TransportError::new(Kind::AddressInUse, url.to_string()),
        _ => TransportError::new(Kind::Unavailable, format!("{url}: {error}")),
    }
}
