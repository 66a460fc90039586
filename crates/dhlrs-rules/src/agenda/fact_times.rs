//! Ends a delay when the time of the match's facts has advanced by it.

use dhlrs_bag::Timestamp;

use super::{Agenda, Now};
use crate::{
    Key,
    network::{Slot, latest},
};

impl Agenda {
    /// Whether a match may wait for the time of its facts.
    pub(crate) fn awaits_fact_times(&self) -> bool {
        let mut manners = self.rules.iter().map(|rule| &rule.manner);
        !self.timers.is_empty() && manners.any(|own| own.waits() && !own.times.is_empty())
    }

    /// Notes the facts of a waiting match.
    pub(super) fn follow_fact_time(&mut self, now: &Now<'_>, key: Key, slots: &[Slot]) {
        let Some(group) = self.groups.get_mut(&key).filter(|group| group.tries == 0) else {
            return;
        };
        let (manner, tuple) = (&self.rules[group.rule].manner, now.view.tuple(slots));
        let Some(time) = latest(&manner.times, &tuple).filter(|_| manner.waits()) else {
            return;
        };
        match group.fact_from {
            // If another fact began the match, the last reading is older than the match, so the next one starts the count.
            None if self.fact_times.contains(&time) && !self.resumed.contains(&key) => {
                let ns = time.as_ns().saturating_add(manner.delay_ns(&tuple));
                group.fact_from = Some(Timestamp::from_ns(ns));
                self.timers.remove(&(group.from, key));
            }
            Some(fact_from) if time >= fact_from => {
                let now_ns = now.view.now.as_ns();
                if let Some(earliest) = self.held.get_mut(&key) {
                    *earliest = now_ns.min(*earliest);
                    return;
                }
                self.timers.remove(&(group.from, key));
                group.from = now_ns;
                group.fact_from = None;
            }
            _ => return,
        }
        self.schedule(now, key);
    }
}
