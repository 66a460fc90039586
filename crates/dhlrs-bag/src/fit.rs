//! Limit checks for new content: depth, printed path length and node size.

use dhlrs_path::{DEPTH_MAX, LABEL_BYTES_MAX, PATH_BYTES_MAX};

use crate::{
    ATTRIBUTES_MAX, Attributes, Branch, Content, EditErrorKind, Label, NODE_BYTES_MAX, ResolverRef,
    Row, Tree, VALUE_BYTES_MAX, Value, branch::node_bytes, slot::View, tree::ROOT_SLOT,
    walk::Cursor,
};

/// A value up to this size fits in a node with any label.
pub(crate) const FITTING_BYTES_MAX: usize = VALUE_BYTES_MAX - LABEL_BYTES_MAX - 64;

/// A position in a tree: its depth, and the printed length of its path.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fit {
    depth: usize,
    path_bytes: usize,
}

impl Fit {
    /// Returns the position of a node.
    pub(crate) fn of(tree: &Tree, at: u32) -> Self {
        let mut fit = Self {
            depth: 0,
            path_bytes: 0,
        };
        let nodes = std::iter::once(at).chain(tree.around(at));
        for at in nodes.filter(|at| *at != ROOT_SLOT) {
            fit = fit.child(tree.slot(at).label());
        }
        fit
    }

    /// Returns the position of a child.
    pub(crate) fn child(self, label: &Label) -> Self {
        let dot = usize::from(self.depth > 0);
        Self {
            depth: self.depth + 1,
            path_bytes: self.path_bytes + dot + label.printed_bytes(),
        }
    }

    /// Returns the position of the descendant that `labels` lead to.
    pub(crate) fn below(self, labels: &[Label]) -> Self {
        labels.iter().fold(self, Self::child)
    }

    pub(crate) fn check(self) -> Result<(), EditErrorKind> {
        if self.depth > DEPTH_MAX {
            return Err(EditErrorKind::TooDeep);
        }
        if self.path_bytes > PATH_BYTES_MAX {
            return Err(EditErrorKind::PathTooLong);
        }
        Ok(())
    }

    /// Checks that a node with this content stays within the limits at this position.
    pub(crate) fn check_content(self, content: &Content) -> Result<(), EditErrorKind> {
        self.check()?;
        match content {
            Content::Value(value) => check_value(value),
            Content::Branch(branch) => self.check_branch(branch),
        }
    }

    pub(crate) fn check_branch(self, branch: &Branch) -> Result<(), EditErrorKind> {
        let mut open = vec![self];
        for row in branch.rows() {
            open.truncate(usize::from(row.depth) + 1);
            let fit = open.last().copied().unwrap_or(self).child(&row.label);
            fit.check()?;
            check_row(row)?;
            open.push(fit);
        }
        Ok(())
    }

    /// Checks that a node and its descendants stay within the limits when moved to this position.
    pub(crate) fn check_moved(self, tree: &Tree, at: u32) -> Result<(), EditErrorKind> {
        self.check()?;
        let from = Self::of(tree, at);
        if self.depth <= from.depth && self.path_bytes <= from.path_bytes {
            return Ok(());
        }
        let mut open = vec![self];
        for (depth, at) in Cursor::new(tree, at, View::Stored) {
            open.truncate(usize::from(depth) + 1);
            let fit = open.last().copied().unwrap_or(self);
            let fit = fit.child(tree.slot(at).label());
            fit.check()?;
            open.push(fit);
        }
        Ok(())
    }
}

pub(crate) fn check_value(value: &Value) -> Result<(), EditErrorKind> {
    // Report the size that users expect: strings and bytes without their length prefix and type tag.
    let bytes = match value {
        Value::Text(text) => text.len(),
        Value::Bytes(bytes) => bytes.as_slice().len(),
        other => other.encoded_bytes(),
    };
    match bytes > VALUE_BYTES_MAX {
        true => Err(EditErrorKind::TooLarge),
        false => Ok(()),
    }
}

pub(crate) fn check_attributes(attributes: Option<&Attributes>) -> Result<(), EditErrorKind> {
    match attributes {
        Some(own) if own.len() > ATTRIBUTES_MAX => Err(EditErrorKind::TooManyAttributes),
        Some(own) if !bytes_fit(own.encoded_bytes(), own.iter().map(|(_, value)| value)) => {
            Err(EditErrorKind::TooLarge)
        }
        _ => Ok(()),
    }
}

/// Returns whether a node of this size, with these values, is within the limit.
pub(crate) fn bytes_fit<'v>(bytes: usize, mut values: impl Iterator<Item = &'v Value>) -> bool {
    // If the total is within the limit for one value, no single value can exceed it.
    bytes <= VALUE_BYTES_MAX
        || (bytes <= NODE_BYTES_MAX && values.all(|value| check_value(value).is_ok()))
}

/// Checks the combined parts of a node against the node limits.
pub(crate) fn node_fits(
    label: &Label,
    value: Option<&Value>,
    attributes: &Attributes,
    resolver: Option<&ResolverRef>,
) -> bool {
    let parameters = resolver.into_iter().flat_map(|own| own.parameters.iter());
    let values = attributes.iter().chain(parameters).map(|(_, value)| value);
    let bytes = node_bytes(label, value, attributes, resolver);
    bytes_fit(bytes, values.chain(value))
}

pub(crate) fn check_rows(branch: &Branch) -> Result<(), EditErrorKind> {
    branch.rows().iter().try_for_each(check_row)
}

pub(crate) fn check_row(row: &Row) -> Result<(), EditErrorKind> {
    let (value, resolver) = (row.value.as_ref(), row.resolver.as_ref());
    check_node(&row.label, value, &row.attributes, resolver)
}

pub(crate) fn check_node(
    label: &Label,
    value: Option<&Value>,
    attributes: &Attributes,
    resolver: Option<&ResolverRef>,
) -> Result<(), EditErrorKind> {
    let parameters = resolver.map_or(0, |resolver| resolver.parameters.len());
    if attributes.len() > ATTRIBUTES_MAX || parameters > ATTRIBUTES_MAX {
        return Err(EditErrorKind::TooManyAttributes);
    }
    match node_fits(label, value, attributes, resolver) {
        true => Ok(()),
        false => Err(EditErrorKind::TooLarge),
    }
}
