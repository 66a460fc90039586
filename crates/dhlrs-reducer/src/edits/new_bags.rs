//! Creates a bag and its plain values with one Record op.

use dhlrs_bag::Row;
use dhlrs_feed::{
    HomePath, ORDER_KEY_BYTES_MAX, OrderKey, RECORD_FIELDS_MAX, RecordField, RecordFields, TreeOp,
};
use dhlrs_path::DEPTH_MAX;

use crate::edits::op_bytes::path_bytes;
use crate::edits::values::{BoundPath, path_below};
use crate::view::displaced_labels::looks_displaced;
use crate::{Attempt, IntentError, PART_EVENTS_MAX, TRANSACTION_BYTES_MAX};

/// An upper bound on the size in bytes of a Record op, besides its path and its fields.
const RECORD_HEAD_BYTES_MAX: usize = ORDER_KEY_BYTES_MAX + 8;

impl Attempt<'_> {
    /// Adds the op that creates a bag node, whose descendants are `rows`. Returns the fields that the op includes.
    pub(crate) fn create(
        &mut self,
        node: &HomePath,
        order: OrderKey,
        path: &BoundPath,
        rows: &[Row],
    ) -> Result<Option<RecordFields>, IntentError> {
        let fields = self.fields_among(node, path, rows);
        let node = node.clone();
        self.push(match fields.clone() {
            Some(fields) => TreeOp::Record {
                node,
                order,
                fields,
            },
            None => TreeOp::Create { node, order },
        })?;
        Ok(fields)
    }

    /// Returns the children that need only a Create and a Write, as far as they fit a transaction.
    fn fields_among(&self, bag: &HomePath, path: &BoundPath, rows: &[Row]) -> Option<RecordFields> {
        let depth = rows.first()?.depth;
        if bag.depth() >= DEPTH_MAX || self.is_adding() {
            return None;
        }
        let is_untouched = self.view.head.tree.is_untouched(bag) && !self.has_taken_slots();
        let is_plain = |row: &Row| {
            let path = path_below(path, &row.label);
            let is_free =
                || (bag.child(row.label.clone(), 0)).is_ok_and(|slot| self.is_free(&slot, true));
            row.attributes.is_empty()
                && row.resolver.is_none()
                && !looks_displaced(&row.label)
                && !self.is_whole(&path)
                && !self.has_policy(&path)
                && (is_untouched || is_free())
        };
        let children = rows.iter().filter(|row| row.depth == depth);
        let fields = children
            .zip(0..RECORD_FIELDS_MAX as u16)
            .filter_map(|(row, position)| {
                Some(RecordField {
                    value: row.value.as_ref().filter(|_| is_plain(row))?.clone(),
                    label: row.label.clone(),
                    position,
                })
            });
        let mut bytes = RECORD_HEAD_BYTES_MAX + path_bytes(bag);
        let fitting = fields.take_while(|field| {
            bytes += field.encoded_bytes_max();
            bytes <= TRANSACTION_BYTES_MAX
        });
        let fields_max = if self.may_part {
            (PART_EVENTS_MAX - 1) / 2
        } else {
            RECORD_FIELDS_MAX
        };
        RecordFields::new(fitting.take(fields_max).collect())
    }
}
