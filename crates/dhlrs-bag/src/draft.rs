//! In-process transactions: an O(1) fork that is committed to its bag atomically.

use std::ops::{Deref, DerefMut};

use triomphe::Arc;

use crate::{Bag, Change, CommitError, Op};

/// A private copy of a bag that collects the edits of a transaction. [`Bag::commit`] applies all the edits to the
/// original bag. Without a commit, the original is unchanged.
///
/// Beginning a draft is O(1), and drafts can be nested. Overlays that are set on a draft are not committed.
#[derive(Debug)]
pub struct Draft {
    bag: Bag,
    lineage: Arc<()>,
    generation: u64,
}

/// The effects of a draft so far.
#[derive(Clone, Debug)]
pub(crate) struct Recording {
    pub(crate) ops: Vec<Op>,
    pub(crate) revision: u64,
}

impl Bag {
    /// Begins a transaction: a draft of this bag as it is now.
    pub fn begin(&self) -> Draft {
        let revision = self.next_revision();
        let mut bag = Self::from(self.snapshot());
        bag.recording = Some(Recording {
            ops: Vec::new(),
            revision,
        });
        Draft {
            bag,
            lineage: self.lineage.clone(),
            generation: self.generation,
        }
    }

    /// Applies the edits of a draft as one revision, and returns the changes.
    ///
    /// # Errors
    /// Fails if this bag has changed since the draft began, or if the draft belongs to another bag. On error, the bag
    /// is unchanged and the draft is discarded.
    pub fn commit(&mut self, draft: Draft) -> Result<Vec<Change>, CommitError> {
        let is_own = Arc::ptr_eq(&self.lineage, &draft.lineage);
        match draft.bag.recording {
            Some(recording) if is_own && self.generation == draft.generation => {
                Ok(self.apply(&recording.ops, self.next_revision()))
            }
            _ => Err(CommitError),
        }
    }
}

impl Deref for Draft {
    type Target = Bag;

    fn deref(&self) -> &Bag {
        &self.bag
    }
}

impl DerefMut for Draft {
    fn deref_mut(&mut self) -> &mut Bag {
        &mut self.bag
    }
}
