//! Link encryption. An encrypted frame consists of a kind, a number, and the plain frame in encrypted pieces.

use core::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use dhlrs_codec::decode_head;
use snow::{Error, HandshakeState, StatelessTransportState};

use crate::FRAME_BYTES_MAX;
use crate::frame::{SEALED, put_number};

const TAG_BYTES: usize = 16;
/// Maximum size in bytes of an encrypted piece: Noise's limit for a message.
const PIECE_BYTES_MAX: usize = 65_535;
const PLAIN_PIECE_BYTES_MAX: usize = PIECE_BYTES_MAX - TAG_BYTES;
/// Number of nonces that belong to one frame. The largest frame has 17 pieces.
const PIECES_MAX: u64 = 32;
/// Maximum size in bytes of the kind and the number.
const HEAD_BYTES_MAX: usize = 11;

/// The keys of an encrypted connection, and the numbers of its frames in both directions.
pub(crate) struct Seal {
    keys: Box<StatelessTransportState>,
    handshake_hash: [u8; 32],
    /// The number of the next frame that is encrypted.
    sealed: u64,
    opened: Numbers,
}

/// The replay window: which of the last 128 frame numbers have been received.
#[derive(Debug, Default)]
struct Numbers {
    /// The highest frame number received, plus one.
    next: u64,
    /// Bit *i* records receipt of the number `next - 1 - i`.
    recent: u128,
}

/// The reason why a received frame is not accepted.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Broken {
    NotSealed,
    OutOfTurn,
    Altered,
}

impl Seal {
    /// Creates the cipher state from a finished handshake.
    pub(crate) fn new(state: HandshakeState) -> Result<Self, Error> {
        let handshake_hash = state.get_handshake_hash().try_into();
        Ok(Self {
            handshake_hash: handshake_hash.map_err(|_| Error::Input)?,
            keys: Box::new(state.into_stateless_transport_mode()?),
            sealed: 0,
            opened: Numbers::default(),
        })
    }

    /// The hash of Noise's handshake. A signature of this hash binds the encrypted connection to the signer's key.
    pub(crate) const fn handshake_hash(&self) -> [u8; 32] {
        self.handshake_hash
    }

    /// Encrypts the next frame.
    pub(crate) fn seal(&mut self, plain: &[u8]) -> Bytes {
        let pieces = plain.chunks(PLAIN_PIECE_BYTES_MAX);
        let body_bytes = plain.len() + pieces.len() * TAG_BYTES;
        let count = [pieces.len() as u8];
        let mut frame = BytesMut::with_capacity(HEAD_BYTES_MAX + body_bytes);
        frame.put_u8(SEALED);
        put_number(&mut frame, self.sealed);
        let head_bytes = frame.len();
        frame.resize(head_bytes + body_bytes, 0);
        let places = frame[head_bytes..].chunks_mut(PIECE_BYTES_MAX);
        for (nonce, (piece, place)) in (self.sealed * PIECES_MAX..).zip(pieces.zip(places)) {
            let written =
                (self.keys).write_message_with_additional_data(nonce, &count, piece, place);
            // Each piece fits Noise's limit and its slot in the buffer. Otherwise the slot would stay zeroed, and the
            // peer would refuse the frame.
            debug_assert!(written.is_ok());
        }
        self.sealed += 1;
        frame.freeze()
    }

    /// Decrypts a received frame. If the channel `is_lossy`, frames may be missing or late, but none is accepted twice.
    pub(crate) fn open(&mut self, frame: &[u8], is_lossy: bool) -> Result<Bytes, Broken> {
        let rest = frame.strip_prefix(&[SEALED]).ok_or(Broken::NotSealed)?;
        let (number, used): (u64, _) =
            decode_head(rest, FRAME_BYTES_MAX).map_err(|_| Broken::Altered)?;
        if number != self.opened.next && !(is_lossy && self.opened.lacks(number)) {
            return Err(Broken::OutOfTurn);
        }
        let body = rest.get(used..).unwrap_or_default();
        if body.is_empty() || frame.len() > FRAME_BYTES_MAX || number >= u64::MAX / PIECES_MAX {
            return Err(Broken::Altered);
        }
        let pieces = body.chunks(PIECE_BYTES_MAX);
        let count = [pieces.len() as u8];
        let mut plain = vec![0; body.len()];
        let mut plain_bytes = 0;
        for (nonce, piece) in (number * PIECES_MAX..).zip(pieces) {
            let place = &mut plain[plain_bytes..];
            let read = (self.keys).read_message_with_additional_data(nonce, &count, piece, place);
            plain_bytes += read.map_err(|_| Broken::Altered)?;
        }
        plain.truncate(plain_bytes);
        self.opened.insert(number);
        Ok(plain.into())
    }
}

impl Numbers {
    /// Whether the number is known to be new. Late frames must be accepted: the session accepts only the oldest
    /// unacknowledged message, and on a channel that reorders, a later frame almost always overtakes that message.
    fn lacks(&self, number: u64) -> bool {
        match self.next.checked_sub(number) {
            None | Some(0) => true,
            Some(age @ ..=128) => self.recent >> (age - 1) & 1 == 0,
            Some(_) => false,
        }
    }

    fn insert(&mut self, number: u64) {
        if number >= self.next {
            let shift = u32::try_from(number + 1 - self.next).unwrap_or(u32::MAX);
            self.recent = self.recent.unbounded_shl(shift);
            self.next = number + 1;
        }
        self.recent |= 1 << (self.next - 1 - number);
    }
}

impl fmt::Debug for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Seal")
            .field("sealed", &self.sealed)
            .field("opened", &self.opened)
            .finish_non_exhaustive()
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotSealed => "an unencrypted frame arrived on an encrypted connection",
            Self::OutOfTurn => "an encrypted frame was lost or duplicated in transit",
            Self::Altered => "an encrypted frame was altered in transit",
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::Numbers;

    proptest! {
        #[test]
        fn a_number_is_new_once_and_only_while_it_is_recent(numbers in prop::collection::vec(0..400_u64, 0..200)) {
            let (mut opened, mut all) = (Numbers::default(), BTreeSet::new());
            for number in numbers {
                let is_recent = all.last().is_none_or(|highest| number + 128 > *highest);
                let is_new = is_recent && all.insert(number);
                prop_assert_eq!(opened.lacks(number), is_new);
                if is_new {
                    opened.insert(number);
                }
            }
        }
    }
}
