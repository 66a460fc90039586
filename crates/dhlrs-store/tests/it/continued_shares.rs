//! A replica that continues its feed and its shares is restored from a backup, and does not know it.

use dhlrs_wire::ControlRequest;

use crate::counters::assert_met;
use crate::drafts;
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

const BASE: usize = 0;
const PHONE: usize = 1;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Root {
    None,
    Idle,
    Marking,
}

/// Each add takes a start.
fn add(mesh: &mut Mesh, amount: i64, times: i64) {
    for _ in 0..times {
        mesh.restart(PHONE);
        mesh.nodes[PHONE].add("n", amount).unwrap();
    }
}

/// The backup has a sent add of 1 and so many `unsent` ones of 10. The base also has so many `later` ones of 100.
fn restored(root: Root, window: Option<usize>, unsent: i64, later: i64) -> Mesh {
    let mut mesh = if root == Root::None {
        Mesh::with_window(2, window)
    } else {
        Mesh::with_root(2, window)
    };
    mesh.meet(&[BASE, PHONE]);
    mesh.nodes[PHONE].continues = true;
    add(&mut mesh, 1, 1);
    mesh.meet(&[BASE, PHONE]);
    add(&mut mesh, 10, unsent);
    let backup = (
        mesh.nodes[PHONE].disk.clone(),
        mesh.nodes[PHONE].image.clone(),
    );
    add(&mut mesh, 100, later);
    mesh.nodes[PHONE].set("note", "later");
    mesh.link(BASE, PHONE);
    mesh.settle();
    for round in (0..3).filter(|_| root == Root::Marking) {
        mesh.nodes[BASE].set("round", round);
        let_the_root_mark(&mut mesh);
    }
    mesh.cut(BASE, PHONE);
    (mesh.nodes[PHONE].disk, mesh.nodes[PHONE].image) = backup;
    mesh
}

fn each_case(test: impl Fn(Root, i64, i64, Mesh)) {
    for root in [Root::None, Root::Idle, Root::Marking] {
        for window in [None, Some(1)] {
            for (unsent, later) in [(0, 0), (0, 1), (2, 0), (2, 4)] {
                test(root, unsent, later, restored(root, window, unsent, later));
            }
        }
    }
}

#[test]
fn each_add_of_both_histories_counts_once() {
    for new in [1, 7] {
        each_case(|root, unsent, later, mut mesh| {
            for round in 1..3 {
                add(&mut mesh, 1_000, new);
                mesh.meet(&[BASE, PHONE]);
                assert_eq!(
                    drafts::list(&mut mesh.nodes[PHONE]),
                    [],
                    "{root:?} {unsent} {later} {new}"
                );
                assert_met(
                    &mut mesh,
                    "n",
                    &(1 + 10 * unsent + 100 * later + 1_000 * new * round).to_string(),
                );
            }
        });
    }
}

#[test]
fn a_second_restore_from_before_the_return_loses_no_add() {
    for (lost, new) in [(0, 2), (2, 1)] {
        for root in [Root::None, Root::Idle, Root::Marking] {
            let mut mesh = restored(root, None, 1, 1);
            add(&mut mesh, 1_000, 2);
            let backup = (
                mesh.nodes[PHONE].disk.clone(),
                mesh.nodes[PHONE].image.clone(),
            );
            add(&mut mesh, 10_000, lost);
            mesh.meet(&[BASE, PHONE]);
            add(&mut mesh, 100_000, 1);
            mesh.meet(&[BASE, PHONE]);
            (mesh.nodes[PHONE].disk, mesh.nodes[PHONE].image) = backup;
            add(&mut mesh, 1_000_000, new);
            (0..3).for_each(|_| mesh.meet(&[BASE, PHONE]));
            let sum = 102_111 + 10_000 * lost + 1_000_000 * new;
            assert_eq!(
                mesh.nodes[BASE].shown("n"),
                Some(sum.to_string()),
                "{root:?}"
            );
        }
    }
}

#[test]
fn a_set_replaces_only_the_adds_that_it_has_seen() {
    each_case(|_, _, later, mut mesh| {
        add(&mut mesh, 1_000, 2);
        mesh.nodes[PHONE].set("n", 5);
        add(&mut mesh, 10_000, 1);
        mesh.meet(&[BASE, PHONE]);
        assert_met(&mut mesh, "n", &(10_005 + 100 * later).to_string());
    });
}

#[test]
fn a_restart_at_any_step_of_the_return_loses_no_add() {
    for root in [Root::None, Root::Idle, Root::Marking] {
        for steps in 0..12 {
            let mut mesh = restored(root, None, 1, 2);
            add(&mut mesh, 1_000, 2);
            mesh.link(BASE, PHONE);
            (0..steps).for_each(|_| _ = mesh.deliver_once());
            mesh.restart(PHONE);
            (0..2).for_each(|_| mesh.settle());
            assert_eq!(
                mesh.nodes[BASE].shown("n").as_deref(),
                Some("2211"),
                "{root:?} {steps}"
            );
        }
    }
}

#[test]
fn without_a_root_a_new_value_replaces_that_of_the_lost_history() {
    let mut mesh = restored(Root::None, None, 0, 0);
    mesh.restart(PHONE);
    mesh.nodes[PHONE].set("note", "new");
    assert_met(&mut mesh, "note", "new");
}

#[test]
fn an_add_counts_although_the_lost_history_went_on_after_an_eviction() {
    let mut mesh = Mesh::with_root(2, None);
    mesh.meet(&[BASE, PHONE]);
    mesh.nodes[PHONE].continues = true;
    add(&mut mesh, 1, 1);
    mesh.meet(&[BASE, PHONE]);
    let backup = mesh.nodes[PHONE].disk.clone();
    add(&mut mesh, 10, 2);
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    (0..2).for_each(|_| mesh.meet(&[BASE, PHONE]));
    assert_met(&mut mesh, "n", "21");

    mesh.nodes[PHONE].disk = backup;
    add(&mut mesh, 100, 1);
    (0..2).for_each(|_| mesh.meet(&[BASE, PHONE]));
    assert_met(&mut mesh, "n", "121");
}

#[test]
fn a_new_copy_is_in_sync_only_when_it_has_the_content() {
    for mut mesh in [Mesh::of(2), Mesh::with_root(2, None)] {
        // The feed exceeds the window of a link, so it arrives in several rounds.
        for page in 0..40 {
            mesh.nodes[BASE].set(&format!("p{page}"), "x".repeat(20_000).as_str());
        }
        mesh.nodes[BASE].set("plan", "go");
        mesh.link(BASE, PHONE);
        while mesh.deliver_once() {
            assert!(
                !mesh.nodes[PHONE].store.replica().is_in_sync()
                    || mesh.nodes[PHONE].shown("plan").is_some()
            );
        }
        mesh.settle();
        assert!(mesh.nodes[PHONE].store.replica().is_in_sync());
    }
}
