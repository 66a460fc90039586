//! The changed branches of one revision in a checkpoint: two small trees with only those branches and their ancestors.

use std::collections::BTreeMap;

use dhlrs_bag::{BagNode, ImageRow};
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use super::version::{Version, row, tree_of};
use super::{Inside, Region};
use crate::lost::{node_bytes, row_bytes};

#[derive(Serialize, Deserialize)]
struct Packed {
    /// The index of its first change, the path and [`Region::with_top`] of each region.
    regions: Vec<(usize, String, bool)>,
    covered: Vec<usize>,
    has_moves: bool,
    before: Option<Vec<ImageRow>>,
    after: Vec<ImageRow>,
}

impl Inside {
    /// Encodes the branches, and subtracts the memory of their nodes from `bytes_left`. `None`: the nodes need more, or
    /// the trees are not kept.
    #[doc(hidden)]
    pub fn pack(&self, bytes_left: &mut u64) -> Option<Vec<u8>> {
        let (before, after) = self.trees.as_ref()?;
        let regions = self.regions.iter().flat_map(|(at, regions)| {
            let regions = regions.iter();
            regions.map(|region| (*at, region.path.as_str().to_owned(), region.with_top))
        });
        let packed = Packed {
            regions: regions.collect(),
            covered: self.covered.iter().copied().collect(),
            has_moves: self.has_moves,
            before: match before {
                Some(before) => Some(self.rows(before, bytes_left)?),
                None => None,
            },
            after: self.rows(after, bytes_left)?,
        };
        dhlrs_codec::encode(&packed, usize::MAX).ok()
    }

    /// Decodes the result of [`pack`](Self::pack). `None`: the bytes exceed a limit of the decoder.
    #[doc(hidden)]
    pub fn unpack(bytes: &[u8]) -> Option<Self> {
        let packed: Packed = dhlrs_codec::decode(bytes, usize::MAX).ok()?;
        let mut regions = BTreeMap::<usize, Vec<Region>>::new();
        for (at, path, with_top) in packed.regions {
            let path = Path::parse(&path).ok()?.into_owned();
            regions
                .entry(at)
                .or_default()
                .push(Region { path, with_top });
        }
        let before = match packed.before {
            Some(rows) => Some(Version::Whole(tree_of(rows)?)),
            None => None,
        };
        Some(Self {
            trees: Some((before, Version::Whole(tree_of(packed.after)?))),
            added_to: None,
            regions,
            covered: packed.covered.into_iter().collect(),
            has_moves: packed.has_moves,
        })
    }

    /// Returns the regions of a tree and their ancestors, in pre-order.
    fn rows(&self, version: &Version, bytes_left: &mut u64) -> Option<Vec<ImageRow>> {
        let tree = match version {
            Version::Whole(tree) => tree,
            Version::Branch(branch) => {
                *bytes_left =
                    bytes_left.saturating_sub(branch.rows.iter().skip(1).map(row_bytes).sum());
                return (*bytes_left > 0).then(|| branch.rows.clone());
            }
        };
        // Each branch lists the nodes from below the root down to a region. Sorting makes shared ancestors adjacent.
        let regions = self.regions.values().flatten();
        let tops = regions.filter_map(|region| tree.stored_node(&region.path));
        let mut branches = Vec::from_iter(tops.map(|top| {
            let mut branch = Vec::from_iter([top].into_iter().chain(top.ancestors()));
            branch.pop();
            branch.reverse();
            branch
        }));
        branches.sort_by(|one, other| {
            one.iter()
                .map(BagNode::id)
                .cmp(other.iter().map(BagNode::id))
        });

        let mut rows = vec![row(tree.root(), 0)];
        let mut previous: &[BagNode<'_>] = &[];
        for branch in &branches {
            let pairs = branch.iter().zip(previous);
            let shared = pairs
                .take_while(|(one, other)| one.id() == other.id())
                .count();
            previous = branch;
            let down = branch.iter().copied().zip(1..).skip(shared);
            let top = branch.last().copied().unwrap_or_else(|| tree.root());
            let below = top.stored_walk();
            let below =
                below.map(|visited| (visited.node, branch.len() as u16 + 1 + visited.depth));
            for (node, depth) in down.chain(below) {
                *bytes_left = bytes_left.saturating_sub(node_bytes(&node));
                if *bytes_left == 0 {
                    return None;
                }
                rows.push(row(node, depth));
            }
        }
        Some(rows)
    }
}
