//! A new record is one event, whose fields behave like those of separate events.

use dhlrs_bag::{Bag, Branch, Edit, Row, Value};
use dhlrs_feed::TreeOp;
use dhlrs_reducer::{PART_EVENTS_MAX, Reducer};

use crate::images::{are_equal, chunks, restored};
use crate::intents::{path, remove, set};
use crate::scene::label;
use crate::writer::Writer;

fn record(fields: i64) -> Branch {
    Branch::from_rows((0..fields).map(|n| Row::value(0, label(&format!("f{n}")), n))).unwrap()
}

/// Applies each edit to a replica and to a plain bag. A second replica, and one that restarts before each edit, follow the
/// events. Returns the number of events of each edit.
fn events_of(edits: Vec<Edit>) -> Vec<usize> {
    let (mut writer, mut plain) = (Writer::new(), Bag::new());
    let mut counts = Vec::new();
    for edit in edits {
        let (mut restarted, mut bag) = (restored(&writer.reducer), writer.bag.clone());
        let known = writer.events.len();
        plain.edit(edit.clone()).unwrap();
        counts.push(writer.edit(edit));
        assert_eq!(writer.bag.root().branch(), plain.root().branch());
        let changes = restarted.reduce(writer.events[known..].to_vec(), [], 1_000_000);
        restarted.show(&changes, &mut bag, 99);
        assert_eq!(bag.root().branch(), plain.root().branch());
        are_equal(&mut writer.reducer, &mut restarted, "after a restart");
    }
    let (mut late, mut bag) = (Reducer::without_root(), Bag::new());
    let changes = late.reduce(writer.events, [], 1_000_000);
    late.show(&changes, &mut bag, 1);
    assert_eq!(bag.root().branch(), plain.root().branch());
    assert_eq!(late.state_hash(), writer.reducer.state_hash());
    counts
}

#[test]
fn a_record_of_ten_thousand_fields_is_one_event() {
    let edits = vec![
        Edit::set(path("wide"), record(10_000)),
        set("wide.f9000", -1),
        remove("wide.f21"),
        set("wide.more", 7),
    ];
    assert_eq!(events_of(edits), [1, 1, 1, 2]);
}

#[test]
fn nested_bags_keep_their_places_among_the_fields() {
    let order = Branch::from_rows([
        Row::bag(0, label("customer")),
        Row::value(1, label("name"), "Ana"),
        Row::value(0, label("id"), 7),
        Row::bag(0, label("empty")),
        Row::value(0, label("note"), Value::Null),
        Row::value(0, label("total"), 31),
    ]);
    let edits = vec![
        Edit::set(path("order"), order.unwrap()),
        set("order.customer.age", 40),
        remove("order.id"),
        remove("order"),
        Edit::set(path("order"), record(3)),
    ];
    assert_eq!(events_of(edits), [3, 2, 1, 1, 1]);
}

#[test]
fn a_field_that_was_moved_away_keeps_its_bag_node() {
    let moved = Edit::Move {
        path: path("a.f1"),
        to: path("kept"),
        position: None,
    };
    let edits = vec![
        Edit::set(path("a"), record(3)),
        moved,
        remove("a"),
        Edit::set(path("a"), record(3)),
    ];
    assert_eq!(events_of(edits).last(), Some(&3));
}

#[test]
fn a_large_edit_is_split_as_if_each_field_had_its_events() {
    let rows = (0..1_000).flat_map(|n| {
        let fields = (0..10).map(|field| Row::value(1, label(&format!("f{field}")), field));
        std::iter::once(Row::bag(0, label(&format!("r{n}")))).chain(fields)
    });
    let writer = Writer::new();
    let edit = Edit::set(path("table"), Branch::from_rows(rows).unwrap());
    let mut attempt = writer.attempt();
    let ops = attempt.bag().order(&edit.into()).unwrap();
    attempt.take_apart(&ops).unwrap();
    let transactions = attempt.into_transactions();
    assert_eq!(transactions.iter().flatten().count(), 1_001);
    assert_eq!(transactions.len(), 6);
    for ops in transactions {
        assert!(ops.iter().map(TreeOp::part_count).sum::<usize>() <= PART_EVENTS_MAX);
    }
}

#[test]
fn an_image_holds_a_field_in_little_more_than_its_label_and_value() {
    let bytes_with = |fields| {
        let mut writer = Writer::new();
        writer.edit(Edit::set(path("a"), record(fields)));
        writer.edit(set("a.f0", -1));
        chunks(&writer.reducer).concat().len()
    };
    // Each field is in the image twice: in the tree, and in its event.
    assert!(bytes_with(1_010) - bytes_with(10) < 1_000 * 2 * 11);
}
