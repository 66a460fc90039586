//! The previous tree, kept during a rebuild so that the differences can be computed afterwards.

use dhlrs_bag::NodeId;

use crate::tree::Tree;
use crate::tree::world::World;

/// The current state (the head) as it was before being reset to the compacted snapshot.
#[derive(Clone, Debug)]
pub(crate) struct Before {
    /// The tree that readers last saw.
    pub(crate) tree: Tree,
    /// The bag nodes whose content may have changed between the last update of readers and the rebuild. `None`: any bag
    /// node may have changed.
    pub(crate) written: Option<Vec<NodeId>>,
}

/// The reason why the head is reset to the compacted snapshot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reset {
    /// A compaction point moved some of the head's events into the snapshot. All other events remain valid.
    Mark,
    /// Events that were already applied may have become invalid.
    Withdrawal,
}

impl Before {
    /// Saves the old state `head` at the start of a rebuild. `earlier` is the state saved by a previous rebuild, if
    /// readers have not seen the tree since then.
    pub(crate) fn replacing(
        earlier: Option<Box<Self>>,
        mut head: World,
        reset: Reset,
    ) -> Box<Self> {
        if let Some(mut before) = earlier {
            // Readers have seen only the first head. Several resets in a row are too rare to trace their changes.
            before.written = None;
            return before;
        }
        // The new head replays the events after the compaction point. Events in the snapshot may also be newer than the
        // last view.
        let written = (reset == Reset::Mark).then(|| {
            head.tree.settle(&head.causality);
            let written = head.tree.written.drain(..);
            written.chain(head.tree.changed.drain(..)).collect()
        });
        let tree = head.tree;
        Box::new(Self { tree, written })
    }
}
