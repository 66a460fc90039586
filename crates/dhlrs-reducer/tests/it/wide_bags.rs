//! Bags with many children: one more is appended, inserted or sorted in, whatever order keys are there.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{
    Bag, Branch, Edit, GuardedEdit, Label, Name, Op, Position, Row, SortField, SortKey, SortTerm,
    Value,
};
use dhlrs_feed::{HomePath, HomeStep, ORDER_KEY_BYTES_MAX, OnConcurrentWrite, OrderKey, TreeOp};
use dhlrs_reducer::{IntentErrorKind, PART_EVENTS_MAX, Reducer};

use crate::intents::{path, set};
use crate::scene::label;
use crate::writer::{Writer, home, write_one};

/// Children of a bag that is full by the former rule, by which keys grew by one byte for every 255 appended children.
const FULL: usize = 65_025;
/// The last ones of them, which the tests make: more than one transaction has events.
const KEPT: usize = 4_200;

impl Writer {
    /// A bag `list` with the last children of a full one, `r60825` to `r65024`.
    fn with_full_bag() -> Self {
        Self::with_keys(|n| [vec![255; n / 255], vec![(n % 255) as u8 + 1]].concat())
    }

    fn with_keys(key: fn(usize) -> Vec<u8>) -> Self {
        let mut writer = Self::new();
        let list = HomePath::root().child(label("list"), 0).unwrap();
        let creates = (FULL - KEPT..FULL).map(|n| TreeOp::Create {
            node: list.child(label(&format!("r{n}")), 0).unwrap(),
            order: OrderKey::from_bytes(&key(n)).unwrap(),
        });
        writer.write(creates.map(|create| vec![create]).collect());
        writer
    }

    /// The labels in `list`, which are the same where the events arrive at once.
    fn list(&self) -> Vec<Label> {
        let mut other = Reducer::without_root();
        let mut bag = Bag::new();
        let changes = other.reduce(self.events.clone(), [], 1_000_000);
        other.show(&changes, &mut bag, 1);
        assert!(*bag == *self.bag);
        labels(&self.bag)
    }
}

fn labels(bag: &Bag) -> Vec<Label> {
    let list = bag.node(&path("list")).unwrap();
    list.children().map(|child| child.label().clone()).collect()
}

fn insert(at: &str, position: Position) -> Edit {
    Edit::Set {
        path: path(at),
        content: Some(Value::from(0).into()),
        attributes: None,
        position: Some(position),
        overwrite: false,
    }
}

fn sort(at: &str, descending: bool) -> GuardedEdit {
    let term = SortTerm {
        field: SortField::Label,
        descending,
        ignore_case: false,
    };
    let by = SortKey { terms: vec![term] };
    Edit::Sort { path: path(at), by }.into()
}

fn order(bag: &Bag, edit: &GuardedEdit) -> Vec<Op> {
    bag.order(edit).unwrap()
}

#[test]
fn a_hundred_thousand_children_are_appended_and_one_is_put_between_them() {
    let writer = Writer::new();
    let mut attempt = writer.attempt();
    let rows = (0..98_000).map(|n| Row::bag(0, label(&format!("r{n}"))));
    let branch = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
    let ops = order(attempt.bag(), &Edit::set(path("list"), branch).into());
    attempt.take_apart(&ops).unwrap();
    for n in 98_000..100_000 {
        attempt.edit(&set(&format!("list.r{n}"), n).into()).unwrap();
    }
    let middle = insert("list.middle", Position::AfterLabel(label("r50000")));
    attempt.edit(&middle.into()).unwrap();

    let labels = labels(attempt.bag());
    assert_eq!(labels.len(), 100_001);
    assert_eq!(labels[50_001], label("middle"));
    let ops = attempt.into_transactions().into_iter().flatten();
    let keys: BTreeMap<Label, OrderKey> = ops
        .filter_map(|op| match op {
            TreeOp::Create { node, order } => match node.home()?.1 {
                HomeStep::Labelled { label, .. } => Some((label.clone(), order)),
                HomeStep::Anonymous(_) => None,
            },
            _ => None,
        })
        .collect();
    let keys: Vec<&OrderKey> = labels.iter().map(|label| &keys[label]).collect();
    assert!(keys.windows(2).all(|pair| pair[0] < pair[1]));
    assert!(keys.iter().all(|key| key.as_bytes().len() <= 7));
}

#[test]
fn a_full_bag_of_an_old_store_takes_more_children_at_its_end() {
    let mut writer = Writer::with_full_bag();
    let mut expected = writer.list();
    let last = writer.bag.node(&path("list.r65024")).unwrap().id();
    let last = writer.reducer.node(last).unwrap().order();
    assert_eq!(last.as_bytes(), [255; ORDER_KEY_BYTES_MAX]);
    for n in 0..75 {
        // The new child is created and written. No sibling gets a new order key.
        assert_eq!(writer.edit(set(&format!("list.new{n}"), n)), 2);
        expected.push(label(&format!("new{n}")));
    }
    assert!(writer.list() == expected);
}

#[test]
fn a_child_fits_between_any_two_of_a_full_bag() {
    let mut full = Writer::with_full_bag();
    for n in 0..9 {
        full.edit(set(&format!("list.new{n}"), n));
    }
    // Where the sibling before and the one after have one key, others get new keys. That makes room for more.
    for (before, takes_keys) in [
        ("r64800", [false, true, false]),
        ("new4", [true, false, false]),
    ] {
        let mut writer = full.clone();
        let mut expected = writer.list();
        let place = expected.iter().position(|other| *other == label(before));
        let took = ["a", "b", "c"].map(|at| {
            expected.insert(place.unwrap() + 1, label(at));
            let position = Position::AfterLabel(label(before));
            writer.edit(insert(&format!("list.{at}"), position)) > 2
        });
        assert_eq!(took, takes_keys, "{before}");
        assert!(writer.list() == expected, "{before}");
    }
}

#[test]
fn a_child_comes_first_however_many_came_first_before_it() {
    let mut writer =
        Writer::with_keys(|n| [vec![0; n / 255], vec![255 - (n % 255) as u8]].concat());
    let mut expected = writer.list();
    for n in 0..75 {
        let events = writer.edit(insert(&format!("list.new{n}"), Position::First));
        // The first one makes room for all.
        assert_eq!(events > 2, n == 0, "{n}: {events}");
        expected.insert(0, label(&format!("new{n}")));
    }
    assert!(writer.list() == expected);
}

#[test]
fn a_merge_that_takes_several_transactions_is_cut_between_nodes() {
    let mut writer = Writer::new();
    writer.edit(Edit::set(path("list"), Branch::new()));
    let rows = (0..4_000).flat_map(|n| {
        let mut bag = Row::bag(0, label(&format!("r{n}")));
        for name in ["a", "b", "c"].into_iter().take(n % 4) {
            (bag.attributes).insert(Name::new(name).unwrap(), Value::from(1));
        }
        [bag, Row::value(1, label("temp"), n as i64)]
    });
    let branch = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
    let path = path("list");
    let ops = order(&writer.bag, &Edit::Merge { path, branch }.into());
    let mut attempt = writer.attempt();
    attempt.take_apart(&ops).unwrap();
    let transactions = attempt.into_transactions();
    assert!(transactions.len() > 2);

    let mut written = BTreeSet::new();
    for transaction in transactions {
        let parts = Vec::from_iter(transaction.iter().flat_map(TreeOp::parts));
        assert!(parts.len() <= PART_EVENTS_MAX);
        let nodes: BTreeSet<_> = parts.iter().map(|op| op.node().id()).collect();
        assert!(written.is_disjoint(&nodes));
        written.extend(nodes);
    }
    assert_eq!(written.len(), 8_000);
}

#[test]
fn a_node_with_more_bytes_than_a_transaction_is_cut() {
    let writer = Writer::new();
    let bag = [&*"l".repeat(250); 3].join(".");
    // Each event names the whole path.
    let rows = (0..3).map(|n| {
        let mut row = Row::value(0, label(&format!("r{n}")), n);
        for name in 0..256 {
            let name = Name::new(&format!("a{name}")).unwrap();
            row.attributes.insert(name, Value::from("v".repeat(1_900)));
        }
        row
    });
    let branch = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
    let ops = order(&writer.bag, &Edit::set(path(&bag), branch).into());
    let mut attempt = writer.attempt();
    attempt.take_apart(&ops).unwrap();
    let transactions = attempt.into_transactions();
    assert!(transactions.iter().all(|ops| !ops.is_empty()));
    assert!(transactions.len() > 3, "{}", transactions.len());
    let mut written = Writer::new();
    written.write(transactions);
    let row = written.bag.node(&path(&format!("{bag}.r2"))).unwrap();
    assert_eq!(row.attributes().len(), 256);
    assert_eq!(row.stored_value(), Some(&Value::from(2)));
}

#[test]
fn a_sort_of_many_children_can_stand_in_parts() {
    let mut writer = Writer::with_full_bag();
    let mut expected = writer.list();
    expected.reverse();
    let sort = sort("list", true);
    let mut attempt = writer.attempt();
    attempt.take_apart(&order(&writer.bag, &sort)).unwrap();
    let transactions = attempt.into_transactions();
    let sizes: Vec<usize> = transactions.iter().map(Vec::len).collect();
    assert_eq!(sizes, [PART_EVENTS_MAX, KEPT - PART_EVENTS_MAX]);
    writer.write(transactions);
    assert!(writer.list() == expected);
    // The bag is full no more.
    let list = writer.bag.node(&path("list")).unwrap();
    let key = |id| writer.reducer.node(id).unwrap().order().as_bytes().len();
    assert!(list.children().all(|child| key(child.id()) <= 3));
}

#[test]
fn a_sort_that_moves_few_of_many_children_is_one_transaction() {
    let mut writer = Writer::with_full_bag();
    writer.edit(Edit::Rename {
        path: path("list.r65010"),
        label: label("r65005a"),
    });
    assert_eq!(writer.edit(sort("list", false).edit), 5);
    assert!(writer.list().is_sorted());
}

#[test]
fn a_sort_that_no_record_of_the_log_could_hold_is_refused() {
    let mut writer = Writer::new();
    let long = "l".repeat(250);
    let bag = [&*long; 4].join(".");
    let rows = (0..2_000).map(|n| Row::bag(0, label(&format!("r{n}"))));
    let branch = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
    let ops = order(&writer.bag, &Edit::set(path(&bag), branch).into());
    let mut attempt = writer.attempt();
    attempt.take_apart(&ops).unwrap();
    let transactions = attempt.into_transactions();
    writer.write(transactions);
    let ops = order(&writer.bag, &sort(&bag, true));
    let refused = writer.attempt().take_apart(&ops).unwrap_err();
    assert_eq!(refused.kind(), IntentErrorKind::TooLarge);
    let told = "too much to sort: reordering 2000 children would write ";
    assert!(refused.to_string().starts_with(told), "{refused}");
}

#[test]
fn a_cleared_bag_loses_its_old_content_also_if_the_new_one_exceeds_a_branch() {
    let mut writer = Writer::new();
    writer.write(vec![["a.b.x", "a.b.y", "a.c"].map(write_one).into()]);
    let clear = TreeOp::Clear {
        node: home("a"),
        unseen: OnConcurrentWrite::Keep,
    };
    // Each bag is moved into the one before it, deeper than a branch may be.
    let chain = |n: usize| home(&if n == 0 { "a".into() } else { format!("n{n}") });
    let moves = (0..70).map(|n| TreeOp::Move {
        node: chain(n + 1),
        parent: chain(n),
        order: OrderKey::default(),
    });
    let ops = [clear, write_one("a.b.y")].into_iter().chain(moves);
    writer.write(vec![ops.collect()]);
    let is_there = |at: &str| writer.bag.node_by_id(home(at).id()).is_some();
    assert_eq!(
        ["a.b.x", "a.b.y", "a.c"].map(is_there),
        [false, true, false]
    );
}
