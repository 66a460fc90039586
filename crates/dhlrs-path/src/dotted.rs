//! The mark of a path that a caller has spelled as dotted text.

use alloc::borrow::Cow;
use alloc::format;
use core::str::FromStr;

use crate::error::ParsePathError;
use crate::path::Path;
use crate::pattern::Pattern;

/// A path or a pattern that knows whether a caller has spelled it as text. A dot in such text may have been meant as part of
/// a label, so a store refuses the text if it has a second reading.
///
/// Only the ways into a store set the mark. Comparisons ignore it, and a path with other steps does not inherit it.
#[doc(hidden)]
pub trait Dotted: FromStr<Err = ParsePathError> {
    /// Sets or clears the mark.
    #[must_use]
    fn dotted(self, is_dotted: bool) -> Self;

    /// Returns the spelling between processes. The mark is a leading dot, which no valid path has.
    fn to_marked(&self) -> Cow<'_, str>;

    /// The inverse of [`to_marked`](Self::to_marked).
    fn from_marked(text: &str) -> Result<Self, ParsePathError> {
        text.strip_prefix('.')
            .map_or_else(|| text.parse(), Self::parse_dotted)
    }

    /// Parses a caller's text, and marks the result.
    fn parse_dotted(text: &str) -> Result<Self, ParsePathError> {
        Ok(text.parse::<Self>()?.dotted(true))
    }
}

impl Dotted for Path<'static> {
    fn dotted(mut self, is_dotted: bool) -> Self {
        self.is_dotted = is_dotted && self.depth() > 1;
        self
    }

    fn to_marked(&self) -> Cow<'_, str> {
        marked(self.as_str(), self.is_dotted)
    }
}

impl Dotted for Pattern {
    fn dotted(mut self, is_dotted: bool) -> Self {
        self.is_dotted = is_dotted && self.literal_prefix().depth() > 1;
        self
    }

    fn to_marked(&self) -> Cow<'_, str> {
        marked(self.as_str(), self.is_dotted)
    }
}

fn marked(text: &str, is_dotted: bool) -> Cow<'_, str> {
    if is_dotted {
        return format!(".{text}").into();
    }
    text.into()
}
