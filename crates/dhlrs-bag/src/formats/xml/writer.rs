//! Writes rows as XML.

use std::{
    borrow::Cow,
    io::{self, Write},
};

use dhlrs_path::Path;

use super::{
    characters::{is_name, is_xml_name, is_xml_text, push_escaped, replaced, tag_of},
    names::OTHER_NAME,
    scope::{Run, Scope, is_attribute, is_element},
    typed_text::{attribute, coded, escaped},
};
use crate::{
    Attributes, Row, Value,
    branch::RowRef,
    formats::{LossKind, Losses, attributes_to_json, losses::Trail, resolver_to_json},
};

/// The XML dialect to write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum XmlForm {
    /// Values as text, for programs that know nothing of bags.
    Plain,
    /// With types and resolvers, below an element `GenRoBag`: `<n _T="L">1</n>`.
    Typed,
}

/// Writes XML elements incrementally, row by row.
///
/// The plain form reproduces a document that [`XmlReader`](super::XmlReader) has read. A node `a_2` after a node `a`
/// becomes another element `a`. A Text labelled `_` becomes text between its sibling elements. An attribute `_tag`
/// specifies the node's element name.
///
/// A label is written to the attribute `_tag` if it is not a valid XML name, or has an undeclared namespace prefix. The
/// typed form stores types in `_T` and resolvers in `_resolver`. It uses `_attr` for attributes whose names XML cannot
/// represent.
#[derive(Debug)]
pub struct XmlWriter<W> {
    out: W,
    form: XmlForm,
    // The open ancestor elements of the next row, including the root.
    open: Vec<Scope>,
    // Whether the most recent bag has no child yet, so that its start tag is still unfinished.
    is_empty: bool,
    // Text at the beginning of the most recent bag, held back until a sibling follows.
    run: Option<Run>,
    // A buffer, kept to reuse its allocation.
    text: String,
    losses: Losses,
    trail: Trail,
}

// Attribute names that are reserved in the typed form.
const RESERVED: [&str; 4] = ["_T", OTHER_NAME, "_resolver", "_attr"];

impl<W: Write> XmlWriter<W> {
    /// Begins a document. The root element is named `root`, or `GenRoBag` in the typed form, and gets the attributes of
    /// the bag.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn begin(out: W, form: XmlForm, root: &str, attributes: &Attributes) -> io::Result<Self> {
        let mut writer = Self {
            out,
            form,
            open: Vec::new(),
            is_empty: true,
            run: None,
            text: String::new(),
            losses: Losses::default(),
            trail: Trail::default(),
        };
        let tag = match form {
            XmlForm::Plain if is_element(root, attributes, &[]) => root.to_owned(),
            XmlForm::Plain => tag_of(root).into_owned(),
            XmlForm::Typed => "GenRoBag".to_owned(),
        };
        writer
            .text
            .push_str("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<");
        writer.text.push_str(&tag);
        writer.attributes(attributes, &tag, Path::default);
        writer.open.push(Scope::new(tag, attributes));
        writer.flush()?;
        Ok(writer)
    }

    /// Writes a complete document that consists of a single value.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn value(
        out: W,
        form: XmlForm,
        root: &str,
        value: &Value,
        attributes: &Attributes,
    ) -> io::Result<Losses> {
        let mut writer = Self::begin(out, form, root, attributes)?;
        let text = match (coded(value), form) {
            (Some((code, text)), XmlForm::Typed) => {
                writer.attribute("_T", code);
                text
            }
            _ => writer.plain(value, Path::default),
        };
        writer.text.push('>');
        push_escaped(&mut writer.text, &text, false);
        let tag = writer.open.pop().unwrap_or_default().tag;
        writer.text.push_str(&format!("</{tag}>"));
        Ok(writer.finish()?.1)
    }

    /// Writes the next row, in pre-order.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn row(&mut self, row: &Row) -> io::Result<()> {
        self.write(row.into())
    }

    pub(crate) fn write(&mut self, row: RowRef<'_>) -> io::Result<()> {
        self.close_to(usize::from(row.depth) + 1);
        if let Some(run) = self.run.take() {
            self.run(&run.text, || run.path.clone());
        }
        self.trail.row(row);
        let trail = std::mem::take(&mut self.trail);
        let path = || trail.path();
        if self.form == XmlForm::Typed {
            let tag = tag_of(row.label);
            let has_label = tag == row.label.as_str() && !RESERVED.contains(&row.label.as_str());
            self.element(row, tag, !has_label, path);
        } else if !self.is_run(row, path) {
            let (tag, needs_label) = self.plain_tag(row, path);
            self.element(row, tag, needs_label, path);
        }
        self.trail = trail;
        self.flush()
    }

    /// Ends the document, and returns the output and its losses.
    ///
    /// # Errors
    /// Returns an error if writing to `out` fails.
    pub fn finish(mut self) -> io::Result<(W, Losses)> {
        self.close_to(0);
        self.text.push('\n');
        self.flush()?;
        self.out.flush()?;
        Ok((self.out, self.losses))
    }

    // Returns whether the row is text between elements. If so, the text has been written or buffered.
    fn is_run(&mut self, row: RowRef<'_>, path: impl Fn() -> Path<'static>) -> bool {
        let Some((text, scope)) = Run::text_of(row).zip(self.open.last_mut()) else {
            return false;
        };
        if !scope.takes_run(text, &path) {
            return false;
        }
        if self.is_empty {
            self.run = Some(Run {
                label: row.label.clone(),
                text: text.to_owned(),
                path: path(),
            });
            return true;
        }
        self.run(text, path);
        true
    }

    fn run(&mut self, text: &str, path: impl Fn() -> Path<'static>) {
        if std::mem::take(&mut self.is_empty) {
            self.text.push('>');
        }
        let is_top = self.open.len() == 1;
        if let Some(scope) = self.open.last_mut() {
            // Each child of the root is written on its own line, until text in the root makes white space significant.
            if scope.begin_run() && is_top {
                self.losses.list(LossKind::Space, Path::default);
            }
        }
        self.lose_characters(text, path);
        push_escaped(&mut self.text, &replaced(text), false);
    }

    // Returns the row's element name in the plain form, and whether the label must also be written as an attribute.
    fn plain_tag<'r>(
        &mut self,
        row: RowRef<'r>,
        path: impl Fn() -> Path<'static>,
    ) -> (Cow<'r, str>, bool) {
        let is_known = |name: &str| is_element(name, row.attributes, &self.open);
        let given = row.attributes.get(OTHER_NAME).and_then(Value::as_text);
        let given = given.filter(|name| is_known(name));
        let said =
            (self.open.last()).map_or(row.label.as_str(), |scope| scope.element_of(row.label));
        let is_said = given.is_some() || is_known(said);
        let Some(scope) = self.open.last_mut() else {
            return (tag_of(row.label), true);
        };
        if !is_said {
            if is_xml_name(row.label) {
                self.losses.list(LossKind::Element, path);
            }
            return (tag_of(row.label), true);
        }
        if !scope.add(row.label, given.is_none().then_some(said)) {
            self.losses.list(LossKind::Label, path);
        }
        (Cow::Borrowed(given.unwrap_or(said)), false)
    }

    fn element(
        &mut self,
        row: RowRef<'_>,
        tag: Cow<'_, str>,
        needs_label: bool,
        path: impl Fn() -> Path<'static>,
    ) {
        if std::mem::take(&mut self.is_empty) {
            self.text.push('>');
        }
        let scope = self.open.last_mut();
        let is_mixed = scope.is_some_and(Scope::begin_element);
        let is_line = row.depth == 0 && !is_mixed;
        self.text.push_str(if is_line { "\n<" } else { "<" });
        self.text.push_str(&tag);
        if needs_label {
            self.lose_characters(row.label, &path);
            self.attribute(OTHER_NAME, &replaced(row.label));
        }
        let is_typed = self.form == XmlForm::Typed;
        if let Some(resolver) = row.resolver {
            if is_typed {
                self.attribute("_resolver", &escaped(resolver_to_json(resolver)));
            } else {
                self.losses.add(LossKind::Resolver, 1, &path);
            }
        }
        let code = row.value.and_then(coded);
        if let Some((code, _)) = code.as_ref().filter(|_| is_typed) {
            self.attribute("_T", code);
        }
        self.attributes(row.attributes, &tag, &path);
        let Some(value) = row.value else {
            self.is_empty = true;
            self.open.push(Scope::new(tag.into_owned(), row.attributes));
            return;
        };
        let text = match (code, value) {
            (Some((_, text)), _) if is_typed => text,
            (_, value) => self.plain(value, &path),
        };
        if text.is_empty() {
            self.text.push_str("/>");
        } else {
            self.text.push('>');
            push_escaped(&mut self.text, &text, false);
            self.text.push_str("</");
            self.text.push_str(&tag);
            self.text.push('>');
        }
    }

    fn close_to(&mut self, open: usize) {
        while self.open.len() > open {
            // An element that contains only text would be read back as a Text instead of a bag.
            if let Some(run) = self.run.take() {
                let value = Value::from(run.text.as_str());
                let row = Row::value(0, run.label, value);
                let depth = u16::try_from(self.open.len() - 1).unwrap_or(u16::MAX);
                let row = RowRef {
                    depth,
                    ..RowRef::from(&row)
                };
                self.element(row, tag_of(row.label), false, || run.path.clone());
            }
            let mut scope = self.open.pop().unwrap_or_default();
            if let Some(path) = scope.lost_spaces() {
                self.losses.list(LossKind::Label, || path);
            }
            if std::mem::take(&mut self.is_empty) {
                // An element without children is read back as a Text, unless it is marked as a bag.
                let is_root = self.open.is_empty();
                match self.form {
                    XmlForm::Typed if !is_root => self.text.push_str(" _T=\"BAG\"/>"),
                    _ => self.text.push_str("/>"),
                }
                if self.form == XmlForm::Plain && !is_root {
                    let trail = &self.trail;
                    self.losses.add(LossKind::Type, 1, || trail.path());
                }
                continue;
            }
            if self.open.is_empty() && !scope.is_mixed() {
                self.text.push('\n');
            }
            self.text.push_str("</");
            self.text.push_str(&scope.tag);
            self.text.push('>');
        }
    }

    fn attributes(&mut self, attributes: &Attributes, tag: &str, path: impl Fn() -> Path<'static>) {
        let mut others = Attributes::new();
        for (name, value) in attributes.iter() {
            let fits = match self.form {
                XmlForm::Plain if name.as_str() == OTHER_NAME => {
                    if value.as_text() == Some(tag) {
                        continue;
                    }
                    false
                }
                XmlForm::Plain => is_attribute(name, attributes, &self.open),
                XmlForm::Typed => {
                    is_name(name)
                        && !RESERVED.contains(&name.as_str())
                        && !name.to_ascii_lowercase().starts_with("xmlns")
                }
            };
            if !fits {
                others.insert(name.clone(), value.clone());
                continue;
            }
            let text = match self.form {
                XmlForm::Typed => attribute(value),
                XmlForm::Plain => self.plain(value, &path),
            };
            self.attribute(name, &text);
        }
        match self.form {
            XmlForm::Typed if !others.is_empty() => {
                self.attribute("_attr", &escaped(attributes_to_json(&others)));
            }
            _ => (self.losses).add(LossKind::Attribute, others.len() as u64, path),
        }
    }

    fn plain(&mut self, value: &Value, path: impl Fn() -> Path<'static>) -> String {
        let text = match value {
            Value::Null => String::new(),
            value => value.to_string(),
        };
        let is_text = matches!(value, Value::Text(_));
        self.losses.add(LossKind::Type, u64::from(!is_text), &path);
        self.lose_characters(&text, path);
        replaced(&text).into_owned()
    }

    fn lose_characters(&mut self, text: &str, path: impl Fn() -> Path<'static>) {
        let lost = u64::from(!is_xml_text(text));
        self.losses.add(LossKind::Characters, lost, path);
    }

    fn attribute(&mut self, name: &str, value: &str) {
        self.text.push(' ');
        self.text.push_str(name);
        self.text.push_str("=\"");
        push_escaped(&mut self.text, value, true);
        self.text.push('"');
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.write_all(self.text.as_bytes())?;
        self.text.clear();
        Ok(())
    }
}
