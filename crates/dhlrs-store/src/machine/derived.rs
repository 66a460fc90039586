//! The calls that define and remove derived values.

use dhlrs_path::Path;

use crate::config::derived::{DefinitionError, Derived};
use crate::machine::Store;

impl Store {
    /// Defines a derived value; [`Config::derived`](crate::Config::derived) lists the initial derived values. The value
    /// becomes visible once all earlier commit groups are released, with the next input at the earliest, and creates no
    /// revision. If the store is not open, the value appears when the store opens.
    ///
    /// This costs a pass over all definitions, and the computation of the value and of the values that depend on it.
    ///
    /// # Errors
    ///
    /// A value cannot be defined if it would be part of a cycle, if its path is taken, or if a limit is reached. Nothing has
    /// changed then. [`DefinitionErrorKind`](crate::DefinitionErrorKind) tells the cause.
    pub fn define(&mut self, derived: Derived) -> Result<(), DefinitionError> {
        self.serving.deriving(&mut self.state).define(derived)
    }

    /// Removes a derived value with the next input. Returns whether a derived value existed at this path.
    pub fn undefine(&mut self, path: &Path<'_>) -> bool {
        self.serving.deriving(&mut self.state).undefine(path)
    }

    /// Returns the paths of all derived values, in dependency order.
    pub fn derived(&self) -> impl Iterator<Item = &Path<'static>> {
        self.serving.derivations.paths()
    }
}
