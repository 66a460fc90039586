//! Converts errors of the client library into transport errors.

use std::error::Error;
use std::io;
use std::sync::Arc;

use dhlrs_net::distrust;
use dhlrs_transport::{Credentials, TransportError, TransportErrorKind, TransportUrl};
use redis::{ErrorKind, RedisError, ServerErrorKind};

use crate::session::DEFAULT_PORT;

use TransportErrorKind::{BadOptions, Closed, Denied, Unavailable, WrongProtocol};

/// Returns the error for a failed connection attempt.
pub(crate) fn connect_failed(url: &TransportUrl, err: RedisError) -> TransportError {
    let tls = url.scheme() == "redis+tls";
    let (kind, why) = match tls_error(&err) {
        Some(rustls::Error::InvalidCertificate(why)) => (
            Denied,
            distrust(url.host(), why, "specify it with --tls-ca"),
        ),
        Some(why) => (
            WrongProtocol,
            format!("no TLS: {why}; to connect without TLS, write redis://"),
        ),
        None if !err.is_io_error() => return request_failed(url, err),
        None if err.is_connection_refusal() => (Unavailable, "no server listens there".to_owned()),
        None if tls => (
            Unavailable,
            format!("{err}; if the server has no TLS, write redis://"),
        ),
        None => (
            Unavailable,
            format!("{err}; if the server needs TLS, write redis+tls://"),
        ),
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

/// Returns the error for using a topic after its connection was lost.
pub(crate) fn lost(url: &TransportUrl) -> TransportError {
    let detail = format!("{url}: the connection was lost; open the topic again");
    TransportError::new(Closed, detail)
}

/// Returns the error for a failed command.
pub(crate) fn request_failed(url: &TransportUrl, err: RedisError) -> TransportError {
    let (kind, why) = match (err.kind(), err.code()) {
        (ErrorKind::AuthenticationFailed, _) | (_, Some("NOAUTH" | "WRONGPASS")) => {
            let remedy = Credentials::remedy(url, DEFAULT_PORT);
            (Denied, format!("the server refuses the login; {remedy}"))
        }
        (ErrorKind::Server(ServerErrorKind::NoPerm), _) => {
            (Denied, format!("the account lacks a permission: {err}"))
        }
        (ErrorKind::Parse, _) => (
            WrongProtocol,
            "the server at this address is not Redis".to_owned(),
        ),
        (_, Some("WRONGTYPE")) => (
            BadOptions,
            "the key is not a stream: choose another topic".to_owned(),
        ),
        _ => (Unavailable, err.to_string()),
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

fn tls_error(err: &RedisError) -> Option<&rustls::Error> {
    let mut next: Option<&(dyn Error + 'static)> = err.source();
    while let Some(err) = next {
        // The library wraps error sources in an `Arc`, and `downcast_ref` does not look into the `Arc`.
        let err = match err.downcast_ref::<Arc<dyn Error + Send + Sync>>() {
            Some(shared) => &**shared as &(dyn Error + 'static),
            None => err,
        };
        let inner = err.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        let found = inner.and_then(|err| err.downcast_ref());
        if let Some(found) = found.or_else(|| err.downcast_ref()) {
            return Some(found);
        }
        next = err.source();
    }
    None
}
