//! Grants: which feeds the control records have opened, and where the closed feeds end.

use std::collections::BTreeMap;

use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

use crate::control::error::Breach;
use crate::{Capability, CloseReason, ControlRecord, Epoch, FeedEnd, FeedId};

/// The permission to write one feed, granted by the root-key node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Grant {
    /// The rights of the author in this feed.
    pub capability: Capability,
    /// The nonce of the feed request that the grant answers; 0 if the grant was not requested.
    pub nonce: u64,
    /// The feed's position according to the newest compaction point that includes the feed. `None`: no compaction point
    /// includes it. If the feed has forked, this position identifies the valid branch.
    pub marked: Option<FeedEnd>,
    /// The end of the feed; `None` while the feed is open.
    pub close: Option<GrantClose>,
}

/// The end of a feed that the root-key node has closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct GrantClose {
    /// The number of the control record that closed the feed.
    pub number: u64,
    /// The last event that remains valid. `None`: all events of the feed are invalid.
    pub end: Option<FeedEnd>,
    /// Why the feed was closed.
    pub why: CloseReason,
}

impl Grant {
    /// Returns the furthest position of the feed that any control record has listed, if any.
    #[must_use]
    pub fn listed(&self) -> Option<FeedEnd> {
        (self.close.and_then(|close| close.end)).or(self.marked)
    }
}

/// All grants, and the numbers of the compaction points. Derived only from the control records.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Grants {
    feeds: BTreeMap<FeedId, Grant>,
    marks: Vec<u64>,
}

impl Grants {
    pub(crate) fn get(&self, feed: &FeedId) -> Option<&Grant> {
        self.feeds.get(feed)
    }

    pub(crate) fn len(&self) -> usize {
        self.feeds.len()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&FeedId, &Grant)> {
        self.feeds.iter()
    }

    /// The author's feeds, the oldest first.
    pub(crate) fn of(
        &self,
        author: &PublicKey,
    ) -> impl DoubleEndedIterator<Item = (&FeedId, &Grant)> {
        let feed = |number| FeedId::new(*author, Epoch::numbered(number));
        self.feeds.range(feed(0)..=feed(u64::MAX))
    }

    /// The number of the newest record about an author; `None` if there is none.
    pub(crate) fn newest_about(&self, author: &PublicKey) -> Option<u64> {
        let (feed, grant) = self.of(author).next_back()?;
        Some((grant.close).map_or(feed.epoch.number(), |close| close.number))
    }

    pub(crate) fn is_revoked(&self, author: &PublicKey) -> bool {
        let newest = self.of(author).next_back();
        let close = newest.and_then(|(_, grant)| grant.close);
        close.is_some_and(|close| close.why.is_final())
    }

    /// Whether there is a compaction point with a number above `after` and at most `upto`.
    pub(crate) fn has_mark_between(&self, after: u64, upto: u64) -> bool {
        let at = self.marks.partition_point(|mark| *mark <= after);
        self.marks.get(at).is_some_and(|mark| *mark <= upto)
    }

    pub(crate) fn last_mark(&self) -> Option<u64> {
        self.marks.last().copied()
    }

    /// Checks that `record` is valid after the preceding records.
    pub(crate) fn check(&self, record: &ControlRecord) -> Result<(), Breach> {
        match record {
            ControlRecord::Open { author, .. } => {
                let newest = self.of(author).next_back();
                match newest.map(|(_, grant)| grant.close) {
                    Some(None) => Err(Breach::HasOpenFeed),
                    Some(Some(close)) if close.why.is_final() => Err(Breach::Revoked),
                    _ => Ok(()),
                }
            }
            ControlRecord::Close { feed, end, .. } => {
                let grant = self.get(feed).filter(|grant| grant.close.is_none());
                let grant = grant.ok_or(Breach::NoOpenFeed)?;
                let holds =
                    |marked: FeedEnd| end.is_some_and(|end| end.seq > marked.seq || end == marked);
                match grant.marked.is_none_or(holds) {
                    true => Ok(()),
                    false => Err(Breach::BelowMark),
                }
            }
            ControlRecord::Mark { ends, .. } => {
                let rises = |pair: &[(FeedId, FeedEnd)]| matches!(pair, [a, b] if a.0 < b.0);
                let advances = |(feed, end): &(FeedId, FeedEnd)| {
                    self.get(feed).is_some_and(|grant| {
                        let from = grant.marked.map_or(0, |marked| marked.seq);
                        let close = grant.close.map(|close| close.end);
                        let is_inside = |close: Option<FeedEnd>| {
                            close.is_some_and(|close| end.seq < close.seq || *end == close)
                        };
                        end.seq > from && close.is_none_or(is_inside)
                    })
                };
                let is_whole = !ends.is_empty() && ends.windows(2).all(rises);
                match is_whole && ends.iter().all(advances) {
                    true => Ok(()),
                    false => Err(Breach::NoProgress),
                }
            }
        }
    }

    /// Applies a record that was checked.
    pub(crate) fn follow(&mut self, number: u64, record: &ControlRecord) {
        match record {
            ControlRecord::Open {
                author,
                capability,
                nonce,
            } => {
                let grant = Grant {
                    capability: capability.clone(),
                    nonce: *nonce,
                    marked: None,
                    close: None,
                };
                let feed = FeedId::new(*author, Epoch::numbered(number));
                self.feeds.insert(feed, grant);
            }
            ControlRecord::Close { feed, end, why, .. } => {
                if let Some(grant) = self.feeds.get_mut(feed) {
                    grant.close = Some(GrantClose {
                        number,
                        end: *end,
                        why: *why,
                    });
                }
            }
            ControlRecord::Mark { ends, .. } => {
                for (feed, end) in ends {
                    if let Some(grant) = self.feeds.get_mut(feed) {
                        grant.marked = Some(*end);
                    }
                }
                self.marks.push(number);
            }
        }
    }
}
