//! A write of any size is applied or refused, and the store goes on.

use dhlrs_bag::{Branch, Edit, GuardedEdit, Label, Row};
use dhlrs_store::RECORD_BYTES_MAX;
use dhlrs_wire::{RefusalKind, Request};

use crate::bench::{Bench, counted, intent, local, path, remote, set};
use crate::mesh::Mesh;

/// Texts of so many bytes together.
fn texts(bytes: usize) -> Branch {
    let rows = (0..bytes).step_by(200_000).map(|at| {
        let text = "t".repeat((bytes - at).min(200_000));
        Row::value(0, Label::new(&format!("at{at}")).unwrap(), text)
    });
    Branch::from_rows(rows).unwrap()
}

fn merge(at: &str, branch: Branch) -> GuardedEdit {
    Edit::Merge {
        path: path(at),
        branch,
    }
    .into()
}

fn batch(edit: GuardedEdit) -> Request {
    let mut batch = intent([0; 16], 0, vec![edit]);
    batch.atomic = false;
    Request::Write(Box::new(batch))
}

/// Finds the largest write that is applied, and returns the bytes that it leaves free in its record.
fn bytes_left_at_the_limit(new: impl Fn() -> Bench, write: impl Fn(&mut Bench, Branch)) -> usize {
    let (mut fits, mut exceeds, mut left) = (RECORD_BYTES_MAX - 16_384, RECORD_BYTES_MAX, None);
    while exceeds - fits > 1 {
        let (bytes, mut store) = (fits.midpoint(exceeds), new());
        write(&mut store, texts(bytes));
        if store.shown("big.at0").is_some() {
            fits = bytes;
            left = store
                .disk
                .iter()
                .map(|record| RECORD_BYTES_MAX - record.len())
                .min();
        } else {
            exceeds = bytes;
        }
        store.set("next", 1);
        assert_eq!(store.warnings(), [""; 0]);
    }
    left.unwrap()
}

#[test]
fn an_edit_may_fill_its_record_and_no_more() {
    let left = bytes_left_at_the_limit(Bench::logged, |store, branch| {
        _ = store.write(vec![set("big", branch)]);
    });
    assert_eq!(left, 0);
}

#[test]
fn the_answer_of_a_session_has_room_in_the_record() {
    let left = bytes_left_at_the_limit(Bench::logged, |store, branch| {
        let session = store.open_session();
        _ = store.ask(remote(), counted(session, 1, vec![set("big", branch)]));
    });
    assert!(left < 32, "{left}");
}

#[test]
fn the_events_of_a_replica_may_fill_their_record_and_no_more() {
    let left = bytes_left_at_the_limit(
        || Mesh::of(1).nodes.remove(0),
        |store, branch| _ = store.ask(local(), batch(merge("big", branch))),
    );
    assert!(left < 32, "{left}");
}

#[test]
fn a_refused_first_write_leaves_no_trace_in_the_feed() {
    for mut mesh in [Mesh::of(2), Mesh::around_root(2)] {
        let refused = mesh.nodes[1].ask(local(), batch(merge("big", texts(5 << 20))));
        assert_eq!(refused.unwrap_err().kind(), RefusalKind::TooLarge);
        mesh.nodes[1]
            .ask(local(), batch(merge("big", texts(3 << 20))))
            .unwrap();
        mesh.restart(1);
        mesh.meet(&[0, 1]);
        mesh.assert_equal();
        assert_eq!(mesh.nodes[0].store.published().len(), 17);
    }
}

#[test]
fn edits_that_fit_singly_are_refused_together() {
    let mut store = Bench::logged();
    let refused = store.write(vec![set("a", texts(3 << 20)), set("b", texts(3 << 20))]);
    assert_eq!(refused.unwrap_err().kind(), RefusalKind::TooLarge);
    assert_eq!(store.set("next", 1), 1);
    assert_eq!(store.shown("a.at0"), None);
}

#[test]
fn a_store_without_a_log_takes_a_larger_edit() {
    assert_eq!(Bench::in_memory().set("big", texts(6 << 20)), 1);
}
