//! Variables of the process's environment.

use std::collections::BTreeSet;
use std::env::VarError;

use dhlrs_bag::{Content, Value};
use dhlrs_resolver::{Call, ResolveError};
use futures_util::future::BoxFuture;

use crate::code::code;
use crate::error::{IoError, IoErrorKind};
use crate::parameter;

/// Which variables may be read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvironmentConfig {
    /// The names of the allowed variables. There is no option to allow all variables, because environments contain
    /// secrets.
    pub variables: BTreeSet<String>,
}

impl EnvironmentConfig {
    /// Allows reading the given variables.
    pub fn new(variables: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            variables: variables.into_iter().map(Into::into).collect(),
        }
    }
}

/// Reads the environment variable specified by the parameter `variable`. The parameter may be omitted if exactly one
/// variable is allowed. The result is a Text, or Null if the variable is not set.
#[derive(Clone, Debug)]
pub struct EnvironmentResolver {
    config: EnvironmentConfig,
}

impl EnvironmentResolver {
    /// Creates a resolver for the variables that `config` allows.
    #[must_use]
    pub fn new(config: EnvironmentConfig) -> Self {
        Self { config }
    }

    /// Reads a variable.
    ///
    /// # Errors
    ///
    /// [`NotAllowed`](IoErrorKind::NotAllowed) if the variable is not allowed, [`Parameter`](IoErrorKind::Parameter) if
    /// no variable is specified, [`BadContent`](IoErrorKind::BadContent) if the value is not UTF-8.
    pub fn resolve(&self, call: &Call) -> Result<Content, IoError> {
        let allowed = &self.config.variables;
        let variable = match parameter::text(call, "variable")? {
            Some(variable) => variable,
            None if allowed.len() == 1 => allowed.first().cloned().unwrap_or_default(),
            None => parameter::needed(call, "variable")?,
        };
        if !allowed.contains(&variable) {
            let message = format!("variable {variable:?} is not in the list of allowed variables");
            return Err(IoError::new(IoErrorKind::NotAllowed, message));
        }
        match std::env::var(&variable) {
            Ok(value) => Ok(Content::from(value)),
            Err(VarError::NotPresent) => Ok(Content::from(Value::Null)),
            Err(error @ VarError::NotUnicode(_)) => {
                let message = format!("variable {variable:?}");
                Err(IoError::new(IoErrorKind::BadContent, message).because(error))
            }
        }
    }

    /// Converts this resolver into a callback that can be registered with a node.
    pub fn into_code(
        self,
    ) -> impl Fn(Call) -> BoxFuture<'static, Result<Content, ResolveError>> + Send + Sync + 'static
    {
        code(self, |own, call| async move { own.resolve(&call) })
    }
}
