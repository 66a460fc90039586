//! Opens one connection to a broker. The library would reconnect by itself, but here the node decides when to.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_transport::{
    BrokerSession, Credentials, TransportError, TransportErrorKind, TransportUrl,
};
use rumqttc::{AckMode, AsyncClient, Event, MqttOptions, Packet, TlsConfiguration};
use tokio::net::{TcpStream, lookup_host};
use tokio_io_timeout::TimeoutStream;

use crate::empty_session::EmptySession;
use crate::receiver::{PACKET_BYTES_MAX, Receiver};
use crate::sender::Sender;
use crate::{error, tls};

/// The time for which a broker is asked to keep the session of an absent node.
pub(crate) const SESSION_EXPIRY_S: u32 = 7 * 24 * 3_600;
/// The maximum number of own messages that the broker has not answered. The library allocates a table of this size.
pub(crate) const SENT_IN_FLIGHT_MAX: u16 = 128;
const KEEP_ALIVE_S: u16 = 30;
/// A connection is dead if no byte arrives for this time. The answer to a ping can wait much longer behind a large message.
const SILENCE_MAX: Duration = Duration::from_secs(2 * KEEP_ALIVE_S as u64);
/// The time in which a broker must accept a connection.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// Room for a request and an acknowledgement of each packet id, so that sending one never waits for the event loop.
const REQUESTS_MAX: usize = u16::MAX as usize + 2;
/// The user property with the name of a message's sender.
pub(crate) const SOURCE: &str = "dhlrs-source";

#[derive(Debug, Default)]
pub(crate) struct Options {
    pub(crate) credentials: Credentials,
    /// The trusted CAs, in PEM. `None`: those of the system.
    pub(crate) tls_ca: Option<Vec<u8>>,
}

impl Options {
    pub(crate) async fn open(
        &self,
        url: &TransportUrl,
        client: &str,
    ) -> Result<BrokerSession, TransportError> {
        let options = self.for_client(url, client).await?;
        let has_login = self
            .credentials
            .of(url, default_port(url))
            .get("user")
            .is_some();
        let (client, mut events) = AsyncClient::builder(options).capacity(REQUESTS_MAX).build();
        let accepted = loop {
            match events.poll().await {
                Ok(Event::Incoming(Packet::ConnAck(accepted))) => break accepted,
                Ok(_) => {}
                Err(cause) => return Err(error::of_connecting(url, cause, has_login)),
            }
        };
        // The library would copy its state for the store at each packet.
        events.options.clear_session_store();
        let granted = accepted.properties.as_ref();
        let expiry_s = granted.and_then(|granted| granted.session_expiry_interval);
        let receiver = Receiver::new(url, client.clone(), events);
        Ok(BrokerSession {
            sender: Arc::new(Sender::new(client, granted, receiver.end())),
            receiver: Box::new(receiver),
            is_resumed: accepted.session_present,
            has_identifiers: granted
                .is_none_or(|granted| granted.subscription_identifiers_available != Some(0)),
            expiry: Duration::from_secs(expiry_s.unwrap_or(SESSION_EXPIRY_S).into()),
        })
    }

    async fn for_client(
        &self,
        url: &TransportUrl,
        client: &str,
    ) -> Result<MqttOptions, TransportError> {
        let login = self.credentials.of(url, default_port(url));
        login.only(url, &["user", "password", "certificate", "key"])?;
        let server = (
            url.host().to_owned(),
            url.port().unwrap_or(default_port(url)),
        );
        let mut options = MqttOptions::new(client, server.clone());
        options
            .set_socket_connector(move |_, _| dial(server.clone()))
            .set_keep_alive(KEEP_ALIVE_S)
            .set_connect_timeout(ANSWER_TIME_MAX)
            .set_clean_start(false)
            .set_session_expiry_interval(Some(SESSION_EXPIRY_S))
            .set_session_store(EmptySession(client.to_owned()))
            .set_ack_mode(AckMode::Manual)
            .set_outgoing_inflight_upper_limit(SENT_IN_FLIGHT_MAX)
            // Mosquitto drops the messages that exceed this number and its queue. The receiver bounds its own memory.
            .set_receive_maximum(Some(u16::MAX))
            .set_max_packet_size(Some(PACKET_BYTES_MAX));
        match (login.get("user"), login.get("password")) {
            (Some(user), Some(password)) => options.set_credentials(user, password.to_owned()),
            (Some(user), None) => options.set_username(user),
            (None, Some(password)) => options.set_password(password.to_owned()),
            (None, None) => &mut options,
        };
        if has_tls(url) {
            let config = tls::config(self.tls_ca.clone(), login).await?;
            options.set_transport(rumqttc::Transport::tls_with_config(
                TlsConfiguration::Rustls(config),
            ));
        } else if login.get("certificate").is_some() {
            let detail = format!("{url}: a client certificate needs the scheme mqtt+tls");
            return Err(TransportError::new(TransportErrorKind::BadOptions, detail));
        }
        Ok(options)
    }
}

pub(crate) fn has_tls(url: &TransportUrl) -> bool {
    url.scheme().ends_with("+tls")
}

pub(crate) fn default_port(url: &TransportUrl) -> u16 {
    if has_tls(url) { 8883 } else { 1883 }
}

async fn dial(server: (String, u16)) -> io::Result<Pin<Box<TimeoutStream<TcpStream>>>> {
    let socket = dhlrs_net::connect_to_any(lookup_host(server).await?).await?;
    socket.set_nodelay(true)?;
    let mut socket = TimeoutStream::new(socket);
    socket.set_read_timeout(Some(SILENCE_MAX));
    socket.set_write_timeout(Some(SILENCE_MAX));
    Ok(Box::pin(socket))
}
