//! Signed-in users and their quotas. A new token does not reset a quota.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use axum::http::request::Parts;
use dhlrs_node::NodeHandle;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::Principal;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::access::jwt::Jwt;
use crate::access::{bearer, no_token};
use crate::mutex::lock;
use crate::response::failure::Failure;
use crate::response::spool::Room;

/// The maximum number of in-flight requests for one user.
const USER_REQUESTS_MAX: usize = 128;
/// The maximum number of idempotency keys of one user in a [`PERIOD`].
const USER_KEYS_MAX: usize = 16_384;
const USER_UPLOAD_BYTES_MAX: u64 = dhlrs_blob::BLOB_BYTES_MAX;
const PERIOD: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Users {
    jwt: Jwt,
    node: NodeHandle,
    /// The task that fetches keys. It ends with the router.
    fetching: OnceLock<JoinSet<Infallible>>,
    shares: Mutex<Shares>,
}

#[derive(Debug)]
struct Shares {
    by_identity: HashMap<String, Arc<Share>>,
    period_began: Instant,
}

/// The quota of one user. Each in-flight request holds one reference to the quota.
#[derive(Debug)]
pub(crate) struct Share {
    keys: AtomicUsize,
    pub(crate) uploads: Room,
}

impl Users {
    pub(crate) fn new(jwt: Jwt, node: NodeHandle) -> Self {
        jwt.warn_of_lacking_stores(&node);
        let users = Self {
            jwt,
            node,
            fetching: OnceLock::new(),
            shares: Mutex::new(Shares {
                by_identity: HashMap::new(),
                period_began: Instant::now(),
            }),
        };
        // A program can create its router outside of a runtime.
        if tokio::runtime::Handle::try_current().is_ok() {
            users.start_fetching();
        }
        users
    }

    /// Verifies the JWT of a request, and adds its user and that user's quota to the request.
    pub(crate) async fn admit(&self, request: &mut Parts) -> Result<Arc<Principal>, Failure> {
        let Some(token) = bearer(request).filter(|token| token.contains(&b'.')) else {
            return Err(no_token());
        };
        self.start_fetching();
        let user = Arc::new(self.jwt.user_of(&self.node, token).await?);
        let has_key = request.headers.contains_key("idempotency-key");
        let share = lock(&self.shares).take(&user.identity, has_key, Instant::now())?;
        request.extensions.insert(share);
        request.extensions.insert(user.clone());
        Ok(user.principal.clone())
    }

    fn start_fetching(&self) {
        let task = || self.jwt.clone().follow_keys(self.node.clone());
        self.fetching.get_or_init(|| JoinSet::from_iter([task()]));
    }
}

impl Share {
    /// Returns `None` if the request has no valid JWT.
    pub(crate) fn of(request: &Parts) -> Option<&Arc<Self>> {
        request.extensions.get()
    }
}

impl Shares {
    fn take(&mut self, identity: &str, has_key: bool, now: Instant) -> Result<Arc<Share>, Failure> {
        if now >= self.period_began + PERIOD {
            self.period_began = now;
            self.by_identity.retain(|_, share| {
                share.keys.store(0, Ordering::Relaxed);
                Arc::strong_count(share) > 1
            });
        }
        let share = self.by_identity.entry(identity.to_owned());
        let share = share.or_insert_with(|| {
            Arc::new(Share {
                keys: AtomicUsize::new(0),
                uploads: Room::new(USER_UPLOAD_BYTES_MAX),
            })
        });
        let message = if Arc::strong_count(share) > USER_REQUESTS_MAX {
            format!("limit reached: {USER_REQUESTS_MAX} requests of this user are in flight")
        } else if has_key && share.keys.fetch_add(1, Ordering::Relaxed) >= USER_KEYS_MAX {
            format!(
                "limit reached: this user has sent {USER_KEYS_MAX} idempotency keys within a minute"
            )
        } else {
            return Ok(share.clone());
        };
        Err(Failure::refused(RefusalKind::Overloaded, message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_at_a_limit_leaves_others_their_share() {
        let now = Instant::now();
        let mut shares = Shares {
            by_identity: HashMap::new(),
            period_began: now,
        };
        let in_flight = Vec::from_iter(std::iter::from_fn(|| shares.take("ada", false, now).ok()));
        assert_eq!(in_flight.len(), USER_REQUESTS_MAX);
        let keys = std::iter::from_fn(|| shares.take("bo", true, now).ok());
        assert_eq!(keys.count(), USER_KEYS_MAX);
        assert!(shares.take("bo", false, now).is_ok());

        assert!(shares.take("bo", true, now + PERIOD).is_ok());
        assert!(shares.take("ada", true, now + PERIOD).is_err());
        drop(in_flight);
        assert!(shares.take("ada", true, now + PERIOD).is_ok());
    }
}
