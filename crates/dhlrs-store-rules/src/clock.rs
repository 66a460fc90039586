//! Notices that the wall clock was set.

use dhlrs_bag::Timestamp;
use dhlrs_clock::Time;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::deadlines::JUMP_MS_MIN;

use crate::rule_store::RuleStore;

/// The longest time in ms for which rules with a timer or a test of `now` do not look at the clock.
pub(crate) const SLEEP_MS_MAX: u64 = 10_000;

impl RuleStore {
    /// Moves the time of the rules, if the clock has jumped since the last call.
    pub(crate) fn follow_jump(&mut self, state: &State, now: Time) -> Option<Concluded> {
        let offset_ms = now.wall_ms.wrapping_sub(now.monotonic_ms).cast_signed();
        let jump_ms = offset_ms.saturating_sub(self.clock_offset_ms.replace(offset_ms)?);
        let reasoner = self
            .reasoner
            .as_mut()
            .filter(|_| jump_ms.unsigned_abs() >= JUMP_MS_MIN)?;
        let time = Timestamp::from_ms(now.wall_ms);
        let jump_ns = jump_ms.saturating_mul(1_000_000);
        let step = reasoner.shift_clock(time, jump_ns);
        self.sources.shift_time(time, jump_ns);
        let mut concluded = self.concluded(state, step);
        concluded.reason = Some("clock".to_owned());
        concluded.has_read = true;
        let direction = if jump_ms < 0 { "back" } else { "forward" };
        concluded.warnings.push(format!(
            "the clock has jumped {direction} by {} s: `now` follows it, \
             and the delays of rules keep their lengths",
            (jump_ms.unsigned_abs() + 500) / 1_000
        ));
        Some(concluded)
    }
}
