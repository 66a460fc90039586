//! Selects stores by their names. A process can have thousands, of which a caller has a few.

use std::collections::BTreeSet;

use dhlrs_path::StoreName;
use dhlrs_wire::access::{Permit, StorePrefix, StoreSelector};

use crate::stores::Stores;

impl Stores {
    pub(crate) fn with_prefix<'a>(
        &'a self,
        prefix: &'a StorePrefix,
    ) -> impl Iterator<Item = &'a StoreName> {
        let names = self.table.names_from(prefix.start());
        names.take_while(|name| prefix.matches(name.as_str()))
    }

    /// Returns the stores in which the permits give a right, sorted by name.
    pub(crate) fn names_in(&self, permits: &[Permit]) -> Vec<StoreName> {
        if !permits.iter().all(Permit::has_scopes) {
            return self.names();
        }
        let mut names = BTreeSet::new();
        for place in permits.iter().flat_map(|permit| &permit.places) {
            match &place.store {
                StoreSelector::One(name) => names.extend(self.get(name).map(|_| name)),
                StoreSelector::Prefix(prefix) => names.extend(self.with_prefix(prefix)),
            }
        }
        names.into_iter().cloned().collect()
    }

    pub(crate) fn has_template_for(&self, name: &StoreName) -> bool {
        let mut prefixes = self.templates.iter();
        prefixes.any(|prefix| prefix.matches(name.as_str()))
    }

    /// Lists the stores for a message. A template stands for its stores, whose names are those of users.
    pub(crate) fn listing(&self) -> String {
        let own = self.iter().filter(|(name, _)| !self.has_template_for(name));
        let names = own.map(|(name, _)| name.to_string());
        let names = Vec::from_iter(names.chain(self.templates.iter().map(ToString::to_string)));
        if names.is_empty() {
            return "none".to_owned();
        }
        names.join(", ")
    }
}
