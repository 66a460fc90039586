//! The handshake of the accepting side.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_net::Arrival;
use dhlrs_transport::{
    Advance, Channel, Listener, Medium, TransportError, TransportErrorKind, TransportUrl,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::{Error, ProtocolError};
use tokio_tungstenite::tungstenite::handshake::server::{
    Callback, ErrorResponse, Request, Response,
};
use tokio_tungstenite::tungstenite::http::{StatusCode, header};
use tokio_tungstenite::tungstenite::protocol::Role;

use crate::builder::Limits;
use crate::channel::{CLOSE_REPLY_MS_MAX, DISCARDED_BYTES_MAX, WebSocketChannel};
use crate::error::{accept_failed, tls_accept_failed};
use crate::observed::Observed;

// The first byte from every TLS client: the type of a handshake record.
const TLS_RECORD: u8 = 0x16;

// The response text for people who try the port with a browser or `curl`.
const WHO_LISTENS: &str = "A dhlrs node listens here. Query it with `dhlrs status --via URL`; programs connect with a WebSocket\n";

type Attempt = Result<Box<dyn Channel>, TransportError>;

pub(crate) async fn listen(
    url: &TransportUrl,
    port: u16,
    tls: Option<TlsAcceptor>,
    limits: Limits,
) -> Result<Box<dyn Listener>, TransportError> {
    let door = Door { tls, limits };
    let handshake = move |arrival| door.clone().shake_hands(arrival);
    dhlrs_net::listen(url, port, limits.port, handshake).await
}

#[derive(Clone)]
struct Door {
    tls: Option<TlsAcceptor>,
    limits: Limits,
}

impl Door {
    async fn shake_hands(self, arrival: Arrival) -> Attempt {
        let (tcp, peer, place) = (arrival.stream, arrival.peer, arrival.permit);
        let medium = dhlrs_net::medium(&tcp);
        let advance = Arc::default();
        let tcp = Observed::new(tcp, &advance);
        let Some(acceptor) = &self.tls else {
            let why = match arrival.first_byte {
                Some(TLS_RECORD) => "the client uses TLS; it should connect to ws://",
                Some(first) if !first.is_ascii_uppercase() => {
                    "not a WebSocket handshake: the peer sent no HTTP request"
                }
                _ => return self.upgrade(tcp, advance, peer, medium, place).await,
            };
            turn_away(tcp, "400 Bad Request").await.map_err(|err| {
                let detail = format!("{peer}: {err}");
                TransportError::caused_by(TransportErrorKind::Unavailable, detail, err)
            })?;
            return Err(TransportError::new(
                TransportErrorKind::WrongProtocol,
                format!("{peer}: {why}"),
            ));
        };
        let stream = acceptor
            .accept(tcp)
            .await
            .map_err(|err| tls_accept_failed(&peer, err))?;
        self.upgrade(stream, advance, peer, medium, place).await
    }

    async fn upgrade<S>(
        &self,
        mut stream: S,
        advance: Arc<Advance>,
        peer: SocketAddr,
        medium: Medium,
        place: Option<OwnedSemaphorePermit>,
    ) -> Attempt
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let mut is_proxied = false;
        let judge = Judge {
            is_proxied: &mut is_proxied,
            is_full: place.is_none(),
        };
        let config = Some(self.limits.config());
        // Borrow the stream, so that an error response can still be sent if the handshake fails. Dropping the
        // handshake's buffer loses nothing, because a client sends no more data until it has the response.
        let accepted =
            tokio_tungstenite::accept_hdr_async_with_config(&mut stream, judge, config).await;
        if let Err(err) = accepted.map(drop) {
            if matches!(&err, Error::Protocol(why) if *why != ProtocolError::HandshakeIncomplete) {
                // Failing to send the response is harmless: the error is reported anyway.
                let _ = turn_away(stream, "426 Upgrade Required\r\nUpgrade: websocket").await;
            }
            return Err(accept_failed(&peer, err));
        }
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, config).await;
        let encrypted = self.tls.is_some();
        let medium = if is_proxied { Medium::Network } else { medium };
        Ok(Box::new(WebSocketChannel::new(
            socket,
            advance,
            peer.to_string(),
            medium,
            encrypted,
            self.limits,
            place,
        )))
    }
}

/// Rejects a client with a response that identifies this listener. On a plain port the response is unencrypted, so that
/// a TLS client can diagnose the mismatch too. The request is read first, or the connection would be reset before the
/// response arrives.
async fn turn_away<S>(mut stream: S, status: &str) -> std::io::Result<()>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let length = WHO_LISTENS.len();
    let answer = format!(
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: {length}\r\n\r\n{WHO_LISTENS}"
    );
    stream.write_all(answer.as_bytes()).await?;
    stream.shutdown().await?;
    let mut rest = stream.take(DISCARDED_BYTES_MAX as u64);
    let mut sink = tokio::io::sink();
    let discard = tokio::io::copy(&mut rest, &mut sink);
    match timeout(Duration::from_millis(CLOSE_REPLY_MS_MAX), discard).await {
        Ok(discarded) => discarded.map(drop),
        Err(_) => Ok(()),
    }
}

struct Judge<'a> {
    is_proxied: &'a mut bool,
    is_full: bool,
}

impl Callback for Judge<'_> {
    fn on_request(self, request: &Request, response: Response) -> Result<Response, ErrorResponse> {
        // Browsers always send `Origin`, and let any page connect anywhere. That includes local listeners, which trust
        // the programs of their user.
        if request.headers().contains_key(header::ORIGIN) {
            return Err(refusal(StatusCode::FORBIDDEN));
        }
        if self.is_full {
            return Err(refusal(StatusCode::SERVICE_UNAVAILABLE));
        }
        let mut headers = request.headers().keys();
        *self.is_proxied = headers.any(|name| dhlrs_net::is_forwarding_header(name.as_str()));
        Ok(response)
    }
}

fn refusal(status: StatusCode) -> ErrorResponse {
    let mut refusal = ErrorResponse::new(None);
    *refusal.status_mut() = status;
    refusal
}
