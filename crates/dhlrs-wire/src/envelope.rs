//! The wire form of a request or an answer: the oldest format that can represent it.

use dhlrs_codec as codec;

use crate::any::{AnyAnswer, AnyReply, AnyRequest};
use crate::error::WireError;
use crate::message::{MESSAGE_BYTES_MAX, Message, RequestMessage};
use crate::opaque::{
    FIRST_VARIANT, Opaque, decode_reply, decode_variant, encode_reply, encode_variant,
};
use crate::refusal::{Refusal, RefusalKind};
use crate::reply::Reply;
use crate::request::Request;

/// The byte before a request that asks for details. It is the number of the last possible variant.
const WITH_DETAILS: u8 = 127;
/// The maximum size in bytes of a reply with details. A larger one is sent without them, so that it fits a message.
const DETAILED_BYTES_MAX: usize = MESSAGE_BYTES_MAX / 2;

/// Any message between neighbours.
#[doc(hidden)]
#[derive(Debug)]
pub enum Envelope {
    Plain(Message),
    Opaque(Opaque),
}

impl Envelope {
    /// Builds the message that carries a request.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) if the request cannot be encoded.
    pub fn request(head: RequestMessage<()>, request: AnyRequest) -> Result<Self, WireError> {
        Ok(match Request::try_from(request) {
            Ok(plain) => Message::Request(Box::new(head.map(|()| plain))).into(),
            Err(later) => {
                let (head, body) = (Box::new(head), encode_variant(&later)?);
                Opaque::Request { head, body }.into()
            }
        })
    }

    /// Like [`request`](Self::request), but asks for details. The neighbour must have
    /// [`DETAILS_LEVEL`](crate::DETAILS_LEVEL).
    ///
    /// # Errors
    ///
    /// Fails like `request`.
    pub fn detailed_request(
        head: RequestMessage<()>,
        request: AnyRequest,
    ) -> Result<Self, WireError> {
        let body = match Request::try_from(request) {
            Ok(plain) => codec::encode(&(WITH_DETAILS, plain), MESSAGE_BYTES_MAX)
                .map_err(|error| WireError::encode(error, MESSAGE_BYTES_MAX))?,
            Err(later) => [&[WITH_DETAILS], encode_variant(&later)?.as_slice()].concat(),
        };
        let head = Box::new(head);
        Ok(Opaque::Request { head, body }.into())
    }

    /// Builds the message that carries an answer without details. A reply that cannot be encoded becomes a refusal.
    #[must_use]
    pub fn answer(id: u64, answer: AnyAnswer) -> Self {
        let result = match answer.map(Reply::try_from) {
            Ok(Ok(plain)) => Ok(Box::new(plain)),
            Ok(Err(later)) => return Self::opaque_reply(id, &later.into_plain()),
            Err(refusal) => Err(Box::new(refusal)),
        };
        Message::Reply { id, result }.into()
    }

    /// Like [`answer`](Self::answer), for a request that has asked for details.
    #[must_use]
    pub fn detailed_answer(id: u64, answer: AnyAnswer) -> Self {
        match answer {
            Ok(reply) if reply.has_details() => match encode_reply(&reply) {
                Ok(body) if body.len() <= DETAILED_BYTES_MAX => Opaque::Reply { id, body }.into(),
                _ => Self::answer(id, Ok(reply)),
            },
            other => Self::answer(id, other),
        }
    }

    fn opaque_reply(id: u64, reply: &AnyReply) -> Self {
        match encode_reply(reply) {
            Ok(body) => Opaque::Reply { id, body }.into(),
            Err(error) => Self::answer(id, Err(Refusal::new(RefusalKind::TooLarge, error))),
        }
    }

    /// Encodes the message for the wire. `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) if the encoding exceeds
    /// [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX).
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        match self {
            Self::Plain(message) => message.encode(),
            Self::Opaque(opaque) => opaque.encode(),
        }
    }

    /// Returns the id of a request and its remaining timeout in ms, or `None` for other messages.
    pub fn request_timeout(&mut self) -> Option<(u64, &mut u32)> {
        match self {
            Self::Plain(Message::Request(request)) => Some((request.id, &mut request.timeout_ms)),
            Self::Opaque(Opaque::Request { head, .. }) => Some((head.id, &mut head.timeout_ms)),
            _ => None,
        }
    }
}

impl From<Message> for Envelope {
    fn from(message: Message) -> Self {
        Self::Plain(message)
    }
}

impl From<Opaque> for Envelope {
    fn from(opaque: Opaque) -> Self {
        Self::Opaque(opaque)
    }
}

impl AnyRequest {
    /// Decodes the body of an [`Envelope::detailed_request`]. `None`: the body is something else.
    #[must_use]
    pub fn decode_detailed(body: &[u8]) -> Option<Self> {
        let inner = body.strip_prefix(&[WITH_DETAILS])?;
        if *inner.first()? >= FIRST_VARIANT {
            return Self::decode(inner);
        }
        match codec::decode(inner, MESSAGE_BYTES_MAX).ok()? {
            Request::Write(intent) if intent.check_size().is_err() => None,
            plain => Some(Self::from(plain)).filter(Self::has_details),
        }
    }

    /// Decodes the body of an [`Opaque::Request`]. Returns `None` if the body is invalid or needs a newer version.
    #[must_use]
    pub fn decode(body: &[u8]) -> Option<Self> {
        match decode_variant(body.to_vec())? {
            // This oversized write would be relayed as a plain write, and the next process would then close the link.
            Self::Write { intent, extras } if extras.is_empty() && intent.check_size().is_err() => {
                None
            }
            request => Some(request),
        }
    }
}

impl AnyReply {
    /// Decodes the body of an [`Opaque::Reply`]. Returns `None` if the body is invalid or needs a newer version.
    #[must_use]
    pub fn decode(body: &[u8]) -> Option<Self> {
        decode_reply(body).map(Self::into_detailed)
    }
}
