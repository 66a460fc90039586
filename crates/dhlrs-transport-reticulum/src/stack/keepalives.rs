//! Retries and echoes of keepalives.
//!
//! Reticulum closes a link after two silent intervals. It sends one keepalive request per interval, and echoes a
//! request only if it has sent nothing for a whole interval. So a request that comes a moment early gets no echo, and
//! the next lost packet closes the link. This module echoes every request, and retries requests that get no echo.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use personal_rns::routing::links::LinkId;
use personal_rns::routing::links::maintenance::{
    KEEPALIVE_ECHO, KEEPALIVE_REQUEST, keepalive_ms_from,
};
use personal_rns::units::RttMillis;
use tokio::time::Instant;

use super::header::{DATA, Header, KEEPALIVE, LINK};

/// Maximum number of retries of one request. The retries are spread over the keepalive interval.
const RETRIES_MAX: u32 = 3;

/// The open links of one stack, which its endpoint and its interface share.
#[derive(Clone, Default)]
pub(super) struct Keepalives(Arc<Mutex<HashMap<LinkId, Keepalive>>>);

/// Keeps a link in [`Keepalives`] until this guard is dropped.
pub(super) struct KeptAlive {
    keepalives: Keepalives,
    link: LinkId,
}

struct Keepalive {
    /// The time between two tries.
    pause: Duration,
    next: Option<Planned>,
}

struct Planned {
    at: Instant,
    payload: u8,
    /// The number of packets that are still to be sent, at least 1.
    tries: u32,
}

impl Keepalives {
    pub(super) fn keep(&self, link: LinkId, rtt_ms: u64) -> KeptAlive {
        let interval = Duration::from_millis(keepalive_ms_from(RttMillis::new(rtt_ms)));
        let pause = interval / (RETRIES_MAX + 1);
        self.lock().insert(link, Keepalive { pause, next: None });
        KeptAlive {
            keepalives: self.clone(),
            link,
        }
    }

    pub(super) fn receive(&self, now: Instant, packet: &[u8]) {
        let Some((header, payload)) = Header::split(packet) else {
            return;
        };
        let mut links = self.lock();
        let Some(link) = links.get_mut(&header.link) else {
            return;
        };
        let is_requesting = |next: &Planned| next.payload == KEEPALIVE_REQUEST;
        if header.kind != (DATA, LINK, KEEPALIVE) || payload != [KEEPALIVE_REQUEST] {
            link.next.take_if(|next| is_requesting(next));
        } else if !link.next.as_ref().is_some_and(is_requesting) {
            // If this side is waiting for an echo, a received request can only be a copy of its own request.
            link.next = Some(Planned {
                at: now,
                payload: KEEPALIVE_ECHO,
                tries: 1,
            });
        }
    }

    /// Inspects an outgoing packet of the stack. Returns `false` to suppress an echo, because
    /// [`receive`](Self::receive) has already scheduled the echo.
    pub(super) fn send(&self, now: Instant, packet: &[u8]) -> bool {
        let keepalive = Header::split(packet);
        let keepalive = keepalive.filter(|(header, _)| header.kind == (DATA, LINK, KEEPALIVE));
        let Some((header, payload)) = keepalive else {
            return true;
        };
        if payload != [KEEPALIVE_REQUEST] {
            return false;
        }
        if let Some(link) = self.lock().get_mut(&header.link) {
            link.next = Some(Planned {
                at: now + link.pause,
                payload: KEEPALIVE_REQUEST,
                tries: RETRIES_MAX,
            });
        }
        true
    }

    /// Returns when [`poll`](Self::poll) will next return a packet; `None` if nothing is scheduled.
    pub(super) fn wake(&self) -> Option<Instant> {
        let at = |link: &Keepalive| Some(link.next.as_ref()?.at);
        self.lock().values().filter_map(at).min()
    }

    pub(super) fn poll(&self, now: Instant) -> Option<Vec<u8>> {
        self.lock().iter_mut().find_map(|(id, link)| {
            let Planned { payload, tries, .. } = link.next.take_if(|next| next.at <= now)?;
            link.next = (tries > 1).then_some(Planned {
                at: now + link.pause,
                payload,
                tries: tries - 1,
            });
            let flags_and_hops = [LINK << 2 | DATA, 0];
            Some([&flags_and_hops[..], id.as_bytes(), &[KEEPALIVE, payload]].concat())
        })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<LinkId, Keepalive>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for KeptAlive {
    fn drop(&mut self) {
        self.keepalives.lock().remove(&self.link);
    }
}
