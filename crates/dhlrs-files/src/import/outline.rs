//! Validates the rows of a file before any of them is written.

use dhlrs_bag::formats::{FormatError, FormatErrorKind, Item};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Label, NODE_BYTES_MAX, Row, VALUE_BYTES_MAX};

use super::lists::repeated_name;

/// The facts that the first reading of a file collects.
#[derive(Debug, Default)]
pub(super) struct Outline {
    pub(super) nodes: usize,
    /// Whether the file may have a list that is a bag, or a repeated XML element.
    pub(super) has_lists: bool,
    /// The labels from the top level down to the last row.
    above: Vec<Label>,
}

impl Outline {
    pub(super) fn check(
        &mut self,
        items: impl Iterator<Item = Result<Item, FormatError>>,
    ) -> Result<(), FormatError> {
        for item in items {
            match item {
                Ok(Item::Row(row)) => self.row(&row)?,
                Ok(Item::RootAttributes(own)) => {
                    self.has_lists |= Shape::of(&own) == Some(Shape::List)
                }
                Err(cause) if cause.skipped_nodes() == 0 => return Err(cause),
                _ => {}
            }
        }
        Ok(())
    }

    /// Refuses a row that no store would accept. Leaving it out would store its record without that field.
    pub(super) fn row(&mut self, row: &Row) -> Result<(), FormatError> {
        self.nodes += 1;
        self.has_lists = self.has_lists
            || row.label.as_str() == "0"
            || Shape::of(&row.attributes) == Some(Shape::List)
            || marks::is_first_label(&row.label)
            || repeated_name(&row.label, &row.attributes, |_| false).is_some();
        self.above.truncate(usize::from(row.depth));
        self.above.push(row.label.clone());
        if row.fits() {
            return Ok(());
        }
        let detail = format!(
            "{}: {} bytes of label, value and attributes; the limits are {VALUE_BYTES_MAX} per value and {NODE_BYTES_MAX} in total",
            Vec::from_iter(self.above.iter().map(Label::as_str)).join(" / "),
            row.encoded_bytes(),
        );
        Err(FormatError::new(FormatErrorKind::TooLarge, detail))
    }
}
