//! The commands to the driver, which pass through one bounded queue.

use std::sync::Arc;

use bytes::Bytes;
use dhlrs_engine::Input;
use dhlrs_engine::{CallId, Engine, ToTopic};
use dhlrs_identity::PublicKey;
use dhlrs_link::{Ending, KeyTenure, LinkId, Peer, Side};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_storage::StorageError;
use dhlrs_transport::{Channel, TransportError};
use dhlrs_wire::access::{AdminReply, AdminRequest};
use dhlrs_wire::{Answer, Delivery, Refusal};
use futures_util::future::BoxFuture;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use crate::config::store_options::StoreOptions;
use crate::error::{Error, NodeError, NodeErrorKind, refusal_of};
#[cfg(feature = "rules")]
use crate::mailbox::work::{DeskName, WorkRequest};

/// The capacity of the driver's command queue.
pub(crate) const COMMANDS_MAX: usize = 1_024;
/// The maximum number of queued admin requests, and of requests that wait for the cluster.
pub const ADMIN_CALLS_MAX: usize = 256;

pub(crate) enum Command {
    /// A call made by code in this process.
    Call {
        call: CallId,
        input: Box<Input>,
        waiter: Waiter,
    },
    /// A closure that runs between two engine inputs. It must not block.
    With(Box<dyn FnOnce(&mut Engine) + Send>),
    /// Inputs that are processed back to back, with no other input between them.
    Inputs(Vec<Input>),
    /// Adds a store. The answer is `Ok(None)` if there is nothing to wait for, for example because
    /// the store already exists.
    AddStore(
        Box<StoreOptions>,
        oneshot::Sender<Result<Option<OpeningStore>, NodeError>>,
    ),
    /// Drops a store. The answer is a future that ends when the store's files are closed.
    CloseStore(StoreName, oneshot::Sender<BoxFuture<'static, ()>>),
    /// Turns on the exchange of principals in a replica.
    SharePrincipals(StoreName),
    /// A channel was opened. For an outgoing connection, `dial` is notified of how the connection ends.
    Opened {
        channel: Box<dyn Channel>,
        /// The scheme of the URL through which the channel was opened.
        scheme: String,
        side: Side,
        dial: Option<Dial>,
    },
    /// Frames were received. The permit accounts for their space in this queue.
    Frames {
        link: LinkId,
        frames: Vec<Bytes>,
        permit: OwnedSemaphorePermit,
    },
    /// A connection has transferred part of a frame.
    Advanced { link: LinkId },
    /// Frames left a connection's queue.
    Sent { link: LinkId, frames: usize },
    /// A connection is closed or lost; `fault` is the peer's protocol violation, if any.
    Gone {
        link: LinkId,
        fault: Option<TransportError>,
    },
    /// A listener has rejected a connection.
    TurnedAway(TransportError),
    /// A topic becomes a neighbour of a store, which sees it under this name.
    Topic {
        store: StoreName,
        node: NodeName,
        key: PublicKey,
        /// The store's messages to the topic.
        messages: mpsc::Sender<ToTopic>,
        opened: oneshot::Sender<dhlrs_feed::FeedLinkId>,
    },
    /// Stops the node. The answer is sent when all of the node's tasks and threads have ended.
    Shutdown(oneshot::Sender<()>),
    /// A channel that an HTTP server has accepted.
    Upgraded(Box<dyn Channel>),
    /// A request of a worker.
    #[cfg(feature = "rules")]
    Work(Box<(DeskName, WorkRequest)>),
}

/// How a connection that we opened has ended.
#[derive(Debug)]
pub(crate) struct DialEnd {
    pub(crate) ending: Ending,
    /// `None`: the peer had not proven its identity.
    pub(crate) peer: Option<Arc<Peer>>,
    pub(crate) was_up: bool,
}

/// The caller that waits for an answer.
#[derive(Debug)]
pub(crate) enum Waiter {
    Read(oneshot::Sender<Answer>),
    Write(oneshot::Sender<Answer>),
    Watch {
        began: Option<oneshot::Sender<Answer>>,
        pieces: mpsc::Sender<Delivery>,
    },
}

impl Waiter {
    /// Whether the caller has gone, and nothing is lost if the call never begins.
    pub(crate) fn is_moot(&self) -> bool {
        match self {
            Self::Read(sender) => sender.is_closed(),
            Self::Write(_) => false,
            Self::Watch { pieces, .. } => pieces.is_closed(),
        }
    }

    pub(crate) fn refuse(self, refusal: Refusal) {
        let sender = match self {
            Self::Read(sender) | Self::Write(sender) => Some(sender),
            Self::Watch { began, .. } => began,
        };
        if let Some(sender) = sender {
            let _ = sender.send(Err(refusal));
        }
    }
}

impl std::fmt::Debug for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Call { .. } => "Call",
            Self::With(_) => "With",
            Self::Inputs(_) => "Inputs",
            Self::AddStore(..) => "AddStore",
            Self::CloseStore(..) => "CloseStore",
            Self::SharePrincipals(_) => "SharePrincipals",
            Self::Opened { .. } | Self::Upgraded(_) => "Opened",
            Self::Frames { .. } => "Frames",
            Self::Advanced { .. } => "Advanced",
            Self::Sent { .. } => "Sent",
            Self::Gone { .. } => "Gone",
            Self::TurnedAway(_) => "TurnedAway",
            Self::Topic { .. } => "Topic",
            Self::Shutdown(_) => "Shutdown",
            #[cfg(feature = "rules")]
            Self::Work(_) => "Work",
        })
    }
}

/// The attempt of a dialer that has opened a connection.
pub(crate) struct Dial {
    /// The dialled URL. The status lists the previous attempt's failure under it.
    pub(crate) url: String,
    /// Whether the peer must pass admission like an incoming one, because no operator configured
    /// its URL.
    pub(crate) needs_admission: bool,
    /// Gets the peer that has answered, once it is proven. `None`: it was sent.
    pub(crate) answered: Option<oneshot::Sender<(Peer, KeyTenure)>>,
    pub(crate) ended: oneshot::Sender<DialEnd>,
}

impl Dial {
    /// Tells the dialer which peer has answered, whether this link or another link to the peer is kept.
    pub(crate) fn note_answer(&mut self, engine: &Engine, peer: &Peer) {
        if let Some((answered, tenure)) = self.answered.take().zip(engine.tenure_of(peer)) {
            let _ = answered.send((peer.clone(), tenure));
        }
    }
}

/// A request of the engine to the task that serves admins.
pub struct AdminCall {
    /// Identifies the request in its answer.
    pub id: u64,
    /// The key that has sent the request.
    pub caller: PublicKey,
    /// The request, which the engine has admitted.
    pub request: Box<AdminRequest>,
}

/// Returns the input that answers the [`AdminCall`] with this id.
#[must_use]
pub fn admin_answer(id: u64, result: Result<AdminReply, Error>) -> Input {
    let result = result.map_err(|error| refusal_of(&error));
    Input::Administered { id, result }
}

/// A store that is opening, and whose log is being read.
pub(crate) struct OpeningStore {
    pub(crate) store: StoreName,
    pub(crate) ready: oneshot::Receiver<Result<(), StorageError>>,
    pub(crate) opened: oneshot::Receiver<Result<(), NodeError>>,
}

impl OpeningStore {
    pub(crate) async fn wait(self) -> Result<(), NodeError> {
        let ended = |_| {
            NodeError::new(
                NodeErrorKind::Storage,
                format!("the thread of store {} has stopped", self.store),
            )
        };
        self.ready.await.map_err(ended)??;
        self.opened.await.unwrap_or(Ok(()))
    }
}
