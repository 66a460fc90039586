//! The control log in the reducer: which feeds are open, where they end, and where history is compacted.

use std::collections::BTreeMap;

use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{Capability, ControlRecord, Dep, Epoch, FeedEnd, FeedId};
use serde::{Deserialize, Serialize};

use crate::log::delivery::Waits;

/// The result of the reduced control records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Control {
    /// The number of the last reduced record; 0 before the first one.
    pub(crate) number: u64,
    pub(crate) feeds: BTreeMap<FeedId, Opened>,
    /// The Marks that may be the newest one known to the author of a future event, in order.
    pub(crate) marks: Vec<MarkPoint>,
}

/// A feed that was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Opened {
    /// The rights of its author; `None` in a store without a root, where every author may write everything.
    pub(crate) capability: Option<Capability>,
    /// The end of the feed; `None` while it is open.
    pub(crate) closed: Option<Closed>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Closed {
    /// The number of the last event that counts; 0 if none does.
    pub(crate) seq: u64,
    /// How many events the branches of a forked feed share; `None`: the root knows of no fork.
    pub(crate) fork: Option<u64>,
}

/// A reduced Mark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MarkPoint {
    pub(crate) number: u64,
    pub(crate) frontier: VersionVector<FeedId>,
    /// The greatest stamp of the events that it lists and that are not void.
    pub(crate) greatest: Stamp,
    /// It lists new events other than acknowledgements.
    pub(crate) adds: bool,
}

impl Control {
    /// Applies an Open or a Close. A Mark is only counted here, because it needs more than this state.
    pub(crate) fn follow(&mut self, record: &ControlRecord) {
        self.number += 1;
        match record {
            ControlRecord::Open {
                author, capability, ..
            } => {
                let feed = FeedId::new(*author, Epoch::numbered(self.number));
                self.feeds.insert(
                    feed,
                    Opened {
                        capability: Some(capability.clone()),
                        closed: None,
                    },
                );
            }
            ControlRecord::Close {
                feed, end, fork, ..
            } => {
                let closed = Closed {
                    seq: end.map_or(0, |end: FeedEnd| end.seq),
                    fork: *fork,
                };
                self.feeds.entry(*feed).or_default().closed = Some(closed);
            }
            ControlRecord::Mark { .. } => {}
        }
    }

    /// The newest Mark whose record number is at most `number`.
    pub(crate) fn mark_at(&self, number: u64) -> Option<&MarkPoint> {
        self.marks.iter().rev().find(|mark| mark.number <= number)
    }

    /// The newest Mark that listed new events other than acknowledgements.
    pub(crate) fn last_mark(&self) -> Option<&MarkPoint> {
        self.marks.iter().rev().find(|mark| mark.adds)
    }

    /// The end of the feed; `None` if it was not closed.
    pub(crate) fn closed(&self, feed: &FeedId) -> Option<Closed> {
        self.feeds.get(feed).and_then(|opened| opened.closed)
    }

    /// The number up to which a dependency counts in its feed, or the event that it waits for.
    ///
    /// `reduced` is the number of the last reduced event of that feed. `is_on_chain` says whether the event that the
    /// dependency names is the one reduced here.
    pub(crate) fn resolve(
        &self,
        dep: &Dep,
        reduced: u64,
        is_on_chain: impl Fn() -> bool,
    ) -> Result<u64, Waits> {
        let feed = dep.dot.feed;
        let reaches = |seq| match reduced >= seq {
            true => Ok(seq),
            false => Err(Waits::For(Dot::new(feed, seq))),
        };
        let seq = dep.dot.seq;
        match self.closed(&feed) {
            None => match reaches(seq)? {
                seq if is_on_chain() => Ok(seq),
                // The feed may still continue on the branch of the dependency, or be closed below this event.
                _ => Err(Waits::For(Dot::new(feed, u64::MAX))),
            },
            Some(Closed {
                seq: end,
                fork: Some(fork),
            }) if seq > fork => {
                // No replica keeps events above the end, so the branch of the named event cannot be found out.
                if seq > end {
                    return Ok(fork.min(end));
                }
                reaches(seq).map(|seq| if is_on_chain() { seq } else { fork })
            }
            // If the event is on a branch that lost, the root had not heard of the fork. Its position is unknown, so nothing
            // counts.
            Some(closed) if seq <= closed.seq => {
                reaches(seq).map(|seq| if is_on_chain() { seq } else { 0 })
            }
            Some(closed) => reaches(closed.seq),
        }
    }
}
