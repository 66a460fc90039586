//! Membership in a store with a root key: the feed that this process may write, the limits of its grant, and the history that
//! it drops at compaction points.

use dhlrs_bag::Bag;
use dhlrs_feed::{
    Capability, CloseReason, Epoch, EventId, FeedId, FeedSet, Grant, HomePath, Operations, Payload,
    TreeOp, bytes_needed,
};
use dhlrs_identity::PublicKey;
use dhlrs_path::{Path, StoreName};
use dhlrs_wire::{DraftCause, Refusal, RefusalCause, RefusalKind};

use crate::queries::event_row::path_of;
use crate::replica::{Feeds, Replica};

/// The maximum bytes that an event needs to list another feed as a dependency.
const DEP_BYTES: u64 = 96;

/// Whether a process may write to a store with a root key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The process may write to this feed, or start the feed with its next write.
    Writes(FeedId),
    /// The root-key node has opened a feed for the process, but this replica has not applied that control record yet.
    Waits,
    /// The process's feed is closed, and the process must request a new feed.
    HasToAsk,
    /// The process has requested a feed, and has no answer yet.
    Asked,
    /// The root-key node has never opened a feed for the process.
    Stranger,
    /// The root-key node has permanently revoked the process's grant.
    Revoked,
}

impl Replica {
    /// Whether the control log lets this process write. `None`: the store has no root key, and every process may write.
    pub fn standing(&self) -> Option<Standing> {
        let set = self.feeds.set();
        let log = set.control()?;
        let key = self.key();
        if let Some(own) = &self.own {
            return Some(Standing::Writes(*own.writer.feed()));
        }
        let granted = log.own_feed(&key, self.last_ask).filter(|feed| {
            let is_new = self.left.is_none_or(|(left, _)| left < *feed) && set.head(feed).seq == 0;
            is_new && set.may_write(feed)
        });
        if let Some(feed) = granted {
            return Some(match self.reducer.is_open(&feed) {
                true => Standing::Writes(feed),
                false => Standing::Waits,
            });
        }
        let newest = newest_grant(set, &key);
        let Some((_, grant)) = newest else {
            return Some(Standing::Stranger);
        };
        if grant.close.is_some_and(|close| close.why.is_final()) {
            return Some(Standing::Revoked);
        }
        let has_asked = log
            .asks()
            .any(|ask| ask.author == key && Some(ask.nonce) == self.last_ask);
        Some(match has_asked {
            true => Standing::Asked,
            false => Standing::HasToAsk,
        })
    }

    /// Returns the epoch of the feed that the root-key node has opened for this process. `None`: there is no such feed.
    pub(crate) fn granted_epoch(&self) -> Option<Epoch> {
        match self.standing()? {
            Standing::Writes(feed) => Some(feed.epoch),
            _ => None,
        }
    }

    /// Omits the creation of bags that are only ancestors of the granted path. Such a bag becomes visible automatically
    /// as soon as a node in it is visible.
    pub(crate) fn below_grant(&self, transactions: Vec<Vec<Payload>>) -> Vec<Vec<Payload>> {
        below(self.capability(), transactions)
    }

    /// Returns the capability of the feed that this process writes. `None`: the store has no root key, or the process
    /// has no feed.
    pub(crate) fn capability(&self) -> Option<&Capability> {
        let Standing::Writes(feed) = self.standing()? else {
            return None;
        };
        Some(&self.feeds.set().control()?.grant(&feed)?.capability)
    }

    /// Checks that the control log lets this process write these transactions.
    ///
    /// # Errors
    ///
    /// [`NotGranted`](RefusalKind::NotGranted) if the transactions are not allowed.
    /// [`Unavailable`](RefusalKind::Unavailable) if they may be allowed soon.
    pub(crate) fn check_granted(
        &self,
        store: &StoreName,
        bag: &Bag,
        transactions: &[Vec<Payload>],
    ) -> Result<(), Refusal> {
        let Some(standing) = self.standing() else {
            return Ok(());
        };
        let feed = match standing {
            Standing::Writes(feed) => feed,
            _ if self.replication.keeper.is_some() && !self.keeps_control() => {
                let message = format!(
                    "a backup was restored, or the root key was moved here: this process cannot write until its \
                     control log is adopted. `dhlrs control show '//{store}'` prints its last record; if no other node \
                     has a later one, run `dhlrs control adopt '//{store}'`"
                );
                let refusal = Refusal::new(RefusalKind::Unavailable, message);
                return Err(refusal.with_cause(RefusalCause::AwaitsAdoption));
            }
            Standing::Waits | Standing::HasToAsk | Standing::Asked => {
                let message = "the feed of this process has ended, and the root-key node was asked for a new feed: \
                               try again when that node has answered";
                return Err(Refusal::new(RefusalKind::Unavailable, message));
            }
            Standing::Stranger => return Err(self.no_grant(store)),
            Standing::Revoked => {
                let message = "the root key has revoked the grant of this process permanently: only a new key can get \
                               another grant";
                return Err(Refusal::new(RefusalKind::NotGranted, message));
            }
        };
        let set = self.feeds.set();
        let grant = set.control().and_then(|log| log.grant(&feed));
        let Some(capability) = grant.map(|grant| &grant.capability) else {
            return Err(self.no_grant(store));
        };
        let mut payloads = transactions.iter().flatten();
        if let Some(refused) = payloads.find(|payload| !capability.allows(payload)) {
            return Err(not_allowed("this process", bag, capability, refused));
        }
        self.check_bytes(&feed, transactions)
    }

    /// Checks the grant's byte quota. Replicas reject events beyond the quota, so such events are never signed.
    fn check_bytes(&self, feed: &FeedId, transactions: &[Vec<Payload>]) -> Result<(), Refusal> {
        let left = match &self.feeds {
            Feeds::Reading(set) => set.bytes_left(feed),
            Feeds::Gossiping(machine) => machine.bytes_left(feed),
        };
        let Some(left) = left else {
            return Ok(());
        };
        let unsigned = self.own.iter().flat_map(|own| own.unsigned(self.id));
        let unsigned: u64 = unsigned
            .map(|(event, _)| bytes_needed(std::slice::from_ref(&event.payload)))
            .sum();
        let named = self.to_name(transactions).len() as u64 * DEP_BYTES;
        let more: u64 = transactions.iter().map(|one| bytes_needed(one)).sum();
        let more = more.saturating_add(named);
        let says_something = transactions
            .iter()
            .flatten()
            .any(|own| *own != Payload::Seen);
        match says_something && unsigned.saturating_add(more) > left {
            true => {
                let message = format!(
                    "the write needs {more} bytes, but the grant of this process has {left} left: ask for a larger grant"
                );
                Err(Refusal::new(RefusalKind::NotGranted, message))
            }
            false => Ok(()),
        }
    }

    /// Whether this process may write the next control record.
    pub(crate) fn keeps_control(&self) -> bool {
        let log = self.feeds.set().control();
        log.is_some_and(|log| log.may_append())
    }

    fn no_grant(&self, store: &StoreName) -> Refusal {
        let message = format!(
            "this process may only read: to let it write, run `dhlrs grant '//{store}' {}` at the node with the root \
             key. A PATH after the key restricts it to writes below PATH",
            self.key()
        );
        Refusal::new(RefusalKind::NotGranted, message)
    }

    /// Returns the sequence number and id of the newest control record that was applied. Every event references this
    /// record, so that replicas know which control records its author had seen.
    pub(crate) fn control_head(&self) -> (u64, EventId) {
        let number = self.reducer.control_number();
        let log = self.feeds.set().control();
        let id = log.and_then(|log| log.id_at(number));
        id.map_or((0, EventId::NONE), |id| (number, id))
    }

    /// Returns why one of our feeds has ended: either this process's reason for abandoning the feed, or the reason in
    /// the control log.
    pub(crate) fn why_ended(&self, feed: &FeedId) -> DraftCause {
        if let Some((_, why)) = self.left.filter(|(left, _)| left == feed) {
            return why;
        }
        let log = self.feeds.set().control();
        let close = log.and_then(|log| log.grant(feed)?.close);
        match close.map(|close| close.why) {
            Some(CloseReason::Revoked) => DraftCause::Revoked,
            Some(CloseReason::Evicted) => DraftCause::Evicted,
            Some(CloseReason::Restored) => DraftCause::Restored,
            Some(CloseReason::ClockMended) => DraftCause::ClockMended,
            Some(CloseReason::Capability) => DraftCause::Regranted,
            Some(CloseReason::Forked) => DraftCause::Forked,
            None if self.feeds.set().proof(feed).is_some() => DraftCause::Forked,
            None => DraftCause::NotGranted,
        }
    }

    /// Drops the history before the second-newest compaction point. A peer that is only a little behind can still fetch
    /// individual events.
    pub(crate) fn drop_settled(&mut self) {
        if let Some(mark) = self.reducer.mark_before() {
            self.drop_below(mark);
        }
    }

    /// Drops the history before a compaction point, if the reducer has that point's checkpoint.
    pub(crate) fn drop_below(&mut self, mark: u64) {
        let first = self.feeds.set().control().map(|log| log.first());
        if first.is_none_or(|first| first >= mark) {
            return;
        }
        let pruned = match &mut self.feeds {
            Feeds::Reading(set) => set.prune(mark),
            Feeds::Gossiping(machine) => machine.prune(mark),
        };
        // Nothing is dropped while this replica lacks events that the compaction points list.
        if pruned.is_ok() {
            self.drop_settled_runs();
        }
    }

    /// Drops the signed batches of events that precede the newest pruned compaction point.
    pub(crate) fn drop_settled_runs(&mut self) {
        let set = self.feeds.set();
        for (feed, runs) in &mut self.runs {
            *runs = runs.split_off(&set.base(feed).seq);
        }
        self.runs.retain(|_, runs| !runs.is_empty());
        (self.decided).retain(|(feed, seq), _| *seq > set.base(feed).seq);
        self.count_runs();
    }
}

/// Returns the newest feed that the root-key node has opened for an author.
pub(crate) fn newest_grant<'a>(
    set: &'a FeedSet,
    author: &PublicKey,
) -> Option<(&'a FeedId, &'a Grant)> {
    set.control()?.grants_of(author).next_back()
}

/// [`Replica::below_grant`] for any capability.
pub(crate) fn below(
    capability: Option<&Capability>,
    transactions: Vec<Vec<Payload>>,
) -> Vec<Vec<Payload>> {
    let prefix = capability.map_or(&[][..], |own| &own.prefix);
    if prefix.is_empty() {
        return transactions;
    }
    let is_above = |node: &HomePath| {
        prefix
            .split_at_checked(node.depth())
            .is_some_and(|(way, below)| !below.is_empty() && node.begins_with(way))
    };
    let is_on_the_way = |payload: &Payload| matches!(payload, Payload::Tree(TreeOp::Create { node, .. }) if is_above(node));
    let kept = transactions.into_iter().map(|whole| {
        let mut transaction = Vec::with_capacity(whole.len());
        for payload in whole {
            match &payload {
                // The grant may cover a field, but not its record.
                Payload::Tree(op @ TreeOp::Record { node, .. }) if is_above(node) => {
                    transaction.extend(op.parts().map(|part| Payload::Tree(part.into_owned())));
                }
                _ => transaction.push(payload),
            }
        }
        if !transaction.iter().all(is_on_the_way) {
            transaction.retain(|payload| !is_on_the_way(payload));
        }
        transaction
    });
    kept.collect()
}

pub(crate) fn not_allowed(
    writer: &str,
    bag: &Bag,
    capability: &Capability,
    refused: &Payload,
) -> Refusal {
    let part = match refused {
        Payload::Tree(op) => (op.parts().map(|part| Payload::Tree(part.into_owned())))
            .find(|part| !capability.allows(part)),
        _ => None,
    };
    let refused = part.as_ref().unwrap_or(refused);
    let op = match refused {
        Payload::Tree(op) => Some(op.node()),
        _ => None,
    };
    let share = op.and_then(dhlrs_reducer::Reducer::as_share);
    let place = match (op, share) {
        (_, Some((_, holder))) => format!(
            "the per-writer entries one step below {}",
            path_of(bag, holder)
        ),
        (Some(node), _) if node.is_root() => "the root of the store".to_owned(),
        (Some(node), _) => path_of(bag, node),
        (None, _) => "this kind of event".to_owned(),
    };
    let kind = Operations::of(refused);
    let depth_max = usize::from(capability.depth_max);
    let prefix = Path::from_labels(capability.prefix.iter().map(|label| label.as_str()));
    let prefix = prefix.map_or_else(|_| String::new(), |prefix| prefix.to_string());
    let why = if !capability.operations.has(kind) {
        let names: Vec<_> = kind.names().collect();
        format!("it has no right to {}", names.join(" and "))
    } else if op.is_some_and(|node| node.depth() > depth_max) {
        format!("it covers only bag nodes created at most {depth_max} steps deep")
    } else if op.is_some_and(|node| node.begins_with(&capability.prefix)) {
        format!("bag nodes created below {prefix} cannot be moved out of it")
    } else {
        format!("it covers only bag nodes created below {prefix}")
    };
    let message = format!("the grant of {writer} does not cover {place}: {why}");
    Refusal::new(RefusalKind::NotGranted, message)
}
