//! Images: the tree state that a checkpoint stores. Ids are preserved, so that later ops still apply.

use crate::{
    Attributes, Bag, ImageError, ImageErrorKind, Label, NodeId, ResolverRef, Tree, Value,
    WalkPosition,
    load::{Loaded, Loader},
    slot::{View, extra},
    tree::ROOT_SLOT,
    walk::Cursor,
};

/// One node of an image, with all of the node's logged state.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ImageRow {
    /// The number of the node's ancestors; 0 for the root.
    pub depth: u16,
    /// The node's id.
    pub id: NodeId,
    /// The node's label; `None` for the root.
    pub label: Option<Label>,
    /// The node's value. `None` means that the node is a bag, whose children are the deeper rows that follow.
    pub value: Option<Value>,
    /// The node's attributes.
    pub attributes: Attributes,
    /// The node's resolver.
    pub resolver: Option<ResolverRef>,
    /// The revision of the node's last change.
    pub revision: u64,
}

/// The counters that an image stores in addition to its rows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ImageCounters {
    /// The revision of the last change.
    pub revision: u64,
    /// The counter that the next node's id comes from.
    pub next_id: u64,
}

/// The rows of a tree in pre-order, starting with the root and excluding overlays. [`Bag::restore`] rebuilds the tree
/// from these rows, with the same ids, revisions and counters.
#[derive(Clone)]
pub struct Image<'a> {
    tree: &'a Tree,
    root_is_due: bool,
    cursor: Cursor<'a>,
}

/// The saved position of an [`Image`]. It does not borrow the tree.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImagePosition {
    root_is_due: bool,
    walk: WalkPosition,
}

impl Tree {
    /// Returns the image of this tree.
    pub fn image(&self) -> Image<'_> {
        Image {
            tree: self,
            root_is_due: true,
            cursor: Cursor::new(self, ROOT_SLOT, View::Stored),
        }
    }

    /// Returns the counters that belong to the rows of [`Tree::image`].
    pub fn image_counters(&self) -> ImageCounters {
        ImageCounters {
            revision: self.revision,
            next_id: self.next_id,
        }
    }
}

impl Image<'_> {
    /// The current position, for resuming later.
    pub fn pause(&self) -> ImagePosition {
        ImagePosition {
            root_is_due: self.root_is_due,
            walk: self.cursor.pause(),
        }
    }

    /// Resumes at `position`, which must come from the same snapshot.
    pub fn resume(mut self, position: &ImagePosition) -> Self {
        self.root_is_due = position.root_is_due;
        self.cursor.resume(&position.walk);
        self
    }
}

impl Iterator for Image<'_> {
    type Item = ImageRow;

    fn next(&mut self) -> Option<ImageRow> {
        let root_is_due = std::mem::take(&mut self.root_is_due);
        let (depth, at) = match root_is_due {
            true => (0, ROOT_SLOT),
            false => {
                let (depth, at) = self.cursor.next()?;
                (depth + 1, at)
            }
        };
        let slot = self.tree.slot(at);
        Some(ImageRow {
            depth,
            id: slot.id(),
            label: (at != ROOT_SLOT).then(|| slot.label().clone()),
            value: slot.stored().scalar().cloned(),
            attributes: slot.attributes().clone(),
            resolver: slot.resolver().cloned(),
            revision: slot.revision(),
        })
    }
}

/// Restores a bag from the rows of an image, one row at a time.
#[derive(Debug)]
pub struct Restore {
    tree: Tree,
    loader: Loader,
    counters: ImageCounters,
    rows: usize,
}

impl Restore {
    /// Starts a restore. See [`Bag::with_seed`] for the meaning of `seed`.
    pub fn new(counters: ImageCounters, seed: u64) -> Self {
        let mut tree = Tree::new(seed);
        let mut loader = Loader::new(&mut tree, ROOT_SLOT, View::Stored);
        loader.unindexed = Some(Vec::new());
        Self {
            loader,
            tree,
            counters,
            rows: 0,
        }
    }

    /// Adds the next row.
    ///
    /// # Errors
    /// Fails if the row is invalid at this position; see [`ImageErrorKind`].
    pub fn push(&mut self, row: ImageRow) -> Result<(), ImageError> {
        let refuse = |kind| Err(ImageError::new(kind, self.rows));
        let depth = usize::from(row.depth);
        let Some(label) = row.label else {
            if depth > 0 || self.rows > 0 || row.value.is_some() || row.id != NodeId::ROOT {
                return refuse(ImageErrorKind::Root);
            }
            self.tree.edit(ROOT_SLOT, |slot| {
                slot.set_extra(extra(row.attributes, row.resolver));
                slot.set_revision(row.revision);
            });
            self.rows += 1;
            return Ok(());
        };
        if self.rows == 0 || depth == 0 {
            return refuse(ImageErrorKind::Root);
        }
        // Concurrent moves on several replicas can nest a node deeper than any single replica allows.
        if depth > self.loader.depth() {
            return refuse(ImageErrorKind::Depth);
        }
        if row.id.is_overlay() || row.id.counter().is_some() && self.loader.has(&self.tree, row.id)
        {
            return refuse(ImageErrorKind::BadId);
        }
        if (row.id.counter()).is_some_and(|counter| counter >= self.counters.next_id) {
            return refuse(ImageErrorKind::Counter);
        }
        let node = Loaded {
            id: row.id,
            label,
            value: row.value,
            extra: extra(row.attributes, row.resolver),
            revision: row.revision,
        };
        if !self.loader.push(&mut self.tree, depth - 1, node) {
            return refuse(ImageErrorKind::DuplicateLabel);
        }
        self.rows += 1;
        Ok(())
    }

    /// Returns the restored bag.
    ///
    /// # Errors
    /// Fails if no row was pushed, or if two rows have the same id of a replicated store.
    pub fn finish(mut self) -> Result<Bag, ImageError> {
        if self.rows == 0 {
            return Err(ImageError::new(ImageErrorKind::Root, 0));
        }
        let unindexed = self.loader.unindexed.take().unwrap_or_default();
        self.loader.finish(&mut self.tree);
        // The rows have filled the slots in their order.
        if let Some(slot) = self.tree.load_hashed_ids(unindexed) {
            return Err(ImageError::new(ImageErrorKind::BadId, slot as usize));
        }
        self.tree.revision = self.counters.revision;
        self.tree.next_id = self.counters.next_id;
        Ok(Bag::of(self.tree))
    }
}

impl Bag {
    /// Restores a bag from its image, with the same content, ids, revisions and counters.
    ///
    /// # Errors
    /// Fails if the rows are not a valid image; see [`ImageErrorKind`].
    pub fn restore(
        counters: ImageCounters,
        rows: impl IntoIterator<Item = ImageRow>,
    ) -> Result<Self, ImageError> {
        let mut restore = Restore::new(counters, Self::SEED);
        rows.into_iter().try_for_each(|row| restore.push(row))?;
        restore.finish()
    }
}
