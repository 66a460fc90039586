//! A single connection to a server. It never reconnects.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_nats::jetstream::{Context, ContextBuilder};
use async_nats::{AuthError, Client, ConnectOptions, Event, ServerError};
use dhlrs_transport::{Credentials, KnownServers, TransportError, TransportUrl};
use tokio::sync::watch;
use tracing::warn;

use crate::error::connect_failed;
use crate::login::{Login, with_tls};

pub(crate) const DEFAULT_PORT: u16 = 4222;

const CONNECT_MS_MAX: u64 = 10_000;
/// The request timeout in ms. After a timeout, the connection counts as lost.
const REQUEST_MS_MAX: u64 = 10_000;
/// The ping interval in ms. Two unanswered pings close the connection.
const PING_MS: u64 = 10_000;

/// The options shared by all connections of a transport.
#[derive(Default)]
pub(crate) struct Options {
    pub(crate) credentials: Credentials,
    pub(crate) tls_ca: Option<PathBuf>,
    pub(crate) servers: KnownServers,
    /// Whether the warning that the account may not delete consumers has been logged.
    pub(crate) has_warned: Arc<AtomicBool>,
}

/// A connection with its JetStream. It never reconnects, because the client library would then send queued messages to
/// a server that may have been rolled back.
pub(crate) struct Session {
    pub(crate) context: Context,
    lost: watch::Sender<bool>,
    refusal: watch::Receiver<Option<String>>,
}

impl Session {
    pub(crate) async fn connect(
        url: &TransportUrl,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let connect = |server| Self::connect_to(url, server, options);
        let session = options.servers.first(url, connect).await?;
        options
            .servers
            .learn(url, session.client().server_info().connect_urls);
        Ok(session)
    }

    /// Connects to one server. The credentials configured for the server in `url` are used for every server of the
    /// cluster.
    async fn connect_to(
        url: &TransportUrl,
        server: TransportUrl,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let credentials = options.credentials.of(url, DEFAULT_PORT);
        let login = Arc::new(Login::new(url, &credentials).await?);
        let is_connected = Arc::new(AtomicBool::new(false));
        let connected = Arc::clone(&is_connected);
        let mut connect = ConnectOptions::with_auth_callback(move |nonce| {
            // Prevent reconnecting: a failed login, together with the limit of one attempt, stops the library's task.
            let auth = if connected.load(Ordering::Relaxed) {
                Err(AuthError::new("the connection was lost"))
            } else {
                login.auth(&nonce)
            };
            std::future::ready(auth)
        });
        let tls = url.scheme() == "nats+tls";
        if tls {
            dhlrs_net::ensure_tls_provider();
        }
        if let Some(ca) = options.tls_ca.as_ref().filter(|_| tls) {
            connect = connect.add_root_certificates(ca.clone());
        }
        let lost = watch::Sender::new(false);
        let refusal = watch::Sender::new(None);
        let refused = refusal.subscribe();
        let disconnected = lost.clone();
        let has_warned = Arc::clone(&options.has_warned);
        let connect = with_tls(connect, url, &credentials)?
            .name("dhlrs")
            .require_tls(tls)
            .max_reconnects(1)
            .ignore_discovered_servers()
            .connection_timeout(Duration::from_millis(CONNECT_MS_MAX))
            .request_timeout(Some(Duration::from_millis(REQUEST_MS_MAX)))
            .ping_interval(Duration::from_millis(PING_MS))
            .event_callback(move |event| {
                match event {
                    Event::Disconnected | Event::Closed => {
                        disconnected.send_replace(true);
                    }
                    // The server removes an unused consumer by itself, so only warn.
                    Event::ServerError(ServerError::Other(why))
                        if why.contains(".CONSUMER.DELETE.") =>
                    {
                        let is_first = !has_warned.swap(true, Ordering::Relaxed);
                        if is_first {
                            warn!(
                                "unused JetStream consumers remain on the server for two minutes, \
                                because the account may not delete them: {why}"
                            );
                        }
                    }
                    Event::ServerError(ServerError::Other(why)) if is_refusal(&why) => {
                        refusal.send_replace(Some(why));
                    }
                    _ => {}
                }
                std::future::ready(())
            });
        let port = server.port().unwrap_or(DEFAULT_PORT);
        let address = format!("nats://{}", server.clone().with_port(port).authority());
        let client = connect.connect(address).await;
        let client = client.map_err(|err| connect_failed(&server, err))?;
        is_connected.store(true, Ordering::Relaxed);
        let context = ContextBuilder::new().timeout(Duration::from_millis(REQUEST_MS_MAX));
        let context = match credentials.get("domain") {
            Some(domain) => context.domain(domain).build(client),
            None => context.build(client),
        };
        Ok(Self {
            context,
            lost,
            refusal: refused,
        })
    }

    pub(crate) fn client(&self) -> Client {
        self.context.client()
    }

    pub(crate) fn is_lost(&self) -> bool {
        *self.lost.borrow()
    }

    /// Marks the connection as lost because the server does not respond. This closes the topic handle.
    pub(crate) fn give_up(&self) {
        self.lost.send_replace(true);
    }

    /// Waits until the connection is lost.
    pub(crate) async fn lost(&self) {
        let mut lost = self.lost.subscribe();
        // The sender lives in `self`, so this cannot fail.
        let _ = lost.wait_for(|lost| *lost).await;
    }

    /// Returns the server's most recent permission error. The denied request itself gets no response.
    pub(crate) fn refusal(&self) -> Option<String> {
        self.refusal.borrow().clone()
    }

    /// Waits until the server reports a permission error.
    pub(crate) async fn refused(&self) {
        let mut refusal = self.refusal.clone();
        if refusal.wait_for(Option::is_some).await.is_err() {
            // The library's task has stopped, so requests fail with their own errors.
            std::future::pending::<()>().await;
        }
    }
}

fn is_refusal(error: &str) -> bool {
    error.to_ascii_lowercase().contains("permissions violation")
}
