//! An element that is being written, with the context for its children.

use dhlrs_path::Path;

use super::{
    characters::is_xml_name,
    names::{Labels, RUN, declares, is_run},
};
use crate::{Attributes, Label, Value, branch::RowRef};

/// An open element.
#[derive(Debug, Default)]
pub(super) struct Scope {
    pub(super) tag: String,
    // The namespace prefixes that the element declares.
    prefixes: Vec<String>,
    // The labels that a reader would assign to the children.
    labels: Labels,
    has_elements: bool,
    has_text: bool,
    // Whether the element contains text other than white space. Only then does a reader keep spaces between
    // elements.
    has_words: bool,
    // The path of the first white space node that was written before any other text.
    spaces: Option<Path<'static>>,
    ends_in_text: bool,
}

/// Text beside elements.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) label: Label,
    pub(super) text: String,
    pub(super) path: Path<'static>,
}

impl Run {
    /// Returns the row's text if the row can be written as text between elements.
    pub(super) fn text_of<'r>(row: RowRef<'r>) -> Option<&'r str> {
        let is_bare = is_run(row.label) && row.attributes.is_empty() && row.resolver.is_none();
        let text = row.value.filter(|_| is_bare).and_then(Value::as_text);
        text.filter(|text| !text.is_empty())
    }
}

impl Scope {
    pub(super) fn new(tag: String, attributes: &Attributes) -> Self {
        let names = attributes.iter().map(|(name, _)| name);
        let prefixes = names.filter_map(|name| name.strip_prefix("xmlns:"));
        Self {
            tag,
            prefixes: prefixes
                .filter(|prefix| declares(attributes, prefix))
                .map(str::to_owned)
                .collect(),
            ..Self::default()
        }
    }

    /// Whether the element has mixed content, in which white space is significant.
    pub(super) fn is_mixed(&self) -> bool {
        self.has_text
    }

    /// Returns whether `text` would be read back as a separate node if it were written next. Assumes that the element
    /// also contains other text.
    pub(super) fn takes_run(&mut self, text: &str, path: impl Fn() -> Path<'static>) -> bool {
        let is_blank = text.trim_matches([' ', '\t', '\n', '\r']).is_empty();
        let is_layout = is_blank && !self.has_words;
        if self.ends_in_text || is_layout && (!self.has_elements || text.contains('\n')) {
            return false;
        }
        if is_layout {
            self.spaces.get_or_insert_with(path);
        }
        self.has_words |= !is_blank;
        // This fails only for labels longer than 255 bytes.
        drop(self.labels.take(RUN));
        self.ends_in_text = true;
        true
    }

    /// Returns the path of white space that a reader would drop because the element contains no other text.
    pub(super) fn lost_spaces(&mut self) -> Option<Path<'static>> {
        self.spaces.take().filter(|_| !self.has_words)
    }

    /// Records that text is being written. Returns whether it is the first text and follows elements.
    pub(super) fn begin_run(&mut self) -> bool {
        !std::mem::replace(&mut self.has_text, true) && self.has_elements
    }

    /// Records that an element is being written. Returns whether text precedes it.
    pub(super) fn begin_element(&mut self) -> bool {
        (self.has_elements, self.ends_in_text) = (true, false);
        self.has_text
    }

    /// Returns the element name for a label.
    pub(super) fn element_of<'l>(&self, label: &'l str) -> &'l str {
        self.labels.element_of(label)
    }

    /// Records a child. Returns `false` if a reader would not derive `label` from the element name `name`.
    pub(super) fn add(&mut self, label: &Label, name: Option<&str>) -> bool {
        let is_found =
            name.is_none_or(|name| (self.labels.take(name)).is_ok_and(|read| read == *label));
        self.labels.insert(label.clone());
        is_found
    }
}

/// Whether `name` is a valid element name, given the namespaces declared by its attributes and its ancestors.
pub(super) fn is_element(name: &str, own: &Attributes, open: &[Scope]) -> bool {
    let is_declared = |prefix: &str| {
        let mut above = open.iter().flat_map(|scope| &scope.prefixes);
        prefix == "xml" || declares(own, prefix) || above.any(|known| known == prefix)
    };
    is_xml_name(name)
        && match name.split_once(':') {
            None => true,
            Some((prefix, local)) => {
                is_xml_name(local) && !local.contains(':') && is_declared(prefix)
            }
        }
}

/// Whether `name` is a valid attribute name, given the attributes and the ancestors of its element.
pub(super) fn is_attribute(name: &str, own: &Attributes, open: &[Scope]) -> bool {
    match name.strip_prefix("xmlns:") {
        Some(prefix) => is_xml_name(prefix) && declares(own, prefix),
        None => is_element(name, own, open),
    }
}
