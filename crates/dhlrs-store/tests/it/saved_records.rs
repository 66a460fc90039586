//! A replica writes a branch that replaces a bag as their difference.

use dhlrs_bag::{Branch, Content, Edit, GuardedEdit, Label, Row, SubscriberId, Value};
use dhlrs_feed::{Capability, Operations};
use dhlrs_store::{Forward, content_from_json};
use dhlrs_wire::{Extra, RefusalKind, Request};
use proptest::prelude::*;

use crate::bench::{Bench, config, intent, local, path, resolvers, set};
use crate::feeds::feeds;
use crate::forwards::{answer_session, sent};
use crate::mesh::Mesh;
use crate::watches::{begin, lines};

fn json(text: &str) -> Content {
    content_from_json(text.as_bytes()).unwrap()
}

fn rows(node: &Bench) -> Vec<Row> {
    node.store.published().root().rows().collect()
}

#[track_caller]
fn assert_all_show(mesh: &mut Mesh, tree: &str) {
    mesh.meet(&[0, 1]);
    mesh.assert_equal();
    assert_eq!(
        Content::from(Branch::from_rows(rows(&mesh.nodes[0])).unwrap()),
        json(tree)
    );
}

/// Two replicas that are apart, and both have the record `van` with the counter `trips`.
fn with_van(mut mesh: Mesh) -> Mesh {
    mesh.meet(&[0, 1]);
    mesh.nodes[0].set("van", json(r#"{"driver":"a","fuel":9}"#));
    mesh.nodes[0].add("van.trips", 40).unwrap();
    mesh.meet(&[0, 1]);
    mesh
}

fn numbered(count: i64, value: impl Fn(i64) -> i64) -> Branch {
    let rows =
        (0..count).map(|at| Row::value(0, Label::new(&format!("f{at}")).unwrap(), value(at)));
    Branch::from_rows(rows).unwrap()
}

fn warnings_with(node: &mut Bench, words: &str) -> usize {
    node.warnings()
        .iter()
        .filter(|text| text.contains(words))
        .count()
}

#[test]
fn concurrent_adds_and_changes_of_other_fields_stay() {
    for (saved, merged) in [(40, 43), (0, 3)] {
        for mut mesh in [Mesh::of(2), Mesh::with_root(2, None)].map(with_van) {
            mesh.nodes[0].add("van.trips", 3).unwrap();
            mesh.nodes[0].remove("van.fuel");
            mesh.nodes[1].set(
                "van",
                json(&format!(r#"{{"driver":"b","fuel":9,"trips":{saved}}}"#)),
            );
            assert_all_show(
                &mut mesh,
                &format!(r#"{{"van":{{"driver":"b","trips":{merged}}}}}"#),
            );
        }
    }
}

#[test]
fn policies_hold_for_the_fields() {
    let mut mesh = Mesh::of(2);
    let node = &mut mesh.nodes[0];
    node.bind("*.speed.top", "max");
    node.bind("*.driver", "first");
    let first = node.set("van", json(r#"{"driver":"a","speed":{"top":90}}"#));
    assert_eq!(
        node.set("van", json(r#"{"driver":"a","speed":{"top":70}}"#)),
        first
    );
    node.set("van", json(r#"{"driver":"a","speed":{"top":95}}"#));
    let taken = node.write(vec![set(
        "van",
        json(r#"{"driver":"c","speed":{"top":99}}"#),
    )]);
    assert_eq!(taken.unwrap_err().kind(), dhlrs_wire::RefusalKind::Exists);
    assert_eq!(node.warnings(), [""; 0]);
    assert_all_show(&mut mesh, r#"{"van":{"driver":"a","speed":{"top":95}}}"#);
}

#[test]
fn one_of_200_fields_is_one_event_and_a_replace_also_after_a_restart() {
    let mut mesh = Mesh::of(1);
    let before = mesh.nodes[0].set("form", numbered(200, |_| 0));
    let events = feeds(&mut mesh.nodes[0]).events;
    mesh.nodes[0].set("form", numbered(200, |at| (at == 77).into()));
    assert_eq!(feeds(&mut mesh.nodes[0]).events, events + 1);
    for _ in 0..2 {
        let from = (before + 1).to_string().parse().ok();
        let watch = begin(&mut mesh.nodes[0], "form", from);
        assert_eq!(lines(mesh.nodes[0].deliveries(watch)), ["2 replace form"]);
        mesh.restart(0);
    }
}

#[test]
fn a_saved_record_outlives_a_concurrent_remove_only_if_confirmed() {
    for (extras, fuel, trips) in [
        (vec![], None, None),
        (vec![Extra::Confirm], Some("9"), Some("40")),
    ] {
        let mut mesh = with_van(Mesh::of(2));
        mesh.nodes[0].remove("van");
        let save = set("van", json(r#"{"driver":"b","fuel":9,"trips":40}"#));
        mesh.nodes[1].write_with(local(), intent([0; 16], 0, vec![save]), extras);
        mesh.meet(&[0, 1]);
        mesh.assert_equal();
        assert_eq!(
            mesh.nodes[0].shown("van.driver").as_deref(),
            fuel.map(|_| "b")
        );
        assert_eq!(mesh.nodes[0].shown("van.fuel").as_deref(), fuel);
        assert_eq!(mesh.nodes[0].shown("van.trips").as_deref(), trips);
    }
}

#[test]
fn a_saved_record_drops_the_value_that_it_hides() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].set("van", "sold");
    mesh.nodes[1].set("van.fuel", 9);
    mesh.meet(&[0, 1]);
    mesh.nodes[0].set("van", json(r#"{"fuel":8}"#));
    mesh.nodes[0].remove("van.fuel");
    assert_all_show(&mut mesh, r#"{"van":{}}"#);
}

#[test]
fn a_difference_beyond_the_grant_is_refused_over_a_counter() {
    let mut mesh = with_van(Mesh::with_root(2, None));
    let operations = Operations::CREATE
        .and(Operations::WRITE)
        .and(Operations::CLEAR);
    mesh.grant(
        2,
        Capability {
            operations,
            ..Capability::default()
        },
    );
    mesh.meet(&[0, 1]);
    mesh.nodes[0].add("van.trips", 3).unwrap();
    let save = set("van", json(r#"{"trips":40}"#));
    let refusal = mesh.nodes[1].write(vec![save]).unwrap_err();
    assert_eq!(refusal.kind(), RefusalKind::TooLarge);
    assert_all_show(&mut mesh, r#"{"van":{"driver":"a","fuel":9,"trips":43}}"#);
}

#[test]
fn differences_beyond_a_transaction_clear_only_bags_without_counters() {
    for (bags, fields) in [(&["a"][..], 25_000), (&["a", "b"], 15_000)] {
        let mut node = Mesh::of(1).nodes.remove(0);
        for bag in bags {
            for count in (5_000..=fields).step_by(5_000) {
                node.set(bag, numbered(count, |at| at));
            }
        }
        node.add("a.f0", 1).unwrap();
        let saves = Vec::from_iter(bags.iter().map(|bag| set(bag, numbered(1, |_| 1))));
        let refusal = node.write(saves.clone()).unwrap_err();
        assert_eq!(refusal.kind(), RefusalKind::TooLarge);
        node.remove("a.f0");
        node.write(saves).unwrap();
        assert_eq!(rows(&node).len(), 2 * bags.len());
    }
}

#[test]
fn a_write_in_parts_is_refused_over_a_counter() {
    let mut mesh = with_van(Mesh::of(2));
    let (path, branch) = (path("van"), Branch::new());
    let first_part = vec![
        set("van", Branch::new()),
        Edit::Merge { path, branch }.into(),
    ];
    let refusal = mesh.nodes[1].write(first_part).unwrap_err();
    assert_eq!(refusal.kind(), RefusalKind::TooLarge);
    mesh.nodes[0].add("van.trips", 3).unwrap();
    assert_all_show(&mut mesh, r#"{"van":{"driver":"a","fuel":9,"trips":43}}"#);
}

#[test]
fn a_rule_or_a_topic_cannot_clear_a_bag_with_merged_values() {
    for (cause, extras) in [
        (vec![SubscriberId([1; 16])], Vec::new()),
        (Vec::new(), vec![Extra::FromTopic]),
    ] {
        let mut node = Mesh::of(1).nodes.remove(0);
        node.bind("list.*.top", "max");
        node.set(
            "list",
            json(r#"[{"van":"a","top":90},{"van":"b","top":50}]"#),
        );
        let shifted = set("list", json(r#"[{"van":"b","top":50}]"#));
        let mut save = intent([0; 16], 0, vec![shifted]);
        save.cause = cause;
        let id = node.write_with(local(), save, extras);
        let refusal = node.answer(id).unwrap().unwrap_err();
        assert_eq!(refusal.kind(), RefusalKind::TooLarge);
        assert_eq!(node.shown("list.0.top").as_deref(), Some("90"));
    }
}

/// An owned store that forwards all of its tree.
fn forwarder(name: &str) -> Bench {
    let mut config = config(false);
    config.name = name.parse().unwrap();
    config.forwards.push(Forward {
        pattern: "**".parse().unwrap(),
        to: "far/main/next".parse().unwrap(),
    });
    let mut store = Bench::of(config, resolvers());
    store.set("van.driver", "a");
    answer_session(&mut store, [5; 16]);
    sent(&mut store);
    store
}

fn pass_on(from: &mut Bench, to: &mut Bench) {
    for (_, message) in sent(from) {
        to.ask(local(), Request::Write(Box::new(message))).unwrap();
    }
}

#[test]
fn a_record_that_is_saved_two_forwards_away_arrives_as_its_difference() {
    let van = r#"{"driver":"b","trips":40}"#;
    for save in [
        set("van", json(van)),
        set("", json(&format!(r#"{{"van":{van}}}"#))),
    ] {
        let (mut source, mut hub, mut mesh) =
            (forwarder("a"), forwarder("b"), with_van(Mesh::of(2)));
        mesh.nodes[0].add("van.trips", 3).unwrap();
        source.write(vec![save]).unwrap();
        pass_on(&mut source, &mut hub);
        pass_on(&mut hub, &mut mesh.nodes[1]);
        assert_all_show(&mut mesh, r#"{"van":{"driver":"b","trips":43}}"#);
    }
}

#[test]
fn a_forwarded_remove_and_set_resets_a_policy() {
    let (mut source, mut target) = (forwarder("a"), Mesh::of(1).nodes.remove(0));
    target.bind("van.driver", "first");
    target.set("van.driver", "a");
    let (remove, save) = (
        Edit::Remove { path: path("van") },
        set("van", json(r#"{"driver":"b"}"#)),
    );
    let is_first = |target: &Bench| target.shown("van.driver").as_deref() == Some("a");
    source.write(vec![save.clone()]).unwrap();
    pass_on(&mut source, &mut target);
    assert!(is_first(&target));
    source.write(vec![remove.into(), save]).unwrap();
    pass_on(&mut source, &mut target);
    assert_eq!(target.shown("van.driver").as_deref(), Some("b"));
}

#[test]
fn a_policy_that_keeps_another_value_than_a_forwarded_one_is_warned_of() {
    let (mut source, mut target) = (forwarder("a"), Mesh::of(1).nodes.remove(0));
    target.bind("top", "max");
    target.set("top", 90);
    target.set("top", 10);
    for (forwarded, warnings) in [(90, 0), (95, 0), (50, 1)] {
        source.set("top", forwarded);
        pass_on(&mut source, &mut target);
        assert_eq!(
            warnings_with(&mut target, "keeps the value of top"),
            warnings
        );
    }
}

#[test]
fn a_policy_gives_no_item_of_a_list_the_value_of_another() {
    let [a, b, c] = [
        r#"{"van":"a","top":90}"#,
        r#"{"van":"b","top":50}"#,
        r#"{"van":"c","top":20}"#,
    ];
    let slower = r#"{"van":"a","top":10}"#;
    for (saved, is_accepted) in [
        (&[b][..], false),
        (&[b, a], false),
        (&[c, a, b], false),
        (&[slower, b, c], true),
    ] {
        let mut node = Mesh::of(1).nodes.remove(0);
        node.bind("list.*.top", "max");
        node.set("list", json(&format!("[{a},{b}]")));
        let save = set("list", json(&format!("[{}]", saved.join(","))));
        assert_eq!(node.write(vec![save]).is_ok(), is_accepted);
        assert_eq!(node.shown("list.0.van").as_deref(), Some("a"));
        assert_eq!(node.shown("list.0.top").as_deref(), Some("90"));
    }
}

fn branch() -> impl Strategy<Value = Branch> {
    let value = prop::option::of(prop::sample::select(vec![Value::Null, 1.into(), 2.into()]));
    let row = (0..3_u16, "[a-d]", value, prop::option::of(0..2_i64));
    prop::collection::vec(row, 0..24).prop_map(|rows| {
        let mut builder = dhlrs_bag::BranchBuilder::new();
        for (depth, label, value, unit) in rows {
            let attributes = unit.map(|unit| ("unit".parse().unwrap(), unit.into()));
            _ = builder.push(Row {
                value,
                attributes: attributes.into_iter().collect(),
                ..Row::bag(depth, Label::new(&label).unwrap())
            });
        }
        builder.finish()
    })
}

fn edit() -> impl Strategy<Value = GuardedEdit> {
    let at = || r"[ab](\.[a-c]){0,2}";
    prop_oneof![
        4 => (r"[ab](\.[ab])?", branch()).prop_map(|(at, branch)| set(&at, branch)),
        1 => branch().prop_map(|branch| Edit::Replace { path: path(""), branch }.into()),
        1 => at().prop_map(|at| set(&at, 1)),
        1 => at().prop_map(|at| Edit::Remove { path: path(&at) }.into()),
        1 => (at(), "[a-d]").prop_map(|(at, label)| {
            Edit::Rename { path: path(&at), label: Label::new(&label).unwrap() }.into()
        }),
    ]
}

proptest! {
    #[test]
    fn replicas_show_the_values_order_and_attributes_of_an_owned_store(
        writes in prop::collection::vec((prop::collection::vec(edit(), 1..4), any::<bool>()), 1..10),
    ) {
        let (mut owned, mut mesh) = (Bench::in_memory(), Mesh::of(2));
        for (edits, confirms) in writes {
            _ = owned.write(edits.clone());
            let extras = Vec::from_iter(confirms.then_some(Extra::Confirm));
            mesh.nodes[0].write_with(local(), intent([0; 16], 0, edits), extras);
            prop_assert_eq!(rows(&mesh.nodes[0]), rows(&owned));
        }
        mesh.restart(0);
        mesh.meet(&[0, 1]);
        mesh.assert_equal();
        prop_assert_eq!(rows(&mesh.nodes[1]), rows(&owned));
    }
}
