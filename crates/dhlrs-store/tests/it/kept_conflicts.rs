//! Open conflicts outlast compaction, and end as they would without it.

use dhlrs_bag::{Branch, Edit, Label, List, Row, Value};
use dhlrs_wire::{
    ControlRequest, Extra, Read, ReadRow, ReadTree, Refusal, Request, Selection, View, views,
};

use crate::bench::{Bench, intent, local, page, path, set};
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

pub(crate) fn rows(node: &mut Bench, tree: ReadTree) -> Result<Vec<ReadRow>, Refusal> {
    let read = Read {
        selection: Selection::Path(path("")),
        depth: 1,
        view: View::Stored,
        arguments: Default::default(),
        tree,
    };
    let reply = node.ask(local(), Request::Read(Box::new(read)))?;
    Ok(page(reply).rows.split_off(1))
}

pub(crate) fn view(node: &mut Bench, name: &str) -> Vec<ReadRow> {
    rows(node, ReadTree::Reduced(dhlrs_bag::Name::new(name).unwrap())).unwrap()
}

pub(crate) fn conflicts(node: &mut Bench) -> Vec<String> {
    let rows = view(node, views::CONFLICTS).into_iter();
    rows.map(|row| format!("{:?} {:?}", row.value, row.attributes))
        .collect()
}

pub(crate) fn compact(mesh: &mut Mesh) {
    for round in 0..3 {
        mesh.nodes[0].set("round", round);
        let_the_root_mark(mesh);
    }
}

/// Two values of `gate.state`, and half of the record `pump`.
pub(crate) fn in_conflict() -> (Mesh, Vec<String>) {
    let mut mesh = Mesh::around_root(2);
    for at in ["gate.state", "pump.hours", "pump.make"] {
        mesh.nodes[0].set(at, 0);
    }
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[0].set("gate.state", "shut");
    mesh.nodes[0].remove("pump");
    mesh.nodes[1].pass_ms(5_000);
    mesh.nodes[1].set("gate.state", "open");
    mesh.nodes[1].set("pump.hours", 7);
    mesh.link(0, 1);
    mesh.settle();
    let listed = conflicts(&mut mesh.nodes[0]);
    assert_eq!(listed.len(), 4);
    (mesh, listed)
}

#[test]
fn conflicts_survive_compaction_replays_and_checkpoints() {
    let (mut mesh, listed) = in_conflict();
    compact(&mut mesh);
    for at in 0..2 {
        assert_eq!(conflicts(&mut mesh.nodes[at]), listed);
        mesh.restart(at);
        mesh.nodes[at].request_of(local(), Request::Checkpoint);
        assert!(mesh.nodes[at].image.is_some());
        mesh.restart(at);
        compact(&mut mesh);
        assert_eq!(conflicts(&mut mesh.nodes[at]), listed);
        assert_eq!(view(&mut mesh.nodes[at], views::CONFLICTS_CUT), []);
    }
}

#[test]
fn an_edit_of_a_scalar_item_outlasts_compaction_with_its_conflict() {
    let mut mesh = Mesh::around_root(2);
    let tags = List::new(vec!["a".into(), "b".into()]).unwrap();
    mesh.nodes[0].set("tags", Value::List(tags));
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[0].set("tags.0", "first");
    mesh.nodes[0].set("tags.1", "second");
    mesh.nodes[1].pass_ms(5_000);
    mesh.nodes[1].set("tags.1", "other");
    mesh.nodes[1].set("tags.1", "b");
    mesh.link(0, 1);
    mesh.settle();
    let listed = conflicts(&mut mesh.nodes[0]);
    assert_eq!(listed.len(), 2, "{listed:?}");
    compact(&mut mesh);
    for at in 0..2 {
        mesh.restart(at);
        let node = &mut mesh.nodes[at];
        assert_eq!(conflicts(node), listed);
        let items = node
            .read("tags", 1, View::Stored)
            .unwrap()
            .rows
            .split_off(1);
        let values = items.into_iter().filter_map(|item| item.value);
        assert_eq!(Vec::from_iter(values), ["first".into(), "second".into()]);
    }
}

#[test]
fn a_conflict_ends_when_its_winner_is_replaced_confirmed_or_removed() {
    let half = Branch::from_rows([Row::value(0, Label::new("hours").unwrap(), 7)]).unwrap();
    let remove = |at| Edit::Remove { path: path(at) }.into();
    for (edit, extras, left) in [
        (set("gate.state", "ajar"), vec![], 2),
        (set("gate.state", "open"), vec![Extra::Confirm], 2),
        (remove("gate"), vec![], 2),
        (set("pump.make", "new"), vec![], 2),
        (set("pump", half), vec![Extra::Confirm], 2),
        (remove("pump"), vec![], 2),
        (set("gate.state", "open"), vec![], 2),
        (set("pump.hours", 8), vec![], 4),
    ] {
        for is_compacted in [false, true] {
            let (mut mesh, _) = in_conflict();
            if is_compacted {
                compact(&mut mesh);
            }
            mesh.nodes[1].write_with(
                local(),
                intent([0; 16], 1, vec![edit.clone()]),
                extras.clone(),
            );
            assert_eq!(conflicts(&mut mesh.nodes[1]).len(), left, "{edit:?}");
            compact(&mut mesh);
            assert_eq!(conflicts(&mut mesh.nodes[0]).len(), left, "{edit:?}");
            mesh.assert_equal();
        }
    }
}

#[test]
fn a_replica_that_begins_at_a_compaction_point_says_so_and_keeps_its_conflicts() {
    let (mut mesh, listed) = in_conflict();
    mesh.cut(0, 1);
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    compact(&mut mesh);
    mesh.join(3);
    mesh.link(0, 1);
    mesh.link(0, 2);
    compact(&mut mesh);
    mesh.assert_equal();
    for (at, expected) in [(1, listed), (2, Vec::new())] {
        mesh.nodes[at].request_of(local(), Request::Checkpoint);
        mesh.restart(at);
        assert_eq!(conflicts(&mut mesh.nodes[at]), expected);
        assert_eq!(view(&mut mesh.nodes[at], views::CONFLICTS_CUT).len(), 1);
    }
}

#[test]
fn a_full_table_is_a_problem_until_its_conflicts_are_settled() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[0].set("scans.count", 0);
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[1].pass_ms(5_000);
    // The table has room for 134 of them.
    for number in 0..136 {
        let at = format!("scans.s{number}");
        mesh.nodes[0].set(&at, "x".repeat(250_000).as_str());
        mesh.nodes[1].set(&at, number);
    }
    mesh.link(0, 1);
    mesh.settle();
    compact(&mut mesh);
    let root = &mut mesh.nodes[0];
    assert!(root.problems().contains(&"conflicts_full"));
    assert!(root.warnings().concat().contains("has dropped 2 so far"));
    assert_eq!(view(root, views::CONFLICTS_CUT).len(), 1);
    root.remove("scans");
    compact(&mut mesh);
    assert!(!mesh.nodes[0].problems().contains(&"conflicts_full"));
}
