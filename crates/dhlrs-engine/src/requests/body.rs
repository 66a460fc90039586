//! The body of a request, in the forms that it has between its caller and its target.

use dhlrs_wire::{
    ExtendedRequest, Extra, Intent, Message, Opaque, Request, RequestMessage, WireError,
};

use crate::engine::Engine;
use crate::requests::relay::{Outgoing, UNKNOWN_LEVEL};

/// A request to a process or a store.
#[derive(Debug)]
pub(crate) enum Asked {
    Decoded(Decoded),
    /// An extended request of a neighbour, or one of a later build. Only its target decodes it.
    Opaque(Vec<u8>),
}

/// A request that this build knows.
#[derive(Debug)]
pub(crate) enum Decoded {
    Plain(Request),
    Extended(ExtendedRequest),
}

/// A write by this process.
#[derive(Clone, Debug)]
pub(crate) struct OwnWrite {
    pub(crate) intent: Intent,
    pub(crate) extras: Vec<Extra>,
}

impl Asked {
    /// Whether the loss of the request leaves an unknown outcome. An opaque request may be a write.
    pub(crate) fn is_write(&self) -> bool {
        match self {
            Self::Decoded(Decoded::Plain(request)) => Engine::is_write(request),
            Self::Decoded(Decoded::Extended(request)) => request.is_write(),
            Self::Opaque(_) => true,
        }
    }

    /// Whether only the leader of a strong store can handle the request. This holds for any that this build cannot decode.
    pub(crate) fn needs_leader(&self) -> bool {
        use Request::{CloseSession, OpenSession, Write};
        let is_write = |request: &ExtendedRequest| {
            matches!(
                request,
                ExtendedRequest::Write { .. } | ExtendedRequest::Writes(_)
            )
        };
        match self {
            Self::Decoded(Decoded::Plain(request)) => {
                matches!(request, OpenSession | CloseSession { .. } | Write(_))
            }
            Self::Decoded(Decoded::Extended(request)) => is_write(request),
            Self::Opaque(body) => {
                ExtendedRequest::decode(body.clone()).is_none_or(|own| is_write(&own))
            }
        }
    }

    pub(crate) fn level(&self) -> u16 {
        match self {
            Self::Decoded(Decoded::Plain(request)) => request.level(),
            Self::Decoded(Decoded::Extended(request)) => request.level(),
            Self::Opaque(_) => UNKNOWN_LEVEL,
        }
    }

    /// The request, for its target. `None`: this build cannot decode it.
    pub(crate) fn decoded(self) -> Option<Decoded> {
        match self {
            Self::Decoded(request) => Some(request),
            Self::Opaque(body) => ExtendedRequest::decode(body).map(Decoded::Extended),
        }
    }

    /// The message that carries the request to a neighbour.
    pub(crate) fn with_head(self, head: RequestMessage<()>) -> Result<Outgoing, WireError> {
        let body = match self {
            Self::Decoded(Decoded::Plain(request)) => {
                return Ok(Message::Request(Box::new(head.map(|()| request))).into());
            }
            Self::Decoded(Decoded::Extended(request)) => request.encode()?,
            Self::Opaque(body) => body,
        };
        let head = Box::new(head);
        Ok(Opaque::Request { head, body }.into())
    }
}

impl From<Request> for Asked {
    fn from(request: Request) -> Self {
        Self::Decoded(Decoded::Plain(request))
    }
}

impl From<ExtendedRequest> for Asked {
    fn from(request: ExtendedRequest) -> Self {
        Self::Decoded(Decoded::Extended(request))
    }
}

impl From<OwnWrite> for Asked {
    /// A write without extras is a plain request, which every release can decode.
    fn from(OwnWrite { intent, extras }: OwnWrite) -> Self {
        let intent = Box::new(intent);
        match extras.is_empty() {
            true => Request::Write(intent).into(),
            false => ExtendedRequest::Write { intent, extras }.into(),
        }
    }
}

impl From<Intent> for OwnWrite {
    fn from(intent: Intent) -> Self {
        let extras = Vec::new();
        Self { intent, extras }
    }
}
