//! Converts errors of the client library into transport errors.

use std::error::Error;
use std::io;

use async_nats::jetstream::context::{RequestError, RequestErrorKind};
use async_nats::jetstream::{self, ErrorCode};
use async_nats::{ConnectError, ConnectErrorKind};
use dhlrs_net::distrust;
use dhlrs_transport::{Credentials, TransportError, TransportErrorKind, TransportUrl};

use crate::session::{DEFAULT_PORT, Session};

use TransportErrorKind::{BadOptions, Closed, Denied, Unavailable, Unsupported, WrongProtocol};

/// Returns the error for a failed connection attempt.
pub(crate) fn connect_failed(url: &TransportUrl, err: ConnectError) -> TransportError {
    let tls = url.scheme() == "nats+tls";
    let (kind, why) = match err.kind() {
        ConnectErrorKind::AuthorizationViolation | ConnectErrorKind::Authentication => {
            let remedy = Credentials::remedy(url, DEFAULT_PORT);
            (Denied, format!("the server refuses the login; {remedy}"))
        }
        ConnectErrorKind::Tls | ConnectErrorKind::Io => match tls_error(&err) {
            Some(rustls::Error::InvalidCertificate(why)) => {
                let why = distrust(url.host(), why, "specify it with --tls-ca");
                let hint = if tls {
                    ""
                } else {
                    "; the server requires TLS: write nats+tls://"
                };
                (Denied, format!("{why}{hint}"))
            }
            Some(why) => (WrongProtocol, format!("no TLS: {why}")),
            None if err.kind() == ConnectErrorKind::Tls && tls => (
                WrongProtocol,
                "the server has no TLS; to connect without TLS, write nats://".to_owned(),
            ),
            None => (Unavailable, cause(&err)),
        },
        ConnectErrorKind::TimedOut => (Unavailable, "no answer from a NATS server".to_owned()),
        ConnectErrorKind::Configuration | ConnectErrorKind::ServerParse => {
            (BadOptions, cause(&err))
        }
        _ => (Unavailable, cause(&err)),
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

/// Returns the error for using a topic after its connection was lost.
pub(crate) fn lost(url: &TransportUrl) -> TransportError {
    let detail = format!("{url}: the connection was lost; open the topic again");
    TransportError::new(Closed, detail)
}

/// Returns the error for an unanswered JetStream request. Such a failure closes the connection.
pub(crate) fn request_failed(
    url: &TransportUrl,
    session: &Session,
    err: impl Error + Send + Sync + 'static,
) -> TransportError {
    session.give_up();
    let no_responders = chain(&err).any(|err| {
        let request = err.downcast_ref::<RequestError>();
        request.is_some_and(|err| err.kind() == RequestErrorKind::NoResponders)
    });
    if session.refusal().is_some() {
        return lacks_right(url, session);
    }
    let server = session.client().server_info();
    let (kind, why) = if no_responders && (server.jetstream || server.cluster.is_some()) {
        let why = "JetStream does not answer: its servers have no leader, or the `domain` of the credentials is wrong";
        (Unavailable, why.to_owned())
    } else if no_responders {
        let why = "the server has no JetStream, which topics require; start it with `--jetstream`";
        (Unsupported, why.to_owned())
    } else {
        (Closed, format!("{}; open the topic again", cause(&err)))
    };
    TransportError::caused_by(kind, format!("{url}: {why}"), err)
}

/// Returns the error for a request that the account lacks permission for.
pub(crate) fn lacks_right(url: &TransportUrl, session: &Session) -> TransportError {
    let refusal = session.refusal().unwrap_or_default();
    let detail = format!("{url}: the account lacks a permission: {refusal}");
    TransportError::new(Denied, detail)
}

/// Converts a JetStream error response into a transport error.
pub(crate) fn refused(url: &TransportUrl, err: jetstream::Error) -> TransportError {
    let (kind, hint) = match err.error_code() {
        ErrorCode::JETSTREAM_NOT_ENABLED | ErrorCode::JETSTREAM_NOT_ENABLED_FOR_ACCOUNT => (
            Unsupported,
            "; topics need JetStream: enable it for the server and the account",
        ),
        ErrorCode::STREAM_SUBJECT_OVERLAP => (
            BadOptions,
            "; another stream already uses subjects of this topic: choose another topic",
        ),
        _ => (Unavailable, ""),
    };
    let detail = format!("{url}: JetStream answers: {err}{hint}");
    TransportError::caused_by(kind, detail, err)
}

fn tls_error<'a>(err: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    chain(err).find_map(|err| {
        let inner = err.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        let inner = inner.and_then(|err| err.downcast_ref());
        inner.or_else(|| err.downcast_ref())
    })
}

/// Returns the message of the innermost error, which is the most specific.
fn cause(err: &(dyn Error + 'static)) -> String {
    chain(err)
        .last()
        .map(ToString::to_string)
        .unwrap_or_default()
}

fn chain<'a>(err: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(err), |err| (*err).source())
}
