//! One attempt to connect.

use dhlrs_transport::{Channel, TransportError, TransportErrorKind, TransportUrl};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use super::PortLimits;

use TransportErrorKind::Unavailable;

/// Connects to `port` of the host of `url`, and calls `handshake` to turn the connection into a channel. If the host
/// name resolves to several addresses, each address is tried.
///
/// # Errors
///
/// `Unavailable` if nothing answers within the time limit, or the error of `handshake`.
pub async fn connect<F>(
    url: &TransportUrl,
    port: u16,
    limits: PortLimits,
    handshake: impl FnOnce(TcpStream) -> F,
) -> Result<Box<dyn Channel>, TransportError>
where
    F: Future<Output = Result<Box<dyn Channel>, TransportError>>,
{
    let attempt = async {
        let stream = reach(url, port).await?;
        // Frames are written in batches already; waiting for more only adds delay.
        stream.set_nodelay(true).map_err(|err| lost(url, err))?;
        handshake(stream).await
    };
    let attempt = timeout(limits.handshake_max, attempt).await;
    attempt.unwrap_or_else(|_| {
        let ms = limits.handshake_max.as_millis();
        let detail = format!("{url}: no answer within {ms} ms");
        Err(TransportError::new(Unavailable, detail))
    })
}

async fn reach(url: &TransportUrl, port: u16) -> Result<TcpStream, TransportError> {
    let addresses = lookup_host((url.host(), port)).await.map_err(|err| {
        let detail = format!("{url}: cannot find the host {:?}: {err}", url.host());
        TransportError::caused_by(Unavailable, detail, err)
    })?;
    crate::connect_to_any(addresses)
        .await
        .map_err(|unreached| lost(url, unreached.into()))
}

fn lost(url: &TransportUrl, err: std::io::Error) -> TransportError {
    let detail = match err.kind() {
        std::io::ErrorKind::ConnectionRefused => {
            format!("{url}: connection refused: nothing listens there")
        }
        _ => format!("{url}: {err}"),
    };
    TransportError::caused_by(Unavailable, detail, err)
}
