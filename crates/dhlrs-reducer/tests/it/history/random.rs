//! Random histories from a seed: writes, partial syncs, opens, closes, Marks, joiners, restores, forks, wrong clocks.

use std::collections::BTreeMap;

use dhlrs_bag::{Bag, Label, List, Name, Value};
use dhlrs_clock::{STAMP_AHEAD_MS_MAX, Stamp};
use dhlrs_feed::{
    Capability, Cell, CloseReason, ControlRecord, FeedEnd, FeedId, HomePath, HomeStep,
    OnConcurrentWrite, Operations, OrderKey, Payload, RecordField, RecordFields, TreeOp,
};
use dhlrs_process_testkit::Random;
use dhlrs_reducer::Reducer;

use crate::images::restored;

use super::replica::{Replica, author, common_prefix};

pub(crate) struct Sim {
    pub(crate) random: Random,
    pub(crate) now_ms: u64,
    /// The first keeps the control log of a store with a root.
    pub(crate) replicas: Vec<Replica>,
    backups: BTreeMap<usize, Replica>,
    authors: usize,
    is_rooted: bool,
    values: i64,
    moves_more: bool,
    /// Whether authors also replace values whole, and convert lists of scalars.
    pub(crate) replaces: bool,
    /// Whether authors also write Record events.
    pub(crate) writes_records: bool,
    plant: fn(Reducer) -> Reducer,
}

impl Sim {
    pub(crate) fn new(seed: u64, is_rooted: bool, plant: fn(Reducer) -> Reducer) -> Self {
        let mut random = Random::new(seed);
        let authors = 2 + random.below(3);
        let moves_more = random.one_in(2);
        let mut sim = Self {
            random,
            now_ms: 1_000_000,
            replicas: (0..authors)
                .map(|n| Replica::new(author(n), is_rooted, plant))
                .collect(),
            backups: BTreeMap::new(),
            authors,
            is_rooted,
            values: 0,
            moves_more,
            replaces: false,
            writes_records: false,
            plant,
        };
        if is_rooted {
            for n in 0..authors {
                sim.open(n);
            }
            sim.exchange_all();
        }
        sim
    }

    /// Restores a second reducer of a replica from an image of the first.
    pub(crate) fn restart(&mut self, n: usize) {
        let replica = &mut self.replicas[n];
        replica.again = Some((self.plant)(restored(&replica.reducer)));
    }

    pub(crate) fn step(&mut self) {
        // Often nothing, so that stamps of several authors are equal.
        self.now_ms += self.random.below(3) as u64 * 700;
        let n = self.random.below(self.replicas.len());
        match self.random.below(100) {
            0..=49 => self.write(n),
            50..=74 => self.fetch(n),
            75..=82 if self.is_rooted => self.mark(),
            83..=85 if self.is_rooted => self.close_or_open(),
            86 => self.restore(n),
            87 => _ = self.backups.insert(n, self.replicas[n].clone()),
            88 => self.wrong_clock(n),
            89 if self.is_rooted => self.join(n),
            90 => self.wait(),
            91 if self.is_rooted => self.begin_at_mark(n),
            _ => self.see(n),
        }
    }

    fn open(&mut self, n: usize) {
        let mut capability = Capability::default();
        if n > 0 && self.random.one_in(6) {
            capability.prefix.push(self.label());
        }
        if n > 0 && self.random.one_in(12) {
            capability.operations = Operations::CREATE.and(Operations::WRITE);
            capability.depth_max = 2;
        }
        let record = ControlRecord::Open {
            author: author(n),
            capability,
            nonce: 0,
        };
        self.replicas[0].receive(&[], &[record], self.now_ms);
    }

    /// Synchronises all replicas, and lets the root resolve every fork.
    pub(crate) fn come_to_rest(&mut self) {
        self.now_ms += 10_000_000;
        self.replicas
            .iter_mut()
            .for_each(|replica| replica.offset_ms = 0);
        self.exchange_all();
        while self.is_rooted && self.close_a_fork() {
            self.exchange_all();
        }
        self.exchange_all();
    }

    fn exchange_all(&mut self) {
        for _ in 0..3 {
            for a in 0..self.replicas.len() {
                for b in 0..self.replicas.len() {
                    self.fetch_from(a, b, usize::MAX / 2, usize::MAX / 2);
                }
            }
        }
    }

    fn fetch_from(&mut self, to: usize, from: usize, events_max: usize, records_max: usize) {
        if let Ok([to, from]) = self.replicas.get_disjoint_mut([to, from]) {
            to.fetch(from, events_max, records_max, self.now_ms);
        }
    }

    fn fetch(&mut self, n: usize) {
        let from = self.random.below(self.replicas.len());
        let (events, records) = match self.random.one_in(3) {
            true => (1 + self.random.below(6), self.random.below(4)),
            false => (1000, 1000),
        };
        self.fetch_from(n, from, events, records);
    }

    fn wait(&mut self) {
        self.now_ms += 70_000;
        for replica in &mut self.replicas {
            replica.receive(&[], &[], self.now_ms);
        }
    }

    fn wrong_clock(&mut self, n: usize) {
        let replica = &mut self.replicas[n];
        replica.offset_ms = match replica.offset_ms {
            // Clocks that were wrong are mended to what they should be; nothing else here goes back.
            // The second one's events are held for a while.
            0 => [30_000, STAMP_AHEAD_MS_MAX.cast_signed() + 41_000, -40_000][self.random.below(3)],
            _ => 0,
        };
    }

    /// Puts a backup back. Its owner does not notice: what it writes next may fork its feed.
    fn restore(&mut self, n: usize) {
        if n > 0
            && let Some(backup) = self.backups.get(&n)
        {
            self.replicas[n] = backup.clone();
        }
    }

    fn join(&mut self, n: usize) {
        let from = &self.replicas[n];
        let checkpoint = from.reducer.checkpoint().unwrap();
        let mut reducer = (self.plant)(Reducer::from_checkpoint(&checkpoint).unwrap());
        let numbered = (1..).zip(from.records.iter().cloned());
        let mut events: Vec<_> = from.chains.values().flatten().cloned().collect();
        self.random.shuffle(&mut events);
        let mut twin = (self.plant)(Reducer::with_root()).retaining_all();
        twin.reduce(events.clone(), numbered.clone(), from.now(self.now_ms));
        reducer.reduce(events, numbered, from.now(self.now_ms));
        let mut bag = Bag::new();
        reducer.show(&reducer.view().whole_view(), &mut bag, 1);
        let joiner = Replica {
            in_parts: (reducer.clone(), bag.clone()),
            bag,
            told: Vec::new(),
            reducer,
            twin,
            again: None,
            author: author(90),
            ..from.clone()
        };
        match self.replicas.len() > self.authors + 1 {
            true => self.replicas[self.authors] = joiner,
            false => self.replicas.push(joiner),
        }
    }

    /// A replica that lacks some of what a Mark lists goes on from its checkpoint instead.
    fn begin_at_mark(&mut self, n: usize) {
        let from = self.random.below(self.replicas.len());
        if let Ok([to, from]) = self.replicas.get_disjoint_mut([n, from]) {
            to.begin_at_mark_of(from, self.now_ms);
        }
    }

    fn see(&mut self, n: usize) {
        self.replicas[n].write(vec![Payload::Seen], None, self.now_ms);
    }

    fn close_or_open(&mut self) {
        if self.close_a_fork() {
            return;
        }
        let n = 1 + self.random.below(self.authors - 1);
        let root = &self.replicas[0];
        let opened = (1..)
            .zip(&root.records)
            .filter_map(|(number, record)| match record {
                ControlRecord::Open { author: of, .. } if *of == author(n) => {
                    Some(FeedId::new(*of, dhlrs_feed::Epoch::numbered(number)))
                }
                _ => None,
            });
        match opened.last() {
            Some(feed) if root.reducer.is_open(&feed) => {
                if self.random.one_in(2) {
                    self.close(feed, None);
                }
            }
            _ => self.open(n),
        }
    }

    fn close(&mut self, feed: FeedId, fork: Option<u64>) {
        let root = &self.replicas[0];
        let least = root.mark_frontier().get(&feed);
        let reduced = root.reducer.frontier().get(&feed).map_or(0, |end| end.seq);
        let chain = root.chains.get(&feed).map_or(&[][..], Vec::as_slice);
        let ends: Vec<u64> = (least..=reduced)
            .filter(|seq| *seq == 0 || chain[*seq as usize - 1].0.following == 0)
            .collect();
        let seq = match self.random.one_in(2) {
            true => ends[self.random.below(ends.len())],
            false => reduced,
        };
        let end = (seq > 0).then(|| FeedEnd {
            seq,
            id: self.replicas[0].chains[&feed][seq as usize - 1].1,
        });
        let record = ControlRecord::Close {
            feed,
            end,
            fork,
            why: CloseReason::Evicted,
        };
        self.replicas[0].receive(&[], &[record], self.now_ms);
    }

    /// Closes a feed of which two branches are about.
    fn close_a_fork(&mut self) -> bool {
        let root = &self.replicas[0];
        let mut forked = None;
        for replica in &self.replicas {
            for (feed, chain) in &replica.chains {
                let ours = root.chains.get(feed).map_or(&[][..], Vec::as_slice);
                let shared = common_prefix(ours, chain);
                let splits = shared < ours.len() && shared < chain.len();
                if splits && root.reducer.is_open(feed) {
                    let least = forked.map_or(shared, |(_, least): (FeedId, usize)| least);
                    forked = match forked {
                        Some((other, _)) if other != *feed => forked,
                        _ => Some((*feed, shared.min(least))),
                    };
                }
            }
        }
        let Some((feed, shared)) = forked else {
            return false;
        };
        // Now and then the root has not heard of the fork.
        let is_known = !self.random.one_in(4);
        self.close(feed, is_known.then_some(shared as u64));
        true
    }

    fn mark(&mut self) {
        let root = &self.replicas[0];
        let before = root.mark_frontier();
        let ends = root.chains.iter().filter_map(|(feed, chain)| {
            let seq = root.reducer.reduced_upto(feed);
            let (_, id) = *chain.get(usize::try_from(seq).ok()?.checked_sub(1)?)?;
            (seq > before.get(feed)).then_some((*feed, FeedEnd { seq, id }))
        });
        let ends: Vec<_> = ends.collect();
        // A root that writes a Mark too early does no harm: nothing is dropped at it.
        let is_due = self.all_have_acknowledged() || self.random.one_in(8);
        if !ends.is_empty() && is_due {
            let hash = [0; 32];
            let root = &mut self.replicas[0];
            let mut trial = root.reducer.compaction_trial(ends.clone());
            let said = trial.run().unwrap();
            // With the result of the trial or without it, the root must arrive where all others do.
            if ends.len() % 2 == 0 {
                assert!(root.reducer.use_trial(&trial));
            }
            let before = root.reducer.mark();
            root.receive(&[], &[ControlRecord::Mark { ends, hash }], self.now_ms);
            if root.reducer.mark() != before {
                assert_eq!(root.reducer.checkpoint().unwrap(), said, "as it was told");
                assert_eq!(
                    root.reducer.mark_before().unwrap_or(0),
                    before,
                    "the Mark before"
                );
            }
        }
    }

    fn all_have_acknowledged(&self) -> bool {
        let root = &self.replicas[0];
        let marks = (1..).zip(&root.records);
        let last = marks
            .filter(|(_, record)| matches!(record, ControlRecord::Mark { .. }))
            .map(|(number, _)| number)
            .last()
            .unwrap_or(0);
        let open = (1..)
            .zip(&root.records)
            .filter_map(|(number, record)| match record {
                ControlRecord::Open { author, .. } => {
                    Some(FeedId::new(*author, dhlrs_feed::Epoch::numbered(number)))
                }
                _ => None,
            });
        let mut open = open.filter(|feed| root.reducer.is_open(feed));
        open.all(|feed| {
            let reduced = root.reducer.frontier().get(&feed).map_or(0, |end| end.seq) as usize;
            let chain = root.chains.get(&feed).map_or(&[][..], Vec::as_slice);
            last == 0
                || chain
                    .iter()
                    .take(reduced)
                    .any(|(event, _)| event.control >= last)
        })
    }

    fn label(&mut self) -> Label {
        Label::new(["a", "b", "c"][self.random.below(3)]).unwrap()
    }

    fn bag(&mut self, n: usize, depth_max: usize) -> HomePath {
        let mut at = HomePath::root();
        for _ in 0..self.random.below(depth_max + 1) {
            let label = self.label();
            at = self.replicas[n]
                .reducer
                .view()
                .resolve(&at, &label)
                .unwrap();
        }
        at
    }

    fn node(&mut self, n: usize) -> HomePath {
        let bag = self.bag(n, 2);
        let label = self.label();
        if self.random.one_in(25) {
            let random = [self.random.below(3) as u8; 16];
            return bag.anonymous_child(random).unwrap();
        }
        self.replicas[n]
            .reducer
            .view()
            .resolve(&bag, &label)
            .unwrap()
    }

    fn order(&mut self) -> OrderKey {
        OrderKey::from_bytes(&[1 + self.random.below(4) as u8]).unwrap()
    }

    fn write(&mut self, n: usize) {
        let mut ops = self.ops(n);
        if self.random.one_in(20) {
            ops.extend(self.ops(n));
        }
        // Now and then an author breaks a rule: its stamp is not above its past.
        let stamp = self.random.one_in(40).then(|| {
            let past = self.now_ms - self.random.below(30_000) as u64;
            Stamp::new(past, self.random.below(3) as u16).unwrap()
        });
        let payloads = ops.into_iter().map(Payload::Tree).collect();
        self.replicas[n].write(payloads, stamp, self.now_ms);
    }

    fn ops(&mut self, n: usize) -> Vec<TreeOp> {
        let unseen = match self.random.one_in(4) {
            true => OnConcurrentWrite::Remove,
            false => OnConcurrentWrite::Keep,
        };
        let node = self.node(n);
        let order = self.order();
        if self.writes_records && self.random.one_in(3) {
            return self.record_ops(node, order, unseen);
        }
        if self.replaces && self.random.one_in(2) {
            return self.replacing_ops(node, order, unseen);
        }
        let kind = match self.moves_more && self.random.one_in(3) {
            true => 8,
            false => self.random.below(17),
        };
        match kind {
            0..=1 => vec![TreeOp::Create { node, order }],
            2..=4 => {
                let write = self.scalar(node.clone());
                vec![TreeOp::Create { node, order }, write]
            }
            5..=6 => vec![self.scalar(node)],
            7 => vec![self.attribute(node)],
            8..=10 => {
                let parent = self.bag(n, 2);
                vec![TreeOp::Move {
                    node,
                    parent,
                    order,
                }]
            }
            11 => {
                let label = self.label();
                vec![TreeOp::Rename { node, label }]
            }
            12 => {
                let parent = self.bag(n, 1);
                vec![TreeOp::Reorder {
                    node,
                    parent,
                    order,
                }]
            }
            13..=14 => vec![TreeOp::Remove { node, unseen }],
            15 => {
                let node = self.bag(n, 2);
                vec![TreeOp::Clear { node, unseen }]
            }
            _ => {
                let write = self.scalar(node.clone());
                let clear = TreeOp::Clear {
                    node: node.clone(),
                    unseen,
                };
                vec![clear, TreeOp::Create { node, order }, write]
            }
        }
    }

    /// Most creation paths are soon known, so a record often takes another incarnation.
    fn record_ops(
        &mut self,
        old: HomePath,
        order: OrderKey,
        unseen: OnConcurrentWrite,
    ) -> Vec<TreeOp> {
        let mut ops = Vec::new();
        let mut node = old.clone();
        if let Some((bag, HomeStep::Labelled { label, .. })) = old.home()
            && !self.random.one_in(3)
        {
            let lowest = if self.replaces && self.random.one_in(2) {
                1 << 31
            } else {
                1
            };
            node = bag
                .child(label.clone(), lowest + self.random.below(9) as u32)
                .unwrap();
            ops.push(TreeOp::Remove { node: old, unseen });
        }
        let mut labels = Vec::from(["a", "b", "c"].map(str::to_owned));
        self.random.shuffle(&mut labels);
        labels.truncate(1 + self.random.below(3));
        if self.random.one_in(12) {
            labels.extend((0..22).map(|number| format!("f{number}")));
            self.random.shuffle(&mut labels);
        }
        let mut position = 0;
        let fields = labels.iter().map(|label| {
            position += 1 + self.random.below(2) as u16;
            self.values += 1;
            RecordField {
                position: position - 1,
                label: Label::new(label).unwrap(),
                value: self.values.into(),
            }
        });
        let fields = RecordFields::new(fields.collect()).unwrap();
        let inner = node
            .child(self.label(), self.random.below(2) as u32)
            .unwrap();
        ops.push(TreeOp::Record {
            node,
            order,
            fields: fields.clone(),
        });
        if self.random.one_in(4) {
            let order = self.order();
            ops.push(TreeOp::Record {
                node: inner,
                order,
                fields,
            });
        }
        ops
    }

    fn replacing_ops(
        &mut self,
        old: HomePath,
        order: OrderKey,
        unseen: OnConcurrentWrite,
    ) -> Vec<TreeOp> {
        let list = |items: &[i64]| {
            Value::List(List::new(items.iter().map(|item| Value::Int(*item)).collect()).unwrap())
        };
        let write = |cell, value| TreeOp::Write {
            node: old.clone(),
            cell,
            value,
        };
        self.values += 1;
        match (self.random.below(6), old.home()) {
            (0, _) => vec![write(Cell::Scalar, list(&[self.values]))],
            (1, _) => {
                let converted =
                    Stamp::new(self.now_ms - self.random.below(9_000) as u64, 0).unwrap();
                let attribute = |name| Cell::Attribute(Name::new(name).unwrap());
                let item = old.child(self.label(), 0).unwrap();
                vec![
                    TreeOp::Clear {
                        node: old.clone(),
                        unseen: OnConcurrentWrite::Keep,
                    },
                    write(
                        attribute("_dhlrs_opened"),
                        list(&[converted.to_bits() as i64, -1]),
                    ),
                    write(attribute("_json"), "list".into()),
                    self.scalar(item),
                ]
            }
            (kind, Some((bag, HomeStep::Labelled { label, .. }))) => {
                let node = bag
                    .child(label.clone(), (1 << 31) + self.random.below(4) as u32)
                    .unwrap();
                let written = if kind == 2 {
                    node.clone()
                } else {
                    node.child(self.label(), 0).unwrap()
                };
                vec![
                    TreeOp::Remove { node: old, unseen },
                    TreeOp::Create { node, order },
                    self.scalar(written),
                ]
            }
            _ => vec![self.scalar(old)],
        }
    }

    fn scalar(&mut self, node: HomePath) -> TreeOp {
        self.values += 1;
        let value = match self.random.one_in(8) {
            true => Value::Null,
            false => Value::from(self.values),
        };
        TreeOp::Write {
            node,
            cell: Cell::Scalar,
            value,
        }
    }

    fn attribute(&mut self, node: HomePath) -> TreeOp {
        self.values += 1;
        let value = match self.random.one_in(3) {
            true => Value::Null,
            false => Value::from(self.values),
        };
        TreeOp::Write {
            node,
            cell: Cell::Attribute(Name::new(["x", "y"][self.random.below(2)]).unwrap()),
            value,
        }
    }
}
