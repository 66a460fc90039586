//! The parts of messages that are about the control log.

use crate::run::cursor::{Cursor, put_varint};
use crate::set::frontier::first;
use crate::{
    Ask, CONTROL_FORK_PROOF_BYTES_MAX, ControlForkProof, ControlLog, RunError,
    SIGNED_RECORD_BYTES_MAX,
};

const ASKS: &str = "dhlrs 1 control asks";
const ASK_BYTES_MAX: usize = 256;

const FLAG_FORKED: u8 = 1;
const FLAG_ASKS: u8 = 2;
const FLAG_AWAITS: u8 = 4;

/// The maximum size in bytes of a [`ControlState`].
pub(crate) const CONTROL_STATE_BYTES_MAX: usize = 24;

/// The state of a control log, as announced to peers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ControlState {
    /// The number of the newest record; 0 if there is none.
    pub(crate) number: u64,
    /// The first bytes of the newest record's id.
    pub(crate) head: [u8; 8],
    /// The first bytes of a hash of all unanswered feed requests; zeros if there are none.
    pub(crate) asks: [u8; 8],
    /// Whether the root key is known to have signed two branches of the log.
    pub(crate) is_forked: bool,
    /// The sequence number of the compaction point whose checkpoint the replica waits for; 0 if the replica is not
    /// waiting.
    pub(crate) awaits: u64,
}

impl ControlState {
    pub(crate) fn of(log: &ControlLog, awaits: u64) -> Self {
        let (number, head) = log.head();
        let mut hasher = blake3::Hasher::new_derive_key(ASKS);
        for ask in log.asks() {
            hasher.update(ask.signature.as_bytes());
        }
        let asks = match log.asks().next() {
            Some(_) => first(hasher.finalize().as_bytes()),
            None => [0; 8],
        };
        Self {
            number,
            head: first(head.as_bytes()),
            asks,
            is_forked: log.fork().is_some(),
            awaits,
        }
    }

    pub(crate) fn put(&self, bytes: &mut Vec<u8>) {
        let has_asks = self.asks != [0; 8];
        let flags = [
            (self.is_forked, FLAG_FORKED),
            (has_asks, FLAG_ASKS),
            (self.awaits > 0, FLAG_AWAITS),
        ];
        let set = flags.iter().filter(|(is_set, _)| *is_set);
        bytes.push(set.fold(0, |all, (_, flag)| all | flag));
        put_varint(bytes, self.number);
        bytes.extend(self.head);
        if has_asks {
            bytes.extend(self.asks);
        }
        if self.awaits > 0 {
            put_varint(bytes, self.awaits);
        }
    }

    pub(crate) fn take(from: &mut Cursor<'_>) -> Result<Self, RunError> {
        let flags = from.byte()?;
        Ok(Self {
            is_forked: flags & FLAG_FORKED != 0,
            number: from.varint()?,
            head: from.array()?,
            asks: match flags & FLAG_ASKS {
                0 => [0; 8],
                _ => from.array()?,
            },
            awaits: match flags & FLAG_AWAITS {
                0 => 0,
                _ => from.varint()?,
            },
        })
    }
}

/// The item that is sent with a [`ControlState`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ControlItem {
    /// No item: the message is an acknowledgement.
    Nothing,
    /// An encoded record: either the next record that the peer lacks, or a record that conflicts with the peer's log.
    Record(Vec<u8>),
    /// The encoded compaction point up to which the sender has compacted its history. The peer must fetch the
    /// compaction point's checkpoint.
    Mark(Vec<u8>),
    Fork(Box<ControlForkProof>),
    Ask(Box<Ask>),
}

const NOTHING: u8 = 0;
const RECORD: u8 = 1;
const MARK: u8 = 2;
const FORK: u8 = 3;
const ASK: u8 = 4;

impl ControlItem {
    pub(crate) fn put(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Nothing => bytes.push(NOTHING),
            Self::Record(record) => {
                bytes.push(RECORD);
                bytes.extend_from_slice(record);
            }
            Self::Mark(record) => {
                bytes.push(MARK);
                bytes.extend_from_slice(record);
            }
            Self::Fork(proof) => {
                bytes.push(FORK);
                bytes.extend(proof.encode().unwrap_or_default());
            }
            Self::Ask(ask) => {
                bytes.push(ASK);
                bytes.extend(dhlrs_codec::encode(ask, ASK_BYTES_MAX).unwrap_or_default());
            }
        }
    }

    /// Reads an item from all bytes that are left.
    pub(crate) fn take(from: &mut Cursor<'_>) -> Result<Self, RunError> {
        let kind = from.byte()?;
        let length = from.rest().len();
        let most = match kind {
            NOTHING => 0,
            RECORD | MARK => SIGNED_RECORD_BYTES_MAX,
            FORK => CONTROL_FORK_PROOF_BYTES_MAX,
            ASK => ASK_BYTES_MAX,
            _ => return Err(from.malformed()),
        };
        if length > most {
            return Err(from.malformed());
        }
        let bytes = from.take(length)?;
        Ok(match kind {
            RECORD => Self::Record(bytes.to_vec()),
            MARK => Self::Mark(bytes.to_vec()),
            FORK => {
                let proof = ControlForkProof::decode(bytes).map_err(|_| from.malformed())?;
                Self::Fork(Box::new(proof))
            }
            ASK => {
                let ask = dhlrs_codec::decode(bytes, ASK_BYTES_MAX);
                Self::Ask(Box::new(ask.map_err(|_| from.malformed())?))
            }
            _ => Self::Nothing,
        })
    }
}
