//! The state that is kept while a reset head is rebuilt, to find the differences afterwards.

use dhlrs_bag::NodeId;

use crate::tree::Tree;
use crate::tree::world::World;

/// The head before it was reset to the base.
#[derive(Clone, Debug)]
pub(crate) struct Before {
    /// The tree that readers last saw.
    pub(crate) tree: Tree,
    /// The bag nodes whose content the replaced head may have changed since readers saw it. `None`: any bag node.
    pub(crate) written: Option<Vec<NodeId>>,
}

/// The reason why the head is reset to the base.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reset {
    /// The base has taken in events of the head, and all others stay.
    Mark,
    /// Reduced events may no longer count.
    Withdrawal,
}

impl Before {
    /// Notes that `head` was replaced. `earlier` is the result of the resets since readers last saw the tree.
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
        // The new head repeats the events above the Mark. Those in the base may be newer than the last view, too.
        let written = (reset == Reset::Mark).then(|| {
            head.tree.settle(&head.causality);
            let written = head.tree.written.drain(..);
            written.chain(head.tree.changed.drain(..)).collect()
        });
        let tree = head.tree;
        Box::new(Self { tree, written })
    }
}
