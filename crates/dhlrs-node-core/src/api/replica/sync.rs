//! Waits until a replica and its peers have the same state.

pub(crate) mod outcome;
mod sole_files;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use dhlrs_clock::RetryDelay;
use dhlrs_path::{NodeName, Path, StoreAddress};
use dhlrs_wire::{ContactState, FeedPeer, FeedsStatus, LineReport, RefusalKind};
use futures_util::future::{BoxFuture, join_all};
use tokio::time::{Instant, sleep};

use self::outcome::{SyncError, SyncErrorKind, SyncObstacle, SyncProgress, Synced, counted};
use crate::api::request::RequestOptions;
use crate::api::store_handle::StoreHandle;

/// The initial polling interval, in ms. The interval doubles up to `PAUSE_MS_MAX`.
const PAUSE_MS_MIN: u64 = 20;
const PAUSE_MS_MAX: u64 = 500;

impl StoreHandle {
    /// Waits until this replica has at least one connected peer, and the same state as all its connected peers. It then
    /// copies each attached file that only this replica has to a peer, except by radio and to browsers.
    ///
    /// Replicas synchronise without this call. Use it to find out when it is safe to shut down or disconnect.
    pub fn sync(&self) -> SyncBuilder {
        SyncBuilder {
            options: RequestOptions::of(self),
            with_attachments: false,
            progress: Box::new(|_| {}),
        }
    }
}

/// A pending wait for a replica and its peers to reach the same state.
#[must_use = "nothing is asked until this is awaited"]
pub struct SyncBuilder {
    options: RequestOptions,
    with_attachments: bool,
    progress: Box<dyn FnMut(&SyncProgress) + Send>,
}

impl SyncBuilder {
    /// Gives up after this time without progress. The default is 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.options.named_timeout = Some(timeout);
        self
    }

    /// Also waits until the replica has all attached files, which
    /// [`fetch_attachments`](crate::StoreOptions::fetch_attachments) lets it fetch.
    pub fn with_attachments(mut self) -> Self {
        self.with_attachments = true;
        self
    }

    /// Sets a callback that gets the remaining work after each poll of the replica.
    pub fn progress(mut self, callback: impl FnMut(&SyncProgress) + Send + 'static) -> Self {
        self.progress = Box::new(callback);
        self
    }
}

impl fmt::Debug for SyncBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SyncBuilder")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl IntoFuture for SyncBuilder {
    type Output = Result<Synced, SyncError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(sync(self))
    }
}

/// How far a replica is from being in sync with its peers.
#[derive(PartialEq)]
struct Distance {
    /// Events to send and to receive, or files to fetch.
    remaining: u64,
    /// The number of events in the replica. A change in this number also counts as progress.
    events: u64,
    /// A counter that increases while a long message or a blob piece is being transferred between the replica and an
    /// awaited peer.
    advances: u64,
    /// The reason why the replica is not in sync. `None`: the replica is in sync.
    obstacle: Option<SyncObstacle>,
}

async fn sync(mut builder: SyncBuilder) -> Result<Synced, SyncError> {
    let options = builder.options;
    let store = options.handle.clone();
    let timeout = options.timeout();
    let node = store.node();
    let holder = store.address().node();
    let mut before = None;
    let mut since = Instant::now();
    let mut pause = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
    let mut first_bytes = None;
    let mut lines = BTreeMap::new();
    let status = loop {
        let status = options
            .timed(store.feeds(), |feeds, timeout| feeds.timeout(timeout))
            .await?;
        let is_overdue = since.elapsed() >= timeout;
        // A node that is not a neighbour may be behind a radio link, so query it only just before
        // giving up.
        if store.is_local() || node.links().contains_key(holder) || is_overdue {
            lines = node.lines_of(holder, timeout).await;
        }
        lines.retain(|name, _| status.peers.iter().any(|peer| peer.node == *name));
        // Over radio, querying root keys would delay the synchronisation itself.
        if lines.values().all(|line| !line.is_slow) || is_overdue {
            refuse_other_roots(&store, &status).await?;
        }
        let distance = distance(&store, timeout, &status, &lines, builder.with_attachments).await?;
        let Some(obstacle) = distance.obstacle.clone() else {
            break status;
        };
        let bytes = lines
            .values()
            .map(|line| line.sent_bytes.saturating_add(line.received_bytes))
            .fold(0, u64::saturating_add);
        (builder.progress)(&SyncProgress {
            remaining: distance.remaining,
            moved_bytes: bytes.saturating_sub(*first_bytes.get_or_insert(bytes)),
            obstacle: obstacle.clone(),
        });
        // Local writes do not count as progress while no peer is connected.
        let is_progress = !status.peers.is_empty() && before.as_ref() != Some(&distance);
        if is_progress {
            since = Instant::now();
        } else if is_overdue {
            // Check only now: after a replica returns, the roster still shows the fork until the
            // first comparison.
            refuse_forks(&store, timeout).await?;
            let message = format!(
                "{} is not in sync after {timeout:?} without progress: {obstacle}",
                store.address()
            );
            let kind = match status.peers.is_empty() {
                true => SyncErrorKind::NoPeer,
                false => SyncErrorKind::Stalled {
                    has_slow_link: lines.values().any(|line| line.is_slow),
                },
            };
            return Err(SyncError::new(kind, message));
        }
        before = Some(distance);
        sleep(pause.advance()).await;
    };
    // A script may wipe this node after a success, which would lose its drafts.
    if status.drafts > 0 {
        let message = format!(
            "the replicas are equal, but no peer accepts {} of this node",
            counted(status.drafts, "draft")
        );
        return Err(SyncError::new(SyncErrorKind::Drafts, message));
    }
    let is_near = store.is_local() || node.links().contains_key(holder);
    let is_fast =
        |peer: &&FeedPeer| is_near && lines.get(&peer.node).is_none_or(|line| !line.is_slow);
    let (near, far): (Vec<_>, Vec<_>) = status.peers.iter().partition(is_fast);
    let [near, far] = [near, far]
        .map(|peers| Vec::from_iter(peers.into_iter().map(|peer| replica_at(peer, &store))));
    let check = sole_files::FileCheck {
        store: &store,
        near,
        far,
        timeout,
    };
    let note = check.deliver().await?;
    let lacking_attachments = match builder.with_attachments {
        true => lacking_at_peers(&store, &status, timeout).await,
        false => Vec::new(),
    };
    Ok(Synced {
        notes: Vec::from_iter(note),
        peers: status.peers.into_iter().map(|peer| peer.node).collect(),
        state_hash: status.state_hash,
        lacking_attachments,
    })
}

async fn lacking_at_peers(
    store: &StoreHandle,
    status: &FeedsStatus,
    timeout: Duration,
) -> Vec<(NodeName, u64)> {
    let mut lacking = Vec::new();
    for peer in &status.peers {
        let missing = replica_at(peer, store).missing_attachments(Path::ROOT);
        if let Ok(count @ 1..) = missing
            .timeout(timeout)
            .await
            .map(|files| files.len() as u64)
        {
            lacking.push((peer.node.clone(), count));
        }
    }
    lacking
}

async fn distance(
    store: &StoreHandle,
    timeout: Duration,
    status: &FeedsStatus,
    lines: &BTreeMap<NodeName, LineReport>,
    with_files: bool,
) -> Result<Distance, SyncError> {
    let peers = &status.peers;
    let mut remaining = (peers.iter()).fold(0_u64, |sum, peer| {
        sum.saturating_add(peer.ahead).saturating_add(peer.behind)
    });
    let obstacle = if peers.is_empty() {
        Some(SyncObstacle::NoPeer)
    } else if let Some(peer) = peers.iter().find(|peer| !peer.is_known) {
        Some(SyncObstacle::Unreported(peer.node.clone()))
    } else if let Some(peer) = peers.iter().find(|peer| peer.ahead > 0 || peer.behind > 0) {
        Some(SyncObstacle::Events {
            peer: peer.node.clone(),
            to_receive: peer.ahead,
            to_send: peer.behind,
        })
    } else if with_files
        && let files @ 1.. = store
            .missing_attachments(Path::ROOT)
            .timeout(timeout)
            .await?
            .len()
    {
        remaining = files as u64;
        Some(SyncObstacle::Attachments(remaining))
    } else {
        let differences = peers
            .iter()
            .map(|peer| difference(store, timeout, status, peer));
        join_all(differences).await.into_iter().flatten().next()
    };
    // Otherwise any peer may be sending a file, or one long change that it could not announce in advance.
    let differs = |peer: &FeedPeer| !peer.is_known || peer.ahead > 0 || peer.behind > 0;
    let awaited = peers
        .iter()
        .filter(|peer| differs(peer) || !peers.iter().any(differs));
    Ok(Distance {
        remaining,
        advances: awaited
            .filter_map(|peer| lines.get(&peer.node))
            .fold(0, |sum, line| sum.wrapping_add(line.advances)),
        events: status.events,
        obstacle,
    })
}

/// Asks a peer for its state, because the counts lack the events that it has not announced yet. `None`: the state is
/// equal. If the peer hides its state from this caller, it is enough that this replica has all its events.
async fn difference(
    store: &StoreHandle,
    timeout: Duration,
    own: &FeedsStatus,
    peer: &FeedPeer,
) -> Option<SyncObstacle> {
    match replica_at(peer, store).feeds().timeout(timeout).await {
        Ok(theirs) => (theirs.state_hash != own.state_hash)
            .then(|| SyncObstacle::OtherState(peer.node.clone())),
        Err(cause) if cause.refusal() == Some(RefusalKind::Denied) => {
            let token = match replica_at(peer, store).token().timeout(timeout).await {
                Ok(token) => token,
                Err(cause) if cause.refusal() == Some(RefusalKind::Denied) => return None,
                Err(_) => return Some(SyncObstacle::NoAnswer(peer.node.clone())),
            };
            let reached = store.reach(&token).timeout(timeout).await;
            reached
                .err()
                .map(|_| SyncObstacle::OtherState(peer.node.clone()))
        }
        Err(_) => Some(SyncObstacle::NoAnswer(peer.node.clone())),
    }
}

async fn refuse_other_roots(store: &StoreHandle, status: &FeedsStatus) -> Result<(), SyncError> {
    let node = store.node();
    let roots = node.other_roots(store.address().store(), status).await;
    let Some(peer) = roots.keys().next() else {
        return Ok(());
    };
    let message =
        format!("the store of {peer} has a different root key, so the two replicas cannot sync");
    Err(SyncError::new(SyncErrorKind::OtherRoot, message))
}

async fn refuse_forks(store: &StoreHandle, timeout: Duration) -> Result<(), SyncError> {
    let roster = store.roster().timeout(timeout).await.unwrap_or_default();
    let forked = roster
        .into_iter()
        .find(|row| row.is_connected && row.state() == ContactState::CutOff);
    let Some(contact) = forked.and_then(|row| row.contact) else {
        return Ok(());
    };
    let message = format!(
        "the control log of {} has forked from this replica's control log, so the two cannot sync",
        contact.node
    );
    Err(SyncError::new(SyncErrorKind::Forked, message))
}

fn replica_at(peer: &FeedPeer, store: &StoreHandle) -> StoreHandle {
    let address = StoreAddress::new(peer.node.clone(), store.address().store().clone());
    store.node().handle(&address)
}
