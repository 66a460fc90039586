//! Markers: facts about a removed record that all replicas share.
//!
//! A marker is a child of the record that is renamed but never created. No release shows such a bag node, and compaction
//! keeps its last Rename. Its first label is the key of an author, and its new label is the timestamp of that author's
//! latest overruled edit.

use std::collections::BTreeMap;

use dhlrs_bag::Label;
use dhlrs_clock::Stamp;
use dhlrs_feed::{HomePath, HomeStep, TreeOp};
use dhlrs_identity::PublicKey;

use crate::tree::Tree;
use crate::tree::node::Node;

/// For each author, the timestamp of its latest overruled edit of one record.
pub(crate) type Editors = BTreeMap<PublicKey, Stamp>;

/// The meaning of a marker. The number is the incarnation in its creation path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Marker {
    /// The root-key node has found the edit overruled.
    Overruled = u32::MAX - 1,
    /// A user has restored the record, or dismissed the edit.
    Settled = u32::MAX,
}

impl Marker {
    pub(crate) fn of(node: &Node) -> Option<Self> {
        let (_, HomeStep::Labelled { incarnation, .. }) = node.home.home()? else {
            return None;
        };
        [Self::Overruled, Self::Settled]
            .into_iter()
            .find(|marker| *marker as u32 == *incarnation)
    }

    /// Returns the author and the timestamp in a marker of this kind.
    pub(crate) fn read(self, node: &Node) -> Option<(PublicKey, Stamp)> {
        match (node.home.home()?.1, node.rare().renamed.as_deref()?) {
            (HomeStep::Labelled { label, .. }, (_, name)) if Self::of(node) == Some(self) => {
                let (_, bits) = name.split_once('-')?;
                Some((label.parse().ok()?, Stamp::from_bits(bits.parse().ok()?)))
            }
            _ => None,
        }
    }

    /// Returns the ops that mark the edits which are not marked yet.
    pub(crate) fn ops(self, tree: &Tree, record: &HomePath, editors: &Editors) -> Vec<TreeOp> {
        let word = match self {
            Self::Overruled => "overruled",
            Self::Settled => "settled",
        };
        let unmarked = self.unmarked(tree, record, editors).into_iter();
        let ops = unmarked.filter_map(|(author, stamp)| {
            Some(TreeOp::Rename {
                node: self.home(record, &author)?,
                label: Label::new(&format!("{word}-{}", stamp.to_bits())).ok()?,
            })
        });
        ops.collect()
    }

    pub(crate) fn unmarked(self, tree: &Tree, record: &HomePath, editors: &Editors) -> Editors {
        let marked = |author: &PublicKey| self.read(tree.nodes.find(&self.home(record, author)?)?);
        let mut editors = editors.clone();
        editors.retain(|author, stamp| marked(author).is_none_or(|(_, upto)| upto < *stamp));
        editors
    }

    fn home(self, record: &HomePath, author: &PublicKey) -> Option<HomePath> {
        record
            .child(Label::new(&author.to_string()).ok()?, self as u32)
            .ok()
    }
}
