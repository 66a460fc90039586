//! The drafts and the files of a replica. A preview needs no write permission, so it also works on a revoked replica.

use dhlrs_bag::{Bag, BranchBuilder, Content, Edit};
use dhlrs_blob::BlobId;
use dhlrs_clock::Stamp;
use dhlrs_document::blob_of;
use dhlrs_feed::{Cell, Event, TreeOp};
use dhlrs_path::Path;
use dhlrs_reducer::Reducer;

use crate::event_row::path_of;
use crate::parts::drafts::op_of;
use crate::view::ReplicaView;

impl<'a> ReplicaView<'a> {
    /// Returns the events of all drafts that have not been reapplied or dropped. These are local events that were
    /// acknowledged, but later became invalid.
    pub fn draft_events(self) -> impl Iterator<Item = &'a Event> {
        let replica = self.replica().into_iter();
        replica.flat_map(|replica| replica.drafts.events())
    }

    /// Returns the events of the drafts that wait for the user of this replica: this replica's drafts, and the drafts
    /// of its old replicas.
    pub fn own_draft_events(self) -> impl Iterator<Item = &'a Event> {
        self.replica().into_iter().flat_map(|replica| {
            let key = replica.key();
            let drafts = replica.drafts.pending.iter();
            let own =
                drafts.filter(move |((feed, _), draft)| feed.author == key || draft.is_returned());
            own.flat_map(|(_, draft)| &draft.events)
        })
    }

    /// Returns a fork of the tree with the values, attributes and removals of the drafts. Moves, renames and the shares
    /// of merged values are left out. Costs O(events of drafts).
    #[must_use]
    pub fn drafted_tree(self) -> Bag {
        let present = &self.state.head.bag;
        let mut drafted = Bag::from(present.snapshot());
        let mut events = Vec::from_iter(self.own_draft_events());
        events.sort_by_key(|event| (event.stamp, event.dot));
        for op in events.into_iter().filter_map(op_of).flat_map(TreeOp::parts) {
            if Reducer::as_share(op.node()).is_none()
                && let Ok(path) = path_of(present, op.node()).parse()
                && let Some(edit) = edit_of(&drafted, &op, path)
            {
                // A draft can remove a bag node that is gone already.
                _ = drafted.edit(edit);
            }
        }
        drafted
    }

    /// Returns the path of the bag node that an event changes. For a share, this is the path of the merged value.
    #[must_use]
    pub fn changed_path(self, event: &Event) -> Option<String> {
        let node = op_of(event)?.node();
        let node = Reducer::as_share(node).map_or(node, |(_, holder)| holder);
        Some(path_of(&self.state.head.bag, node))
    }

    /// Returns a number that changes whenever this replica attaches a file.
    #[must_use]
    pub fn own_files_version(self) -> u64 {
        self.replica()
            .map_or(0, |replica| replica.own.files_version)
    }

    /// Returns the files that this replica has attached after a timestamp, each with the timestamp of its event. It visits
    /// all bag nodes that have attributes.
    #[must_use]
    pub fn own_files(self, after: Stamp) -> Vec<(Stamp, BlobId)> {
        let Some(replica) = self.replica() else {
            return Vec::new();
        };
        let files = replica
            .reducer
            .conflicts()
            .files_of(replica.key(), after)
            .into_iter();
        Vec::from_iter(files.filter_map(|(stamp, file)| Some((stamp, blob_of(&file)?))))
    }

    /// Whether a replica that waits for a feed has a draft at or below this path.
    pub fn is_drafted(self, item: &Path<'_>) -> bool {
        let mut changed = self
            .draft_events()
            .filter_map(|event| self.changed_path(event));
        self.awaits_feed() && changed.any(|path| path.starts_with(item.as_str()))
    }
}

fn edit_of(drafted: &Bag, op: &TreeOp, path: Path<'static>) -> Option<Edit> {
    let set = |path, content: Content| Edit::Set {
        path,
        content: Some(content),
        attributes: None,
        position: None,
        overwrite: true,
    };
    Some(match op {
        TreeOp::Create { .. } if drafted.node(&path).is_some() => return None,
        TreeOp::Create { .. } | TreeOp::Clear { .. } | TreeOp::Record { .. } => {
            set(path, BranchBuilder::new().finish().into())
        }
        TreeOp::Write { cell, value, .. } => match cell {
            Cell::Scalar => set(path, value.clone().into()),
            Cell::Attribute(name) => Edit::SetAttributes {
                path,
                attributes: [(name.clone(), value.clone())].into_iter().collect(),
            },
        },
        TreeOp::Remove { .. } => Edit::Remove { path },
        TreeOp::Move { .. } | TreeOp::Rename { .. } | TreeOp::Reorder { .. } => return None,
    })
}
