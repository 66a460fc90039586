//! New bags of leaves, as an import writes them.

use dhlrs_bag::{Bag, Branch, Change, Edit, Name, Row};
use dhlrs_feed::{Cell, Event, EventId, HomePath, OnConcurrentWrite, OrderKey, TreeOp};
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_reducer::Reducer;

use crate::intents::path;
use crate::scene::label;
use crate::writer::{Writer, append, home, write_one};

const NOW_MS: u64 = 1_000_000;

fn key(digit: u8) -> OrderKey {
    OrderKey::from_bytes(&[digit]).unwrap()
}

fn create(at: &str, digit: u8) -> TreeOp {
    TreeOp::Create {
        node: home(at),
        order: key(digit),
    }
}

#[test]
fn changes_list_a_new_bag_without_its_fields_and_show_it_as_one_insert() {
    let mut writer = Writer::new();
    let leaves = (0..100_i64).map(|n| Row::value(0, label(&format!("r{n}")), n));
    writer.edit(Edit::set(path("list"), Branch::from_rows(leaves).unwrap()));
    let (mut reducer, mut bag) = (Reducer::without_root(), Bag::new());
    let changes = reducer.reduce(writer.events, [], NOW_MS);
    assert_eq!(changes.nodes.len(), 1);
    assert!(changes.has_several());
    assert_eq!(reducer.show(&changes, &mut bag, 1).len(), 1);
    assert!(*bag == *writer.bag);
}

#[test]
fn changes_report_a_bag_at_the_event_that_brought_it_back() {
    let mut writer = Writer::new();
    writer.write(vec![vec![write_one("a.x")], vec![write_one("done")]]);
    let (mut reducer, mut bag) = (Reducer::without_root(), Bag::new());
    let changes = reducer.reduce(writer.events, [], NOW_MS);
    let told = reducer.show(&changes, &mut bag, 1);
    let told: Vec<&str> = told.iter().map(|change| change.path.as_str()).collect();
    assert_eq!(told, ["a", "done"]);
}

/// The paths of the changes, when these ops and a write of `done` replace the event that followed the Create of `x`.
fn told_after_withdrawal(ops: Vec<TreeOp>) -> Vec<String> {
    let mut before = Writer::new();
    before.write(vec![vec![create("x", 1)]]);
    let mut other = before.clone();
    before.write(vec![vec![create("withdrawn", 2)]]);
    other.write(vec![ops, vec![write_one("done")]]);

    let feed = before.events[0].0.dot.feed;
    before.reducer.take_back(&feed, 1, NOW_MS);
    let changes = before.reducer.reduce(other.events, [], NOW_MS);
    let told = before.reducer.show(&changes, &mut before.bag, 9);
    told.iter()
        .map(|change| change.path.as_str().to_owned())
        .collect()
}

#[test]
fn changes_keep_the_order_of_events_when_history_is_reduced_again() {
    let told = told_after_withdrawal(vec![create("x", 1), create("x.a", 1), create("x.b", 2)]);
    assert_eq!(told, ["withdrawn", "x.a", "x.b", "done"]);
}

#[test]
fn the_leaves_of_a_bag_whose_create_was_reduced_again_keep_the_order_of_events() {
    let told = told_after_withdrawal(vec![create("x.a", 1), write_one("x.a")]);
    assert_eq!(told, ["withdrawn", "x.a", "done"]);
}

#[test]
fn a_new_bag_whose_leaves_fill_several_transactions_shows_as_one_insert() {
    let leaf = |at: &str, digit| vec![create(at, digit), write_one(at)];
    let remove = TreeOp::Remove {
        node: home("other"),
        unseen: OnConcurrentWrite::Remove,
    };
    let first = [vec![remove, create("a", 1)], leaf("a.x", 1)].concat();
    let mut events = Vec::new();
    append(&mut events, 0, vec![first, leaf("a.y", 2), leaf("a.z", 3)]);
    let (mut reducer, mut bag) = (Reducer::without_root(), Bag::new());
    let changes = reducer.reduce(events, [], NOW_MS);
    assert_eq!(reducer.show(&changes, &mut bag, 1).len(), 1);
    assert_eq!(bag.node(&path("a")).unwrap().len(), 3);
}

#[test]
fn a_leaf_that_is_created_twice_in_a_new_bag_of_any_width_shows_once() {
    for (width, twice) in [(5, 3), (31, 3), (32, 32), (33, 3), (40, 35)] {
        let leaf = |n: u8, digit| {
            [
                create(&format!("a.n{n}"), digit),
                write_one(&format!("a.n{n}")),
            ]
        };
        let leaves = (1..=width).flat_map(|n| leaf(n, n)).chain(leaf(twice, 99));
        let mut writer = Writer::new();
        writer.write(vec![[create("a", 1)].into_iter().chain(leaves).collect()]);
        let bag = writer.bag.node(&path("a")).unwrap();
        assert_eq!(bag.len(), u64::from(width));
        assert_eq!(**bag.child_at(-1).unwrap().label(), format!("n{twice}"));
    }
}

/// Reproducible pseudo-random numbers and ops.
struct Dice(Random);

impl Dice {
    fn below(&mut self, end: u8) -> u8 {
        self.0.roll(end.into()) as u8
    }

    fn bag(&mut self) -> String {
        match self.below(4) {
            0 => format!("b{}.n{}", self.below(5), self.below(4)),
            _ => format!("b{}", self.below(5)),
        }
    }

    fn node(&mut self) -> HomePath {
        match self.below(2) {
            0 => home(&self.bag()),
            _ => home(&format!("{}.n{}", self.bag(), self.below(4))),
        }
    }

    fn write(&mut self, node: HomePath, is_scalar: bool) -> TreeOp {
        let cell = match is_scalar {
            true => Cell::Scalar,
            false => Cell::Attribute(Name::new("colour").unwrap()),
        };
        let value = i64::from(self.below(100)).into();
        TreeOp::Write { node, cell, value }
    }

    /// A bag with leaves. Now and then a label comes twice, or an order key does not rise.
    fn record(&mut self, ops: &mut Vec<TreeOp>) {
        let bag = self.bag();
        ops.push(create(&bag, 1 + self.below(5)));
        if self.below(4) == 0 {
            let is_scalar = self.below(3) == 0;
            ops.push(self.write(home(&bag), is_scalar));
        }
        for n in 0..self.below(5) {
            let mut or_any = || {
                if self.below(10) == 0 {
                    self.below(4)
                } else {
                    n
                }
            };
            let (leaf, digit) = (format!("{bag}.n{}", or_any()), 1 + or_any());
            ops.extend([create(&leaf, digit), self.write(home(&leaf), true)]);
            if self.below(4) == 0 {
                ops.push(self.write(home(&leaf), false));
            }
        }
    }

    fn other_op(&mut self) -> TreeOp {
        let (node, order) = (self.node(), key(1 + self.below(5)));
        let unseen = [OnConcurrentWrite::Keep, OnConcurrentWrite::Remove][self.below(2) as usize];
        match self.below(8) {
            0 => TreeOp::Remove { node, unseen },
            1 => TreeOp::Clear { node, unseen },
            2 | 3 => {
                let parent = self.node();
                TreeOp::Move {
                    node,
                    parent,
                    order,
                }
            }
            4 => {
                let label = label(&format!("n{}", self.below(4)));
                TreeOp::Rename { node, label }
            }
            5 => {
                let parent = node.home().unwrap().0.clone();
                TreeOp::Reorder {
                    node,
                    parent,
                    order,
                }
            }
            kind => self.write(node, kind == 6),
        }
    }

    /// Records and other ops, cut into transactions anywhere.
    fn transactions(&mut self) -> Vec<Vec<TreeOp>> {
        let mut ops = Vec::new();
        for _ in 0..self.below(5) {
            match self.below(2) {
                0 => self.record(&mut ops),
                _ => ops.push(self.other_op()),
            }
        }
        let cut = ops.chunk_by(|_, _| self.below(8) > 0);
        cut.map(<[_]>::to_vec).collect()
    }
}

/// A replica that gets the events of two authors.
struct Reader {
    reducer: Reducer,
    bag: Bag,
    feeds: [Vec<(Event, EventId)>; 2],
}

impl Reader {
    fn new() -> Self {
        Self {
            reducer: Reducer::without_root(),
            bag: Bag::new(),
            feeds: Default::default(),
        }
    }

    /// Reduces one batch, and returns the number of listed bag nodes and the changes of the bag. With `withdraws`, the events of
    /// the second author are taken back before the report.
    fn take(&mut self, batch: [Vec<Vec<TreeOp>>; 2], withdraws: bool) -> (usize, Vec<Change>) {
        for (by, (feed, transactions)) in self.feeds.iter_mut().zip(batch).enumerate() {
            let known = feed.len();
            append(feed, by, transactions);
            self.reducer.take_in(feed[known..].to_vec(), NOW_MS);
            if let Some((first, _)) = feed.get(known).filter(|_| withdraws && by == 1) {
                (self.reducer).take_back(&first.dot.feed, known as u64, NOW_MS);
                feed.truncate(known);
            }
        }
        let changes = self.reducer.reduce([], [], NOW_MS);
        let revision = self.bag.revision() + 1;
        let told = self.reducer.show(&changes, &mut self.bag, revision);
        (changes.nodes.len(), told)
    }
}

#[test]
fn new_leaves_show_as_if_their_events_had_come_one_by_one() {
    for seed in 0..repetitions(150, 1_500) {
        let mut dice = Dice(Random::new(seed));
        let (mut single, mut whole) = (Reader::new(), Reader::new());
        for _ in 0..3 {
            let batch = [dice.transactions(), dice.transactions()];
            let withdraws = dice.below(6) == 0;
            let apart =
                |own: Vec<Vec<TreeOp>>| own.concat().into_iter().map(|op| vec![op]).collect();
            let expected = single.take(batch.clone().map(apart), withdraws);
            assert_eq!(whole.take(batch, withdraws), expected, "seed {seed}");
            assert!(*whole.bag == *single.bag, "seed {seed}");
            // The hash is updated from the changes, so it must equal one that is computed anew.
            let mut anew = Reducer::without_root();
            anew.reduce(whole.feeds.concat(), [], NOW_MS);
            assert_eq!(whole.reducer.state_hash(), anew.state_hash(), "seed {seed}");
        }
    }
}
