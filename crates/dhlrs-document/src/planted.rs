//! The bag nodes that a document has become, each with the stored bag node that it continues.

use dhlrs_bag::document::Action;
use dhlrs_bag::{Attributes, BagNode, Branch, Content, Edit, Label, Position, Row, Value, marks};
use dhlrs_path::Path;

use crate::error::PlanError;

pub(crate) struct Planted<'a> {
    pub(crate) label: Label,
    pub(crate) attributes: Attributes,
    pub(crate) content: PlantedContent<'a>,
    /// `None`: the bag node is new.
    pub(crate) origin: Option<BagNode<'a>>,
    /// Whether the content must not merge with concurrent writes.
    pub(crate) is_whole: bool,
}

pub(crate) enum PlantedContent<'a> {
    /// The stored content and the resolver of this bag node.
    Kept(BagNode<'a>),
    Value(Value),
    Bag(Vec<Planted<'a>>),
}

impl Planted<'_> {
    /// Sets a reserved attribute. A null value removes the attribute.
    pub(crate) fn mark(&mut self, name: &'static str, value: impl Into<Value>) {
        let value = value.into();
        if self.attributes.get(name).unwrap_or(&Value::Null) != &value {
            self.attributes.merge(&marks::attribute(name, value));
        }
    }

    pub(crate) fn is_list(&self) -> bool {
        marks::Shape::of(&self.attributes) == Some(marks::Shape::List)
    }

    /// Returns the edit that writes the whole bag node over `old`.
    pub(crate) fn put(
        &self,
        path: Path<'static>,
        old: Option<BagNode<'_>>,
        position: Option<Position>,
    ) -> Result<Edit, PlanError> {
        let content = match self.value() {
            Some(value) => Content::Value(value.clone()),
            None => {
                let mut rows = Vec::new();
                self.push_children(0, &mut rows);
                Branch::from_rows(rows)?.into()
            }
        };
        let is_unchanged = old.map_or(self.attributes.is_empty(), |old| {
            *old.attributes() == self.attributes
        });
        Ok(Edit::Set {
            path,
            content: Some(content),
            attributes: (!is_unchanged).then(|| self.attributes.clone()),
            position,
            overwrite: false,
        })
    }

    /// Adds a [`Whole`](Action::Whole) step for each outermost value that is written whole. With `puts`, each such value
    /// that replaces a bag below `path` is also written, because a replica would compare it with that bag.
    pub(crate) fn mark_whole(
        &self,
        path: &Path<'static>,
        puts: bool,
        edits: &mut Vec<Edit>,
    ) -> Result<(), PlanError> {
        if self.is_whole {
            edits.push(Edit::document(path.clone(), Action::Whole));
        } else if let PlantedContent::Bag(children) = &self.content {
            for child in children.iter().filter(|child| child.has_whole()) {
                let path = path.child(&child.label)?;
                child.mark_whole(&path, puts, edits)?;
                if puts && child.is_whole && child.origin.is_some_and(|old| old.is_bag()) {
                    edits.push(child.put(path, child.origin, None)?);
                }
            }
        }
        Ok(())
    }

    fn has_whole(&self) -> bool {
        self.is_whole
            || matches!(&self.content, PlantedContent::Bag(children) if children.iter().any(Self::has_whole))
    }

    fn value(&self) -> Option<&Value> {
        match &self.content {
            PlantedContent::Kept(node) => node.stored_value(),
            PlantedContent::Value(value) => Some(value),
            PlantedContent::Bag(_) => None,
        }
    }

    fn push_children(&self, depth: u16, rows: &mut Vec<Row>) {
        match &self.content {
            PlantedContent::Kept(node) => rows.extend(node.rows().map(|row| Row {
                depth: depth + row.depth,
                ..row
            })),
            PlantedContent::Value(_) => {}
            PlantedContent::Bag(children) => {
                for child in children {
                    rows.push(Row {
                        value: child.value().cloned(),
                        attributes: child.attributes.clone(),
                        resolver: match child.content {
                            PlantedContent::Kept(node) => node.resolver().cloned(),
                            _ => None,
                        },
                        ..Row::bag(depth, child.label.clone())
                    });
                    child.push_children(depth + 1, rows);
                }
            }
        }
    }
}
