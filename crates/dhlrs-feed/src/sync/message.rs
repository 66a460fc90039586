//! The messages that replicas exchange.

use crate::run::cursor::{Cursor, put_varint};
use crate::run::dictionary::{put_feed, take_feed};
use crate::set::frontier::{Entry, FeedTag, HeadPrefix};
use crate::sync::control_message::{ControlItem, ControlState};
use crate::sync::sketch::Symbol;
use crate::{CLOSE_PROOF_BYTES_MAX, CloseProof, EventId, FeedId, RUN_BYTES_MAX, RunError};

/// The maximum size in bytes of one message, however many parts it is sent in.
pub const MESSAGE_BYTES_MAX: usize = 1024 * 1024;
/// The message size in bytes that every link must support.
pub const MESSAGE_BYTES_MIN: usize = 256;

const VERSION: u8 = 1;

const BEACON: u8 = 1;
const FRONTIER: u8 = 2;
const HAVE: u8 = 3;
const RUN: u8 = 4;
const PROOF: u8 = 5;
const PROBE: u8 = 6;
const MATCH: u8 = 7;
const PART: u8 = 8;
const PART_HAVE: u8 = 9;
const CONTROL: u8 = 10;

const FLAG_FULL: u8 = 1;
const FLAG_CONTROL: u8 = 2;
const FLAG_PAUSED: u8 = 4;
const FLAG_NAMED: u8 = 1;
const FLAG_PREV: u8 = 2;

/// The maximum number of symbols of a sketch in one beacon.
pub(crate) const SYMBOLS_MAX: u16 = 8_192;

const ENTRY_BYTES_MIN: usize = 22;
const SYMBOL_BYTES_MIN: usize = 33;

/// The answer that a beacon asks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Want {
    Nothing,
    Symbols(u16),
    Frontier,
}

/// The state of a replica's feeds, in a few bytes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Beacon {
    pub(crate) store: [u8; 8],
    pub(crate) nonce: u64,
    /// The nonce of the beacon being answered, or 0 if this beacon is not an answer.
    pub(crate) echo: u64,
    pub(crate) want: Want,
    pub(crate) is_full: bool,
    /// See [`AntiEntropy::set_paused`](crate::AntiEntropy::set_paused).
    pub(crate) is_paused: bool,
    /// The state of the control log; `None` in a store without a root key.
    pub(crate) control: Option<ControlState>,
    pub(crate) feeds: u64,
    pub(crate) events: u64,
    pub(crate) digest: [u8; 16],
    pub(crate) salt: u64,
    pub(crate) symbols: Vec<Symbol>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Message {
    Beacon(Beacon),
    /// The entries of all feeds, in answer to a beacon.
    Frontier {
        echo: u64,
        is_full: bool,
        control: Option<ControlState>,
        salt: u64,
        entries: Vec<Entry>,
    },
    /// The entries of some feeds, to acknowledge event batches and proofs.
    Have {
        salt: u64,
        entries: Vec<Entry>,
    },
    Run {
        feed: FeedRef,
        prev: Option<EventId>,
        bytes: Vec<u8>,
    },
    Proof(Box<CloseProof>),
    /// A sample of positions in a forked feed, each at the end of an event batch. Used to find the fork point.
    Probe {
        tag: FeedTag,
        salt: u64,
        ends: Vec<(u64, HeadPrefix)>,
    },
    /// The answer to a probe: the highest sampled position that matches the responder's feed, or 0 if no position
    /// matches.
    Match {
        tag: FeedTag,
        seq: u64,
    },
    /// A part of a message that is too long for the link.
    Part(Part),
    /// Acknowledges how many bytes of a fragmented message have arrived.
    PartHave {
        key: [u8; 8],
        upto: u64,
    },
    /// The state of the control log, and one item of the log.
    Control(ControlState, ControlItem),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FeedRef {
    Named(FeedId),
    Tag(FeedTag),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Part {
    /// The first bytes of the hash of the whole message.
    pub(crate) key: [u8; 8],
    pub(crate) total: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
}

/// The bytes are not a valid message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("malformed message: byte {at}")]
pub struct MessageError {
    at: usize,
}

impl MessageError {
    /// The offset of the first invalid byte.
    #[must_use]
    pub const fn at(&self) -> usize {
        self.at
    }
}

/// The maximum number of bytes that the encoding adds to a part.
pub(crate) const PART_OVERHEAD_BYTES: usize = 24;

/// The number of entries that fit into a message.
pub(crate) fn entries_max(message_bytes_max: usize) -> usize {
    // 16 bytes for kind, salt and count; at most 31 for the tag, end, number and head of each entry.
    message_bytes_max.saturating_sub(16) / 31
}

/// Returns how many feed positions fit in a `Probe` message.
pub(crate) fn probe_ends_max(message_bytes_max: usize) -> usize {
    message_bytes_max.saturating_sub(32) / 14
}

/// The number of symbols that fit into a beacon.
pub(crate) fn symbols_max(message_bytes_max: usize) -> usize {
    message_bytes_max.saturating_sub(60) / 35
}

impl Message {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        match self {
            Self::Beacon(beacon) => beacon.put(&mut bytes),
            Self::Frontier {
                echo,
                is_full,
                control,
                salt,
                entries,
            } => {
                bytes.push(FRONTIER);
                put_standing(flag(*is_full, FLAG_FULL), control.as_ref(), &mut bytes);
                put_varint(&mut bytes, *echo);
                put_varint(&mut bytes, *salt);
                put_entries(entries, &mut bytes);
            }
            Self::Have { salt, entries } => {
                bytes.push(HAVE);
                put_varint(&mut bytes, *salt);
                put_entries(entries, &mut bytes);
            }
            Self::Run {
                feed,
                prev,
                bytes: run,
            } => {
                let named = matches!(feed, FeedRef::Named(_));
                let flags =
                    if named { FLAG_NAMED } else { 0 } | if prev.is_some() { FLAG_PREV } else { 0 };
                bytes.extend([RUN, flags]);
                match feed {
                    FeedRef::Named(feed) => put_feed(feed, &mut bytes),
                    FeedRef::Tag(tag) => bytes.extend(tag.0),
                }
                if let Some(prev) = prev {
                    bytes.extend(prev.as_bytes());
                }
                bytes.extend_from_slice(run);
            }
            Self::Proof(proof) => {
                bytes.push(PROOF);
                bytes.extend(proof.encode().unwrap_or_default());
            }
            Self::Probe { tag, salt, ends } => {
                bytes.push(PROBE);
                bytes.extend(tag.0);
                put_varint(&mut bytes, *salt);
                put_varint(&mut bytes, ends.len() as u64);
                for (seq, head) in ends {
                    put_varint(&mut bytes, *seq);
                    bytes.extend(head);
                }
            }
            Self::Match { tag, seq } => {
                bytes.push(MATCH);
                bytes.extend(tag.0);
                put_varint(&mut bytes, *seq);
            }
            Self::Part(part) => {
                bytes.push(PART);
                bytes.extend(part.key);
                put_varint(&mut bytes, part.total);
                put_varint(&mut bytes, part.offset);
                bytes.extend_from_slice(&part.bytes);
            }
            Self::PartHave { key, upto } => {
                bytes.push(PART_HAVE);
                bytes.extend(key);
                put_varint(&mut bytes, *upto);
            }
            Self::Control(state, item) => {
                bytes.push(CONTROL);
                state.put(&mut bytes);
                item.put(&mut bytes);
            }
        }
        bytes
    }

    /// Whether these bytes begin like a [`Message::Part`].
    pub(crate) fn is_part(bytes: &[u8]) -> bool {
        bytes.first() == Some(&PART)
    }

    /// Decodes a message. Never panics; memory is in proportion to the input.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, MessageError> {
        let mut from = Cursor::new(bytes);
        let message = match bytes.len() > MESSAGE_BYTES_MAX {
            true => Err(from.malformed()),
            false => Self::take(&mut from),
        };
        match message {
            Ok(message) if from.is_at_end() => Ok(message),
            _ => Err(MessageError { at: from.at() }),
        }
    }

    fn take(from: &mut Cursor<'_>) -> Result<Self, RunError> {
        Ok(match from.byte()? {
            BEACON => Self::Beacon(Beacon::take(from)?),
            FRONTIER => {
                let (flags, control) = take_standing(from)?;
                Self::Frontier {
                    is_full: flags & FLAG_FULL != 0,
                    control,
                    echo: from.varint()?,
                    salt: from.varint()?,
                    entries: take_entries(from)?,
                }
            }
            HAVE => Self::Have {
                salt: from.varint()?,
                entries: take_entries(from)?,
            },
            RUN => {
                let flags = from.byte()?;
                let feed = match flags & FLAG_NAMED {
                    0 => FeedRef::Tag(FeedTag(from.array()?)),
                    _ => FeedRef::Named(take_feed(from)?),
                };
                let prev = match flags & FLAG_PREV {
                    0 => None,
                    _ => Some(EventId::from_bytes(from.array()?)),
                };
                let bytes = from.take(from.rest().len())?.to_vec();
                if bytes.len() > RUN_BYTES_MAX {
                    return Err(from.malformed());
                }
                Self::Run { feed, prev, bytes }
            }
            PROOF => {
                let bytes = from.take(from.rest().len().min(CLOSE_PROOF_BYTES_MAX))?;
                let proof = CloseProof::decode(bytes).map_err(|_| from.malformed())?;
                Self::Proof(Box::new(proof))
            }
            PROBE => {
                let (tag, salt) = (FeedTag(from.array()?), from.varint()?);
                let count = from.length()?;
                if count > from.rest().len() / 5 {
                    return Err(from.malformed());
                }
                let ends = (0..count).map(|_| Ok((from.varint()?, from.array()?)));
                Self::Probe {
                    tag,
                    salt,
                    ends: ends.collect::<Result<_, RunError>>()?,
                }
            }
            MATCH => Self::Match {
                tag: FeedTag(from.array()?),
                seq: from.varint()?,
            },
            PART => Self::Part(Part {
                key: from.array()?,
                total: from.varint()?,
                offset: from.varint()?,
                bytes: from.take(from.rest().len())?.to_vec(),
            }),
            PART_HAVE => Self::PartHave {
                key: from.array()?,
                upto: from.varint()?,
            },
            CONTROL => Self::Control(ControlState::take(from)?, ControlItem::take(from)?),
            _ => return Err(from.malformed()),
        })
    }
}

impl Beacon {
    fn put(&self, bytes: &mut Vec<u8>) {
        bytes.extend([BEACON, VERSION]);
        let flags = flag(self.is_full, FLAG_FULL) | flag(self.is_paused, FLAG_PAUSED);
        put_standing(flags, self.control.as_ref(), bytes);
        bytes.extend(self.store);
        put_varint(bytes, self.nonce);
        put_varint(bytes, self.echo);
        put_varint(
            bytes,
            match self.want {
                Want::Nothing => 0,
                Want::Symbols(count) => u64::from(count),
                Want::Frontier => u64::from(u16::MAX),
            },
        );
        put_varint(bytes, self.feeds);
        put_varint(bytes, self.events);
        bytes.extend(self.digest);
        put_varint(bytes, self.salt);
        put_varint(bytes, self.symbols.len() as u64);
        for symbol in &self.symbols {
            bytes.extend(symbol.sum);
            bytes.extend(symbol.check.to_le_bytes());
            put_varint(bytes, (symbol.count << 1 ^ symbol.count >> 63) as u64);
        }
    }

    fn take(from: &mut Cursor<'_>) -> Result<Self, RunError> {
        if from.byte()? != VERSION {
            return Err(from.malformed());
        }
        let (flags, control) = take_standing(from)?;
        let beacon = Self {
            is_full: flags & FLAG_FULL != 0,
            is_paused: flags & FLAG_PAUSED != 0,
            control,
            store: from.array()?,
            nonce: from.varint()?,
            echo: from.varint()?,
            want: match u16::try_from(from.varint()?).map_err(|_| from.malformed())? {
                0 => Want::Nothing,
                u16::MAX => Want::Frontier,
                count => Want::Symbols(count),
            },
            feeds: from.varint()?,
            events: from.varint()?,
            digest: from.array()?,
            salt: from.varint()?,
            symbols: Vec::new(),
        };
        let count = from.length()?;
        if count > usize::from(SYMBOLS_MAX) || count > from.rest().len() / SYMBOL_BYTES_MIN {
            return Err(from.malformed());
        }
        let symbols = (0..count).map(|_| {
            let (sum, check) = (from.array()?, u32::from_le_bytes(from.array()?));
            let count = from.varint()?;
            let count = (count >> 1) as i64 ^ -((count & 1) as i64);
            Ok(Symbol { sum, check, count })
        });
        Ok(Self {
            symbols: symbols.collect::<Result<_, RunError>>()?,
            ..beacon
        })
    }
}

const fn flag(is_set: bool, bit: u8) -> u8 {
    if is_set { bit } else { 0 }
}

/// Writes the flags of a replica, and the state of its control log.
fn put_standing(flags: u8, control: Option<&ControlState>, bytes: &mut Vec<u8>) {
    bytes.push(flags | flag(control.is_some(), FLAG_CONTROL));
    if let Some(control) = control {
        control.put(bytes);
    }
}

fn take_standing(from: &mut Cursor<'_>) -> Result<(u8, Option<ControlState>), RunError> {
    let flags = from.byte()?;
    let control = match flags & FLAG_CONTROL {
        0 => None,
        _ => Some(ControlState::take(from)?),
    };
    Ok((flags, control))
}

fn put_entries(entries: &[Entry], bytes: &mut Vec<u8>) {
    put_varint(bytes, entries.len() as u64);
    for entry in entries {
        bytes.extend(entry.tag.0);
        bytes.push(entry.end);
        put_varint(bytes, entry.seq);
        bytes.extend(entry.head);
    }
}

fn take_entries(from: &mut Cursor<'_>) -> Result<Vec<Entry>, RunError> {
    let count = from.length()?;
    if count > from.rest().len() / ENTRY_BYTES_MIN {
        return Err(from.malformed());
    }
    let entries = (0..count).map(|_| {
        Ok(Entry {
            tag: FeedTag(from.array()?),
            end: from.byte()?,
            seq: from.varint()?,
            head: from.array()?,
        })
    });
    entries.collect()
}
