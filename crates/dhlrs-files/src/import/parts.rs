//! Turns the batches of a plain file into the parts that a store plans.

use dhlrs_bag::document::{ColumnRule, ImportForm, ImportMode, ImportPart, ImportRules};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Branch, Content, Row, Text};
use dhlrs_document::label_by_key;

use super::ImportOptions;
use crate::error::FileError;
use crate::stored::unfit;

/// Holds each part back until the next batch shows which of its bags are continued.
pub(super) struct Parts {
    rules: ImportRules,
    /// The top level, and the other bags around the last row.
    open: Vec<OpenBag>,
    /// The last part, with its number of new bag nodes. `None`: the file has had no content yet.
    held: Option<(ImportPart, u64)>,
}

struct OpenBag {
    is_list: bool,
    /// The number of children so far.
    children: u64,
}

impl Parts {
    pub(super) fn new(
        form: ImportForm,
        columns: Vec<(Text, ColumnRule)>,
        options: &ImportOptions,
    ) -> Self {
        let mode = if options.replace {
            ImportMode::Replace
        } else if options.if_missing {
            ImportMode::IfMissing
        } else {
            ImportMode::Merge
        };
        let mut parts = Self {
            rules: ImportRules {
                form,
                mode,
                key: options.key.as_deref().map(Text::new),
                columns,
            },
            open: vec![OpenBag::new(false)],
            held: None,
        };
        if matches!(form, ImportForm::Table { .. }) {
            parts.begin_list();
        }
        parts
    }

    /// Makes the top level a list, unless its records have keys.
    pub(super) fn begin_list(&mut self) {
        self.open = vec![OpenBag::new(self.rules.key.is_none())];
    }

    /// Adds a batch with `nodes` new bag nodes, or the only value of a file. Returns the previous part.
    pub(super) fn push(
        &mut self,
        mut content: Content,
        nodes: u64,
    ) -> Result<Option<(ImportPart, u64)>, FileError> {
        let mut previous = self.held.take();
        let mut starts = Vec::new();
        if let Content::Branch(branch) = &mut content {
            let repeated = branch.len() - nodes as usize;
            self.open.truncate(repeated + 1);
            if let Some((previous, _)) = &mut previous {
                previous.unfinished = self.open.len() as u16;
                let bags = self.open.iter().enumerate();
                starts.extend(bags.map(|(level, bag)| bag.children - u64::from(level < repeated)));
            }
            let mut rows = std::mem::take(branch).into_rows();
            self.mark_lists(&mut rows, repeated);
            *branch = Branch::from_rows(rows).map_err(unfit)?;
        }
        let mut rules = self.rules.clone();
        let is_empty = match &content {
            Content::Branch(branch) => branch.is_empty(),
            Content::Value(value) => value.as_list().is_some_and(<[_]>::is_empty),
        };
        // A file without rows, such as an empty log, leaves the stored rows alone.
        if is_empty && rules.form != ImportForm::Document && rules.mode == ImportMode::Merge {
            rules.mode = ImportMode::IfMissing;
        }
        let part = ImportPart {
            is_list: self.open[0].is_list,
            content,
            starts,
            unfinished: 0,
            rules,
        };
        self.held = Some((part, nodes));
        Ok(previous)
    }

    /// Returns the last part.
    pub(super) fn finish(&mut self) -> Option<(ImportPart, u64)> {
        self.held.take()
    }

    /// Counts the children of the bags. Marks the repeated lists, and unmarks the lists whose records have keys.
    fn mark_lists(&mut self, rows: &mut [Row], repeated: usize) {
        for (row, bag) in rows.iter_mut().zip(&self.open[1..]) {
            if bag.is_list {
                row.attributes = marks::attribute(marks::SHAPE, Shape::List.name());
            }
        }
        for at in repeated..rows.len() {
            self.open.truncate(usize::from(rows[at].depth) + 1);
            let key = self.rules.key.as_deref();
            if let Some(bag) = self.open.last_mut() {
                if bag.is_list
                    && bag.children == 0
                    && key.is_some_and(|key| is_keyed(&rows[at..], key))
                {
                    bag.is_list = false;
                    // The first child of a bag follows the bag's own row.
                    rows[at - 1].attributes.remove(marks::SHAPE);
                }
                bag.children += 1;
            }
            if rows[at].value.is_none() {
                let is_list = Shape::of(&rows[at].attributes).is_some();
                self.open.push(OpenBag::new(is_list));
            }
        }
    }
}

impl OpenBag {
    const fn new(is_list: bool) -> Self {
        Self {
            is_list,
            children: 0,
        }
    }
}

/// Whether the first item of a list, with which `rows` begin, has its key as its label.
fn is_keyed(rows: &[Row], key: &str) -> bool {
    let (first, below) = (&rows[0], &rows[1..]);
    below.first().is_some_and(|field| field.depth > first.depth)
        && (!marks::is_number(&first.label)
            || label_by_key(below, key).as_ref() == Some(&first.label))
}
