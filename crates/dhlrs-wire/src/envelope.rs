//! The form in which a request or an answer travels: the earliest one that can hold it.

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
    /// The message that carries a request.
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

    /// The message that carries an answer. A reply that cannot be encoded becomes a refusal.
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

    /// The bytes that travel. `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) over [`MESSAGE_BYTES_MAX`](crate::MESSAGE_BYTES_MAX).
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        match self {
            Self::Plain(message) => message.encode(),
            Self::Opaque(opaque) => opaque.encode(),
        }
    }

    /// For a request, its number and its remaining time in ms. `None` for other messages.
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
    /// Reads the body of an [`Opaque::Request`]. `None`: it is invalid, or of a later build.
    #[must_use]
    pub fn decode(body: &[u8]) -> Option<Self> {
        match decode_variant(body.to_vec())? {
            // It would travel on as a plain write, for which the next process would end its link with this one.
            Self::Write { intent, extras } if extras.is_empty() && intent.check_size().is_err() => {
                None
            }
            request => Some(request),
        }
    }
}

impl AnyReply {
    /// Reads the body of an [`Opaque::Reply`]. `None`: it is invalid, or of a later build.
    #[must_use]
    pub fn decode(body: &[u8]) -> Option<Self> {
        decode_reply(body)
    }
}
