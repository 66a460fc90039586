//! Commit: moves head by a record, and turns its changes into notifications.
//!
//! A record from elsewhere, such as the log, takes [`Committer::commit`]. A record that was judged here has its changes in
//! the tree already, because each edit is judged on the result of the one before. It takes [`log_judged`] and
//! [`Committer::notify`]. Both ways end with the same head and the same [`Batch`].

use std::sync::Arc;

use dhlrs_bag::{Changes, Snapshot};
use dhlrs_trigger::Triggers;

use crate::config::Config;
use crate::durable::lost::Lost;
use crate::durable::record::Record;
use crate::durable::ticket::{Batch, Trees};
use crate::error::StoreError;
use crate::serving::Serving;
use crate::serving::derivations::Derivations;
use crate::state::State;
use crate::state::head::Head;

/// A kind of store, as far as it applies records.
pub(crate) trait Replay {
    /// Applies one record. Returns the changes that it made, and the nodes that were lost by them.
    ///
    /// # Errors
    ///
    /// If the record cannot follow those before it, or if the configuration lacks something that it needs.
    fn replay(
        &mut self,
        head: &mut Head,
        config: &Config,
        record: Record,
    ) -> Result<Option<(Changes, Lost)>, StoreError>;
}

/// The parts of a store that decide what the notification of a change holds.
#[derive(Debug)]
pub(crate) struct Committer<'a> {
    /// The derived values, which follow each change. `None`: head does not show them yet.
    pub(crate) derivations: Option<&'a mut Derivations>,
    pub(crate) triggers: &'a Triggers,
    /// Whether a forward, or the rules of another store, need the trees around each revision.
    pub(crate) wants_trees: bool,
}

impl<'a> Committer<'a> {
    pub(crate) fn new(serving: &'a mut Serving) -> Self {
        Self {
            wants_trees: serving.wants_trees(),
            derivations: Some(&mut serving.derivations),
            triggers: &serving.triggers,
        }
    }

    /// Applies a record that was judged elsewhere, or by an earlier process. Returns the notification of its changes.
    /// `None`: the tree is as it was.
    ///
    /// # Errors
    ///
    /// Those of [`Replay::replay`].
    pub(crate) fn commit(
        &mut self,
        head: &mut Head,
        kind: &mut impl Replay,
        config: &Config,
        record: Record,
    ) -> Result<Option<Batch>, StoreError> {
        let before = record.changes_to().and_then(|_| self.tree_before(head));
        let applied = kind.replay(head, config, record)?;
        Ok(applied.map(|(changes, lost)| self.batch(head, changes, lost, before)))
    }

    /// The tree of head, if the notification of the next change needs it.
    pub(crate) fn tree_before(&self, head: &Head) -> Option<Snapshot> {
        self.wants_trees.then(|| head.bag.snapshot())
    }

    /// Adds changes that head has already to the gathering ticket. Subscribers are notified when it is on disk.
    pub(crate) fn notify(
        &mut self,
        state: &mut State,
        changes: Changes,
        lost: Lost,
        before: Option<Snapshot>,
    ) {
        if !changes.list.is_empty() {
            let batch = self.batch(&mut state.head, changes, lost, before);
            state.tickets.tell(batch);
        }
    }

    /// Lets the derived values follow the changes, and adds their changes.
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
        // The window keeps this list. Room for three more changes would take 1 KB a write.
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

/// Logs the record of an intent that was judged here, and applies all of it but the changes of the tree.
pub(crate) fn log_judged(state: &mut State, record: Record) {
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
                .apply(&head.bag, record, state.tickets.number());
        }
        Record::Keyed(write) => return head.keys.insert(write, state.tickets.number()),
        Record::Answer(answer) => (Vec::new(), Some(answer)),
        _ => return,
    };
    head.note_write(materialised, answer, state.tickets.number());
}
