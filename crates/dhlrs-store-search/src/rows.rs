//! Converts the matching records to pages of rows, or to JSON.

use std::collections::BTreeMap;

use dhlrs_bag::formats::{append_document, append_text};
use dhlrs_bag::{Attributes, BagNode, List, Value, marks};
use dhlrs_path::Path;
use dhlrs_store_core::serving::reads::row;
use dhlrs_wire::{PAGE_BYTES_MAX, ReadRow, Refusal, RefusalKind, Search, View};

/// The maximum number of bytes of rows in one result. A larger result is truncated, and ends with a cursor.
pub(crate) const RESULT_BYTES_MAX: usize = 16 << 20;
/// The maximum size in bytes of a result in JSON. A larger result consists of rows.
const JSON_BYTES_MAX: usize = 8 << 20;

/// Returns [`Searched::json_rows`](dhlrs_wire::Searched::json_rows). `None`: the result needs [`Rows`].
pub(crate) fn json_rows<'a>(
    search: &Search,
    records: impl Iterator<Item = BagNode<'a>>,
) -> Option<Vec<u8>> {
    if !search.prefers_json || search.is_shallow || !search.fields.is_empty() {
        return None;
    }
    let mut json = Vec::new();
    for record in records {
        let path = record.path();
        json.extend(br#"{"path":"#);
        append_text(path.as_str(), &mut json);
        json.extend(br#","label":"#);
        append_text(path.last()?.label()?, &mut json);
        json.extend(br#","value":"#);
        let room = JSON_BYTES_MAX.checked_sub(json.len())?;
        if !append_document(record, &mut json, room) {
            return None;
        }
        json.extend(b"},");
    }
    json.pop();
    Some(json)
}

/// The part of a bag node that the fields of a search select.
enum Part<'a> {
    Whole,
    /// The bag without its children, or these items of a list of scalars, by their index.
    Items(BTreeMap<usize, &'a Value>),
}

pub(crate) struct Rows {
    /// The selected fields, each with a flag for whether any record had that field.
    fields: Vec<(Path<'static>, bool)>,
    is_shallow: bool,
    pub(crate) pages: Vec<Vec<ReadRow>>,
    last_page_bytes: usize,
    bytes: usize,
}

impl Rows {
    pub(crate) fn new(search: &Search) -> Result<Self, Refusal> {
        let fields = search.fields.iter().map(|text| {
            let path = text
                .parse::<Path<'static>>()
                .ok()
                .filter(|path| path.labels_only() && path.query().is_none() && !path.is_root());
            let wrong = || {
                Refusal::new(
                    RefusalKind::Invalid,
                    format!("the field `{text}` must be a path of labels, such as `customer.city`"),
                )
            };
            path.map(|path| (path, false)).ok_or_else(wrong)
        });
        Ok(Self {
            fields: fields.collect::<Result<_, _>>()?,
            is_shallow: search.is_shallow,
            pages: Vec::new(),
            last_page_bytes: 0,
            bytes: 0,
        })
    }

    /// Adds a whole record, or returns `false` if there is no room for it. A cursor follows as a row of its own.
    pub(crate) fn push(
        &mut self,
        record: BagNode<'_>,
        cursor: Option<String>,
    ) -> Result<bool, Refusal> {
        let path = record.path();
        let mut rows = vec![row(&record, 0, path.to_string(), View::Cached)];
        self.bytes += rows[0].encoded_bytes();
        if !self.is_shallow {
            if self.fields.is_empty() {
                self.push_descendants(record, 0, &mut rows);
            } else {
                self.push_fields(record, &mut rows);
            }
        }
        if let Some(cursor) = cursor {
            let row = ReadRow {
                value: Some(cursor.as_str().into()),
                attributes: Attributes::new(),
                ..row(&record, 0, path.to_string(), View::Cached)
            };
            self.bytes += row.encoded_bytes();
            rows.push(row);
        }
        if self.bytes <= RESULT_BYTES_MAX {
            rows.into_iter().for_each(|row| self.add_to_page(row));
        } else if self.pages.is_empty() {
            let message = format!(
                "the record {path} exceeds the limit of {RESULT_BYTES_MAX} bytes: select only some of its fields"
            );
            return Err(Refusal::new(RefusalKind::TooLarge, message));
        }
        Ok(self.bytes <= RESULT_BYTES_MAX)
    }

    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        let absent = self
            .fields
            .iter()
            .filter(|(_, is_seen)| !is_seen && !self.pages.is_empty() && !self.is_shallow);
        absent.map(|(path, _)| format!("no returned record has the field `{path}`"))
    }

    fn push_descendants(&mut self, bag: BagNode<'_>, depth: u16, rows: &mut Vec<ReadRow>) {
        let mut walk = bag.walk().in_list_order();
        while self.bytes <= RESULT_BYTES_MAX
            && let Some(visited) = walk.next()
        {
            let row = inner_row(visited.node, depth + visited.depth + 1);
            self.bytes += row.encoded_bytes();
            rows.push(row);
        }
    }

    fn push_fields(&mut self, record: BagNode<'_>, rows: &mut Vec<ReadRow>) {
        let mut last_whole: Option<Vec<u64>> = None;
        for (places, (node, part)) in self.select(record) {
            if last_whole
                .as_ref()
                .is_some_and(|own| places.starts_with(own))
            {
                continue;
            }
            let depth = places.len() as u16;
            let mut row = inner_row(node, depth);
            if let Part::Items(items) = &part
                && !node.is_bag()
            {
                match List::new(items.values().copied().cloned().collect()) {
                    Ok(list) if !items.is_empty() => row.value = Some(Value::List(list)),
                    _ => continue,
                }
            }
            self.bytes += row.encoded_bytes();
            rows.push(row);
            if matches!(part, Part::Whole) {
                self.push_descendants(node, depth, rows);
                last_whole = Some(places);
            }
        }
    }

    /// Returns the bag nodes along the fields. Each key has the index of each step below the record, which gives tree order.
    fn select<'a>(&mut self, record: BagNode<'a>) -> BTreeMap<Vec<u64>, (BagNode<'a>, Part<'a>)> {
        let mut selected = BTreeMap::new();
        for (field, is_seen) in &mut self.fields {
            let mut node = record;
            let mut places = Vec::new();
            for step in field.steps() {
                let Some(child) = marks::child(node, &step) else {
                    break;
                };
                node = child;
                places.push(marks::index_of(node));
                let empty = (node, Part::Items(BTreeMap::new()));
                let (_, part) = selected.entry(places.clone()).or_insert(empty);
                if places.len() == field.depth() {
                    *is_seen = true;
                    *part = Part::Whole;
                } else if places.len() + 1 == field.depth()
                    && let Some((list, last)) = node.value().zip(field.last())
                    && let Some((index, item)) = marks::scalar_item(list, &last)
                {
                    *is_seen = true;
                    if let Part::Items(items) = part {
                        items.insert(index, item);
                    }
                }
            }
        }
        selected
    }

    fn add_to_page(&mut self, row: ReadRow) {
        self.last_page_bytes += row.encoded_bytes();
        match self.pages.last_mut() {
            Some(page) if self.last_page_bytes <= PAGE_BYTES_MAX => page.push(row),
            _ => {
                self.last_page_bytes = row.encoded_bytes();
                self.pages.push(vec![row]);
            }
        }
    }
}

fn inner_row(node: BagNode<'_>, depth: u16) -> ReadRow {
    row(&node, depth, node.label().to_string(), View::Cached)
}
