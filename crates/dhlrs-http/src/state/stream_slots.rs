//! Slots that limit the number of event streams.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::request::Parts;
use dhlrs_wire::RefusalKind;
use tokio::time::Instant;

use crate::access::identity;
use crate::access::jwt::user::User;
use crate::mutex::lock;
use crate::response::failure::Failure;
use crate::state::Api;
use crate::state::lasting_connections::LastingConnection;

/// The default of [`Options::streams_max`](crate::Options::streams_max). If the limit is not set explicitly, a single access token may use all
/// streams.
pub const STREAMS_MAX: usize = 256;
/// The maximum number of streams for a signed-in user. If a tenth of the server's stream limit is lower, that limit
/// applies.
const USER_STREAMS_MAX: usize = 64;
const WARNING_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct StreamSlots {
    pub(crate) taken: usize,
    by_token: HashMap<blake3::Hash, usize>,
    warned_at: Option<Instant>,
}

/// A stream slot, which is released on drop.
#[derive(Debug)]
pub(crate) struct StreamSlot {
    places: Arc<Mutex<StreamSlots>>,
    token: blake3::Hash,
    _connection: Option<LastingConnection>,
    /// The time after which the token expires. `None`: it never does.
    pub(crate) lifetime: Option<Duration>,
}

/// Marks a request that has no connection of its own.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OverSocket;

pub(crate) fn reserve(api: &Api, request: &Parts) -> Result<StreamSlot, Failure> {
    let (shared, options) = (&api.places, &api.options);
    let token = blake3::hash(identity(request));
    let all_max = options.streams_max.unwrap_or(STREAMS_MAX);
    let is_divided = options.streams_max.is_some() && options.callers.need_tokens();
    let token_max = all_max - all_max / 10;
    let user = User::of(request);
    let user_max = USER_STREAMS_MAX.min(all_max.div_ceil(10));
    let mut places = lock(shared);
    let message = if places.taken >= all_max {
        format!("limit reached: {all_max} event streams are open (--streams-max)")
    } else if user.is_some() && places.by_token.get(&token) >= Some(&user_max) {
        format!("limit reached: {user_max} event streams of one user are open")
    } else if is_divided && places.by_token.get(&token) >= Some(&token_max) {
        format!(
            "limit reached: {token_max} event streams of one token are open (90% of --streams-max)"
        )
    } else {
        places.taken += 1;
        *places.by_token.entry(token).or_default() += 1;
        return Ok(StreamSlot {
            places: shared.clone(),
            token,
            _connection: request
                .extensions
                .get::<OverSocket>()
                .is_none()
                .then(|| api.lasting_connections.add()),
            lifetime: user.map(|user| user.time_left()),
        });
    };
    if places
        .warned_at
        .is_none_or(|at| at.elapsed() >= WARNING_PAUSE)
    {
        tracing::warn!("refused a stream: {message}");
        places.warned_at = Some(Instant::now());
    }
    Err(Failure::refused(RefusalKind::Overloaded, message))
}

impl Drop for StreamSlot {
    fn drop(&mut self) {
        let mut places = lock(&self.places);
        places.taken -= 1;
        if let Some(taken @ 2..) = places.by_token.remove(&self.token) {
            places.by_token.insert(self.token, taken - 1);
        }
    }
}
