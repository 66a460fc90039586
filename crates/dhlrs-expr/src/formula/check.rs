//! The formula of a check, which decides whether a changed record may be stored.

use dhlrs_bag::{BagNode, Timestamp, Value, marks};

use super::field_path::{FieldPath, as_stored_list};
use super::strict::{FieldSource, Strict, Tests};
use crate::Mistake;
use crate::parser::formulas::{ATTRIBUTES, LABEL, OLD, REMOVED, STEP, Subject, USER};
use crate::parser::{RESERVED, is_step_name};

/// A test of a record, which can refer to `$old`, `$removed`, `$user` and the steps of its path.
#[doc(hidden)]
#[derive(Debug)]
pub struct RecordCheck {
    tests: Tests,
    paths: Vec<FieldPath>,
    /// For each field that stands for a step, the number of steps between it and the record.
    heights: Vec<Option<usize>>,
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
    /// The value of `$user`. `None`: the node itself writes.
    pub user: Option<&'a str>,
}

impl RecordCheck {
    /// `steps` has the name of each step of the pattern. It is empty for a step without a name.
    ///
    /// # Errors
    ///
    /// The first mistake in the text.
    pub fn parse(text: &str, steps: &[&str]) -> Result<Self, Mistake> {
        let tests = Tests::parse(text, steps, Subject::Check)?;
        let height = |field: &String| {
            let name = field.strip_prefix(STEP)?;
            steps.iter().rev().position(|step| *step == name)
        };
        let heights = tests.fields.iter().map(height).collect();
        let path = |name: &String| FieldPath::new(name.strip_prefix(OLD).unwrap_or(name));
        let paths = tests.fields.iter().map(path).collect();
        Ok(Self {
            tests,
            paths,
            heights,
        })
    }

    /// Whether a formula can refer to a step by this name.
    pub fn is_step_name(name: &str) -> bool {
        is_step_name(name) && name != "now" && !RESERVED.contains(&name)
    }

    /// Whether the check also applies to the removal of a record.
    pub fn tests_removals(&self) -> bool {
        self.tests.fields.iter().any(|name| name == REMOVED)
    }

    /// Whether the result depends on the caller.
    pub fn tests_user(&self) -> bool {
        self.tests.fields.iter().any(|name| name == USER)
    }

    /// Whether the result depends on the write, its caller or its time, and not only on the stored record.
    pub fn tests_writes(&self) -> bool {
        self.tests_removals()
            || self.tests_user()
            || self.tests.reads_clock()
            || self.tests.fields.iter().any(|name| name.starts_with(OLD))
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
            USER => return Content::Scalar(self.checked.user.map_or(Value::Null, Value::from)),
            _ if let Some(height) = self.check.heights[field] => {
                let step = (0..height).try_fold(self.checked.record, |node, _| node.parent());
                let label = step.map(|step| Value::from(step.label().as_str()));
                return Content::Scalar(label.unwrap_or_default());
            }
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
            USER => "$user".to_owned(),
            "" => "$value".to_owned(),
            OLD => "$old".to_owned(),
            name if let Some(step) = name.strip_prefix(STEP) => step.to_owned(),
            name => name.replacen(OLD, "$old.", 1),
        }
    }

    fn type_of(&self, field: usize) -> Option<&'static str> {
        match self.content(field) {
            Content::Scalar(_) => None,
            Content::Marker(node) | Content::Bag(node) => self.check.paths[field].type_of(node),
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
