//! Rule stores: the content of other stores that they read, and the reactions of their rules.

use std::collections::BTreeSet;

use dhlrs_clock::Time;
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_store::{ExtendedInput, Input as StoreInput, Reacting, Source, Store, UpToDate};
use dhlrs_wire::{Refusal, RefusalKind, Request};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::port::{Output, Write};
use crate::requests::pending::Origin;

/// Timeout in ms for the answer to a rule's write.
pub(crate) const WRITE_TIMEOUT_MS: u64 = 30_000;

impl Engine {
    /// Records which stores the rules of `reader` read, and tells all stores, so that they can refuse rules that read each
    /// other in a circle.
    pub(crate) fn note_readers(&mut self, reader: StoreName, stores: BTreeSet<StoreName>) {
        self.reads.insert(reader, stores);
        let mirrors = self.stores.iter().filter(|(_, store)| store.is_mirror());
        let mirrors = mirrors.map(|(name, _)| name.clone()).collect();
        for store in self.stores.values_mut() {
            store.know_stores(&self.reads);
            store.know_mirrors(&mirrors);
        }
    }

    /// Names the functions of the process, so that rules can report one that is missing. Call it after the stores were added.
    #[doc(hidden)]
    pub fn know_functions(&mut self, functions: &BTreeSet<String>) {
        for store in self.stores.values_mut() {
            store.know_functions(functions);
        }
    }

    /// Tells all stores when the last one has opened, and thus all rules have named the stores that they read.
    pub(crate) fn note_open_stores(&mut self) {
        if self.awaits_stores && self.stores.values().all(Store::is_open) {
            self.awaits_stores = false;
            for store in self.stores.values_mut() {
                store.await_readers(false);
            }
        }
    }

    /// Gives a rule store the content of the stores that its rules read. A store that is not open yet follows when it opens.
    pub(crate) fn rules_read(&mut self, now: Time, reader: StoreName, stores: BTreeSet<StoreName>) {
        // The data directory may contain a rule store that the configuration does not name as one.
        self.has_rules = true;
        self.stores.values_mut().for_each(Store::show_to_rules);
        let open = stores.iter().filter_map(|name| self.stores.get(name));
        let sources: Vec<_> = open
            .filter_map(|store| Some(source_input(store.source()?, store.up_to_date())))
            .collect();
        self.note_readers(reader.clone(), stores);
        for source in sources {
            self.store_input(now, &reader, source);
        }
    }

    /// Passes the new content of a store to the rule stores that read it.
    pub(crate) fn shown(&mut self, now: Time, source: &Source, up_to_date: Option<UpToDate>) {
        let readers = self.reads.iter();
        let readers = readers.filter(|(_, reads)| reads.contains(&source.store));
        let readers: Vec<StoreName> = readers.map(|(reader, _)| reader.clone()).collect();
        let catch_up = self.stores.get(&source.store).map(Store::catch_up);
        for reader in readers {
            if let (Some(store), Some(catch_up)) = (self.stores.get_mut(&reader), catch_up) {
                store.note_catch_up(&source.store, catch_up);
            }
            self.store_input(now, &reader, source_input(source.clone(), up_to_date));
        }
    }

    pub(crate) fn react(
        &mut self,
        now: Time,
        store: StoreName,
        reacting: Reacting,
        out: &mut Outputs,
    ) {
        let (errand, target, write, cause, read) = match reacting {
            Reacting::Call {
                errand,
                function,
                key,
                arguments,
            } => {
                return out.push(Output::Call {
                    store,
                    errand,
                    function,
                    key,
                    arguments,
                });
            }
            Reacting::Write {
                errand,
                store: target,
                edits,
                revision,
                reads,
                reason,
                cause,
            } => {
                let source = self.stores.get(&target);
                if source.is_some_and(|source| source.has_changed(revision, &reads)) {
                    let message = "what the rule has read has changed";
                    let result = Err(Refusal::new(RefusalKind::PreconditionFailed, message));
                    return self.store_input(
                        now,
                        &store,
                        StoreInput::ErrandDone { errand, result },
                    );
                }
                let write = Write {
                    edits,
                    atomic: true,
                    incarnation: None,
                    reason: Some(reason),
                    emitted: Vec::new(),
                };
                (errand, target, write, cause, (reads, revision))
            }
        };
        let intent = write.into_intent(self.stamp(now), cause);
        if self.is_strong(&target) {
            let write = self.guarded(&store, &target, intent, read);
            return self.write_for_rules(now, (store, errand), target, write, out);
        }
        let target = StoreAddress::new(self.node().clone(), target);
        let origin = Origin::Reaction { store, errand };
        let request = Request::Write(Box::new(intent));
        let ask = self.ask(origin, &target, request, WRITE_TIMEOUT_MS);
        self.start(now, ask, out);
    }

    /// The addresses of the mirrors that a store is or depends on.
    pub(crate) fn mirrors_behind(&self, store: &StoreName) -> BTreeSet<String> {
        let (mut open, mut reached) = (vec![store], BTreeSet::new());
        while let Some(next) = open.pop() {
            if reached.insert(next) {
                open.extend(self.reads.get(next).into_iter().flatten());
            }
        }
        let stores = reached.into_iter().filter_map(|name| self.stores.get(name));
        stores.flat_map(Store::mirrors).collect()
    }
}

fn source_input(source: Source, up_to_date: Option<UpToDate>) -> ExtendedInput {
    match up_to_date {
        Some(up_to_date) => ExtendedInput::AgedSource(Box::new(source), up_to_date),
        None => StoreInput::Source(source).into(),
    }
}
