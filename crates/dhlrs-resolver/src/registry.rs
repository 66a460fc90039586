//! The resolvers that this process can run, keyed by name.

use std::collections::BTreeMap;

use crate::error::{ConfigError, ConfigErrorKind, ResolveError, ResolveErrorKind};
use crate::options::ResolverOptions;

/// The maximum length of a resolver name in bytes. A name must not be empty.
pub const RESOLVER_NAME_BYTES_MAX: usize = 255;
/// The maximum number of resolvers of one registry.
pub const RESOLVERS_MAX: usize = 1024;

/// The names and options of the resolvers of this process. The resolvers' code is held by the caller.
///
/// Bag nodes and bindings refer to a resolver by name. Only resolvers in this registry can run.
#[derive(Clone, Debug, Default)]
pub struct Registry {
    // Invariant: every name and every option is within its limits.
    resolvers: BTreeMap<String, ResolverOptions>,
}

impl Registry {
    /// An empty registry.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a resolver.
    ///
    /// # Errors
    ///
    /// Fails if the name is invalid or already registered, if an option is outside its limits, or if [`RESOLVERS_MAX`]
    /// has been reached.
    pub fn register(&mut self, name: &str, options: ResolverOptions) -> Result<(), ConfigError> {
        check_name(name)?;
        options.check()?;
        if self.resolvers.contains_key(name) {
            return Err(ConfigError::new(ConfigErrorKind::Exists, name, 0, 0));
        }
        if self.resolvers.len() >= RESOLVERS_MAX {
            let count = self.resolvers.len() as u64 + 1;
            return Err(ConfigError::new(
                ConfigErrorKind::TooMany,
                "resolvers",
                count,
                RESOLVERS_MAX as u64,
            ));
        }
        self.resolvers.insert(name.to_owned(), options);
        Ok(())
    }

    /// Returns the options of a resolver.
    ///
    /// # Errors
    ///
    /// [`NotRegistered`](ResolveErrorKind::NotRegistered). The message lists the registered
    /// resolvers.
    pub fn options(&self, name: &str) -> Result<&ResolverOptions, ResolveError> {
        self.resolvers
            .get(name)
            .ok_or_else(|| self.not_registered(name))
    }

    /// The registered names, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.resolvers.keys().map(String::as_str)
    }

    fn not_registered(&self, name: &str) -> ResolveError {
        // Messages have a size limit, so listing more names could cut off the requested name.
        const NAMES_SHOWN_MAX: usize = 16;
        let mut message = format!("resolver {name:?} is not registered here");
        for (at, known) in self.names().take(NAMES_SHOWN_MAX).enumerate() {
            message.push_str(if at == 0 {
                "; registered resolvers: "
            } else {
                ", "
            });
            message.push_str(known);
        }
        match self.resolvers.len() {
            0 => message.push_str("; no resolver is registered"),
            all if all > NAMES_SHOWN_MAX => message.push_str(", …"),
            _ => {}
        }
        ResolveError::new(ResolveErrorKind::NotRegistered, &message)
    }
}

pub(crate) fn check_name(name: &str) -> Result<(), ConfigError> {
    let sized = (1..=RESOLVER_NAME_BYTES_MAX).contains(&name.len());
    if sized && !name.chars().any(char::is_control) {
        return Ok(());
    }
    Err(ConfigError::new(
        ConfigErrorKind::BadName,
        name,
        name.len() as u64,
        RESOLVER_NAME_BYTES_MAX as u64,
    ))
}
