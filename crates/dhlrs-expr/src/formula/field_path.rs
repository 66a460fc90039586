//! Finds the field of a record that a formula names.

use dhlrs_bag::{BagNode, LIST_ITEMS_MAX, List, Value, marks};
use dhlrs_path::{Path, Step};

#[derive(Debug)]
pub(super) struct FieldPath {
    pub(super) steps: Vec<Step<'static>>,
    pub(super) attribute: Option<String>,
}

impl FieldPath {
    pub(super) fn new(name: &str) -> Self {
        let path = Path::parse(name).unwrap_or_default();
        let steps = path.steps().filter_map(|step| match step {
            Step::Index(index) => Some(Step::Index(index)),
            step => Some(Step::Label(step.label()?.to_owned().into())),
        });
        Self {
            steps: steps.collect(),
            attribute: path
                .query()
                .and_then(|query| Some(query.names().next()?.into_owned())),
        }
    }

    pub(super) fn node<'a>(&self, record: BagNode<'a>) -> Option<BagNode<'a>> {
        self.steps.iter().try_fold(record, marks::child)
    }

    /// Returns the type that a document shows for a field that is a bag or a file. `None`: the field is neither.
    pub(super) fn type_of(&self, node: BagNode<'_>) -> Option<&'static str> {
        if self.attribute.is_some() {
            return None;
        }
        if node.value().is_some() {
            return marks::file_hash(node).map(|_| "file");
        }
        Some(marks::items(node).map_or("object", |_| "list"))
    }

    /// Returns the field if it is an item of a list of scalars. `value_of` reads the list.
    pub(super) fn scalar_item<'a>(
        &self,
        record: BagNode<'a>,
        value_of: fn(&BagNode<'a>) -> Option<&'a Value>,
    ) -> Option<&'a Value> {
        let (last, above) = self
            .steps
            .split_last()
            .filter(|_| self.attribute.is_none())?;
        let list = above.iter().try_fold(record, marks::child)?;
        marks::scalar_item(value_of(&list)?, last).map(|(_, item)| item)
    }
}

/// Converts a bag to a list of its children's scalars, with null for other children. This makes `len`, `in` and
/// `!= null` work on bags. `None`: the bag is too large.
pub(super) fn as_list(bag: BagNode<'_>) -> Option<Value> {
    list_of(bag, marks::children(bag).map(|child| child.value()))
}

/// Like [`as_list`], without resolved and derived values.
pub(super) fn as_stored_list(bag: BagNode<'_>) -> Option<Value> {
    let stored = marks::children(bag).filter(|child| !child.is_overlay());
    list_of(bag, stored.map(|child| child.stored_value()))
}

fn list_of<'a>(bag: BagNode<'_>, values: impl Iterator<Item = Option<&'a Value>>) -> Option<Value> {
    if bag.len() > LIST_ITEMS_MAX as u64 {
        return None;
    }
    let scalar = |value: Option<&Value>| {
        value
            .filter(|value| value.as_list().is_none())
            .cloned()
            .unwrap_or_default()
    };
    List::new(values.map(scalar).collect())
        .ok()
        .map(Value::List)
}
