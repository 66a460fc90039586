//! A single connection to a server. It never reconnects.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use dhlrs_transport::{
    Credentials, KnownServers, ServerCredentials, TransportError, TransportErrorKind, TransportUrl,
};
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, ClientTlsConfig, Cmd, ConnectionAddr, IntoConnectionInfo,
    ProtocolVersion, RedisConnectionInfo, RedisResult, TlsCertificates, Value,
};

use crate::error::{connect_failed, request_failed};

pub(crate) const DEFAULT_PORT: u16 = 6379;

const PROPERTIES: &[&str] = &["user", "password", "cert", "key"];
const CONNECT_MS_MAX: u64 = 5_000;
/// The request timeout in ms. After a timeout, the connection counts as lost.
pub(crate) const REQUEST_MS_MAX: u64 = 10_000;
/// The timeout of a blocking read at the server, in ms.
pub(crate) const BLOCK_MS: u64 = 5_000;

/// The options shared by all connections of a transport.
#[derive(Default)]
pub(crate) struct Options {
    pub(crate) credentials: Credentials,
    /// CA certificates in PEM, which replace the system's CAs.
    pub(crate) tls_ca: Option<Vec<u8>>,
    pub(crate) servers: KnownServers,
}

pub(crate) struct Session {
    pub(crate) url: TransportUrl,
    client: Client,
    pub(crate) connection: MultiplexedConnection,
    is_lost: AtomicBool,
    /// Whether an append found that the stream's hash of latest values was missing. That append may have recreated the
    /// hash.
    pub(crate) has_missed_hash: AtomicBool,
}

impl Session {
    /// Connects to one of the URL's servers, using the credentials configured for the URL's first server.
    pub(crate) async fn connect(
        url: &TransportUrl,
        server: TransportUrl,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let client = client(url, &server, options, ProtocolVersion::RESP2)?;
        let connection = connect(&client, config(REQUEST_MS_MAX)).await;
        Ok(Self {
            connection: connection.map_err(|err| connect_failed(&server, err))?,
            url: server,
            client,
            is_lost: AtomicBool::new(false),
            has_missed_hash: AtomicBool::new(false),
        })
    }

    /// Opens a separate connection to this server, for blocking reads.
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
        let why = format!(
            "{}: the server's reply to {command} has an unexpected format",
            self.url
        );
        TransportError::new(TransportErrorKind::WrongProtocol, why)
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }
}

pub(crate) fn client(
    url: &TransportUrl,
    server: &TransportUrl,
    options: &Options,
    protocol: ProtocolVersion,
) -> Result<Client, TransportError> {
    let credentials = options.credentials.of(url, DEFAULT_PORT);
    credentials.only(url, PROPERTIES)?;
    let mut login = RedisConnectionInfo::default()
        .set_protocol(protocol)
        .set_db(url.db().unwrap_or(0).into());
    if let Some(user) = credentials.get("user") {
        login = login.set_username(user);
    }
    if let Some(password) = credentials.get("password") {
        login = login.set_password(password);
    }
    let (host, port) = (
        server.host().to_owned(),
        server.port().unwrap_or(DEFAULT_PORT),
    );
    let client_tls = certificate(url, &credentials)?;
    let tls = url.scheme() == "redis+tls";
    let address = if tls {
        dhlrs_net::ensure_tls_provider();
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
            client_tls,
            root_cert: options.tls_ca.clone(),
        };
        Client::build_with_tls(server, certificates)
    });
    client.map_err(|err| {
        let detail = format!("{url}: {err}");
        TransportError::caused_by(TransportErrorKind::BadOptions, detail, err)
    })
}

/// Returns the certificate of the client, and its key.
fn certificate(
    url: &TransportUrl,
    credentials: &ServerCredentials,
) -> Result<Option<ClientTlsConfig>, TransportError> {
    let bad = |why: String| {
        let detail = format!(
            "credentials for {}://{}: {why}",
            url.scheme(),
            url.authority()
        );
        TransportError::new(TransportErrorKind::BadOptions, detail)
    };
    let read = |file: &str| {
        std::fs::read(file).map_err(|err| bad(format!("cannot read the file {file:?}: {err}")))
    };
    match (credentials.get("cert"), credentials.get("key")) {
        (None, None) => Ok(None),
        (Some(cert), Some(key)) if url.scheme() == "redis+tls" => Ok(Some(ClientTlsConfig {
            client_cert: read(cert)?,
            client_key: read(key)?,
        })),
        _ => Err(bad(
            "a client certificate needs both `cert` and `key`, and the scheme redis+tls://"
                .to_owned(),
        )),
    }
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
