//! The ages of the stores that rules read. While a mirror is too old, a reaction waits if it depends on the mirror
//! through a `not` or an aggregate, or if the mirror has an explicit `fresh`.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_rules::Rules;
use dhlrs_store_core::durable::freshness::{UNKNOWN_AGE_MS_MIN, UpToDate};

use crate::analysis::Analysis;

/// Maximum age in ms of a source, unless a `fact` line specifies `fresh`.
const FRESH_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(crate) struct Ages {
    /// The time at which each source was last up to date. Lists only sources that have an age.
    up_to_date: BTreeMap<StoreName, UpToDate>,
    /// The maximum allowed age in ms of each source of the active rules.
    limits_ms: BTreeMap<StoreName, u64>,
    /// The maximum allowed age in ms, keyed by store. Includes every store that supplies facts to these rules, directly
    /// or through other rule stores.
    origin_limits_ms: BTreeMap<StoreName, u64>,
    /// The stores whose staleness suspends some reaction.
    awaited: BTreeSet<StoreName>,
    /// The mirrors that were fresh at the last check.
    fresh: BTreeSet<StoreName>,
}

impl Ages {
    /// Sets the age limits from a newly activated rule set.
    pub(crate) fn limit_by(&mut self, rules: &Rules, analysis: &Analysis) {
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
        self.awaited = analysis.awaited().cloned().collect();
        self.origin_limits_ms.clear();
        for (fact, origins) in rules.types().iter().zip(analysis.origins()) {
            let Some(&limit_ms) = fact
                .source()
                .and_then(|source| self.limits_ms.get(source.store()))
            else {
                continue;
            };
            for origin in origins {
                let least = self
                    .origin_limits_ms
                    .entry(origin.clone())
                    .or_insert(limit_ms);
                *least = limit_ms.min(*least);
            }
        }
    }

    /// Records when a source was last up to date. `None`: the source has no age.
    pub(crate) fn note(&mut self, store: &StoreName, up_to_date: Option<UpToDate>) {
        match up_to_date {
            Some(up_to_date) => self.up_to_date.insert(store.clone(), up_to_date),
            None => self.up_to_date.remove(store),
        };
    }

    /// Returns the time at which the oldest source was up to date. `None`: no source has an age.
    pub(crate) fn oldest(&self) -> Option<UpToDate> {
        self.limited(&self.limits_ms)
            .map(|(_, up_to_date, _)| up_to_date)
            .min()
    }

    pub(crate) fn all_ms(&self, now: Time) -> impl Iterator<Item = (&StoreName, u64)> {
        self.limited(&self.limits_ms)
            .map(move |(store, up_to_date, _)| (store, up_to_date.age_ms(now)))
    }

    /// Returns the mirrors that are too old.
    pub(crate) fn stale(&self, now: Time) -> BTreeSet<StoreName> {
        self.mirrors(now)
            .filter(MirrorAge::is_stale)
            .map(|age| age.store.clone())
            .collect()
    }

    /// Returns a message for each stale mirror.
    pub(crate) fn too_old(&self, now: Time) -> impl Iterator<Item = String> {
        self.mirrors(now)
            .filter(MirrorAge::is_stale)
            .map(|age| age.problem())
    }

    /// Returns a log line for each mirror that has become stale since the last check.
    pub(crate) fn newly_too_old(&mut self, now: Time) -> Vec<String> {
        let (stale, fresh): (Vec<_>, Vec<_>) = self.mirrors(now).partition(MirrorAge::is_stale);
        let new = stale.iter().filter(|age| self.fresh.contains(age.store));
        let lines = new.map(MirrorAge::problem).collect();
        self.fresh = fresh.iter().map(|age| age.store.clone()).collect();
        lines
    }

    /// Returns the monotonic time in ms at which the next mirror becomes too old. `None`: no mirror is fresh.
    pub(crate) fn next_wake_ms(&self, now: Time) -> Option<u64> {
        let fresh = self
            .mirrors(now)
            .filter(|age| self.fresh.contains(age.store));
        let left_ms = fresh
            .map(|age| age.limit_ms.saturating_sub(age.age_ms))
            .min()?;
        Some(now.monotonic_ms.saturating_add(left_ms).saturating_add(1))
    }

    fn mirrors(&self, now: Time) -> impl Iterator<Item = MirrorAge<'_>> {
        self.limited(&self.origin_limits_ms)
            .map(move |(store, up_to_date, limit_ms)| MirrorAge {
                store,
                age_ms: up_to_date.age_ms(now),
                limit_ms,
                is_awaited: self.awaited.contains(store),
            })
    }

    fn limited<'a>(
        &'a self,
        limits_ms: &'a BTreeMap<StoreName, u64>,
    ) -> impl Iterator<Item = (&'a StoreName, UpToDate, u64)> {
        let aged = self.up_to_date.iter();
        aged.filter_map(|(store, up_to_date)| Some((store, *up_to_date, *limits_ms.get(store)?)))
    }
}

struct MirrorAge<'a> {
    store: &'a StoreName,
    age_ms: u64,
    limit_ms: u64,
    is_awaited: bool,
}

impl MirrorAge<'_> {
    const fn is_stale(&self) -> bool {
        self.age_ms > self.limit_ms
    }

    fn problem(&self) -> String {
        let [age, limit] = [self.age_ms, self.limit_ms].map(|ms| ms as f64 / 1_000.0);
        let store = self.store;
        let age = if self.age_ms < UNKNOWN_AGE_MS_MIN {
            format!("{age:.1} s old")
        } else {
            "unconfirmed since a restart, or over a day old".to_owned()
        };
        let age = format!("the data of the store {store} is {age}, and the limit is {limit} s");
        if self.is_awaited {
            format!("reactions wait: {age}; rules that do not need it fresh keep running")
        } else {
            format!("{age}; the rules keep running on its last state")
        }
    }
}
