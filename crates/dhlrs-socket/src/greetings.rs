//! Handshakes that are under way, and which of them gives way when there are too many.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use tokio::task::Id;

/// How long a peer may say nothing before it gives way, in milliseconds. Clients speak first, so only a slow link delays
/// their first byte.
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
    /// Closed once the handshake is done.
    give_way: oneshot::Sender<()>,
}

/// What a handshake has of its place.
pub(crate) struct Place {
    /// Set when the peer has sent its first byte.
    pub(crate) has_spoken: Arc<AtomicBool>,
    /// Resolves when another one gets the place. Dropped when the handshake is done.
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

    /// Gives a place to a peer, whose task is what `spawn` starts.
    pub(crate) fn enter(&mut self, now: Instant, peer: IpAddr, spawn: impl FnOnce(Place) -> Id) {
        let has_spoken = Arc::new(AtomicBool::new(false));
        let (give_way, told) = oneshot::channel();
        let task = spawn(Place {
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

    /// Takes a place from a peer that has been silent for too long: the oldest of the network that has the most places.
    /// `false` if there is none.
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
        // If it is done by now, its place is free all the same.
        let _ = self.greetings.remove(at).give_way.send(());
        true
    }
}

/// What one customer of a provider has: an IPv4 address, or 64 bits of an IPv6 one.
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
        places: Vec<(String, Place)>,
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

        /// Who gives way once the time is over, as the number of its place.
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
    async fn who_has_spoken_stays() {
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
    async fn who_is_done_keeps_its_place() {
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
