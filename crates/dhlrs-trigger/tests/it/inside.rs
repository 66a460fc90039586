//! A branch that is written, removed or moved as one, for those who listen to places in it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use dhlrs_bag::{Bag, Branch, Change, ChangeKind, Changes, Edit, Meta, Row, Shown, Value};
use dhlrs_path::{Path, Pattern};
use dhlrs_trigger::{
    Event, Flow, Inside, Kinds, Lost, NotKept, Reactions, Selector, Subscription, Triggers,
};
use proptest::prelude::*;

fn pattern(text: &str) -> Pattern {
    text.parse().unwrap()
}

fn record(temp: i64) -> Branch {
    let label = |text: &str| text.parse().unwrap();
    Branch::from_rows([
        Row::value(0, label("temp"), temp),
        Row::value(0, label("unit"), "C"),
    ])
    .unwrap()
}

/// A bag whose edits are told with the trees around them.
#[derive(Default)]
struct Told {
    bag: Bag,
    revision: u64,
}

impl Told {
    fn edit(&mut self, edit: Edit) -> (Changes, Inside) {
        self.edits(vec![edit])
    }

    fn edits(&mut self, edits: Vec<Edit>) -> (Changes, Inside) {
        self.revision += 1;
        let before = self.bag.snapshot();
        let mut list = Vec::new();
        for edit in edits {
            if let Ok(ops) = self.bag.order(&edit.into()) {
                list.extend(self.bag.apply(&ops, self.revision));
            }
        }
        let meta = Meta {
            revision: self.revision,
            ..Meta::default()
        };
        let inside = Inside::new(&list, 0, Some(before), || self.bag.snapshot());
        let changes = Changes {
            meta,
            list,
            transaction: false,
        };
        (changes, inside)
    }
}

fn tell<'c>(
    selector: &mut Selector,
    changes: &'c Changes,
    inside: &Inside,
) -> Vec<Cow<'c, Change>> {
    let mut told = dhlrs_trigger::Told::default();
    for at in 0..changes.list.len() {
        selector.tell(changes, at, Some(inside), &mut told).unwrap();
    }
    told.changes
}

/// `kind path old new`, as an alarm would see it.
fn line(kind: ChangeKind, path: &Path<'_>, old: &Shown, new: &Shown) -> String {
    let text = |shown: &Shown| match shown {
        Shown::Absent => "-".to_owned(),
        Shown::Scalar(value) => format!("{value:?}"),
        Shown::Branch { nodes } => format!("{nodes} nodes"),
    };
    format!("{kind} {path} {} {}", text(old), text(new))
}

#[test]
fn an_alarm_hears_of_each_place_that_comes_goes_or_moves_with_a_record() {
    let mut told = Told::default();
    let mut triggers = Triggers::new(1);
    let heard = Arc::new(Mutex::new(Vec::new()));
    let alarm = heard.clone();
    triggers
        .on(pattern("sensors.*.temp"), move |event, _| {
            assert_eq!(event.changes().len(), 1);
            assert!(!event.first().is_above());
            let line = line(event.first().kind, event.path(), event.old(), event.new());
            alarm.lock().unwrap().push(line);
            Flow::Continue
        })
        .unwrap();
    let path = |text: &str| text.parse::<Path<'static>>().unwrap();
    for (edit, expected) in [
        (
            Edit::set(path("sensors.w1"), record(5)),
            &["insert sensors.w1.temp - Int(5)"][..],
        ),
        (
            Edit::set(path("sensors.w1"), record(6)),
            &["value sensors.w1.temp Int(5) Int(6)"],
        ),
        (Edit::set(path("sensors.w1"), record(6)), &[]),
        (
            Edit::set(path("sensors.w1.temp"), 7),
            &["value sensors.w1.temp Int(6) Int(7)"],
        ),
        (
            Edit::Rename {
                path: path("sensors.w1"),
                label: "w2".parse().unwrap(),
            },
            &["move sensors.w2.temp Int(7) Int(7)"],
        ),
        (
            Edit::set(path("sensors.w2"), 3),
            &["remove sensors.w2.temp Int(7) -"],
        ),
        (
            Edit::set(path("sensors.w2"), record(8)),
            &["insert sensors.w2.temp - Int(8)"],
        ),
        (Edit::set(path("sensors.w3.unit"), "F"), &[]),
        (
            Edit::Remove {
                path: path("sensors"),
            },
            &["remove sensors.w2.temp Int(8) -"],
        ),
    ] {
        let (changes, inside) = told.edit(edit);
        let dispatched = triggers.dispatch_inside(&changes, None, &inside);
        assert_eq!(dispatched.failures, []);
        let heard = std::mem::take(&mut *heard.lock().unwrap());
        assert_eq!(heard, expected, "{changes:?}");
    }
}

#[test]
fn kinds_and_attributes_are_those_of_the_place() {
    let mut told = Told::default();
    let kinds = Kinds::of(ChangeKind::Insert);
    let mut inserts = Selector::new(pattern("**.temp"), kinds);
    let mut units = Selector::new(pattern("**?unit"), Kinds::ALL);
    let temp = Row {
        attributes: [("unit".parse().unwrap(), Value::from("C"))]
            .into_iter()
            .collect(),
        ..Row::value(1, "temp".parse().unwrap(), 5)
    };
    let branch = Branch::from_rows([Row::bag(0, "w1".parse().unwrap()), temp]).unwrap();
    // The bag is there and gets other content, so its own change is no insert.
    told.edit(Edit::set("sensors.w0".parse().unwrap(), 0));
    let (changes, inside) = told.edit(Edit::set("sensors".parse().unwrap(), branch));
    for selector in [&mut inserts, &mut units] {
        let found = tell(selector, &changes, &inside);
        let paths: Vec<_> = found.iter().map(|change| change.path.as_str()).collect();
        // A replaced bag concerns every attribute of it.
        let own = (paths[0] == "sensors").then_some("sensors");
        let expected: Vec<_> = own.into_iter().chain(["sensors.w1.temp"]).collect();
        let gone: Vec<_> = paths
            .iter()
            .filter(|path| **path != "sensors.w0")
            .copied()
            .collect();
        assert_eq!(gone, expected, "{found:?}");
    }
}

#[test]
fn each_of_several_records_in_one_batch_is_reported_once() {
    let mut told = Told::default();
    let mut selector = Selector::new(pattern("sensors.*.temp"), Kinds::ALL);
    let path = |text: &str| text.parse::<Path<'static>>().unwrap();
    let moved = |from: &str, to: &str| Edit::Move {
        path: path(from),
        to: path(to),
        position: None,
    };
    for (edits, expected) in [
        (
            vec![
                Edit::set(path("sensors.w1"), record(5)),
                Edit::set(path("sensors.w2"), record(5)),
            ],
            &[
                "insert sensors.w1.temp - Int(5)",
                "insert sensors.w2.temp - Int(5)",
            ][..],
        ),
        (
            vec![
                Edit::set(path("sensors.w1"), record(6)),
                Edit::set(path("sensors.w2"), record(7)),
            ],
            &[
                "value sensors.w1.temp Int(5) Int(6)",
                "value sensors.w2.temp Int(5) Int(7)",
            ],
        ),
        (
            vec![
                Edit::set(path("sensors.w3"), record(5)),
                Edit::set(path("sensors.w3.temp"), 6),
            ],
            &["insert sensors.w3.temp - Int(6)"],
        ),
        (
            vec![
                Edit::set(path("sensors.w3"), record(8)),
                Edit::Remove {
                    path: path("sensors.w3"),
                },
            ],
            &["remove sensors.w3.temp Int(6) -"],
        ),
        (
            vec![
                moved("sensors.w2", "old"),
                Edit::Remove { path: path("old") },
            ],
            &["remove sensors.w2.temp Int(7) -"],
        ),
    ] {
        let (changes, inside) = told.edits(edits);
        let found = tell(&mut selector, &changes, &inside);
        let found = found
            .iter()
            .map(|own| line(own.kind, &own.path, &own.old, &own.new));
        assert_eq!(found.collect::<Vec<_>>(), expected, "{changes:?}");
    }
}

#[test]
fn an_oversized_change_is_reported_as_one_branch_to_subscribers_of_its_kind() {
    let mut told = Told::default();
    let large = "x".repeat(200 * 1024);
    let mut photos = |names: std::ops::Range<u8>| {
        let rows = names.map(|n| Row::value(0, n.to_string().parse().unwrap(), large.as_str()));
        let photos = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
        told.edit(Edit::set("photos".parse().unwrap(), photos))
    };
    photos(0..40);
    let (changes, inside) = photos(40..80);
    assert_eq!(changes.list.len(), 1);
    let kind = changes.list[0].kind;
    for (kinds, expected) in [
        (Kinds::ALL, Ok(&["photos"][..])),
        (
            Kinds::of(kind).and(ChangeKind::Insert.into()),
            Ok(&["photos"]),
        ),
        (ChangeKind::Value.into(), Ok(&[])),
        (ChangeKind::Insert.into(), Err(NotKept)),
    ] {
        let mut selector = Selector::new(pattern("photos.*"), kinds);
        let mut found = dhlrs_trigger::Told::default();
        let result = selector.tell(&changes, 0, Some(&inside), &mut found);
        let found = found.changes.iter().map(|change| change.path.as_str());
        let found = found.collect::<Vec<_>>();
        assert_eq!(result.map(|()| &*found), expected, "{kinds}");
    }
    // A trigger has no other way to learn that it missed something.
    let heard = Arc::new(Mutex::new(Vec::new()));
    let alarm = heard.clone();
    let mut triggers = Triggers::new(1);
    let inserts = Subscription::to(pattern("photos.*")).kinds(ChangeKind::Insert);
    triggers
        .on(inserts, move |event, _| {
            alarm.lock().unwrap().push(event.path().to_string());
            Flow::Continue
        })
        .unwrap();
    triggers.dispatch_inside(&changes, None, &inside);
    assert_eq!(*heard.lock().unwrap(), ["photos"]);
}

#[test]
fn a_branch_is_reported_node_by_node_up_to_some_twelve_thousand_short_values() {
    for (records, expected) in [(12_000, 12_000), (14_000, 1)] {
        let mut told = Told::default();
        let rows = (0..records).flat_map(|n| {
            let sensor = Row::bag(0, format!("w{n}").parse().unwrap());
            [sensor, Row::value(1, "temp".parse().unwrap(), n)]
        });
        let sensors = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
        told.edit(Edit::set("sensors".parse().unwrap(), sensors));
        let path = "sensors".parse().unwrap();
        let (changes, inside) = told.edit(Edit::Remove { path });
        let mut selector = Selector::new(pattern("sensors.*.temp"), Kinds::ALL);
        let found = tell(&mut selector, &changes, &inside);
        assert_eq!(found.len(), expected);
    }
}

#[test]
fn without_the_trees_a_branch_cannot_be_expanded() {
    let mut told = Told::default();
    let (changes, inside) = told.edit(Edit::set("a.b".parse().unwrap(), record(1)));
    let mut selector = Selector::new(pattern("a.*.temp"), Kinds::ALL);
    let last = changes.list.len() - 1;
    let mut found = dhlrs_trigger::Told::default();
    assert_eq!(
        selector.tell(&changes, last, None, &mut found),
        Err(NotKept)
    );
    assert_eq!(found.changes.len(), 0);
    assert_eq!(
        selector.tell(&changes, last, Some(&inside), &mut found),
        Ok(())
    );
    assert_eq!(found.changes.len(), 1);
}

fn edit() -> impl Strategy<Value = Edit> {
    let label = prop::sample::select(vec!["a", "b", "c"]);
    let path =
        prop::collection::vec(label, 1..4).prop_map(|steps| steps.join(".").parse().unwrap());
    let leaf = || {
        (
            0_u16..3,
            prop::sample::select(vec!["a", "b", "c"]),
            0_i64..3,
        )
    };
    let branch = prop::collection::vec(leaf(), 0..6).prop_map(|rows| {
        let mut below = 0;
        let rows = rows.into_iter().map(|(depth, label, value)| {
            let depth = depth.min(below);
            let is_bag = value == 0;
            below = depth + u16::from(is_bag);
            match is_bag {
                true => Row::bag(depth, label.parse().unwrap()),
                false => Row::value(depth, label.parse().unwrap(), value),
            }
        });
        Branch::from_rows(rows.collect::<Vec<_>>())
    });
    // Two of one label make no branch.
    let branch = branch.prop_map(|branch| branch.unwrap_or_default());
    let to = path.clone();
    prop_oneof![
        2 => (path.clone(), 0_i64..3).prop_map(|(path, value): (Path<'static>, _)| Edit::set(path, value)),
        4 => (path.clone(), branch.clone()).prop_map(|(path, branch)| Edit::set(path, branch)),
        2 => (path.clone(), branch).prop_map(|(path, branch)| Edit::Merge { path, branch }),
        1 => path.clone().prop_map(|path| Edit::Remove { path }),
        2 => (path, to).prop_map(|(path, to)| Edit::Move { path, to, position: None }),
    ]
}

proptest! {
    #[test]
    fn a_copied_branch_tells_the_same_as_two_snapshots(
        edits in prop::collection::vec(edit(), 1..16),
        listens in prop::sample::select(vec!["**", "*.*", "a.**", "*.b.*", "**.c", "a.*.c"]),
    ) {
        let selector = Selector::new(pattern(listens), Kinds::ALL);
        let mut told = Told::default();
        for edit in edits {
            let (mut bag, mut lost) = (told.bag.clone(), Lost::default());
            let ops = bag.order(&edit.clone().into()).unwrap_or_default();
            let (changes, inside) = told.edit(edit);
            prop_assert_eq!(&lost.apply_last(&mut bag, &ops, told.revision), &changes.list);
            let copied = lost.inside(&changes, &bag);
            let saved = copied.pack(&mut { u64::MAX }).map(|bytes| Inside::unpack(&bytes).unwrap());
            for other in saved.iter().chain([&copied]) {
                prop_assert_eq!(tell(&mut selector.clone(), &changes, other), tell(&mut selector.clone(), &changes, &inside));
            }
        }
    }

    // Folding a pattern's changes yields exactly the matching paths and their content.
    #[test]
    fn notifications_add_up_to_the_matching_nodes(
        batches in prop::collection::vec(prop::collection::vec(edit(), 1..4), 1..8),
        listens in prop::sample::select(vec!["**", "*.*", "a.**", "*.b.*", "**.c", "a.*.c"]),
    ) {
        let listens = pattern(listens);
        let mut selector = Selector::new(listens.clone(), Kinds::ALL);
        let mut told = Told::default();
        let mut known = BTreeMap::<String, Option<Value>>::new();
        for edits in batches {
            let (changes, inside) = told.edits(edits);
            let found = tell(&mut selector, &changes, &inside);
            for change in &found {
                if let Some(old_path) = &change.old_path {
                    known.remove(old_path.as_str());
                }
                let value = match &change.new {
                    Shown::Absent => {
                        known.remove(change.path.as_str());
                        continue;
                    }
                    Shown::Scalar(value) => Some(value.clone()),
                    Shown::Branch { .. } => None,
                };
                if listens.matches_path(&change.path) {
                    known.insert(change.path.to_string(), value);
                }
            }
            let there = told.bag.query(&listens);
            let there = there.map(|node| (node.path().to_string(), node.value().cloned()));
            prop_assert_eq!(&known, &there.collect::<BTreeMap<_, _>>(), "{:?} {:?}", changes, found);
        }
    }
}

#[test]
fn a_write_below_a_vacated_path_is_reported_once() {
    let mut told = Told::default();
    told.edit(Edit::set("current".parse().unwrap(), 5));
    let (changes, inside) = told.edits(vec![
        Edit::set("archive".parse().unwrap(), record(1)),
        Edit::Move {
            path: "current".parse().unwrap(),
            to: "archive.now".parse().unwrap(),
            position: None,
        },
        Edit::set("current.temp".parse().unwrap(), 6),
    ]);
    let mut selector = Selector::new(pattern("*.temp"), Kinds::ALL);
    let found = tell(&mut selector, &changes, &inside);
    let found: Vec<_> = found.iter().map(|change| change.path.as_str()).collect();
    assert_eq!(found, ["archive.temp", "current.temp"]);
}

/// A resolver's result is a single change, which is also delivered to subscribers inside it.
#[test]
fn a_resolved_branch_is_reported_as_one_change_to_subscribers_inside_it() {
    let mut bag = Bag::new();
    bag.edit(Edit::set("profiles.p1".parse().unwrap(), Value::Null))
        .unwrap();
    let list = bag
        .set_overlay(&"profiles.p1".parse().unwrap(), Some(record(7).into()))
        .unwrap();
    let inside = Inside::new(&list, 0, None, || bag.snapshot());
    let changes = Changes {
        meta: Meta::default(),
        list,
        transaction: false,
    };
    let mut selector = Selector::new(pattern("profiles.*.temp"), Kinds::ALL);
    let found = tell(&mut selector, &changes, &inside);
    let found: Vec<_> = found
        .iter()
        .map(|change| (change.kind, change.path.as_str()))
        .collect();
    assert_eq!(found, [(ChangeKind::Resolve, "profiles.p1")]);
}

#[test]
fn a_tree_is_wanted_for_a_branch_that_may_hold_subscribed_nodes() {
    let mut triggers = Triggers::new(1);
    let status = Subscription::to(pattern("orders.*.temp?unit"));
    let status = status.kinds(ChangeKind::Value).with_tree();
    triggers
        .on(status, |_: &Event<'_>, _: &mut Reactions| Flow::Continue)
        .unwrap();
    let mut told = Told::default();
    let (changes, _) = told.edit(Edit::set("orders.o1".parse().unwrap(), record(1)));
    assert!(triggers.wants_tree(&changes));
    let (changes, _) = told.edit(Edit::set("others.o1".parse().unwrap(), record(1)));
    assert!(!triggers.wants_tree(&changes));
}

#[test]
fn a_record_of_any_size_is_told_by_its_fields() {
    let fields = |count: i64, value: i64| {
        let rows = (0..count).map(|n| Row::value(0, format!("f{n}").parse().unwrap(), value));
        Edit::set(
            "sites.s1".parse().unwrap(),
            Branch::from_rows(rows).unwrap(),
        )
    };
    let mut bag = Bag::new();
    bag.edit(fields(1, 0)).unwrap();
    let mut before = 1;
    // Records of up to 64 fields are copied, and larger ones keep snapshots.
    for (revision, count) in (2..).zip([64, 65, 65, 64, 3, 200, 0]) {
        let ops = bag.order(&fields(count, revision).into()).unwrap();
        let mut lost = Lost::default();
        let changes = Changes {
            meta: Meta::default(),
            list: lost.apply_last(&mut bag, &ops, revision as u64),
            transaction: false,
        };
        let inside = lost.inside(&changes, &bag);
        let found = tell(
            &mut Selector::new(pattern("sites.*.*"), Kinds::ALL),
            &changes,
            &inside,
        );
        let of = |kind| found.iter().filter(|change| change.kind == kind).count() as i64;
        let expected = [
            before.min(count),
            (count - before).max(0),
            (before - count).max(0),
        ];
        assert_eq!(
            [ChangeKind::Value, ChangeKind::Insert, ChangeKind::Remove].map(of),
            expected
        );
        before = count;
    }
}
