//! The names in an expression: its fields, which the caller resolves, and its functions.

use crate::{
    Expression, FieldKind, Functions, Mistake, MistakeKind, Word,
    value::{Builtin, Fallback},
};

/// The result of a check, or the first mistake.
pub type Checked<T> = Result<T, Mistake>;

/// An expression, and the type of its value.
pub type Typed = (Expression, FieldKind);

/// The fields that an expression may name.
#[expect(
    clippy::missing_errors_doc,
    reason = "each error says that a name is unknown"
)]
pub trait Namespace {
    /// Resolves a name without a variable, which begins at the byte offset `at`.
    fn field(&self, name: &str, at: usize) -> Checked<Typed>;
    /// Resolves `variable.field`.
    fn member(&self, variable: &Word, field: &Word) -> Checked<Typed>;
    /// Says that the current fact has no field `name`. `None`: it has that field, or there is no current fact.
    fn missing_field(&self, _name: &str) -> Option<String> {
        None
    }
}

/// The byte offset of a call that needs a function of the program, and the arguments that a
/// replaceable built-in function of that name expects.
pub type FirstCall = (usize, Option<&'static str>);

/// Returns the mistake of a call for which `functions` has no function.
pub fn unknown_function(
    text: &str,
    (at, expected): FirstCall,
    name: &str,
    functions: &Functions,
) -> Mistake {
    if let Some(expected) = expected {
        return Mistake::new(
            MistakeKind::Type,
            text,
            at,
            format_args!("{name} takes {expected}"),
        );
    }
    let mut known: Vec<&str> = Builtin::names().chain(["matches"]).collect();
    let fallbacks = Fallback::ALL.into_iter().map(|(name, _)| name);
    known.extend(fallbacks.filter(|name| Builtin::find(name).is_none()));
    known.extend(functions.names());
    let known = list_names(known.into_iter());
    let message =
        format_args!("there is no function \"{name}\"; there are these functions: {known}");
    Mistake::new(MistakeKind::Name, text, at, message)
}

/// Formats a list of names for a message, truncating a long list.
pub fn list_names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    const NAMES_MAX: usize = 40;
    let mut names: Vec<&str> = names.take(NAMES_MAX + 1).collect();
    if names.len() > NAMES_MAX {
        names[NAMES_MAX] = "…";
    }
    names.join(", ")
}
