//! The frames of a connection: a byte for the kind, a header in postcard format and, for a message, its bytes.

use bytes::{BufMut, Bytes, BytesMut};
use dhlrs_codec::{DecodeError, bounded_string, decode, decode_head, encode};
use dhlrs_identity::{PublicKey, Signature};
use serde::{Deserialize, Serialize};

use crate::{EndingKind, FRAME_BYTES_MAX, KeyTenure};

/// Maximum size in bytes of a message's header: kind, sequence number and acknowledgement.
const DATA_HEAD_BYTES_MAX: usize = 32;

const GREETING_BYTES_MAX: usize = 1024;
const AUTH_BYTES_MAX: usize = 128;
const BYE_BYTES_MAX: usize = 1024;
const BYE_MESSAGE_BYTES_MAX: usize = 512;
const NODE_NAME_BYTES_MAX: usize = 511;

// Distinguishes peers of this protocol from programs that connect by mistake.
const MAGIC: &[u8; 5] = b"dhlr\x01";
/// The byte between the kind of a BYE frame and its content.
const BYE_FORMAT: u8 = 1;

const HELLO: u8 = 1;
const AUTH: u8 = 2;
const DATA: u8 = 3;
const ACK: u8 = 4;
const PING: u8 = 5;
const BYE: u8 = 6;
const KEY: u8 = 7;
pub(crate) const SEALED: u8 = 8;

/// The second byte of a KEY frame for the Noise pattern NN. 1 is reserved for NNpsk0.
pub(crate) const PATTERN_NN: u8 = 0;

#[derive(Debug)]
pub(crate) enum Frame {
    Hello(Box<Hello>),
    Key { pattern: u8, message: Bytes },
    Auth(Signature, KeyTenure),
    Data { seq: u64, ack: u64, message: Bytes },
    Ack { received: u64, credit: Credit },
    Ping,
    Bye { kind: EndingKind, message: Box<str> },
}

// This format must stay the same in all versions, so that a peer can read the name and the version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    #[serde(deserialize_with = "bounded_string::<_, NODE_NAME_BYTES_MAX>")]
    pub(crate) name: String,
    pub(crate) key: PublicKey,
    pub(crate) nonce: [u8; 32],
    pub(crate) clock_ms: u64,
    pub(crate) incarnation: [u8; 16],
    pub(crate) resume: Option<Resume>,
    pub(crate) credit: Credit,
}

/// A session to resume, and the last message that this frame's sender has received in that session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Resume {
    pub(crate) session: [u8; 16],
    pub(crate) received: u64,
}

/// The credit that this frame's sender grants, counted from the last message that it reports as received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Credit {
    pub(crate) frames: u64,
    pub(crate) bytes: u64,
}

#[derive(Debug)]
pub(crate) enum FrameError {
    Empty,
    TooLarge { bytes: usize },
    UnknownKind(u8),
    NoMagic,

    Malformed(DecodeError),
}

impl From<DecodeError> for FrameError {
    fn from(err: DecodeError) -> Self {
        Self::Malformed(err)
    }
}

impl core::fmt::Display for FrameError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Empty => f.write_str("empty frame"),
            Self::TooLarge { bytes } => {
                write!(f, "frame too large: {bytes} bytes, limit {FRAME_BYTES_MAX}")
            }
            Self::UnknownKind(kind) => write!(f, "unknown kind of frame: {kind}"),
            Self::NoMagic => f.write_str("not a greeting of this protocol"),
            Self::Malformed(err) => write!(f, "malformed frame: {err}"),
        }
    }
}

impl Frame {
    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, FrameError> {
        if bytes.len() > FRAME_BYTES_MAX {
            return Err(FrameError::TooLarge { bytes: bytes.len() });
        }
        let Some((&kind, rest)) = bytes.split_first() else {
            return Err(FrameError::Empty);
        };
        Ok(match kind {
            HELLO => Self::Hello(Box::new(decode_hello(rest)?)),
            KEY => Self::Key {
                pattern: *rest.first().ok_or(FrameError::Empty)?,
                message: bytes.slice(2..),
            },
            AUTH => {
                let (signature, tenure) = decode(rest, AUTH_BYTES_MAX)?;
                Self::Auth(signature, tenure)
            }
            DATA => {
                let ((seq, ack), used) = decode_head(rest, FRAME_BYTES_MAX)?;
                Self::Data {
                    seq,
                    ack,
                    message: bytes.slice(1 + used..),
                }
            }
            ACK => {
                let (received, credit) = decode(rest, DATA_HEAD_BYTES_MAX)?;
                Self::Ack { received, credit }
            }
            PING => {
                decode::<()>(rest, 0)?;
                Self::Ping
            }
            BYE => {
                let (_, Bye { code, message }): (u8, _) = decode(rest, BYE_BYTES_MAX)?;
                Self::Bye {
                    kind: EndingKind::from_code(code),
                    message: message.into(),
                }
            }
            other => return Err(FrameError::UnknownKind(other)),
        })
    }
}

fn decode_hello(rest: &[u8]) -> Result<Hello, FrameError> {
    let rest = rest.strip_prefix(MAGIC).ok_or(FrameError::NoMagic)?;
    Ok(decode(rest, GREETING_BYTES_MAX)?)
}

pub(crate) fn hello(hello: &Hello) -> Bytes {
    let mut frame = vec![HELLO];
    frame.extend_from_slice(MAGIC);
    // Cannot fail: the name is the only field of variable size, and every valid name fits.
    frame.extend(encode(hello, GREETING_BYTES_MAX).unwrap_or_default());
    frame.into()
}

pub(crate) fn key(message: &[u8]) -> Bytes {
    [&[KEY, PATTERN_NN], message].concat().into()
}

/// Whether a frame is sent unencrypted, because the peer needs it to set up link encryption.
pub(crate) fn precedes_seal(frame: &[u8]) -> bool {
    matches!(frame.first(), Some(&(HELLO | KEY)))
}

pub(crate) fn auth(signature: &Signature, tenure: KeyTenure) -> Bytes {
    let mut frame = vec![AUTH];
    // Cannot fail: both fields have a bounded size.
    frame.extend(encode(&(signature, tenure), AUTH_BYTES_MAX).unwrap_or_default());
    frame.into()
}

pub(crate) fn data(seq: u64, ack: u64, message: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(DATA_HEAD_BYTES_MAX + message.len());
    frame.put_u8(DATA);
    put_number(&mut frame, seq);
    put_number(&mut frame, ack);
    frame.put_slice(message);
    frame.freeze()
}

pub(crate) fn ack(received: u64, credit: Credit) -> Bytes {
    let mut frame = BytesMut::with_capacity(DATA_HEAD_BYTES_MAX);
    frame.put_u8(ACK);
    put_number(&mut frame, received);
    put_number(&mut frame, credit.frames);
    put_number(&mut frame, credit.bytes);
    frame.freeze()
}

pub(crate) fn ping() -> Bytes {
    Bytes::from_static(&[PING])
}

pub(crate) fn bye(kind: EndingKind, message: &str) -> Bytes {
    let message = &message[..message.floor_char_boundary(BYE_MESSAGE_BYTES_MAX)];
    let mut frame = vec![BYE, BYE_FORMAT];
    let bye = Bye {
        code: kind.to_code(),
        message: message.to_owned(),
    };
    // Cannot fail: the message was truncated to fit.
    frame.extend(encode(&bye, BYE_BYTES_MAX).unwrap_or_default());
    frame.into()
}

// This format must stay the same in all versions, so that a peer can report a version mismatch.
#[derive(Serialize, Deserialize)]
struct Bye {
    code: u16,
    #[serde(deserialize_with = "bounded_string::<_, BYE_MESSAGE_BYTES_MAX>")]
    message: String,
}

/// Writes a number in postcard format.
pub(crate) fn put_number(frame: &mut BytesMut, mut number: u64) {
    while number >= 0x80 {
        frame.put_u8((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    frame.put_u8(number as u8);
}
