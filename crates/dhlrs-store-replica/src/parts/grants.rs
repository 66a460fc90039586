//! Grants, and the rights of neighbours that write through this replica. This replica signs their writes as its own, so
//! no other replica can check the neighbours' rights.

use std::collections::BTreeMap;

use dhlrs_bag::Bag;
use dhlrs_feed::{
    Capability, CloseReason, FeedId, HomePath, Operations, Payload, TreeOp, bytes_needed,
};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_store_core::request::Caller;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::event_row::path_of;
use crate::parts::feeds::Feeds;

#[derive(Debug, Default)]
pub(crate) struct Grants {
    /// At the root-key node: the capability that an author gets with its next feed. An author without an entry gets the
    /// remainder of its previous capability.
    pub(crate) promised: BTreeMap<PublicKey, Capability>,
    pub(crate) caller_bytes: CallerBytes,
}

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

impl Grants {
    /// Returns the present grant of a key, with the rest of its quota. `None`: it has none that this replica knows.
    pub(crate) fn of(&self, feeds: &Feeds, key: &PublicKey) -> Option<Capability> {
        let (feed, grant) = feeds.newest_grant(key)?;
        let why = grant.close.map(|close| close.why);
        if why.is_some_and(|why| why.is_final()) {
            return None;
        }
        self.promised.get(key).cloned().or_else(|| {
            (why != Some(CloseReason::Capability)).then(|| Capability {
                feed_bytes_max: feeds.set().bytes_left(feed),
                ..grant.capability.clone()
            })
        })
    }

    /// Whether the newest grant of a key covers nothing outside of these paths.
    pub(crate) fn is_within(&self, feeds: &Feeds, key: &PublicKey, paths: &[Path<'_>]) -> bool {
        let Some((_, grant)) = feeds.newest_grant(key) else {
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
    pub(crate) fn of_caller(
        &self,
        feeds: &Feeds,
        own_key: PublicKey,
        caller: &Caller,
    ) -> Result<Option<CallerGrant>, Refusal> {
        let key = caller.neighbour.filter(|key| *key != own_key);
        let Some((feed, grant)) = key.and_then(|key| feeds.newest_grant(&key)) else {
            return Ok(None);
        };
        let key = feed.author;
        let refuse = |message: String| Err(Refusal::new(RefusalKind::NotGranted, message));
        if feeds.is_revoked(&key) {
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
            None if grant.close.map(|close| close.why) == Some(CloseReason::Capability) => {
                return refuse(format!(
                    "the grant of {} was replaced, and this replica lacks the new grant: write at the node with the root key",
                    name()
                ));
            }
            None => (&grant.capability, feeds.set().bytes_left(feed)),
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
            return Err(not_allowed(&self.name, bag, &self.capability, refused));
        }
        let Some(left) = self.bytes_left else {
            return Ok(0);
        };
        let sizes = transactions.iter().map(|one| bytes_needed(one));
        let more = sizes.fold(0, u64::saturating_add);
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

/// Omits the creation of bags that are only ancestors of the granted path. Such a bag becomes visible automatically
/// as soon as a node in it is visible.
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
    let scope = match (op, share) {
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
    let message = format!("the grant of {writer} does not cover {scope}: {why}");
    Refusal::new(RefusalKind::NotGranted, message)
}
