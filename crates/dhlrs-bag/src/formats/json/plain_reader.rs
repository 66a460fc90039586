//! Plain JSON: an object is a bag, a scalar a value, a flat list a List, any other list a bag.

use std::{collections::BTreeMap, collections::BTreeSet, io::Read};

use super::{JsonTokens, is_escaped_tag, key::Key, tokens::TokenKind, value::scalar};
use crate::{
    Attributes, LIST_ITEMS_MAX, Label, List, NODE_BYTES_MAX, Row, Value,
    formats::{
        FormatError, FormatErrorKind as Kind, Item, PENDING_ROWS_MAX, ReadLimits,
        item::{Leaf, Pending, Step, Steps},
    },
    marks::{self, Shape},
};

/// Reads plain JSON as rows.
///
/// A list of at most 4,096 scalars becomes a List. The items of other lists are labelled `0`, `1` …. If a key is
/// specified, each record is instead labelled with the value of its key field, and keeps that field. A record is
/// buffered until its key has been read. A nested list falls back to numbering if its first item lacks the key. It is
/// an error if no record has the key.
///
/// If a record has no field with the key's name, the key is treated as a path within the record, such as `state.id`.
/// The whole record is then buffered.
///
/// A key cannot be a label if it is empty, exceeds 255 bytes or contains control characters. Such a key causes an error
/// that [skips](FormatError::skipped_nodes) the node.
#[derive(Debug)]
pub struct PlainJsonReader<R> {
    reader: JsonTokens<R>,
    key: Option<Key>,
    was_keyed: bool,
    // The error for the first record that lacks the key. The error is reported only if no other record has the key.
    lacking: Option<FormatError>,
    open: Vec<Open>,
    pending: Pending,
    limits: ReadLimits,
    nodes: u64,
    // Whether the consumer of the rows is responsible for detecting duplicate labels.
    is_trusting: bool,
    // The attributes added to each bag that was a list in the JSON input.
    list_mark: Attributes,
    rules: Option<DocumentRules>,
    held: Held,
    // The keys that cannot be labels and have no row yet, by their labels.
    odd_keys: BTreeMap<Label, Value>,
}

/// The rules by which documents are stored.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct DocumentRules {
    /// Returns the label of a key that cannot be one.
    pub label_of: fn(&str) -> String,
    /// Returns the value that an object with this one member stands for, if any.
    pub typed_value: fn(&str, &Value) -> Result<Option<Value>, FormatError>,
}

// The beginning of an object that may be a type tag.
#[derive(Debug, Default)]
enum Held {
    #[default]
    Nothing,
    Brace,
    Key(Label),
    Member(Label, Value),
}

#[derive(Debug)]
enum Open {
    Object {
        depth: u16,
        labels: Option<BTreeSet<Label>>,
        // The destination of the next value.
        next: Option<Slot>,
        // The row that waits for the key field of this object.
        unnamed: Option<u64>,
        // The number of steps of the key path between a record and this object. For the key `state.id`, the object
        // `state` has 1. `None`: the object is not on the key path.
        key_steps: Option<usize>,
        // In a record: the value at the key's path.
        nested_key: Option<Value>,
    },
    // A list of which only scalars have been seen.
    Flat {
        slot: Slot,
        items: Vec<Value>,
        bytes: usize,
    },
    List {
        depth: u16,
        labels: Option<BTreeSet<Label>>,
        next: u64,
        labelled_by: LabelledBy,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LabelledBy {
    Number,
    Key,
    // Label the items by key if the first item has the key field; otherwise number them.
    FirstItem,
}

// The destination of a parsed value.
#[derive(Debug)]
enum Slot {
    Root,
    Child(u16, Label),
    // A record whose label will be read from its key field.
    Unnamed(u16),
    // A child whose key cannot be a label.
    Skipped(u16, FormatError),
}

impl<R: Read> PlainJsonReader<R> {
    /// Reads `input`; `key` is the field that labels the records of lists.
    pub fn new(input: R, key: Option<String>) -> Self {
        Self::with_limits(input, key, ReadLimits::STREAM)
    }

    /// Reads `input` within limits.
    pub fn with_limits(input: R, key: Option<String>, limits: ReadLimits) -> Self {
        Self {
            reader: JsonTokens::with_limit(input, limits.bytes_max),
            key: key.map(Key::new),
            was_keyed: false,
            lacking: None,
            open: Vec::new(),
            pending: Pending::new(PENDING_ROWS_MAX),
            limits,
            nodes: 0,
            is_trusting: false,
            list_mark: Attributes::new(),
            rules: None,
            held: Held::Nothing,
            odd_keys: BTreeMap::new(),
        }
    }

    /// Adds a list marker attribute to each bag that was a list in the JSON input. The root's marker is emitted before
    /// any rows.
    #[doc(hidden)]
    #[must_use]
    pub fn marking_lists(mut self) -> Self {
        self.list_mark = marks::attribute(marks::SHAPE, Shape::List.name());
        self
    }

    /// Reads keys and type tags as the write of a document does.
    #[doc(hidden)]
    #[must_use]
    pub fn with_rules(mut self, rules: DocumentRules) -> Self {
        self.rules = Some(rules);
        self
    }

    // Skips duplicate detection, which needs an index of all labels. The tree being built already has such an index.
    pub(crate) fn whole(input: R, limits: ReadLimits) -> Self {
        Self {
            is_trusting: true,
            ..Self::with_limits(input, None, limits)
        }
    }

    fn labels(&self) -> Option<BTreeSet<Label>> {
        (!self.is_trusting).then(BTreeSet::new)
    }

    fn token_or_tag(
        &mut self,
        token: TokenKind,
        rules: DocumentRules,
    ) -> Result<Step, FormatError> {
        self.held = match (std::mem::take(&mut self.held), token) {
            (Held::Brace, TokenKind::Key)
                if self.reader.key().starts_with('$')
                    && let Ok(key) = self.label(self.reader.key()) =>
            {
                Held::Key(key)
            }
            (
                Held::Key(key),
                TokenKind::Text | TokenKind::Number | TokenKind::Bool(_) | TokenKind::Null,
            ) => Held::Member(key, scalar(&self.reader, token)?),
            (mut held, _) => {
                if let (Held::Member(key, member), TokenKind::ObjectEnd) = (&held, token)
                    && let Some(value) = (rules.typed_value)(key, member)
                        .map_err(|error| self.reader.place(error))?
                {
                    return self.value(value);
                }
                if let (Held::Member(key, member), TokenKind::ObjectEnd) = (&mut held, token)
                    && is_escaped_tag(&key[1..], member)
                {
                    *key = self.label(&key[1..])?;
                }
                self.release(held)?;
                if token != TokenKind::ObjectStart {
                    return self.token(token);
                }
                Held::Brace
            }
        };
        Ok(Step::Queued)
    }

    // Reads the held tokens as the beginning of an ordinary object.
    fn release(&mut self, held: Held) -> Result<(), FormatError> {
        if !matches!(held, Held::Nothing) {
            self.token(TokenKind::ObjectStart)?;
        }
        if let Held::Key(key) | Held::Member(key, _) = &held {
            self.key(Ok(key.clone()))?;
        }
        if let Held::Member(_, member) = held
            && let Step::Leaf(leaf) = self.value(member)?
        {
            self.pending.push(Item::Row(leaf.into()));
        }
        Ok(())
    }

    fn label_of_key(&mut self) -> Result<Label, FormatError> {
        let key = self.reader.key();
        match (self.label(key), self.rules) {
            (Err(_), Some(rules)) => {
                let label = self.label(&(rules.label_of)(key))?;
                self.odd_keys.insert(label.clone(), key.into());
                Ok(label)
            }
            (label, _) => label,
        }
    }

    fn token(&mut self, token: TokenKind) -> Result<Step, FormatError> {
        match token {
            TokenKind::Key => {
                let label = self.label_of_key();
                self.key(label).map(|()| Step::Queued)
            }
            TokenKind::ObjectStart => {
                let slot = self.slot(true)?;
                let key_steps = match &slot {
                    Slot::Unnamed(_) => Some(0),
                    Slot::Child(_, label) => self.key_steps(label),
                    Slot::Root | Slot::Skipped(..) => None,
                };
                let (depth, unnamed) = self.open_bag(slot, Attributes::new())?;
                self.open.push(Open::Object {
                    depth,
                    labels: self.labels(),
                    next: None,
                    unnamed,
                    key_steps,
                    nested_key: None,
                });
                Ok(Step::Queued)
            }
            TokenKind::ListStart => {
                let slot = self.slot(false)?;
                self.open.push(Open::Flat {
                    slot,
                    items: Vec::new(),
                    bytes: 0,
                });
                Ok(Step::Queued)
            }
            TokenKind::ObjectEnd | TokenKind::ListEnd => self.close(),
            token => {
                let value = scalar(&self.reader, token)?;
                self.value(value)
            }
        }
    }

    fn key(&mut self, label: Result<Label, FormatError>) -> Result<(), FormatError> {
        if let Some(Open::Object {
            depth,
            labels,
            next,
            ..
        }) = self.open.last_mut()
        {
            if let (Some(labels), Ok(label)) = (labels, &label)
                && !labels.insert(label.clone())
            {
                return Err(self
                    .reader
                    .error(Kind::DuplicateLabel, "this key appears twice"));
            }
            *next = Some(match label {
                Ok(label) => Slot::Child(*depth, label),
                Err(error) => Slot::Skipped(*depth, error),
            });
        }
        Ok(())
    }

    fn value(&mut self, value: Value) -> Result<Step, FormatError> {
        if let Some(Open::Flat { items, bytes, .. }) = self.open.last_mut() {
            *bytes += value.encoded_bytes();
            if *bytes > NODE_BYTES_MAX {
                let message = format!(
                    "the list has more than {NODE_BYTES_MAX} bytes, the limit for a bag node"
                );
                return Err(self.reader.error(Kind::TooLarge, message));
            }
            items.push(value);
            if items.len() > LIST_ITEMS_MAX {
                self.unfold()?;
            }
            return Ok(Step::Queued);
        }
        let slot = self.slot(false)?;
        self.place(slot, value)
    }

    fn close(&mut self) -> Result<Step, FormatError> {
        if let Some(Open::Object {
            unnamed: Some(row),
            nested_key,
            ..
        }) = self.open.last_mut()
            && let Some(value) = nested_key.take()
            && self.pending.is_open(*row)
        {
            self.name_record(&value)?;
        }
        match self.open.pop() {
            Some(Open::Flat { slot, items, .. }) => {
                let list = List::new(items)
                    .map_err(|cause| self.reader.error(Kind::TooLarge, cause.to_string()))?;
                self.place(slot, Value::List(list))
            }
            Some(Open::Object {
                unnamed: Some(row), ..
            }) if self.pending.is_open(row) => {
                let (label, lacking) = (self.label("0")?, self.no_key());
                let Some(Open::List {
                    next,
                    labelled_by: labelled_by @ LabelledBy::FirstItem,
                    ..
                }) = self.open.last_mut()
                else {
                    return Err(lacking);
                };
                (*next, *labelled_by) = (1, LabelledBy::Number);
                self.lacking.get_or_insert(lacking);
                if let Some(row) = self.pending.complete(row) {
                    row.label = label;
                }
                Ok(Step::Queued)
            }
            _ => Ok(Step::Queued),
        }
    }

    // Returns where the next value belongs in the tree. That value is not a scalar, so an open flat list is first
    // converted to a bag.
    fn slot(&mut self, has_fields: bool) -> Result<Slot, FormatError> {
        if matches!(self.open.last(), Some(Open::Flat { .. })) {
            self.unfold()?;
        }
        Ok(match self.open.last_mut() {
            Some(Open::Object { next, .. }) => next.take().unwrap_or(Slot::Root),
            Some(Open::List {
                depth,
                next,
                labelled_by,
                ..
            }) => match (*labelled_by, has_fields) {
                (LabelledBy::Key | LabelledBy::FirstItem, true) => Slot::Unnamed(*depth),
                (LabelledBy::Key, false) => return Err(self.no_key()),
                (LabelledBy::Number | LabelledBy::FirstItem, _) => {
                    let is_first = *labelled_by == LabelledBy::FirstItem;
                    *labelled_by = LabelledBy::Number;
                    let (depth, index) = (*depth, *next);
                    *next += 1;
                    if is_first {
                        let lacking = self.no_key();
                        self.lacking.get_or_insert(lacking);
                    }
                    Slot::Child(depth, self.label(&index.to_string())?)
                }
            },
            Some(Open::Flat { .. }) | None => Slot::Root,
        })
    }

    fn unfold(&mut self) -> Result<(), FormatError> {
        let Some(Open::Flat { slot, items, .. }) = self.open.pop() else {
            return Ok(());
        };
        let is_document = self.open.is_empty();
        let (depth, _) = self.open_bag(slot, self.list_mark.clone())?;
        self.open.push(Open::List {
            depth,
            labels: self.labels(),
            next: 0,
            labelled_by: match (&self.key, is_document) {
                (None, _) => LabelledBy::Number,
                (Some(_), true) => LabelledBy::Key,
                (Some(_), false) => LabelledBy::FirstItem,
            },
        });
        for item in items {
            let slot = self.slot(false)?;
            if let Step::Leaf(leaf) = self.place(slot, item)? {
                self.pending.push(Item::Row(leaf.into()));
            }
        }
        Ok(())
    }

    fn place(&mut self, slot: Slot, value: Value) -> Result<Step, FormatError> {
        match slot {
            Slot::Root => {
                self.pending.push(Item::RootValue(value));
                Ok(Step::Queued)
            }
            Slot::Child(depth, label) => {
                self.check(depth)?;
                self.note_field(&label, &value)?;
                if let Some(key) = self.odd_keys.remove(&label) {
                    self.pending.push(Item::Row(Row {
                        attributes: marks::attribute(marks::KEY, key),
                        ..Row::value(depth, label, value)
                    }));
                    return Ok(Step::Queued);
                }
                Ok(self.pending.pass(Leaf {
                    depth,
                    label,
                    value,
                }))
            }
            Slot::Skipped(depth, error) => {
                self.check(depth)?;
                self.pending.push_skipped(depth, error);
                Ok(Step::Queued)
            }
            Slot::Unnamed(_) => Err(self.no_key()),
        }
    }

    // Opens a bag. Returns the depth of its children, and the bag's pending row if the bag has no label yet.
    fn open_bag(
        &mut self,
        slot: Slot,
        mut attributes: Attributes,
    ) -> Result<(u16, Option<u64>), FormatError> {
        match slot {
            Slot::Root => {
                if !attributes.is_empty() {
                    self.pending.push(Item::RootAttributes(attributes));
                }
                Ok((0, None))
            }
            Slot::Child(depth, label) => {
                self.check(depth)?;
                if let Some(key) = self.odd_keys.remove(&label) {
                    attributes.merge(&marks::attribute(marks::KEY, key));
                }
                self.pending.push(Item::Row(Row {
                    attributes,
                    ..Row::bag(depth, label)
                }));
                Ok((depth + 1, None))
            }
            Slot::Skipped(depth, error) => {
                self.check(depth)?;
                self.pending.push_skipped(depth, error);
                Ok((depth + 1, None))
            }
            Slot::Unnamed(depth) => {
                self.check(depth)?;
                let placeholder = self.label("0")?;
                Ok((
                    depth + 1,
                    Some(self.pending.push_open(Row::bag(depth, placeholder))),
                ))
            }
        }
    }

    // Returns the number of steps of the key path between a record and the child `label` of the innermost object.
    // `None`: the child is not on the key path.
    fn key_steps(&self, label: &Label) -> Option<usize> {
        let Open::Object { key_steps, .. } = self.open.last()? else {
            return None;
        };
        let steps = (*key_steps)?;
        (self.key.as_ref()?.labels.get(steps)? == label.as_str()).then_some(steps + 1)
    }

    // If the field's name equals the key, its value becomes the record's label immediately. A value found by following
    // the key as a path is only remembered, because a field with the exact name may still follow.
    fn note_field(&mut self, field: &Label, value: &Value) -> Result<(), FormatError> {
        let Some(key) = &self.key else {
            return Ok(());
        };
        if key.name == field.as_str() {
            return self.name_record(value);
        }
        let steps = self.key_steps(field);
        let steps = steps.filter(|steps| *steps == key.labels.len());
        let record = steps.and_then(|steps| self.open.iter_mut().nth_back(steps - 1));
        if let Some(Open::Object { nested_key, .. }) = record {
            *nested_key = Some(value.clone());
        }
        Ok(())
    }

    // Uses `value` as the label of the innermost object, if that object is a record.
    fn name_record(&mut self, value: &Value) -> Result<(), FormatError> {
        let Some(Open::Object {
            unnamed: Some(row), ..
        }) = self.open.last()
        else {
            return Ok(());
        };
        let row = *row;
        let field = self.key.as_ref().map_or("", |key| &key.name);
        let around = (self.open.len().checked_sub(2)).and_then(|at| self.open.get_mut(at));
        let Some(Open::List {
            labels,
            labelled_by,
            ..
        }) = around
        else {
            return Ok(());
        };
        let text = match value {
            Value::Text(_) | Value::Int(_) => value.to_string(),
            _ if *labelled_by == LabelledBy::FirstItem => return Ok(()),
            other => {
                let message = format!(
                    "the key `{field}` is {}; a label must be a string or an integer",
                    other.type_name()
                );
                return Err(self.reader.error(Kind::MissingKey, message));
            }
        };
        *labelled_by = LabelledBy::Key;
        self.was_keyed = true;
        let label = match label_of(&self.reader, &text) {
            Err(error) => {
                self.pending.skip(row, error);
                return Ok(());
            }
            Ok(label) => label,
        };
        if (labels.as_mut()).is_some_and(|labels| !labels.insert(label.clone())) {
            let message = format!("another record has the key `{label}` too");
            return Err(self.reader.error(Kind::DuplicateKey, message));
        }
        if let Some(row) = self.pending.complete(row) {
            row.label = label;
        }
        Ok(())
    }

    // Checks that one more node at this depth is within the limits.
    fn check(&mut self, depth: u16) -> Result<(), FormatError> {
        self.nodes += 1;
        (self.limits.check_depth(usize::from(depth)))
            .and_then(|()| self.limits.check_nodes(self.nodes))
            .map_err(|error| self.reader.place(error))
    }

    fn label(&self, text: &str) -> Result<Label, FormatError> {
        label_of(&self.reader, text)
    }

    fn no_key(&self) -> FormatError {
        let key = self.key.as_ref().map_or("", |key| &key.name);
        self.reader.error(
            Kind::MissingKey,
            format!("a record is missing the key `{key}`"),
        )
    }
}

impl<R: Read> Steps for PlainJsonReader<R> {
    fn pending(&mut self) -> &mut Pending {
        &mut self.pending
    }

    fn step(&mut self) -> Result<Step, FormatError> {
        if self.pending.is_full() {
            let message = format!(
                "a record has more than {PENDING_ROWS_MAX} bag nodes before its key field; put the key field first"
            );
            return Err(self.reader.error(Kind::TooLarge, message));
        }
        match self.reader.next_kind()? {
            Some(token) if let Some(rules) = self.rules => self.token_or_tag(token, rules),
            Some(token) => self.token(token),
            None => match self.lacking.take().filter(|_| !self.was_keyed) {
                Some(error) => Err(error),
                None => Ok(Step::End),
            },
        }
    }

    fn placed(&self, error: FormatError) -> FormatError {
        self.reader.place(error)
    }
}

impl<R: Read> Iterator for PlainJsonReader<R> {
    type Item = Result<Item, FormatError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_item().transpose()
    }
}

fn label_of<R: Read>(reader: &JsonTokens<R>, text: &str) -> Result<Label, FormatError> {
    if text.is_empty() {
        let detail = "an empty key; a label must have at least one byte";
        return Err(reader.error(Kind::BadLabel, detail));
    }
    Label::new(text).map_err(|cause| {
        let detail = format!("cannot be a label: {cause}");
        reader.error(Kind::BadLabel, detail)
    })
}
