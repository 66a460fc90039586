//! The paths that bag nodes had at earlier times.

use std::collections::BTreeMap;

use dhlrs_bag::{Label, NodeId};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Event, HomePath, Payload, TreeOp};
use dhlrs_path::DEPTH_MAX;

use crate::log::branch_filter::BranchFilter;
use crate::tree::node::first_label;
use crate::{EventHistory, Reducer};

/// The parents and labels that Moves and Renames have given to bag nodes.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct PastPaths {
    parents: Timeline<HomePath>,
    labels: Timeline<Label>,
}

/// For each bag node, its values from each timestamp on. `None`: the events of that time are compacted.
type Timeline<T> = BTreeMap<(NodeId, Stamp), Option<T>>;

impl PastPaths {
    /// Collects the Moves and Renames of a reducer, which may lack its current tree. `O(events)`.
    #[must_use]
    pub fn of(reducer: &Reducer) -> Self {
        let history = reducer.history();
        Self::from_events(history, history.copied_log_of(&HomePath::root(), None))
    }

    /// Like [`PastPaths::of`], only for the bag nodes of the events in the history of `node`.
    #[must_use]
    pub fn around(reducer: &Reducer, node: &HomePath) -> Self {
        let relocates = |event: &Event| {
            matches!(
                event.payload,
                Payload::Tree(TreeOp::Move { .. } | TreeOp::Rename { .. })
            )
        };
        match BranchFilter::of(node).connected_events(reducer.history(), relocates) {
            Some(events) => Self::from_events(reducer.history(), events.into_iter()),
            None => Self::of(reducer),
        }
    }

    fn from_events(history: EventHistory<'_>, newest_first: impl Iterator<Item = Event>) -> Self {
        let (mut paths, base) = (Self::default(), &history.base.tree.nodes);
        for node in base.pages.unusual() {
            let id = node.home.id();
            if let Some(edge) = &node.rare().edge {
                let parent = base.peek(&edge.parent).map(|bag| bag.home.clone());
                let parents = [((id, Stamp::ZERO), None), ((id, edge.rank.stamp), parent)];
                paths.parents.extend(parents);
            }
            if let Some((rank, label)) = node.rare().renamed.as_deref() {
                let label = Some(label.clone());
                let labels = [((id, Stamp::ZERO), None), ((id, rank.stamp), label)];
                paths.labels.extend(labels);
            }
        }
        // The newest event comes first, so of two with one timestamp, the winner is kept.
        for event in newest_first {
            match &event.payload {
                Payload::Tree(TreeOp::Move { node, parent, .. }) if history.has_effect(&event) => {
                    let entry = paths.parents.entry((node.id(), event.stamp));
                    entry.or_insert(Some(parent.clone()));
                }
                Payload::Tree(TreeOp::Rename { node, label }) => {
                    let entry = paths.labels.entry((node.id(), event.stamp));
                    entry.or_insert(Some(label.clone()));
                }
                _ => {}
            }
        }
        paths
    }

    /// Returns the labels on the path that a bag node had after the events up to `stamp`, from the top down. `None`: they
    /// are no longer known.
    #[must_use]
    pub fn labels_at<'a>(&'a self, mut node: &'a HomePath, stamp: Stamp) -> Option<Vec<Label>> {
        let mut labels = Vec::new();
        while let Some((first_parent, _)) = node.home() {
            let upto = (node.id(), Stamp::ZERO)..=(node.id(), stamp);
            labels.push(match self.labels.range(upto.clone()).next_back() {
                Some((_, label)) => label.clone()?,
                None => first_label(node)?,
            });
            node = match self.parents.range(upto).next_back() {
                Some((_, parent)) => parent.as_ref()?,
                None => first_parent,
            };
            if labels.len() > DEPTH_MAX {
                return None;
            }
        }
        labels.reverse();
        Some(labels)
    }
}
