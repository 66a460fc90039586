//! Commit: advances head by one record, and turns its changes into notifications.
//!
//! A record from elsewhere, such as the log, goes through [`Committer::commit`]. A locally validated record goes
//! through [`log_validated`] and [`Committer::notify`]: its changes are already in the tree, because each edit is
//! validated against the result of the previous edit. Both paths produce the same head and the same [`Batch`].

use std::sync::Arc;

use dhlrs_bag::{Changes, Snapshot};
use dhlrs_trigger::{Lost, Triggers};
use dhlrs_wire::WritePurpose;

use crate::config::Config;
use crate::durable::commit_group::{Batch, Trees};
use crate::durable::record::Record;
use crate::error::StoreError;
use crate::serving::derivations::Derivations;
use crate::state::State;
use crate::state::head::Head;

/// The interface through which a kind of store applies log records.
pub trait Replay {
    /// Applies one record. Returns the changes that it made, and the descendants that those changes removed.
    ///
    /// # Errors
    ///
    /// Fails if the record is inconsistent with the preceding records, or if the configuration lacks a setting that the
    /// record needs.
    fn replay(
        &mut self,
        head: &mut Head,
        config: &Config,
        record: Record,
    ) -> Result<Option<(Changes, Lost)>, StoreError>;
}

/// The parts of a store that determine the content of a change notification.
#[derive(Debug)]
pub struct Committer<'a> {
    /// The derived values, which are updated after each change. `None`: head does not contain them yet.
    pub derivations: Option<&'a mut Derivations>,
    pub triggers: &'a Triggers,
    /// Whether a forward, or the rules of another store, need the trees before and after each revision.
    pub wants_trees: bool,
}

impl Committer<'_> {
    /// Applies a record that was validated elsewhere, or by an earlier process. Returns the notification of its
    /// changes. `None`: the tree is unchanged.
    ///
    /// # Errors
    ///
    /// The errors of [`Replay::replay`].
    pub fn commit(
        &mut self,
        head: &mut Head,
        kind: &mut impl Replay,
        config: &Config,
        record: Record,
    ) -> Result<Option<Batch>, StoreError> {
        let before = record
            .changes_to()
            .and_then(|_| self.tree_before(head, record.reason()));
        let applied = kind.replay(head, config, record)?;
        Ok(applied.map(|(changes, lost)| self.batch(head, changes, lost, before)))
    }

    /// Returns the tree of head, if the notification of the next change needs it. Mirrors need the trees of a restore.
    pub fn tree_before(&self, head: &Head, reason: Option<&str>) -> Option<Snapshot> {
        let is_restore = WritePurpose::of(reason) == WritePurpose::QuietRestore;
        (self.wants_trees || is_restore).then(|| head.bag.snapshot())
    }

    /// Takes changes that are already applied to head, and adds them to the open commit group. Subscribers are notified
    /// when the group is on disk.
    pub fn notify(
        &mut self,
        state: &mut State,
        changes: Changes,
        lost: Lost,
        before: Option<Snapshot>,
    ) {
        if !changes.list.is_empty() {
            let batch = self.batch(&mut state.head, changes, lost, before);
            state.commit_groups.notify(batch);
        }
    }

    /// Updates the derived values that depend on `changes`, and appends the resulting changes.
    fn batch(
        &mut self,
        head: &mut Head,
        mut changes: Changes,
        lost: Lost,
        before: Option<Snapshot>,
    ) -> Batch {
        if let Some(derivations) = &mut self.derivations {
            let followed = derivations.follow(&mut head.bag, &changes);
            changes.list.extend(followed);
        }
        // The replay window retains this list. Spare capacity for three more changes would cost 1 KB per write.
        changes.list.shrink_to_fit();
        let wants_tree = before.is_some() || self.triggers.wants_tree(&changes);
        let trees = wants_tree.then(|| Trees {
            before,
            after: head.bag.snapshot(),
        });
        let inside = lost.inside(&changes, &head.bag);
        Batch {
            changes: Arc::new(changes),
            trees,
            inside,
            lost,
        }
    }
}

/// Logs the record of a locally validated intent, and applies the whole record except its tree changes, which are
/// already in head.
pub fn log_validated(state: &mut State, record: Record) {
    state.log(&record);
    let head = &mut state.head;
    head.revision = record.changes_to().unwrap_or(head.revision);
    let (materialised, answer) = match record {
        Record::Change {
            materialised,
            answer,
            ..
        } => (materialised, answer),
        Record::Own(change) | Record::Replacing(change, _) => (change.materialised, change.answer),
        Record::Materialised(nodes) => (nodes, None),
        Record::Deadlines(record) => {
            return head
                .deadlines
                .apply(&head.bag, record, state.commit_groups.number());
        }
        Record::Keyed(write) => {
            return head.keys.insert(write.into(), state.commit_groups.number());
        }
        Record::KeyedInSeries(key) => return head.keys.insert(key, state.commit_groups.number()),
        Record::Answer(answer) => (Vec::new(), Some(answer)),
        _ => return,
    };
    head.note_write(materialised, answer, state.commit_groups.number());
}
