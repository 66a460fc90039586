//! The path that a bag node had at an earlier time.

use dhlrs_bag::Label;
use dhlrs_clock::Stamp;
use dhlrs_feed::{HomePath, HomeStep};
use dhlrs_path::DEPTH_MAX;

use crate::Reducer;
use crate::tree::node::Node;

impl Reducer {
    /// Returns the labels on the path that a bag node had after the events up to `stamp`, from the top down. A label is
    /// `None` if it is no longer known. The result is `None` if a later Move of the path has been compacted.
    #[doc(hidden)]
    #[must_use]
    pub fn labels_at(&self, node: &HomePath, stamp: Stamp) -> Option<Vec<Option<Label>>> {
        let tree = &self.head.tree;
        let (mut labels, mut home) = (Vec::new(), node);
        while let Some((home_parent, step)) = home.home() {
            let node = tree.nodes.find(home);
            let rare = node.map(Node::rare);
            labels.push(
                match (rare.and_then(|rare| rare.renamed.as_deref()), step) {
                    (Some((rank, label)), _) => (rank.stamp <= stamp).then(|| label.clone()),
                    (None, HomeStep::Labelled { label, .. }) => Some(label.clone()),
                    (None, HomeStep::Anonymous(_)) => node.and_then(Node::label),
                },
            );
            let mut edge = rare.and_then(|rare| rare.edge.as_deref());
            while let Some(later) = edge.filter(|edge| edge.rank.stamp > stamp) {
                let replaced = tree.moves.entries.get(&later.rank)?.replaced.as_ref()?;
                edge = replaced.as_deref();
            }
            home = match edge {
                Some(edge) => &tree.nodes.get(&edge.parent)?.home,
                None => home_parent,
            };
            if labels.len() > DEPTH_MAX {
                return None;
            }
        }
        labels.reverse();
        Some(labels)
    }
}
