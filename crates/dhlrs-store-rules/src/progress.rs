//! How far the rules have read their sources.
//!
//! A source and a rule store have separate logs, so a crash can leave revisions in the source that the rules have not
//! processed. A match may have begun and ended within those revisions. So the rule store logs its [`Progress`], a
//! source keeps the newest revisions of its log, and the rules process the difference after a restart.
//!
//! If a source waited for the rules instead, each write would take two syncs in a row, and rules could block their sources.

use std::sync::Arc;

use dhlrs_bag::Snapshot;
use dhlrs_path::StoreName;
use dhlrs_rules::Rules;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::rules::Progress;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::provenance::{Basis, SourceBasis};
use dhlrs_store_core::serving::readers::CatchUp;
use dhlrs_store_core::serving::whole_states::WholeStates;
use dhlrs_store_core::state::head::Head;

use crate::own_facts;
use crate::rule_store::{RuleContext, RuleStore};

/// A rule step without edits need not be logged. This is the maximum number of revisions per source that may go
/// unlogged.
const UNLOGGED_REVISIONS_MAX: u64 = 32;
/// Maximum time in ms after the last progress record during which steps without edits may go unlogged.
const UNLOGGED_MS_MAX: u64 = 1_000;

pub(crate) fn text_hash(rules: &Rules) -> u64 {
    let hash = blake3::hash(rules.text().as_bytes());
    u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

impl RuleStore {
    pub const fn progress(&self) -> Option<&Progress> {
        self.progress.as_ref()
    }

    pub fn set_progress(&mut self, progress: Progress) {
        self.progress = Some(progress).filter(|own| !own.revisions.is_empty());
    }

    /// Returns the revision of a source that the last step has processed. `None`: there was no such step.
    pub fn processed(&self, source: &StoreName) -> Option<u64> {
        self.sources
            .get(source)
            .map(|seen| seen.revision)
            .filter(|_| self.has_begun())
    }

    /// Logs the progress if the last step went unlogged.
    pub fn log_last_step(&mut self, cx: &mut RuleContext<'_>) {
        let mut logged = self
            .progress
            .iter()
            .flat_map(|progress| &progress.revisions);
        let is_behind = logged.any(|(store, revision)| {
            StoreName::new(store).is_ok_and(|store| self.processed(&store) > Some(*revision))
        });
        if is_behind {
            self.log_progress(cx, true);
        }
    }

    /// Logs the progress. Call it before the edits of a step: if a crash loses those edits, the first step after the
    /// restart finds the same difference.
    pub(crate) fn log_progress(&mut self, cx: &mut RuleContext<'_>, has_edits: bool) {
        // Only reactions reveal whether a short-lived match or a restore was seen. This includes the reactions of rules
        // that read this store.
        let is_needed = cx.state.config.logged
            && self.leading.is_none()
            && (self.absent.is_empty() || self.own.are_written)
            && (self.has_effects || cx.readers.is_read(&cx.state.config.name));
        if !self.has_begun() || !is_needed && self.progress.is_none() {
            return;
        }
        let sources = self.sources.iter().filter(|_| is_needed);
        let revisions = sources.map(|(store, seen)| (store.to_string(), seen.revision));
        let progress = Progress {
            text: self.text_hash,
            wall_ms: u64::try_from(self.sources.time().as_ns()).unwrap_or(0) / 1_000_000,
            revisions: revisions.collect(),
        };
        // A step without edits needs no progress record: after a restart, the step is repeated and again produces no
        // edits.
        let logged = self
            .progress
            .as_ref()
            .filter(|logged| !has_edits && follows(&progress, logged));
        // Rules that read this store need every state. With own facts, a revision that is not logged could count as missed.
        if !self.own.are_written
            && logged.is_some_and(|logged| is_near(&progress, logged))
            && !cx.readers.is_read(&cx.state.config.name)
        {
            return;
        }
        cx.state.log(&Record::RulesRead(progress.clone()));
        if logged.is_some() {
            cx.state.commit_groups.note_dispensable();
        }
        self.set_progress(progress);
    }

    /// Takes a snapshot of the newest tree for readers, unless nothing has changed since the last snapshot. Call it
    /// between steps.
    pub fn note_whole_state(&mut self, head: &Head, states: &mut WholeStates) {
        let Some(reasoner) = &self.reasoner else {
            return;
        };
        let seen = self.sources.iter().map(|(store, seen)| (store, Some(seen)));
        let sources = seen
            .chain(self.absent.iter().map(|store| (store, None)))
            .map(|(store, seen)| SourceBasis {
                store: store.clone(),
                revision: seen.map(|seen| seen.revision),
                up_to_date: seen.and_then(|seen| seen.up_to_date),
            });
        let basis = Basis {
            sources: sources.collect(),
            until: reasoner.next_step(),
            is_logged: false,
            up_to_date: self.ages.oldest(),
            lineage: self.analysis.lineage.clone(),
        };
        let is_new = self
            .last_state
            .as_ref()
            .is_none_or(|last| last.revision != head.revision || last.basis != basis);
        let new = is_new.then(|| {
            self.last_state
                .insert(Arc::new(states.make(head, self.sources.time(), basis)))
                .clone()
        });
        match &mut self.leading {
            Some(leading) => leading.pass_on(new, states),
            None => new.into_iter().for_each(|state| states.push(state)),
        }
    }

    /// Reports each source that cannot resume at the revision where the previous process stopped.
    pub(crate) fn gaps(&self, tree: &Snapshot) -> Concluded {
        // A new rule text replays nothing, but inherits the own facts.
        let inherits = !self.has_begun()
            && self
                .own
                .types
                .iter()
                .any(|name| tree.root().child(name).is_some());
        let progress = self.progress.iter().filter(|_| self.resumes || inherits);
        let mut gaps = Concluded::default();
        for (name, last) in progress.flat_map(|own| &own.revisions) {
            let seen = StoreName::new(name)
                .ok()
                .and_then(|name| self.sources.get(&name));
            // Skip sources that are or depend on mirrors: after a restart, they are too stale to trigger calls anyway.
            // Skip rule stores too, because a gap in a rule store is really a gap in one of its sources.
            let Some(seen) =
                seen.filter(|seen| seen.up_to_date.is_none() && seen.basis().is_none())
            else {
                continue;
            };
            let first = last.saturating_add(1);
            // The revisions that a restored store skips have no changes.
            let end = seen.revision.min(seen.tree.image_counters().revision);
            if end < *last && *last < seen.revision {
                gaps.edits.extend(
                    own_facts::ahead(name, end).filter(|_| self.own.are_written && self.reacts()),
                );
            }
            if seen.revision < *last && self.own.are_written {
                gaps.warnings.push(format!(
                    "{name} has lost its revisions after {}, but the facts that the rules have stored already \
                     reflect them: a counter or a sum may count older values again. To avoid losing revisions in a \
                     power cut, open the source without `sync=`",
                    seen.revision
                ));
            }
            if first <= end {
                gaps.edits.extend(
                    own_facts::missed(name, end).filter(|_| self.own.are_written && self.reacts()),
                );
                gaps.warnings.push(format!(
                    "the rules cannot replay revisions {first} to {end} of {name}: if the node has \
                     crashed, short-lived matches in those revisions may not have triggered a call"
                ));
            }
        }
        gaps
    }

    /// Records which revisions of a source are old history from a catch-up. Call it before the revisions are handed
    /// over.
    pub fn note_catch_up(&mut self, store: &StoreName, catch_up: CatchUp) {
        if catch_up.revision > 0 {
            self.history.insert(store.clone(), catch_up);
        }
    }

    /// Whether the rules have seen the end of all old history.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.history.iter().all(|(store, history)| {
            let seen = self.sources.get(store).map(|seen| seen.revision);
            !history.goes_on
                && (seen > Some(history.revision) || seen == self.sources.newest_revision(store))
        })
    }

    /// Whether matches wait for a source to catch up.
    pub const fn is_catching_up(&self) -> bool {
        self.has_history
    }
}

/// Whether a replay from `logged` reaches `next`. A power cut or a restore can roll a source back.
fn follows(next: &Progress, logged: &Progress) -> bool {
    let mut sources = next.revisions.iter().zip(&logged.revisions);
    next.text == logged.text
        && next.revisions.len() == logged.revisions.len()
        && sources.all(|((store, new), (logged_store, old))| store == logged_store && new >= old)
}

/// Whether the two positions differ by only a few revisions of a single source. A replay could interleave two sources
/// differently.
fn is_near(next: &Progress, logged: &Progress) -> bool {
    let sources = next.revisions.iter().zip(&logged.revisions);
    let mut advances = sources
        .map(|((_, new), (_, old))| new.abs_diff(*old))
        .filter(|count| *count > 0);
    next.wall_ms.abs_diff(logged.wall_ms) <= UNLOGGED_MS_MAX
        && advances
            .next()
            .is_some_and(|count| count <= UNLOGGED_REVISIONS_MAX)
        && advances.next().is_none()
}
