//! The stores as sources of rule stores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_expr::FunctionOptions;
use dhlrs_path::StoreName;
use dhlrs_store::Input;
use dhlrs_store::{Role, Source, Store, StoreCatalog, stores_behind};

use crate::stores::Stores;

impl Stores {
    /// Lets rules read each store, including stores that are added later.
    pub(crate) fn expect_rules(&mut self) {
        if !std::mem::replace(&mut self.has_rules, true) {
            self.iter_mut().for_each(Store::show_to_rules);
        }
    }

    /// Tells all stores which stores exist and which read each other, so that they can refuse rules that form a cycle.
    pub(super) fn share_catalog(&mut self) {
        self.is_catalog_stale = false;
        let readers = self.reads.iter().filter(|(_, reads)| !reads.is_empty());
        self.follows = readers
            .map(|(name, reads)| (name.clone(), stores_behind(reads, &self.reads)))
            .collect();
        let named = |is: fn(&Store) -> bool| {
            let stores = self.iter().filter(|(_, store)| is(store));
            stores.map(|(name, _)| name.clone()).collect()
        };
        let mut catalog = StoreCatalog::new(self.reads.clone(), named(Store::is_mirror));
        catalog.replicas = named(Store::is_replica);
        catalog.strong = named(|store| store.role().is_some());
        let catalog = Arc::new(catalog);
        for store in self.iter_mut() {
            store.use_catalog(catalog.clone());
        }
    }

    /// Registers the functions of the process with their options. Call it after the stores were added.
    #[cfg(feature = "rules")]
    pub(crate) fn know_functions(&mut self, functions: &BTreeMap<String, FunctionOptions>) {
        for store in self.iter_mut() {
            store.know_functions(functions);
        }
    }

    /// Notifies all stores when the last store has opened, and thus all rules have declared the stores that they read.
    pub(crate) fn note_open_stores(&mut self) {
        while let Some(name) = self.awaited.get(self.opened) {
            if self.get(name).is_some_and(|store| !store.is_open()) {
                return;
            }
            self.opened += 1;
        }
        self.opened = 0;
        for name in std::mem::take(&mut self.awaited) {
            // Only its log shows the kind of a store that the configuration does not name.
            self.is_catalog_stale |= self.has_rules;
            if let Some(store) = self.get_mut(&name) {
                store.await_readers(false);
            }
        }
    }

    /// Gives a rule store the content of the stores that its rules read. If a store is not open yet, its content is
    /// sent when that store opens.
    pub(crate) fn rules_read(&mut self, now: Time, reader: StoreName, stores: BTreeSet<StoreName>) {
        // The data directory may contain a rule store that the configuration does not declare as a rule store.
        self.expect_rules();
        let followed = std::mem::take(&mut self.follows);
        self.reads.insert(reader.clone(), stores);
        self.share_catalog();
        let open = self.followed_by(&reader).map(|(_, store)| store);
        let mut sources: Vec<_> = open.filter_map(Store::source).collect();
        // Only a common source aligns two rule stores, so it must arrive first. A rule store follows more stores than
        // any of its sources.
        sources.sort_by_key(|source| self.follows.get(&source.store).map_or(0, BTreeSet::len));
        // The readers of this rule store also track this store's sources. They must not skip the revisions that are
        // still queued.
        let mut receivers = self.followers(&reader);
        receivers.push(reader.clone());
        for receiver in receivers {
            let known = followed.get(&receiver).filter(|_| receiver != reader);
            for source in &sources {
                if known.is_none_or(|known| !known.contains(&source.store)) {
                    self.input(now, &receiver, Input::Source(Box::new(source.clone())));
                }
            }
        }
    }

    /// Calls [`Store::prepare_stop`] for each store. Returns whether any store waits.
    pub(crate) fn prepare_stop(&mut self) -> bool {
        let mut waits = false;
        for name in self.names() {
            let followers = self.followers(&name);
            let revision = self.get(&name).map_or(0, |store| store.revision().number);
            let mut readers = followers.iter().filter_map(|reader| self.get(reader));
            let is_processed = self.awaited.is_empty();
            #[cfg(feature = "rules")]
            let is_processed =
                is_processed && readers.all(|reader| reader.has_processed(&name, revision));
            if self
                .get_mut(&name)
                .is_some_and(|store| store.prepare_stop(is_processed))
            {
                waits = true;
                #[cfg(feature = "rules")]
                for reader in &followers {
                    self.get_mut(reader)
                        .into_iter()
                        .for_each(Store::log_rules_progress);
                }
            }
        }
        waits
    }

    /// Returns the rule stores that read a store, directly or through other rule stores.
    pub(crate) fn followers(&self, store: &StoreName) -> Vec<StoreName> {
        let followers = self
            .follows
            .iter()
            .filter(|(_, follows)| follows.contains(store));
        followers.map(|(name, _)| name.clone()).collect()
    }

    fn followed_by(&self, reader: &StoreName) -> impl Iterator<Item = (&StoreName, &Store)> {
        let names = self.follows.get(reader).into_iter().flatten();
        names.filter_map(|name| Some((name, self.get(name)?)))
    }

    /// Passes the new content of a store to the rule stores that read it.
    pub(crate) fn pass_to_readers(&mut self, now: Time, source: &Source) {
        let catch_up = self.get(&source.store).map(Store::catch_up);
        for reader in self.followers(&source.store) {
            #[cfg(feature = "rules")]
            if let (Some(store), Some(catch_up)) = (self.get_mut(&reader), catch_up) {
                store.note_catch_up(&source.store, catch_up);
            }
            self.input(now, &reader, Input::Source(Box::new(source.clone())));
        }
    }

    /// Gives a rule store the state of the stores that it depends on, for its next answers to mirrors.
    pub(crate) fn note_upstream(&mut self, now: Time, reader: &StoreName) {
        let upstream = self
            .followed_by(reader)
            .map(|(name, store)| (name.clone(), store.as_upstream(now)))
            .collect();
        if let Some(store) = self.get_mut(reader) {
            store.note_upstream(upstream);
        }
    }

    /// Notifies all rules whether this member leads a strong store.
    pub(crate) fn note_role(&mut self, now: Time, strong: &StoreName) {
        let role = self.role(strong).cloned().unwrap_or(Role::Follows(None));
        #[cfg(feature = "rules")]
        for store in self.iter_mut() {
            store.note_role(strong, role.clone());
        }
        let readers = self.reads.iter().filter(|(_, read)| read.contains(strong));
        for reader in readers.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.input(now, &reader, Input::Tick);
        }
    }
}
