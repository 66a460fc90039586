//! The datagrams of a channel: a kind, the channel's ID, a count, and data.

use std::fmt;

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::{TransportError, TransportErrorKind};

pub(super) const HEAD_BYTES: usize = 1 + size_of::<u128>() + size_of::<u64>();
pub(super) const DATA_BYTES_MAX: usize = 64 << 10;

const OPEN: u8 = 1;
const OPENED: u8 = 2;
const DATA: u8 = 3;
const TAKEN: u8 = 4;
const RESET: u8 = 5;

/// Identifies a channel. The connecting side chooses it at random.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id(pub(super) u128);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Datagram {
    /// Asks the listener for a channel.
    Open,
    /// Answers each `Open`.
    Opened,
    /// Bytes of the stream, from this offset on.
    Data { offset: u64, bytes: Bytes },
    /// Acknowledges the total number of bytes that were passed to the reader.
    Taken(u64),
    /// Ends the stream after the bytes that have arrived.
    Reset,
}

impl Id {
    pub(super) fn random() -> Result<Self, TransportError> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map_err(|cause| {
            let detail = format!("cannot get random bytes from the system: {cause}");
            TransportError::new(TransportErrorKind::Unavailable, detail)
        })?;
        Ok(Self(u128::from_be_bytes(bytes)))
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl Datagram {
    pub(super) fn encode(&self, id: Id) -> Bytes {
        let (kind, count, data): (_, _, &[u8]) = match self {
            Self::Open => (OPEN, 0, &[]),
            Self::Opened => (OPENED, 0, &[]),
            Self::Data { offset, bytes } => (DATA, *offset, bytes),
            Self::Taken(count) => (TAKEN, *count, &[]),
            Self::Reset => (RESET, 0, &[]),
        };
        let mut bytes = BytesMut::with_capacity(HEAD_BYTES + data.len());
        bytes.put_u8(kind);
        bytes.put_u128(id.0);
        bytes.put_u64(count);
        bytes.put_slice(data);
        bytes.freeze()
    }

    /// Decodes a datagram. Returns `None` if it is malformed.
    pub(super) fn decode(mut bytes: Bytes) -> Option<(Id, Self)> {
        let kind = bytes.try_get_u8().ok()?;
        let id = Id(bytes.try_get_u128().ok()?);
        let count = bytes.try_get_u64().ok()?;
        let datagram = match (kind, count, bytes.len()) {
            (OPEN, 0, 0) => Self::Open,
            (OPENED, 0, 0) => Self::Opened,
            (DATA, offset, ..=DATA_BYTES_MAX) => Self::Data { offset, bytes },
            (TAKEN, count, 0) => Self::Taken(count),
            (RESET, 0, 0) => Self::Reset,
            _ => return None,
        };
        Some((id, datagram))
    }
}
