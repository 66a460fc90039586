//! Counters and merge policies of a replica: the process's share tag, and the functions that have merged the replica's
//! values.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Bag;
use dhlrs_feed::{Cell, Payload, TreeOp};
use dhlrs_identity::PublicKey;
use dhlrs_policy::{ShareFault, ShareWriter, lowers_share};
use dhlrs_reducer::Reducer;

#[derive(Debug, Default)]
pub(crate) struct Shares {
    /// This process's state for writing shares. `None`: the next write generates a new tag.
    pub(crate) writer: Option<ShareWriter>,
    /// The names of the program's merge functions that were in use when readers last saw merged values. `None`: readers
    /// have seen no merged values.
    pub(crate) merged_by: Option<Vec<String>>,
}

impl Shares {
    /// Returns this process's share writer. If the process has no tag yet, `random` becomes the tag.
    pub(crate) fn writer_or_new(&self, key: PublicKey, random: u64) -> ShareWriter {
        self.writer.unwrap_or_else(|| {
            let of_key = key.as_bytes().first_chunk().copied();
            let planted = of_key.filter(|_| ShareFault::ShareOfKey.is_planted());
            ShareWriter::new(planted.map_or(random, u64::from_le_bytes))
        })
    }

    /// Discards the share tag, because local events were withdrawn. The resulting drafts will rewrite that tag's
    /// shares.
    pub(crate) fn discard_tag(&mut self) {
        self.writer.take_if(|_| !ShareFault::TagKept.is_planted());
    }

    /// Clears the values that these functions merge differently from the previous functions.
    pub(crate) fn forget_stale(
        &self,
        reducer: &Reducer,
        names: &[String],
        bag: &mut Bag,
        revision: u64,
    ) {
        reducer.forget_shares(bag, revision, |share| {
            let Some(former) = &self.merged_by else {
                return true;
            };
            share.policy().is_some_and(|policy| {
                let has = |names: &[String]| names.iter().any(|name| name == policy.as_str());
                has(former) != has(names)
            })
        });
    }
}

pub(crate) fn function_names(reducer: &Reducer) -> Vec<String> {
    let names = reducer.policies().own_names();
    names.map(ToString::to_string).collect()
}

/// Drops reapplied writes that would undo additions to a share, or edits of a text.
pub(crate) fn spare_shares(reducer: &Reducer, transactions: &mut [Vec<Payload>]) {
    // Drafts from two old replicas can contain totals for the same share in any order, so also compare the drafts
    // with each other.
    let mut tallies = BTreeMap::new();
    let mut lowers = |own: &Payload| {
        let Payload::Tree(
            op @ TreeOp::Write {
                node,
                cell: Cell::Scalar,
                value,
            },
        ) = own
        else {
            return false;
        };
        let Some((label, _)) = Reducer::as_share(node) else {
            return false;
        };
        let earlier = tallies.get(&node.id());
        let lowers = reducer.view().lowers_share(op)
            || earlier.is_some_and(|earlier| lowers_share(&label, earlier, value));
        if !lowers {
            tallies.insert(node.id(), value.clone());
        }
        lowers
    };
    for transaction in transactions {
        drop_text_folds(transaction);
        transaction.retain(|own| !lowers(own));
        // The log needs at least one event to record that a draft was applied.
        if transaction.is_empty() {
            transaction.push(Payload::Seen);
        }
    }
}

/// Drops the Clear before the folded state of a text. Written again, it would also remove the edits that came later.
fn drop_text_folds(transaction: &mut Vec<Payload>) {
    let texts = BTreeSet::from_iter(transaction.iter().filter_map(|own| {
        match own {
            Payload::Tree(op) => Reducer::as_share(op.node())
                .filter(|(label, _)| label.is_text())
                .map(|(_, text)| text.id()),
            _ => None,
        }
    }));
    transaction.retain(|own| !matches!(own, Payload::Tree(TreeOp::Clear { node, .. }) if texts.contains(&node.id())));
}
