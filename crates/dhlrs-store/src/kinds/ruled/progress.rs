//! How far the rules have read their sources.
//!
//! A source and a rule store have a log each, so a crash can leave revisions in the source that the rules have not
//! processed. A match may have begun and ended in them. So the rule store logs its [`Progress`], a source keeps the newest
//! revisions of its log ([`Backlog`]), and the rules process the difference after a restart.

use std::collections::BTreeMap;

use dhlrs_bag::Timestamp;
use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_rules::Rules;

use crate::durable::record::Record;
use crate::durable::rules::Progress;
use crate::kinds::ruled::facts::Seen;
use crate::kinds::ruled::{Happened, RuleContext, Ruled};
use crate::port::Revised;
use crate::serving::readers::{Backlog, CatchUp};

pub(super) fn text_hash(rules: &Rules) -> u64 {
    let hash = blake3::hash(rules.text().as_bytes());
    u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

impl Ruled {
    pub(crate) const fn progress(&self) -> Option<&Progress> {
        self.progress.as_ref()
    }

    pub(crate) fn set_progress(&mut self, progress: Progress) {
        self.progress = Some(progress).filter(|own| !own.revisions.is_empty());
    }

    /// Logs the progress. Call it before the edits of a step: if a crash cuts them off, the first step after the restart
    /// finds the same difference.
    pub(super) fn log_progress(&mut self, cx: &mut RuleContext<'_>, now: Time) {
        // Only calls tell whether a short match was seen. They may be those of rules that read this store.
        let is_needed = cx.state.config.logged
            && self.leading.is_none()
            && (self.has_calls || cx.readers.is_read(&cx.state.config.name));
        if !self.has_begun() || !is_needed && self.progress.is_none() {
            return;
        }
        let sources = self.sources.iter().filter(|_| is_needed);
        let revisions =
            sources.filter_map(|(store, seen)| Some((store.to_string(), seen.as_ref()?.revision)));
        let progress = Progress {
            text: self.text_hash,
            wall_ms: now.wall_ms,
            revisions: revisions.collect(),
        };
        cx.state.log(&Record::RulesRead(progress.clone()));
        self.set_progress(progress);
    }

    /// Keeps a revision that arrives before the rules have begun, if the last process has not processed it.
    pub(super) fn keep_if_missed(&mut self, store: &StoreName, revised: &Revised) {
        let mut known = self.progress.iter().flat_map(|own| &own.revisions);
        let revision = revised.changes.meta.revision;
        if known.any(|(name, last)| name == store.as_str() && *last < revision) {
            let missed = self.missed.entry(store.clone()).or_default();
            missed.push(revised.clone());
        }
    }

    /// Sets the sources back to where the last process has left them, and queues the revisions that it has missed. Returns
    /// the time for the first step.
    pub(super) fn rewind(&mut self, now: Time) -> Timestamp {
        let missed = std::mem::take(&mut self.missed).into_iter();
        // Another text has other facts, for which these revisions are old history.
        let progress = self.progress.as_ref();
        let Some(progress) = progress.filter(|own| own.text == self.text_hash) else {
            return Timestamp::from_ms(now.wall_ms);
        };
        // Tests with `now` see the time of each write, so that the downtime itself causes no match among them.
        let earliest_ms = progress.wall_ms.saturating_add(1);
        let time_of = |revised: &Revised| {
            let stamp = revised.changes.meta.stamp;
            let wall_ms = stamp.map_or(now.wall_ms, |(wall_ms, _)| wall_ms);
            Timestamp::from_ms(wall_ms.max(earliest_ms).min(now.wall_ms))
        };
        let (mut queued, mut newest) = (Vec::new(), BTreeMap::new());
        for (store, Backlog { revisions, .. }) in missed {
            let (Some(Some(seen)), Some(first)) = (self.sources.get_mut(&store), revisions.front())
            else {
                continue;
            };
            let before = Seen {
                tree: first.before.clone(),
                revision: first.changes.meta.revision.saturating_sub(1),
                is_replicated: seen.is_replicated,
            };
            newest.insert(store.clone(), std::mem::replace(seen, before));
            let mut time = Timestamp::MIN;
            for revised in revisions {
                time = time.max(time_of(&revised));
                queued.push((time, store.clone(), revised));
            }
        }
        queued.sort_by_key(|(time, ..)| *time);
        let first = queued.first().map(|(time, ..)| *time);
        for (time, store, revised) in queued {
            self.hear(Happened::Missed(store, revised, time));
        }
        for (store, seen) in newest {
            self.hear(Happened::Seen(store, seen));
        }
        first.unwrap_or(Timestamp::from_ms(now.wall_ms))
    }

    /// A warning for each source that [`rewind`](Self::rewind) could not set back far enough.
    pub(super) fn gaps(&self) -> Vec<String> {
        let progress = self.progress.iter();
        let progress = progress.filter(|own| !self.has_begun() && own.text == self.text_hash);
        let gap = |(name, last): &(String, u64)| {
            // After a start, a source with an age is too old for calls anyway.
            let store = StoreName::new(name)
                .ok()
                .filter(|store| !self.ages.has_age(store))?;
            let seen = self.sources.get(&store)?.as_ref()?;
            let (first, end) = (last.saturating_add(1), seen.revision);
            (first <= end).then(|| {
                format!(
                    "the rules cannot replay revisions {first} to {end} of {name}: \
                     if the node has crashed, short matches in them may have got no call"
                )
            })
        };
        let revisions = progress.flat_map(|own| &own.revisions);
        revisions.filter_map(gap).collect()
    }

    /// Notes how far a source is old history. Call it before the revisions are handed over.
    pub(crate) fn note_catch_up(&mut self, store: &StoreName, catch_up: CatchUp) {
        if catch_up.revision > 0 {
            self.history.insert(store.clone(), catch_up);
        }
    }

    /// Whether matches wait for a source to catch up.
    pub(crate) const fn is_catching_up(&self) -> bool {
        self.has_history
    }
}
