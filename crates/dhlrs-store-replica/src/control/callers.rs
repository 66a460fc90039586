//! The rights of neighbours that write through this replica. This replica signs their writes as its own, so no other
//! replica can check the neighbours' rights.

use std::collections::BTreeMap;

use dhlrs_bag::Bag;
use dhlrs_feed::{Capability, CloseReason, FeedId, Payload, bytes_needed};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_store_core::request::Caller;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::control::membership::{newest_grant, not_allowed};
use crate::replica::Replica;

/// The grant of a neighbour that makes or relays a write.
#[derive(Clone, Debug)]
pub(crate) struct CallerGrant {
    /// The neighbour's name, for use in messages.
    name: String,
    feed: FeedId,
    pub(crate) capability: Capability,
    /// The grant's byte quota minus the bytes used by the neighbour's own feed. `None`: there is no quota.
    bytes_left: Option<u64>,
}

/// For each neighbour with a byte quota: its grant, and the bytes that it has written through this process under that
/// grant.
#[derive(Debug, Default)]
pub(crate) struct CallerBytes(BTreeMap<PublicKey, (CallerGrant, u64)>);

impl Replica {
    pub(crate) fn is_revoked(&self, key: &PublicKey) -> bool {
        let close = newest_grant(self.feeds.set(), key).and_then(|(_, grant)| grant.close);
        close.is_some_and(|close| close.why.is_final())
    }

    pub(crate) fn grant_of(&self, key: &PublicKey) -> Option<Capability> {
        let (feed, grant) = newest_grant(self.feeds.set(), key)?;
        let why = grant.close.map(|close| close.why);
        if why.is_some_and(|why| why.is_final()) {
            return None;
        }
        self.promised.get(key).cloned().or_else(|| {
            (why != Some(CloseReason::Capability)).then(|| Capability {
                feed_bytes_max: self.feeds.set().bytes_left(feed),
                ..grant.capability.clone()
            })
        })
    }

    pub(crate) fn is_granted_within(&self, key: &PublicKey, paths: &[Path<'_>]) -> bool {
        let Some((_, grant)) = newest_grant(self.feeds.set(), key) else {
            return false;
        };
        let capability = self.promised.get(key).unwrap_or(&grant.capability);
        Path::from_labels(capability.prefix.iter().map(|label| label.as_str()))
            .is_ok_and(|prefix| paths.iter().any(|path| prefix.starts_with(path)))
    }

    /// Returns the grant that restricts a caller's write in addition to this process's grant, if any.
    ///
    /// # Errors
    ///
    /// [`NotGranted`](RefusalKind::NotGranted) if the write comes from or through a revoked neighbour, or if the
    /// caller's current grant is unknown to this replica.
    pub(crate) fn caller_grant(&self, caller: &Caller) -> Result<Option<CallerGrant>, Refusal> {
        let set = self.feeds.set();
        let key = caller.neighbour.filter(|key| *key != self.key());
        let Some((feed, grant)) = key.and_then(|key| newest_grant(set, &key)) else {
            return Ok(None);
        };
        let key = feed.author;
        let refuse = |message: String| Err(Refusal::new(RefusalKind::NotGranted, message));
        if self.is_revoked(&key) {
            return refuse(format!(
                "the root key has revoked {key}: no write is accepted from or through that node"
            ));
        }
        let name = || match caller.is_neighbour {
            true => caller.source.to_string(),
            false => format!("the relaying node {key}"),
        };
        let (capability, bytes_left) = match self.promised.get(&key) {
            Some(next) => (next, next.feed_bytes_max),
            None if grant
                .close
                .is_some_and(|close| close.why == CloseReason::Capability) =>
            {
                return refuse(format!(
                    "the grant of {} was replaced, and this replica lacks the new grant: write at the node with the root key",
                    name()
                ));
            }
            None => (&grant.capability, set.bytes_left(feed)),
        };
        Ok((*capability != Capability::default()).then(|| CallerGrant {
            name: name(),
            feed: *feed,
            capability: capability.clone(),
            bytes_left,
        }))
    }
}

impl CallerGrant {
    /// Checks that the grant allows these transactions. Returns their size in bytes, or 0 if the grant has no byte
    /// quota.
    ///
    /// # Errors
    ///
    /// [`NotGranted`](RefusalKind::NotGranted) if the grant does not allow the transactions.
    pub(crate) fn check(
        &self,
        bag: &Bag,
        transactions: &[Vec<Payload>],
        counts: &CallerBytes,
    ) -> Result<u64, Refusal> {
        let mut payloads = transactions.iter().flatten();
        if let Some(refused) = payloads.find(|payload| !self.capability.allows(payload)) {
            return Err(not_allowed(
                self.name.as_str(),
                bag,
                &self.capability,
                refused,
            ));
        }
        let Some(left) = self.bytes_left else {
            return Ok(0);
        };
        let more = transactions
            .iter()
            .map(|one| bytes_needed(one))
            .fold(0, u64::saturating_add);
        let (name, left) = (&self.name, left.saturating_sub(counts.used(self)));
        if more > left {
            let message = format!(
                "the write needs {more} bytes, but the grant of {name} has {left} left: ask for a larger grant"
            );
            return Err(Refusal::new(RefusalKind::NotGranted, message));
        }
        Ok(more)
    }
}

impl CallerBytes {
    pub(crate) fn add(&mut self, grant: &CallerGrant, bytes: u64) {
        if bytes > 0 {
            let used = self.used(grant).saturating_add(bytes);
            self.0.insert(grant.feed.author, (grant.clone(), used));
        }
    }

    fn used(&self, grant: &CallerGrant) -> u64 {
        match self.0.get(&grant.feed.author) {
            Some((own, used)) if own.feed == grant.feed && own.capability == grant.capability => {
                *used
            }
            _ => 0,
        }
    }
}
