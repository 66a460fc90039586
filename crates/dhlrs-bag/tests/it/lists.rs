//! The order of marked lists, against a vector of labels.

use dhlrs_bag::{Bag, Branch, Edit, Position, SortField, Tree, Value, marks};
use dhlrs_process_testkit::Random;

use crate::{label, path};

fn list(numbered: usize) -> (Bag, Vec<String>) {
    let mut bag = Bag::new();
    bag.set("l", Branch::new()).unwrap();
    bag.set("l?_json", "list").unwrap();
    let labels = Vec::from_iter((0..numbered).map(|number| number.to_string()));
    // The order of the tree must not count.
    for label in labels.iter().rev() {
        bag.set(&format!("l.{label}"), 0).unwrap();
    }
    (bag, labels)
}

fn uuid(time: usize) -> String {
    format!("{time:08x}-0000-7000-8000-000000000000")
}

fn insert(bag: &mut Bag, label: &str, position: Option<Position>) {
    let edit = Edit::Set {
        path: path(&format!("l.{label}")),
        content: Some(Value::Int(0).into()),
        attributes: None,
        position,
        overwrite: false,
    };
    bag.edit(edit).unwrap();
}

fn shift(bag: &mut Bag, label: &str, position: Position) {
    let path = path(&format!("l.{label}"));
    bag.edit(Edit::Move {
        to: path.clone(),
        path,
        position: Some(position),
    })
    .unwrap();
}

#[track_caller]
fn has(tree: &Tree, labels: &[impl AsRef<str>]) {
    let labels = Vec::from_iter(labels.iter().map(AsRef::as_ref));
    let pattern = "l.*".parse().unwrap();
    assert_eq!(
        Vec::from_iter(tree.query(&pattern).map(|item| item.label().as_str())),
        labels
    );
    let walk = || tree.root().walk().in_list_order();
    let mut paged = walk();
    paged.next();
    for (index, label) in labels.iter().enumerate() {
        let item = tree.node(&path(&format!("l.#{index}"))).unwrap();
        assert_eq!(
            (item.label().as_str(), marks::index_of(item)),
            (*label, index as u64)
        );
        paged = walk().resume(&paged.pause());
        assert_eq!(paged.next().unwrap().node, item);
    }
    assert!(walk().resume(&paged.pause()).next().is_none());
}

#[test]
fn a_list_and_its_snapshots_follow_insertions_moves_and_removals() {
    for (seed, numbered) in (0..).zip([1, 3, 3, 40, 64, 2_040]) {
        let mut random = Random::new(seed);
        let (mut bag, mut labels) = list(numbered);
        let mut past = Vec::new();
        for time in 0..300 {
            let [from, to] = [(); 2].map(|()| random.below(labels.len()));
            match random.below(6) {
                0 => {
                    insert(&mut bag, &uuid(time), None);
                    labels.push(uuid(time));
                }
                1 => {
                    insert(
                        &mut bag,
                        &uuid(time),
                        Some(Position::BeforeLabel(label(&labels[to]))),
                    );
                    labels.insert(to, uuid(time));
                }
                2 if labels.len() > 1 => {
                    bag.remove(&format!("l.#{from}")).unwrap();
                    labels.remove(from);
                }
                3 => {
                    shift(&mut bag, &labels[from], Position::Last);
                    labels[from..].rotate_left(1);
                }
                _ => {
                    let moved = labels.remove(from);
                    shift(&mut bag, &moved, Position::At(to as i64));
                    labels.insert(to, moved);
                }
            }
            past.extend((time % 30 == 0).then(|| (bag.snapshot(), labels.clone())));
        }
        past.iter().for_each(|(tree, labels)| has(tree, labels));
        let mut copy = Bag::new();
        copy.set("", bag.root().branch()).unwrap();
        has(&copy, &labels);
    }
}

#[test]
fn insertions_at_one_place_keep_their_ranks_short() {
    for position in [Position::First, Position::At(1), Position::At(-1)] {
        let (mut bag, _) = list(2);
        (0..2_000).for_each(|time| insert(&mut bag, &uuid(time), Some(position.clone())));
        let ranks = bag
            .root()
            .walk()
            .filter_map(|item| item.node.attribute("_pos")?.as_text());
        let longest = ranks.max_by_key(|rank| rank.len()).unwrap();
        assert!(longest.len() < 120, "{position}: {longest}");
    }
}

#[test]
fn a_rank_counts_only_if_it_is_valid_and_names_its_label() {
    let (mut bag, _) = list(3);
    bag.set("l.2?_pos", "2 1").unwrap();
    has(&bag, &["2", "0", "1"]);
    for wrong in ["1 1", "21 1", "2", "2 ", "2 x", "2 100000000"] {
        bag.set_attribute("l.2", "_pos", wrong).unwrap();
        has(&bag, &["0", "1", "2"]);
    }
}

#[test]
fn a_word_among_the_labels_suspends_the_order() {
    let (mut bag, labels) = list(100);
    bag.set("l.word", 1).unwrap();
    assert_eq!(bag.node(&path("l.#0")).unwrap().label().as_str(), "99");
    bag.remove("l.word").unwrap();
    has(&bag, &labels);
}

#[test]
fn a_sort_orders_the_list_and_equal_items_keep_their_order() {
    let (mut bag, _) = list(4);
    bag.set("l.1", 5).unwrap();
    bag.edit(Edit::Sort {
        path: path("l"),
        by: SortField::Value.into(),
    })
    .unwrap();
    has(&bag, &["0", "2", "3", "1"]);
}
