//! The store as a source for the rules of other stores, and the information that its own rules receive about the process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_path::StoreName;
use dhlrs_rules::FunctionOptions;
use dhlrs_wire::Extra;

use crate::kinds::Kind;
use crate::kinds::replicated::replica::Replica;
use crate::kinds::ruled::Ruled;
use crate::kinds::ruled::workers::Workers;
use crate::machine::Store;
use crate::planted::MirrorFault;

use crate::port::strong::Role;
use crate::port::{Output, Outputs, Revised, Source};
use crate::serving::readers::{CatchUp, StoreCatalog};

impl Store {
    /// Lets the rules of other stores read this store. Call it before the log is read.
    pub fn show_to_rules(&mut self) {
        self.serving.readers.may_be_read = true;
    }

    /// Registers the stores of the process, each with the stores that its rules read. If any rules read this store, the
    /// store sends its tree through [`Output::Shown`].
    pub fn know_stores(&mut self, stores: &BTreeMap<StoreName, BTreeSet<StoreName>>) {
        self.use_catalog(Arc::new(StoreCatalog::new(stores.clone(), BTreeSet::new())));
    }

    /// Like [`know_stores`](Self::know_stores), without a copy. Rules that write to a mirror of the catalog are refused.
    pub fn use_catalog(&mut self, catalog: Arc<StoreCatalog>) {
        self.serving.readers.catalog = catalog;
        self.note_process();
    }

    /// Hands the published tree to the rules of other stores, if any read this store.
    pub(super) fn show(&self, revised: Vec<Revised>, out: &mut Outputs) {
        if self.serving.readers.is_read(&self.state.config.name)
            && let Some(mut source) = self.source()
        {
            source.revised.extend(revised);
            out.push(Output::Shown(Box::new(source)));
        }
    }

    /// Returns the published tree, for the rules of other stores. `None`: the store is not open, its own rules have not
    /// run yet, or it is a mirror without a complete copy.
    #[must_use]
    pub fn source(&self) -> Option<Source> {
        let is_ready = self.is_complete()
            || self.kind.mirror().is_some() && MirrorFault::IncompleteIsEmpty.is_planted();
        let (published, states) = (&self.state.published, &self.serving.readers.states);
        (self.state.is_open() && is_ready).then(|| Source {
            up_to_date: published.standing.up_to_date,
            states: self
                .kind
                .rules()
                .map(|_| states.published(published.revision).cloned().collect()),
            is_replicated: matches!(self.kind, Kind::Replicated(_) | Kind::Strong(_))
                || self.kind.rules().is_some_and(Ruled::reads_replicas),
            revised: self.serving.readers.backlog.to_vec(),
            ..self.state.published_source()
        })
    }

    /// Whether the rules of this store have processed a source up to this revision, and no other rules read their results.
    #[must_use]
    pub fn has_processed(&self, source: &StoreName, revision: u64) -> bool {
        let processed = self.kind.rules().and_then(|rules| rules.processed(source));
        self.is_open()
            && processed == Some(revision)
            && !self.serving.readers.is_read(&self.state.config.name)
    }

    /// Logs how far the rules have read, before a source drops the means to replay those revisions.
    pub fn log_rules_progress(&mut self) {
        if self.is_open() {
            self.with_kind(|kind, cx| kind.log_rules_progress(cx));
        }
    }

    /// Notifies the rules that the other stores of the process have changed.
    fn note_process(&mut self) {
        if let Kind::Ruled(ruled) = &mut self.kind {
            ruled.note_process(&self.serving.readers);
        }
    }

    /// Whether the published tree is complete. If not, a bag node that is missing from the tree may still exist.
    pub(super) fn is_complete(&self) -> bool {
        match &self.kind {
            Kind::Owned | Kind::Replicated(_) => true,
            Kind::Strong(_) => self.has_incarnation(),
            Kind::Ruled(own) => own.has_begun() && self.state.published.standing.is_complete,
            Kind::Mirror(_) => self.state.published.standing.is_complete,
        }
    }

    /// Whether the store is a mirror, or is to become one.
    #[must_use]
    pub fn is_mirror(&self) -> bool {
        self.kind.mirror().is_some() || self.setup.mirroring.is_some()
    }

    /// Records the role of the process in a strong store. Rules act on the role at the next input.
    pub fn note_role(&mut self, store: &StoreName, role: Role) {
        self.setup.roles.insert(store.clone(), role);
    }

    /// Returns the precondition for a write of this store's rules, if they react as the leader of a strong store.
    #[must_use]
    pub fn rules_fence(&self) -> Option<Extra> {
        self.kind.rules()?.fence()
    }

    pub(super) fn show_released(&mut self, mut revised: Vec<Revised>, out: &mut Outputs) {
        self.serving.readers.catch_up.goes_on = self.lacks_history();
        let keeps = self.keeps_backlog();
        if keeps {
            let backlog = &mut self.serving.readers.backlog;
            revised.drain(..).for_each(|own| backlog.push(own));
        }
        self.show(revised, out);
        self.serving
            .readers
            .states
            .note_shown(self.state.published.revision, keeps);
        if !keeps {
            self.serving.readers.backlog = Default::default();
        }
    }

    /// Whether some rules may not have received the backlog yet.
    fn keeps_backlog(&self) -> bool {
        self.serving.readers.awaits_readers || self.kind.rules().is_some() && !self.is_complete()
    }

    /// Sets whether other stores of the process are still opening. Until they are open, this store keeps the revisions
    /// that their rules may have missed.
    pub fn await_readers(&mut self, awaits: bool) {
        self.serving.readers.awaits_readers = awaits;
        self.note_process();
        if !self.serving.readers.is_read(&self.state.config.name) {
            self.serving.readers.backlog = Default::default();
        }
    }

    /// Notifies the rules of other stores when a step, or the end of a catch-up, has produced no revision.
    pub(super) fn show_without_revision(&mut self, out: &mut Outputs) {
        let readers = &self.serving.readers;
        if readers.catch_up.goes_on && !self.lacks_history()
            || readers.states.has_unshown(self.state.published.revision)
        {
            self.show_released(Vec::new(), out);
        }
    }

    /// Whether the published tree lacks history that a neighbour is delivering.
    fn lacks_history(&self) -> bool {
        let (replica, rules) = (self.kind.replica(), self.kind.rules());
        // The catch-up ends only when the first revision after the old history is published, because that revision may
        // end matches that began in the old history.
        let is_unpublished = self.state.published.revision
            <= self.serving.readers.catch_up.revision
            && self.state.published.revision < self.state.head.revision;
        self.serving.readers.catch_up.revision > 0
            && (is_unpublished
                || replica.is_some_and(Replica::is_catching_up)
                || rules.is_some_and(Ruled::is_catching_up))
    }

    /// Returns the revisions of this store that are old history from a catch-up.
    #[must_use]
    pub const fn catch_up(&self) -> CatchUp {
        self.serving.readers.catch_up
    }

    /// Tells the rules of this store the [`catch_up`](Self::catch_up) of a source. Call it before each [`Source`].
    pub fn note_catch_up(&mut self, source: &StoreName, catch_up: CatchUp) {
        if let Kind::Ruled(own) = &mut self.kind {
            own.note_catch_up(source, catch_up);
        }
    }

    /// Slows each rule to this many reactions a minute, instead of halting it. Call it before the first input.
    pub const fn set_pace(&mut self, pace: Option<std::num::NonZeroU64>) {
        self.setup.pace = pace;
    }

    /// Registers the functions of the process with their options.
    pub fn know_functions(&mut self, functions: &BTreeMap<String, FunctionOptions>) {
        self.setup.functions = Some(functions.clone());
    }

    /// Whether this process executes the reactions of the store's rules. `None`: the store has no rules.
    #[must_use]
    pub fn takes_workers(&self) -> Option<bool> {
        self.kind.rules().map(Ruled::reacts)
    }

    /// Records the workers of a function that the process does not define. The rules act on it at the next input.
    pub fn set_workers(&mut self, function: &str, workers: Workers) {
        self.setup.workers.insert(function.to_owned(), workers);
        self.setup.workers.retain(|_, workers| workers.count > 0);
        if let Kind::Ruled(ruled) = &mut self.kind {
            ruled.note_workers(&self.setup);
        }
    }
}
