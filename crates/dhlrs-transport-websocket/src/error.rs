//! Converts errors of the lower layers into transport errors.

use std::fmt::Display;
use std::io;

use dhlrs_net::distrust;
use dhlrs_transport::{TransportError, TransportErrorKind, TransportUrl};
use rustls::{AlertDescription, InvalidMessage};
use tokio_tungstenite::tungstenite::error::{CapacityError, Error, ProtocolError};
use tokio_tungstenite::tungstenite::http::StatusCode;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

use TransportErrorKind::{Closed, Denied, Malformed, Unavailable, WrongProtocol};

/// The protocol's limit on the reason in a close frame.
const CLOSE_REASON_BYTES_MAX: usize = 123;

/// Returns the error for a failed TLS handshake with a server.
pub(crate) fn tls_connect_failed(url: &TransportUrl, err: io::Error) -> TransportError {
    let (kind, why) = match rustls_error(&err) {
        Some(rustls::Error::InvalidCertificate(why)) => (
            Denied,
            distrust(url.host(), why, "specify it with --tls-ca"),
        ),
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => (
            WrongProtocol,
            "the server answers without TLS; to connect without TLS, write ws://".to_owned(),
        ),
        Some(why) => (WrongProtocol, no_tls(why)),
        None => (
            Unavailable,
            format!("{err}; to connect without TLS, write ws://"),
        ),
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

fn no_tls(why: &rustls::Error) -> String {
    let text = match why {
        rustls::Error::AlertReceived(
            AlertDescription::HandshakeFailure | AlertDescription::ProtocolVersion,
        )
        | rustls::Error::PeerIncompatible(_) => {
            "the two sides support no common TLS version or cipher"
        }
        rustls::Error::AlertReceived(AlertDescription::InternalError) => {
            "the other side had an internal error; see its log"
        }
        rustls::Error::InvalidMessage(_) | rustls::Error::PeerMisbehaved(_) => {
            "the other side sent invalid TLS data"
        }
        other => return format!("no TLS: {other}"),
    };
    format!("no TLS: {text}")
}

/// Returns the error for a failed WebSocket upgrade with a server.
pub(crate) fn upgrade_failed(url: &TransportUrl, encrypted: bool, err: Error) -> TransportError {
    let hint = if encrypted {
        ""
    } else {
        "; if it expects TLS, write wss://"
    };
    let (kind, why) = match &err {
        Error::Http(response) => match response.status() {
            StatusCode::SERVICE_UNAVAILABLE => (
                Unavailable,
                "the server is full; try again later".to_owned(),
            ),
            status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
                (Denied, format!("the server answers {status}"))
            }
            status
                if status.is_server_error()
                    || matches!(
                        status,
                        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS
                    ) =>
            {
                (
                    Unavailable,
                    format!("the server answers {status}; try again later"),
                )
            }
            status => (
                WrongProtocol,
                format!(
                    "the server answers {status}, as a web server does: is the port right? The HTTP port of a node \
                     accepts links only at /link, and only with --access{hint}"
                ),
            ),
        },
        Error::Protocol(ProtocolError::HandshakeIncomplete) | Error::Io(_) => (
            Unavailable,
            format!("the peer hung up during the handshake{hint}"),
        ),
        other => (
            WrongProtocol,
            format!(
                "the WebSocket handshake failed: {other}{hint}; if the node listens at tcp://, use that scheme"
            ),
        ),
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

/// Returns the error for a failed TLS handshake with a client.
pub(crate) fn tls_accept_failed(peer: &dyn Display, err: io::Error) -> TransportError {
    let (kind, why) = match rustls_error(&err) {
        Some(rustls::Error::AlertReceived(
            AlertDescription::UnknownCA
            | AlertDescription::BadCertificate
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown,
        )) => (
            Denied,
            "the client does not trust this node's certificate".to_owned(),
        ),
        Some(rustls::Error::InvalidMessage(_)) => (
            WrongProtocol,
            "the client does not use TLS; it should connect to wss://".to_owned(),
        ),
        Some(why) => (WrongProtocol, no_tls(why)),
        None => (
            Unavailable,
            format!("the peer hung up during the handshake: {err}"),
        ),
    };
    TransportError::caused_by(kind, format!("{peer}: {why}"), err)
}

/// Returns the error for a failed WebSocket upgrade with a client.
pub(crate) fn accept_failed(peer: &dyn Display, err: Error) -> TransportError {
    let (kind, why) = match &err {
        // In TLS 1.3 the server finishes its handshake before the client has validated the server's certificate.
        Error::Io(io) if rustls_error(io).is_some_and(is_distrust) => (
            Denied,
            "the client does not trust this node's certificate".to_owned(),
        ),
        Error::Http(response) if response.status() == StatusCode::FORBIDDEN => (
            Denied,
            "the client is a web page, according to its Origin header".to_owned(),
        ),
        Error::Http(_) => (Unavailable, "too many connections are open".to_owned()),
        Error::Protocol(ProtocolError::HandshakeIncomplete) | Error::Io(_) => (
            Unavailable,
            "the peer hung up during the handshake".to_owned(),
        ),
        Error::Protocol(_) => (
            WrongProtocol,
            "the client sent a plain HTTP request, not a WebSocket handshake".to_owned(),
        ),
        other => (WrongProtocol, format!("not a WebSocket handshake: {other}")),
    };
    TransportError::caused_by(kind, format!("{peer}: {why}"), err)
}

/// Returns the error for the failure of an open channel.
pub(crate) fn channel_failed(peer: &str, err: Error) -> TransportError {
    let (kind, why) = match &err {
        Error::ConnectionClosed | Error::AlreadyClosed => {
            (Closed, "the peer closed the channel".into())
        }
        Error::Protocol(
            ProtocolError::ResetWithoutClosingHandshake | ProtocolError::SendAfterClosing,
        ) => (Closed, "the connection was lost".into()),
        Error::Io(err) => (Closed, format!("the connection was lost: {err}")),
        Error::Capacity(CapacityError::MessageTooLong { size, max_size }) => (
            Malformed,
            format!("the peer sent a frame of {size} bytes, limit {max_size}"),
        ),
        other => (Malformed, other.to_string()),
    };
    TransportError::caused_by(kind, format!("{peer}: {why}"), err)
}

/// Returns the close frame to send, if the peer caused this error.
pub(crate) fn fault(err: &Error) -> Option<CloseFrame> {
    match err {
        Error::Capacity(CapacityError::MessageTooLong { size, max_size }) => {
            let reason = format!("frame too large: {size} bytes, limit {max_size}");
            Some(close_frame(CloseCode::Size, &reason))
        }
        Error::Protocol(
            ProtocolError::ResetWithoutClosingHandshake
            | ProtocolError::SendAfterClosing
            | ProtocolError::ReceivedAfterClosing,
        ) => None,
        Error::Capacity(_) | Error::Protocol(_) | Error::Utf8(_) => {
            Some(close_frame(CloseCode::Protocol, &err.to_string()))
        }
        _ => None,
    }
}

pub(crate) fn close_frame(code: CloseCode, reason: &str) -> CloseFrame {
    let end = reason.floor_char_boundary(CLOSE_REASON_BYTES_MAX);
    let reason = reason.get(..end).unwrap_or_default().into();
    CloseFrame { code, reason }
}

fn rustls_error(err: &io::Error) -> Option<&rustls::Error> {
    err.get_ref()?.downcast_ref()
}

fn is_distrust(err: &rustls::Error) -> bool {
    use AlertDescription::{BadCertificate, CertificateExpired, CertificateUnknown, UnknownCA};
    matches!(
        err,
        rustls::Error::AlertReceived(
            UnknownCA | BadCertificate | CertificateExpired | CertificateUnknown
        )
    )
}
