//! The edits that a message stands for, and the attributes that it leaves on its record.

use std::collections::BTreeSet;

use dhlrs_bag::document::{Action, Document, Members, Placement};
use dhlrs_bag::marks::Shape;
use dhlrs_bag::{Attributes, BagNode, Edit, Text, Tree, Value, marks};
use dhlrs_document::label_of;
use dhlrs_path::Path;
use dhlrs_store::{SPELLING, STAMP};

use super::payload::Payload;

/// The attribute with the [`RetainedPoint`] of a record.
pub(super) const RETAINED: &str = "retained";
/// The attribute that is true if the last message of a record was retained.
pub(super) const REMOVABLE: &str = "removable";
/// The child with the payload of a topic that has subtopics, unless that payload is an object.
const OWN_VALUE: &str = "_value";

/// The last retained message that a record has seen.
#[derive(Clone, Copy, Debug)]
pub(super) struct RetainedPoint<'a> {
    /// A hash of the payload.
    pub(super) hash: &'a str,
    /// The consumer that has received the message, or [`DISOWNED`](Self::DISOWNED). Empty: 0.1 has stored the message.
    pub(super) owner: &'a str,
}

impl<'a> RetainedPoint<'a> {
    pub(super) const HASH_DIGITS: usize = 16;
    /// The owner of a record that has stayed although a replay lacked it.
    pub(super) const DISOWNED: &'static str = "-";

    pub(super) fn of(record: BagNode<'a>) -> Option<Self> {
        let text = record.attribute(RETAINED)?.as_text()?;
        let (hash, owner) = text.split_at_checked(Self::HASH_DIGITS)?;
        Some(Self { hash, owner })
    }

    pub(super) fn attribute(self) -> Attributes {
        marks::attribute(RETAINED, [self.hash, self.owner].concat().as_str())
    }
}

/// Returns the label of a level. No level gets the label of a topic's own value.
pub(super) fn label_of_level(level: &str) -> String {
    let is_reserved = level.starts_with('_') && level.trim_start_matches('_') == &OWN_VALUE[1..];
    [if is_reserved { "_" } else { "" }, level].concat()
}

/// The inverse of [`label_of_level`].
pub(super) fn level_of_label(label: &str) -> &str {
    label
        .strip_prefix('_')
        .filter(|level| label_of_level(level) == label)
        .unwrap_or(label)
}

/// Whether a record holds parsed data, which a broken message must not replace.
pub(super) fn is_parsed(record: BagNode<'_>) -> bool {
    let own = record.child(OWN_VALUE).unwrap_or(record);
    !matches!(own.stored_value(), Some(Value::Text(_) | Value::Bytes(_)))
}

/// Plans one message.
pub(super) struct Edits<'a> {
    /// `None`: no record of a topic can be inside another.
    tree: Option<&'a Tree>,
    list: Vec<Edit>,
}

impl<'a> Edits<'a> {
    pub(super) const fn new(tree: Option<&'a Tree>) -> Self {
        Self {
            tree,
            list: Vec::new(),
        }
    }

    /// Replaces the data of a topic, and gives its record these attributes.
    pub(super) fn store(
        mut self,
        path: &Path<'static>,
        payload: Payload,
        mut attributes: Attributes,
    ) -> Vec<Edit> {
        self.keep_objects(path);
        let is_new = self.open_ancestors(path);
        let record = self
            .tree
            .filter(|_| !is_new)
            .and_then(|tree| tree.stored_node(path));
        let spelling = marks::attribute(
            SPELLING,
            payload.spelling.map(Value::Text).unwrap_or_default(),
        );
        if record.is_some_and(has_subtopics) && matches!(payload.document, Document::Scalar(_)) {
            self.replace(path, record, Some(payload.document));
            self.mark_child(path, OWN_VALUE, spelling);
        } else {
            self.replace(path, record, Some(payload.document));
            attributes = joined([&attributes, &spelling]);
        }
        self.mark(path, attributes);
        self.list
    }

    /// Removes the data of a topic, and the bags below the depth `top` that held only this topic.
    pub(super) fn clear(mut self, path: &Path<'static>, top: usize) -> Vec<Edit> {
        let Some(tree) = self.tree else {
            return vec![Edit::Remove { path: path.clone() }];
        };
        match tree.stored_node(path) {
            Some(record) if has_subtopics(record) => {
                self.replace(path, Some(record), None);
                for name in [STAMP, RETAINED, REMOVABLE] {
                    self.mark(path, marks::attribute(name, Value::Null));
                }
            }
            Some(record) if is_topic(record) => {
                let is_emptied =
                    |bag: &BagNode<'_>| bag.depth() > top && bag.len() == 1 && !is_topic(*bag);
                let outermost = record.ancestors().take_while(is_emptied).last();
                self.replace(&outermost.unwrap_or(record).path(), None, None);
            }
            // A field of another topic stays.
            Some(record) if !record.ancestors().any(is_topic) => self.replace(path, None, None),
            _ => {}
        }
        self.list
    }

    /// Marks the bags on a path that have the level `0`. 0.1 stored no marks, so such a bag would become a list.
    fn keep_objects(&mut self, path: &Path<'static>) {
        let Some(tree) = self.tree else { return };
        let zeros = path
            .step_texts()
            .enumerate()
            .filter(|(_, text)| *text == "0");
        for bag in zeros.filter_map(|(depth, _)| tree.stored_node(&path.head(depth))) {
            if Shape::of(bag.attributes()).is_none() && has_subtopics(bag) {
                let attributes = marks::attribute(marks::SHAPE, Shape::Object.name());
                self.mark(&bag.path(), attributes);
            }
        }
    }

    /// Turns a scalar or a list of another topic on the path into a bag. Returns whether there was one.
    fn open_ancestors(&mut self, path: &Path<'static>) -> bool {
        let Some(tree) = self.tree else { return false };
        let ancestors = (1..path.depth()).map_while(|depth| tree.stored_node(&path.head(depth)));
        let is_closed = |node: &BagNode<'_>| {
            !node.is_bag() || marks::items(*node).is_some() && !has_subtopics(*node)
        };
        let Some(closed) = ancestors
            .skip_while(|node| !is_topic(*node))
            .find(is_closed)
        else {
            return false;
        };
        // A subtopic wins over a field of its name.
        let own = is_topic(closed).then(|| (Text::new(OWN_VALUE), Document::of(closed)));
        self.replace(
            &closed.path(),
            None,
            Some(Document::Object(Members::from_iter(own))),
        );
        if let Some(spelling) = closed.attribute(SPELLING) {
            self.mark_child(
                &closed.path(),
                OWN_VALUE,
                marks::attribute(SPELLING, spelling.clone()),
            );
            self.mark(&closed.path(), marks::attribute(SPELLING, Value::Null));
        }
        true
    }

    /// Replaces the content of `old`, except the subtopics in it. `None` removes the content. The depth limit of a tree
    /// bounds the recursion.
    fn replace(
        &mut self,
        path: &Path<'static>,
        old: Option<BagNode<'_>>,
        document: Option<Document>,
    ) {
        let Some(old) = old.filter(|old| has_subtopics(*old)) else {
            return self.list.push(whole(path.clone(), document));
        };
        let fields = match document {
            Some(Document::Object(members)) => Vec::from_iter(members),
            Some(other) => vec![(Text::new(OWN_VALUE), other)],
            None => Vec::new(),
        };
        let labels = BTreeSet::from_iter(fields.iter().map(|(key, _)| label_of(key)));
        for child in old
            .children()
            .filter(|child| !is_topic(*child) && !child.is_overlay())
        {
            if !labels.contains(child.label().as_str()) {
                self.replace(&child.path(), Some(child), None);
            }
        }
        for (key, field) in fields {
            let label = label_of(&key);
            let child = old.child(&label);
            if let Ok(below) = path.child(&label)
                && !child.is_some_and(is_topic)
            {
                self.replace(&below, child, Some(field));
                if label != key.as_str() {
                    self.mark(&below, marks::attribute(marks::KEY, key));
                }
            }
        }
    }

    fn mark(&mut self, path: &Path<'static>, attributes: Attributes) {
        let path = path.clone();
        self.list.push(Edit::SetAttributes { path, attributes });
    }

    fn mark_child(&mut self, path: &Path<'static>, label: &str, attributes: Attributes) {
        if let Ok(child) = path.child(label) {
            self.mark(&child, attributes);
        }
    }
}

/// Unlike a merge, this keeps each null, which removes its attribute.
pub(super) fn joined<'a>(parts: impl IntoIterator<Item = &'a Attributes>) -> Attributes {
    let named = parts.into_iter().flat_map(Attributes::iter);
    named
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

fn whole(path: Path<'static>, document: Option<Document>) -> Edit {
    // A value has the type of its payload, whatever the previous message had.
    let placement = Placement {
        is_typed: true,
        ..Placement::default()
    };
    match document {
        None => Edit::Remove { path },
        Some(Document::Scalar(value)) => Edit::set(path, value),
        Some(document) => Edit::document(path, Action::Set(document, placement)),
    }
}

/// Whether a message has written this bag node as its record.
fn is_topic(node: BagNode<'_>) -> bool {
    node.attribute(STAMP).is_some() || node.attribute(RETAINED).is_some()
}

fn has_subtopics(node: BagNode<'_>) -> bool {
    node.stored_walk().any(|below| is_topic(below.node))
}
