//! A withdrawn write takes effect again or becomes a draft, and removed data stays removed.

use dhlrs_bag::Edit;
use dhlrs_feed::Capability;
use dhlrs_wire::ControlRequest;

use crate::bench::{Bench, path};
use crate::drafts;
use crate::mesh::{Mesh, key};

pub(crate) fn remove(node: &mut Bench, at: &str) {
    let edit = Edit::Remove { path: path(at) };
    node.write(vec![edit.into()]).unwrap();
}

fn shift(node: &mut Bench, at: &str, to: &str) {
    let edit = Edit::Move {
        path: path(at),
        to: path(to),
        position: None,
    };
    node.write(vec![edit.into()]).unwrap();
}

#[track_caller]
fn assert_shown(mesh: &mut Mesh, expected: &[(&str, Option<&str>)]) {
    mesh.settle();
    mesh.assert_equal();
    for (path, value) in expected {
        assert_eq!(mesh.nodes[0].shown(path).as_deref(), *value, "{path}");
    }
}

#[test]
fn a_process_that_was_cloned_with_its_memory_loses_nothing() {
    let mut mesh = Mesh::with_clone(3);
    for n in 0..40 {
        mesh.nodes[0].set(&format!("first{n}"), n);
        mesh.nodes[1].set(&format!("second{n}"), n);
        mesh.nodes[n as usize % 2].set("both", n);
    }
    mesh.link(0, 2);
    mesh.link(1, 2);
    assert_shown(&mut mesh, &[("both", Some("39")), ("first39", Some("39"))]);
    assert_eq!(mesh.nodes[2].store.published().root().len(), 82);
    for (at, node) in mesh.nodes[..3].iter_mut().enumerate() {
        node.set(&format!("after{at}"), 1);
    }
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].store.published().root().len(), 85);
}

/// With a root: a backup without a flag, an eviction, another grant.
#[test]
fn with_a_root_uncontested_writes_are_reapplied() {
    for case in ["backup", "eviction", "grant"] {
        let mut mesh = Mesh::around_root(3);
        for path in ["kept", "changed"] {
            mesh.nodes[2].set(path, 1);
        }
        mesh.settle();
        let backup = mesh.nodes[2].disk.clone();
        if case == "backup" {
            mesh.nodes[2].set("later", 1);
            mesh.settle();
        }
        mesh.cut(0, 2);
        if case == "backup" {
            mesh.nodes[2].disk = backup;
            mesh.restart(2);
        }
        for path in ["kept", "changed"] {
            mesh.nodes[2].set(path, 2);
        }
        mesh.nodes[1].set("changed", 3);
        mesh.settle();
        match case {
            "eviction" => {
                let evict = ControlRequest::Evict { author: key(3) };
                mesh.decide(evict).unwrap();
            }
            "grant" => {
                let depth_max = 30;
                let capability = Capability {
                    depth_max,
                    ..Capability::default()
                };
                mesh.grant(3, capability);
            }
            _ => {}
        }
        mesh.link(0, 2);
        assert_shown(&mut mesh, &[("kept", Some("2")), ("changed", Some("3"))]);
        assert_eq!(drafts::count(&mut mesh.nodes[2]), 1, "{case}");
    }
}

/// B writes a value, C replaces it, A removes it, and C's write is withdrawn. A had heard of B's value through C only.
#[test]
fn a_removed_node_stays_removed_when_its_replacement_is_withdrawn() {
    let mut mesh = Mesh::with_clone(4);
    (0..3).for_each(|at| mesh.link(at, 3));
    mesh.settle();
    mesh.cut(1, 3);
    mesh.nodes[1].set("clone", 1);
    mesh.nodes[2].set("x", 1);
    mesh.settle();
    mesh.nodes[0].set("x", 2);
    mesh.settle();
    remove(&mut mesh.nodes[3], "x");
    assert_shown_without(&mut mesh, 1, "x");
    mesh.link(1, 3);
    assert_shown(&mut mesh, &[("x", None), ("clone", Some("1"))]);
}

#[track_caller]
fn assert_shown_without(mesh: &mut Mesh, other: usize, gone: &str) {
    mesh.settle();
    let others = (0..mesh.nodes.len()).filter(|at| *at != other);
    others.for_each(|at| assert_eq!(mesh.nodes[at].shown(gone), None));
}

/// P hears that its feed has ended before it hears what Q has written on top.
#[test]
fn a_write_on_top_of_a_withdrawn_write_shows() {
    let mut mesh = Mesh::with_clone(4);
    mesh.nodes[0].set("x", 1);
    mesh.nodes[1].set("clone", 1);
    mesh.link(0, 2);
    mesh.settle();
    mesh.cut(0, 2);
    mesh.nodes[2].set("x", 2);
    mesh.link(1, 3);
    mesh.settle();
    mesh.nodes[0].now = mesh.nodes[0].now.plus_ms(60_000);
    mesh.link(0, 3);
    mesh.settle();
    assert_eq!(mesh.nodes[0].shown("x").as_deref(), Some("1"));
    mesh.link(2, 3);
    assert_shown(&mut mesh, &[("x", Some("2")), ("clone", Some("1"))]);
}

/// It dies at each ticket on the way.
#[test]
fn a_crash_during_reapplication_leaves_all_writes_or_none() {
    let mut ends = [0, 0];
    for commit_groups in 0..12 {
        let mut mesh = Mesh::with_clone(3);
        for n in 0..5 {
            mesh.nodes[0].set(&format!("n{n}"), n);
        }
        mesh.nodes[1].set("clone", 1);
        mesh.link(1, 2);
        mesh.settle();
        mesh.link(0, 2);
        mesh.nodes[0].at_once = false;
        for _ in 0..commit_groups {
            mesh.deliver_once();
            if mesh.nodes[0].out.is_some() {
                mesh.nodes[0].sync();
            }
        }
        mesh.nodes[0].at_once = true;
        mesh.cut(0, 2);
        mesh.restart(0);
        let shown = (0..5).filter(|n| mesh.nodes[0].shown(&format!("n{n}")).is_some());
        assert_eq!(shown.count(), 5, "after {commit_groups} tickets");
        let has_ended = mesh.nodes[0].store.replica().feeds_closed().count();
        ends[has_ended.min(1)] += 1;
        mesh.link(0, 2);
        assert_shown(&mut mesh, &[("n4", Some("4")), ("clone", Some("1"))]);
        assert_eq!(drafts::count(&mut mesh.nodes[0]), 0);
    }
    assert!(
        ends.iter().all(|ends| *ends > 0),
        "before and after: {ends:?}"
    );
}

#[test]
fn the_old_values_of_a_node_that_is_moved_twice_stay_away() {
    let mut mesh = Mesh::of(3);
    mesh.link(0, 1);
    mesh.link(1, 2);
    mesh.nodes[0].set("bag.x.old", 1);
    mesh.settle();
    mesh.cut(1, 2);
    remove(&mut mesh.nodes[1], "bag");
    mesh.nodes[2].set("bag.x.new", 2);
    mesh.link(1, 2);
    let left = [("bag.x.old", None), ("bag.x.new", Some("2"))];
    assert_shown(&mut mesh, &left);
    for (at, from, to) in [(1, "bag.x", "y"), (2, "y", "z")] {
        mesh.restart(at);
        shift(&mut mesh.nodes[at], from, to);
        let (old, new) = (format!("{to}.old"), format!("{to}.new"));
        assert_shown(&mut mesh, &[(&old, None), (&new, Some("2"))]);
    }
}
