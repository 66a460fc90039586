//! Escapes the stored objects that an import would refuse as invalid type tags, such as `{"$dec":5}`. An import
//! removes the escape.

use std::io;

use dhlrs_bag::formats::is_escaped_tag;
use dhlrs_bag::{Label, Row};

/// Passes on rows in pre-order.
#[derive(Debug, Default)]
pub(super) struct TagEscaper {
    /// The depth of the last row. `None`: there was no row yet.
    depth: Option<u16>,
    /// A first child that is an invalid tag unless it has a sibling.
    held: Option<Row>,
}

impl TagEscaper {
    pub(super) fn row(
        &mut self,
        row: Row,
        mut write: impl FnMut(&Row) -> io::Result<()>,
    ) -> io::Result<()> {
        match self.held.take_if(|held| held.depth == row.depth) {
            Some(held) => write(&held)?,
            None => self.finish(&mut write)?,
        }
        let is_first = self.depth.replace(row.depth) < Some(row.depth);
        let is_invalid = |value| is_escaped_tag(&row.label, value);
        if is_first && row.value.as_ref().is_some_and(is_invalid) {
            self.held = Some(row);
            return Ok(());
        }
        write(&row)
    }

    /// Writes the held row, which is the only child of its bag.
    pub(super) fn finish(
        &mut self,
        mut write: impl FnMut(&Row) -> io::Result<()>,
    ) -> io::Result<()> {
        let Some(row) = self.held.take() else {
            return Ok(());
        };
        let label = Label::new(&format!("${}", row.label)).map_err(io::Error::other)?;
        write(&Row { label, ..row })
    }
}
