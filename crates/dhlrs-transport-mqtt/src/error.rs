//! The errors of the library, with their remedies.

use std::fmt::Display;
use std::io;

use dhlrs_transport::TransportErrorKind::{BadRecord, Closed, Denied, Unavailable, WrongProtocol};
use dhlrs_transport::{Credentials, TransportError, TransportUrl};
use rumqttc::ConnectReturnCode as Code;
use rumqttc::{ConnectionError, DisconnectReasonCode, StateError, TlsError};

use crate::connection::{default_port, has_tls};

const NEEDS_VERSION_5: &str =
    "Mosquitto supports MQTT 5 from version 1.6, and devices can still use 3.1.1";
const TWO_USERS: &str = "check that all options spell the broker alike, and that no other node has a copy of this data \
    directory or, without one, the same --name";

pub(crate) fn of_connecting(
    url: &TransportUrl,
    cause: ConnectionError,
    has_login: bool,
) -> TransportError {
    let (kind, why) = match cause {
        ConnectionError::ConnectionRefused(Code::BadUserNamePassword | Code::NotAuthorized) if has_login => (
            Denied,
            "the broker refuses the login: correct `user` or `password` in the --credentials file and restart, or give \
             this user access at the broker".to_owned(),
        ),
        ConnectionError::ConnectionRefused(Code::BadUserNamePassword | Code::NotAuthorized) => {
            let remedy = Credentials::remedy(url, default_port(url));
            (Denied, format!("the broker refuses the login, which has no user: {remedy}"))
        }
        ConnectionError::ConnectionRefused(
            Code::UnsupportedProtocolVersion | Code::RefusedProtocolVersion,
        ) => (
            WrongProtocol,
            format!("the server does not answer in MQTT 5; {NEEDS_VERSION_5}"),
        ),
        // The library takes the refusal of 3.1.1 for an incomplete packet, and a TLS alert for an invalid one. A stopping
        // broker closes connections too.
        ConnectionError::MqttState(
            StateError::ConnectionAborted | StateError::Deserialization(_),
        )
        | ConnectionError::NotConnAck(_) => {
            let lack = if has_tls(url) {
                "a client certificate"
            } else {
                "mqtt+tls://"
            };
            let why = format!(
                "the server does not answer in MQTT 5: it needs {lack}, or speaks only 3.1.1; {NEEDS_VERSION_5}"
            );
            (Unavailable, why)
        }
        ConnectionError::Tls(TlsError::Io(cause)) if cause.kind() == io::ErrorKind::InvalidData => {
            (
                Denied,
                dhlrs_net::explained(url.host(), cause, "specify its CA with --tls-ca")
                    .to_string(),
            )
        }
        other => (Unavailable, other.to_string()),
    };
    TransportError::new(kind, format!("{}: {why}", url.authority()))
}

pub(crate) fn of_connection(url: &TransportUrl, cause: &ConnectionError) -> TransportError {
    match cause {
        ConnectionError::MqttState(StateError::ServerDisconnect {
            reason_code: DisconnectReasonCode::SessionTakenOver,
            ..
        }) => closed(
            url,
            format!("another connection has taken over the session: {TWO_USERS}"),
        ),
        // Mosquitto gives no reason when another client takes over the session.
        ConnectionError::MqttState(StateError::ConnectionAborted) => closed(
            url,
            format!("the broker has closed the connection; if this repeats, {TWO_USERS}"),
        ),
        ConnectionError::MqttState(
            StateError::OutgoingPacketTooLarge { .. }
            | StateError::ServerDisconnect {
                reason_code:
                    DisconnectReasonCode::MalformedPacket
                    | DisconnectReasonCode::NotAuthorized
                    | DisconnectReasonCode::TopicNameInvalid
                    | DisconnectReasonCode::PacketTooLarge,
                ..
            },
        ) => TransportError::new(
            BadRecord,
            format!(
                "{}: the broker has closed the connection because of a message or a filter: {cause}",
                url.authority()
            ),
        ),
        other => closed(url, other),
    }
}

pub(crate) fn closed(url: &TransportUrl, why: impl Display) -> TransportError {
    TransportError::new(Closed, format!("{}: {why}", url.authority()))
}
