//! The formula of a check, which decides whether a changed record may be stored.

use dhlrs_bag::{BagNode, Timestamp, Value, marks};

use super::field_path::{FieldPath, as_stored_list};
use super::strict::{FieldSource, Strict, Tests};
use crate::Mistake;
use crate::parser::formulas::{ATTRIBUTES, LABEL, OLD, REMOVED, Subject};

/// A test of a record, which can refer to `$old` and `$removed`.
#[doc(hidden)]
#[derive(Debug)]
pub struct RecordCheck {
    tests: Tests,
    paths: Vec<FieldPath>,
}

/// A record that a write has changed.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct CheckedRecord<'a> {
    /// The record after the write. For a removal, the removed record.
    pub record: BagNode<'a>,
    /// The record before the write. `None`: the record is new, or was moved in.
    pub old: Option<BagNode<'a>>,
    pub is_removed: bool,
}

impl RecordCheck {
    /// # Errors
    ///
    /// The first mistake in the text.
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        let tests = Tests::parse(text, Subject::Check)?;
        let path = |name: &String| FieldPath::new(name.strip_prefix(OLD).unwrap_or(name));
        let paths = tests.fields.iter().map(path).collect();
        Ok(Self { tests, paths })
    }

    /// Whether the check also applies to the removal of a record.
    pub fn tests_removals(&self) -> bool {
        self.tests.fields.iter().any(|name| name == REMOVED)
    }

    /// Whether the check restricts changes, and not only the stored record.
    pub fn tests_changes(&self) -> bool {
        self.tests_removals() || self.tests.fields.iter().any(|name| name.starts_with(OLD))
    }

    /// Whether the result can change while the record does not.
    pub fn reads_clock(&self) -> bool {
        self.tests.reads_clock()
    }

    /// # Errors
    ///
    /// Describes a value whose type does not fit its use.
    pub fn holds(&self, checked: CheckedRecord<'_>, now: Timestamp) -> Result<bool, String> {
        let source = StoredFields {
            check: self,
            checked,
        };
        Strict::new(&self.tests, source, now).test(&self.tests.all)
    }
}

/// The fields of a record, without resolved and derived values, which differ between processes.
struct StoredFields<'a> {
    check: &'a RecordCheck,
    checked: CheckedRecord<'a>,
}

/// The content of a field. A missing field is null.
enum Content<'a> {
    Scalar(Value),
    /// A null with attributes, such as an attachment.
    Marker(BagNode<'a>),
    Bag(BagNode<'a>),
}

impl<'a> StoredFields<'a> {
    fn name(&self, field: usize) -> &str {
        &self.check.tests.fields[field]
    }

    fn content(&self, field: usize) -> Content<'a> {
        let (name, path) = (self.name(field), &self.check.paths[field]);
        let record = match name {
            LABEL => return Content::Scalar(self.checked.record.label().as_str().into()),
            REMOVED => return Content::Scalar(self.checked.is_removed.into()),
            ATTRIBUTES => {
                return Content::Scalar(Value::Int(count_attributes(self.checked.record)));
            }
            _ if name.starts_with(OLD) => self.checked.old,
            _ => Some(self.checked.record),
        };
        let node = record.and_then(|record| path.node(record));
        let Some(node) = node.filter(|node| !node.is_overlay()) else {
            let stored = |list: &BagNode<'a>| list.stored_value().filter(|_| !list.is_overlay());
            let item = record.and_then(|record| path.scalar_item(record, stored));
            return Content::Scalar(item.cloned().unwrap_or_default());
        };
        match (&path.attribute, node.stored_value()) {
            (Some(name), _) => Content::Scalar(node.attribute(name).cloned().unwrap_or_default()),
            (None, Some(Value::Null)) if !node.attributes().is_empty() => Content::Marker(node),
            (None, Some(value)) => Content::Scalar(value.clone()),
            (None, None) => Content::Bag(node),
        }
    }
}

impl FieldSource for StoredFields<'_> {
    fn value(&self, field: usize) -> Result<Value, String> {
        match self.content(field) {
            Content::Scalar(value) => Ok(value),
            Content::Marker(node) => Ok(marks::file_hash(node).cloned().unwrap_or_default()),
            Content::Bag(bag) => {
                as_stored_list(bag).ok_or_else(|| "is too large for an expression".to_owned())
            }
        }
    }

    fn spelling(&self, field: usize) -> String {
        match self.name(field) {
            LABEL => "$label".to_owned(),
            REMOVED => "$removed".to_owned(),
            ATTRIBUTES => "$attributes".to_owned(),
            "" => "$value".to_owned(),
            OLD => "$old".to_owned(),
            name => name.replacen(OLD, "$old.", 1),
        }
    }

    /// `note == $old.note` fixes a field even if it is missing, or has nested content.
    fn are_same(&self, fields: [usize; 2]) -> Option<bool> {
        if !fields
            .iter()
            .any(|field| self.name(*field).starts_with(OLD))
        {
            return None;
        }
        match fields.map(|field| self.content(field)) {
            [Content::Scalar(Value::Null), Content::Scalar(Value::Null)] => Some(true),
            [Content::Scalar(_), Content::Scalar(_)] => None,
            [Content::Marker(a), Content::Marker(b)] => Some(have_same_attributes(a, b)),
            [Content::Bag(a), Content::Bag(b)] => Some(have_same_content(a, b)),
            // A list of scalars can be stored as one value, or as a bag.
            [Content::Bag(bag), Content::Scalar(_)] | [Content::Scalar(_), Content::Bag(bag)]
                if is_list_of_scalars(bag) =>
            {
                None
            }
            _ => Some(false),
        }
    }
}

/// Compares two bags as documents: the order of fields, and the labels of items, do not count. The depth of a tree
/// bounds the recursion.
fn have_same_content(a: BagNode<'_>, b: BagNode<'_>) -> bool {
    let is_same = |a: BagNode<'_>, b: BagNode<'_>| {
        a.stored_value() == b.stored_value()
            && have_same_attributes(a, b)
            && have_same_content(a, b)
    };
    if a.stored_len() != b.stored_len() {
        return false;
    }
    if let (Some(left), Some(right)) = (marks::items(a), marks::items(b)) {
        return left.into_iter().zip(right).all(|(a, b)| is_same(a, b));
    }
    let mut fields = a.children().filter(|field| !field.is_overlay());
    fields.all(|field| {
        b.child(field.label().as_str())
            .is_some_and(|other| is_same(field, other))
    })
}

/// The marks of lists do not count.
fn have_same_attributes(a: BagNode<'_>, b: BagNode<'_>) -> bool {
    let mut names = a
        .attributes()
        .iter()
        .chain(b.attributes().iter())
        .map(|(name, _)| name.as_str());
    names.all(|name| marks::ALL.contains(&name) || a.attribute(name) == b.attribute(name))
}

fn is_list_of_scalars(bag: BagNode<'_>) -> bool {
    let is_scalar = |item: &BagNode<'_>| {
        item.stored_value()
            .is_some_and(|value| !value.is_null() && value.as_list().is_none())
    };
    marks::items(bag).is_some_and(|items| items.iter().all(is_scalar))
}

/// Counts the attributes at and below a bag node, without the marks of lists.
fn count_attributes(record: BagNode<'_>) -> i64 {
    let nodes = std::iter::once(record).chain(record.stored_walk().map(|visited| visited.node));
    let names = nodes.flat_map(|node| node.attributes().iter().map(|(name, _)| name.as_str()));
    names.filter(|name| !marks::ALL.contains(name)).count() as i64
}
