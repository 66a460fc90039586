//! The places for event streams.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::http::request::Parts;
use dhlrs_wire::RefusalKind;
use tokio::time::Instant;

use crate::access::bearer;
use crate::access::options::{Callers, Options};
use crate::mutex::lock;
use crate::response::failure::Failure;

/// The default of [`Options::streams_max`]. One token may take all of these.
pub const STREAMS_MAX: usize = 256;
const WARNING_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Places {
    pub(crate) taken: usize,
    by_token: HashMap<blake3::Hash, usize>,
    warned_at: Option<Instant>,
}

/// A place that is taken until this is dropped.
#[derive(Debug)]
pub(crate) struct Place {
    places: Arc<Mutex<Places>>,
    token: blake3::Hash,
}

pub(crate) fn reserve(
    shared: &Arc<Mutex<Places>>,
    options: &Options,
    request: &Parts,
) -> Result<Place, Failure> {
    let token = blake3::hash(bearer(request).unwrap_or_default());
    let all_max = options.streams_max.unwrap_or(STREAMS_MAX);
    let is_divided = options.streams_max.is_some() && matches!(options.callers, Callers::With(_));
    let token_max = all_max - all_max / 10;
    let mut places = lock(shared);
    let message = if places.taken >= all_max {
        format!("{all_max} event streams are open, the limit of --streams-max")
    } else if is_divided && places.by_token.get(&token) >= Some(&token_max) {
        format!("{token_max} event streams of one token are open, nine tenths of --streams-max")
    } else {
        places.taken += 1;
        *places.by_token.entry(token).or_default() += 1;
        return Ok(Place {
            places: shared.clone(),
            token,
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

impl Drop for Place {
    fn drop(&mut self) {
        let mut places = lock(&self.places);
        places.taken -= 1;
        if let Some(taken @ 2..) = places.by_token.remove(&self.token) {
            places.by_token.insert(self.token, taken - 1);
        }
    }
}
