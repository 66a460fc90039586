//! Membership in a store: the feed that this process may write, and the limits of its grant.

use dhlrs_bag::Bag;
use dhlrs_feed::{Capability, CloseReason, Epoch, EventId, FeedId, Payload, StoreId, bytes_needed};
use dhlrs_identity::PublicKey;
use dhlrs_path::StoreName;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::config::Replication;
use dhlrs_wire::{
    AuthorStanding, ControlStanding, DraftCause, Problem, ProblemKind, Refusal, RefusalCause,
    RefusalKind,
};

use crate::parts::feeds::Feeds;
use crate::parts::grants::not_allowed;
use crate::parts::own_feeds::OwnFeeds;

/// The maximum bytes that an event needs to list another feed as a dependency.
const DEP_BYTES: u64 = 96;

/// Whether a process may write to a store with a root key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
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

/// The parts of a replica that decide whether this process may write.
pub(crate) struct Membership<'a> {
    pub(crate) id: StoreId,
    /// The author of own events.
    pub(crate) key: PublicKey,
    pub(crate) replication: &'a Replication,
    pub(crate) feeds: &'a Feeds,
    pub(crate) reducer: &'a Reducer,
    pub(crate) own: &'a OwnFeeds,
}

impl<'a> Membership<'a> {
    /// Whether the control log lets this process write. `None`: the store has no root key, and every process may write.
    pub(crate) fn standing(&self) -> Option<Standing> {
        let set = self.feeds.set();
        let log = set.control()?;
        if let Some(own) = &self.own.current {
            return Some(Standing::Writes(*own.writer.feed()));
        }
        let granted = log.own_feed(&self.key, self.own.last_ask).filter(|feed| {
            let is_new =
                self.own.left.is_none_or(|(left, _)| left < *feed) && set.head(feed).seq == 0;
            is_new && set.may_write(feed)
        });
        if let Some(feed) = granted {
            return Some(match self.reducer.is_open(&feed) {
                true => Standing::Writes(feed),
                false => Standing::Waits,
            });
        }
        let Some((_, grant)) = self.feeds.newest_grant(&self.key) else {
            return Some(Standing::Stranger);
        };
        if grant.close.is_some_and(|close| close.why.is_final()) {
            return Some(Standing::Revoked);
        }
        let mut asks = log.asks();
        if asks.any(|ask| ask.author == self.key && Some(ask.nonce) == self.own.last_ask) {
            return Some(Standing::Asked);
        }
        Some(Standing::HasToAsk)
    }

    /// Returns the epoch of the feed that the root-key node has opened for this process. `None`: there is no such feed.
    pub(crate) fn granted_epoch(&self) -> Option<Epoch> {
        match self.standing()? {
            Standing::Writes(feed) => Some(feed.epoch),
            _ => None,
        }
    }

    /// Returns the capability of the feed that this process writes. `None`: the store has no root key, or the process
    /// has no feed.
    pub(crate) fn capability(&self) -> Option<&'a Capability> {
        let Standing::Writes(feed) = self.standing()? else {
            return None;
        };
        Some(&self.feeds.control()?.grant(&feed)?.capability)
    }

    /// Returns our last feed and its capability if this process is waiting for a new feed. Otherwise returns `None`.
    pub(crate) fn awaits_feed(&self) -> Option<(FeedId, &'a Capability)> {
        let (Standing::Waits | Standing::HasToAsk | Standing::Asked) = self.standing()? else {
            return None;
        };
        let (newest, grant) = self.feeds.newest_grant(&self.key)?;
        let left = self.own.left.filter(|_| grant.close.is_none());
        Some((left.map_or(*newest, |(feed, _)| feed), &grant.capability))
    }

    /// Checks that the replica may write these transactions.
    ///
    /// # Errors
    ///
    /// The errors of [`check_granted`](Self::check_granted), and [`StoreFull`](RefusalKind::StoreFull) if the replica has no
    /// room for a feed of this process.
    pub(crate) fn may_write(
        &self,
        store: &StoreName,
        bag: &Bag,
        transactions: &[Vec<Payload>],
    ) -> Result<(), Refusal> {
        self.check_granted(store, bag, transactions)?;
        self.check_feeds()
    }

    /// Checks that this process has a feed, or may begin one.
    pub(crate) fn check_feeds(&self) -> Result<(), Refusal> {
        if self.own.current.is_none() && self.own.continued.is_none() && !self.has_room() {
            let message = "the replica has reached authors_max, its limit of feeds, and this process has no feed yet: \
                           raise authors_max (--authors-max), or write at a node that has written before";
            return Err(Refusal::new(RefusalKind::StoreFull, message));
        }
        Ok(())
    }

    /// Whether this process may begin a feed. An author that has written to this store before may exceed the limit for
    /// authors.
    fn has_room(&self) -> bool {
        let (set, key) = (self.feeds.set(), self.key);
        match !self.feeds.is_rooted() && set.feeds_of(&key).next().is_none() {
            true => set.may_begin(&key),
            false => !set.is_full(),
        }
    }

    /// Checks that the control log lets this process write these transactions.
    ///
    /// # Errors
    ///
    /// [`NotGranted`](RefusalKind::NotGranted) if the transactions are not allowed.
    /// [`Unavailable`](RefusalKind::Unavailable) if they may be allowed soon.
    fn check_granted(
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
            _ if self.replication.keeper.is_some() && !self.feeds.keeps_control() => {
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
        let grant = self.feeds.control().and_then(|log| log.grant(&feed));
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
        let left = match self.feeds {
            Feeds::Reading(set) => set.bytes_left(feed),
            Feeds::Gossiping(anti_entropy) => anti_entropy.bytes_left(feed),
        };
        let Some(left) = left else {
            return Ok(());
        };
        let own = self.own;
        let unsigned = own.current.iter().flat_map(|own| own.unsigned(self.id));
        let unsigned: u64 = unsigned
            .map(|(event, _)| bytes_needed(std::slice::from_ref(&event.payload)))
            .sum();
        let deps = own.missing_deps(self.feeds, self.reducer, transactions);
        let more: u64 = transactions.iter().map(|one| bytes_needed(one)).sum();
        let more = more.saturating_add(deps.len() as u64 * DEP_BYTES);
        let mut payloads = transactions.iter().flatten();
        if payloads.any(|own| *own != Payload::Seen) && unsigned.saturating_add(more) > left {
            let message = format!(
                "the write needs {more} bytes, but the grant of this process has {left} left: ask for a larger grant"
            );
            return Err(Refusal::new(RefusalKind::NotGranted, message));
        }
        Ok(())
    }

    fn no_grant(&self, store: &StoreName) -> Refusal {
        let message = format!(
            "this process may only read: to let it write, run `dhlrs grant '//{store}' {}` at the node with the root \
             key. A PATH after the key restricts it to writes below PATH",
            self.key
        );
        Refusal::new(RefusalKind::NotGranted, message)
    }

    /// Returns the sequence number and id of the newest control record that was applied. Every event references this
    /// record, so that replicas know which control records its author had seen.
    pub(crate) fn control_head(&self) -> (u64, EventId) {
        let number = self.reducer.control_number();
        let log = self.feeds.control();
        let id = log.and_then(|log| log.id_at(number));
        id.map_or((0, EventId::NONE), |id| (number, id))
    }

    /// Returns why one of our feeds has ended: either this process's reason for abandoning the feed, or the reason in
    /// the control log.
    pub(crate) fn why_ended(&self, feed: &FeedId) -> DraftCause {
        if let Some((_, why)) = self.own.left.filter(|(left, _)| left == feed) {
            return why;
        }
        let log = self.feeds.control();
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

    /// Whether this process has the root key, and may not use it before `control adopt`.
    pub(crate) fn awaits_adoption(&self) -> bool {
        let log = self.feeds.control();
        self.replication.keeper.is_some()
            && log.is_some_and(|log| !log.may_append() && !log.is_stopped_by_fork())
    }

    /// Returns the problem of the control log that prevents this process from writing events or control records.
    pub(crate) fn control_problem(&self) -> Option<Problem> {
        let log = self.feeds.control()?;
        if self.awaits_adoption() {
            let message = "a backup was restored, or the root key was moved here: this node cannot grant, compact or write \
                           until you run `dhlrs control adopt`";
            return Some(Problem::new(ProblemKind::AdoptionAwaited, message));
        }
        let is_blocked = self.replication.keeper.is_some() && !log.may_append();
        if let Some(fork) = log.fork().filter(|_| is_blocked) {
            let message = format!(
                "the control log has forked at record {}, so this node cannot grant or compact until you run `dhlrs control adopt`",
                fork.number()
            );
            return Some(Problem::new(ProblemKind::ControlForked, message));
        }
        let message = "this replica waits for a new feed from the root-key node, and no write takes effect until then";
        self.awaits_feed()
            .map(|_| Problem::new(ProblemKind::FeedAwaited, message))
    }

    /// Returns this replica's status in the control log. `None`: the store has no root key.
    pub(crate) fn control_standing(&self) -> Option<ControlStanding> {
        let log = self.feeds.control()?;
        Some(ControlStanding {
            root: *log.root(),
            number: log.number(),
            reduced: self.reducer.control_number(),
            mark: log.last_mark().unwrap_or(0),
            author: match self.standing()? {
                Standing::Writes(_) => AuthorStanding::Granted,
                Standing::Waits | Standing::HasToAsk | Standing::Asked => AuthorStanding::Waits,
                Standing::Stranger => AuthorStanding::NotGranted,
                Standing::Revoked => AuthorStanding::Revoked,
            },
        })
    }
}
