//! Messages from newer builds, decoded only as far as is needed to relay them.

use dhlrs_codec as codec;
use serde::{Deserialize, Serialize};

use crate::error::WireError;
use crate::message::{HOPS_MAX, MESSAGE_BYTES_MAX, RequestMessage};

// The positions of these variants in `Message`.
const REQUEST: u32 = 1;
const REPLY: u32 = 2;
const DELIVER: u32 = 3;

/// The variant number of the first extended request, and of the first extended reply.
pub(crate) const FIRST_VARIANT: u8 = 64;
/// The tag byte of a successful reply.
const OK: u8 = 0;

/// A message that this build can decode only as far as the header.
///
/// A process relays such a message with a new header. This works for streams too, because every stream begins with
/// [`Reply::Watching`](crate::Reply::Watching) and ends with [`Delivery::Ended`](crate::Delivery::Ended), whatever is
/// delivered in between.
#[derive(Clone, Debug, PartialEq)]
pub enum Opaque {
    /// A request of a type that only a newer build knows.
    Request {
        /// The request's header.
        head: Box<RequestMessage<()>>,
        /// The encoded request.
        body: Vec<u8>,
    },
    /// The answer to a request. A request is answered only once.
    Reply {
        /// The request's id.
        id: u64,
        /// The encoded result.
        body: Vec<u8>,
    },
    /// The next item of a stream.
    Deliver {
        /// The id of the request that opened the stream.
        id: u64,
        /// The encoded stream item.
        body: Vec<u8>,
    },
}

impl Opaque {
    /// Reads the header of a message that [`Message::decode`](crate::Message::decode) has refused. `None` if the header is
    /// invalid, or if the message has no body that a later build could extend.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (kind, used) = codec::decode_head::<u32>(bytes, MESSAGE_BYTES_MAX).ok()?;
        let rest = bytes.get(used..)?;
        let body = |used| rest.get(used..).map(<[u8]>::to_vec);
        if kind == REQUEST {
            let (head, used) = codec::decode_head(rest, MESSAGE_BYTES_MAX).ok()?;
            let head: Box<RequestMessage<()>> = Box::new(head);
            let body = body(used)?;
            return (head.hops <= HOPS_MAX).then_some(Self::Request { head, body });
        }
        let (id, used) = codec::decode_head(rest, MESSAGE_BYTES_MAX).ok()?;
        let body = body(used)?;
        match kind {
            REPLY => Some(Self::Reply { id, body }),
            DELIVER => Some(Self::Deliver { id, body }),
            _ => None,
        }
    }

    /// Encodes the message for the wire. `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) if the encoding exceeds [`MESSAGE_BYTES_MAX`].
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        match self {
            Self::Request { head, body } => join(REQUEST, head, body),
            Self::Reply { id, body } => join(REPLY, id, body),
            Self::Deliver { id, body } => join(DELIVER, id, body),
        }
    }
}

fn join(kind: u32, head: &impl Serialize, body: &[u8]) -> Result<Vec<u8>, WireError> {
    let mut bytes = codec::encode(&(kind, head), MESSAGE_BYTES_MAX)
        .map_err(|error| WireError::encode(error, MESSAGE_BYTES_MAX))?;
    bytes.extend_from_slice(body);
    match bytes.len() > MESSAGE_BYTES_MAX {
        true => Err(WireError::too_large(bytes.len(), MESSAGE_BYTES_MAX)),
        false => Ok(bytes),
    }
}

// Encodes an enum with variant numbers that start at 64. Serde numbers variants from 0, and a varint below 128 is one
// byte, so adding the offset to the first byte works for up to 64 variants.
pub(crate) fn encode_variant(value: &impl Serialize) -> Result<Vec<u8>, WireError> {
    let mut bytes = codec::encode(value, MESSAGE_BYTES_MAX)
        .map_err(|error| WireError::encode(error, MESSAGE_BYTES_MAX))?;
    if let Some(variant) = bytes.first_mut() {
        debug_assert!(*variant < FIRST_VARIANT);
        *variant |= FIRST_VARIANT;
    }
    Ok(bytes)
}

pub(crate) fn decode_variant<T: for<'de> Deserialize<'de>>(mut bytes: Vec<u8>) -> Option<T> {
    let variant = bytes.first_mut()?;
    *variant = variant.checked_sub(FIRST_VARIANT)?;
    codec::decode(&bytes, MESSAGE_BYTES_MAX).ok()
}

pub(crate) fn encode_reply(reply: &impl Serialize) -> Result<Vec<u8>, WireError> {
    encode_variant(reply).map(|variant| [&[OK], variant.as_slice()].concat())
}

pub(crate) fn decode_reply<T: for<'de> Deserialize<'de>>(body: &[u8]) -> Option<T> {
    decode_variant(body.strip_prefix(&[OK])?.to_vec())
}
