//! Named endpoints and the links between them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use tokio::sync::mpsc;

use super::MemoryOptions;
use super::broker::MemoryBroker;
use super::channel::MemoryChannel;
use super::link::MemoryLink;
use super::topic::MemoryTopic;
use crate::{
    Channel, Keeps, Listener, Topic, Transport, TransportError, TransportErrorKind, TransportUrl,
    check_use,
};

/// The maximum number of channels in a listener's accept backlog. While the backlog is full, `connect` waits.
pub const MEMORY_BACKLOG_MAX: usize = 64;

const SCHEME: &str = "memory";

/// An in-memory network of named endpoints. Each endpoint is a [`Transport`] for `memory://NAME`. Any two endpoints are
/// joined by a [`MemoryLink`] that a test can cut, stall and heal. Clones share the same bus.
#[derive(Clone, Debug)]
pub struct MemoryBus {
    state: Arc<Mutex<State>>,
    options: MemoryOptions,
}

#[derive(Debug, Default)]
struct State {
    listeners: BTreeMap<Box<str>, mpsc::Sender<MemoryChannel>>,
    // Keyed by the two names in sorted order, because a link has no direction.
    links: BTreeMap<(Box<str>, Box<str>), MemoryLink>,
    brokers: BTreeMap<Box<str>, MemoryBroker>,
}

/// A named endpoint on a [`MemoryBus`]. It connects under its own name, and can listen only at that name.
#[derive(Clone, Debug)]
pub struct MemoryEndpoint {
    bus: MemoryBus,
    url: TransportUrl,
}

impl MemoryBus {
    /// Creates a bus with the default options.
    pub fn new() -> Self {
        Self::with_options(MemoryOptions::default())
    }

    /// Creates a bus whose channels use `options`.
    pub fn with_options(options: MemoryOptions) -> Self {
        Self {
            state: Arc::default(),
            options,
        }
    }

    /// Returns the endpoint called `name`.
    ///
    /// # Errors
    ///
    /// `BadUrl` if `name` cannot be the host of a [`TransportUrl`].
    pub fn endpoint(&self, name: &str) -> Result<MemoryEndpoint, TransportError> {
        let url: TransportUrl = format!("{SCHEME}://{name}").parse()?;
        if url.host() != name {
            return Err(bad_url(&url, "an endpoint must be a bare name"));
        }
        Ok(MemoryEndpoint {
            bus: self.clone(),
            url,
        })
    }

    /// Returns the link between two endpoints. The endpoints need not exist yet.
    pub fn link(&self, one: &str, other: &str) -> MemoryLink {
        let (low, high) = if one <= other {
            (one, other)
        } else {
            (other, one)
        };
        let mut state = self.state();
        let link = state
            .links
            .entry((low.into(), high.into()))
            .or_insert_with(MemoryLink::new);
        link.clone()
    }

    /// Returns the broker called `name`, which keeps the topics `memory://NAME/TOPIC`. The broker is started on first
    /// use.
    pub fn broker(&self, name: &str) -> MemoryBroker {
        let mut state = self.state();
        state.brokers.entry(name.into()).or_default().clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for MemoryBus {
    fn default() -> Self {
        Self::new()
    }
}

#[async_trait]
impl Transport for MemoryEndpoint {
    async fn connect(&self, url: &TransportUrl) -> Result<Box<dyn Channel>, TransportError> {
        check(url)?;
        let link = self.bus.link(self.url.host(), url.host());
        let mut watch = link.watch();
        let unavailable = |why: &str| {
            TransportError::new(TransportErrorKind::Unavailable, format!("{url}: {why}"))
        };
        let cuts = loop {
            let state = *watch.borrow_and_update();
            if state.cut {
                return Err(unavailable("the link is cut"));
            }
            if !state.stalled {
                break state.cuts;
            }
            // The sender lives in `link`, so this cannot fail.
            let _ = watch.changed().await;
        };
        let listener = self.bus.state().listeners.get(url.host()).cloned();
        let Some(listener) = listener else {
            return Err(unavailable("nothing listens there"));
        };
        let slot = listener
            .reserve()
            .await
            .map_err(|_| unavailable("nothing listens there"))?;
        let (near, far) =
            MemoryChannel::over(&link, cuts, self.bus.options, self.url.host(), url.host());
        slot.send(far);
        Ok(Box::new(near))
    }

    async fn listen(&self, url: &TransportUrl) -> Result<Box<dyn Listener>, TransportError> {
        check(url)?;
        if url.host() != self.url.host() {
            return Err(bad_url(
                url,
                &format!("this endpoint listens at {} only", self.url),
            ));
        }
        let mut state = self.bus.state();
        if state
            .listeners
            .get(url.host())
            .is_some_and(|known| !known.is_closed())
        {
            return Err(TransportError::new(
                TransportErrorKind::AddressInUse,
                format!("{url}: this endpoint listens already"),
            ));
        }
        let (sender, incoming) = mpsc::channel(MEMORY_BACKLOG_MAX);
        state.listeners.insert(url.host().into(), sender);
        let incoming = tokio::sync::Mutex::new(incoming);
        Ok(Box::new(MemoryListener {
            url: self.url.clone(),
            incoming,
        }))
    }

    async fn topic(
        &self,
        url: &TransportUrl,
        keeps: Keeps,
    ) -> Result<Box<dyn Topic>, TransportError> {
        check_scheme(url)?;
        let name = url.topic()?;
        let topic = MemoryTopic::open(self.bus.broker(url.host()), name, url).await?;
        check_use(&topic, url, keeps).await?;
        Ok(Box::new(topic))
    }
}

struct MemoryListener {
    url: TransportUrl,
    incoming: tokio::sync::Mutex<mpsc::Receiver<MemoryChannel>>,
}

#[async_trait]
impl Listener for MemoryListener {
    fn url(&self) -> &TransportUrl {
        &self.url
    }

    fn is_local(&self) -> bool {
        true
    }

    async fn accept(&self) -> Result<Box<dyn Channel>, TransportError> {
        match self.incoming.lock().await.recv().await {
            Some(channel) => Ok(Box::new(channel)),
            // This would require another listener to take the name, which is impossible while this listener exists.
            None => Err(TransportError::new(
                TransportErrorKind::Closed,
                "the listener has stopped",
            )),
        }
    }
}

fn check(url: &TransportUrl) -> Result<(), TransportError> {
    check_scheme(url)?;
    if url.port().is_some() || !url.path().is_empty() {
        return Err(bad_url(url, "write memory://NAME"));
    }
    Ok(())
}

fn check_scheme(url: &TransportUrl) -> Result<(), TransportError> {
    if url.scheme() == SCHEME {
        return Ok(());
    }
    Err(bad_url(url, "this transport supports memory:// only"))
}

fn bad_url(url: &TransportUrl, why: &str) -> TransportError {
    TransportError::new(TransportErrorKind::BadUrl, format!("{url}: {why}"))
}
