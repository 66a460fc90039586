//! Filters out-of-scope paths from the answers to a limited key. The key's direct neighbour does the filtering, because
//! only that process knows the key's rights.

use std::sync::Arc;

use dhlrs_bag::{ChangeKind, Shown, Value};
use dhlrs_link::Peer;
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::access::{AccessScope, Right};
use dhlrs_wire::{
    Answer, Delivery, Problems, Refusal, RefusalKind, Reply, Status, WatchedChange, WriteOutcome,
};

use super::Limit;

/// The filter that determines which parts of a request's answers the requesting key may see.
#[derive(Debug)]
pub(crate) struct Sight {
    pub(crate) limit: Arc<Limit>,
    pub(crate) store: Option<StoreName>,
    /// Whether the request is for this process.
    pub(crate) ends_here: bool,
}

impl Sight {
    pub(crate) fn answer(&self, peer: &Peer, answer: &mut Answer) {
        match (answer, &self.store) {
            (Ok(reply), _) => self.reply(peer, reply),
            // The refusal's message would reveal the names of the other stores.
            (Err(refusal), Some(store)) if refusal.kind() == RefusalKind::NoStore => {
                *refusal = Refusal::new(
                    RefusalKind::NoStore,
                    format!("the node has no store {store}"),
                );
            }
            (Err(_), _) => {}
        }
    }

    pub(crate) fn delivery(&self, delivery: &mut Delivery) {
        if let (Delivery::Changes(piece), Some(store)) = (delivery, &self.store) {
            piece
                .changes
                .retain_mut(|change| self.change(store, change));
        }
    }

    fn reply(&self, peer: &Peer, reply: &mut Reply) {
        // To detect a cycle, a mirror needs only the mirror addresses on its own node.
        let keep_mirrors = |mirrors: &mut Vec<String>| {
            mirrors
                .retain(|mirror| self.sees_all() || mirror.starts_with(&format!("{}/", peer.name)))
        };
        match reply {
            Reply::Status(status) => self.status(peer, status),

            Reply::Backlogs(backlogs) => backlogs.retain(|_| self.sees_all()),

            Reply::Names(names) => names.retain(|name| self.sees_nodes() || name.key == peer.key),
            Reply::Roster(rows) => rows.retain(|row| {
                self.sees_store(row.store.as_str()) && (self.sees_nodes() || row.key == peer.key)
            }),
            Reply::Feeds(feeds) => feeds
                .peers
                .retain(|other| self.sees_nodes() || other.key == peer.key),
            Reply::Changes(changes) => keep_mirrors(&mut changes.mirrors),
            Reply::NoChangesYet { mirrors, why, .. } => {
                keep_mirrors(mirrors);
                if !self.sees_all() {
                    "the source is not ready: its node's status has the reason".clone_into(why);
                }
            }
            Reply::Written(outcome) => self.outcome(outcome),
            Reply::Outcomes(outcomes) => {
                for outcome in outcomes.iter_mut().flatten() {
                    self.outcome(outcome);
                }
            }
            // These replies contain only the paths that were requested.
            Reply::Admin(_)
            | Reply::Attributions(_)
            | Reply::Blob(_)
            | Reply::ChangesPage(_)
            | Reply::Control(_)
            | Reply::Done
            | Reply::Drafts(_)
            | Reply::History(_)
            | Reply::IsResolved(_)
            | Reply::IsReplica(_)
            | Reply::RightsVersion(_)
            | Reply::Gap(..)
            | Reply::Probed(_)
            | Reply::ChangeLog(_)
            | Reply::SignedAttributions(_)
            | Reply::Page(_)
            | Reply::PrunedBlobs(_)
            | Reply::Searched(_)
            | Reply::Stores(_)
            | Reply::TimeToLive(_)
            | Reply::ExpiringPaths { .. }
            | Reply::Session { .. }
            | Reply::Watching { .. } => {}
        }
    }

    /// A note of a write can be about a sibling or an ancestor of the written path.
    fn outcome(&self, outcome: &mut WriteOutcome) {
        let store = self.store.as_ref();
        outcome
            .notes
            .retain(|note| store.is_some_and(|store| self.scope().covers(store, &note.path)));
    }

    fn status(&self, peer: &Peer, status: &mut Status) {
        status
            .peers
            .retain(|other| self.sees_nodes() || other.key == peer.key);
        status.routes.retain(|_| self.limit.reaches_nodes());
        if self.sees_all() {
            return;
        }
        status.listen.clear();
        status.topics.clear();
        status.problems = Problems::default();
        status.stores.retain(|store| self.sees_store(&store.name));
        for store in &mut status.stores {
            store.forwards.clear();
            store.backlogs.clear();
            store.sources.clear();
            store.indexes.clear();
            store.delaying_compaction.clear();
            store.cluster = None;
            if let Some((state, _reason)) = store.state.split_once(": ") {
                store.state = format!("{state}: …");
            }
        }
    }

    /// Filters one change, and returns whether anything is left. A watch also receives changes to the ancestors of its
    /// path, and both paths of a move.
    fn change(&self, store: &StoreName, change: &mut WatchedChange) -> bool {
        let is_within = |path: &Path<'_>| self.scope().covers(store, path);
        let is_known = |path: &Path<'_>| {
            is_within(path)
                || self
                    .scope()
                    .places_in(store.as_str())
                    .any(|place| place.starts_with(path))
        };
        if !is_known(&change.path) {
            let Some(left) = change.old_path.take().filter(is_known) else {
                return false;
            };
            (change.kind, change.path, change.new, change.index) =
                (ChangeKind::Remove, left, Shown::Absent, None);
            change.attributes.clear();
        } else if change.old_path.take_if(|old| !is_known(old)).is_some() {
            (change.kind, change.old) = (ChangeKind::Insert, Shown::Absent);
        }
        if !is_within(&change.path) {
            change.attributes.clear();
            for shown in [&mut change.old, &mut change.new] {
                if let Shown::Scalar(value) = shown {
                    *value = Value::Null;
                }
            }
        }
        true
    }

    fn scope(&self) -> AccessScope<'_> {
        self.limit.principal.scope(Right::Read, self.ends_here)
    }

    /// As with a token, an access file line without scopes permits reading the whole status.
    fn sees_all(&self) -> bool {
        self.scope().has_all_stores()
    }

    fn sees_nodes(&self) -> bool {
        self.limit.reaches_nodes() || self.sees_all()
    }

    fn sees_store(&self, store: &str) -> bool {
        self.scope().enters(store)
    }
}
