//! Writes rows as a plain JSON document, and turns bags that represent lists back into JSON lists.

use std::io::{self, Read, Seek, SeekFrom, Write};

use dhlrs_path::Path;

use super::value::write_value;
use super::{key::Key, plain_writer::write_plain, value::write_text};
use crate::marks::{self, Shape};
use crate::{
    Attributes, LIST_ITEMS_MAX, Label, Row, Value,
    branch::RowRef,
    formats::{LossKind, Losses},
};

/// The maximum number of bytes buffered in memory until a list ends. Further bytes are written to the spool.
const WAITING_BYTES_MAX: usize = 64 * 1024;

// Marker bytes in the buffered text. These control characters never occur unescaped in JSON, so they cannot be confused
// with content.
const BAG_BEGIN: u8 = 1;
const KEY_BEGIN: u8 = 2;
const KEY_END: u8 = 3;
const BAG_END: u8 = 4;

/// Writes plain JSON, and restores the lists that the plain JSON reader converted to bags.
///
/// A bag is written as a list if its children are labelled `0`, `1`, `2` … in order, and are not all scalars (a list of
/// scalars is read as a List). If a key field or key path is specified, a bag is also a list if each child is labelled
/// with its own key value. Every other bag is an object.
///
/// The attributes `_json` and `_key`, which are set when a document is stored, take precedence over these rules. If an
/// attribute marks a bag as a list, the bag's rows are buffered in memory, because the items must be sorted into list
/// order.
///
/// An attachment is written as `{"$file":{"name","type","size","hash"}}`.
///
/// The writer must see a bag's last child to know whether the bag is a list. Until then, the output is buffered: up to
/// 64 KiB in memory, and the rest in `spool`. The writer reads back only its own data from the spool.
#[derive(Debug)]
pub struct JsonDocumentWriter<W, S> {
    out: W,
    spool: S,
    spooled_bytes: u64,
    text: Vec<u8>,
    key: Option<Key>,
    // Whether any record's label has matched its key field.
    was_keyed: bool,
    // The ancestor bags of the next row, including the top-level bag.
    open: Vec<Open>,
    // The number of open bags that are written with marker bytes. `lists` records whether each marked bag is a list, in
    // opening order.
    marked: usize,
    lists: Vec<bool>,
    losses: Losses,
    is_typed: bool,
    // The buffered rows of the innermost open bag, if an attribute marks that bag as a list.
    held: Option<Vec<Row>>,
}

#[derive(Debug)]
struct Open {
    // The bag's label; `None` for the top-level bag.
    label: Option<Label>,
    children: u64,
    is_numbered: bool,
    // Whether an attribute marks the bag as a list.
    is_list: bool,
    has_inner: bool,
    // The field whose value equals the label in every child.
    labelled_by: Field,
    // The field whose value equals this bag's label.
    own_field: Option<Label>,
    // Whether some child's key field equals its label.
    has_keyed: bool,
    // The first child whose key field does not equal its label.
    first_unkeyed: Option<Label>,
    // The bag's index in `lists`, if the bag is written with marker bytes.
    mark: Option<usize>,
}

#[derive(Debug, PartialEq)]
enum Field {
    Any,
    Named(String),
    None,
}

impl<W: Write, S: Read + Write + Seek> JsonDocumentWriter<W, S> {
    /// Begins a document. `key` is the field that labelled the records of lists when they were read.
    pub fn new(out: W, spool: S, key: Option<String>) -> Self {
        let mut writer = Self {
            out,
            spool,
            spooled_bytes: 0,
            text: Vec::new(),
            key: key.map(Key::new),
            was_keyed: false,
            open: Vec::new(),
            marked: 0,
            lists: Vec::new(),
            losses: Losses::default(),
            is_typed: false,
            held: None,
        };
        writer.open(None);
        writer
    }

    /// Sets the shape (list or object) of the top-level bag from its attributes. Call this before the first row.
    #[must_use]
    pub fn of(mut self, attributes: &Attributes) -> Self {
        self.note_shape(attributes);
        self
    }

    /// Writes values that have no JSON type as in [`value_to_json`](super::value_to_json), and not as strings.
    #[must_use]
    pub const fn with_types(mut self) -> Self {
        self.is_typed = true;
        self
    }

    /// Writes the next row, in pre-order.
    ///
    /// # Errors
    /// Returns an error if writing to `out` or `spool` fails.
    pub fn row(&mut self, row: &Row) -> io::Result<()> {
        self.write(row.into())
    }

    pub(crate) fn write(&mut self, row: RowRef<'_>) -> io::Result<()> {
        while let Some(held) = &mut self.held {
            if usize::from(row.depth) + 1 >= self.open.len() {
                held.push(row.to_row());
                return Ok(());
            }
            self.write_held()?;
        }
        self.close_to(usize::from(row.depth) + 1)?;
        self.begin_child(row)?;
        let above = &self.open;
        let path = || {
            let labels = above.iter().filter_map(|bag| bag.label.as_ref());
            Path::from_labels(labels.chain([row.label])).unwrap_or_default()
        };
        let file = row.value.and_then(|own| file_to_json(own, row.attributes));
        let attributes = lost_attributes(row.attributes, file.is_some());
        self.losses.add(LossKind::Attribute, attributes, path);
        let resolvers = u64::from(row.resolver.is_some());
        self.losses.add(LossKind::Resolver, resolvers, path);
        match row.value {
            Some(_) if let Some(file) = file => self.text.extend(file.as_bytes()),
            Some(value) if self.is_typed => {
                write_value(&mut self.text, value)?;
                self.note_field(row.label, value);
            }
            Some(value) => {
                let lost = write_plain(&mut self.text, value)?;
                self.losses.add(LossKind::Type, lost, path);
                self.note_field(row.label, value);
            }
            None => {
                self.open(Some(row.label.clone()));
                self.note_shape(row.attributes);
            }
        }
        match self.text.len() {
            0..WAITING_BYTES_MAX => Ok(()),
            _ => self.make_room(),
        }
    }

    /// Ends the document, and returns the output and its losses. `attributes` are those of the root.
    ///
    /// # Errors
    /// Returns an error if writing to `out` or `spool` fails.
    pub fn finish(mut self, attributes: &Attributes) -> io::Result<(W, Losses)> {
        while self.held.is_some() {
            self.write_held()?;
        }
        self.close_to(0)?;
        self.text.push(b'\n');
        self.out.write_all(&self.text)?;
        self.out.flush()?;
        self.losses.add(
            LossKind::Attribute,
            lost_attributes(attributes, false),
            Path::default,
        );
        Ok((self.out, self.losses))
    }

    fn open(&mut self, label: Option<Label>) {
        self.open.push(Open {
            label,
            children: 0,
            is_numbered: true,
            is_list: false,
            has_inner: false,
            labelled_by: match &self.key {
                Some(key) => Field::Named(key.name.clone()),
                None => Field::Any,
            },
            own_field: None,
            has_keyed: false,
            first_unkeyed: None,
            mark: None,
        });
    }

    fn note_shape(&mut self, attributes: &Attributes) {
        if let (Some(shape), Some(bag)) = (Shape::of(attributes), self.open.last_mut()) {
            bag.is_numbered = false;
            self.held = (shape == Shape::List).then(Vec::new);
        }
    }

    // This recurses once for each list in a list.
    fn write_held(&mut self) -> io::Result<()> {
        let (rows, depth) = (self.held.take().unwrap_or_default(), self.open.len());
        let mut items = Vec::from_iter(rows.chunk_by(|_, next| usize::from(next.depth) >= depth));
        if items.iter().all(|item| marks::is_item(&item[0].label))
            && let Some(bag) = self.open.last_mut()
        {
            (bag.is_list, bag.labelled_by) = (true, Field::None);
            items.sort_by(|a, b| {
                marks::Rank::compare(
                    (&a[0].label, &a[0].attributes),
                    (&b[0].label, &b[0].attributes),
                )
            });
        }
        items
            .into_iter()
            .flatten()
            .try_for_each(|row| self.row(row))
    }

    // Writes everything that precedes the value of a row.
    fn begin_child(&mut self, row: RowRef<'_>) -> io::Result<()> {
        let is_top = row.depth == 0;
        let Some(bag) = self.open.last_mut() else {
            return Ok(());
        };
        bag.is_numbered &= is_index(row.label, bag.children);
        bag.has_inner |= !matches!(row.value, Some(value) if value.as_list().is_none());
        if row.value.is_some() {
            bag.labelled_by = Field::None;
            bag.first_unkeyed.get_or_insert_with(|| row.label.clone());
        }
        if bag.children > 0 {
            self.text.push(b',');
        } else if bag.is_list {
            self.text.push(b'[');
        } else if bag.is_numbered || self.key.is_some() && row.value.is_none() {
            bag.mark = Some(self.lists.len());
            self.lists.push(false);
            self.marked += 1;
            self.text.push(BAG_BEGIN);
        } else {
            self.text.push(b'{');
        }
        bag.children += 1;
        if is_top {
            self.text.push(b'\n');
        }
        if bag.is_list {
            return Ok(());
        }
        let is_marked = bag.mark.is_some();
        self.text.extend(is_marked.then_some(KEY_BEGIN));
        write_text(&mut self.text, marks::key_of(row.label, row.attributes))?;
        self.text.push(b':');
        self.text.extend(is_marked.then_some(KEY_END));
        Ok(())
    }

    // Records whether this field's value equals the label of the enclosing record.
    fn note_field(&mut self, field: &Label, value: &Value) {
        if let Some(key) = &self.key {
            return note_key(&mut self.open, key, field, value);
        }
        let [.., around, record] = self.open.as_mut_slice() else {
            return;
        };
        let can_be = match &around.labelled_by {
            Field::Any => record.own_field.is_none(),
            Field::Named(name) => name == field.as_str(),
            Field::None => false,
        };
        if can_be && record.is_labelled(value) {
            record.own_field = Some(field.clone());
        }
    }

    fn close_to(&mut self, depth: usize) -> io::Result<()> {
        while self.open.len() > depth {
            let Some(bag) = self.open.pop() else {
                break;
            };
            self.close(&bag)?;
        }
        Ok(())
    }

    fn close(&mut self, bag: &Open) -> io::Result<()> {
        let is_labelled = bag.children > 0 && matches!(bag.labelled_by, Field::Named(_));
        let is_numbered =
            bag.is_numbered && (bag.has_inner || bag.children > LIST_ITEMS_MAX as u64);
        let is_list = bag.is_list || is_numbered || is_labelled && self.key.is_some();
        if is_labelled && !is_list {
            let above = &self.open;
            self.losses.list(LossKind::Keyed, || {
                let labels = above.iter().filter_map(|bag| bag.label.as_ref());
                Path::from_labels(labels.chain(&bag.label)).unwrap_or_default()
            });
        }
        self.was_keyed |= bag.has_keyed;
        let is_meant = bag.has_keyed || self.open.is_empty() && !self.was_keyed;
        if self.key.is_some() && is_meant && !is_list && bag.first_unkeyed.is_some() {
            let above = &self.open;
            self.losses.list(LossKind::Unkeyed, || {
                let labels = above.iter().filter_map(|bag| bag.label.as_ref());
                let labels = labels.chain(&bag.label).chain(&bag.first_unkeyed);
                Path::from_labels(labels).unwrap_or_default()
            });
        }
        if let Some(around) = self.open.last_mut() {
            around.has_keyed |= bag.own_field.is_some();
            if bag.own_field.is_none() && around.first_unkeyed.is_none() {
                around.first_unkeyed.clone_from(&bag.label);
            }
            around.labelled_by = match (&around.labelled_by, &bag.own_field) {
                (Field::Any | Field::Named(_), Some(own)) => Field::Named(own.to_string()),
                _ => Field::None,
            };
        }
        if bag.children == 0 {
            self.text.extend(if bag.is_list { b"[]" } else { b"{}" });
            return Ok(());
        }
        if self.open.is_empty() {
            self.text.push(b'\n');
        }
        let Some(mark) = bag.mark else {
            self.text.push(if bag.is_list { b']' } else { b'}' });
            return Ok(());
        };
        self.text.push(BAG_END);
        if let Some(own) = self.lists.get_mut(mark) {
            *own = is_list;
        }
        self.marked -= 1;
        match self.marked {
            0 => self.settle(),
            _ => Ok(()),
        }
    }

    // Flushes the buffer to the output, or to the spool while an open bag may still turn out to be a list.
    fn make_room(&mut self) -> io::Result<()> {
        if self.marked == 0 {
            self.out.write_all(&self.text)?;
        } else {
            self.spool.write_all(&self.text)?;
            self.spooled_bytes += self.text.len() as u64;
        }
        self.text.clear();
        Ok(())
    }

    // Writes out the buffered text, now that each buffered bag is known to be a list or an object.
    fn settle(&mut self) -> io::Result<()> {
        let mut marks = Marks {
            lists: self.lists.iter(),
            open: Vec::new(),
            is_in_key: false,
        };
        if self.spooled_bytes > 0 {
            self.spool.seek(SeekFrom::Start(0))?;
            let mut left = self.spooled_bytes;
            let mut block = vec![0; WAITING_BYTES_MAX];
            while left > 0 {
                let part = block.len().min(usize::try_from(left).unwrap_or(usize::MAX));
                let part = block.get_mut(..part).unwrap_or_default();
                self.spool.read_exact(part)?;
                left -= part.len() as u64;
                marks.resolve(part, &mut self.out)?;
            }
            self.spool.seek(SeekFrom::Start(0))?;
            self.spooled_bytes = 0;
        }
        marks.resolve(&self.text, &mut self.out)?;
        self.text.clear();
        self.lists.clear();
        Ok(())
    }
}

impl Open {
    fn is_labelled(&self, by: &Value) -> bool {
        self.label.as_ref().is_some_and(|label| match by {
            Value::Text(text) => text.as_str() == label.as_str(),
            Value::Int(number) => itoa::Buffer::new().format(*number) == label.as_str(),
            _ => false,
        })
    }
}

// Marks an open record as keyed if `field` is the record's key field and `value` equals the record's label.
fn note_key(open: &mut [Open], key: &Key, field: &Label, value: &Value) {
    let bags = match key.labels.split_last() {
        _ if key.name == field.as_str() => &[],
        Some((last, bags)) if last == field.as_str() => bags,
        _ => return,
    };
    let mut outward = open.iter_mut().rev();
    let is_on_path = (bags.iter().rev().zip(&mut outward))
        .all(|(label, bag)| bag.label.as_deref() == Some(label));
    if let Some(record) = outward.next()
        && is_on_path
        && record.is_labelled(value)
    {
        record.own_field = Some(field.clone());
    }
}

/// Expands marker bytes into JSON.
struct Marks<'a> {
    lists: std::slice::Iter<'a, bool>,
    // For each open bag that has marker bytes, whether the bag is a list.
    open: Vec<bool>,
    is_in_key: bool,
}

impl Marks<'_> {
    fn resolve(&mut self, mut text: &[u8], out: &mut impl Write) -> io::Result<()> {
        loop {
            let is_mark = |byte: &u8| matches!(*byte, BAG_BEGIN..=BAG_END);
            let plain = text.iter().position(is_mark).unwrap_or(text.len());
            let (plain, rest) = text.split_at(plain);
            // A list has no keys.
            if !(self.is_in_key && self.open.last() == Some(&true)) {
                out.write_all(plain)?;
            }
            let Some((mark, rest)) = rest.split_first() else {
                return Ok(());
            };
            text = rest;
            match *mark {
                BAG_BEGIN => {
                    let is_list = self.lists.next().copied().unwrap_or_default();
                    self.open.push(is_list);
                    out.write_all(if is_list { b"[" } else { b"{" })?;
                }
                BAG_END => {
                    let is_list = self.open.pop().unwrap_or_default();
                    out.write_all(if is_list { b"]" } else { b"}" })?;
                }
                mark => self.is_in_key = mark == KEY_BEGIN,
            }
        }
    }
}

/// Returns the description of a bag node's attachment. `None` if the node does not represent an attachment.
#[doc(hidden)]
#[must_use]
pub fn file_to_json(value: &Value, attributes: &Attributes) -> Option<String> {
    let fields = marks::file_fields(Some(value), attributes)?
        .map(|(name, value)| format!(r#""{name}":{}"#, super::value_to_json(&value)));
    Some(format!(r#"{{"{}":{{{}}}}}"#, marks::FILE, fields.join(",")))
}

/// Counts the attributes that neither the structure of a document nor the description of a file represents.
pub(super) fn lost_attributes(attributes: &Attributes, is_file: bool) -> u64 {
    let is_described = |name| is_file && marks::FILE_ATTRIBUTES.contains(&name);
    attributes
        .iter()
        .filter(|(name, _)| !marks::ALL.contains(&name.as_str()) && !is_described(name.as_str()))
        .count() as u64
}

fn is_index(label: &Label, index: u64) -> bool {
    itoa::Buffer::new().format(index) == label.as_str()
}
