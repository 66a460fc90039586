//! The causal history of each event, kept for as long as a merge rule may need it.

use std::collections::BTreeMap;

use dhlrs_clock::VersionVector;
use dhlrs_feed::{EventDot, FeedId};
use serde::{Deserialize, Serialize};

/// The causal history of all events. For each pair of feeds A and B, stores a list of steps such as "from event 5 on, A
/// has seen B up to event 3".
///
/// An event's causal history consists of the preceding events of its feed and the dependencies listed in the feed so
/// far. This history only grows along a feed, so one list of steps per pair of feeds describes every event. A query
/// costs O(log steps).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Causality {
    // Invariant: `at` and `seen` increase within each list.
    pub(crate) feeds: BTreeMap<FeedId, BTreeMap<FeedId, Vec<Step>>>,
}

/// The causal history of one event: the events that its author had seen.
pub(crate) struct Past<'a> {
    event: EventDot,
    others: Option<&'a BTreeMap<FeedId, Vec<Step>>>,
}

impl Past<'_> {
    pub(crate) fn holds(&self, seen: &EventDot) -> bool {
        if self.event.feed == seen.feed {
            return seen.seq < self.event.seq;
        }
        let Some(steps) = self.others.and_then(|others| others.get(&seen.feed)) else {
            return false;
        };
        let after = steps.partition_point(|step| step.at <= self.event.seq);
        after
            .checked_sub(1)
            .and_then(|last| steps.get(last))
            .is_some_and(|step| step.seen >= seen.seq)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Step {
    /// The number of the first event of this feed that has seen `seen`.
    at: u64,
    /// The number of the last event of the other feed that is known.
    seen: u64,
}

impl Causality {
    /// Records that `at` and all later events of its feed have seen the other feed up to and including `seen`.
    pub(crate) fn learn(&mut self, at: &EventDot, seen: &EventDot) {
        if at.feed == seen.feed || seen.seq == 0 {
            return;
        }
        let others = self.feeds.entry(at.feed).or_default();
        let steps = others.entry(seen.feed).or_default();
        match steps.last_mut() {
            Some(last) if last.seen >= seen.seq => {}
            Some(last) if last.at == at.seq => last.seen = seen.seq,
            _ => steps.push(Step {
                at: at.seq,
                seen: seen.seq,
            }),
        }
    }

    /// Whether `seen` is in the causal history of `event`.
    pub(crate) fn sees(&self, event: &EventDot, seen: &EventDot) -> bool {
        match event.feed == seen.feed {
            true => seen.seq < event.seq,
            false => self.past_of(event).holds(seen),
        }
    }

    /// Like [`sees`](Self::sees), but transitive across feeds. Costs O(pairs of feeds) or more.
    pub(crate) fn follows(&self, event: &EventDot, earlier: &EventDot) -> bool {
        let mut reached = VersionVector::new();
        let mut open = vec![*event];
        while let Some(dot) = open.pop() {
            if self.sees(&dot, earlier) {
                return true;
            }
            if !reached.contains(&dot) {
                reached.advance(dot);
                open.extend(
                    self.seen_by(&dot)
                        .map(|(feed, seq)| EventDot::new(feed, seq)),
                );
            }
        }
        false
    }

    /// Returns the causal history of an event, for repeated queries.
    pub(crate) fn past_of(&self, event: &EventDot) -> Past<'_> {
        Past {
            event: *event,
            others: self.feeds.get(&event.feed),
        }
    }

    /// Returns, for each other feed, the sequence number of the last event that `event` has seen.
    pub(crate) fn seen_by(&self, event: &EventDot) -> impl Iterator<Item = (FeedId, u64)> {
        let at = event.seq;
        let others = self.feeds.get(&event.feed).into_iter().flatten();
        others.filter_map(move |(feed, steps)| {
            let known = steps.iter().rev().find(|step| step.at <= at)?;
            Some((*feed, known.seen))
        })
    }

    /// Returns, for each feed, the highest sequence number that any other feed has seen.
    pub(crate) fn named(&self) -> BTreeMap<FeedId, u64> {
        let mut named = BTreeMap::new();
        for (feed, steps) in self.feeds.values().flatten() {
            let known: &mut u64 = named.entry(*feed).or_default();
            *known = steps.last().map_or(0, |step| step.seen).max(*known);
        }
        named
    }

    /// Whether two different events are concurrent: neither has seen the other.
    pub(crate) fn are_concurrent(&self, a: &EventDot, b: &EventDot) -> bool {
        a != b && !self.sees(a, b) && !self.sees(b, a)
    }

    /// Compacts the causal history up to `frontier`, keeping only the last step. Afterwards, the history is known for
    /// events at the frontier, but not for events before the frontier.
    pub(crate) fn settle(&mut self, frontier: &VersionVector<FeedId>) {
        for (feed, others) in &mut self.feeds {
            let settled = frontier.get(feed);
            for steps in others.values_mut() {
                let inside = steps.partition_point(|step| step.at <= settled);
                steps.drain(..inside.saturating_sub(1));
            }
        }
    }
}
