//! The stored content that a file is matched against. It is streamed alongside the file, so neither
//! has to fit in memory.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, LIST_ITEMS_MAX, Label, Row, Value};
use dhlrs_node::{RowStream, StoreHandle};
use dhlrs_path::{DEPTH_MAX, Path};
use dhlrs_wire::{RefusalKind, View};

use crate::error::{FileError, FileErrorKind};
use crate::stored::{branch_row, unfit};

/// A bag larger than this is read child by child.
pub(super) const SUBTREE_BYTES_MAX: usize = 128 * 1024;
/// The maximum number of children of a large bag that are looked up by path. Beyond this limit, all children are
/// scanned in order.
const LOOKUPS_MAX: usize = 64;
/// The maximum size of the children buffered until the file refers to them. Children that do not
/// fit are reread by path.
const PASSED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A stored bag node with its descendants.
pub(super) struct Subtree {
    pub(super) own: Row,
    /// The descendants in pre-order, with list items in list order. Direct children have depth 0.
    pub(super) below: Vec<Row>,
    /// Whether `below` is complete. If `false`, it contains only the first rows.
    pub(super) is_whole: bool,
}

impl Subtree {
    pub(super) fn of(node: BagNode<'_>) -> Self {
        let row = |depth, node: BagNode<'_>| Row {
            value: node.value().cloned(),
            attributes: node.attributes().clone(),
            ..Row::bag(depth, node.label().clone())
        };
        let below = node.walk().in_list_order();
        Self {
            own: row(0, node),
            below: below
                .map(|visited| row(visited.depth, visited.node))
                .collect(),
            is_whole: true,
        }
    }
}

/// Splits the descendants of a bag into its children, each with its own descendants.
pub(super) fn children(below: &[Row]) -> impl Iterator<Item = &[Row]> {
    below.chunk_by(|_, next| next.depth > below[0].depth)
}

/// The descendants of the row at an index.
pub(super) fn descendants(rows: &[Row], at: usize) -> &[Row] {
    children(&rows[at..]).next().map_or(&[], |own| &own[1..])
}

/// Whether a bag node is a bag that JSON represents as a list.
pub(super) fn is_list(own: &Row, below: &[Row]) -> bool {
    let items = || children(below).map(|item| &item[0]);
    let is_inner = |row: &Row| {
        row.value
            .as_ref()
            .is_none_or(|value| value.as_list().is_some())
    };
    own.value.is_none()
        && match Shape::of(&own.attributes) {
            Some(shape) => shape == Shape::List && items().all(|row| marks::is_item(&row.label)),
            None => {
                items()
                    .zip(0..)
                    .all(|(row, place)| is_place(&row.label, place))
                    && (items().any(is_inner) || items().count() > LIST_ITEMS_MAX)
            }
        }
}

pub(super) fn is_place(label: &str, place: usize) -> bool {
    marks::is_number(label) && label.parse() == Ok(place)
}

/// Returns the label that the field `key` gives to a record. `rows` are the record's descendants.
pub(super) fn label_by_key(rows: &[Row], key: &str) -> Option<Label> {
    let top = rows.first()?.depth;
    let mut field = Vec::new();
    let row = rows.iter().take_while(|row| row.depth >= top).find(|row| {
        field.truncate(usize::from(row.depth - top));
        field.push(row.label.as_str());
        field.join(".") == key
    })?;
    match row.value.as_ref()? {
        value @ (Value::Text(_) | Value::Int(_)) => Label::new(&value.to_string()).ok(),
        _ => None,
    }
}

/// The store, with the timeout of its reads.
pub(super) struct Source {
    pub(super) store: StoreHandle,
    pub(super) timeout: Duration,
}

impl Source {
    pub(super) async fn subtree(
        &self,
        path: &Path<'static>,
        bytes_max: usize,
    ) -> Result<Option<Subtree>, FileError> {
        let Some((own, mut rows)) = self.open(path).await? else {
            return Ok(None);
        };
        let mut below = Vec::new();
        let mut bytes = 0;
        while bytes <= bytes_max
            && let Some(row) = rows.next().await.map_err(interrupted)?
        {
            bytes += row.encoded_bytes();
            below.push(branch_row(row)?);
        }
        Ok(Some(Subtree {
            own,
            below,
            is_whole: bytes <= bytes_max,
        }))
    }

    async fn open(&self, path: &Path<'static>) -> Result<Option<(Row, RowStream)>, FileError> {
        let read = || {
            self.store
                .read(path)
                .depth(DEPTH_MAX as u16)
                .view(View::Stored)
                .timeout(self.timeout)
        };
        let mut rows = match read().await {
            // A denied read is not an error, because the store still checks the rights for the write.
            Err(cause) if cause.refusal() == Some(RefusalKind::Denied) => return Ok(None),
            rows => rows.map_err(interrupted)?,
        };
        let Some(own) = rows.next().await.map_err(interrupted)? else {
            return Ok(None);
        };
        let own = Row {
            value: own.value,
            attributes: own.attributes,
            ..Row::bag(0, top_label()?)
        };
        Ok(Some((own, rows)))
    }
}

/// Returns a placeholder label for the top-level bag node of a read or a file. That bag node may be the root, which has
/// no label.
pub(super) fn top_label() -> Result<Label, FileError> {
    Label::new("top").map_err(unfit)
}

fn interrupted(cause: dhlrs_node::Error) -> FileError {
    FileError::of(FileErrorKind::ImportWrite(cause.kind()), cause)
}

/// Yields each child of a stored bag once.
pub(super) struct Children {
    pub(super) path: Path<'static>,
    /// Buffered rows that precede the rows of the stream.
    rows: VecDeque<Row>,
    stream: Option<RowStream>,
    /// The number of single-child lookups still allowed. `None`: the children are scanned in order.
    lookups: Option<usize>,
    /// The children that were read while searching for another child, keyed by their label or key. `Err` contains the
    /// label of a child that did not fit the buffer.
    passed: BTreeMap<Label, Result<Box<Subtree>, Label>>,
    passed_bytes: usize,
    /// The last child that the ordered scan has returned.
    pub(super) last: Option<Row>,
}

impl Children {
    pub(super) fn new(path: Path<'static>, bag: Subtree, is_list: bool) -> Self {
        Self {
            path,
            rows: if bag.is_whole {
                bag.below.into()
            } else {
                VecDeque::new()
            },
            stream: None,
            lookups: (!bag.is_whole).then_some(if is_list { 0 } else { LOOKUPS_MAX }),
            passed: BTreeMap::new(),
            passed_bytes: 0,
            last: None,
        }
    }

    pub(super) fn has_passed(&self) -> bool {
        !self.passed.is_empty()
    }

    /// Finds the child whose field `key` contains this name. Without a key, finds the child with this name as its
    /// label.
    pub(super) async fn find(
        &mut self,
        source: &Source,
        name: &Label,
        key: Option<&str>,
    ) -> Result<Option<Subtree>, FileError> {
        if let Some(left @ 1..) = &mut self.lookups {
            *left -= 1;
            return self.read(source, name).await;
        }
        match self.passed.remove(name) {
            Some(Ok(child)) => return Ok(Some(*child)),
            Some(Err(label)) => return self.read(source, &label).await,
            None => {}
        }
        while let Some(child) = self.next(source).await? {
            let own = match key {
                Some(key) => label_by_key(&child.below, key),
                None => Some(child.own.label.clone()),
            };
            let Some(own) = own else { continue };
            if own == *name {
                return Ok(Some(child));
            }
            self.passed_bytes += child
                .below
                .iter()
                .chain([&child.own])
                .map(Row::encoded_bytes)
                .sum::<usize>();
            let has_room = self.stream.is_none() || self.passed_bytes <= PASSED_BYTES_MAX;
            self.passed.entry(own).or_insert(match has_room {
                true => Ok(Box::new(child)),
                false => Err(child.own.label),
            });
        }
        Ok(None)
    }

    pub(super) async fn next(&mut self, source: &Source) -> Result<Option<Subtree>, FileError> {
        if self.lookups.take().is_some() {
            self.stream = source.open(&self.path).await?.map(|(_, rows)| rows);
        }
        let Some(own) = self.row().await? else {
            return Ok(None);
        };
        self.last = Some(own.clone());
        let mut child = Subtree {
            own,
            below: Vec::new(),
            is_whole: true,
        };
        let mut bytes = 0;
        while let Some(row) = self.row().await? {
            let Some(depth) = row.depth.checked_sub(1) else {
                self.rows.push_front(row);
                break;
            };
            child.is_whole = self.stream.is_none() || bytes <= SUBTREE_BYTES_MAX;
            bytes += row.encoded_bytes();
            child
                .below
                .extend(child.is_whole.then_some(Row { depth, ..row }));
        }
        Ok(Some(child))
    }

    async fn read(&mut self, source: &Source, label: &Label) -> Result<Option<Subtree>, FileError> {
        // The store skips a row whose path is too long, and reports the skipped row.
        let Ok(path) = self.path.child(label) else {
            return Ok(None);
        };
        let mut child = source.subtree(&path, SUBTREE_BYTES_MAX).await?;
        if let Some(child) = &mut child {
            child.own.label = label.clone();
        }
        Ok(child)
    }

    async fn row(&mut self) -> Result<Option<Row>, FileError> {
        match (self.rows.pop_front(), &mut self.stream) {
            (None, Some(stream)) => stream
                .next()
                .await
                .map_err(interrupted)?
                .map(branch_row)
                .transpose(),
            (row, _) => Ok(row),
        }
    }
}
