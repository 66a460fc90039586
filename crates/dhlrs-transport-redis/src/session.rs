//! One connection to a server. When it is lost, it stays lost.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use dhlrs_transport::{Credentials, TransportError, TransportErrorKind, TransportUrl};
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, Cmd, ConnectionAddr, IntoConnectionInfo, ProtocolVersion,
    RedisConnectionInfo, RedisResult, TlsCertificates, Value,
};

use crate::error::{connect_failed, request_failed};

pub(crate) const DEFAULT_PORT: u16 = 6379;

const PROPERTIES: &[&str] = &["user", "password"];
const CONNECT_MS_MAX: u64 = 5_000;
/// After this time without an answer the server counts as lost.
pub(crate) const REQUEST_MS_MAX: u64 = 10_000;
/// How long the server keeps a reader waiting for a record.
pub(crate) const BLOCK_MS: u64 = 5_000;

/// What every connection of a transport needs.
pub(crate) struct Options {
    pub(crate) credentials: Credentials,
    /// CAs in PEM instead of those of the system.
    pub(crate) tls_ca: Option<Vec<u8>>,
}

pub(crate) struct Session {
    pub(crate) url: TransportUrl,
    client: Client,
    pub(crate) connection: MultiplexedConnection,
    is_lost: AtomicBool,
}

impl Session {
    pub(crate) async fn connect(
        url: &TransportUrl,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let client = client(url, options, ProtocolVersion::RESP2)?;
        let connection = connect(&client, config(REQUEST_MS_MAX)).await;
        Ok(Self {
            url: url.clone(),
            client,
            connection: connection.map_err(|err| connect_failed(url, err))?,
            is_lost: AtomicBool::new(false),
        })
    }

    /// Another connection to this server, on which a command may wait for a record.
    pub(crate) async fn blocking(&self) -> RedisResult<MultiplexedConnection> {
        connect(&self.client, config(BLOCK_MS + REQUEST_MS_MAX)).await
    }

    pub(crate) async fn ask(&self, command: &Cmd) -> Result<Value, TransportError> {
        let answer = command.query_async(&mut self.connection.clone()).await;
        answer.map_err(|err| self.failed(err))
    }

    pub(crate) fn failed(&self, err: redis::RedisError) -> TransportError {
        if !err.is_io_error() {
            return request_failed(&self.url, err);
        }
        self.is_lost.store(true, Ordering::Relaxed);
        let detail = format!("{}: {err}; open the topic again", self.url);
        TransportError::caused_by(TransportErrorKind::Closed, detail, err)
    }

    pub(crate) fn malformed(&self, command: &str) -> TransportError {
        let why = format!("{}: unexpected form of the answer to {command}", self.url);
        TransportError::new(TransportErrorKind::WrongProtocol, why)
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }
}

pub(crate) fn client(
    url: &TransportUrl,
    options: &Options,
    protocol: ProtocolVersion,
) -> Result<Client, TransportError> {
    let credentials = options.credentials.of(url, DEFAULT_PORT);
    credentials.only(url, PROPERTIES)?;
    let mut login = RedisConnectionInfo::default().set_protocol(protocol);
    if let Some(user) = credentials.get("user") {
        login = login.set_username(user);
    }
    if let Some(password) = credentials.get("password") {
        login = login.set_password(password);
    }
    let (host, port) = (url.host().to_owned(), url.port().unwrap_or(DEFAULT_PORT));
    let tls = url.scheme() == "redis+tls";
    let address = if tls {
        ConnectionAddr::TcpTls {
            host,
            port,
            insecure: false,
            tls_params: None,
        }
    } else {
        ConnectionAddr::Tcp(host, port)
    };
    let server = address.into_connection_info();
    let client = server.and_then(|server| {
        let server = server.set_redis_settings(login);
        if !tls {
            return Client::open(server);
        }
        let certificates = TlsCertificates {
            client_tls: None,
            root_cert: options.tls_ca.clone(),
        };
        Client::build_with_tls(server, certificates)
    });
    client.map_err(|err| {
        let detail = format!("{url}: {err}");
        TransportError::caused_by(TransportErrorKind::BadOptions, detail, err)
    })
}

pub(crate) fn config(request_ms_max: u64) -> AsyncConnectionConfig {
    AsyncConnectionConfig::new()
        .set_connection_timeout(Some(Duration::from_millis(CONNECT_MS_MAX)))
        .set_response_timeout(Some(Duration::from_millis(request_ms_max)))
}

pub(crate) async fn connect(
    client: &Client,
    config: AsyncConnectionConfig,
) -> RedisResult<MultiplexedConnection> {
    client
        .get_multiplexed_async_connection_with_config(&config)
        .await
}
