//! Histories of edits and merges, and the strategy that draws them.

use std::fmt;

use proptest::prelude::{Strategy, any};

/// The number of replicas in a history. They are numbered from 1.
pub const REPLICAS: u8 = 3;
/// The maximum number of steps that [`histories`] draws.
pub const HISTORY_STEPS_MAX: usize = 24;

/// A sequence of edits and merges.
#[derive(Clone, PartialEq, Eq)]
pub struct History<E> {
    // Invariant: each replica's number is in `1..=REPLICAS`.
    pub(crate) steps: Vec<HistoryStep<E>>,
}

/// One step of a [`History`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum HistoryStep<E> {
    /// A replica edits its document.
    Edit {
        /// The number of the replica.
        replica: u8,
        /// The edit.
        edit: E,
    },
    /// A replica receives all edits that another one has.
    Merge {
        /// The number of the receiver.
        replica: u8,
        /// The number of the sender.
        from: u8,
    },
}

/// Draws histories with these edits. Shrinking drops steps, and simplifies the remaining edits.
pub fn histories<S: Strategy>(edits: S) -> impl Strategy<Value = History<S::Value>> {
    let step = (1..=REPLICAS, any::<bool>(), 1..REPLICAS, edits).prop_map(
        |(replica, merges, offset, edit)| {
            if merges {
                HistoryStep::Merge {
                    replica,
                    from: (replica - 1 + offset) % REPLICAS + 1,
                }
            } else {
                HistoryStep::Edit { replica, edit }
            }
        },
    );
    proptest::collection::vec(step, 0..=HISTORY_STEPS_MAX).prop_map(|steps| History { steps })
}

impl<E> History<E> {
    /// The steps, in order.
    #[must_use]
    pub fn steps(&self) -> &[HistoryStep<E>] {
        &self.steps
    }

    /// The edits of all replicas, in order.
    pub fn edits(&self) -> impl Iterator<Item = &E> {
        self.steps.iter().filter_map(|step| match step {
            HistoryStep::Edit { edit, .. } => Some(edit),
            HistoryStep::Merge { .. } => None,
        })
    }

    /// Appends merges after which each replica has each edit.
    pub(crate) fn converge(&mut self) {
        let gather = (2..=REPLICAS).map(|from| HistoryStep::Merge { replica: 1, from });
        let spread = (2..=REPLICAS).map(|replica| HistoryStep::Merge { replica, from: 1 });
        self.steps.extend(gather.chain(spread));
    }
}

/// Prints a line for each step, also in the reports of `proptest`.
impl<E: fmt::Debug> fmt::Debug for History<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.steps.iter().try_for_each(|step| match step {
            HistoryStep::Edit { replica, edit } => {
                write!(f, "\n  replica {replica} edits: {edit:?}")
            }
            HistoryStep::Merge { replica, from } => {
                write!(f, "\n  replica {replica} merges replica {from}")
            }
        })
    }
}
