//! Random histories of writes, restarts, backups, copies and machines that are cloned while they run. In the end each write
//! shows, or gave way to a later one, or is a draft; and nothing shows that was replaced or removed.
//!
//! `DHLRS_HISTORIES` sets the number of histories. The full size is 4,000.

use std::collections::BTreeSet;

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_feed::{Payload, TreeOp};
use dhlrs_process_testkit::{Random, repetitions};

use crate::bench::{Bench, path, resolvers, set};
use crate::drafts;
use crate::mesh::{Mesh, replicated};

const STEPS: usize = 40;
const NODES_MAX: usize = 6;
const GROUPS: [&str; 2] = ["a", "b"];
const CELLS: [&str; 4] = ["a.x", "a.y", "b.x", "b.y"];

/// A write, a removal or a clearing. Its number is its place in the history.
struct Op {
    at: &'static str,
    is_write: bool,
    /// The operations that the replica had.
    saw: BTreeSet<usize>,
}

impl Op {
    fn reaches(&self, cell: &str) -> bool {
        cell.starts_with(self.at)
    }
}

/// The disk of a replica, and the operations on it.
#[derive(Clone)]
struct Disk {
    author: u8,
    records: Vec<Vec<u8>>,
    syncs: usize,
    known: BTreeSet<usize>,
}

struct History {
    mesh: Mesh,
    authors: Vec<u8>,
    known: Vec<BTreeSet<usize>>,
    ops: Vec<Op>,
    images: Vec<(usize, Disk)>,
    random: Random,
}

impl History {
    fn new(seed: u64) -> Self {
        Self {
            mesh: Mesh::of(3),
            authors: vec![1, 2, 3],
            known: vec![BTreeSet::new(); 3],
            ops: Vec::new(),
            images: Vec::new(),
            random: Random::new(seed),
        }
    }

    fn run(mut self) -> Result<usize, String> {
        for _ in 0..STEPS {
            let at = self.random.below(self.mesh.nodes.len());
            match self.random.below(100) {
                0..48 => self.write(at),
                48..72 => {
                    let other = self.random.below(self.mesh.nodes.len());
                    self.meet(at, other);
                }
                72..80 => self.start(at),
                80..86 => {
                    let disk = self.disk(at);
                    self.images.push((at, disk));
                }
                86..90 if !self.images.is_empty() => {
                    let image = self.random.below(self.images.len());
                    let (at, disk) = self.images[image].clone();
                    self.put(at, disk);
                }
                90..95 if self.mesh.nodes.len() < NODES_MAX => self.clone_with_memory(at),
                _ => {
                    let ahead_ms = [0, 1_000, 100_000][self.random.below(3)];
                    self.mesh.nodes[at].now = self.mesh.nodes[at].now.plus_ms(ahead_ms);
                }
            }
        }
        for _ in 0..2 {
            for at in 1..self.mesh.nodes.len() {
                self.meet(at - 1, at);
            }
            for at in (1..self.mesh.nodes.len()).rev() {
                self.meet(at - 1, at);
            }
        }
        self.judge()
    }

    fn write(&mut self, at: usize) {
        let number = self.ops.len();
        let (cell, group) = (CELLS[self.random.below(4)], GROUPS[self.random.below(2)]);
        let (place, edit): (_, GuardedEdit) = match self.random.below(10) {
            0..6 => (cell, set(cell, number as i64)),
            6..9 => (cell, Edit::Remove { path: path(cell) }.into()),
            _ => (group, Edit::Clear { path: path(group) }.into()),
        };
        let is_write = matches!(edit.edit, Edit::Set { .. });
        if !is_write
            && self.mesh.nodes[at]
                .store
                .published()
                .node(&path(place))
                .is_none()
        {
            return;
        }
        let shown = CELLS.map(|cell| self.mesh.nodes[at].shown(cell));
        self.mesh.nodes[at].write(vec![edit]).unwrap();
        // A draft does not show, so it does not give way, unless its author has written it again.
        let mut saw = self.known[at].clone();
        let node = &self.mesh.nodes[at];
        for draft in node.store.replica().draft_events() {
            if let Payload::Tree(TreeOp::Write { value, .. }) = &draft.payload {
                let number = value.to_string();
                if !shown.contains(&Some(number.clone())) {
                    saw.remove(&number.parse().unwrap());
                }
            }
        }
        self.ops.push(Op {
            at: place,
            is_write,
            saw,
        });
        self.known[at].insert(number);
    }

    fn meet(&mut self, one: usize, other: usize) {
        if one == other {
            return;
        }
        let (one, other) = (one.min(other), one.max(other));
        self.mesh.link(one, other);
        self.mesh.settle();
        self.mesh.cut(one, other);
        let both: BTreeSet<usize> = &self.known[one] | &self.known[other];
        self.known[one].clone_from(&both);
        self.known[other] = both;
    }

    fn disk(&self, at: usize) -> Disk {
        let node = &self.mesh.nodes[at];
        Disk {
            author: self.authors[at],
            records: node.disk.clone(),
            syncs: node.syncs,
            known: self.known[at].clone(),
        }
    }

    fn start(&mut self, at: usize) {
        let config = replicated(self.authors[at], true);
        self.mesh.nodes[at].restart_as(config, resolvers());
    }

    fn put(&mut self, at: usize, disk: Disk) {
        let node = &mut self.mesh.nodes[at];
        node.disk = disk.records;
        // The next process has other random bits than any before it.
        node.syncs += 1;
        self.known[at] = disk.known;
        self.start(at);
    }

    /// Both go on with the same random bits at the same moment, so the feeds that they write have one name.
    fn clone_with_memory(&mut self, at: usize) {
        let disk = self.disk(at);
        let mut clone = Bench::of(replicated(disk.author, true), resolvers());
        clone.now = self.mesh.nodes[at].now;
        clone.syncs = disk.syncs;
        clone.disk = disk.records;
        self.mesh.nodes.push(clone);
        self.authors.push(disk.author);
        self.known.push(disk.known);
        self.start(at);
        self.start(self.mesh.nodes.len() - 1);
    }

    fn judge(&mut self) -> Result<usize, String> {
        self.mesh.assert_equal();
        let nodes = self.mesh.nodes.iter_mut();
        let drafts: Vec<_> = nodes
            .flat_map(drafts::list)
            .map(|draft| draft.event)
            .collect();
        let all: BTreeSet<usize> = self.known.iter().flatten().copied().collect();
        for cell in CELLS {
            let shown = self.mesh.nodes[0].shown(cell);
            let shown = shown.and_then(|text| text.parse::<usize>().ok());
            let is_draft = drafts.iter().any(|event| cell.starts_with(&event.path));
            let gave_way = |number: usize| {
                let mut later = all.iter().map(|op| &self.ops[*op]);
                later.any(|op| op.reaches(cell) && op.saw.contains(&number))
            };
            if let Some(number) = shown.filter(|number| gave_way(*number) && !is_draft) {
                return Err(format!(
                    "{cell} shows {number}, which was replaced or removed"
                ));
            }
            let mut writes = all
                .iter()
                .filter(|op| self.ops[**op].at == cell && self.ops[**op].is_write);
            let lost = writes.find(|number| shown.is_none() && !gave_way(**number) && !is_draft);
            if let Some(number) = lost {
                return Err(format!(
                    "{cell} does not show {number}, which nobody removed"
                ));
            }
        }
        Ok(self.mesh.nodes[0].store.replica().feeds_closed().count())
    }
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "an environment variable sets the size of the test"
)]
fn each_write_shows_or_gave_way_or_is_a_draft() {
    let asked = std::env::var("DHLRS_HISTORIES").ok();
    let histories = asked.map_or(repetitions(20, 100), |text| text.parse().unwrap());
    let mut broken = Vec::new();
    let mut forks = 0;
    for seed in 0..histories {
        match History::new(seed).run() {
            Ok(ended) => forks += ended,
            Err(what) => broken.push(format!("seed {seed}: {what}")),
        }
    }
    println!(
        "{histories} histories, {forks} forks, {} broken",
        broken.len()
    );
    assert!(broken.is_empty(), "{broken:#?}");
}
