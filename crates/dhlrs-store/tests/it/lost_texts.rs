//! A text of several words that has lost a conflict stays listed until a caller decides.

use dhlrs_wire::{Extra, Request, views};

use crate::bench::{Bench, intent, local, set};
use crate::callers::pass_ms;
use crate::kept_conflicts::{compact, view};
use crate::mesh::Mesh;

/// The second replica's text loses.
fn raced(lost: &str, won: &str) -> Mesh {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[0].set("note", "");
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[1].set("note", lost);
    pass_ms(&mut mesh, 1_000);
    mesh.nodes[0].set("note", won);
    mesh.link(0, 1);
    mesh.settle();
    mesh
}

pub(crate) fn listed(node: &mut Bench) -> Vec<String> {
    let rows = view(node, views::CONFLICTS).into_iter();
    rows.map(|row| row.value.unwrap().to_string()).collect()
}

pub(crate) fn decide(node: &mut Bench, at: &str, text: &str) {
    let id = node.write_with(
        local(),
        intent([0; 16], 0, vec![set(at, text)]),
        vec![Extra::Confirm],
    );
    node.answer(id).unwrap().unwrap();
}

#[test]
fn a_lost_text_outlasts_keystrokes_and_compaction_until_a_decision() {
    let mut mesh = raced("gas leak", "key next doo");
    mesh.nodes[0].set("note", "key next door");
    mesh.nodes[0].set("note", "key next door.");
    compact(&mut mesh);
    mesh.join(3);
    mesh.link(0, 2);
    mesh.nodes[1].request_of(local(), Request::Checkpoint);
    mesh.restart(1);
    mesh.settle();
    for (at, node) in mesh.nodes.iter_mut().enumerate() {
        assert_eq!(listed(node), ["gas leak", "key next door."]);
        assert_eq!(node.problems().contains(&"edits_overruled"), at == 1);
        let shown = node.store.published().node(&crate::bench::path("note"));
        assert!(shown.unwrap().attributes().is_empty());
    }

    decide(&mut mesh.nodes[1], "note", "gas leak; key next door.");
    compact(&mut mesh);
    mesh.assert_equal();
    for node in &mut mesh.nodes {
        assert_eq!((listed(node), node.problems()), (vec![], vec![]));
    }
}

#[test]
fn a_decision_beats_a_concurrent_keystroke() {
    let mut mesh = raced("gas leak", "a key");
    mesh.cut(0, 1);
    decide(&mut mesh.nodes[1], "note", "a key");
    pass_ms(&mut mesh, 1_000);
    mesh.nodes[0].set("note", "a key.");
    mesh.meet(&[0, 1]);
    assert!(!listed(&mut mesh.nodes[0]).contains(&"gas leak".to_owned()));
}

#[test]
fn the_next_write_closes_a_conflict_of_single_words() {
    let mut mesh = raced("open", "shut");
    assert_eq!(listed(&mut mesh.nodes[0]), ["open", "shut"]);
    mesh.nodes[0].set("note", "ajar");
    assert_eq!(listed(&mut mesh.nodes[0]), [""; 0]);
}

#[test]
fn a_cleared_field_keeps_the_lost_text() {
    let mut mesh = raced("gas leak", "a key");
    mesh.nodes[0].set("note", dhlrs_bag::Value::Null);
    assert_eq!(listed(&mut mesh.nodes[0])[0], "gas leak");
}

#[test]
fn a_form_that_saves_its_text_again_keeps_an_earlier_offline_edit_listed() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].set("note", "a leak");
    mesh.meet(&[0, 1]);
    mesh.nodes[1].set("note", "a gas leak");
    pass_ms(&mut mesh, 1_000);
    mesh.nodes[0].set("note", "a leak");
    mesh.meet(&[0, 1]);
    assert_eq!(listed(&mut mesh.nodes[1]), ["a gas leak", "a leak"]);
}
