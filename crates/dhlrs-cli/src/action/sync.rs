//! `sync`: waits until a replica and its peers are equal.

use std::{collections::BTreeMap, time::Duration};

use dhlrs::{NodeHandle, StoreHandle};
use dhlrs_clock::RetryDelay;
use dhlrs_json::hex;
use dhlrs_path::{NodeName, Path, StoreAddress};
use dhlrs_wire::{FeedPeer, FeedsStatus, LineReport, RefusalKind};
use futures_util::future::join_all;
use indicatif::DecimalBytes;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::attachments::missing;
use crate::{
    Exit, Failure, FailureKind, client::Client, command::SyncArgs, output::Output,
    progress::count_bar, render::counted,
};

/// The pause between two looks at the replica, in ms. It doubles from the first to the second value.
const PAUSE_MS_MIN: u64 = 20;
const PAUSE_MS_MAX: u64 = 500;

/// The distance of a replica from its peers.
#[derive(PartialEq)]
struct Distance {
    /// Events to send and to receive, or files to fetch.
    remaining: u64,
    /// The events that the replica has. A change of it is progress too.
    events: u64,
    /// Grows while a long message or a piece moves between the replica and a peer that it waits for.
    advances: u64,
    /// The reason why it is not done. `None`: it is.
    obstacle: Option<String>,
}

pub(super) async fn sync(
    client: &Client,
    args: &SyncArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.store.target);
    let bar = count_bar();
    let (mut before, mut since) = (None, Instant::now());
    let mut pause = RetryDelay::new(PAUSE_MS_MIN, PAUSE_MS_MAX);
    let (node, mut first_bytes) = (NodeHandle::from(client.node()), None);
    let mut lines = BTreeMap::new();
    let status = loop {
        let status = store.feeds().timeout(client.timeout()).await?;
        let is_overdue = since.elapsed() >= client.timeout();
        // A further node may be behind a radio itself, so it is asked only before giving up.
        if store.address().node() == client.via() || is_overdue {
            lines = node
                .lines_of(store.address().node(), client.timeout())
                .await;
        }
        lines.retain(|name, _| status.peers.iter().any(|peer| peer.node == *name));
        // By radio, the question for roots would delay the exchange that it asks about.
        if lines.values().all(|line| !line.is_slow) || is_overdue {
            refuse_other_roots(client, &store, &status).await?;
        }
        let distance = distance(client, &store, &status, &lines, args.attachments).await?;
        let Some(obstacle) = distance.obstacle.clone() else {
            break status;
        };
        let total = bar.length().unwrap_or(0).max(distance.remaining);
        bar.set_length(total);
        bar.set_position(total - distance.remaining);
        let bytes = lines
            .values()
            .map(|line| line.sent_bytes.saturating_add(line.received_bytes))
            .fold(0, u64::saturating_add);
        let moved = DecimalBytes(bytes.saturating_sub(*first_bytes.get_or_insert(bytes)));
        bar.set_message(format!("{obstacle}; {moved} moved"));
        // Own writes are no progress while no peer takes them.
        let is_progress = !status.peers.is_empty() && before.as_ref() != Some(&distance);
        if is_progress {
            since = Instant::now();
        } else if is_overdue {
            let failure = stalled(&store, &status, &obstacle, client.timeout());
            return Err(match lines.values().any(|line| line.is_slow) {
                true => failure.hint("wait longer with --timeout; `dhlrs status` at each end shows the bytes that wait for its budget of airtime"),
                false => failure,
            });
        }
        before = Some(distance);
        sleep(pause.advance()).await;
    };
    drop(bar);
    refuse_leftovers(client, &store, &status, args.attachments).await?;
    if args.attachments {
        remark_files_of_peers(client, &store, &status, json).await;
    }
    let peers: Vec<&str> = status.peers.iter().map(|peer| peer.node.as_str()).collect();
    out.line(&match json {
        true => json!({ "address": store.address().to_string(), "peers": peers, "state_hash": hex(&status.state_hash) }).to_string(),
        false => format!("in sync with {}", peers.join(", ")),
    })?;
    Ok(Exit::Done)
}

/// Fails if the copies are equal, and yet some data has not reached them all. A script may wipe this node after a success.
async fn refuse_leftovers(
    client: &Client,
    store: &StoreHandle,
    status: &FeedsStatus,
    with_files: bool,
) -> Result<(), Failure> {
    let refused = |message| Failure::new(FailureKind::Refused(RefusalKind::Invalid), message);
    if status.drafts > 0 {
        let message = format!(
            "the copies are equal, but no peer takes {} of this node",
            counted(status.drafts, "draft")
        );
        return Err(refused(message)
            .hint("`dhlrs drafts list` shows these void writes; apply or drop them"));
    }
    if !with_files {
        return Ok(());
    }
    let conflicts = store
        .conflicts(Path::ROOT)
        .timeout(client.timeout())
        .await?;
    match conflicts.iter().find(|own| own.attribute.as_ref().is_some_and(|name| name.as_str() == "blob")) {
        Some(own) => Err(refused(format!("several files were attached to {} concurrently, and only the latest is fetched", own.path))
            .hint("`dhlrs conflicts` names their authors; attach each file to a bag node of its own, and remove this one")),
        None => Ok(()),
    }
}

/// Names the peers that lack files. They may never fetch any, so the command does not wait for them.
async fn remark_files_of_peers(
    client: &Client,
    store: &StoreHandle,
    status: &FeedsStatus,
    json: bool,
) {
    for peer in &status.peers {
        let address = StoreAddress::new(peer.node.clone(), store.address().store().clone());
        let lacking = missing(
            &client.node().remote(&address),
            &Path::ROOT,
            client.timeout(),
        )
        .await;
        if let Ok(count @ 1..) = lacking.map(|lacking| lacking.len() as u64) {
            let message = format!("{} still lacks {}", peer.node, counted(count, "attachment"));
            let hint = format!("`dhlrs sync '{address}' --attachments` waits until it has them");
            crate::program::remark("peer_lacks_attachments", &message, &hint, json);
        }
    }
}

async fn distance(
    client: &Client,
    store: &StoreHandle,
    status: &FeedsStatus,
    lines: &BTreeMap<NodeName, LineReport>,
    with_files: bool,
) -> Result<Distance, Failure> {
    let peers = &status.peers;
    let mut remaining = (peers.iter()).fold(0_u64, |sum, peer| {
        sum.saturating_add(peer.ahead).saturating_add(peer.behind)
    });
    let obstacle = if peers.is_empty() {
        Some("no peer is connected".to_owned())
    } else if let Some(peer) = peers.iter().find(|peer| !peer.is_known) {
        Some(format!(
            "{} has not reported its changes: it may have no replicated store of this name",
            peer.node
        ))
    } else if let Some(peer) = peers.iter().find(|peer| peer.ahead > 0 || peer.behind > 0) {
        let (ahead, behind) = (counted(peer.ahead, "event"), peer.behind);
        Some(format!(
            "{}: {ahead} to receive, {behind} to send",
            peer.node
        ))
    } else if with_files
        && let files @ 1.. = missing(store, &Path::ROOT, client.timeout()).await?.len()
    {
        remaining = files as u64;
        Some(format!("{} to fetch", counted(remaining, "attachment")))
    } else {
        let differences = peers
            .iter()
            .map(|peer| difference(client, store, status, peer));
        join_all(differences).await.into_iter().flatten().next()
    };
    // Otherwise any peer may be sending a file, or one long change that it could not report before.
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

/// Asks a peer for its state, because the counts lack the events that it has not announced yet. `None`: the state is equal,
/// or the peer does not show it to this user.
async fn difference(
    client: &Client,
    store: &StoreHandle,
    own: &FeedsStatus,
    peer: &FeedPeer,
) -> Option<String> {
    let address = StoreAddress::new(peer.node.clone(), store.address().store().clone());
    match client
        .node()
        .remote(&address)
        .feeds()
        .timeout(client.timeout())
        .await
    {
        Ok(theirs) => (theirs.state_hash != own.state_hash)
            .then(|| format!("{} has another state", peer.node)),
        Err(cause) if cause.refusal() == Some(RefusalKind::Denied) => None,
        Err(_) => Some(format!("{} does not answer", peer.node)),
    }
}

async fn refuse_other_roots(
    client: &Client,
    store: &StoreHandle,
    status: &FeedsStatus,
) -> Result<(), Failure> {
    let node = NodeHandle::from(client.node());
    let roots = node.other_roots(store.address().store(), status).await;
    let Some(peer) = roots.keys().next() else {
        return Ok(());
    };
    let message = format!("the store of {peer} has another root key, so the two exchange nothing");
    Err(
        Failure::new(FailureKind::Refused(RefusalKind::Invalid), message)
            .hint("`dhlrs feeds` shows both root keys; all copies need the same root=KEY"),
    )
}

fn stalled(store: &StoreHandle, status: &FeedsStatus, obstacle: &str, waited: Duration) -> Failure {
    let message = format!(
        "{} is not in sync after {waited:?} without progress: {obstacle}",
        store.address()
    );
    Failure::new(FailureKind::Refused(RefusalKind::Timeout), message).hint(match status.peers.is_empty() {
        true => "connect its node to one that has the store (`dhlrs serve --connect URL`), or wait longer with --timeout",
        false => {
            "wait longer with --timeout; `dhlrs feeds` shows the peers. A copy fetches attachments by itself only with \
             --store NAME=replicated,attachments=all, and its log says why a fetch fails"
        }
    })
}
