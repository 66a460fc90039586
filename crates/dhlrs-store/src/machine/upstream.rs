//! The upstream stores that an answer to a mirror depends on: their age, their mirrors, and whether they are current.
//!
//! For a rule store, only the stores from which the mirrored path is derived are considered. Two engines can therefore
//! mirror each other's types.

use std::collections::BTreeSet;

use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_store_core::durable::freshness::UpToDate;
use dhlrs_store_core::port::provenance::{Basis, Currency, SourceBasis, Upstream};
use dhlrs_store_core::serving::questions::Question;
use dhlrs_store_core::state::State;
use dhlrs_wire::MIRRORS_MAX;

use crate::kinds::Kind;
use crate::serving::Serving;

/// Reads the facts about the stores from which a store's tree is derived.
pub(crate) struct Upstreams<'a> {
    state: &'a State,
    serving: &'a Serving,
    kind: &'a Kind,
}

impl<'a> Upstreams<'a> {
    pub(crate) const fn new(state: &'a State, serving: &'a Serving, kind: &'a Kind) -> Self {
        Self {
            state,
            serving,
            kind,
        }
    }

    pub(crate) fn as_upstream(&self, now: Time) -> Upstream {
        let mut upstream = Upstream::default();
        match self.kind {
            Kind::Mirror(_) => upstream.mirrors = self.mirrors_behind(&Path::ROOT),
            #[cfg(feature = "replicated")]
            Kind::Replicated(replicated) => {
                upstream.currency = replicated.currency(self.state, now)
            }
            Kind::Strong(strong) => upstream.currency = strong.currency(),
            _ => {}
        }
        upstream
    }

    /// Returns the addresses of the mirrors that contain a path, or from which the path is derived.
    pub(crate) fn mirrors_behind(&self, path: &Path<'_>) -> Vec<String> {
        if let Some(mirror) = self.kind.mirror() {
            let behind = mirror.upstream.iter().take(MIRRORS_MAX - 1).cloned();
            return behind.chain([self.state.address.to_string()]).collect();
        }
        let stores = self
            .sources_of(path)
            .filter_map(|source| self.serving.questions.upstream.get(&source.store));
        let mirrors: BTreeSet<&String> = stores.flat_map(|store| &store.mirrors).collect();
        mirrors.into_iter().take(MIRRORS_MAX).cloned().collect()
    }

    /// Returns the time at which a path was last known to be up to date. `None`: the path depends on no mirror.
    pub(crate) fn up_to_date_at(&self, path: &Path<'_>) -> Option<UpToDate> {
        match self.kind {
            #[cfg(feature = "rules")]
            Kind::RuleStore(_) => self
                .sources_of(path)
                .filter_map(|source| source.up_to_date)
                .min(),
            _ => self.state.published.standing.up_to_date,
        }
    }

    /// Returns why a polled path may lack bag nodes, as a phrase to append to the store's address. `None`: the path is
    /// current.
    pub(crate) fn why_not_current(&self, now: Time, question: &Question) -> Option<String> {
        let has_other_copy = question.since.is_some_and(|since| {
            !self
                .state
                .revision()
                .incarnation
                .continues(since.incarnation)
        });
        let doubt = |currency, revision| {
            match currency {
            Currency::Current => None,
            Currency::FilledAt(filled) if filled <= revision => None,
            Currency::FilledAt(_) | Currency::Refilling => Some("is still fetching its data from another replica"),
            Currency::Unproven => has_other_copy.then_some(
                "is new to the mirror, and has not caught up with another replica: connect it to another replica. \
                 If no other replica exists, use `dhlrs mirror STORE --accept`",
            ),
            Currency::CutOff => Some("has no quorum at this member"),
        }
        };
        match self.kind {
            // A strong store has confirmed the poll with its leader.
            Kind::Owned | Kind::Mirror(_) | Kind::Strong(_) => None,
            #[cfg(feature = "replicated")]
            Kind::Replicated(replicated) => doubt(
                replicated.currency(self.state, now),
                self.state.published.revision,
            )
            .map(str::to_owned),
            #[cfg(feature = "rules")]
            Kind::RuleStore(_) => {
                let Some(basis) = self.published_basis() else {
                    return Some("has rules that have not started yet".to_owned());
                };
                if basis.lineage.at(&question.path)?.is_frozen {
                    return Some("depends on a rule that is stopped".to_owned());
                }
                self.sources_of(&question.path).find_map(
                    |SourceBasis {
                         store, revision, ..
                     }| {
                        let Some(revision) = revision else {
                            return Some(format!(
                                "has rules that have not started yet: they wait for the mirror {store}"
                            ));
                        };
                        let why = doubt(
                            self.serving.questions.upstream.get(store)?.currency,
                            *revision,
                        )?;
                        Some(format!("depends on {store}, which {why}"))
                    },
                )
            }
        }
    }

    /// Whether a path has all its data from replicas that have received the whole history of a peer.
    pub(crate) fn is_refilled(&self, now: Time, path: &Path<'_>) -> bool {
        let is_filled = |store: &Upstream| matches!(store.currency, Currency::FilledAt(_));
        let upstream = &self.serving.questions.upstream;
        let mut sources = self.sources_of(path).peekable();
        if sources.peek().is_none() {
            return is_filled(&self.as_upstream(now));
        }
        sources.all(|source| upstream.get(&source.store).is_some_and(is_filled))
    }

    /// Returns the sources from which a path of a rule store is derived.
    fn sources_of(&self, path: &Path<'_>) -> impl Iterator<Item = &SourceBasis> {
        let found = self
            .published_basis()
            .and_then(|basis| Some((basis, basis.lineage.at(path)?)));
        found.into_iter().flat_map(|(basis, dependencies)| {
            dependencies
                .stores
                .iter()
                .filter_map(|store| basis.source(store))
        })
    }

    fn published_basis(&self) -> Option<&Basis> {
        let mut states = self
            .serving
            .readers
            .states
            .published(self.state.published.revision);
        states.next_back().map(|state| &state.basis)
    }
}
