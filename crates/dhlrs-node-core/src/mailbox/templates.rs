//! The templates of a running node.

use std::sync::{Mutex, MutexGuard, PoisonError};

use dhlrs_path::StoreName;

use crate::config::template::Template;
use crate::disk::ledger::Ledger;

#[derive(Debug, Default)]
pub(crate) struct Templates {
    /// The templates of this start.
    pub(crate) given: Vec<Template>,
    ledger: Mutex<Ledger>,
}

impl Templates {
    pub(crate) const fn new(given: Vec<Template>, ledger: Ledger) -> Self {
        Self {
            given,
            ledger: Mutex::new(ledger),
        }
    }

    /// Returns the template of this start to which a name belongs, whether or not the store exists.
    pub(crate) fn of(&self, name: &StoreName) -> Option<&Template> {
        let template = self
            .given
            .iter()
            .find(|own| own.prefix.matches(name.as_str()))?;
        self.ledger().prefix_of(name).map(|_| template)
    }

    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
