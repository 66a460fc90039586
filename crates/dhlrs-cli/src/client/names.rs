//! Maps keys to node names for display.

use std::{collections::BTreeSet, time::Duration};

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_wire::Status;
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, timeout, timeout_at};

use crate::client::Client;
use crate::client::reports::{ASKED_MAX, others, status_of};
use crate::render::Names;

/// The timeout for name lookups at nodes other than the connected one. Keys that are still unresolved are shown without a name.
const NAMES_MS_MAX: u64 = 1_000;

/// Asks reachable nodes for the names of these keys, until the timeout. Nodes also remember the names of offline replicas.
pub(crate) async fn learn(
    client: &Client,
    names: &mut Names,
    wanted: impl Iterator<Item = PublicKey>,
) {
    let mut wanted: BTreeSet<_> = wanted.filter(|key| names.of(key).is_none()).collect();
    if wanted.is_empty() {
        return;
    }
    let _ = timeout(client.timeout(), ask(client, names, &mut wanted)).await;
}

async fn ask(client: &Client, names: &mut Names, wanted: &mut BTreeSet<PublicKey>) {
    let Ok(here) = status_of(client, client.via().clone()).await else {
        return;
    };
    let mut take = |known: Vec<(PublicKey, NodeName)>| {
        for (key, name) in known {
            if wanted.remove(&key) {
                names.insert(key, name);
            }
        }
        Vec::from_iter(wanted.iter().copied())
    };
    let mut keys = take(connected(&here));
    if !keys.is_empty() {
        keys = take(remembered(client, here.node.clone(), keys).await);
    }
    if keys.is_empty() {
        return;
    }
    let keys = &keys;
    let known_at = |node: NodeName| async move {
        let status = status_of(client, node.clone()).await;
        let mut known = status.as_ref().map(connected).unwrap_or_default();
        known.extend(remembered(client, node, keys.clone()).await);
        known
    };
    let mut answers = stream::iter(others(&here))
        .map(known_at)
        .buffer_unordered(ASKED_MAX);
    let deadline = Instant::now() + Duration::from_millis(NAMES_MS_MAX);
    while let Ok(Some(known)) = timeout_at(deadline, answers.next()).await {
        if take(known).is_empty() {
            return;
        }
    }
}

/// Returns the keys and names of a node and its peers.
pub(crate) fn connected(status: &Status) -> Vec<(PublicKey, NodeName)> {
    let peers = status
        .peers
        .iter()
        .map(|peer| (peer.key, peer.node.clone()));
    peers.chain([(status.key, status.node.clone())]).collect()
}

/// Asks a node for the names that it remembers for these keys.  A request that fails returns no names.
pub(crate) async fn remembered(
    client: &Client,
    node: NodeName,
    keys: Vec<PublicKey>,
) -> Vec<(PublicKey, NodeName)> {
    let here = dhlrs::NodeHandle::from(client.node());
    let known = here.names_at(node, keys).await.unwrap_or_default();
    known.into_iter().map(|own| (own.key, own.node)).collect()
}
