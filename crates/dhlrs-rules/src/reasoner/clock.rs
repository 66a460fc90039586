//! The reasoner's current time, and the built-in fact `Clock`, which exposes that time to the minute.

use dhlrs_bag::{Text, Timestamp};

use super::Reasoner;

const MINUTE_NS: i64 = 60_000_000_000;

impl Reasoner {
    /// Advances the time. The next evaluation computes the consequences.
    pub(super) fn advance(&mut self, now: Timestamp) {
        self.network.advance(now);
        let Some(clock) = self.rules.clock else {
            return;
        };
        let ns = self.network.now.as_ns();
        let minute = Timestamp::from_ns(ns.saturating_sub(ns.rem_euclid(MINUTE_NS)));
        if self.minute.replace(minute) != Some(minute) {
            let (node, values) = (self.planned.types[clock], vec![minute.into()]);
            self.network
                .set_fact(node, &Text::new("now"), Some(values), 0);
        }
    }

    /// Returns the next time at which the `Clock` fact or the result of a test with `now` changes.
    pub(super) fn next_alarm(&self) -> Option<Timestamp> {
        let alarm = self.network.next_alarm();
        if self.rules.clock.is_none() {
            return alarm;
        }
        let next = self.minute.map_or(Some(i64::MIN), |minute| {
            minute.as_ns().checked_add(MINUTE_NS)
        });
        alarm.into_iter().chain(next.map(Timestamp::from_ns)).min()
    }
}
