//! The reasoner's current time, and the built-in fact `Clock`, which exposes that time to the minute.

use dhlrs_bag::{Text, Timestamp};

use super::Reasoner;
use crate::Step;

const MINUTE_NS: i64 = 60_000_000_000;

impl Reasoner {
    /// Follows a clock that was set to `now` by a jump of `jump_ns`, which is negative for a jump back. Tests of the time
    /// follow it, but delays and backoffs keep their lengths.
    pub fn shift_clock(&mut self, now: Timestamp, jump_ns: i64) -> Step {
        // The last step may be long ago, so a clock that is set back need not pass it.
        let now = now.min(Timestamp::from_ns(
            self.network.now.as_ns().saturating_add(jump_ns.max(0)),
        ));
        if now < self.network.now {
            self.network.rewind(now);
        }
        self.advance(now);
        let (agenda, now) = self.agenda_now(&[]);
        agenda.shift(&now, jump_ns);
        self.finish(Default::default(), &[])
    }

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

    /// Returns the next time at which the `Clock` fact or the result of a test with `now` changes, or own facts may be written.
    pub(super) fn next_alarm(&self) -> Option<Timestamp> {
        let own = self.agenda.next_own_write(self.network.now);
        let alarm = self.network.next_alarm().into_iter().chain(own).min();
        if self.rules.clock.is_none() {
            return alarm;
        }
        let next = self.minute.map_or(Some(i64::MIN), |minute| {
            minute.as_ns().checked_add(MINUTE_NS)
        });
        alarm.into_iter().chain(next.map(Timestamp::from_ns)).min()
    }
}
