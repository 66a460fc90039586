//! Tracks the servers of a clustered broker.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::{TransportError, TransportUrl};

/// The maximum number of servers that are remembered for one broker.
const LEARNT_SERVERS_MAX: usize = 16;

/// The cluster servers that each broker has advertised, keyed by the server in the broker's URL.
#[derive(Debug, Default)]
pub struct KnownServers(Mutex<BTreeMap<String, Vec<String>>>);

impl KnownServers {
    /// Returns one variant of `url` per candidate server: first the URL's own server, then the `also=` servers, then
    /// the servers that the broker has advertised.
    pub fn of(&self, url: &TransportUrl) -> Vec<TransportUrl> {
        let learnt = self.learnt().get(&url.authority().to_string()).cloned();
        let others = url
            .also()
            .chain(learnt.iter().flatten().map(String::as_str));
        let mut servers = vec![url.clone().without_also()];
        for other in others.filter_map(|server| url.at_server(server).ok()) {
            if !servers.contains(&other) {
                servers.push(other);
            }
        }
        servers
    }

    /// Remembers the servers, each as `HOST:PORT`, that the broker of `url` has advertised. At the limit, the oldest
    /// servers are forgotten.
    pub fn learn(&self, url: &TransportUrl, servers: impl IntoIterator<Item = String>) {
        let mut servers: Vec<String> = servers.into_iter().take(LEARNT_SERVERS_MAX).collect();
        let mut learnt = self.learnt();
        let known = learnt.entry(url.authority().to_string()).or_default();
        // Keep previously known servers too, because a broker advertises only the servers that are currently up.
        known.retain(|server| !servers.contains(server));
        servers.append(known);
        servers.truncate(LEARNT_SERVERS_MAX);
        *known = servers;
    }

    /// Connects to the first server that works.
    ///
    /// # Errors
    ///
    /// Returns the first permanent error, or else the error of the URL's own server.
    pub async fn first<T, F>(
        &self,
        url: &TransportUrl,
        connect: impl Fn(TransportUrl) -> F,
    ) -> Result<T, TransportError>
    where
        F: Future<Output = Result<T, TransportError>>,
    {
        let mut worst = match connect(url.clone().without_also()).await {
            Ok(connected) => return Ok(connected),
            Err(error) => error,
        };
        for server in self.of(url).into_iter().skip(1) {
            match connect(server).await {
                Ok(connected) => return Ok(connected),
                Err(error) if worst.kind().is_transient() && !error.kind().is_transient() => {
                    worst = error
                }
                Err(_) => {}
            }
        }
        Err(worst)
    }

    fn learnt(&self) -> MutexGuard<'_, BTreeMap<String, Vec<String>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
