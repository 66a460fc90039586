//! Signed-in users and their quotas. A new token does not reset a quota.

use std::collections::{HashMap, HashSet};
use std::convert::Infallible;

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use axum::http::request::Parts;
use dhlrs_node_core::NodeHandle;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::Principal;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::access::jwt::Jwt;
use crate::access::jwt::user::User;
use crate::access::{bearer, keys, no_token};
use crate::mutex::lock;
use crate::response::failure::Failure;
use crate::response::spool::Room;

/// The maximum number of in-flight requests for one user.
const USER_REQUESTS_MAX: usize = 128;
/// The maximum number of idempotency keys of one user in a [`PERIOD`]. A series counts as two keys.
const USER_KEYS_MAX: usize = 16_384;
const USER_UPLOAD_BYTES_MAX: u64 = dhlrs_blob::BLOB_BYTES_MAX;
const PERIOD: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Users {
    jwt: Jwt,
    node: NodeHandle,
    /// The tasks that fetch keys and end sign-ins. They end with the router.
    fetching: OnceLock<JoinSet<Option<Infallible>>>,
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
    keys: Mutex<KeyCount>,
    pub(crate) uploads: Room,
}

/// The idempotency keys of one user in this period.
#[derive(Debug, Default)]
struct KeyCount {
    single: usize,
    series: HashSet<[u8; 16]>,
}

/// The idempotency key of a request.
#[derive(Clone, Copy, Debug)]
enum Key {
    Missing,
    Single,
    InSeries([u8; 16]),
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
        let user = Arc::new(self.jwt.user_of(token, &self.node).await?);
        request.extensions.insert(user.clone());
        self.charge(request)?;
        Ok(user.principal.clone())
    }

    /// Counts a request, or a call of a batch, against the quota of its user, if it has one.
    pub(crate) fn charge(&self, request: &mut Parts) -> Result<(), Failure> {
        let Some(user) = User::of(request) else {
            return Ok(());
        };
        let key = match keys::series(request) {
            Some(series) => Key::InSeries(series.id),
            None if request.headers.contains_key(keys::HEADER) => Key::Single,
            None => Key::Missing,
        };
        let share = lock(&self.shares).take(&user.identity, key, Instant::now())?;
        request.extensions.insert(share);
        Ok(())
    }

    fn start_fetching(&self) {
        self.fetching.get_or_init(|| {
            let (supervisor, mut tasks) = (self.node.supervisor(), JoinSet::new());
            let following = self.jwt.clone().follow_keys(self.node.clone());
            tasks.spawn(supervisor.task("the fetcher of keys for JWTs", following));
            let ending = self.jwt.end_outdated_sign_ins(self.node.clone());
            tasks.spawn(supervisor.task("the guard of sign-ins", ending));
            tasks
        });
    }
}

impl Share {
    /// Returns `None` if the request has no valid JWT.
    pub(crate) fn of(request: &Parts) -> Option<&Arc<Self>> {
        request.extensions.get()
    }
}

impl KeyCount {
    fn admits(&mut self, key: Key) -> bool {
        match key {
            Key::Missing => {}
            Key::InSeries(id) if self.series.contains(&id) => {}
            _ if self.single + 2 * self.series.len() >= USER_KEYS_MAX => return false,
            Key::Single => self.single += 1,
            Key::InSeries(id) => _ = self.series.insert(id),
        }
        true
    }
}

impl Shares {
    fn take(&mut self, identity: &str, key: Key, now: Instant) -> Result<Arc<Share>, Failure> {
        if now >= self.period_began + PERIOD {
            self.period_began = now;
            self.by_identity.retain(|_, share| {
                *lock(&share.keys) = KeyCount::default();
                Arc::strong_count(share) > 1
            });
        }
        let share = self.by_identity.entry(identity.to_owned());
        let share = share.or_insert_with(|| {
            Arc::new(Share {
                keys: Mutex::default(),
                uploads: Room::new(USER_UPLOAD_BYTES_MAX),
            })
        });
        let message = if Arc::strong_count(share) > USER_REQUESTS_MAX {
            format!("limit reached: {USER_REQUESTS_MAX} requests of this user are in flight")
        } else if !lock(&share.keys).admits(key) {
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
    fn a_series_is_counted_once() {
        let mut count = KeyCount::default();
        let series = |id: usize| Key::InSeries((id as u128).to_le_bytes());
        assert_eq!(
            (0..).find(|id| !count.admits(series(*id))),
            Some(USER_KEYS_MAX / 2)
        );
        assert!(count.admits(series(0)));
        assert!(!count.admits(Key::Single));
    }

    #[test]
    fn a_user_at_a_limit_leaves_others_their_share() {
        let now = Instant::now();
        let mut shares = Shares {
            by_identity: HashMap::new(),
            period_began: now,
        };
        let in_flight = Vec::from_iter(std::iter::from_fn(|| {
            shares.take("ada", Key::Missing, now).ok()
        }));
        assert_eq!(in_flight.len(), USER_REQUESTS_MAX);
        let keys = std::iter::from_fn(|| shares.take("bo", Key::Single, now).ok());
        assert_eq!(keys.count(), USER_KEYS_MAX);
        assert!(shares.take("bo", Key::Missing, now).is_ok());

        assert!(shares.take("bo", Key::Single, now + PERIOD).is_ok());
        assert!(shares.take("ada", Key::Single, now + PERIOD).is_err());
        drop(in_flight);
        assert!(shares.take("ada", Key::Single, now + PERIOD).is_ok());
    }
}
