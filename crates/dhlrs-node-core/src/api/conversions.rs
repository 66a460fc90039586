//! Conversions of arguments into paths, patterns and subscriptions.

use dhlrs_path::{Dotted, ParsePathError, ParsePathErrorKind, Path, Pattern};
use dhlrs_trigger::{Subscription, Target};
use dhlrs_wire::Selection;

/// A path, a string to parse as a path, or a list of labels such as `["users", email, "name"]`. Labels need no escaping.
///
/// A store refuses a string whose dots may belong to a label, such as `users.ana@example.org`. It takes labels and a [`Path`]
/// as they are.
pub trait IntoPath {
    /// Converts the value to a path.
    ///
    /// # Errors
    ///
    /// Fails if the text is invalid. The error gives the cause and its position.
    fn into_path(self) -> Result<Path<'static>, ParsePathError>;
}

impl IntoPath for Path<'_> {
    fn into_path(self) -> Result<Path<'static>, ParsePathError> {
        Ok(self.into_owned())
    }
}

impl IntoPath for &Path<'_> {
    fn into_path(self) -> Result<Path<'static>, ParsePathError> {
        Ok(self.clone().into_owned())
    }
}

impl IntoPath for &str {
    fn into_path(self) -> Result<Path<'static>, ParsePathError> {
        Path::parse_dotted(self)
    }
}

impl IntoPath for String {
    fn into_path(self) -> Result<Path<'static>, ParsePathError> {
        self.as_str().into_path()
    }
}

impl IntoPath for &String {
    fn into_path(self) -> Result<Path<'static>, ParsePathError> {
        self.as_str().into_path()
    }
}

/// A path, a pattern, the labels of a path, or a string. A string is a pattern if it contains a wildcard.
pub trait IntoSelection {
    /// Converts the value to a selection.
    ///
    /// # Errors
    ///
    /// Fails if the text is invalid. The error gives the cause and its position.
    fn into_selection(self) -> Result<Selection, ParsePathError>;
}

impl IntoSelection for Selection {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        Ok(self)
    }
}

impl IntoSelection for Path<'_> {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        Ok(Selection::Path(self.into_owned()))
    }
}

impl IntoSelection for &Path<'_> {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        self.clone().into_selection()
    }
}

impl IntoSelection for Pattern {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        Ok(Selection::Pattern(self))
    }
}

impl IntoSelection for &Pattern {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        self.clone().into_selection()
    }
}

impl IntoSelection for &str {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        match self.into_path() {
            Err(error) if error.kind() == ParsePathErrorKind::Wildcard => {
                Ok(Selection::Pattern(Pattern::parse_dotted(self)?))
            }
            path => path.map(Selection::Path),
        }
    }
}

impl IntoSelection for String {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        self.as_str().into_selection()
    }
}

impl IntoSelection for &String {
    fn into_selection(self) -> Result<Selection, ParsePathError> {
        self.as_str().into_selection()
    }
}

macro_rules! from_labels {
    ($(($($generics:tt)*) $labels:ty;)*) => {$(
        impl<L: AsRef<str>, $($generics)*> IntoPath for $labels {
            fn into_path(self) -> Result<Path<'static>, ParsePathError> {
                Path::from_labels(self)
            }
        }

        impl<L: AsRef<str>, $($generics)*> IntoSelection for $labels {
            fn into_selection(self) -> Result<Selection, ParsePathError> {
                self.into_path().map(Selection::Path)
            }
        }
    )*};
}

from_labels! {
    (const N: usize) [L; N];
    (const N: usize) &[L; N];
    () &[L];
    () Vec<L>;
    () &Vec<L>;
}

/// A value that converts to a subscription. A string is a pattern over the whole tree.
pub trait IntoSubscription {
    /// Converts the value to a subscription.
    ///
    /// # Errors
    ///
    /// Fails if the text is invalid. The error gives the cause and its position.
    fn into_subscription(self) -> Result<Subscription, ParsePathError>;
}

impl IntoSubscription for Subscription {
    fn into_subscription(self) -> Result<Subscription, ParsePathError> {
        Ok(self)
    }
}

impl IntoSubscription for Target {
    fn into_subscription(self) -> Result<Subscription, ParsePathError> {
        Ok(self.into())
    }
}

impl IntoSubscription for Pattern {
    fn into_subscription(self) -> Result<Subscription, ParsePathError> {
        Ok(self.into())
    }
}

impl IntoSubscription for &str {
    fn into_subscription(self) -> Result<Subscription, ParsePathError> {
        Ok(self.parse::<Pattern>()?.into())
    }
}

impl IntoSubscription for String {
    fn into_subscription(self) -> Result<Subscription, ParsePathError> {
        self.as_str().into_subscription()
    }
}
