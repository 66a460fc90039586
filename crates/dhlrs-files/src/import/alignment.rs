//! Completes the rows of a plain file with stored information that the format cannot express: item labels, list and
//! object markers, types and attachments.

mod stored_bag;

use std::collections::BTreeSet;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Attributes, Branch, Edit, Label, List, Row, Value};
use dhlrs_node::StoreHandle;
use dhlrs_path::Path;

use self::stored_bag::{BagKind, StoredBag};
use super::ImportOptions;
use super::batch::{BATCH_BYTES_MAX, Batch, Batcher};
use super::record::{list_mark, nested};
use super::splitter::whole_value;
use super::subtree::{
    SUBTREE_BYTES_MAX, Source, Subtree, children, descendants, is_list, is_place, label_by_key,
    top_label,
};
use crate::error::FileError;
use crate::export::record::RECORD_BYTES_MAX;
use crate::note::FileNote;
use crate::note::ambiguities::{DoubtKind, Doubts, shown};
use crate::stored::unfit;

/// A batch that has grown beyond this size is split again.
const ALIGNED_BYTES_MAX: usize = BATCH_BYTES_MAX * 5 / 4;

/// The kinds of file that have neither attributes nor the labels of items.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PlainForm {
    Document,
    /// A document whose top level is a list.
    List,
    Table,
}

/// A part of the content of a file.
#[derive(Clone)]
pub(super) enum Part {
    Batch(Batch),
    /// The whole document.
    Value(Value),
}

impl Part {
    pub(super) fn into_edit(self, path: Path<'static>) -> Edit {
        match self {
            Self::Batch(Batch { branch, .. }) => Edit::Merge { path, branch },
            Self::Value(value) => whole_value(path, value),
        }
    }
}

pub(super) struct Aligner<'a> {
    options: &'a ImportOptions,
    form: PlainForm,
    source: Source,
    path: Path<'static>,
    /// The stored bag node at the import path, kept until the first part of the file is processed.
    top: Option<Subtree>,
    /// The top-level bag node, and the other ancestors of the next row.
    open: Vec<OpenBag>,
    /// The result for the current part. The first row represents the top-level bag node.
    rows: Vec<Row>,
    /// Whether the store is a replica. `None`: the store has not been queried yet.
    is_replica: Option<bool>,
    /// The number of records merged with a stored record by position, excluding nested records.
    merged_records: u64,
    /// Whether a new list of records was given numbers as its labels.
    has_numbered: bool,
    /// The fields that are bags in the first stored records of a table.
    nested_fields: BTreeSet<String>,
    doubts: Doubts,
}

struct OpenBag {
    label: Label,
    /// The index of the bag's row in the result.
    at: usize,
    /// The number of the bag's children so far. `None`: in the file, the bag is an object or has keys.
    places: Option<usize>,
    is_in_item: bool,
    /// The mark that the bag gets if it has the label 0. `None`: it keeps its stored shape.
    shape: Option<Shape>,
    stored: Option<StoredBag>,
}

impl<'a> Aligner<'a> {
    pub(super) fn new(
        options: &'a ImportOptions,
        form: PlainForm,
        store: &StoreHandle,
        path: &Path<'static>,
        top: Option<Subtree>,
    ) -> Self {
        Self {
            options,
            form,
            source: Source {
                store: store.clone(),
                timeout: options.timeout,
            },
            path: path.clone(),
            top,
            open: Vec::new(),
            rows: Vec::new(),
            is_replica: None,
            merged_records: 0,
            has_numbered: false,
            nested_fields: BTreeSet::new(),
            doubts: Doubts::default(),
        }
    }

    /// Reads the top-level bag node from the store.
    pub(super) async fn reading(mut self) -> Result<Self, FileError> {
        self.top = self.source.subtree(&self.path, SUBTREE_BYTES_MAX).await?;
        Ok(self)
    }

    /// Returns the attributes to write at the top-level bag node, and the content. A replacement passes all its parts
    /// at once.
    pub(super) async fn align(
        &mut self,
        parts: Vec<Part>,
    ) -> Result<(Attributes, Vec<Part>), FileError> {
        for (at, bag) in self.open.iter_mut().enumerate() {
            bag.at = at;
        }
        let (mut value, mut rows, mut repeated) = (None, Vec::new(), None);
        for part in parts {
            match part {
                Part::Value(whole) => value = Some(whole),
                Part::Batch(batch) => {
                    let above = batch.branch.len().saturating_sub(batch.rows as usize);
                    repeated.get_or_insert(above);
                    rows.extend(batch.branch.into_rows().into_iter().skip(above));
                }
            }
        }
        let repeated = repeated.unwrap_or(0);
        self.close(repeated + 1).await?;
        let above = (0_u16..).zip(&self.open);
        self.rows = above
            .map(|(level, bag)| Row::bag(level.saturating_sub(1), bag.label.clone()))
            .collect();
        if self.open.is_empty() {
            let stored = self.top.take();
            let fields = stored
                .iter()
                .flat_map(|top| &top.below)
                .filter(|row| row.depth == 1 && row.value.is_none());
            self.nested_fields = fields.map(|row| row.label.to_string()).collect();
            let attributes = list_mark(self.form != PlainForm::Document);
            let top = Row {
                value,
                attributes,
                ..Row::bag(0, top_label()?)
            };
            let items = self.enter(top, &rows, stored, false).await?;
            self.add_all(&items).await?;
        }
        if self.form == PlainForm::Table {
            for record in Vec::from_iter(children(&rows)) {
                self.add_record(record[0].clone(), record[1..].to_vec())
                    .await?;
            }
        } else {
            self.add_all(&rows).await?;
        }
        let mut rows = std::mem::take(&mut self.rows);
        let top = rows.remove(0);
        let parts = match top.value {
            Some(value) => vec![Part::Value(value)],
            None => batches(rows, repeated)?,
        };
        Ok((top.attributes, parts))
    }

    pub(super) async fn notes(mut self) -> Vec<FileNote> {
        let mut notes = Vec::new();
        if self.merged_records > 0 && !self.options.replace {
            notes.push(FileNote::RecordsMerged(self.merged_records));
        }
        if self.has_numbered && is_replica(&self.source, &mut self.is_replica).await {
            notes.push(FileNote::NumberedInReplica);
        }
        // The content is already written, so a failed read only loses a note.
        let _ = self.close(0).await;
        notes.extend(self.doubts.0.into_iter().map(FileNote::Doubt));
        notes
    }

    /// Closes the open bags at this level and deeper.
    async fn close(&mut self, level: usize) -> Result<(), FileError> {
        let merges = !self.options.replace && !self.options.if_missing;
        while self.open.len() > level
            && let Some(bag) = self.open.pop()
        {
            let (true, Some(places), Some(mut stored)) = (merges, bag.places, bag.stored) else {
                continue;
            };
            // A numbered list that gets records has the note on merged records.
            let is_told = places > 0 && stored.is_numbered && self.merged_records > 0;
            let is_due = match stored.kind {
                BagKind::MarkedList => !is_told,
                BagKind::NumberedList => places == 0,
                _ => false,
            };
            if is_due && stored.children.next(&self.source).await?.is_some() {
                self.doubts.add(DoubtKind::ItemsKept, || {
                    format!(
                        "the list `{}` still has existing items that are not in the file",
                        stored.children.path
                    )
                });
            }
        }
        Ok(())
    }

    async fn add_all(&mut self, rows: &[Row]) -> Result<(), FileError> {
        for (at, row) in rows.iter().enumerate() {
            for item in self.add(row.clone(), descendants(rows, at)).await? {
                self.add(item, &[]).await?;
            }
        }
        Ok(())
    }

    /// `below` contains the row's descendants that are in the same part.
    async fn add(&mut self, mut row: Row, below: &[Row]) -> Result<Vec<Row>, FileError> {
        let is_item = marks::is_number(&row.label);
        let stored = self.pair(&mut row, below).await?;
        self.enter(row, below, stored, is_item).await
    }

    async fn add_record(&mut self, mut record: Row, mut cells: Vec<Row>) -> Result<(), FileError> {
        let mut stored = self.pair(&mut record, &cells).await?;
        if stored.as_ref().is_some_and(|stored| !stored.is_whole) {
            let path = self.path.child(&record.label)?;
            stored = self.source.subtree(&path, RECORD_BYTES_MAX).await?;
        }
        if let Some(stored) = &stored {
            (record.value, cells) = nested(&record.label, cells, stored, self.options);
            let has_items = children(&cells).all(|cell| marks::is_number(&cell[0].label));
            record
                .attributes
                .merge(&list_mark(has_items && is_list(&stored.own, &stored.below)));
        }
        for cell in &cells {
            if let Some(Value::Text(text)) = &cell.value
                && text
                    .strip_prefix('\'')
                    .is_some_and(|rest| rest.starts_with(['=', '+', '-', '@']))
                && stored
                    .iter()
                    .flat_map(|stored| &stored.below)
                    .all(|row| row.value != cell.value)
            {
                self.doubts.add(DoubtKind::ApostropheKept, || {
                    format!(
                        "the cell {} is stored with its leading apostrophe",
                        shown(text)
                    )
                });
            }
            if cell
                .label
                .split_once('.')
                .is_some_and(|(first, _)| self.nested_fields.contains(first))
                && stored
                    .iter()
                    .flat_map(|stored| &stored.below)
                    .all(|row| row.label != cell.label)
            {
                self.doubts.add(DoubtKind::DottedField, || {
                    format!(
                        "the column {} became a field with dots in its name",
                        shown(&cell.label)
                    )
                });
            }
        }
        let items = self.enter(record, &cells, stored, true).await?;
        self.add_all(&items).await?;
        self.add_all(&cells).await
    }

    /// Whether the first item of a list in the file is labelled by its key field.
    fn is_keyed(&self, first: &Row, below: &[Row]) -> bool {
        self.options
            .key
            .as_deref()
            .is_some_and(|key| match first.depth {
                0 => first.value.is_none(),
                _ => self.form != PlainForm::Table && label_by_key(below, key).is_some(),
            })
    }

    /// Finds the stored bag node that corresponds to a row. If the row is a list item, also sets its label and rank.
    async fn pair(&mut self, row: &mut Row, below: &[Row]) -> Result<Option<Subtree>, FileError> {
        self.close(usize::from(row.depth) + 1).await?;
        let is_keyed = is_place(&row.label, 0) && self.is_keyed(row, below);
        let Some(bag) = self.open.last_mut() else {
            return Ok(None);
        };
        let key = self.options.key.as_deref();
        let place = bag
            .places
            .filter(|place| !is_keyed && is_place(&row.label, *place));
        bag.places = place.map(|place| place + 1);
        if let Some(shape) = bag
            .shape
            .filter(|shape| is_place(&row.label, 0) && (*shape == Shape::Object || place.is_some()))
        {
            mark(&mut self.rows[bag.at], marks::SHAPE, shape.name());
        }
        let is_counted = place.is_some() && row.value.is_none() && !bag.is_in_item && key.is_none();
        let Some(stored) = &mut bag.stored else {
            self.has_numbered |= is_counted && place == Some(0);
            return Ok(None);
        };
        let found = stored.child(&self.source, &row.label, place, key).await?;
        if let Some(found) = &found
            && place.is_some()
            && !self.options.if_missing
            && found
                .below
                .iter()
                .any(|row| row.attributes.get("blob").is_some())
            && let [Some(old), Some(new)] =
                [&found.below[..], below].map(|rows| label_by_key(rows, "id"))
            && old.as_str() != new.trim_start_matches('\'')
            && old != new
        {
            self.doubts.add(DoubtKind::AttachmentPassed, || {
                format!(
                    "the record {} takes over the position and the attachments of {}",
                    shown(&new),
                    shown(&old)
                )
            });
        }
        let is_item = match stored.kind {
            BagKind::Object | BagKind::KeyedObject => false,
            _ if stored.sources.is_some() => place.is_some_and(|place| place >= stored.renumbered),
            BagKind::NumberedList => place.is_some() && !stored.children.has_passed(),
            BagKind::MarkedList => place.is_some() || found.is_some(),
            BagKind::KeyedList => true,
        };
        let around = &mut self.rows[bag.at];
        if is_item {
            let kept = found.as_ref().filter(|_| stored.renumbered == 0);
            if let Some(kept) = kept {
                stored.is_numbered &= row.label == kept.own.label;
                row.label = kept.own.label.clone();
            } else if !stored.is_numbered || is_replica(&self.source, &mut self.is_replica).await {
                let label =
                    dhlrs_json::document::last_label(self.source.store.append("", 0).path());
                row.label = Label::new(&label.to_string()).map_err(unfit)?;
                mark(around, marks::SHAPE, Shape::List.name());
                if !stored.has_stray_number {
                    mark(around, marks::NUMBERS, true);
                }
            }
            stored.rank_item(row, kept, self.options.replace);
        } else if self.options.replace
            && stored.sources.is_none()
            && found.is_none()
            && place == Some(0)
        {
            // A list replaces an object.
            around.attributes.remove(marks::SHAPE);
        }
        self.merged_records += u64::from(is_counted && found.is_some());
        self.has_numbered |= is_counted
            && found.is_none()
            && stored.sources.is_none()
            && marks::is_number(&row.label);
        Ok(found)
    }

    /// Adds a row to the result. If the row is a flat list but the store holds that list as a bag, the row's items are
    /// returned as the next rows.
    async fn enter(
        &mut self,
        mut row: Row,
        below: &[Row],
        stored: Option<Subtree>,
        is_item: bool,
    ) -> Result<Vec<Row>, FileError> {
        let is_list = Shape::of(&row.attributes).is_some()
            || row
                .value
                .as_ref()
                .is_some_and(|value| value.as_list().is_some());
        row.attributes.remove(marks::SHAPE);
        let kind = stored
            .as_ref()
            .filter(|_| is_list)
            .map_or(BagKind::Object, |stored| BagKind::of(stored, self.options));
        let mut items = Vec::new();
        if let Some(Subtree { own, .. }) = &stored {
            let shape = Shape::of(&own.attributes);
            let unfolds = own.value.is_none()
                && kind != BagKind::Object
                && (shape.is_some() || !self.options.replace);
            if let Some(flat) = row
                .value
                .take_if(|value| unfolds && value.as_list().is_some())
            {
                for (place, item) in flat.as_list().into_iter().flatten().enumerate() {
                    let label = Label::new(&place.to_string()).map_err(unfit)?;
                    items.push(Row::value(self.open.len() as u16, label, item.clone()));
                }
                if shape.is_none() && !items.is_empty() {
                    mark(&mut row, marks::SHAPE, Shape::List.name());
                }
            }
            if let (PlainForm::Document | PlainForm::List, Some(value), Some(stored)) =
                (self.form, &mut row.value, &own.value)
            {
                keep_types(value, stored);
            }
            if self.options.replace && row.value == own.value {
                keep_attributes(&mut row, own, self.form);
            }
        }
        if row.value.is_none() {
            let around = self.open.last();
            let path = around.map_or_else(
                || Some(self.path.clone()),
                |bag| bag.stored.as_ref()?.children.path.child(&row.label).ok(),
            );
            let is_in_item = is_item || around.is_some_and(|bag| bag.is_in_item);
            let is_new = stored.as_ref().is_none_or(|stored| {
                stored.own.value.is_some() || stored.is_whole && stored.below.is_empty()
            });
            let shape = match self.form {
                PlainForm::Table => None,
                _ if is_list => (is_new || Shape::of(&row.attributes) == Some(Shape::Object))
                    .then_some(Shape::List),
                _ => (is_new || self.options.replace).then_some(Shape::Object),
            };
            if shape == Some(Shape::Object)
                && stored.is_none()
                && below.is_empty()
                && !self.open.is_empty()
            {
                mark(&mut row, marks::SHAPE, Shape::Object.name());
            }
            let file = if items.is_empty() { below } else { &items };
            let stored = match stored.zip(path) {
                Some((stored, path)) => Some(self.meet(&mut row, file, stored, path, kind).await),
                None => None,
            };
            self.open.push(OpenBag {
                label: row.label.clone(),
                at: self.rows.len(),
                places: is_list.then_some(0),
                is_in_item,
                shape,
                stored,
            });
        }
        self.rows.push(row);
        Ok(items)
    }
}

/// A caller that may not query the kind of store may still import.
async fn is_replica(source: &Source, known: &mut Option<bool>) -> bool {
    if known.is_none() {
        *known = Some(source.store.conflicts("").await.is_ok());
    }
    *known == Some(true)
}

/// An export writes decimals, times, bytes and infinite floats as strings.
fn keep_types(value: &mut Value, stored: &Value) {
    match (&*value, stored) {
        (_, Value::Float(number)) if number.is_finite() => {}
        (
            Value::Text(text),
            Value::Float(_) | Value::Decimal(_) | Value::Timestamp(_) | Value::Bytes(_),
        ) if text.as_str() == stored.to_string() => *value = stored.clone(),
        (Value::List(list), Value::List(stored)) if list != stored => {
            let mut items = list.items().to_vec();
            for (item, stored) in items.iter_mut().zip(stored.items()) {
                keep_types(item, stored);
            }
            if let Ok(list) = List::new(items) {
                *value = Value::List(list);
            }
        }
        _ => {}
    }
}

/// Preserves an attachment and the object mark when a bag node is replaced.
fn keep_attributes(row: &mut Row, stored: &Row, form: PlainForm) {
    if marks::file_fields(stored.value.as_ref(), &stored.attributes).is_some() {
        let mut attributes = stored.attributes.clone();
        attributes.remove(marks::POSITION);
        row.attributes.merge(&attributes);
    } else if form == PlainForm::Table || Shape::of(&stored.attributes) == Some(Shape::Object) {
        copy(
            &[marks::SHAPE, marks::NUMBERS, marks::KEY],
            &stored.attributes,
            row,
        );
    }
}

fn batches(rows: Vec<Row>, repeated: usize) -> Result<Vec<Part>, FileError> {
    // The depth of a row takes one byte.
    if rows
        .iter()
        .map(|row| row.encoded_bytes() + 1)
        .sum::<usize>()
        <= ALIGNED_BYTES_MAX
    {
        let branch = Branch::from_rows(rows).map_err(unfit)?;
        let rows = (branch.len() - repeated) as u64;
        return Ok(vec![Part::Batch(Batch { branch, rows })]);
    }
    let mut batcher = Batcher::new();
    let mut batches = Vec::new();
    for row in rows {
        batches.extend(batcher.row(row).map_err(unfit)?);
    }
    Ok(batches
        .into_iter()
        .chain(batcher.finish())
        .map(Part::Batch)
        .collect())
}

fn mark(row: &mut Row, name: &'static str, value: impl Into<Value>) {
    row.attributes.merge(&marks::attribute(name, value));
}

fn copy(names: &[&'static str], stored: &Attributes, row: &mut Row) {
    for name in names {
        if let Some(value) = stored.get(name) {
            mark(row, name, value.clone());
        }
    }
}
