//! Plans the parts of an imported file.
//!
//! A part is planned without any memory of the earlier parts, and can be sent again. Its new and changed bag nodes
//! become one [`Edit::Merge`], which a replica can divide, and whose rows a store can skip one by one.

mod layout;
mod list;
mod node;
mod spelling;
mod table;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::document::{Document, ImportForm, ImportMode, ImportPart, ImportRules};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Attributes, Bag, BagNode, Branch, Content, Edit, Label, Position, Row, Value};
use dhlrs_path::Path;

use self::layout::Layout;
use self::node::FileNode;
pub use self::node::label_by_key;
pub use self::spelling::{cell_text, is_grouped, retyped, with_point};
pub use self::table::{LABEL_COLUMN, VALUE_COLUMN, exported_file_name};
use crate::content::by_labels;
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::files;
use crate::scalars::{flat_list, with_stored_type};

/// The maximum number of stored bag nodes, not counting their descendants, that a store removes for one part.
const IMPORT_REMOVALS_MAX: usize = 4_096;

/// The edits of one part of a file.
#[derive(Debug, Default)]
pub struct ImportPlan {
    pub edits: Vec<Edit>,
    /// The `$file` descriptions to write after the edits. The edits leave a null where a description is new.
    pub files: Vec<(Path<'static>, Document)>,
    /// The branches of the file that are left out, each with its number of bag nodes.
    pub skipped: Vec<(u64, PlanError)>,
    /// Whether the limit on removals was reached, so that the part must be sent again.
    has_more: bool,
}

/// Plans a part on the tree of a store, with bounded work.
pub(crate) fn plan_step(
    tree: &Bag,
    path: &Path<'static>,
    part: &ImportPart,
) -> Result<ImportPlan, PlanError> {
    if part.rules.mode == ImportMode::Replace {
        return Err(invalid("a store does not plan a replacing import"));
    }
    let old = tree.stored_node(path);
    let mut plan = plan_import(&by_labels(path, old), old, part, IMPORT_REMOVALS_MAX)?;
    if plan.has_more {
        let why =
            format!("an import removes at most {IMPORT_REMOVALS_MAX} items or fields in one write");
        plan.skipped
            .insert(0, (1, PlanErrorKind::Unfinished.because(why)));
    }
    Ok(plan)
}

/// Plans a part of a file over `old`, the stored bag node at `path`.
///
/// # Errors
///
/// `Exists` if the top level of the file would overwrite other data that the mode does not replace. `TooLarge` if a path
/// would be too long.
pub fn plan_import(
    path: &Path<'static>,
    old: Option<BagNode<'_>>,
    part: &ImportPart,
    removals_max: usize,
) -> Result<ImportPlan, PlanError> {
    let (value, below) = match &part.content {
        Content::Value(value) => (Some(value.clone()), &[][..]),
        Content::Branch(branch) => (None, branch.rows()),
    };
    // The checks of a caller's rights to resolvers and files do not look into a part.
    let is_plain = |row: &Row| {
        let mut names = row.attributes.iter().map(|(name, _)| name.as_str());
        row.resolver.is_none() && names.all(|name| [marks::SHAPE, marks::KEY].contains(&name))
    };
    if path.query().is_some()
        || !below.iter().all(is_plain)
        || part.starts.iter().any(|start| *start > u32::MAX.into())
    {
        return Err(invalid(
            "an import needs the path of a bag node, and rows without attributes or resolvers",
        ));
    }
    let top = Row {
        value,
        attributes: shape_mark(part.is_list.then_some(Shape::List)),
        ..Row::bag(0, Label::new("top").map_err(invalid)?)
    };
    let new = FileNode {
        row: &top,
        below,
        starts: &part.starts,
        unfinished: part.unfinished,
    };
    let mut importer = Importer {
        rules: &part.rules,
        layout: Layout::of(below, old, &part.rules)?,
        top: path,
        above: Vec::new(),
        rows: Vec::new(),
        moves: Vec::new(),
        removals_left: removals_max,
        plan: ImportPlan::default(),
    };
    let replaces = part.rules.mode == ImportMode::Replace;
    importer.node(top.clone(), new, old, replaces)?;
    importer.finish()
}

struct Importer<'a> {
    rules: &'a ImportRules,
    layout: Layout<'a>,
    top: &'a Path<'static>,
    /// The labels of the open bags. The first is a placeholder for the top level.
    above: Vec<Label>,
    /// The rows to merge. The top level has depth 0.
    rows: Vec<Row>,
    /// The edits that follow the merge.
    moves: Vec<Edit>,
    removals_left: usize,
    /// Has the edits that precede the merge.
    plan: ImportPlan,
}

impl Importer<'_> {
    fn finish(mut self) -> Result<ImportPlan, PlanError> {
        let path = || self.top.clone();
        let edits = &mut self.plan.edits;
        let mut rows = self.rows.into_iter();
        match rows.next() {
            None => {}
            Some(Row {
                value: Some(value), ..
            }) => edits.push(Edit::set(path(), value)),
            Some(Row { attributes, .. }) => {
                let merge = |branch| Edit::Merge {
                    path: path(),
                    branch,
                };
                // The mark comes first, so that an interrupted import leaves a list.
                if !attributes.is_empty() {
                    let path = path();
                    edits.extend([
                        merge(Branch::new()),
                        Edit::SetAttributes { path, attributes },
                    ]);
                }
                let rows = rows.map(|row| Row {
                    depth: row.depth - 1,
                    ..row
                });
                edits.push(merge(Branch::from_rows(rows)?));
            }
        }
        edits.append(&mut self.moves);
        Ok(self.plan)
    }

    /// Plans one bag node of the file. `row` has its label in the store, and the attributes to write. If `replaces` is
    /// true, an object loses the members that the file lacks.
    fn node(
        &mut self,
        mut row: Row,
        new: FileNode<'_>,
        old: Option<BagNode<'_>>,
        replaces: bool,
    ) -> Result<(), PlanError> {
        row.attributes.remove(marks::SHAPE);
        let is_object = new.row.value.is_none() && !new.is_list() && !new.is_file();
        if let Some(old) = old {
            row.attributes.remove(marks::KEY);
            if is_object
                && !replaces
                && self.rules.mode != ImportMode::IfMissing
                && let Err(error) = files::refuse_file(old)
            {
                let nodes = 1 + new.below.len() as u64;
                self.plan.skipped.push((nodes, error));
                return Ok(());
            }
            if self.rules.mode != ImportMode::IfMissing {
                self.release(old, new);
            }
        }
        if self.rules.mode == ImportMode::IfMissing
            && old.is_some_and(|old| !(is_empty_root(old) || is_object && old.is_bag()))
        {
            return Ok(());
        }
        if new.is_file() {
            return self.file(row, &new.document(), old);
        }
        let Some(value) = &new.row.value else {
            return self.bag(row, new, old, replaces);
        };
        // A list that is a bag stays one: its items may have files, and other replicas may add items.
        let is_root = |old: BagNode<'_>| old.parent().is_none();
        match value.as_list() {
            Some(items) if old.is_some_and(|old| is_list(old) || is_root(old)) => {
                let list = Row {
                    attributes: shape_mark(Some(Shape::List)),
                    ..Row::bag(0, row.label.clone())
                };
                let item = |item: &Value| Row::value(1, row.label.clone(), item.clone());
                let items = Vec::from_iter(items.iter().map(item));
                self.bag(row, FileNode::whole(&list, &items), old, replaces)
            }
            _ => self.value(row, value, old, replaces),
        }
    }

    /// Takes a file, and in a replacement also a resolver, from a stored bag node that gets other content.
    fn release(&mut self, old: BagNode<'_>, new: FileNode<'_>) {
        if files::is_file(old) && !new.is_file() && new.row.value != Some(Value::Null) {
            self.unmark(old, &marks::FILE_ATTRIBUTES);
        }
        if self.rules.mode == ImportMode::Replace && old.resolver().is_some() {
            self.plan.edits.push(Edit::SetResolver {
                path: old.path(),
                resolver: None,
                content: None,
                attributes: None,
                position: None,
            });
        }
    }

    fn value(
        &mut self,
        mut row: Row,
        value: &Value,
        old: Option<BagNode<'_>>,
        replaces: bool,
    ) -> Result<(), PlanError> {
        let stored = old.and_then(|old| old.stored_value());
        let value = self.typed(&row.label, value, stored)?;
        if let Some(bag) = old.filter(|old| old.is_bag()) {
            if is_empty(&value) && !replaces {
                return Ok(());
            }
            if replaces {
                self.plan.edits.push(Edit::set(bag.path(), value.clone()));
            }
            self.unmark(bag, &[marks::SHAPE]);
        }
        if stored != Some(&value) || !row.attributes.is_empty() {
            row.value = Some(value);
            self.push(row);
        }
        Ok(())
    }

    /// Gives a value the stored type, if it is a spelling of that type. A cell of a table has its type already.
    fn typed(&self, name: &str, value: &Value, stored: Option<&Value>) -> Result<Value, PlanError> {
        let is_table = matches!(self.rules.form, ImportForm::Table { .. });
        Ok(match (value, stored) {
            _ if is_table || stored == Some(value) => value.clone(),
            (Value::Text(text), Some(stored)) if self.rules.form == ImportForm::Settings => {
                match retyped(name, text, stored, false) {
                    Err(_) if self.rules.mode == ImportMode::Replace => value.clone(),
                    read => read?,
                }
            }
            (Value::List(list), Some(Value::List(stored))) => {
                let items = Vec::from_iter(list.items().iter().map(Some));
                let stored = Vec::from_iter(stored.items().iter().map(Some));
                flat_list(&items, &stored, false).unwrap_or_else(|| value.clone())
            }
            _ => with_stored_type(value, stored, false),
        })
    }

    fn file(
        &mut self,
        row: Row,
        description: &Document,
        old: Option<BagNode<'_>>,
    ) -> Result<(), PlanError> {
        if old.is_none_or(|old| !list::are_equal(&Document::of(old), description)) {
            let path = self.path(&row.label)?;
            self.plan.files.push((path, description.clone()));
        }
        if old.is_none() || !row.attributes.is_empty() {
            let value = old.map_or(Some(Value::Null), |old| old.stored_value().cloned());
            self.push(Row { value, ..row });
        }
        Ok(())
    }

    fn bag(
        &mut self,
        mut row: Row,
        new: FileNode<'_>,
        mut old: Option<BagNode<'_>>,
        replaces: bool,
    ) -> Result<(), PlanError> {
        row.value = None;
        let typed = old.and_then(|old| self.with_item_types(new, old));
        let new = FileNode {
            below: typed.as_deref().unwrap_or(new.below),
            ..new
        };
        let was_list = old.is_some_and(is_list);
        let keyed_list = old.filter(|old| was_list && self.has_records_of(new, *old));
        if let Some(stored) = old.filter(|_| keyed_list.is_none()) {
            let is_other = match stored.stored_value() {
                Some(value) => replaces || new.is_list() && value.as_list().is_some(),
                None if stored.is_empty() => false,
                None if new.is_list() => !was_list,
                // Numbered records without the mark of a list accept further keys.
                None => marks::is_marked_list(stored),
            };
            if is_other && stored.is_bag() && !replaces {
                return self.mismatch(new, stored);
            }
            if is_other {
                self.clear(stored);
                old = None;
            }
        }
        let shape = old.and_then(|old| Shape::of(old.attributes()));
        let at = self.open(row);
        let needs_mark = if let Some(list) = keyed_list {
            self.records(new, list, replaces)?
        } else if new.is_list() {
            let is_changed = self.list(new, old.filter(|old| old.is_bag()))?;
            (is_changed || !was_list).then_some(Shape::List)
        } else {
            self.members(new, old.filter(|old| old.is_bag()), replaces)?;
            (shape == Some(Shape::List) || needs_object_mark(new, old, replaces))
                .then_some(Shape::Object)
        };
        // The merge skips a bag over a value, unless that value is empty.
        let value = old.and_then(|old| old.stored_value());
        let is_skipped = value.is_some_and(|value| !value.is_null() && !is_empty(value));
        if needs_mark.is_some() && needs_mark != shape && !is_skipped {
            self.rows[at].attributes.merge(&shape_mark(needs_mark));
        }
        self.close(at, old);
        Ok(())
    }

    /// Leaves out a list over a stored object, or an object over a stored list. Neither can be merged.
    fn mismatch(&mut self, new: FileNode<'_>, old: BagNode<'_>) -> Result<(), PlanError> {
        if new.below.is_empty() || self.rules.mode == ImportMode::IfMissing {
            return Ok(());
        }
        let (ours, theirs) = if new.is_list() {
            ("a list", "an object")
        } else {
            ("an object", "a list")
        };
        let why = format!("is {theirs}, but the file has {ours} there");
        if self.above.is_empty() {
            return Err(overwrites(PlanErrorKind::Exists, old, &why));
        }
        let error = overwrites(PlanErrorKind::Invalid, old, &why);
        self.plan.skipped.push((1 + new.below.len() as u64, error));
        Ok(())
    }

    fn members(
        &mut self,
        new: FileNode<'_>,
        old: Option<BagNode<'_>>,
        replaces: bool,
    ) -> Result<(), PlanError> {
        for member in new.children() {
            let stored = old.and_then(|old| stored_child(old, &member.row.label));
            self.child(member.row.clone(), member, stored, replaces)?;
        }
        let Some(old) = old.filter(|_| replaces) else {
            return Ok(());
        };
        let labels = Vec::from_iter(new.children().map(|member| &member.row.label));
        let named = BTreeSet::from_iter(labels.iter().copied());
        let mut stored = Vec::new();
        for child in old.children().skip(new.start() as usize) {
            if new.unfinished == 0 && !named.contains(child.label()) {
                self.remove(child);
            } else if stored.len() < labels.len() {
                stored.push(child.label());
            } else if new.unfinished > 0 {
                break;
            }
        }
        // The last part of a divided object recognises the members that the file lacks by their position.
        if self.rules.mode != ImportMode::Replace && new.unfinished == 0 {
            return Ok(());
        }
        stored.extend(labels.iter().filter(|label| old.child(label).is_none()));
        let first = stored
            .iter()
            .zip(&labels)
            .take_while(|(a, b)| a == b)
            .count();
        let mut previous = match first.checked_sub(1) {
            Some(at) => Some(labels[at]),
            None => (new.start().checked_sub(1))
                .and_then(|at| Some(old.child_at(at.try_into().ok()?)?.label())),
        };
        for label in &labels[first..] {
            let path = self.path(label)?;
            let position = previous.replace(label).cloned();
            self.moves.push(Edit::Move {
                to: path.clone(),
                path,
                position: Some(position.map_or(Position::First, Position::AfterLabel)),
            });
        }
        Ok(())
    }

    /// Like [`node`](Self::node), for a bag node that may be a row of a table.
    fn child(
        &mut self,
        row: Row,
        new: FileNode<'_>,
        old: Option<BagNode<'_>>,
        replaces: bool,
    ) -> Result<(), PlanError> {
        match old {
            Some(old) if self.is_table() => self.record(row, new, old),
            None if self.is_table() => {
                let (top, below) = self.layout.record(new.row, new.below)?;
                self.node(row, FileNode::whole(&top, &below), None, replaces)
            }
            _ => self.node(row, new, old, replaces),
        }
    }

    /// Whether the children of the innermost open bag are the rows of a table.
    fn is_table(&self) -> bool {
        matches!(self.rules.form, ImportForm::Table { .. }) && self.above.len() == 1
    }

    /// Whether an object of the file consists of records whose keys refer to the items of a stored list.
    fn has_records_of(&self, new: FileNode<'_>, list: BagNode<'_>) -> bool {
        let Some(key) = self.rules.key.as_deref().filter(|_| !new.is_list()) else {
            return false;
        };
        // Records with the keys 0, 1, 2 … may lack the mark of an object.
        let is_object = Shape::of(list.attributes()).is_none()
            && (list.children().take(2))
                .all(|record| stored_key(record, key).as_ref() == Some(record.label()));
        let is_record = |record: FileNode<'_>| {
            record.is_divided()
                || label_by_key(record.below, key).as_ref() == Some(&record.row.label)
        };
        let is_table = matches!(self.rules.form, ImportForm::Table { .. });
        !list.is_empty()
            && !is_object
            && !new.below.is_empty()
            && (is_table || new.children().all(is_record))
    }

    /// Merges records into the list items that have their keys, and appends the others. Returns the mark that the bag
    /// needs.
    fn records(
        &mut self,
        new: FileNode<'_>,
        list: BagNode<'_>,
        replaces: bool,
    ) -> Result<Option<Shape>, PlanError> {
        let key = self.rules.key.as_deref().unwrap_or_default();
        let records = Vec::from_iter(new.children());
        let mut found = BTreeMap::from_iter(records.iter().map(|new| (&new.row.label, None)));
        let mut left = found.len();
        let mut has_keys = false;
        for (index, item) in (0..).zip(marks::children(list)) {
            // An export with a key that is no field writes the labels into that column.
            let own = stored_key(item, key);
            has_keys |= own.is_some();
            let is_named = !has_keys || !marks::is_number(item.label());
            let own = own.or_else(|| is_named.then(|| item.label().clone()));
            if let Some(slot @ None) = own.and_then(|own| found.get_mut(&own)) {
                *slot = Some((index, item));
                left -= 1;
            }
            if left == 0 {
                break;
            }
        }
        let sources = Vec::from_iter(records.iter().map(|new| found[&new.row.label]));
        let is_same = records.len() as u64 == list.len() && list::are_in_place(0, &sources);
        if !replaces || new.is_divided() {
            let is_changed = self.append(&records, &sources, list)?;
            return Ok(is_changed.then_some(Shape::List));
        }
        if is_same || !self.is_table() {
            let is_changed = self.items(new, &records, sources, Some(list))?;
            return Ok(is_changed.then_some(Shape::List));
        }
        // A table with other keys makes the list an object.
        self.rekey(&records, &sources, list)?;
        Ok(found
            .keys()
            .any(|key| key.as_str() == "0")
            .then_some(Shape::Object))
    }

    /// Adds a bag, and returns the index of its row.
    fn open(&mut self, row: Row) -> usize {
        let label = row.label.clone();
        self.push(row);
        self.above.push(label);
        self.rows.len() - 1
    }

    /// Ends the innermost bag, and drops its row if that would write nothing.
    fn close(&mut self, at: usize, old: Option<BagNode<'_>>) {
        self.above.pop();
        let is_needless = self.rows.len() == at + 1 && self.rows[at].attributes.is_empty();
        if is_needless && old.is_some_and(|old| old.is_bag()) {
            self.rows.pop();
        }
    }

    fn push(&mut self, row: Row) {
        let depth = self.above.len() as u16;
        self.rows.push(Row { depth, ..row });
    }

    fn remove(&mut self, old: BagNode<'_>) {
        if self.removals_left == 0 {
            self.plan.has_more = true;
        } else if !old.is_overlay() {
            self.removals_left -= 1;
            self.plan.edits.push(Edit::Remove { path: old.path() });
        }
    }

    /// Makes a stored bag node an empty bag without a mark.
    fn clear(&mut self, old: BagNode<'_>) {
        let path = old.path();
        self.plan.edits.push(if old.is_bag() {
            Edit::Clear { path }
        } else {
            Edit::set(path, Branch::new())
        });
        self.unmark(old, &[marks::SHAPE]);
    }

    /// Removes attributes from a stored bag node.
    fn unmark(&mut self, old: BagNode<'_>, names: &[&'static str]) {
        let present = names.iter().filter(|name| old.attribute(name).is_some());
        let attributes =
            Attributes::from_iter(present.flat_map(|name| marks::attribute(name, Value::Null)));
        if !attributes.is_empty() {
            let path = old.path();
            self.plan
                .edits
                .push(Edit::SetAttributes { path, attributes });
        }
    }

    /// Returns the path of a child of the innermost open bag, or of the top level if no bag is open.
    fn path(&self, label: &Label) -> Result<Path<'static>, PlanError> {
        let mut labels = self.above.iter().chain([label]).skip(1);
        Ok(labels.try_fold(self.top.clone(), |path, label| path.child(label))?)
    }
}

/// An object needs its mark if it is empty or has the key 0, unless the stored bag reads as the same object without it.
fn needs_object_mark(new: FileNode<'_>, old: Option<BagNode<'_>>, replaces: bool) -> bool {
    let has_zero = new
        .children()
        .any(|member| member.row.label.as_str() == "0");
    match old.filter(|old| old.is_bag()) {
        None => has_zero || new.below.is_empty(),
        Some(old) if old.child("0").is_none() => has_zero,
        Some(old) => replaces && (is_list(old) || old.len() != new.children().count() as u64),
    }
}

fn is_list(node: BagNode<'_>) -> bool {
    match Shape::of(node.attributes()) {
        _ if !node.is_bag() => false,
        Some(_) => marks::is_marked_list(node),
        None => marks::items(node).is_some(),
    }
}

/// A merge treats an empty text or list as an empty bag.
fn is_empty(value: &Value) -> bool {
    value.as_text() == Some("") || value.as_list().is_some_and(<[Value]>::is_empty)
}

fn is_empty_root(node: BagNode<'_>) -> bool {
    node.parent().is_none() && node.is_empty()
}

fn stored_child<'a>(bag: BagNode<'a>, label: &str) -> Option<BagNode<'a>> {
    bag.child(label).filter(|child| !child.is_overlay())
}

/// Like [`label_by_key`], for a stored record.
fn stored_key(record: BagNode<'_>, key: &str) -> Option<Label> {
    let nested = || key.split('.').try_fold(record, stored_child);
    node::label_of_key(stored_child(record, key).or_else(nested)?.value()?)
}

fn shape_mark(shape: Option<Shape>) -> Attributes {
    shape.map_or_else(Attributes::new, |shape| {
        marks::attribute(marks::SHAPE, shape.name())
    })
}

fn overwrites(kind: PlanErrorKind, old: BagNode<'_>, why: &str) -> PlanError {
    let path = old.path();
    let name = if path.is_root() {
        "the store".to_owned()
    } else {
        format!("`{path}`")
    };
    kind.because(format!("{name} {why}"))
}
