//! The invariants for readers: revisions only increase, and a watch misses nothing.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Snapshot;
use dhlrs_engine::CallId;
use dhlrs_wire::{Delivery, Refusal, RefusalKind, Reply, Revision};

use crate::node::NodeIndex;

#[derive(Debug, Default)]
pub(crate) struct Readers {
    /// Whether replay windows are so small that watches may lag.
    pub(crate) tiny_window: bool,
    /// Whether revisions that a watch still needs may be gone, regardless of the replay window.
    pub(crate) may_forget: bool,
    newest: BTreeMap<NodeIndex, Revision>,
    /// A digest of each published revision.
    shown: BTreeMap<(NodeIndex, u64), [u8; 32]>,
    /// The changes that watches delivered for each revision, as text.
    told: BTreeMap<(NodeIndex, u64), String>,
    /// Processes whose store must report a new incarnation.
    anew: BTreeSet<NodeIndex>,
    watches: BTreeMap<CallId, Watching>,
    /// The number of changes that watches delivered.
    pub(crate) delivered: u64,
}

#[derive(Debug)]
struct Watching {
    /// The process that watches.
    node: NodeIndex,
    /// The process that hosts the store.
    host: NodeIndex,
    /// The next expected revision. `None`: the watch has no answer yet.
    next: Option<u64>,
    /// The pieces of the expected revision that have arrived so far.
    begun: String,
}

/// The outcome of a delivery, with the process that watches.
pub(super) enum Told {
    Changes(NodeIndex, u32),
    End(NodeIndex),
}

impl Readers {
    /// Records that a process's store starts from a restored backup, and so must report a new incarnation.
    pub(crate) fn begins_anew(&mut self, node: NodeIndex) {
        self.anew.insert(node);
    }

    /// Records that a store's disk was replaced by an older copy, so the store continues from an earlier revision.
    /// Unless the store is notified, it keeps the incarnation (history id) recorded on the older copy.
    pub(crate) fn goes_back(&mut self, node: NodeIndex, is_told: bool) {
        match self.newest.get_mut(&node) {
            Some(newest) if is_told => newest.number = 0,
            _ => drop(self.newest.remove(&node)),
        }
        if is_told {
            self.begins_anew(node);
        }
        self.shown.retain(|(own, _), _| *own != node);
        self.told.retain(|(own, _), _| *own != node);
    }

    /// Checks that revisions never go backwards, and that the content of a revision never changes.
    pub(super) fn published(
        &mut self,
        node: NodeIndex,
        tree: &Snapshot,
        revision: Revision,
    ) -> Result<(), String> {
        let (place, number) = (node.0, revision.number);
        if let Some(before) = self.newest.insert(node, revision) {
            let is_new = !revision.incarnation.continues(before.incarnation);
            match (self.anew.remove(&node), is_new) {
                (false, true) => {
                    return Err(format!("n{place} has another incarnation after a crash"));
                }
                (true, false) => {
                    return Err(format!("n{place} was put back in its old incarnation"));
                }
                _ => {}
            }
            if before.number > number {
                let before = before.number;
                return Err(format!("n{place} showed revision {before}, now {number}"));
            }
        }
        let digest = digest(tree);
        if *self.shown.entry((node, number)).or_insert(digest) != digest {
            return Err(format!("n{place}: revision {number} looked different"));
        }
        Ok(())
    }

    pub(super) fn watch(&mut self, call: CallId, node: NodeIndex, host: NodeIndex) {
        let watching = Watching {
            node,
            host,
            next: None,
            begun: String::new(),
        };
        self.watches.insert(call, watching);
    }

    /// Returns the process if its watch failed to start.
    pub(super) fn watch_answered(
        &mut self,
        call: CallId,
        answer: &Result<Reply, Refusal>,
    ) -> Result<Option<NodeIndex>, String> {
        let Some(watching) = self.watches.get_mut(&call) else {
            return Ok(None);
        };
        match answer {
            Ok(Reply::Watching { from, .. }) => {
                watching.next = Some(from.number);
                Ok(None)
            }
            Ok(other) => Err(format!("a watch had a strange answer: {other:?}")),
            Err(refusal) => match refusal.kind() {
                RefusalKind::NoRoute
                | RefusalKind::Unavailable
                | RefusalKind::Timeout
                | RefusalKind::Compacted { .. } => {
                    Ok(self.watches.remove(&call).map(|watching| watching.node))
                }
                _ => Err(format!("a watch was refused: {refusal}")),
            },
        }
    }

    pub(super) fn delivered(&mut self, call: CallId, delivery: &Delivery) -> Result<Told, String> {
        let Some(watching) = self.watches.get_mut(&call) else {
            return Err("something was delivered to nobody".to_owned());
        };
        let (node, host) = (watching.node, watching.host);
        let Some(due) = watching.next else {
            return Err("something was delivered before the watch began".to_owned());
        };
        match delivery {
            Delivery::Changes(piece) => {
                let number = piece.revision.number;
                if number != due {
                    return Err(format!(
                        "n{}: a watch was told of revision {number}, {due} was due",
                        node.0
                    ));
                }
                for change in &piece.changes {
                    let text = format!("{:?} {} {:?};", change.kind, change.path, change.new);
                    watching.begun.push_str(&text);
                }
                let changes = u32::try_from(piece.changes.len()).unwrap_or(u32::MAX);
                self.delivered += u64::from(changes);
                if !piece.more {
                    watching.next = Some(due + 1);
                    let told = std::mem::take(&mut watching.begun);
                    let key = (host, number);
                    let before = self.told.entry(key).or_insert_with(|| told.clone());
                    if *before != told {
                        return Err(format!(
                            "revision {number} was told as {before} and as {told}"
                        ));
                    }
                }
                Ok(Told::Changes(node, changes))
            }
            Delivery::Lagged {
                revisions, next, ..
            } if self.tiny_window => {
                if due + revisions != *next || *revisions == 0 {
                    return Err(format!("lagged by {revisions} from {due} to {next}"));
                }
                watching.next = Some(*next);
                watching.begun.clear();
                Ok(Told::Changes(node, 0))
            }
            Delivery::Ended(refusal)
                if matches!(refusal.kind(), RefusalKind::Compacted { oldest }
                    if self.may_forget || self.tiny_window && oldest.number > due) =>
            {
                self.watches.remove(&call);
                Ok(Told::End(node))
            }
            other => Err(format!("a watch that kept up was told {other:?}")),
        }
    }

    pub(super) fn crashed(&mut self, node: NodeIndex) {
        self.watches.retain(|_, own| own.node != node);
    }

    /// Describes the watches that have not caught up.
    pub(crate) fn why_behind(&self) -> Option<String> {
        let is_behind = |watch: &&Watching| {
            let newest = self.newest.get(&watch.host);
            newest.is_some_and(|newest| watch.next != Some(newest.number + 1))
        };
        match self.watches.values().filter(is_behind).count() {
            0 => None,
            behind => Some(format!("{behind} watches were not told of everything")),
        }
    }
}

/// Hashes a tree's labels, values, attributes and order, including the local revision of each bag node.
fn digest(tree: &Snapshot) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    for row in tree.image() {
        let mut attributes: Vec<_> = row.attributes.iter().collect();
        attributes.sort_by_key(|(name, _)| *name);
        let text = format!(
            "{} {} {:?} {:?} {attributes:?} {}",
            row.depth, row.id, row.label, row.value, row.revision
        );
        hasher.update(text.as_bytes());
    }
    *hasher.finalize().as_bytes()
}
