//! A reliable byte stream over packets that may be lost. At most one data packet is in flight in each direction.
//!
//! A packet contains its sequence number (from 1, wrapping), the number of the last packet accepted from the peer, and
//! the payload. Reticulum's own reliable channel is not used, because it more than doubles the traffic when a tenth of
//! the packets are lost.
//!
//! A side that has no airtime for further acknowledgements asks for a *pause*: it adds 128 to the number of an
//! acknowledgement, and appends the minutes as one byte.
//!
//! A silent peer is sent *probes* instead of further retransmissions. A probe is one byte under the previous sequence
//! number, and the peer acknowledges it. So little airtime is wasted on a peer that has left.

use crate::PACKET_BYTES_MAX;
use crate::ledger::SLOT_MS;

/// Maximum number of the stream's bytes in one packet.
pub(crate) const PAYLOAD_BYTES_MAX: usize = PACKET_BYTES_MAX - 2;

/// Maximum number of bytes that wait for the reader. A packet that would exceed this limit is not accepted, so the peer
/// retransmits it.
const UNREAD_BYTES_MAX: usize = 64 << 10;

/// How long a partly filled packet, or the acknowledgement of such a packet, is delayed to collect more bytes, in ms.
const GATHER_MS: u64 = 50;

/// The minimum acknowledgement timeout, as a multiple of the handshake's round-trip time. The factor allows for data
/// packets being longer than handshake packets.
const WAIT_ROUND_TRIPS: u64 = 6;

/// The lower and upper bounds of the minimum acknowledgement timeout, in ms.
const FIRST_WAIT_MS: (u64, u64) = (1_000, 30_000);

/// The maximum acknowledgement timeout, in ms.
const WAIT_MS_MAX: u64 = 120_000;

/// The number of unacknowledged transmissions after which the stream fails.
pub(crate) const TRIES_MAX: u32 = 8;

/// Number of tries after which a silent peer gets probes.
const SILENT_TRIES_MAX: u32 = 2;

const PAUSE_SHIFT: u8 = 128;
const MINUTE_MS: u64 = 60_000;

/// The airtime budget of a stream.
pub(crate) trait Allowance {
    /// Charges a packet to the budget, or returns `false` if it does not fit. `place` is the index of a data packet,
    /// from 0, or `None` for an acknowledgement.
    fn spend(&mut self, place: Option<u64>, bytes: usize) -> bool;

    /// The time in ms for which the peer should send nothing.
    fn pause_ms(&mut self) -> u64;
}

/// One side of a stream. It does no IO, and takes the monotonic time in ms.
#[derive(Debug)]
pub(crate) struct Packets {
    /// The sequence number of the last data packet sent.
    sent: u8,
    /// The sequence number of the last packet accepted from the peer.
    taken: u8,
    unsent: Vec<u8>,
    /// When `unsent` is due to be sent, provided that no packet is in flight. `None` if `unsent` is empty.
    send_at_ms: Option<u64>,
    flight: Option<Flight>,
    unread: Vec<u8>,
    /// When the next acknowledgement is due. `None` if there is nothing to acknowledge.
    answer_at_ms: Option<u64>,
    timer: Timer,
    /// The number of packets that the peer has acknowledged.
    delivered: u64,
    /// No data packet is sent before this time, because one of the two sides lacks airtime.
    paused_until_ms: u64,
}

/// The packet that waits for its acknowledgement.
#[derive(Debug)]
struct Flight {
    bytes: Vec<u8>,
    /// Time of the last try.
    sent_ms: u64,
    tries: u32,
    /// Whether the peer has sent nothing since the first try.
    is_silent: bool,
}

/// The peer has not acknowledged a packet after [`TRIES_MAX`] tries.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Unanswered;

impl Packets {
    pub(crate) fn new(rtt_ms: u64) -> Self {
        Self {
            sent: 0,
            taken: 0,
            unsent: Vec::new(),
            send_at_ms: None,
            flight: None,
            unread: Vec::new(),
            answer_at_ms: None,
            timer: Timer::new(rtt_ms),
            delivered: 0,
            paused_until_ms: 0,
        }
    }

    /// Returns the number of bytes that [`write`](Self::write) can accept now.
    pub(crate) fn room_bytes(&self) -> usize {
        PAYLOAD_BYTES_MAX - self.unsent.len()
    }

    pub(crate) fn write(&mut self, now_ms: u64, bytes: &[u8]) {
        debug_assert!(!bytes.is_empty() && bytes.len() <= self.room_bytes());
        self.unsent.extend_from_slice(bytes);
        due(&mut self.send_at_ms, now_ms, self.unsent.len());
    }

    /// Returns whether the peer has acknowledged all written bytes, and this side has no acknowledgement left to send.
    pub(crate) fn is_idle(&self) -> bool {
        self.wake_ms().is_none()
    }

    pub(crate) const fn delivered(&self) -> u64 {
        self.delivered
    }

    pub(crate) fn unread(&self) -> &[u8] {
        &self.unread
    }

    pub(crate) fn consume(&mut self, bytes: usize) {
        self.unread.drain(..bytes);
    }

    /// Processes a packet from the peer. A malformed packet is dropped.
    pub(crate) fn receive(&mut self, now_ms: u64, packet: &[u8]) {
        let [number, acknowledged, bytes @ ..] = packet else {
            return;
        };
        if bytes.len() > PAYLOAD_BYTES_MAX {
            return;
        }
        if let Some(flight) = self.flight.take_if(|_| *acknowledged == self.sent) {
            self.delivered += 1;
            // Measure the round trip only without retransmissions: otherwise the acknowledgement could belong to any
            // attempt.
            if flight.tries == 1 {
                self.timer.measure(now_ms - flight.sent_ms);
            }
        }
        if let Some(flight) = &mut self.flight
            && std::mem::take(&mut flight.is_silent)
            && flight.tries > SILENT_TRIES_MAX
        {
            // The peer answered a probe, so retransmit the packet immediately.
            flight.tries = SILENT_TRIES_MAX;
            flight.sent_ms = now_ms.saturating_sub(self.timer.wait_ms);
        }
        if let ([minutes], 0 | 1) = (
            bytes,
            number.wrapping_sub(self.taken).wrapping_sub(PAUSE_SHIFT),
        ) {
            self.paused_until_ms = now_ms + u64::from(*minutes) * MINUTE_MS;
            return;
        }
        if bytes.is_empty() {
            return;
        }
        let has_room = self.unread.len() + bytes.len() <= UNREAD_BYTES_MAX;
        if *number == self.taken.wrapping_add(1) && has_room {
            self.taken = *number;
            self.unread.extend_from_slice(bytes);
        }
        due(&mut self.answer_at_ms, now_ms, bytes.len());
    }

    /// Returns when [`poll`](Self::poll) will next return a packet; `None` if nothing is scheduled.
    pub(crate) fn wake_ms(&self) -> Option<u64> {
        let next_ms = self.repeat_at_ms().or(self.send_at_ms);
        next_ms
            .map(|at_ms| at_ms.max(self.paused_until_ms))
            .into_iter()
            .chain(self.answer_at_ms)
            .min()
    }

    /// Returns the packet that is due. Each packet also carries an acknowledgement. Waiting for airtime does not count
    /// as a transmission attempt.
    pub(crate) fn poll(
        &mut self,
        now_ms: u64,
        allowance: &mut impl Allowance,
    ) -> Result<Option<Vec<u8>>, Unanswered> {
        if self.wake_ms().is_none_or(|at_ms| at_ms > now_ms) {
            return Ok(None);
        }
        let packet = self.next_try(now_ms, allowance)?;
        if self.answer_at_ms.take().is_none() || packet.is_some() {
            return Ok(packet);
        }
        let answer = match allowance.pause_ms().div_ceil(MINUTE_MS) {
            0 => vec![self.sent, self.taken],
            minutes => vec![
                self.sent.wrapping_add(PAUSE_SHIFT),
                self.taken,
                u8::try_from(minutes).unwrap_or(u8::MAX),
            ],
        };
        if !allowance.spend(None, answer.len()) {
            self.answer_at_ms = Some(now_ms + SLOT_MS);
            return Ok(None);
        }
        Ok(Some(answer))
    }

    /// Returns a new or retransmitted data packet; `None` if no data packet may be sent now.
    fn next_try(
        &mut self,
        now_ms: u64,
        allowance: &mut impl Allowance,
    ) -> Result<Option<Vec<u8>>, Unanswered> {
        if now_ms < self.paused_until_ms.max(self.repeat_at_ms().unwrap_or(0)) {
            return Ok(None);
        }
        let is_silent = self.flight.as_ref().is_none_or(|flight| flight.is_silent);
        let bytes = match &self.flight {
            Some(flight) if flight.tries == TRIES_MAX => return Err(Unanswered),
            Some(flight) if is_silent && flight.tries >= SILENT_TRIES_MAX => 1,
            Some(flight) => flight.bytes.len(),
            None if self.unsent.is_empty() => return Ok(None),
            None => self.unsent.len(),
        };
        if !allowance.spend(Some(self.delivered), 2 + bytes) {
            self.paused_until_ms = now_ms + SLOT_MS;
            return Ok(None);
        }
        let (bytes, tries) = match self.flight.take() {
            Some(flight) => {
                self.timer.back_off();
                (flight.bytes, flight.tries + 1)
            }
            None => {
                (self.sent, self.send_at_ms) = (self.sent.wrapping_add(1), None);
                (std::mem::take(&mut self.unsent), 1)
            }
        };
        let flight = self.flight.insert(Flight {
            bytes,
            sent_ms: now_ms,
            tries,
            is_silent,
        });
        if is_silent && tries > SILENT_TRIES_MAX {
            return Ok(Some(vec![self.sent.wrapping_sub(1), self.taken, 0]));
        }
        Ok(Some([&[self.sent, self.taken], &flight.bytes[..]].concat()))
    }

    fn repeat_at_ms(&self) -> Option<u64> {
        Some(self.flight.as_ref()?.sent_ms + self.timer.wait_ms)
    }
}

/// Sets a deadline for a packet of this size, unless an earlier deadline is already set.
fn due(at_ms: &mut Option<u64>, now_ms: u64, bytes: usize) {
    let latest_ms = match bytes {
        PAYLOAD_BYTES_MAX => now_ms,
        _ => now_ms + GATHER_MS,
    };
    *at_ms = Some(at_ms.map_or(latest_ms, |at_ms| at_ms.min(latest_ms)));
}

/// The retransmission timer of RFC 6298.
#[derive(Debug)]
struct Timer {
    wait_ms: u64,
    wait_ms_min: u64,
    /// SRTT and RTTVAR in ms. `None`: there is no measurement yet.
    smoothed_ms: Option<(u64, u64)>,
}

impl Timer {
    fn new(rtt_ms: u64) -> Self {
        let wait_ms = rtt_ms.saturating_mul(WAIT_ROUND_TRIPS);
        let wait_ms = wait_ms.clamp(FIRST_WAIT_MS.0, FIRST_WAIT_MS.1);
        Self {
            wait_ms,
            wait_ms_min: wait_ms,
            smoothed_ms: None,
        }
    }

    fn measure(&mut self, rtt_ms: u64) {
        let (mean, variation) = match self.smoothed_ms {
            None => (rtt_ms, rtt_ms / 2),
            Some((mean, variation)) => (
                (7 * mean + rtt_ms) / 8,
                (3 * variation + mean.abs_diff(rtt_ms)) / 4,
            ),
        };
        self.smoothed_ms = Some((mean, variation));
        self.wait_ms = (mean + 4 * variation).clamp(self.wait_ms_min, WAIT_MS_MAX);
    }

    fn back_off(&mut self) {
        self.wait_ms = (2 * self.wait_ms).min(WAIT_MS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Allows every packet, and asks the peer for a pause of this many ms.
    struct Pause(u64);

    impl Allowance for Pause {
        fn spend(&mut self, _: Option<u64>, _: usize) -> bool {
            true
        }

        fn pause_ms(&mut self) -> u64 {
            self.0
        }
    }

    #[test]
    fn a_pause_acknowledges_one_packet_and_delays_the_next() {
        let (mut near, mut far) = (Packets::new(0), Packets::new(0));
        near.write(0, &[7; PAYLOAD_BYTES_MAX]);
        far.receive(0, &near.poll(0, &mut Pause(0)).unwrap().unwrap());
        near.receive(0, &far.poll(0, &mut Pause(90_000)).unwrap().unwrap());
        assert!(near.is_idle() && near.unread().is_empty());
        near.write(1, b"a");
        assert_eq!(near.wake_ms(), Some(120_000));
    }

    #[test]
    fn a_short_packet_and_its_answer_wait_for_more_bytes() {
        let (mut near, mut far) = (Packets::new(0), Packets::new(0));
        near.write(0, b"a");
        assert_eq!(near.poll(49, &mut Pause(0)), Ok(None));
        near.write(49, b"b");
        let packet = near.poll(50, &mut Pause(0)).unwrap().unwrap();
        assert_eq!(packet, b"\x01\x00ab");

        far.receive(60, &packet);
        far.write(70, b"c");
        assert_eq!(far.wake_ms(), Some(110));
        assert_eq!(far.poll(110, &mut Pause(0)).unwrap().unwrap(), b"\x01\x01c");
        assert_eq!(far.unread(), b"ab");
    }

    #[test]
    fn a_full_packet_and_its_answer_leave_at_once() {
        let (mut near, mut far) = (Packets::new(0), Packets::new(0));
        near.write(5, &[7; PAYLOAD_BYTES_MAX]);
        far.receive(5, &near.poll(5, &mut Pause(0)).unwrap().unwrap());
        near.receive(5, &far.poll(5, &mut Pause(0)).unwrap().unwrap());
        assert!(near.is_idle() && far.is_idle());
    }

    #[test]
    fn a_packet_is_tried_eight_times_with_doubling_waits() {
        let mut near = Packets::new(2_000);
        near.write(0, &[7; PAYLOAD_BYTES_MAX]);
        let mut tries_s = Vec::new();
        while let Some(at_ms) = near.wake_ms()
            && near.poll(at_ms, &mut Pause(0)).is_ok()
        {
            tries_s.push(at_ms / 1_000);
        }
        assert_eq!(tries_s, [0, 12, 36, 84, 180, 300, 420, 540]);
        assert_eq!(near.poll(660_000, &mut Pause(0)), Err(Unanswered));
    }

    #[test]
    fn a_silent_peer_gets_probes_and_the_packet_when_it_answers() {
        let mut near = Packets::new(0);
        let mut far = Packets::new(0);
        near.write(0, &[7; PAYLOAD_BYTES_MAX]);
        let poll = |side: &mut Packets, at_ms| side.poll(at_ms, &mut Pause(0)).unwrap().unwrap();
        let tries = [0, 1_000, 3_000, 7_000].map(|at_ms| poll(&mut near, at_ms));
        assert_eq!(tries.each_ref().map(Vec::len), [431, 431, 3, 3]);
        far.receive(8_000, &tries[3]);
        near.receive(8_050, &poll(&mut far, 8_050));
        far.receive(8_050, &poll(&mut near, 8_050));
        assert_eq!(far.unread(), [7; PAYLOAD_BYTES_MAX]);
    }

    #[test]
    fn a_repeated_packet_is_answered_and_taken_once() {
        let mut far = Packets::new(0);
        for now_ms in [0, 1_000] {
            far.receive(now_ms, b"\x01\x00a");
            assert_eq!(
                far.poll(now_ms + 50, &mut Pause(0)).unwrap().unwrap(),
                [0, 1]
            );
        }
        assert_eq!(far.unread(), b"a");
    }

    #[test]
    fn a_reader_that_takes_nothing_holds_the_peer_back() {
        let mut far = Packets::new(0);
        for _ in 0..1_000 {
            let number = far.taken.wrapping_add(1);
            far.receive(0, &[&[number, 0][..], &[7; PAYLOAD_BYTES_MAX]].concat());
        }
        let packets = UNREAD_BYTES_MAX / PAYLOAD_BYTES_MAX;
        assert_eq!(far.unread().len(), packets * PAYLOAD_BYTES_MAX);
        assert_eq!(
            far.poll(0, &mut Pause(0)).unwrap().unwrap(),
            [0, packets as u8]
        );
    }
}
