//! The names and strings of a `.env` or `.properties` file.

use std::collections::BTreeMap;

use dhlrs_bag::formats::FormatError;

use super::document::{Document, Element, empty_file};
use crate::note::ambiguities::{DoubtKind, Doubts, shown};

#[derive(Default)]
pub(super) struct Settings(BTreeMap<String, Setting>);

struct Setting {
    /// The line of the first assignment, counted from 1.
    line: usize,
    value: String,
}

/// The assignment that is being read. Messages name it, but never show its value, which is often a secret.
#[derive(Clone, Copy)]
pub(super) struct Assignment<'a> {
    pub(super) name: &'a str,
    /// The line on which the assignment starts, counted from 1.
    pub(super) line: usize,
}

impl Settings {
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        Some(&self.0.get(name)?.value)
    }

    /// Adds a setting. A repeated name keeps its position, and takes the new value.
    pub(super) fn set(&mut self, assignment: Assignment<'_>, value: String, doubts: &mut Doubts) {
        let Assignment { name, line } = assignment;
        let Some(earlier) = self.0.get_mut(name) else {
            self.0.insert(name.to_owned(), Setting { line, value });
            return;
        };
        if earlier.value != value {
            assignment.doubt(DoubtKind::RepeatedName, "replaces an earlier value", doubts);
        }
        earlier.value = value;
    }

    /// Returns a document with one mapping, in the order of the file.
    pub(super) fn into_document(self) -> Result<(Document, Element), FormatError> {
        if self.0.is_empty() {
            return Err(empty_file());
        }
        let mut document = Document::default();
        let mut entries = Vec::with_capacity(self.0.len());
        for (name, Setting { line, value }) in self.0 {
            let element = document.add_scalar(&value.as_str().into());
            entries.push(document.entry(&name, line, element));
        }
        entries.sort_unstable_by_key(|entry| entry.line);
        let top = document.add_mapping(entries);
        Ok((document, top))
    }
}

impl Assignment<'_> {
    /// Adds a note, in which `predicate` follows the name.
    pub(super) fn doubt(self, kind: DoubtKind, predicate: &str, doubts: &mut Doubts) {
        doubts.add(kind, || {
            format!("line {}: {} {predicate}", self.line, shown(self.name))
        });
    }
}
