//! Evaluates nodes: each consumes the deltas of its inputs, and emits its own delta.

use smallvec::SmallVec;

use super::{
    Network, Slot, Table, View,
    memory::Memory,
    node::{Delta, JoinKey, NodeId, Op, Side, Slots, State},
    pairs::{Exploded, Given},
    rows::Rows,
    window::Window,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    All,
    Minus,
    Plus,
}

impl Network {
    /// Updates all nodes in dependency order.
    pub(crate) fn run(&mut self) {
        while let Some((part, node)) = self.queue.pop_first() {
            match self.cycles.get(&part) {
                Some(cycle) => {
                    let cycle = cycle.clone();
                    self.run_cycle(part, &cycle);
                }
                None => self.process(node, Phase::All),
            }
        }
    }

    // Retracts everything that depended on removed facts, then re-derives the conclusions that still hold (the DRed
    // algorithm).
    fn run_cycle(&mut self, part: u32, cycle: &[NodeId]) {
        for phase in [Phase::Minus, Phase::Plus] {
            if phase == Phase::Plus {
                for &node in cycle {
                    self.change_rows(node, |rows, table| rows.derive_again(table));
                    self.fit_again(node);
                }
            }
            loop {
                let waiting: Vec<NodeId> = cycle
                    .iter()
                    .copied()
                    .filter(|node| self.has_input(*node, phase))
                    .collect();
                if waiting.is_empty() {
                    break;
                }
                waiting
                    .into_iter()
                    .for_each(|node| self.process(node, phase));
            }
        }
        for &node in cycle {
            self.change_rows(node, |rows, table| {
                rows.settle(table);
                Delta::default()
            });
        }
        while self.queue.first().is_some_and(|(first, _)| *first == part) {
            self.queue.pop_first();
        }
    }

    fn has_input(&self, node: NodeId, phase: Phase) -> bool {
        let node = &self.nodes[node as usize];
        match phase {
            _ if node.is_stopped => false,
            Phase::Minus => {
                let is_right_done = match node.op.ends_by_facts() {
                    true => node.right.is_empty(),
                    false => node.right.minus.is_empty(),
                };
                !(node.left.minus.is_empty() && is_right_done && node.values.minus.is_empty())
            }
            _ => !(node.left.is_empty() && node.right.is_empty() && node.values.is_empty()),
        }
    }

    // Restores each retracted tuple that still has a supporting fact. That fact must not be derived from the tuple
    // itself.
    fn fit_again(&mut self, id: NodeId) {
        let node = &mut self.nodes[id as usize];
        let doubtful = std::mem::take(&mut node.doubtful);
        let op = node.op.clone();
        let Op::Lone { pair, .. } = &*op else {
            return;
        };
        let mut state = std::mem::replace(&mut node.state, State::Empty);
        let mut back = Delta::default();
        if let (State::Left(left), State::Index(index)) =
            (&mut state, &self.nodes[pair.right as usize].state)
        {
            for tuple in doubtful {
                if pair.fits_again(&self.view(), (left, index), &tuple) {
                    back.plus.extend(tuple);
                }
            }
        }
        let node = &mut self.nodes[id as usize];
        node.state = state;
        let held = node.held + (back.plus.len() / node.width) as u64;
        self.count(id, held);
        self.deliver(id, &back);
    }

    fn change_rows(&mut self, node: NodeId, change: impl FnOnce(&mut Rows, &mut Table) -> Delta) {
        let index = self.nodes[node as usize].table as usize;
        self.touched_tables.push(index as u32);
        if let State::Rows(rows) = &mut self.nodes[node as usize].state {
            let delta = change(rows, &mut self.tables[index]);
            self.shown.insert(node);
            self.deliver(node, &delta);
        }
    }

    fn process(&mut self, id: NodeId, phase: Phase) {
        let node = &mut self.nodes[id as usize];
        let (mut left, mut right) = (
            std::mem::take(&mut node.left),
            std::mem::take(&mut node.right),
        );
        let mut values = std::mem::take(&mut node.values);
        if node.is_stopped {
            return;
        }
        let (width, left_width, table) = (node.width, node.left_width, node.table as usize);
        let is_new = std::mem::take(&mut node.is_new);
        // A new node has emitted nothing, so it has nothing to retract.
        left.clears &= !is_new;
        if is_new || node.cancels {
            left.cancel(left_width);
            right.cancel(1);
        }
        if phase == Phase::Minus {
            node.left.plus = std::mem::take(&mut left.plus);
            if !node.op.ends_by_facts() {
                node.right.plus = std::mem::take(&mut right.plus);
            }
            node.values.plus = std::mem::take(&mut values.plus);
        }
        let op = node.op.clone();
        let mut state = std::mem::replace(&mut node.state, State::Empty);
        self.pairs.set(match self.has_work_limit {
            true => self.pairs.get() + (left.plus.len() / left_width.max(1)) as u64,
            false => 0,
        });
        if self.is_over_limit() {
            return;
        }
        if matches!(*op, Op::Group { .. } | Op::Rows(_)) {
            self.touched_tables.push(table as u32);
        }
        let view = View {
            tables: &self.tables,
            functions: &self.functions,
            now: self.now,
            faults: &self.faults,
            pairs: &self.pairs,
        };
        let node = &self.nodes[id as usize];
        let given = Given {
            held: node.held,
            held_max: self.matches_max,
            bytes_max: node.bytes.saturating_add(self.room_bytes),
            may_clear: node.may_clear,
        };
        let result = match (&*op, &mut state) {
            (Op::Filter { tests, .. }, _) => Ok(filtered(&left, width, |tuple| {
                view.tuple(tuple).passes(tests)
            })),
            (Op::Timed { tests, .. }, _) => {
                let alarms = &mut self.alarms;
                let mut window = |tuple: &[Slot], is_added: bool| {
                    let window = Window::of(tests, &view.tuple(tuple));
                    if let Some(next) = window.next(view.now) {
                        let alarm = (next, id, SmallVec::from(tuple));
                        match is_added {
                            true => alarms.insert(alarm),
                            false => alarms.remove(&alarm),
                        };
                    }
                    window.has(view.now)
                };
                Ok(Delta {
                    clears: false,
                    minus: kept(&left.minus, width, |tuple| window(tuple, false)),
                    plus: kept(&left.plus, width, |tuple| window(tuple, true)),
                })
            }
            (Op::Index { keys, .. }, State::Index(facts)) => {
                let changes = indexed(&view, facts, keys, &left);
                self.nodes[id as usize].state = state;
                return self.tell_readers(id, &changes);
            }
            (Op::Join(pair), State::Left(memory)) => {
                let State::Index(index) = &self.nodes[pair.right as usize].state else {
                    return;
                };
                let late = &self.nodes[id as usize].right.plus;
                let change = ((&left, &right), &**late);
                pair.join(&view, (memory, index), left_width, change, &given)
            }
            (Op::Lone { pair, exists }, State::Left(memory)) => {
                let mut doubtful = std::mem::take(&mut self.nodes[id as usize].doubtful);
                let State::Index(index) = &self.nodes[pair.right as usize].state else {
                    return;
                };
                let out = pair.lone(
                    &view,
                    (memory, index),
                    left_width,
                    (&left, &right),
                    (*exists, &given),
                    (phase == Phase::Minus && *exists).then_some(&mut doubtful),
                );
                self.nodes[id as usize].doubtful = doubtful;
                out
            }
            (Op::Group { pair, grouping }, State::Groups(groups)) => {
                let facts = &self.tables[self.nodes[pair.right as usize].table as usize];
                pair.group(
                    &view,
                    groups,
                    left_width,
                    (&left, &right),
                    (grouping, &given),
                    facts,
                )
                .map(|()| groups.changes(&grouping.takes, &mut self.tables[table]))
            }
            (Op::Rows(fact), State::Rows(rows)) => {
                self.shown.insert(id);
                let table = &mut self.tables[table];
                Ok(match phase {
                    Phase::All => rows.change(fact, table, &values),
                    Phase::Minus => rows.doubt(fact, table, &values),
                    Phase::Plus => rows.derive(fact, table, &values),
                })
            }
            (
                Op::Conclude {
                    rows, values: row, ..
                },
                _,
            ) => self.concluded(*rows, row, &left, left_width).map(|change| {
                let target = &mut self.nodes[*rows as usize];
                target.values.minus.extend(change.minus);
                target.values.plus.extend(change.plus);
                self.queue.insert((target.part, *rows));
                Delta::default()
            }),
            (Op::React { .. }, _) => Ok(left),
            _ => Ok(Delta::default()),
        };
        self.nodes[id as usize].state = state;
        let counted = result.and_then(|out| {
            let held = if out.clears { 0 } else { given.held };
            let held = (held + (out.plus.len() / width) as u64)
                .saturating_sub((out.minus.len() / width) as u64);
            self.count(id, held);
            // The `Conclude` nodes have checked the rows of a type.
            if !matches!(*op, Op::Rows(_)) {
                given.check_bytes(self.nodes[id as usize].bytes)?;
            }
            Ok(out)
        });
        match counted {
            Ok(out) if matches!(*op, Op::React { .. }) => {
                self.matches.entry(id).or_default().append(&out)
            }
            Ok(out) => self.deliver(id, &out),
            Err(why) => {
                self.exploded.push(why);
                self.stop(id);
                if matches!(why, Exploded::Memory) {
                    self.stop_unread(id);
                }
            }
        }
    }

    // Passes changed facts only to the nodes that hold a tuple that may match them. Any other node looks the facts up
    // in the index when a suitable tuple arrives.
    fn tell_readers(&mut self, id: NodeId, changes: &[Indexed]) {
        let outputs = std::mem::take(&mut self.nodes[id as usize].outputs);
        for (target, _) in &outputs.all {
            let node = &mut self.nodes[*target as usize];
            let State::Left(left) = &node.state else {
                continue;
            };
            let is_lone = matches!(*node.op, Op::Lone { .. });
            let concerns = |change: &&Indexed| match is_lone && !change.is_added {
                true => left.with_fact(change.fact).next().is_some(),
                false => left.has_hash(change.hash),
            };
            let mut is_told = false;
            for change in changes.iter().filter(concerns) {
                is_told = true;
                match change.is_added {
                    true => node.right.plus.push(change.fact),
                    false => node.right.minus.push(change.fact),
                }
            }
            if is_told {
                self.queue.insert((node.part, *target));
            }
        }
        self.nodes[id as usize].outputs = outputs;
    }

    pub(super) fn deliver(&mut self, id: NodeId, delta: &Delta) {
        if delta.is_empty() {
            return;
        }
        if matches!(*self.nodes[id as usize].op, Op::Rows(_)) {
            let table = self.nodes[id as usize].table as usize;
            for slot in &delta.plus {
                self.births = self.births.wrapping_add(1);
                self.tables[table].set_born(*slot, self.births);
            }
        }
        let outputs = std::mem::take(&mut self.nodes[id as usize].outputs);
        for (target, side) in &outputs.all {
            let node = &mut self.nodes[*target as usize];
            match side {
                Side::Left => node.left.append(delta),
                Side::Right => node.right.append(delta),
            }
            self.queue.insert((node.part, *target));
        }
        let table = &self.tables[self.nodes[id as usize].table as usize];
        for (slots, is_added) in [(&delta.minus, false), (&delta.plus, true)] {
            for (slot, target) in outputs.by_constant(table, slots) {
                let node = &mut self.nodes[target as usize];
                match is_added {
                    true => node.left.plus.push(slot),
                    false => node.left.minus.push(slot),
                }
                self.queue.insert((node.part, target));
            }
        }
        self.nodes[id as usize].outputs = outputs;
    }

    /// Stops evaluating a node and its dependants, because a resource limit was exceeded. Conclusions of the types that
    /// the node produces are no longer retracted.
    fn stop(&mut self, id: NodeId) {
        let mut waiting = vec![id];
        while let Some(id) = waiting.pop() {
            let node = &mut self.nodes[id as usize];
            if std::mem::replace(&mut node.is_stopped, true) {
                continue;
            }
            (node.left, node.right) = (Delta::default(), Delta::default());
            node.state = State::Empty;
            let targets = node.outputs.targets();
            waiting.extend(targets);
            if let Op::Conclude { rows, .. } = &*node.op.clone() {
                let rows = &mut self.nodes[*rows as usize];
                if let State::Rows(state) = &mut rows.state {
                    state.is_frozen = true;
                }
                waiting.extend(rows.outputs.targets());
            }
            self.count(id, 0);
        }
    }

    /// Frees the partial matches that only stopped nodes read, beginning with the input of the stopped node `id`.
    fn stop_unread(&mut self, mut id: NodeId) {
        loop {
            let Some((input, Side::Left)) = self.nodes[id as usize].op.inputs().next() else {
                return;
            };
            let node = &self.nodes[input as usize];
            let is_read = node
                .outputs
                .targets()
                .into_iter()
                .any(|target| !self.is_stopped(target));
            if is_read || matches!(*node.op, Op::Start | Op::Facts(_) | Op::Rows(_)) {
                return;
            }
            self.stop(input);
            id = input;
        }
    }
}

// A fact that was added to or removed from an index.
struct Indexed {
    fact: Slot,
    hash: u32,
    is_added: bool,
}

fn indexed(view: &View<'_>, facts: &mut Memory, keys: &[JoinKey], change: &Delta) -> Vec<Indexed> {
    let mut changes = Vec::with_capacity(change.minus.len() + change.plus.len());
    for &fact in &change.minus {
        if let Some(entry) = facts.remove(&[fact]) {
            changes.push(Indexed {
                fact,
                hash: facts.hash(entry),
                is_added: false,
            });
        }
    }
    for &fact in &change.plus {
        if let Some(hash) = view.join_hash(keys.iter(), &[fact]) {
            facts.insert(&[fact], hash);
            changes.push(Indexed {
                fact,
                hash,
                is_added: true,
            });
        }
    }
    changes
}

/// Returns the tuples that pass the tests.
pub(super) fn kept(
    tuples: &[Slot],
    width: usize,
    mut is_kept: impl FnMut(&[Slot]) -> bool,
) -> Slots {
    let tuples = tuples.chunks(width).filter(|tuple| is_kept(tuple));
    tuples.flatten().copied().collect()
}

fn filtered(delta: &Delta, width: usize, mut passes: impl FnMut(&[Slot]) -> bool) -> Delta {
    Delta {
        clears: delta.clears,
        minus: kept(&delta.minus, width, &mut passes),
        plus: kept(&delta.plus, width, &mut passes),
    }
}
