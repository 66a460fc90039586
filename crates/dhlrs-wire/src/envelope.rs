//! The wire form of a request or an answer: the oldest format that can represent it.

use crate::any::{AnyAnswer, AnyReply, AnyRequest};
use crate::error::WireError;
use crate::message::{Message, RequestMessage};
use crate::opaque::{Opaque, decode_reply, decode_variant, encode_reply, encode_variant};
use crate::refusal::{Refusal, RefusalKind};
use crate::reply::Reply;
use crate::request::Request;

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

    /// Builds the message that carries an answer. A reply that cannot be encoded becomes a refusal.
    #[must_use]
    pub fn answer(id: u64, answer: AnyAnswer) -> Self {
        let result = match answer.map(Reply::try_from) {
            Ok(Ok(plain)) => Ok(Box::new(plain)),
            Ok(Err(later)) => match encode_reply(&later) {
                Ok(body) => return Opaque::Reply { id, body }.into(),
                Err(error) => Err(Box::new(Refusal::new(RefusalKind::TooLarge, error))),
            },
            Err(refusal) => Err(Box::new(refusal)),
        };
        Message::Reply { id, result }.into()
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
        decode_reply(body)
    }
}
