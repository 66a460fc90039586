//! Adds and removes network nodes as the rule text changes.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Text, Value};
use hashbrown::HashTable;
use triomphe::Arc;

use super::{
    Network, Planned,
    groups::Groups,
    memory::Memory,
    node::{Delta, Node, NodeId, Op, Pair, Side, Slots, State, Values},
    outputs::{Outputs, constant},
    plan::row,
    table::Table,
};
use crate::{FactType, check::strong_parts};

impl Network {
    /// Returns the node for this operation.
    pub(super) fn node(&mut self, op: Op) -> NodeId {
        if let Some(node) = self.by_op.get(&op) {
            return *node;
        }
        let width_of = |node: NodeId| self.nodes[node as usize].width;
        let left_width = op
            .inputs()
            .find(|(_, side)| *side == Side::Left)
            .map_or(0, |(input, _)| width_of(input));
        let left = || State::Left(Box::new(Memory::new(left_width)));
        let own_table = |fact: &FactType| Some(fact.fields.len() + usize::from(fact.has_time));
        let (width, state, own) = match &op {
            Op::Start => (1, State::Empty, Some(1)),
            Op::Facts(fact) => (1, State::Facts(HashTable::new()), own_table(fact)),
            Op::Rows(fact) => (1, State::Rows(Box::default()), own_table(fact)),
            Op::Index { .. } => (1, State::Index(Box::new(Memory::new(1))), None),
            Op::Join(_) => (left_width + 1, left(), None),
            Op::Lone { .. } => (left_width, left(), None),
            Op::Group { grouping, .. } => {
                let groups = Groups::new(left_width);
                (
                    left_width + 1,
                    State::Groups(Box::new(groups)),
                    Some(grouping.by.len() + grouping.takes.len()),
                )
            }
            Op::Filter { .. } | Op::Timed { .. } | Op::Conclude { .. } | Op::React { .. } => {
                (left_width, State::Empty, None)
            }
        };
        let table = match own {
            Some(fields) => self.new_table(fields),
            // Filters pass on the facts of their input.
            None => op
                .inputs()
                .last()
                .map_or(0, |(input, _)| self.table_of(input)),
        };
        let op = Arc::new(op);
        let node = Node {
            op: op.clone(),
            width,
            left_width,
            table,
            part: 0,
            cancels: false,
            may_clear: false,
            is_new: true,
            outputs: Outputs::default(),
            left: Delta::default(),
            right: Delta::default(),
            values: Values::default(),
            state,
            doubtful: BTreeSet::new(),
            held: 0,
            bytes: 0,
            is_stopped: false,
        };
        let id = match self.free.pop() {
            Some(id) => {
                self.nodes[id as usize] = node;
                id
            }
            None => {
                self.nodes.push(node);
                (self.nodes.len() - 1) as NodeId
            }
        };
        self.start(id);
        self.by_op.insert(op, id);
        id
    }

    fn new_table(&mut self, fields: usize) -> u32 {
        let table = Table::new(fields);
        match self.free_tables.pop() {
            Some(index) => {
                self.tables[index as usize] = table;
                index
            }
            None => {
                self.tables.push(table);
                (self.tables.len() - 1) as u32
            }
        }
    }

    // Fills a new node from the current content of its inputs, and connects it to them.
    fn start(&mut self, id: NodeId) {
        let op = self.nodes[id as usize].op.clone();
        if *op == Op::Start {
            let table = &mut self.tables[self.nodes[id as usize].table as usize];
            let slot = table.add(Text::default(), []);
            table.set_present(slot, true);
        }
        let no_keys = self.view().join_hash(std::iter::empty(), &[]);
        if let Op::Group {
            pair: Pair { left: None, .. },
            grouping,
        } = &*op
            && let State::Groups(groups) = &mut self.nodes[id as usize].state
        {
            groups.begin_alone(grouping, no_keys.unwrap_or_default());
        }
        for (input, side) in op.inputs() {
            let source = &self.nodes[input as usize];
            let given = match *source.op {
                // An index is only queried, and emits no tuples.
                Op::Index { .. } => Slots::new(),
                Op::Start => self.tuples(input),
                // An input that is also new emits all its tuples when it runs.
                _ if source.is_new => Slots::new(),
                _ => self.tuples(input),
            };
            let node = &mut self.nodes[id as usize];
            match side {
                Side::Left => node.left.plus = given,
                Side::Right => node.right.plus = given,
            }
            let constant = first_constant(&op, &self.nodes[input as usize].op);
            let outputs = &mut self.nodes[input as usize].outputs;
            match constant {
                Some((field, value)) => outputs.add_constant(field, value, id),
                None => outputs.all.push((id, side)),
            }
        }
    }

    /// Removes the nodes that no current rule needs, and sorts the remaining nodes by dependency.
    pub(crate) fn prune(&mut self, planned: &Planned) {
        let ends = planned.rules.iter().flat_map(|rule| &rule.ends);
        let mut waiting: Vec<NodeId> = ends.chain(&planned.types).copied().collect();
        let mut is_used = vec![false; self.nodes.len()];
        while let Some(node) = waiting.pop() {
            if !std::mem::replace(&mut is_used[node as usize], true) {
                let op = &self.nodes[node as usize].op;
                waiting.extend(op.inputs().map(|(input, _)| input));
            }
        }
        let free: BTreeSet<NodeId> = self.free.iter().copied().collect();
        let unused = (0..self.nodes.len() as NodeId)
            .filter(|node| !is_used[*node as usize] && !free.contains(node));
        let unused: Vec<NodeId> = unused.collect();
        for &node in &unused {
            self.take_back(node, &is_used);
        }
        for &node in &unused {
            self.remove(node, &is_used);
        }
        self.alarms.retain(|(_, node, _)| is_used[*node as usize]);
        for node in self.nodes.iter_mut() {
            node.outputs
                .all
                .retain(|(target, _)| is_used[*target as usize]);
        }
        self.order(&is_used);
    }

    // Retracts everything derived from a node that is being removed.
    fn take_back(&mut self, id: NodeId, is_used: &[bool]) {
        let node = &self.nodes[id as usize];
        if node.is_new || node.is_stopped {
            return;
        }
        match &*node.op.clone() {
            Op::React { input, .. } => {
                let minus = self.tuples(*input);
                self.matches.entry(id).or_default().minus.extend(minus);
            }
            Op::Conclude {
                input,
                rows,
                values,
            } if is_used[*rows as usize] => {
                let Op::Rows(fact) = &*self.nodes[*rows as usize].op.clone() else {
                    return;
                };
                let tuples = self.tuples(*input);
                let view = self.view();
                let minus: Vec<Value> = tuples
                    .chunks(node.left_width)
                    .flat_map(|tuple| row(fact, values, &view.tuple(tuple)))
                    .collect();
                self.nodes[*rows as usize].values.minus.extend(minus);
            }
            _ => {}
        }
    }

    fn remove(&mut self, id: NodeId, is_used: &[bool]) {
        let op = self.nodes[id as usize].op.clone();
        for (input, _) in op.inputs().filter(|(input, _)| is_used[*input as usize]) {
            if let Some((field, value)) = first_constant(&op, &self.nodes[input as usize].op) {
                self.nodes[input as usize]
                    .outputs
                    .remove_constant(field, value, id);
            }
        }
        if self.by_op.get(&*op) == Some(&id) {
            self.by_op.remove(&op);
        }
        if matches!(
            *op,
            Op::Facts(_) | Op::Rows(_) | Op::Group { .. } | Op::Start
        ) {
            self.dropped_tables.push(self.nodes[id as usize].table);
        }
        let node = &mut self.nodes[id as usize];
        node.state = State::Empty;
        node.outputs = Outputs::default();
        (node.left, node.right, node.values) = Default::default();
        node.is_stopped = true;
        self.count(id, 0);
        self.free.push(id);
    }

    // Numbers the strongly connected components (parts) so that inputs come first, and queues all nodes that have
    // pending work.
    fn order(&mut self, is_used: &[bool]) {
        let mut links = BTreeSet::new();
        for (id, node) in self.nodes.iter().enumerate().filter(|(id, _)| is_used[*id]) {
            links.extend(node.op.inputs().map(|(input, _)| (input as usize, id)));
            if let Op::Conclude { rows, .. } = &*node.op {
                links.insert((id, *rows as usize));
            }
        }
        let parts = strong_parts(self.nodes.len(), links);
        let mut members: BTreeMap<u32, Vec<NodeId>> = BTreeMap::new();
        for (id, part) in parts.into_iter().enumerate().filter(|(id, _)| is_used[*id]) {
            self.nodes[id].part = part as u32;
            members.entry(part as u32).or_default().push(id as NodeId);
        }
        members.retain(|_, nodes| nodes.len() > 1);
        self.cycles = members;
        self.queue.clear();
        for id in (0..self.nodes.len()).filter(|id| is_used[*id]) {
            let inputs = self.nodes[id].op.clone();
            let cancels = inputs.inputs().any(|(input, _)| {
                let input = &self.nodes[input as usize];
                self.cycles.contains_key(&input.part) || matches!(*input.op, Op::Timed { .. })
            });
            let node = &mut self.nodes[id];
            node.cancels = cancels;
            self.queue.insert((node.part, id as NodeId));
        }
        // The consumers of a node have a higher part number.
        let all: Vec<(u32, NodeId)> = self.queue.iter().rev().copied().collect();
        for (_, id) in all {
            self.nodes[id as usize].may_clear = self.may_clear(&self.nodes[id as usize]);
        }
    }

    fn may_clear(&self, node: &Node) -> bool {
        let is_understood = |(target, side): &(NodeId, Side)| {
            let target = &self.nodes[*target as usize];
            *side == Side::Left && !target.cancels && target.may_clear
        };
        match &*node.op {
            Op::React { .. } => true,
            Op::Filter { .. } | Op::Join(_) | Op::Lone { .. } => {
                !self.cycles.contains_key(&node.part) && node.outputs.all.iter().all(is_understood)
            }
            _ => false,
        }
    }
}

impl Node {
    pub(super) fn is_frozen(&self) -> bool {
        matches!(&self.state, State::Rows(rows) if rows.is_frozen)
    }
}

// Returns the field and constant of a filter's first equality test, such as `kind == "pump"`. The constant is used to
// route facts to the filter.
fn first_constant<'a>(op: &'a Op, input: &Op) -> Option<(u32, &'a Value)> {
    match (op, input) {
        (Op::Filter { tests, .. }, Op::Facts(_) | Op::Rows(_)) => tests.iter().find_map(constant),
        _ => None,
    }
}
