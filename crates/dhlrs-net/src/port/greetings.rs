//! Pending handshakes, and their eviction when there are too many.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::task::Id;

/// How long a peer may stay silent before it can be evicted, in milliseconds. Clients send first, so only a slow link
/// delays their first byte.
const SILENT_MS_MAX: u64 = 2_000;

/// The handshakes of one listener, the oldest first.
pub(crate) struct Greetings {
    greetings_max: usize,
    greetings: Vec<Greeting>,
}

struct Greeting {
    task: Id,
    network: IpAddr,
    began: Instant,
    has_spoken: Arc<AtomicBool>,
    /// Signals eviction. Closed once the handshake is done.
    give_way: oneshot::Sender<()>,
}

/// A handshake's handle on its slot.
pub(crate) struct HandshakeSlot {
    /// Set when the peer has sent its first byte.
    pub(crate) has_spoken: Arc<AtomicBool>,
    /// Resolves when another handshake takes the slot. Dropped when the handshake is done.
    pub(crate) give_way: oneshot::Receiver<()>,
}

impl Greetings {
    pub(crate) fn new(greetings_max: usize) -> Self {
        Self {
            greetings_max,
            greetings: Vec::new(),
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.greetings.len() >= self.greetings_max
    }

    /// Assigns a slot to a peer, and starts its task with `spawn`.
    pub(crate) fn enter(
        &mut self,
        now: Instant,
        peer: IpAddr,
        spawn: impl FnOnce(HandshakeSlot) -> Id,
    ) {
        let has_spoken = Arc::new(AtomicBool::new(false));
        let (give_way, told) = oneshot::channel();
        let task = spawn(HandshakeSlot {
            has_spoken: has_spoken.clone(),
            give_way: told,
        });
        self.greetings.push(Greeting {
            task,
            network: network(peer),
            began: now,
            has_spoken,
            give_way,
        });
    }

    pub(crate) fn leave(&mut self, task: Id) {
        self.greetings.retain(|greeting| greeting.task != task);
    }

    /// Evicts a peer that has been silent for too long, choosing the oldest such peer in the network that holds the
    /// most slots. Returns `false` if no peer can be evicted.
    pub(crate) fn make_room(&mut self, now: Instant) -> bool {
        let under_way = || {
            let all = self.greetings.iter().enumerate();
            all.filter(|(_, greeting)| !greeting.give_way.is_closed())
        };
        let mut crowds: BTreeMap<IpAddr, usize> = BTreeMap::new();
        for (_, greeting) in under_way() {
            *crowds.entry(greeting.network).or_default() += 1;
        }
        let crowd = |greeting: &Greeting| crowds.get(&greeting.network).copied().unwrap_or(0);
        let silent_max = Duration::from_millis(SILENT_MS_MAX);
        let silent = under_way().filter(|(_, greeting)| {
            let waited = now.saturating_duration_since(greeting.began);
            waited >= silent_max && !greeting.has_spoken.load(Relaxed)
        });
        let first = silent.min_by_key(|(at, greeting)| (Reverse(crowd(greeting)), *at));
        let Some((at, _)) = first else { return false };
        // If the handshake has finished by now, its slot is free anyway.
        let _ = self.greetings.remove(at).give_way.send(());
        true
    }
}

/// Returns the address range of one customer of a provider: an IPv4 address, or an IPv6 /64 prefix.
fn network(peer: IpAddr) -> IpAddr {
    match peer.to_canonical() {
        IpAddr::V6(address) => {
            let customer = address.to_bits() & !u128::from(u64::MAX);
            Ipv6Addr::from_bits(customer).into()
        }
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Room {
        greetings: Greetings,
        began: Instant,
        places: Vec<(String, HandshakeSlot)>,
    }

    impl Room {
        async fn of(peers: &[&str]) -> Self {
            let mut room = Self {
                greetings: Greetings::new(peers.len()),
                began: Instant::now(),
                places: Vec::new(),
            };
            for peer in peers {
                let places = &mut room.places;
                room.greetings
                    .enter(room.began, peer.parse().unwrap(), |place| {
                        places.push(((*peer).to_owned(), place));
                        tokio::spawn(async {}).id()
                    });
            }
            assert!(room.greetings.is_full());
            room
        }

        /// Returns the index of the handshake that is evicted once the silence timeout has passed.
        fn gives_way(&mut self) -> Option<usize> {
            self.gives_way_after(SILENT_MS_MAX)
        }

        fn gives_way_after(&mut self, ms: u64) -> Option<usize> {
            let now = self.began + Duration::from_millis(ms);
            self.greetings.make_room(now).then(|| {
                let mut places = self.places.iter_mut();
                let told = places.position(|(_, place)| place.give_way.try_recv().is_ok());
                told.unwrap()
            })
        }
    }

    #[tokio::test]
    async fn the_oldest_of_the_largest_crowd_gives_way() {
        let mut room = Room::of(&["192.0.2.1", "192.0.2.2", "192.0.2.2", "192.0.2.2"]).await;
        assert_eq!(room.gives_way(), Some(1));
        assert_eq!(room.gives_way(), Some(2));
        assert!(!room.greetings.is_full());
    }

    #[tokio::test]
    async fn a_peer_that_has_sent_data_keeps_its_slot() {
        let mut room = Room::of(&["192.0.2.1", "192.0.2.1", "192.0.2.1"]).await;
        room.places[0].1.has_spoken.store(true, Relaxed);
        assert_eq!(room.gives_way(), Some(1));
        assert_eq!(room.gives_way(), Some(2));
        assert_eq!(room.gives_way(), None);
    }

    #[tokio::test]
    async fn everybody_has_time_to_speak() {
        let mut room = Room::of(&["192.0.2.1", "192.0.2.1"]).await;
        assert_eq!(room.gives_way_after(SILENT_MS_MAX - 1), None);
        assert_eq!(room.gives_way_after(SILENT_MS_MAX), Some(0));
    }

    #[tokio::test]
    async fn a_finished_handshake_keeps_its_slot() {
        let mut room = Room::of(&["192.0.2.1", "192.0.2.1"]).await;
        for (_, place) in &mut room.places {
            place.give_way.close();
        }
        assert_eq!(room.gives_way(), None);
        assert!(room.greetings.is_full());
    }

    #[tokio::test]
    async fn many_addresses_of_one_customer_are_one_crowd() {
        let peers = [
            "192.0.2.1",
            "::ffff:192.0.2.2",
            "2001:db8::1",
            "2001:db8::2:1",
        ];
        let mut room = Room::of(&peers).await;
        assert_eq!(room.gives_way(), Some(2));
    }
}
