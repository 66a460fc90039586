//! `sync`: waits until a replica is in sync with its peers.

use std::error::Error as _;

use dhlrs::{SyncError, SyncErrorKind};
use dhlrs_json::hex;
use dhlrs_path::{NodeName, StoreAddress};
use dhlrs_wire::RefusalKind;
use indicatif::DecimalBytes;
use serde_json::json;

use crate::client::Client;
use crate::command::SyncArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{remark, remark_all};
use crate::output::progress::count_bar;
use crate::render::counted;

pub(crate) async fn sync(
    client: &Client,
    args: &SyncArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.store.target);
    let bar = count_bar();
    let mut sync = store.sync().timeout(client.timeout());
    if args.attachments {
        sync = sync.with_attachments();
    }
    let sync = sync.progress(move |progress| {
        let total = bar.length().unwrap_or(0).max(progress.remaining);
        bar.set_length(total);
        bar.set_position(total - progress.remaining);
        let moved = DecimalBytes(progress.moved_bytes);
        bar.set_message(format!("{}; {moved} moved", progress.obstacle));
    });
    let synced = sync.await.map_err(not_in_sync)?;
    for (peer, count) in &synced.lacking_attachments {
        let address = StoreAddress::new(peer.clone(), store.address().store().clone());
        let message = format!("{peer} still lacks {}", counted(*count, "attachment"));
        let hint =
            format!("`dhlrs sync '{address}' --attachments` waits until the peer has the files");
        remark("peer_lacks_attachments", &message, &hint, json);
    }
    if synced.lacking_attachments.is_empty() {
        remark_all(&synced.notes, json);
    }
    let peers: Vec<&str> = synced.peers.iter().map(NodeName::as_str).collect();
    out.line(&match json {
        true => json!({ "address": store.address().to_string(), "peers": peers, "state_hash": hex(&synced.state_hash) }).to_string(),
        false => format!("in sync with {}", peers.join(", ")),
    })?;
    Ok(Exit::Done)
}

fn not_in_sync(error: SyncError) -> Failure {
    use RefusalKind::{Invalid, Timeout};
    if let Some(cause) = error
        .source()
        .and_then(|cause| cause.downcast_ref::<dhlrs::Error>())
    {
        return cause.clone().into();
    }
    let (kind, hint) = match error.kind() {
        SyncErrorKind::Drafts => (
            Invalid,
            "`dhlrs drafts list` shows these withdrawn writes; apply or drop them",
        ),
        SyncErrorKind::OtherRoot => (
            Invalid,
            "`dhlrs feeds` shows both root keys; all replicas need the same root=KEY",
        ),
        SyncErrorKind::Forked => (
            Invalid,
            "run `dhlrs invite NAME` at the root-key node, and start the replica that is cut off with --join and the same data directory",
        ),
        SyncErrorKind::Files => (
            Timeout,
            "keep this node until `dhlrs sync` succeeds; check the peer's --blob-quota, and this node's rights there",
        ),
        SyncErrorKind::NoPeer => (
            Timeout,
            "connect this replica's node to a node that has the store (`dhlrs serve --connect URL`), or wait longer with --timeout",
        ),
        SyncErrorKind::Stalled {
            has_slow_link: true,
            ..
        } => (
            Timeout,
            "wait longer with --timeout; `dhlrs status` on each node shows how many bytes its airtime budget is holding back",
        ),
        _ => (
            Timeout,
            "wait longer with --timeout, or check the peers with `dhlrs feeds`. If attachments are missing, start the \
             replica with --store NAME=replicated,attachments=all, and look for failed fetches in its log",
        ),
    };
    Failure::new(FailureKind::Refused(kind), error.to_string()).hint(hint)
}
