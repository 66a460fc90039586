//! Pure functions that a program adds to the language.

use std::{collections::BTreeMap, fmt};

use dhlrs_bag::{Text, Value};
use triomphe::Arc;

use crate::value::Fallback;

type Function = dyn Fn(&[Value]) -> Value + Send + Sync;

/// Functions that rules can call beside the built-in ones.
///
/// ```
/// use dhlrs_bag::Value;
/// # use dhlrs_expr::Functions;
///
/// let functions = Functions::new().pure("is_even", |arguments| match arguments {
///     [Value::Int(number)] => Value::Bool(number % 2 == 0),
///     _ => Value::Null,
/// });
/// assert!(functions.has("is_even"));
/// ```
#[derive(Clone, Default)]
pub struct Functions {
    pure: BTreeMap<Text, Arc<Box<Function>>>,
}

impl Functions {
    /// Creates a set that contains only the built-in functions.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a function, replacing any function previously added under this name.
    ///
    /// The function must always return equal results for equal arguments. When a fact changes, the engine calls the
    /// function again with the old values to find the results to retract. A built-in function with the same name takes
    /// precedence, except `min`, `max`, `minute`, `fold` and `type`.
    #[must_use]
    pub fn pure(
        mut self,
        name: &str,
        function: impl Fn(&[Value]) -> Value + Send + Sync + 'static,
    ) -> Self {
        let function: Box<Function> = Box::new(function);
        self.pure.insert(Text::new(name), Arc::new(function));
        self
    }

    /// Whether a program has added a function of that name.
    pub fn has(&self, name: &str) -> bool {
        self.pure.contains_key(name)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.pure.keys().map(Text::as_str)
    }

    pub(crate) fn call(&self, name: &str, arguments: &[Value]) -> Value {
        match self.pure.get(name) {
            Some(function) => function(arguments),
            None => Fallback::find(name).map_or(Value::Null, |function| function.call(arguments)),
        }
    }
}

impl fmt::Debug for Functions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.pure.keys()).finish()
    }
}
