//! Gives the rows of a plain file the parts of the stored bag nodes that it cannot spell: labels of items, marks, types and files.

use dhlrs_bag::marks::{self, Rank, Shape};
use dhlrs_bag::{Attributes, Branch, Edit, LIST_ITEMS_MAX, Label, List, Row, Value};
use dhlrs_json::document::OldContent;
use dhlrs_node::{Error, StoreHandle};
use dhlrs_path::Path;

use super::ImportOptions;
use super::batch::{BATCH_BYTES_MAX, Batch, Batcher};
use super::cutting::whole_value;
use super::record::nested;
use super::subtree::{Children, SUBTREE_BYTES_MAX, Source, Subtree, label_by_key, top_label};
use crate::error::FileError;
use crate::export::record::RECORD_BYTES_MAX;
use crate::note::FileNote;
use crate::stored::unfit;

/// A batch that has grown beyond this size is cut again.
const ALIGNED_BYTES_MAX: usize = BATCH_BYTES_MAX * 5 / 4;

/// The kinds of file that have neither attributes nor the labels of items.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PlainForm {
    Document,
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
    /// The stored top, until the first part takes it.
    top: Option<Subtree>,
    /// The top and the bags above the next row.
    open: Vec<OpenBag>,
    /// The result for the present part. The first row stands for the top.
    rows: Vec<Row>,
    /// `None`: the store was not asked yet.
    is_replica: Option<bool>,
    /// The records that met a stored one at their place, without those in other records.
    merged_records: u64,
    /// Whether a new list of records has got numbers as its labels.
    has_numbered: bool,
}

struct OpenBag {
    label: Label,
    /// The index of its row in the result.
    at: usize,
    /// The number of its children so far. `None`: the file has not labelled them 0, 1, 2 …
    places: Option<u64>,
    is_in_item: bool,
    stored: Option<StoredBag>,
}

struct StoredBag {
    children: Children,
    attributes: Attributes,
    kind: BagKind,
    /// Whether each item so far has its place as its label.
    is_numbered: bool,
    /// The highest rank of the file's items so far.
    rank: Option<Rank>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum BagKind {
    Object,
    /// A list by its labels, or an empty flat list.
    NumberedList,
    MarkedList,
    /// A marked list whose records have the key of the import.
    KeyedList,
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
        }
    }

    /// Takes the top from the store.
    pub(super) async fn reading(mut self) -> Result<Self, FileError> {
        self.top = self.source.subtree(&self.path, SUBTREE_BYTES_MAX).await?;
        Ok(self)
    }

    /// Returns the attributes to write at the top, and the content.
    pub(super) async fn align(&mut self, part: Part) -> Result<(Attributes, Vec<Part>), FileError> {
        for (at, bag) in self.open.iter_mut().enumerate() {
            bag.at = at;
        }
        let (value, rows, repeated) = match part {
            Part::Value(value) => (Some(value), Vec::new(), 0),
            Part::Batch(Batch { branch, rows }) => {
                let repeated = branch.len().saturating_sub(rows as usize);
                (None, branch.into_rows(), repeated)
            }
        };
        self.open.truncate(repeated + 1);
        let above = (0_u16..).zip(&self.open);
        self.rows = above
            .map(|(level, bag)| Row::bag(level.saturating_sub(1), bag.label.clone()))
            .collect();
        if self.open.is_empty() {
            let stored = self.top.take();
            let items = self.enter(
                Row {
                    value,
                    ..Row::bag(0, top_label()?)
                },
                stored,
                false,
            )?;
            self.add_all(items).await?;
        }
        let mut rows = rows.into_iter().skip(repeated).peekable();
        match self.form {
            PlainForm::Document => self.add_all(rows).await?,
            PlainForm::Table => {
                while let Some(record) = rows.next() {
                    let cells = std::iter::from_fn(|| rows.next_if(|row| row.depth > 0)).collect();
                    self.add_record(record, cells).await?;
                }
            }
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
        notes
    }

    async fn add_all(&mut self, rows: impl IntoIterator<Item = Row>) -> Result<(), FileError> {
        for row in rows {
            for item in self.add(row).await? {
                self.add(item).await?;
            }
        }
        Ok(())
    }

    async fn add(&mut self, mut row: Row) -> Result<Vec<Row>, FileError> {
        let is_item = marks::is_number(&row.label);
        let stored = self.pair(&mut row).await?;
        self.enter(row, stored, is_item)
    }

    async fn add_record(&mut self, mut record: Row, mut cells: Vec<Row>) -> Result<(), FileError> {
        let mut stored = self.pair(&mut record).await?;
        if stored.as_ref().is_some_and(|stored| !stored.is_whole) {
            let path = self.path.child(&record.label)?;
            stored = self.source.subtree(&path, RECORD_BYTES_MAX).await?;
        }
        if let Some(stored) = &stored {
            (record.value, cells) = nested(&record.label, cells, stored, self.options);
        }
        let items = self.enter(record, stored, true)?;
        self.add_all(items.into_iter().chain(cells)).await
    }

    /// Finds the stored bag node that a row means. The row of an item gets its label and its rank.
    async fn pair(&mut self, row: &mut Row) -> Result<Option<Subtree>, FileError> {
        self.open.truncate(usize::from(row.depth) + 1);
        let Some(bag) = self.open.last_mut() else {
            return Ok(None);
        };
        let key = self.options.key.as_deref();
        let is_keyed_row = self.form == PlainForm::Table && row.depth == 0 && key.is_some();
        let place = bag
            .places
            .filter(|place| !is_keyed_row && is_place(&row.label, *place));
        bag.places = place.map(|place| place + 1);
        let is_counted = place.is_some() && row.value.is_none() && !bag.is_in_item && key.is_none();
        let Some(stored) = &mut bag.stored else {
            self.has_numbered |= is_counted && place == Some(0);
            return Ok(None);
        };
        let found = stored
            .child(&self.source, &row.label, place.is_some(), key)
            .await?;
        let is_item = match stored.kind {
            BagKind::Object => false,
            BagKind::NumberedList => place.is_some() && !stored.children.has_passed(),
            BagKind::MarkedList => place.is_some() || found.is_some(),
            BagKind::KeyedList => true,
        };
        let around = &mut self.rows[bag.at];
        if is_item {
            if self.options.replace {
                copy(&[marks::SHAPE, marks::NUMBERS], &stored.attributes, around);
            }
            if let Some(found) = &found {
                stored.is_numbered &= row.label == found.own.label;
                row.label = found.own.label.clone();
            } else if !stored.is_numbered || is_replica(&self.source, &mut self.is_replica).await {
                let documents = self.source.store.documents(self.source.timeout);
                let label = OldContent::<Error>::new_label(&documents);
                row.label = Label::new(&label.to_string()).map_err(unfit)?;
                mark(around, marks::SHAPE, Shape::List.name());
                mark(around, marks::NUMBERS, true);
            }
            stored.rank_item(row, found.as_ref(), self.options.replace);
        } else if place == Some(0) && found.is_none() && self.options.replace {
            // A list replaces an object.
            around.attributes.remove(marks::SHAPE);
        }
        self.merged_records += u64::from(is_counted && found.is_some());
        self.has_numbered |= is_counted && found.is_none() && marks::is_number(&row.label);
        Ok(found)
    }

    /// Adds a row to the result. If it is a flat list and the stored list is a bag, its items are returned as the next rows.
    fn enter(
        &mut self,
        mut row: Row,
        stored: Option<Subtree>,
        is_item: bool,
    ) -> Result<Vec<Row>, FileError> {
        let kind = stored.as_ref().map_or(BagKind::Object, |stored| {
            BagKind::of(stored, self.options.key.as_deref())
        });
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
                if self.options.replace {
                    copy(&[marks::SHAPE, marks::NUMBERS], &own.attributes, &mut row);
                } else if shape.is_none() && !items.is_empty() {
                    mark(&mut row, marks::SHAPE, Shape::List.name());
                }
            }
            if let (PlainForm::Document, Some(value), Some(stored)) =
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
            self.open.push(OpenBag {
                label: row.label.clone(),
                at: self.rows.len(),
                places: Some(0),
                is_in_item: is_item || around.is_some_and(|bag| bag.is_in_item),
                stored: stored.zip(path).map(|(stored, path)| StoredBag {
                    attributes: stored.own.attributes.clone(),
                    children: Children::new(path, stored, kind != BagKind::Object),
                    kind,
                    is_numbered: kind != BagKind::KeyedList,
                    rank: None,
                }),
            });
        }
        self.rows.push(row);
        Ok(items)
    }
}

impl StoredBag {
    async fn child(
        &mut self,
        source: &Source,
        label: &Label,
        is_place: bool,
        key: Option<&str>,
    ) -> Result<Option<Subtree>, FileError> {
        if self.kind != BagKind::MarkedList || !is_place {
            let key = key.filter(|_| self.kind == BagKind::KeyedList);
            return self.children.find(source, label, key).await;
        }
        while let Some(child) = self.children.next(source).await? {
            if marks::is_item(&child.own.label) {
                return Ok(Some(child));
            }
        }
        Ok(None)
    }

    /// A merge puts a new item last. A replacement puts each item behind the previous one of the file.
    fn rank_item(&mut self, row: &mut Row, found: Option<&Subtree>, replaces: bool) {
        let rank_of = |row: &Row| Rank::of(&row.label, &row.attributes);
        match found {
            Some(found) if replaces => copy(&[marks::POSITION], &found.own.attributes, row),
            Some(_) => return,
            None if replaces => {}
            None => {
                self.rank = self
                    .rank
                    .take()
                    .max(self.children.last.as_ref().map(rank_of))
            }
        }
        if marks::is_item(&row.label) && self.rank > Some(rank_of(row)) {
            let ranks = Rank::ascending(&["", &row.label], vec![self.rank.take(), None]);
            mark(row, marks::POSITION, ranks[1].to_value(&row.label));
        }
        self.rank = Some(rank_of(row));
    }
}

impl BagKind {
    fn of(stored: &Subtree, key: Option<&str>) -> Self {
        let children = || stored.below.iter().filter(|row| row.depth == 0);
        let is_inner = |row: &Row| {
            row.value
                .as_ref()
                .is_none_or(|value| value.as_list().is_some())
        };
        let is_list = match (&stored.own.value, Shape::of(&stored.own.attributes)) {
            (None, Some(Shape::List)) if children().all(|row| marks::is_item(&row.label)) => {
                let mut items = stored.below.chunk_by(|_, next| next.depth > 0);
                return match key.and_then(|key| label_by_key(&items.next()?[1..], key)) {
                    Some(_) => Self::KeyedList,
                    None => Self::MarkedList,
                };
            }
            (None, Some(_)) => false,
            (None, None) => {
                children()
                    .zip(0..)
                    .all(|(row, place)| is_place(&row.label, place))
                    && (children().any(is_inner) || children().count() > LIST_ITEMS_MAX)
            }
            (Some(value), _) => value.as_list().is_some_and(<[Value]>::is_empty),
        };
        // The numbers may be the keys of the records.
        match is_list && key.is_none() {
            true => Self::NumberedList,
            false => Self::Object,
        }
    }
}

/// A key without the right to ask may still import.
async fn is_replica(source: &Source, known: &mut Option<bool>) -> bool {
    if known.is_none() {
        let documents = source.store.documents(source.timeout);
        *known = Some(
            OldContent::<Error>::is_replica(&documents)
                .await
                .unwrap_or(false),
        );
    }
    *known == Some(true)
}

/// An export spells decimals, times, bytes and infinite floats as texts.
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

/// Lets an attachment and the mark of an object outlive a replacement. In a document, only an item shows that a bag is a list.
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
    let branch = Branch::from_rows(rows).map_err(unfit)?;
    if branch.encoded_bytes() <= ALIGNED_BYTES_MAX {
        let rows = (branch.len() - repeated) as u64;
        return Ok(vec![Part::Batch(Batch { branch, rows })]);
    }
    let mut batcher = Batcher::new();
    let mut batches = Vec::new();
    for row in branch.into_rows() {
        batches.extend(batcher.row(row).map_err(unfit)?);
    }
    Ok(batches
        .into_iter()
        .chain(batcher.finish())
        .map(Part::Batch)
        .collect())
}

fn is_place(label: &str, place: u64) -> bool {
    marks::is_number(label) && label.parse() == Ok(place)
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
