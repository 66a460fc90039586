//! The principals of a node that are not in its access file.

use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use dhlrs_wire::access::{Permit, Principal, PrincipalKind};
use futures_util::future::BoxFuture;

/// A server that runs alongside the node, and authenticates its own callers.
#[doc(hidden)]
pub trait PrincipalSource: Debug + Send + Sync {
    /// Returns the principal for callers without a credential, if the server admits such callers.
    fn anonymous(&self) -> Option<Principal>;

    /// An error explains why the claims in the name do not yield a principal.
    fn named<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Vec<Principal>, String>>;

    /// Says, for each line of rights that gives the named caller nothing, why that is.
    fn unmet_lines<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Vec<String>>;
}

/// The principals of a node that need no line in its access file.
#[derive(Debug)]
pub struct Principals {
    /// Whether only keys and tokens count, even for the node's own user.
    pub(crate) requires_auth: bool,
    /// The principals from the options and the listeners.
    configured: Mutex<Vec<Principal>>,
    servers: Mutex<Vec<Weak<dyn PrincipalSource>>>,
}

impl Principals {
    /// Starts with the principals from the options.
    pub fn new(requires_auth: bool, configured: Vec<Principal>) -> Self {
        Self {
            requires_auth,
            configured: Mutex::new(configured),
            servers: Mutex::default(),
        }
    }

    pub(crate) fn add_open_listener(&self, url: String) {
        let principal = Principal::new(PrincipalKind::Loopback, url, vec![Permit::ADMIN]);
        let mut configured = lock(&self.configured);
        if !configured.contains(&principal) {
            configured.push(principal);
        }
    }

    pub(crate) fn add_server(&self, server: Weak<dyn PrincipalSource>) {
        let mut servers = lock(&self.servers);
        servers.retain(|server| server.strong_count() > 0);
        servers.push(server);
    }

    /// Returns the principals that have rights without a line in the access file.
    pub fn unlisted(&self) -> Vec<Principal> {
        let mut all = lock(&self.configured).clone();
        all.extend(
            self.servers()
                .iter()
                .filter_map(|server| server.anonymous()),
        );
        all
    }

    /// Returns the running servers that have principals of their own.
    pub fn servers(&self) -> Vec<Arc<dyn PrincipalSource>> {
        lock(&self.servers)
            .iter()
            .filter_map(Weak::upgrade)
            .collect()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
