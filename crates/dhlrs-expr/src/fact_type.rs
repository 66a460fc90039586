//! A `fact` declaration: the type's name, its fields, and the bag nodes from which its facts are read.

use std::collections::BTreeSet;

use dhlrs_bag::{Text, Value};
use dhlrs_path::{Path, Pattern, StoreName};

/// A type of facts, as a `fact` line declares it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FactType {
    #[doc(hidden)]
    pub name: Text,
    // The fields in parentheses, then the fields that appear only in the pattern.
    #[doc(hidden)]
    pub fields: Vec<FactField>,
    #[doc(hidden)]
    pub source: Option<Source>,
    #[doc(hidden)]
    pub key: Vec<usize>,
    #[doc(hidden)]
    pub fresh_ns: Option<i64>,
    /// Whether a row of the network has the fact's time after its fields. Only delays read that column.
    #[doc(hidden)]
    pub has_time: bool,
}

/// A field of a type.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FactField {
    #[doc(hidden)]
    pub name: Text,
    #[doc(hidden)]
    pub kind: FieldKind,
    #[doc(hidden)]
    pub origin: Origin,
}

/// Where the value of a field is read.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum Origin {
    /// The type is not backed by bag nodes. Rules or a program supply the value.
    Given,
    /// A value or an attribute, at a path relative to the fact's bag node.
    Path(Path<'static>),
    /// The label that is at this step of the pattern, counted from 0.
    Step(usize),
}

/// The nodes that are facts of a type.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Source {
    #[doc(hidden)]
    pub store: StoreName,
    #[doc(hidden)]
    pub pattern: Pattern,
    /// The index of the field that the clause `time` has added.
    #[doc(hidden)]
    pub time: Option<usize>,
    /// The time zone of local times in the field `time`.
    #[doc(hidden)]
    pub zone: Option<Text>,
    /// The indexes of the fields that calls use in their arguments.
    #[doc(hidden)]
    pub passed: BTreeSet<usize>,
}

/// The declared type of a field.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub enum FieldKind {
    /// Any value, without conversion.
    Any,
    /// `bool`
    Bool,
    /// `int`
    Int,
    /// `float`
    Float,
    /// `decimal`
    Decimal,
    /// `number`: an Int, a Float or a Decimal, as it is stored.
    Number,
    /// `text`
    Text,
    /// `timestamp`
    Timestamp,
    /// `list`
    List,
}

impl FactType {
    /// Returns the type's name, which begins with a capital letter.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The fields, in the order of a fact's values.
    pub fn fields(&self) -> &[FactField] {
        &self.fields
    }

    /// Returns which bag nodes are facts of this type, or `None` if rules or a program create the facts.
    pub const fn source(&self) -> Option<&Source> {
        self.source.as_ref()
    }

    /// Returns the key fields, as indexes into [`fields`](Self::fields).
    pub fn key(&self) -> &[usize] {
        &self.key
    }

    /// Returns the maximum allowed age of the source data, in ns. `None`: the `fact` line sets no limit.
    pub const fn fresh_ns(&self) -> Option<i64> {
        self.fresh_ns
    }

    /// Returns the field that the clause `time` has added. A fact of such a type may have one value after its fields:
    /// the time of its arrival. Without that value, the fact arrives at the time of its step.
    pub fn time(&self) -> Option<&FactField> {
        self.fields.get(self.source.as_ref()?.time?)
    }

    #[doc(hidden)]
    pub fn field(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|field| field.name == name)
    }
}

impl FactField {
    /// Returns the field's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the field's declared type.
    pub const fn kind(&self) -> FieldKind {
        self.kind
    }

    /// Returns where the field's value is read from.
    pub const fn origin(&self) -> &Origin {
        &self.origin
    }
}

impl Source {
    /// The store that has the nodes.
    pub const fn store(&self) -> &StoreName {
        &self.store
    }

    /// Returns the pattern that matches the facts' bag nodes. Each `{name}` in the declaration becomes a `*`.
    pub const fn pattern(&self) -> &Pattern {
        &self.pattern
    }

    /// Whether a call uses the field with this index, so that the field may hold an object.
    #[doc(hidden)]
    pub fn passes(&self, field: usize) -> bool {
        self.passed.contains(&field)
    }
}

impl FieldKind {
    const ALL: [Self; 8] = [
        Self::Bool,
        Self::Int,
        Self::Float,
        Self::Decimal,
        Self::Number,
        Self::Text,
        Self::Timestamp,
        Self::List,
    ];

    #[doc(hidden)]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Returns the keyword for this kind in a `fact` declaration.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Any => "any",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Float => "float",
            Self::Decimal => "decimal",
            Self::Number => "number",
            Self::Text => "text",
            Self::Timestamp => "timestamp",
            Self::List => "list",
        }
    }

    #[doc(hidden)]
    pub const fn is_number(self) -> bool {
        matches!(self, Self::Int | Self::Float | Self::Decimal | Self::Number)
    }

    /// Whether values of both kinds can be equal.
    #[doc(hidden)]
    pub fn meets(self, other: Self) -> bool {
        self == other
            || self == Self::Any
            || other == Self::Any
            || (self.is_number() && other.is_number())
    }

    /// Whether a value is of this kind.
    #[doc(hidden)]
    #[inline]
    pub const fn has(self, value: &Value) -> bool {
        match value {
            Value::Bool(_) => matches!(self, Self::Any | Self::Bool),
            Value::Int(_) => matches!(self, Self::Any | Self::Int | Self::Number),
            Value::Float(_) => matches!(self, Self::Any | Self::Float | Self::Number),
            Value::Decimal(_) => matches!(self, Self::Any | Self::Decimal | Self::Number),
            Value::Text(_) => matches!(self, Self::Any | Self::Text),
            Value::Timestamp(_) => matches!(self, Self::Any | Self::Timestamp),
            Value::List(_) => matches!(self, Self::Any | Self::List),
            Value::Null | Value::Bytes(_) => matches!(self, Self::Any),
        }
    }

    #[doc(hidden)]
    #[inline]
    pub fn of(value: &Value) -> Self {
        let mut all = Self::ALL.into_iter();
        all.find(|kind| kind.has(value)).unwrap_or(Self::Any)
    }
}
