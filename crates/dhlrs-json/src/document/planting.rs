//! Turns a document into the content of a bag node.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{
    Attributes, BagNode, Branch, Content, Label, List, Name, Row, Text, VALUE_BYTES_MAX, Value,
};
use dhlrs_wire::{Refusal, RefusalKind};

use super::{Document, label_of, labels, matching};

/// The way in which a document replaces old content.
#[derive(Clone, Copy, Debug)]
pub struct Planter {
    /// A new UUID of version 7.
    pub fresh: u128,
    /// Whether new items need labels that no other copy chooses.
    pub is_replica: bool,
    /// Whether the document is an edit of the old content. Then that passes on what JSON does not show.
    pub is_update: bool,
}

#[derive(Clone, Debug)]
pub struct Planted {
    pub content: Content,
    /// The mark that the bag node needs.
    pub shape: Option<Shape>,
}

/// The attributes that set or remove the mark of a bag.
#[must_use]
pub fn shape_attributes(shape: Option<Shape>) -> Attributes {
    let value = shape.map_or(Value::Null, |shape| shape.name().into());
    Name::new(marks::SHAPE)
        .map(|name| (name, value))
        .into_iter()
        .collect()
}

/// A child that is about to be planted.
struct Child<'a> {
    label: String,
    key: Option<&'a Text>,
    document: &'a Document,
    old: Option<BagNode<'a>>,
}

impl Planter {
    /// With `needs_bag`, a list of scalars becomes a bag too.
    ///
    /// # Errors
    ///
    /// The document exceeds the limits of a branch, or an update would replace a resolver.
    pub fn plant(
        self,
        document: &Document,
        old: Option<BagNode<'_>>,
        needs_bag: bool,
    ) -> Result<Planted, Refusal> {
        let is_scalar = matches!(document, Document::Scalar(_));
        if let Some(value) = self
            .value(document, old)
            .filter(|_| is_scalar || !needs_bag)
        {
            return Ok(Planted {
                content: value.into(),
                shape: None,
            });
        }
        let mut rows = Vec::new();
        self.push_children(document, old, 0, &mut rows)?;
        let branch =
            Branch::from_rows(rows).map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
        Ok(Planted {
            content: branch.into(),
            shape: shape(document),
        })
    }

    /// `None`: the document becomes a bag.
    fn value(self, document: &Document, old: Option<BagNode<'_>>) -> Option<Value> {
        let stored = old.and_then(|old| old.value()).filter(|_| self.is_update);
        match document {
            Document::Scalar(value) => Some(keeping_float(value, stored)),
            // A value would compete with the items that other copies add to the bag.
            Document::List(items) if old.and_then(marks::items).is_none() => {
                let stored = stored.and_then(Value::as_list).unwrap_or_default();
                let scalars = items.iter().enumerate().map(|(at, item)| match item {
                    Document::Scalar(value) => Some(keeping_float(value, stored.get(at))),
                    _ => None,
                });
                Some(Value::List(
                    List::new(scalars.collect::<Option<_>>()?).ok()?,
                ))
                .filter(|list| list.encoded_bytes() <= VALUE_BYTES_MAX)
            }
            _ => None,
        }
    }

    fn push_children(
        self,
        document: &Document,
        old: Option<BagNode<'_>>,
        depth: u16,
        rows: &mut Vec<Row>,
    ) -> Result<(), Refusal> {
        let children = match document {
            Document::Scalar(_) => Vec::new(),
            Document::List(items) => self.items(items, old),
            Document::Object(members) => self.members(members, old),
        };
        for child in children {
            let row = self.row(&child, depth)?;
            let is_bag = row.value.is_none();
            rows.push(row);
            if is_bag {
                self.push_children(child.document, child.old, depth + 1, rows)?;
            }
        }
        Ok(())
    }

    fn row(self, child: &Child<'_>, depth: u16) -> Result<Row, Refusal> {
        let invalid = |error| Refusal::new(RefusalKind::Invalid, error);
        let mut row = Row::bag(depth, Label::new(&child.label).map_err(invalid)?);
        row.value = self.value(child.document, child.old);
        if let Some(old) = child.old.filter(|_| self.is_update) {
            if old.resolver().is_some() {
                let message = format!(
                    "`{}` has a resolver, which an update would replace: write the other fields with a patch",
                    child.label
                );
                return Err(Refusal::new(RefusalKind::ResolverGuard, message));
            }
            row.attributes = old.attributes().clone();
            row.attributes.remove(marks::SHAPE);
        }
        if let Some(shape) = shape(child.document).filter(|_| row.value.is_none()) {
            row.attributes.insert(
                Name::new(marks::SHAPE).map_err(invalid)?,
                shape.name().into(),
            );
        }
        if let Some(key) = child.key.filter(|key| key.as_str() != child.label) {
            row.attributes
                .insert(Name::new(marks::KEY).map_err(invalid)?, key.clone().into());
        }
        Ok(row)
    }

    fn members<'a>(
        self,
        members: &'a [(Text, Document)],
        old: Option<BagNode<'a>>,
    ) -> Vec<Child<'a>> {
        let mut children = Vec::from_iter(members.iter().map(|(key, document)| {
            let label = label_of(key);
            Child {
                old: old.and_then(|bag| bag.child(&label)),
                label,
                key: Some(key),
                document,
            }
        }));
        // JavaScript puts numeric keys first.
        if self.is_update && children.iter().any(|child| marks::is_number(&child.label)) {
            children.sort_by_cached_key(|child| child.old.map_or(u64::MAX, |old| old.index()));
        }
        children
    }

    fn items<'a>(self, items: &'a [Document], old: Option<BagNode<'a>>) -> Vec<Child<'a>> {
        let nodes = old.and_then(marks::items).unwrap_or_default();
        let old_items = match old.map(Document::of) {
            Some(Document::List(items)) => items,
            _ => Vec::new(),
        };
        let sources = if old_items.is_empty() {
            vec![None; items.len()]
        } else {
            matching::sources(&old_items, items)
        };
        // Each copy that turns a flat list into a bag gives the old items the same labels.
        let label = |from: usize| {
            nodes
                .get(from)
                .map_or_else(|| from.to_string(), |node| node.label().to_string())
        };
        let kept = Vec::from_iter(
            matching::unmoved(&sources)
                .into_iter()
                .map(|from| from.map(label)),
        );
        let kept = Vec::from_iter(kept.iter().map(Option::as_deref));
        let next = old_items.len().checked_sub(1).map_or(Some(0), |last| {
            Some(u64::from(label(last).parse::<u32>().ok()?) + 1)
        });
        let numbers = next
            .filter(|_| !self.is_replica)
            .and_then(|next| labels::numbered(&kept, next));
        let labels = numbers.unwrap_or_else(|| labels::unique(&kept, self.fresh));
        let olds = sources.into_iter().map(|from| nodes.get(from?).copied());
        items
            .iter()
            .zip(labels)
            .zip(olds)
            .map(|((document, label), old)| Child {
                label,
                key: None,
                document,
                old,
            })
            .collect()
    }
}

/// An object needs a mark if a write or a removal of other keys could leave it with the labels 0, 1, 2 …
fn shape(document: &Document) -> Option<Shape> {
    match document {
        Document::List(_) => Some(Shape::List),
        Document::Object(members)
            if members.is_empty() || members.iter().any(|(key, _)| key.as_str() == "0") =>
        {
            Some(Shape::Object)
        }
        _ => None,
    }
}

/// JavaScript writes 21.0 as 21.
fn keeping_float(value: &Value, stored: Option<&Value>) -> Value {
    match (value, stored) {
        (Value::Int(number), Some(Value::Float(_)))
            if number.unsigned_abs() < 1 << f64::MANTISSA_DIGITS =>
        {
            Value::Float(*number as f64)
        }
        _ => value.clone(),
    }
}
