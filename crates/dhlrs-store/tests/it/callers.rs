//! A caller's write to a replica has an effect, or it is refused.

use dhlrs_bag::document::{Action, Placement};
use dhlrs_bag::{Edit, GuardedEdit, Precondition, Value};
use dhlrs_wire::{ControlRequest, Extra, RefusalKind, Request};

use crate::bench::{Bench, intent, local, path, set};
use crate::kept_conflicts::{compact, conflicts};
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

const DAY_MS: u64 = 86_400_000;

pub(crate) fn pass_ms(mesh: &mut Mesh, ms: u64) {
    mesh.nodes.iter_mut().for_each(|node| node.pass_ms(ms));
}

fn events(node: &mut Bench) -> u64 {
    node.store.replica_totals().unwrap().events
}

#[track_caller]
pub(crate) fn assert_shown(mesh: &mut Mesh, at: &str, expected: &str) {
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].shown(at).as_deref(), Some(expected));
}

#[test]
fn a_later_set_of_an_equal_value_beats_an_earlier_concurrent_write() {
    for first_writer in 0..2 {
        let mut mesh = Mesh::of(2);
        mesh.nodes[first_writer].set("valve", "shut");
        mesh.meet(&[0, 1]);
        mesh.nodes[0].set("valve", "open");
        pass_ms(&mut mesh, 1_000);
        mesh.nodes[1].set("valve", "shut");
        mesh.meet(&[0, 1]);
        assert_shown(&mut mesh, "valve", "shut");
    }
}

#[test]
fn a_sensor_that_repeats_its_value_adds_no_event_and_still_wins_after_a_restart() {
    for has_checkpoint in [false, true] {
        let mut mesh = Mesh::of(2);
        mesh.nodes[1].set("level", 7);
        mesh.meet(&[0, 1]);
        let before = events(&mut mesh.nodes[1]);
        mesh.nodes[0].set("level", 3);
        for _ in 0..2_000 {
            pass_ms(&mut mesh, 1_000);
            mesh.nodes[1].set("level", 7);
        }
        assert_eq!(events(&mut mesh.nodes[1]), before);
        if has_checkpoint {
            mesh.nodes[1].request_of(local(), Request::Checkpoint);
        }
        mesh.restart(1);
        mesh.meet(&[0, 1]);
        assert_shown(&mut mesh, "level", "7");
    }
}

#[test]
fn a_repetition_loses_to_a_later_write() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[1].set("level", 7);
    mesh.meet(&[0, 1]);
    mesh.nodes[1].set("level", 7);
    pass_ms(&mut mesh, 1_000);
    mesh.nodes[0].set("level", 3);
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "level", "3");
}

#[test]
fn a_policy_refuses_a_caller_and_ignores_a_topic() {
    let mut mesh = Mesh::of(1);
    let node = &mut mesh.nodes[0];
    node.bind("claim", "first");
    node.bind("peak", "max");
    node.set("claim", "eva");
    node.set("peak", 5);
    node.set("claim", "eva");
    let refusals = [
        (set("claim", "kim"), RefusalKind::Exists),
        (
            set(
                "peak",
                Value::List(dhlrs_bag::List::new(vec![1.into()]).unwrap()),
            ),
            RefusalKind::Invalid,
        ),
        (set("peak", "n/a"), RefusalKind::Invalid),
    ];
    for (edit, kind) in refusals {
        assert_eq!(node.write(vec![edit]).unwrap_err().kind(), kind);
    }
    let message = intent([0; 16], 0, vec![set("claim", "kim")]);
    let id = node.write_with(local(), message, vec![Extra::FromTopic]);
    node.answer(id).unwrap().unwrap();
    assert_eq!(node.shown("claim").as_deref(), Some("eva"));
    assert_eq!(node.shown("peak").as_deref(), Some("5"));
}

#[test]
fn a_bag_is_refused_where_a_policy_merges_values() {
    let mut mesh = Mesh::of(1);
    let node = &mut mesh.nodes[0];
    node.bind("claims.*", "first");
    for edit in [
        set("claims.a.by", "eva"),
        record("claims.a", &[("by", "eva")]),
    ] {
        assert_eq!(
            node.write(vec![edit]).unwrap_err().kind(),
            RefusalKind::Invalid
        );
    }
    assert!(node.store.published().node(&path("claims")).is_none());
}

fn record(at: &str, fields: &[(&str, &str)]) -> GuardedEdit {
    let fields = std::collections::BTreeMap::from_iter(fields.iter().copied());
    let document = dhlrs_bag::document::Document::from_type(&fields).unwrap();
    Edit::document(path(at), Action::Set(document, Placement::default())).into()
}

#[test]
fn two_conditional_creations_do_not_mix_their_records() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[0].set("seats.other", 0);
    mesh.settle();
    mesh.cut(0, 1);
    for (at, fields) in [
        [("by", "eva"), ("meal", "fish")],
        [("by", "kim"), ("pet", "cat")],
    ]
    .iter()
    .enumerate()
    {
        pass_ms(&mut mesh, 1_000);
        let mut edit = record("seats.a1", fields);
        edit.precondition = Some(Precondition::Missing);
        mesh.nodes[at].write(vec![edit]).unwrap();
    }
    mesh.link(0, 1);
    compact(&mut mesh);
    mesh.restart(1);
    assert_shown(&mut mesh, "seats.a1.by", "kim");
    assert_eq!(
        mesh.nodes[1].store.published().get("seats.a1.meal"),
        None::<&Value>
    );
    assert_ne!(conflicts(&mut mesh.nodes[0]), [""; 0]);
}

#[test]
fn only_an_absent_browser_is_evicted_and_it_loses_no_write() {
    let mut mesh = Mesh::around_root(3);
    mesh.decide(ControlRequest::Browser { author: key(2) })
        .unwrap();
    (1..3).for_each(|at| _ = mesh.nodes[at].set(&format!("seen{at}"), true));
    mesh.settle();
    (1..3).for_each(|at| mesh.cut(0, at));
    mesh.nodes[1].set("offline", "kept");
    compact(&mut mesh);
    mesh.restart(0);
    let delaying_after = |mesh: &mut Mesh, days: u64| {
        pass_ms(mesh, days * DAY_MS);
        let_the_root_mark(mesh);
        mesh.nodes[0].store.replica().delaying_compaction()
    };
    assert_eq!(delaying_after(&mut mesh, 29), [key(2), key(3)]);
    assert_eq!(delaying_after(&mut mesh, 2), [key(3)]);
    (1..3).for_each(|at| mesh.link(0, at));
    compact(&mut mesh);
    assert_shown(&mut mesh, "offline", "kept");
}
