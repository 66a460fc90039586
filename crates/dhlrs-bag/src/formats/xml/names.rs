//! Converts between element names and labels.

use std::collections::BTreeMap;

use dhlrs_path::ParsePathError;

use crate::{Attributes, Label, Value};

/// The attribute used when label and element name differ. In an XML document, the attribute holds the label. In a tree,
/// the attribute holds the element name, if that name cannot be derived from the label.
pub(super) const OTHER_NAME: &str = "_tag";

/// The label of a node that holds text between elements.
pub(super) const RUN: &str = "_";

/// The child labels used within an element. Each label maps to the numeric suffix that its next duplicate will get.
#[derive(Debug, Default)]
pub(super) struct Labels {
    next: BTreeMap<Label, u64>,
}

impl Labels {
    pub(super) fn has(&self, label: &str) -> bool {
        self.next.contains_key(label)
    }

    pub(super) fn insert(&mut self, label: Label) {
        self.next.entry(label).or_insert(1);
    }

    /// Returns the label for the next element or text called `name`: `name` itself, or the first unused of `name_1`,
    /// `name_2` ….
    pub(super) fn take(&mut self, name: &str) -> Result<Label, ParsePathError> {
        let label = Label::new(name)?;
        while let Some(number) = self.next.get_mut(name) {
            let numbered = Label::new(&format!("{name}_{number}"))?;
            *number += 1;
            if !self.has(&numbered) {
                self.insert(numbered.clone());
                return Ok(numbered);
            }
        }
        self.insert(label.clone());
        Ok(label)
    }

    /// Returns the element name for a label, which is usually the label itself. A numbered duplicate loses its suffix:
    /// `a_2` becomes `a` if an earlier sibling is `a`.
    pub(super) fn element_of<'l>(&self, label: &'l str) -> &'l str {
        match doubled(label) {
            Some(name) if self.has(name) => name,
            _ => label,
        }
    }
}

/// Whether a label denotes text between elements.
pub(super) fn is_run(label: &str) -> bool {
    label == RUN || doubled(label) == Some(RUN)
}

// Strips the suffix of a duplicate: `a_2` becomes `a`.
fn doubled(label: &str) -> Option<&str> {
    let (name, number) = label.rsplit_once('_')?;
    let is_number = number.bytes().all(|byte| byte.is_ascii_digit());
    let counts = is_number && !number.starts_with('0') && !number.is_empty();
    (counts && !name.is_empty()).then_some(name)
}

/// Whether these attributes declare the prefix of a namespace.
pub(super) fn declares(attributes: &Attributes, prefix: &str) -> bool {
    let declared = attributes.get(&format!("xmlns:{prefix}"));
    let is_address = declared
        .and_then(Value::as_text)
        .is_some_and(|address| !address.is_empty());
    is_address && !prefix.to_ascii_lowercase().starts_with("xml")
}
