//! Maintains the matches of all conditions incrementally: the cost of a step depends on the changes, not on the number
//! of facts.

mod build;
mod groups;
mod key_parts;
mod memory;
mod node;
mod outputs;
mod pairs;
mod plan;
mod process;
mod room;
mod rows;
mod split;
mod table;
mod times;
mod view;
mod window;

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
};

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::Expression;
use foldhash::fast::FixedState;
use hashbrown::HashMap;
use smallvec::SmallVec;
use triomphe::Arc;

pub(crate) use key_parts::KeyParts;
pub(crate) use node::{Delta, NodeId, Op};
pub(crate) use plan::{Planned, row};
pub(crate) use split::{placed, placed_actions};
pub(crate) use table::{Slot, Table};
pub(crate) use times::latest;
pub(crate) use view::{Tuple, View};

use crate::{FactType, Functions, PAIRS_MAX, type_mismatch::Faults};
use node::{Node, Slots, State};
pub(crate) use pairs::Exploded;
use process::kept;
use window::Window;

#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) tables: Vec<Table>,
    pub(crate) functions: Functions,
    pub(crate) faults: Faults,
    pairs: Cell<u64>,
    /// Whether `pairs` counts the work of all nodes and steps together.
    has_work_limit: bool,
    pub(crate) now: Timestamp,
    /// The maximum number of tuples that a node may hold.
    pub(crate) matches_max: u64,
    nodes: Vec<Node>,
    free: Vec<NodeId>,
    by_op: HashMap<Arc<Op>, NodeId, FixedState>,
    /// A counter that gives each new conclusion a sequence number, so that causes can be distinguished from their
    /// consequences.
    births: u32,
    /// The sum of [`Node::bytes`].
    node_bytes: u64,
    /// The memory that facts, matches and stored conclusions may still add. A node that needs more stops.
    pub(crate) room_bytes: u64,
    /// The nodes with pending work, sorted by component number (`part`).
    queue: BTreeSet<(u32, NodeId)>,
    // Tables that may have lost rows in this step.
    touched_tables: Vec<u32>,
    // Tables of removed nodes. They are kept until the end of the step, then reused.
    dropped_tables: Vec<u32>,
    free_tables: Vec<u32>,
    /// The nodes of each cycle.
    cycles: BTreeMap<u32, Vec<NodeId>>,
    /// The times at which tests with `now` change their result, each with the affected node and tuple.
    alarms: BTreeSet<(i64, NodeId, SmallVec<Slot, 4>)>,
    /// The types whose conclusions may have changed.
    pub(crate) shown: BTreeSet<NodeId>,
    /// Changed matches of rules that react, keyed by their `React` node.
    pub(crate) matches: BTreeMap<NodeId, Delta>,
    /// The limits that nodes exceeded in this step.
    pub(crate) exploded: Vec<Exploded>,
}
impl Network {
    /// Estimates the memory of all facts and tuples. O(tables).
    pub(crate) fn memory_bytes(&self) -> u64 {
        let facts: usize = self.tables.iter().map(Table::memory_bytes).sum();
        facts as u64 + self.node_bytes
    }

    pub(crate) fn new(functions: Functions, matches_max: u64) -> Self {
        Self {
            tables: Vec::new(),
            functions,
            faults: Faults::default(),
            pairs: Cell::new(0),
            has_work_limit: false,
            now: Timestamp::MIN,
            matches_max,
            nodes: Vec::new(),
            free: Vec::new(),
            by_op: HashMap::default(),
            births: 0,
            node_bytes: 0,
            room_bytes: u64::MAX,
            queue: BTreeSet::new(),
            touched_tables: Vec::new(),
            dropped_tables: Vec::new(),
            free_tables: Vec::new(),
            cycles: BTreeMap::new(),
            alarms: BTreeSet::new(),
            shown: BTreeSet::new(),
            matches: BTreeMap::new(),
            exploded: Vec::new(),
        }
    }

    /// Limits all further work. Once the limit is exceeded, the state of the network is invalid.
    pub(crate) fn limit_work(&mut self, work_max: u64) {
        self.has_work_limit = true;
        // Joins abort when the pair count exceeds `PAIRS_MAX`.
        self.pairs.set(PAIRS_MAX.saturating_sub(work_max));
    }

    pub(crate) fn is_over_limit(&self) -> bool {
        self.pairs.get() > PAIRS_MAX
    }

    pub(crate) fn view(&self) -> View<'_> {
        View {
            tables: &self.tables,
            functions: &self.functions,
            now: self.now,
            faults: &self.faults,
            pairs: &self.pairs,
        }
    }

    pub(crate) fn table_of(&self, node: NodeId) -> u32 {
        self.nodes[node as usize].table
    }

    /// Returns the fact type whose conclusions a node stores.
    pub(crate) fn made_type(&self, node: NodeId) -> Option<&FactType> {
        match &*self.nodes[node as usize].op {
            Op::Rows(fact) => Some(fact),
            _ => None,
        }
    }

    pub(crate) fn op(&self, node: NodeId) -> Arc<Op> {
        self.nodes[node as usize].op.clone()
    }

    /// Returns how many facts (table slots) a tuple of the node has.
    pub(crate) fn width(&self, node: NodeId) -> usize {
        self.nodes[node as usize].width
    }

    /// Returns the field names of a node's input facts.
    pub(crate) fn fact_fields(&self, node: NodeId) -> Vec<Text> {
        match &*self.nodes[node as usize].op {
            Op::Facts(fact) => fact.fields.iter().map(|field| field.name.clone()).collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn is_stopped(&self, node: NodeId) -> bool {
        self.nodes[node as usize].is_stopped
    }

    /// Returns the table slot of an input fact, given its id.
    pub(crate) fn fact(&self, node: NodeId, id: &str) -> Option<Slot> {
        let Node {
            table,
            state: State::Facts(by_id),
            ..
        } = &self.nodes[node as usize]
        else {
            return None;
        };
        let table = &self.tables[*table as usize];
        by_id
            .find(id_hash(id), |slot| table.id(*slot) == id)
            .copied()
    }

    /// Adds, changes or removes an input fact. Returns `None` if nothing has changed.
    pub(crate) fn set_fact(
        &mut self,
        node: NodeId,
        id: &Text,
        values: Option<Vec<Value>>,
        stamp: u64,
    ) -> Option<()> {
        let old = self.fact(node, id);
        let index = self.nodes[node as usize].table as usize;
        self.touched_tables.push(index as u32);
        let table = &mut self.tables[index];
        if let (Some(slot), Some(values)) = (old, &values)
            && table
                .values(slot)
                .iter()
                .zip(values)
                .all(|(old, new)| old == new)
        {
            return None;
        }
        let mut delta = Delta::default();
        let State::Facts(by_id) = &mut self.nodes[node as usize].state else {
            return None;
        };
        if let Some(slot) = old {
            if let Ok(entry) = by_id.find_entry(id_hash(id), |other| *other == slot) {
                entry.remove();
            }
            table.end(slot);
            delta.minus.push(slot);
        }
        if let Some(values) = values {
            let slot = table.add(id.clone(), values);
            table.set_stamp(slot, stamp);
            table.set_present(slot, true);
            by_id.insert_unique(id_hash(id), slot, |slot| id_hash(table.id(*slot)));
            delta.plus.push(slot);
        }
        let row_bytes = table.row_bytes() as u64;
        self.change_room(
            delta.minus.len() as u64 * row_bytes,
            delta.plus.len() as u64 * row_bytes,
        );
        self.deliver(node, &delta);
        (!delta.is_empty()).then_some(())
    }

    /// Sets the current time. The next [`run`](Self::run) evaluates the tests with `now` whose results change.
    pub(crate) fn advance(&mut self, now: Timestamp) {
        let before = self.now;
        let now = now.max(before);
        self.now = now;
        let mut changes: BTreeMap<NodeId, Delta> = BTreeMap::new();
        while self
            .alarms
            .first()
            .is_some_and(|(at, ..)| *at <= now.as_ns())
        {
            let Some((_, node, tuple)) = self.alarms.pop_first() else {
                break;
            };
            let op = self.nodes[node as usize].op.clone();
            let Op::Timed { tests, .. } = &*op else {
                continue;
            };
            self.retest(
                node,
                tests,
                &tuple,
                [before, now],
                changes.entry(node).or_default(),
            );
        }
        for (node, delta) in changes {
            self.deliver(node, &delta);
        }
    }

    /// Sets the time back, and tests all tuples against it again. O(tuples with a test of `now`).
    pub(crate) fn rewind(&mut self, now: Timestamp) {
        let mut timed: Vec<(NodeId, Arc<Op>)> = self
            .by_op
            .iter()
            .map(|(op, node)| (*node, op.clone()))
            .collect();
        timed.sort_unstable_by_key(|(node, _)| *node);
        let mut changes = Vec::new();
        self.alarms.clear();
        for (node, op) in timed {
            let (Op::Timed { input, tests }, false) = (&*op, self.is_stopped(node)) else {
                continue;
            };
            let mut delta = Delta::default();
            for tuple in self.tuples(*input).chunks(self.width(node)) {
                self.retest(node, tests, tuple, [self.now, now], &mut delta);
            }
            changes.push((node, delta));
        }
        self.now = now;
        for (node, delta) in changes {
            self.deliver(node, &delta);
        }
    }

    /// Adds a tuple to `delta` if its tests differ between two times, and sets its next alarm.
    fn retest(
        &mut self,
        node: NodeId,
        tests: &[Expression],
        tuple: &[Slot],
        [before, now]: [Timestamp; 2],
        delta: &mut Delta,
    ) {
        let window = Window::of(tests, &self.view().tuple(tuple));
        match (window.has(before), window.has(now)) {
            (false, true) => delta.plus.extend(tuple),
            (true, false) => delta.minus.extend(tuple),
            _ => {}
        }
        if let Some(next) = window.next(now) {
            self.alarms.insert((next, node, SmallVec::from(tuple)));
        }
    }

    /// Returns the labels of a type for which matches emit different conclusions.
    pub(crate) fn contested(&self, node: NodeId) -> Vec<&Text> {
        let node = &self.nodes[node as usize];
        let table = &self.tables[node.table as usize];
        match (&*node.op, &node.state) {
            (Op::Rows(fact), State::Rows(rows)) => {
                rows.contested(table, fact.fields.len()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the next time at which a test with `now` changes its result.
    pub(crate) fn next_alarm(&self) -> Option<Timestamp> {
        self.alarms.first().map(|(at, ..)| Timestamp::from_ns(*at))
    }

    /// All current output tuples of a node.
    pub(crate) fn tuples(&self, id: NodeId) -> Slots {
        let node = &self.nodes[id as usize];
        let view = self.view();
        let table = &self.tables[node.table as usize];
        match (&*node.op, &node.state) {
            _ if node.is_stopped => Slots::new(),
            (Op::Start | Op::Facts(_) | Op::Rows(_), _) => table.present().collect(),
            (Op::Index { .. }, State::Index(facts)) => {
                let facts = facts.entries().map(|entry| facts.tuple(entry));
                facts.flatten().copied().collect()
            }
            (Op::Filter { input, tests }, _) => kept(&self.tuples(*input), node.width, |tuple| {
                view.tuple(tuple).passes(tests)
            }),
            (Op::Timed { input, tests }, _) => kept(&self.tuples(*input), node.width, |tuple| {
                Window::of(tests, &view.tuple(tuple)).has(self.now)
            }),
            (Op::Join(pair), State::Left(left)) => {
                let mut tuples = Slots::new();
                let State::Index(right) = &self.nodes[pair.right as usize].state else {
                    return tuples;
                };
                for tuple in left.entries().map(|entry| left.tuple(entry)) {
                    for fact in pair.facts(&view, tuple, right) {
                        tuples.extend(tuple);
                        tuples.push(fact);
                    }
                }
                tuples
            }
            (Op::Lone { exists, .. }, State::Left(left)) => {
                let entries = left
                    .entries()
                    .filter(|entry| left.fact(*entry).is_some() == *exists);
                entries
                    .flat_map(|entry| left.tuple(entry))
                    .copied()
                    .collect()
            }
            (Op::Group { .. }, State::Groups(groups)) => groups.tuples(),
            (Op::React { input, .. }, _) => self.tuples(*input),
            _ => Slots::new(),
        }
    }

    /// The conclusions of a type that were added and removed since the last call.
    pub(crate) fn take_shown(&mut self, node: NodeId) -> Delta {
        match &mut self.nodes[node as usize].state {
            State::Rows(rows) => {
                let mut shown = std::mem::take(&mut rows.shown);
                shown.cancel(1);
                shown
            }
            _ => Delta::default(),
        }
    }

    /// Drops the values of the facts removed in this step.
    pub(crate) fn finish_step(&mut self) {
        for table in self.touched_tables.drain(..) {
            self.tables[table as usize].finish_step();
        }
        for table in self.dropped_tables.drain(..) {
            self.tables[table as usize] = Table::new(1);
            self.free_tables.push(table);
        }
    }
}

fn id_hash(id: &str) -> u64 {
    use std::hash::BuildHasher;
    FixedState::with_seed(0).hash_one(id)
}
