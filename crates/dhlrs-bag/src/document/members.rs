//! The members of an object, and the facts about its Rust type that decide whether two writes of it can merge.

use std::ops::{Deref, DerefMut};

use super::Document;
use crate::Text;

/// The maximum number of tags in one object. Each flattened enum adds one.
#[cfg(feature = "serde")]
pub(crate) const TAGS_MAX: usize = 16;

/// The members of an object, each with its key. Equality ignores the typing.
#[derive(Clone, Debug, Default)]
pub struct Members {
    list: Vec<(Text, Document)>,
    /// `None`: the object is a map, or has no Rust type.
    pub typing: Option<Box<Typing>>,
}

/// The facts about a struct or an enum that its JSON lacks.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Typing {
    /// The way in which the members belong together.
    pub form: Form,
    /// The keys of the members that name a variant, as with `#[serde(tag)]`.
    #[cfg_attr(
        feature = "serde",
        serde(deserialize_with = "crate::serde_impls::bounded::<_, _, TAGS_MAX>")
    )]
    pub tags: Vec<Text>,
    /// The fields that the type declares, and has left out.
    pub skipped: Vec<Text>,
    /// The name of a struct, then each field with the name of its type. A skipped field has an empty type name. The names
    /// differ between programs, so they are not sent.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub declaration: Vec<(&'static str, &'static str)>,
}

/// The way in which the members of a typed object belong together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Form {
    /// Any member may come or go, as in a struct with flattened fields.
    #[default]
    Open,
    /// The members are the declared fields of a struct or a variant.
    Struct,
    /// The only key names a variant.
    Variant,
    /// The members are parts of one value, such as a `Duration`.
    Whole,
    /// The members are the elements of a tuple or an array.
    Tuple,
    /// The object stands for the time of the store's node, and has no members.
    ServerTime,
}

impl Members {
    /// Whether the object is a variant of an enum that names its variants.
    #[must_use]
    pub fn is_variant(&self) -> bool {
        let typing = self.typing.as_deref();
        typing.is_some_and(|typing| typing.form == Form::Variant || !typing.tags.is_empty())
    }

    /// Whether the object can merge with another version of it. `has` tells whether that version has a key, and with a
    /// document, whether it has that member.
    pub fn continues(&self, has: impl Fn(&str, Option<&Document>) -> bool) -> bool {
        self.typing.as_deref().is_none_or(|typing| {
            self.iter().all(|(key, member)| match typing.form {
                Form::Variant => has(key, None),
                Form::Whole | Form::Tuple | Form::ServerTime => has(key, Some(member)),
                Form::Open | Form::Struct => !typing.tags.contains(key) || has(key, Some(member)),
            })
        })
    }
}

impl Typing {
    /// Whether two values of one Rust type have different declarations, as the variants of an untagged enum do.
    #[must_use]
    pub fn declares_other_than(&self, other: &Self) -> bool {
        let differ = |(ours, theirs): (&(&str, &str), &(&str, &str))| {
            ours.0 != theirs.0 || ours.1 != theirs.1 && !ours.1.is_empty() && !theirs.1.is_empty()
        };
        self.declaration.len() != other.declaration.len()
            || self.declaration.iter().zip(&other.declaration).any(differ)
    }
}

impl PartialEq for Members {
    fn eq(&self, other: &Self) -> bool {
        self.list == other.list
    }
}

impl Eq for Members {}

impl Deref for Members {
    type Target = Vec<(Text, Document)>;

    fn deref(&self) -> &Self::Target {
        &self.list
    }
}

impl DerefMut for Members {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.list
    }
}

impl From<Vec<(Text, Document)>> for Members {
    fn from(list: Vec<(Text, Document)>) -> Self {
        Self { list, typing: None }
    }
}

impl FromIterator<(Text, Document)> for Members {
    fn from_iter<I: IntoIterator<Item = (Text, Document)>>(members: I) -> Self {
        Vec::from_iter(members).into()
    }
}

impl IntoIterator for Members {
    type Item = (Text, Document);
    type IntoIter = std::vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        self.list.into_iter()
    }
}

impl<'a> IntoIterator for &'a Members {
    type Item = &'a (Text, Document);
    type IntoIter = std::slice::Iter<'a, (Text, Document)>;

    fn into_iter(self) -> Self::IntoIter {
        self.list.iter()
    }
}
