//! The completeness and freshness of a mirror's or rule store's tree. Both are published with the revisions that they
//! describe.

use dhlrs_clock::Time;

/// The completeness and freshness of a tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// Whether a mirror has a complete copy of its source, or the rules of a rule store have started.
    pub is_complete: bool,
    /// When the store was last up to date. `None`: the store depends on no mirror, and has no age.
    pub up_to_date: Option<UpToDate>,
}

/// The monotonic time in ms at which a store was last known to be up to date. The time may precede the clock's origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UpToDate(i64);

impl UpToDate {
    /// Older than any limit.
    pub const NEVER: Self = Self(i64::MIN);

    pub const fn aged(monotonic_ms: u64, age_ms: u64) -> Self {
        Self(
            0_i64
                .saturating_add_unsigned(monotonic_ms)
                .saturating_sub_unsigned(age_ms),
        )
    }

    pub fn age_ms(self, now: Time) -> u64 {
        let age_ms = Self::aged(now.monotonic_ms, 0).0.saturating_sub(self.0);
        u64::try_from(age_ms).unwrap_or(0)
    }
}

/// The minimum age in ms of a mirror that has received no answer since it started.
pub const UNKNOWN_AGE_MS_MIN: u64 = 24 * 3_600_000;
