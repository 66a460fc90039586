//! The messages that a link carries to the next process.

use dhlrs_codec::{self as codec, bounded_bytes, bounded_vec};
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, Path, StoreName};
use serde::{Deserialize, Serialize};

use crate::attribution::ClaimedPrincipal;
use crate::error::WireError;
use crate::history::HISTORY_ROWS_MAX;
use crate::intent::REASON_BYTES_MAX;
use crate::refusal::Refusal;
use crate::reply::{Answer, Reply};
use crate::request::Request;
use crate::slice::SliceMessage;
use crate::text;
use crate::watch::Delivery;

/// The maximum size of an encoded message, in bytes. A message and the link header together fit in a 1 MiB frame.
pub const MESSAGE_BYTES_MAX: usize = (1 << 20) - 1_024;
/// Maximum number of processes that a message may pass through.
pub const HOPS_MAX: u8 = 16;
/// The maximum number of routes in one announcement.
pub const ROUTES_MAX: usize = 4_096;
/// The maximum size in bytes of a gossip payload between replicas: the message limit minus room for the header.
pub const GOSSIP_BYTES_MAX: usize = MESSAGE_BYTES_MAX - 64;

/// A message between neighbours.
///
/// The sender of a request chooses its `id`, and each direction of a link has its own ids. A process that relays a
/// request gives it a new id, and sends the answers back along the same route.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// The nodes that the sender can reach. Replaces the sender's previous announcement.
    Announce(#[serde(deserialize_with = "bounded_vec::<_, _, ROUTES_MAX>")] Vec<Route>),
    /// A request to a process or to one of its stores.
    Request(Box<RequestMessage>),
    /// The answer to a request. A request is answered only once.
    Reply {
        /// The request's id.
        id: u64,
        /// The reply, or the refusal.
        result: Result<Box<Reply>, Box<Refusal>>,
    },
    /// The next item of a watch stream.
    Deliver {
        /// The watch request's id.
        id: u64,
        /// The stream item.
        delivery: Box<Delivery>,
    },
    /// Flow-control credit: the watcher can accept more changes.
    Credit {
        /// The watch request's id.
        id: u64,
        /// The number of additional changes.
        changes: u32,
    },
    /// The caller no longer waits for this request. If the request is a watch, its stream ends.
    Cancel {
        /// The request's id.
        id: u64,
    },
    /// Data from a replica for the neighbour's replica of the same store. It is never relayed unchanged.
    Gossip {
        /// The store's id, which is equal in all replicas.
        store: [u8; 32],
        /// An anti-entropy message of `dhlrs-feed`, at most [`GOSSIP_BYTES_MAX`].
        #[serde(
            serialize_with = "dhlrs_codec::as_bytes",
            deserialize_with = "bounded_bytes::<_, GOSSIP_BYTES_MAX>"
        )]
        bytes: Vec<u8>,
    },
    /// A part of a message that carries a piece of a blob, or its acknowledgement. It is never relayed.
    Slice(SliceMessage),
}

/// A route to a node that a neighbour can reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The name of the reachable process.
    #[serde(with = "text")]
    pub node: NodeName,
    /// The number of hops from the announcing process to `node`. 0 means the announcing process itself.
    pub hops: u8,
}

/// A request in flight. `RequestMessage<()>` is just the request's header.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RequestMessage<R = Request> {
    /// Identifies the request on this link.
    pub id: u64,
    /// The requesting process. The neighbour that sends the message vouches for this name.
    #[serde(with = "text")]
    pub source: NodeName,
    /// The process that has to answer.
    #[serde(with = "text")]
    pub target: NodeName,
    /// The store in the target process. `None`: the request is for the process itself.
    #[serde(with = "text::option")]
    pub store: Option<StoreName>,
    /// The number of hops that the request may still take, at most [`HOPS_MAX`].
    pub hops: u8,
    /// The caller's remaining timeout, in ms. Each process subtracts the time that the request spent in that process.
    pub timeout_ms: u32,
    /// The caller of a write that one member of a cluster passes to another. It counts only if the sender has the cluster's
    /// key. `None`: the sender is the caller.
    pub principal: Option<Box<ClaimedPrincipal>>,
    /// For a relayed request that changes a store: the key from which each relay has received it, unless that key is an
    /// admin of the relay. In a store with a root key, each of these keys needs a grant.
    #[serde(deserialize_with = "bounded_vec::<_, _, { HOPS_MAX as usize }>")]
    pub senders: Vec<PublicKey>,
    /// The scopes of the first caller that admit the request; see [`for_store`](crate::access::AccessScope::for_store).
    /// The field grants nothing, so it needs no trust.
    #[serde(with = "text::list")]
    pub scopes: Vec<Path<'static>>,
    /// The body of the request.
    pub request: R,
}

/// A message whose header is valid, and whose body is not, for example because a value exceeds a limit of the decoder.
/// Only its request fails, and the link stays up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecodable {
    Request { id: u64 },
    Reply { id: u64 },
    Deliver { id: u64 },
}

impl Undecodable {
    /// Reads the header of a message that [`Message::decode`] has refused. `None`: the header is invalid too.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Option<Self> {
        /// The first variants of [`Message`], without their bodies.
        #[derive(Deserialize)]
        enum Header {
            Announce,
            Request(Box<RequestMessage<()>>),
            Reply(u64),
            Deliver(u64),
        }

        match codec::decode_head(bytes, MESSAGE_BYTES_MAX) {
            Ok((Header::Request(head), _)) if head.hops <= HOPS_MAX => {
                Some(Self::Request { id: head.id })
            }
            Ok((Header::Reply(id), _)) => Some(Self::Reply { id }),
            Ok((Header::Deliver(id), _)) => Some(Self::Deliver { id }),
            Ok((Header::Announce | Header::Request(_), _)) | Err(_) => None,
        }
    }
}

impl Message {
    /// Builds the message that carries the answer to a request.
    #[must_use]
    pub fn answer(id: u64, answer: Answer) -> Self {
        let result = answer.map(Box::new).map_err(Box::new);
        Self::Reply { id, result }
    }

    /// Encodes the message for the wire. `O(size)`.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](crate::WireErrorKind::TooLarge) if the encoding exceeds [`MESSAGE_BYTES_MAX`].
    pub fn encode(&self) -> Result<Vec<u8>, WireError> {
        codec::encode(self, MESSAGE_BYTES_MAX)
            .map_err(|error| WireError::encode(error, MESSAGE_BYTES_MAX))
    }

    /// Reads the output of [`encode`](Self::encode). Memory stays within a fixed multiple of the input.
    ///
    /// # Errors
    ///
    /// The bytes are not a valid message, are too large, or contain a count that exceeds its limit.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        let message: Self = codec::decode(bytes, MESSAGE_BYTES_MAX)
            .map_err(|error| WireError::decode(error, bytes.len(), MESSAGE_BYTES_MAX))?;
        message.check_limits()?;
        Ok(message)
    }

    // Checks the limits that no type enforces. Lists and strings are checked during decoding.
    fn check_limits(&self) -> Result<(), WireError> {
        let Self::Request(request) = self else {
            return Ok(());
        };
        if request.hops > HOPS_MAX {
            let (found, limit) = (request.hops.into(), HOPS_MAX.into());
            return Err(WireError::over("hops", found, limit));
        }
        let intents = match &request.request {
            Request::History(history) if usize::from(history.limit) > HISTORY_ROWS_MAX => {
                let found = history.limit.into();
                return Err(WireError::over(
                    "rows of a history",
                    found,
                    HISTORY_ROWS_MAX,
                ));
            }
            Request::Write(intent) => std::slice::from_ref(&**intent),
            Request::Writes(intents) => intents,
            _ => return Ok(()),
        };
        let reasons = intents.iter().filter_map(|intent| intent.reason.as_ref());
        let reason_bytes = reasons.map(String::len).max().unwrap_or(0);
        if reason_bytes > REASON_BYTES_MAX {
            return Err(WireError::over(
                "bytes of reason",
                reason_bytes,
                REASON_BYTES_MAX,
            ));
        }
        Ok(())
    }
}
