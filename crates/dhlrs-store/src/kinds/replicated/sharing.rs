//! Counters and merge policies of a replica: the tag of the process, and the functions that have merged its values.

use dhlrs_bag::Bag;
use dhlrs_clock::Time;
use dhlrs_feed::{FeedId, Payload};
use dhlrs_policy::{ShareFault, ShareWriter};

use crate::durable::record::Merged;
use crate::kinds::replicated::merging::Incoming;
use crate::kinds::replicated::replica::Replica;
use crate::kinds::replicated::{ReplicaContext, Replicated};
use crate::port::Outputs;

impl Replicated {
    /// Reports the values that an earlier version, or other functions, have shown in another way. They are one revision.
    pub(crate) fn show_shares_again(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        let is_stale = match &self.replica.merged_by {
            Some(names) => *names != self.replica.function_names(),
            None => self.replica.reducer.has_shares(),
        };
        if is_stale && self.replica.merged_by.is_none() {
            // A release without policies has made other messages of the last revisions. In its sessions, the targets would
            // take the next messages for repetitions.
            let cursors = cx.state.head.forwards.values_mut();
            cursors.for_each(|cursor| cursor.session = None);
        }
        if is_stale {
            let names = self.replica.function_names();
            let incoming = Incoming {
                stale_under: Some(names.clone()),
                ..Incoming::default()
            };
            self.merge(cx, now, vec![Merged::StaleShares { names }], incoming);
            self.log_functions(cx, now, true);
        }
    }

    /// Logs the functions in the ticket of the first share. Until then, the log has no record that a release lacks.
    pub(crate) fn note_first_share(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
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

    pub(crate) fn warn_of_merging(&mut self, out: &mut Outputs) {
        self.merge_warnings.emit(&self.replica.reducer, out);
    }
}

impl Replica {
    /// This process as the writer of shares. If it has no tag, `random` becomes that.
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

    /// Gives up the tag, because own events are withdrawn. Their drafts will write its shares again.
    pub(crate) fn leave_shares(&mut self) {
        self.share_writer
            .take_if(|_| !ShareFault::TagKept.is_planted());
    }

    /// The feed whose shares an add may continue. `None`: there is none, or an own draft may write them again.
    pub(crate) fn feed_of_shares(&self) -> Option<FeedId> {
        let feed = self
            .own
            .as_ref()
            .map(|own| *own.writer.feed())
            .or(self.continued);
        feed.filter(|_| !self.drafts.keys().any(|id| self.wrote(id)))
    }

    /// Drops the repeated writes that would take adds away from a share.
    pub(crate) fn spare_shares(&self, transactions: &mut [Vec<Payload>]) {
        let lowers =
            |own: &Payload| matches!(own, Payload::Tree(op) if self.reducer.lowers_share(op));
        for transaction in transactions.iter_mut().filter(|own| own.iter().any(lowers)) {
            transaction.retain(|own| !lowers(own));
            // The log notes with an event that a draft was applied.
            if transaction.is_empty() {
                transaction.push(Payload::Seen);
            }
        }
    }

    /// Forgets the values that these functions merge in another way than the former ones.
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
