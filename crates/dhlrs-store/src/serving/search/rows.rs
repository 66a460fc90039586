//! Converts the matching records to pages of rows, or to JSON.

use std::collections::BTreeMap;

use dhlrs_bag::formats::{append_document, append_text};
use dhlrs_bag::{BagNode, List, Value, marks};
use dhlrs_path::Path;
use dhlrs_wire::{PAGE_BYTES_MAX, ReadRow, Refusal, RefusalKind, Search, View};

use crate::serving::reads::row;

/// The maximum number of bytes of rows in one result. A larger result is truncated, and ends with a cursor.
pub(super) const RESULT_BYTES_MAX: usize = 16 << 20;
/// The maximum size in bytes of a result in JSON. A larger result consists of rows.
const JSON_BYTES_MAX: usize = 8 << 20;

/// Returns [`Searched::json_rows`](dhlrs_wire::Searched::json_rows). `None`: the result needs [`Rows`].
pub(super) fn json_rows<'a>(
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

pub(super) struct Rows {
    /// The selected fields, each with a flag for whether any record had that field.
    fields: Vec<(Path<'static>, bool)>,
    is_shallow: bool,
    pub(super) pages: Vec<Vec<ReadRow>>,
    last_page_bytes: usize,
    bytes: usize,
}

impl Rows {
    pub(super) fn new(search: &Search) -> Result<Self, Refusal> {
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

    /// Adds a whole record, or returns `false` if there is no room for it.
    pub(super) fn push(&mut self, record: BagNode<'_>) -> Result<bool, Refusal> {
        let path = record.path();
        let mut rows = vec![row(&record, 0, path.to_string(), View::Cached)];
        self.bytes += rows[0].encoded_bytes();
        let placed = Vec::from_iter(
            self.fields
                .iter()
                .map(|(field, _)| marks::by_numbers_below(record, field)),
        );
        let mut walk = record.walk().in_list_order();
        while !self.is_shallow
            && self.bytes <= RESULT_BYTES_MAX
            && let Some(visited) = walk.next()
        {
            let mut items = None;
            if !self.fields.is_empty() {
                let path = visited.node.path();
                let path = path.tail(usize::from(visited.depth) + 1);
                if !self.chooses(&placed, &path, visited.node.is_bag()) {
                    items = self.chosen_items(&placed, &path, visited.node);
                    if items.is_none() {
                        walk.skip_inside();
                        continue;
                    }
                }
            }
            let mut row = row(
                &visited.node,
                visited.depth + 1,
                visited.node.label().to_string(),
                View::Cached,
            );
            row.value = items.or(row.value);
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

    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let absent = self
            .fields
            .iter()
            .filter(|(_, is_seen)| !is_seen && !self.pages.is_empty() && !self.is_shallow);
        absent.map(|(path, _)| format!("no returned record has the field `{path}`"))
    }

    /// `placed` has each field with the record's labels in place of its positions, if it has any.
    fn chooses(&mut self, placed: &[Option<Path<'static>>], path: &Path<'_>, is_bag: bool) -> bool {
        let mut is_chosen = false;
        for ((field, is_seen), placed) in self.fields.iter_mut().zip(placed) {
            let field = placed.as_ref().unwrap_or(field);
            *is_seen |= path.starts_with(field);
            is_chosen |= path.starts_with(field) || is_bag && field.starts_with(path);
        }
        is_chosen
    }

    /// Returns the items that the fields select in a list of scalars, as a list. `None`: they select none.
    fn chosen_items(
        &mut self,
        placed: &[Option<Path<'static>>],
        path: &Path<'_>,
        node: BagNode<'_>,
    ) -> Option<Value> {
        let list = node.value().filter(|value| value.as_list().is_some())?;
        let mut items = BTreeMap::new();
        for ((field, is_seen), placed) in self.fields.iter_mut().zip(placed) {
            let field = placed.as_ref().unwrap_or(field);
            if field.parent().as_ref() == Some(path)
                && let Some((index, item)) = marks::scalar_item(list, &field.last()?)
            {
                *is_seen = true;
                items.insert(index, item.clone());
            }
        }
        let items = List::new(items.into_values().collect()).ok()?;
        (!items.items().is_empty()).then_some(Value::List(items))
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
