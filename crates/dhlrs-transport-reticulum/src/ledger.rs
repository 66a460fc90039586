//! Tracks the bytes that a node has sent in the last hour, and its remaining airtime budget. The ledger does no IO; the
//! caller passes in the monotonic time in ms.
//!
//! Each [`Purpose`] must leave enough budget for the purposes declared before it. So data never uses up the budget for
//! its link's keepalives.

use std::collections::VecDeque;

use dhlrs_transport::Airtime;

/// The time span of one ledger entry, in ms. A sender that is out of budget retries after this time.
pub(crate) const SLOT_MS: u64 = 10_000;
/// How long an entry counts against the budget, in ms: until an hour after its slot ends, plus one slot for the
/// transmission delay.
const WINDOW_MS: u64 = 3_600_000 + 2 * SLOT_MS;

/// The bytes of one announce, which `rnsd` sends twice.
const ANNOUNCE_BYTES: u64 = 470;
/// The bytes that an idle link sends per hour: eleven keepalives.
const LINK_BYTES: u64 = 220;
/// The bytes that each side sends until a link is established.
const HANDSHAKE_BYTES: u64 = 900;
/// How long budget stays reserved for a handshake, in ms.
const HANDSHAKE_MS: u64 = 120_000;
/// The bytes of a full packet.
const PACKET_BYTES: u64 = 500;
/// The bytes of an acknowledgement.
const ANSWER_BYTES: u64 = 83;
/// The placeholder link number under which connection attempts are queued.
const NO_LINK: u64 = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Announces, keepalives and packets that close links.
    Upkeep,
    /// Handshakes and acknowledgements.
    Control,
    /// All other packets of the link with this number.
    Data(u64),
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// The maximum number of bytes per hour. `None`: no limit.
    budget_bytes: Option<u64>,
    slots: VecDeque<Slot>,
    links: u64,
    last_link: u64,
    /// The queue of links that wait to send data, each with the time of its last request.
    waiting: VecDeque<(u64, u64)>,
    /// The times at which the recent handshakes have begun.
    handshakes_ms: VecDeque<u64>,
}

#[derive(Debug, Default)]
struct Slot {
    began_ms: u64,
    upkeep_bytes: u64,
    other_bytes: u64,
}

impl Ledger {
    /// Sets the budget. If this is called several times, the lowest budget applies.
    pub(crate) fn limit(&mut self, budget_bytes: Option<u64>) {
        self.budget_bytes = self.budget_bytes.into_iter().chain(budget_bytes).min();
    }

    pub(crate) const fn has_budget(&self) -> bool {
        self.budget_bytes.is_some()
    }

    /// Reserves budget for the keepalives of a new link, and returns the link's number.
    pub(crate) const fn open_link(&mut self) -> u64 {
        self.links += 1;
        self.last_link += 1;
        self.last_link
    }

    pub(crate) const fn close_link(&mut self) {
        self.links -= 1;
    }

    /// Charges a packet to the budget. Returns `false` if the packet must not be sent now.
    pub(crate) fn spend(&mut self, now_ms: u64, purpose: Purpose, bytes: u64) -> bool {
        let has_room = self.wait_ms(now_ms, purpose, bytes) == 0;
        let may_send = match purpose {
            Purpose::Data(link) => self.takes_turn(now_ms, link, has_room),
            Purpose::Upkeep | Purpose::Control => has_room,
        };
        if may_send {
            let slot = self
                .slots
                .pop_back_if(|last| now_ms < last.began_ms + SLOT_MS);
            let mut slot = slot.unwrap_or(Slot {
                began_ms: now_ms,
                ..Slot::default()
            });
            match purpose {
                Purpose::Upkeep => slot.upkeep_bytes += bytes,
                Purpose::Control | Purpose::Data(_) => slot.other_bytes += bytes,
            }
            self.slots.push_back(slot);
        }
        may_send
    }

    /// Returns whether this node may start a connection attempt. Attempts take turns with data, so that searching for
    /// an unreachable node cannot starve data transfers.
    pub(crate) fn begins_attempt(&mut self, now_ms: u64) -> bool {
        let has_room = self.fits_handshake(now_ms);
        self.takes_turn(now_ms, NO_LINK, has_room) && self.begins_handshake(now_ms)
    }

    /// Returns whether a handshake may begin. A handshake has a deadline, so its whole budget must be available at the
    /// start.
    pub(crate) fn begins_handshake(&mut self, now_ms: u64) -> bool {
        let has_room = self.fits_handshake(now_ms);
        self.handshakes_ms
            .extend((has_room && self.has_budget()).then_some(now_ms));
        has_room
    }

    fn fits_handshake(&mut self, now_ms: u64) -> bool {
        self.handshakes_ms
            .retain(|began_ms| now_ms < began_ms + HANDSHAKE_MS);
        let bytes = (self.handshakes_ms.len() as u64 + 1) * HANDSHAKE_BYTES
            + LINK_BYTES * self.links.min(1);
        self.wait_ms(now_ms, Purpose::Control, bytes) == 0
    }

    /// Returns how long peers should pause, in ms, because this node has no budget to acknowledge their packets.
    pub(crate) fn pause_ms(&mut self, now_ms: u64) -> u64 {
        // Leave budget to notify each peer of the pause, and allow for one lost notification.
        self.wait_ms(now_ms, Purpose::Control, (self.links + 2) * ANSWER_BYTES)
    }

    pub(crate) fn airtime(&mut self, now_ms: u64) -> Airtime {
        self.forget(now_ms);
        Airtime {
            used_bytes: self
                .slots
                .iter()
                .map(|slot| slot.upkeep_bytes + slot.other_bytes)
                .sum(),
            budget_bytes: self.budget_bytes,
            needed_bytes: self.upkeep_bytes() + HANDSHAKE_BYTES + LINK_BYTES + PACKET_BYTES,
        }
    }

    /// Returns the time in ms until the budget has room for `bytes`. If `bytes` can never fit, returns the length of
    /// the accounting window.
    fn wait_ms(&mut self, now_ms: u64, purpose: Purpose, bytes: u64) -> u64 {
        self.forget(now_ms);
        let Some(budget_bytes) = self.budget_bytes else {
            return 0;
        };
        let (upkeep_bytes_min, spare_bytes) = match purpose {
            Purpose::Upkeep => (0, 0),
            Purpose::Control => (self.upkeep_bytes(), 0),
            Purpose::Data(_) => (self.upkeep_bytes(), HANDSHAKE_BYTES + LINK_BYTES),
        };
        let fits = |upkeep_bytes: u64, other_bytes| {
            upkeep_bytes.max(upkeep_bytes_min) + other_bytes + spare_bytes + bytes <= budget_bytes
        };
        if !fits(0, 0) {
            return WINDOW_MS;
        }
        let (mut upkeep_bytes, mut other_bytes) = (0, 0);
        let obstacle = self.slots.iter().rfind(|slot| {
            upkeep_bytes += slot.upkeep_bytes;
            other_bytes += slot.other_bytes;
            !fits(upkeep_bytes, other_bytes)
        });
        obstacle.map_or(0, |slot| slot.began_ms + WINDOW_MS - now_ms)
    }

    /// Serves waiting links round-robin, so that one link's backlog cannot starve other links.
    fn takes_turn(&mut self, now_ms: u64, link: u64, has_room: bool) -> bool {
        self.waiting
            .retain(|(_, asked_ms)| now_ms < asked_ms + 2 * SLOT_MS);
        match self.waiting.iter_mut().find(|(other, _)| *other == link) {
            Some((_, asked_ms)) => *asked_ms = now_ms,
            None => self.waiting.push_back((link, now_ms)),
        }
        self.waiting
            .pop_front_if(|(first, _)| has_room && *first == link)
            .is_some()
    }

    fn upkeep_bytes(&self) -> u64 {
        ANNOUNCE_BYTES + LINK_BYTES * self.links.max(1)
    }

    fn forget(&mut self, now_ms: u64) {
        while self
            .slots
            .pop_front_if(|slot| slot.began_ms + WINDOW_MS <= now_ms)
            .is_some()
        {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spent_at_once(ledger: &mut Ledger, purpose: Purpose) -> usize {
        (0..).take_while(|_| ledger.spend(0, purpose, 1)).count()
    }

    #[test]
    fn data_leaves_room_for_a_handshake_and_that_for_keepalives() {
        let mut ledger = Ledger::default();
        for budget_bytes in [Some(9_000), Some(5_000), None] {
            ledger.limit(budget_bytes);
        }
        let link = ledger.open_link();
        assert_eq!(spent_at_once(&mut ledger, Purpose::Data(link)), 3_190);
        assert!(ledger.begins_handshake(0) && !ledger.begins_handshake(0));
        assert_eq!(spent_at_once(&mut ledger, Purpose::Control), 1_120);
        assert_eq!(spent_at_once(&mut ledger, Purpose::Upkeep), 690);
        assert_eq!(ledger.pause_ms(20_000), 3_600_000);
    }

    #[test]
    fn neither_a_short_packet_nor_an_attempt_overtakes_a_waiting_link() {
        let mut ledger = Ledger::default();
        ledger.limit(Some(5_000));
        assert!(ledger.spend(0, Purpose::Data(1), 3_000));
        assert!(!ledger.spend(0, Purpose::Data(2), 500));
        assert!(!ledger.spend(0, Purpose::Data(1), 100));
        assert!(!ledger.begins_attempt(0));
        assert!(
            ledger.spend(20_000, Purpose::Data(1), 100),
            "link 2 has stopped asking"
        );
    }
}
