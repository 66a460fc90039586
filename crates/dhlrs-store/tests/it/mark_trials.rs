//! The root computes a Mark beside its store, which goes on meanwhile.

use dhlrs_feed::Capability;
use dhlrs_store::{Input, Output, Work};

use crate::mesh::Mesh;

/// A root with history, and the trial of its first Mark.
fn trying() -> (Mesh, Work) {
    let mut mesh = Mesh::with_root(1, None);
    for number in 0..50 {
        mesh.nodes[0].set(&format!("orders.o{}", number % 20), number);
    }
    mesh.nodes[0].take_held();
    let work = next_trial(&mut mesh).expect("a trial");
    (mesh, work)
}

fn next_trial(mesh: &mut Mesh) -> Option<Work> {
    (0..2).for_each(|_| mesh.nodes[0].pass_ms(600_000));
    take_work(mesh)
}

fn take_work(mesh: &mut Mesh) -> Option<Work> {
    let mut outputs = mesh.nodes[0].take_held();
    assert!(outputs.len() <= 1, "one at a time");
    match outputs.pop()? {
        Output::Work(work) => Some(work),
        other => panic!("{other:?}"),
    }
}

/// Ends a trial, and returns whether the root has written a control record for it.
fn finish(mesh: &mut Mesh, trial: Work) -> bool {
    let before = mesh.control(0).head;
    mesh.nodes[0].handle(Input::Worked(trial.run().unwrap()));
    assert!(
        take_work(mesh).unwrap().run().is_none(),
        "only memory is left to free"
    );
    mesh.control(0).head != before
}

fn meet_newcomer(mesh: &mut Mesh) {
    mesh.join(3);
    mesh.link(0, 1);
    mesh.settle();
}

/// The newcomer reduces the Mark by itself, and so does the root after its restart.
fn assert_all_agree(mesh: &mut Mesh) {
    mesh.settle();
    mesh.assert_equal();
    mesh.restart(0);
    mesh.settle();
    mesh.assert_equal();
}

#[test]
fn writes_during_a_trial_are_answered_and_survive_the_compaction_point() {
    let (mut mesh, trial) = trying();
    mesh.nodes[0].set("orders.o1", "during");
    mesh.nodes[0].set("notes.n1", "new");
    mesh.nodes[0].remove("orders.o2");
    assert!(next_trial(&mut mesh).is_none(), "no second trial begins");
    let revision = mesh.nodes[0].revision();

    assert!(finish(&mut mesh, trial));
    assert_eq!(
        mesh.nodes[0].revision(),
        revision,
        "a Mark changes no value"
    );
    meet_newcomer(&mut mesh);
    assert_all_agree(&mut mesh);
    let shown = ["orders.o1", "notes.n1", "orders.o2", "orders.o3"]
        .map(|at| mesh.nodes[1].shown(at).is_some());
    assert_eq!(shown, [true, true, false, true]);
}

#[test]
fn a_grant_during_a_trial_leads_to_another_trial() {
    let (mut mesh, trial) = trying();
    mesh.grant(3, Capability::default());
    assert!(
        !finish(&mut mesh, trial),
        "its hash is that of another control log"
    );
    meet_newcomer(&mut mesh);
    let trial = next_trial(&mut mesh).expect("another trial");
    assert!(finish(&mut mesh, trial));
    assert_all_agree(&mut mesh);
}
