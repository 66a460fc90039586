//! The list of the released interface: one `KEY = SHAPE` a line, sorted.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use super::RELEASED;
use crate::XtaskError;

/// Programs can match all variants, or write all fields.
pub(super) const EXHAUSTIVE: &str = "exhaustive";
/// Programs can write `Name(…)`.
pub(super) const TUPLE: &str = "tuple";
/// Programs can write `Name` alone.
pub(super) const UNIT: &str = "unit";
pub(super) const CONST: &str = "const";
/// A member of a trait has a default.
pub(super) const PROVIDED: &str = "provided";

/// The properties of one item that programs may rely on.
#[derive(Clone, Default)]
pub(super) struct Shape {
    /// An item may gain promises, and must not lose any.
    pub(super) promises: Vec<&'static str>,
    /// The kind of the item and its types. They must stay as they are.
    pub(super) declaration: String,
    /// Bounds and cargo features. An item may lose conditions, and must not gain any.
    pub(super) conditions: BTreeSet<String>,
}

impl Shape {
    pub(super) fn new(declaration: impl Into<String>) -> Self {
        Self {
            declaration: declaration.into(),
            ..Self::default()
        }
    }

    pub(super) fn promising(mut self, promise: &'static str, holds: bool) -> Self {
        self.promises.extend(holds.then_some(promise));
        self
    }

    pub(super) fn promises(&self, promise: &str) -> bool {
        self.promises.contains(&promise)
    }

    /// The first word of the declaration, such as `enum` or `fn`.
    pub(super) fn kind(&self) -> &str {
        let mut words = self.declaration.split([' ', '<', '(', ':']);
        words.next().unwrap_or_default()
    }

    /// Whether programs that were written against `released` compile against this shape.
    pub(super) fn keeps(&self, released: &Self) -> bool {
        self.declaration == released.declaration
            && self.conditions.is_subset(&released.conditions)
            && released.promises.iter().all(|word| self.promises(word))
    }

    fn parse(text: &str) -> Self {
        let (mut rest, conditions) = text.split_once(" where ").unwrap_or((text, ""));
        let mut promises = Vec::new();
        for promise in [EXHAUSTIVE, TUPLE, UNIT, CONST, PROVIDED] {
            if let Some((first, after)) = rest.split_once(' ')
                && first == promise
            {
                promises.push(promise);
                rest = after;
            }
        }
        let conditions = conditions.split_terminator(" and ");
        Self {
            promises,
            declaration: rest.to_owned(),
            conditions: conditions.map(str::to_owned).collect(),
        }
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for promise in &self.promises {
            write!(f, "{promise} ")?;
        }
        f.write_str(&self.declaration)?;
        for (at, condition) in self.conditions.iter().enumerate() {
            write!(f, " {} {condition}", if at == 0 { "where" } else { "and" })?;
        }
        Ok(())
    }
}

/// The shapes by key. A key has several if `cfg` or generic arguments tell its definitions apart.
pub(super) struct List(BTreeMap<String, Vec<Shape>>);

impl List {
    pub(super) fn parse(text: &str) -> Result<Self, XtaskError> {
        let mut list = BTreeMap::<_, Vec<_>>::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (key, shape) = line.split_once(" = ").ok_or_else(|| {
                XtaskError::new(format!("{RELEASED}: `{line}` is not `KEY = SHAPE`"))
            })?;
            let shapes = list.entry(key.to_owned()).or_default();
            shapes.push(Shape::parse(shape));
        }
        Ok(Self(list))
    }

    pub(super) fn print<'a>(entries: impl Iterator<Item = (&'a str, &'a Shape)>) -> String {
        // The members of `Bag` stand before `BagError`.
        let order = |key: &str| key.replace([':', '.'], "!");
        let lines: BTreeSet<_> = entries
            .map(|(key, shape)| (order(key), format!("{key} = {shape}\n")))
            .collect();
        lines.into_iter().map(|(_, line)| line).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    pub(super) fn get(&self, key: &str) -> Option<&Shape> {
        self.0.get(key)?.first()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &Shape)> {
        let all = self.0.iter();
        all.flat_map(|(key, shapes)| shapes.iter().map(move |shape| (key.as_str(), shape)))
    }
}
