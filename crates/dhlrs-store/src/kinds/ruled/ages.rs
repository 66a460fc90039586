//! The ages of the stores that rules read. While one is too old, reactions wait.

use std::collections::BTreeMap;

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_rules::Rules;

use crate::durable::standing::UpToDate;

/// The greatest age in ms of a source for which no `fact` line says `fresh`.
const FRESH_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct Ages {
    /// The sources that have an age.
    up_to_date: BTreeMap<StoreName, UpToDate>,
    /// The greatest age in ms of each source of the rules in force.
    limits_ms: BTreeMap<StoreName, u64>,
    /// Whether all sources were fresh at the last look.
    were_fresh: bool,
}

impl Ages {
    /// Takes the limits of a text that comes into force.
    pub(super) fn limit_by(&mut self, rules: &Rules) {
        let mut named: BTreeMap<StoreName, Option<u64>> = BTreeMap::new();
        for fact in rules.types() {
            let Some(source) = fact.source() else {
                continue;
            };
            let fresh_ms = fact
                .fresh_ns()
                .map(|ns| u64::try_from(ns).unwrap_or(0) / 1_000_000);
            let least = named.entry(source.store().clone()).or_default();
            *least = least.iter().copied().chain(fresh_ms).min();
        }
        let limits = named
            .into_iter()
            .map(|(store, least)| (store, least.unwrap_or(FRESH_MS)));
        self.limits_ms = limits.collect();
    }

    /// `None`: the source has no age.
    pub(super) fn note(&mut self, store: &StoreName, up_to_date: Option<UpToDate>) {
        match up_to_date {
            Some(up_to_date) => self.up_to_date.insert(store.clone(), up_to_date),
            None => self.up_to_date.remove(store),
        };
    }

    /// The time at which the oldest source was up to date. `None`: no source has an age.
    pub(super) fn oldest(&self) -> Option<UpToDate> {
        self.limited().map(|(_, up_to_date, _)| up_to_date).min()
    }

    pub(super) fn all_ms(&self, now: Time) -> impl Iterator<Item = (&StoreName, u64)> {
        self.limited()
            .map(move |(store, up_to_date, _)| (store, up_to_date.age_ms(now)))
    }

    pub(super) fn are_fresh(&self, now: Time) -> bool {
        self.limited()
            .all(|(_, up_to_date, limit_ms)| up_to_date.age_ms(now) <= limit_ms)
    }

    /// A sentence for each source that is too old.
    pub(super) fn too_old(&self, now: Time) -> impl Iterator<Item = String> {
        self.limited()
            .filter_map(move |(store, up_to_date, limit_ms)| {
                let (age_ms, seconds) = (up_to_date.age_ms(now), |ms| ms as f64 / 1_000.0);
                (age_ms > limit_ms).then(|| {
                    let (age, limit) = (seconds(age_ms), seconds(limit_ms));
                    format!(
                        "reactions wait: the store {store} is {age:.1} s old, and may be {limit} s"
                    )
                })
            })
    }

    /// The lines for the log if a source has become too old since the last look.
    pub(super) fn newly_too_old(&mut self, now: Time) -> Vec<String> {
        let are_fresh = !self.limits_ms.is_empty() && self.are_fresh(now);
        match std::mem::replace(&mut self.were_fresh, are_fresh) && !are_fresh {
            true => self.too_old(now).collect(),
            false => Vec::new(),
        }
    }

    /// Monotonic time in ms at which the first source becomes too old. `None`: one is already, or none has an age.
    pub(super) fn next_wake_ms(&self, now: Time) -> Option<u64> {
        let left = self.limited().filter(|_| self.were_fresh);
        let left =
            left.map(|(_, up_to_date, limit_ms)| limit_ms.saturating_sub(up_to_date.age_ms(now)));
        Some(
            now.monotonic_ms
                .saturating_add(left.min()?)
                .saturating_add(1),
        )
    }

    fn limited(&self) -> impl Iterator<Item = (&StoreName, UpToDate, u64)> {
        let aged = self.up_to_date.iter();
        aged.filter_map(|(store, up_to_date)| {
            Some((store, *up_to_date, *self.limits_ms.get(store)?))
        })
    }
}
