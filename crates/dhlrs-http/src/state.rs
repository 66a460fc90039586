//! The state that all requests share.

mod batched_writes;
pub(crate) mod broadcast;
mod conflict_counts;
mod durations;
pub(crate) mod large_bodies;
mod lasting_connections;
mod leaders;
mod principals;
mod rereads;
pub(crate) mod stream_slots;
pub(crate) mod users;

use std::sync::{Arc, Mutex};

use dhlrs_node_core::NodeHandle;
use tokio::sync::Semaphore;

use crate::access::files::Senders;
use crate::access::options::{Callers, Options};
use crate::access::rule_stores::RuleStores;
use crate::access::tokens::Tokens;
use crate::response::spool::Room;
use crate::state::batched_writes::BatchedWrites;
use crate::state::broadcast::Broadcasts;
use crate::state::conflict_counts::ConflictCounts;
use crate::state::durations::Durations;
use crate::state::large_bodies::LargeBodies;
use crate::state::lasting_connections::LastingConnections;
use crate::state::leaders::Leaders;
use crate::state::rereads::Rereads;
use crate::state::stream_slots::{STREAMS_MAX, StreamSlots};
use crate::state::users::Users;

/// The maximum number of requests with a body that are handled concurrently. Further requests wait.
const BODIES_MAX: usize = 512;
/// The maximum number of uploads that are passed to stores concurrently. Further uploads wait once their bodies have arrived.
const UPLOADS_MAX: usize = 4;
/// The maximum number of imports in progress. A dry run holds its file and its bag in memory.
const IMPORTS_MAX: usize = 1;
/// The maximum number of exports in progress. Each can hold two temporary files.
const EXPORTS_MAX: usize = 4;
/// The maximum number of requests that wait for locks, so that connections remain for the lock holders.
pub(crate) const LOCK_WAITS_MAX: usize = 200;
/// The maximum number of reads of all sockets that are in progress. Each can hold a temporary file.
pub(crate) const SOCKET_READS_MAX: usize = 1_024;
/// The maximum estimated memory of all outlines. Without room for its outline, a stream sends lists whole.
const OUTLINES_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug)]
pub(crate) struct Api {
    pub(crate) node: NodeHandle,
    pub(crate) options: Options,
    /// `None`: the router accepts no JWT.
    pub(crate) users: Option<Users>,
    pub(crate) rule_stores: RuleStores,
    pub(crate) leaders: Leaders,
    pub(crate) durations: Durations,
    pub(crate) conflicts: ConflictCounts,
    pub(crate) room: Room,
    /// The memory of the outlines of streams with `?patch`.
    pub(crate) outline_room: Room,
    pub(crate) rereads: Rereads,
    pub(crate) places: Arc<Mutex<StreamSlots>>,
    pub(crate) broadcasts: Broadcasts,
    pub(crate) uploads: Semaphore,
    pub(crate) imports: Semaphore,
    pub(crate) exports: Semaphore,
    pub(crate) senders: Senders,
    pub(crate) bodies: Semaphore,
    pub(crate) batched_writes: BatchedWrites,
    pub(crate) large_bodies: LargeBodies,
    pub(crate) lock_waits: Semaphore,
    pub(crate) lasting_connections: LastingConnections,
    pub(crate) socket_reads: Arc<Semaphore>,
}

impl Api {
    pub(crate) fn new(node: NodeHandle, mut options: Options) -> Self {
        if node.requires_auth() && !options.callers.need_tokens() {
            tracing::warn!(
                "the node has an access file or requires authentication, so its JSON API and inspector refuse all requests unless you \
                 pass --http-tokens or --http-jwt"
            );
            options.callers = Callers::With(Tokens::none());
        }
        if let Callers::With(tokens) = &options.callers {
            tokens.warn_of_lacking_stores(&node);
        }
        let streams_max = options.streams_max.unwrap_or(STREAMS_MAX);
        Self {
            users: options.jwt.clone().map(|jwt| Users::new(jwt, node.clone())),
            node,
            options,
            rule_stores: RuleStores::default(),
            leaders: Leaders::default(),
            durations: Durations::new(),
            conflicts: ConflictCounts::default(),
            room: Room::default(),
            outline_room: Room::new(OUTLINES_BYTES_MAX),
            rereads: Rereads::new(),
            places: Arc::default(),
            broadcasts: Broadcasts::default(),
            uploads: Semaphore::new(UPLOADS_MAX),
            imports: Semaphore::new(IMPORTS_MAX),
            exports: Semaphore::new(EXPORTS_MAX),
            senders: Senders::default(),
            bodies: Semaphore::new(BODIES_MAX),
            batched_writes: BatchedWrites::default(),
            large_bodies: LargeBodies::default(),
            lock_waits: Semaphore::new(LOCK_WAITS_MAX),
            lasting_connections: LastingConnections::new(streams_max),
            socket_reads: Arc::new(Semaphore::new(SOCKET_READS_MAX)),
        }
    }
}
