//! The stores as sources of rule stores.

use std::collections::BTreeSet;

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_store::port::Input;
use dhlrs_store::{Role, Source, Store, UpToDate};

use crate::stores::Stores;

impl Stores {
    /// Lets rules read each store, also those that are added later.
    pub(crate) fn expect_rules(&mut self) {
        self.has_rules = true;
        self.by_name.values_mut().for_each(Store::show_to_rules);
    }

    /// Records which stores the rules of `reader` read, and notifies all stores, so that they can refuse rules that read each
    /// other in a cycle.
    pub(super) fn note_readers(&mut self, reader: StoreName, stores: BTreeSet<StoreName>) {
        self.reads.insert(reader, stores);
        let mirrors = self.by_name.iter().filter(|(_, store)| store.is_mirror());
        let mirrors = mirrors.map(|(name, _)| name.clone()).collect();
        for store in self.by_name.values_mut() {
            store.know_stores(&self.reads);
            store.know_mirrors(&mirrors);
        }
    }

    /// Names the functions of the process, so that rules can report one that is missing. Call it after the stores were added.
    pub(crate) fn know_functions(&mut self, functions: &BTreeSet<String>) {
        for store in self.by_name.values_mut() {
            store.know_functions(functions);
        }
    }

    /// Notifies all stores when the last one has opened, and thus all rules have named the stores that they read.
    pub(crate) fn note_open_stores(&mut self) {
        if self.awaits_stores && self.by_name.values().all(Store::is_open) {
            self.awaits_stores = false;
            for store in self.by_name.values_mut() {
                store.await_readers(false);
            }
        }
    }

    /// Gives a rule store the content of the stores that its rules read. A store that is not open yet follows when it opens.
    pub(crate) fn rules_read(&mut self, now: Time, reader: StoreName, stores: BTreeSet<StoreName>) {
        // The data directory may contain a rule store that the configuration does not name as one.
        self.expect_rules();
        let open = stores.iter().filter_map(|name| self.by_name.get(name));
        let sources: Vec<_> = open
            .filter_map(|store| Some(Input::Source(Box::new(store.source()?), store.up_to_date())))
            .collect();
        self.note_readers(reader.clone(), stores);
        for source in sources {
            self.input(now, &reader, source);
        }
    }

    /// Passes the new content of a store to the rule stores that read it.
    pub(crate) fn pass_to_readers(
        &mut self,
        now: Time,
        source: &Source,
        up_to_date: Option<UpToDate>,
    ) {
        let readers = self.reads.iter();
        let readers = readers.filter(|(_, reads)| reads.contains(&source.store));
        let readers: Vec<StoreName> = readers.map(|(reader, _)| reader.clone()).collect();
        let catch_up = self.by_name.get(&source.store).map(Store::catch_up);
        for reader in readers {
            if let (Some(store), Some(catch_up)) = (self.by_name.get_mut(&reader), catch_up) {
                store.note_catch_up(&source.store, catch_up);
            }
            self.input(
                now,
                &reader,
                Input::Source(Box::new(source.clone()), up_to_date),
            );
        }
    }

    /// Gives a store the addresses of the mirrors that it is or depends on, for its next answers.
    pub(crate) fn note_mirrors_behind(&mut self, store: &StoreName) {
        let (mut open, mut reached) = (vec![store], BTreeSet::new());
        while let Some(next) = open.pop() {
            if reached.insert(next) {
                open.extend(self.reads.get(next).into_iter().flatten());
            }
        }
        let stores = reached
            .into_iter()
            .filter_map(|name| self.by_name.get(name));
        let mirrors: BTreeSet<String> = stores.flat_map(Store::mirrors).collect();
        if let Some(store) = self.get_mut(store) {
            store.note_mirrors(mirrors);
        }
    }

    /// Notifies all rules whether this member leads a strong store.
    pub(crate) fn note_role(&mut self, now: Time, strong: &StoreName) {
        let role = self.role(strong).cloned().unwrap_or(Role::Follows(None));
        for store in self.by_name.values_mut() {
            store.note_role(strong, role.clone());
        }
        let readers = self.reads.iter().filter(|(_, read)| read.contains(strong));
        for reader in readers.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.input(now, &reader, Input::Tick);
        }
    }
}
