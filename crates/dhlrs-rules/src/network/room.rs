//! Counts the memory of matches and conclusions, so that a rule stops before it exceeds the memory that is left.

use dhlrs_bag::Value;
use dhlrs_expr::Expression;
use foldhash::fast::FixedState;
use hashbrown::HashSet;

use super::{
    Network, Slot,
    node::{Delta, NodeId, Op, State, Values},
    pairs::Exploded,
    plan,
};

/// A tuple, with its links and its entries in hash tables.
pub(super) const TUPLE_BYTES: u64 = 48;
/// A match of a rule that reacts, with its key and its place in the agenda.
const MATCH_BYTES: u64 = 256;
/// A conclusion in the tree of its store, without its fields: a bag node, its label and its child list.
const CONCLUSION_BYTES: u64 = 184;
/// The bag node of a conclusion's field, without long values.
const FIELD_BYTES: u64 = 64;
/// A store reserves twice its size in addition. A step may use that reserve for rows that it does not keep.
const TRANSIENT_FACTOR: u64 = 3;
/// Rows that need at most 1/N of the room are counted as new conclusions, which saves looking them up.
const UNCHECKED_SHARE: u64 = 1_024;

impl Network {
    /// Records that a node holds `held` tuples.
    pub(super) fn count(&mut self, id: NodeId, held: u64) {
        let node = &mut self.nodes[id as usize];
        let bytes = match (&*node.op, &node.state) {
            (Op::React { .. }, _) => held * MATCH_BYTES,
            (_, State::Groups(groups)) => held * TUPLE_BYTES + groups.memory_bytes(),
            _ => held * TUPLE_BYTES,
        };
        node.held = held;
        let old = std::mem::replace(&mut node.bytes, bytes);
        self.node_bytes = self.node_bytes - old + bytes;
        self.change_room(old, bytes);
    }

    pub(super) const fn change_room(&mut self, freed_bytes: u64, taken_bytes: u64) {
        self.room_bytes = self
            .room_bytes
            .saturating_add(freed_bytes)
            .saturating_sub(taken_bytes);
    }

    /// Builds the rows that changed matches send to the `Rows` node `target`, and takes the room of the new conclusions.
    pub(super) fn concluded(
        &mut self,
        target: NodeId,
        fields: &[Expression],
        matches: &Delta,
        width: usize,
    ) -> Result<Values, Exploded> {
        let node = &self.nodes[target as usize];
        let (Op::Rows(fact), State::Rows(rows)) = (&*node.op, &node.state) else {
            return Ok(Values::default());
        };
        let view = self.view();
        let row_of = |tuple: &[Slot]| plan::row(fact, fields, &view.tuple(tuple));
        let mut change = Values {
            minus: matches.minus.chunks(width).flat_map(row_of).collect(),
            plus: Vec::new(),
        };
        let built_bytes_max = (self.room_bytes.saturating_mul(TRANSIENT_FACTOR))
            .saturating_add(values_bytes(&change.minus));
        let mut built_bytes = 0;
        for tuple in matches.plus.chunks(width) {
            let row = row_of(tuple);
            built_bytes += values_bytes(&row);
            if built_bytes > built_bytes_max {
                return Err(Exploded::Memory);
            }
            change.plus.extend(row);
        }

        let table = &self.tables[node.table as usize];
        let empty_bytes =
            table.row_bytes() as u64 + CONCLUSION_BYTES + table.width() as u64 * FIELD_BYTES;
        let bytes_of = |row: &[Value]| empty_bytes + row.iter().map(long_bytes).sum::<u64>();
        let added = change.plus.chunks(table.width());
        let most_bytes = added.clone().map(bytes_of).sum();
        if most_bytes <= self.room_bytes / UNCHECKED_SHARE {
            self.change_room(0, most_bytes);
            return Ok(change);
        }
        // Many matches may lead to one conclusion.
        let ended = change.minus.chunks(table.width());
        let freed_bytes = ended
            .filter(|row| rows.supports_of(table, row) == 1)
            .map(bytes_of)
            .sum();
        let mut new = HashSet::with_hasher(FixedState::with_seed(0));
        let mut taken_bytes = 0;
        for row in added.filter(|row| rows.supports_of(table, row) == 0 && new.insert(*row)) {
            taken_bytes += bytes_of(row);
            if taken_bytes > self.room_bytes.saturating_add(freed_bytes) {
                return Err(Exploded::Memory);
            }
        }
        drop(new);
        self.change_room(freed_bytes, taken_bytes);
        Ok(change)
    }
}

fn values_bytes(values: &[Value]) -> u64 {
    size_of_val(values) as u64 + values.iter().map(long_bytes).sum::<u64>()
}

/// Estimates the memory of a value that does not fit into its bag node.
fn long_bytes(value: &Value) -> u64 {
    let items = value.as_list().map_or(0, size_of_val);
    (items + value.encoded_bytes().saturating_sub(size_of::<Value>())) as u64
}
