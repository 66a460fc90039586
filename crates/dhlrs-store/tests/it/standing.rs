//! A replica that waits for a feed, or whose base has come back from a backup.

use std::collections::BTreeMap;

use dhlrs_store::CutOff;
use dhlrs_wire::{ControlRequest, ProblemKind};

use crate::counters::assert_met;
use crate::drafts;
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

const BASE: usize = 0;
const PHONE: usize = 1;

fn reload(mesh: &mut Mesh) {
    mesh.restart(PHONE);
    mesh.nodes[PHONE].store.save_drafts_without_feed();
}

/// The phone has heard of its eviction, and of nothing after it.
fn evicted(window: Option<usize>) -> Mesh {
    let mut mesh = Mesh::with_root(2, window);
    mesh.nodes[PHONE].continues = true;
    mesh.nodes[BASE].set("pump", "new");
    mesh.meet(&[BASE, PHONE]);
    reload(&mut mesh);
    mesh.nodes[PHONE].add("n", 1).unwrap();
    mesh.meet(&[BASE, PHONE]);
    mesh.nodes[PHONE].add("n", 10).unwrap();
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    mesh.link(BASE, PHONE);
    while !mesh.nodes[PHONE].store.replica().awaits_feed() {
        assert!(mesh.deliver_once());
    }
    mesh.cut(BASE, PHONE);
    mesh
}

#[test]
fn saved_writes_survive_restarts_and_compaction_and_apply_in_order() {
    for (window, marks) in [(None, 0), (Some(1), 0), (None, 3)] {
        let mut mesh = evicted(window);
        for state in ["leaks", "mended", "dry"] {
            let phone = &mut mesh.nodes[PHONE];
            assert!(phone.store.replica().accepts_writes());
            phone.set("pump", state);
            phone.set(&format!("notes.{state}"), "seen");
            (0..2).for_each(|_| _ = phone.add("n", 100).unwrap());
            reload(&mut mesh);
        }
        for round in 0..marks {
            mesh.nodes[BASE].set("round", round);
            let_the_root_mark(&mut mesh);
        }
        mesh.meet(&[BASE, PHONE]);
        assert_eq!(drafts::list(&mut mesh.nodes[PHONE]), [], "{marks}");
        for (path, value) in [
            ("pump", "dry"),
            ("notes.leaks", "seen"),
            ("notes.dry", "seen"),
            ("n", "611"),
        ] {
            assert_met(&mut mesh, path, value);
        }
    }
}

#[test]
fn a_saved_write_stays_a_draft_if_another_author_has_changed_the_value() {
    let mut mesh = evicted(None);
    mesh.nodes[PHONE].set("pump", "leaks");
    mesh.nodes[BASE].set("pump", "sold");
    assert_met(&mut mesh, "pump", "sold");
    assert_eq!(drafts::list(&mut mesh.nodes[PHONE]).len(), 1);
}

#[test]
fn a_node_without_a_feed_refuses_writes_and_has_a_problem() {
    let mut mesh = evicted(None);
    mesh.restart(PHONE);
    let node = &mut mesh.nodes[PHONE];
    assert!(!node.store.replica().accepts_writes() && node.add("n", 1).is_err());
    let problems = node.store.problems(Default::default());
    assert!(
        problems
            .iter()
            .any(|problem| problem.kind == ProblemKind::FeedAwaited)
    );
}

#[test]
fn a_replica_notices_a_fork_whose_records_were_compacted() {
    let mut mesh = Mesh::with_root(2, None);
    mesh.meet(&[BASE, PHONE]);
    let backup = mesh.nodes[BASE].disk.clone();
    mesh.decide(ControlRequest::Grant {
        author: key(7),
        capability: Default::default(),
    })
    .unwrap();
    mesh.meet(&[BASE, PHONE]);
    mesh.nodes[BASE].disk = backup;
    mesh.restart(BASE);
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    for round in 0..4 {
        mesh.nodes[BASE].set("round", round);
        let_the_root_mark(&mut mesh);
    }
    mesh.link(BASE, PHONE);
    mesh.settle();
    let phone = &mesh.nodes[PHONE].store;
    assert!(phone.replica().control_log().unwrap().fork().is_none());
    assert_eq!(phone.replica().cut_off(), Some(CutOff::Forked));
    assert_eq!(mesh.nodes[BASE].store.replica().cut_off(), None);
}

#[test]
fn a_write_that_a_restored_base_has_lost_is_unsent_again() {
    let mut mesh = Mesh::with_root(2, None);
    mesh.meet(&[BASE, PHONE]);
    let backup = mesh.nodes[BASE].disk.clone();
    let mut confirmed = BTreeMap::new();
    let mut has_unsent = |mesh: &Mesh| {
        let phone = &mesh.nodes[PHONE].store;
        phone.replica().update_confirmed(&mut confirmed);
        phone.replica().unsent_events(&confirmed).count() > 0
    };
    mesh.nodes[PHONE].set("pump", "leaks");
    mesh.link(BASE, PHONE);
    mesh.settle();
    mesh.nodes[PHONE].set("pump", "dry");
    mesh.settle();
    assert!(!has_unsent(&mesh));
    mesh.cut(BASE, PHONE);
    mesh.nodes[BASE].disk = backup;
    mesh.restart(BASE);
    mesh.link(BASE, PHONE);
    while !has_unsent(&mesh) {
        assert!(mesh.deliver_once());
    }
    mesh.settle();
    assert!(!has_unsent(&mesh));
}
