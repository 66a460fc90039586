//! Counters and merge policies of a replica: the process's share tag, and the functions that have merged the replica's
//! values.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Bag;
use dhlrs_clock::Time;
use dhlrs_feed::{Cell, FeedId, Payload, TreeOp};
use dhlrs_policy::{ShareFault, ShareWriter, lowers_share};
use dhlrs_reducer::Reducer;
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::port::Outputs;

use crate::merging::Incoming;
use crate::migrate;
use crate::replica::Replica;
use crate::replicated::{ReplicaContext, Replicated};

impl Replicated {
    /// Reports, in one revision, the values that an earlier version or other merge functions had computed differently.
    pub(crate) fn show_shares_again(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let lacks_policies = migrate::has_shares_without_policies(&self.replica);
        if lacks_policies {
            migrate::end_sessions_without_policies(&mut cx.state.head.forwards);
        }
        let merged_by = self.replica.merged_by.as_ref();
        if lacks_policies || merged_by.is_some_and(|names| *names != self.replica.function_names())
        {
            let names = self.replica.function_names();
            let incoming = Incoming {
                stale_under: Some(names.clone()),
                ..Incoming::default()
            };
            self.merge(cx, now, vec![Merged::StaleShares { names }], incoming);
            self.log_functions(cx, now, true);
        }
    }

    /// Logs the merge functions in the commit group of the first share.
    pub fn note_first_share(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        if self.replica.merged_by.is_none() && self.replica.reducer.has_shares() {
            self.log_functions(cx, now, false);
        }
    }

    fn log_functions(&mut self, cx: &mut ReplicaContext<'_>, now: Time, shows_again: bool) {
        let names = self.replica.function_names();
        let incoming = Incoming {
            policies: Some((names.clone(), shows_again)),
            ..Incoming::default()
        };
        self.merge(
            cx,
            now,
            vec![Merged::Policies { names, shows_again }],
            incoming,
        );
    }

    pub fn warn_of_merging(&mut self, out: &mut Outputs) {
        self.merge_warnings.emit(&self.replica.reducer, out);
    }
}

impl Replica {
    /// Returns this process's share writer. If the process has no tag yet, `random` becomes the tag.
    pub(crate) fn share_writer(&self, random: u64) -> ShareWriter {
        self.share_writer.unwrap_or_else(|| {
            let of_key = || {
                self.key()
                    .as_bytes()
                    .first_chunk()
                    .copied()
                    .map(u64::from_le_bytes)
            };
            let planted = ShareFault::ShareOfKey.is_planted().then(of_key).flatten();
            ShareWriter::new(planted.unwrap_or(random))
        })
    }

    /// Discards the share tag, because local events were withdrawn. The resulting drafts will rewrite that tag's
    /// shares.
    pub(crate) fn leave_shares(&mut self) {
        self.share_writer
            .take_if(|_| !ShareFault::TagKept.is_planted());
    }

    /// Returns the feed whose counter shares (per-writer totals) a new addition may update. `None`: there is no such
    /// feed, or one of our drafts may rewrite those shares.
    pub(crate) fn feed_of_shares(&self) -> Option<FeedId> {
        let feed = self
            .own
            .as_ref()
            .map(|own| *own.writer.feed())
            .or(self.continued);
        feed.filter(|_| !self.drafts.keys().any(|id| self.wrote(id)))
    }

    /// Drops reapplied writes that would undo additions to a share, or edits of a text.
    pub(crate) fn spare_shares(&self, transactions: &mut [Vec<Payload>]) {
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
            let lowers = self.reducer.lowers_share(op)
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

    /// Clears the values that these functions merge differently from the previous functions.
    pub(crate) fn forget_stale(&self, names: &[String], bag: &mut Bag, revision: u64) {
        self.reducer.forget_shares(bag, revision, |share| {
            let Some(former) = &self.merged_by else {
                return true;
            };
            share.policy().is_some_and(|policy| {
                let has = |names: &[String]| names.iter().any(|name| name == policy.as_str());
                has(former) != has(names)
            })
        });
    }

    fn function_names(&self) -> Vec<String> {
        let names = self.reducer.policies().own_names();
        names.map(ToString::to_string).collect()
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
