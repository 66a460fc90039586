//! A record is whole or absent, and an edit that its removal overrules is listed until somebody settles it.

mod large;
mod law;

use dhlrs_bag::document::{Action, Document, NewItem, Placement};
use dhlrs_bag::{Branch, Edit, GuardedEdit, Name};
use dhlrs_feed::{Capability, Operations};
use dhlrs_reducer::RemovedRecord;
use dhlrs_wire::{
    ControlRequest, Extra, Read, ReadRow, ReadTree, RefusalKind, Request, Selection, View, views,
};
use serde::{Deserialize, Serialize};

use crate::bench::{Bench, intent, local, page, path, set};
use crate::kept_conflicts::compact;
use crate::mesh::{Mesh, key};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Pump {
    make: String,
    hours: i64,
}

fn pump(make: &str, hours: i64) -> Pump {
    Pump {
        make: make.to_owned(),
        hours,
    }
}

fn save(at: &str, value: &impl Serialize) -> GuardedEdit {
    Edit::set_from(path(at), value).unwrap().into()
}

/// Appends an item under the last label of `at`.
fn append(at: &str, value: &impl Serialize) -> GuardedEdit {
    let (list, label) = at.rsplit_once('.').unwrap();
    let action = Action::Insert {
        item: NewItem::Document(Document::from_type(value).unwrap()),
        label: Some(label.parse().unwrap()),
        placement: Placement::default(),
        shape: None,
    };
    Edit::document(path(list), action).into()
}

fn remove(at: &str) -> GuardedEdit {
    Edit::Remove { path: path(at) }.into()
}

fn conflict_rows(node: &mut Bench) -> Vec<ReadRow> {
    conflict_rows_at(node, "")
}

fn conflict_rows_at(node: &mut Bench, top: &str) -> Vec<ReadRow> {
    let read = Read {
        selection: Selection::Path(path(top)),
        depth: 1,
        view: View::Stored,
        arguments: Default::default(),
        tree: ReadTree::Reduced(Name::new(views::CONFLICTS).unwrap()),
    };
    page(node.ask(local(), Request::Read(Box::new(read))).unwrap())
        .rows
        .split_off(1)
}

fn text_of(row: &ReadRow, attribute: &str) -> String {
    row.attributes.get(attribute).unwrap().to_string()
}

fn removed(node: &mut Bench) -> Vec<(String, RemovedRecord)> {
    records_in(conflict_rows(node))
}

fn records_in(rows: Vec<ReadRow>) -> Vec<(String, RemovedRecord)> {
    let rows = rows
        .into_iter()
        .filter(|row| row.attributes.get(views::RECORD).is_some());
    rows.map(|row| {
        (
            text_of(&row, views::PATH),
            dhlrs_codec::decode(row.value.unwrap().as_bytes().unwrap(), usize::MAX).unwrap(),
        )
    })
    .collect()
}

fn removed_pumps(node: &mut Bench) -> Vec<Pump> {
    removed(node)
        .iter()
        .map(|(_, record)| record.to_type().unwrap())
        .collect()
}

fn write(node: &mut Bench, edits: Vec<GuardedEdit>, extras: Vec<Extra>) -> bool {
    let id = node.write_with(local(), intent([0; 16], 0, edits), extras);
    node.answer(id).unwrap().is_ok()
}

fn settle(at: &str, is_all: bool) -> Vec<Extra> {
    vec![Extra::Settle {
        path: path(at),
        is_all,
    }]
}

fn restart_from_image(mesh: &mut Mesh, at: usize) {
    mesh.nodes[at].request_of(local(), Request::Checkpoint);
    mesh.restart(at);
}

/// Three replicas with one record, and without links.
fn apart() -> Mesh {
    let mut mesh = Mesh::around_root(3);
    mesh.nodes[0]
        .write(vec![save("pumps.p", &pump("old", 1))])
        .unwrap();
    mesh.settle();
    mesh.cut(0, 1);
    mesh.cut(0, 2);
    mesh
}

/// Lets the second replica, which has no link, begin at a later compaction point.
fn miss_marks(mesh: &mut Mesh) {
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    compact(mesh);
    mesh.link(0, 1);
    compact(mesh);
}

#[test]
fn an_author_lists_its_edit_and_sees_it_settled_though_it_misses_both_events() {
    let mut mesh = apart();
    mesh.nodes[1].add("pumps.p.hours", 4).unwrap();
    mesh.meet(&[1, 0]);
    mesh.nodes[2].remove("pumps.p");
    mesh.link(0, 2);
    miss_marks(&mut mesh);
    for at in 0..3 {
        restart_from_image(&mut mesh, at);
        let node = &mut mesh.nodes[at];
        assert_eq!(node.shown("pumps.p.hours"), None);
        assert_eq!(removed_pumps(node), [pump("old", 5)]);
        assert_eq!(node.problems().contains(&"edits_overruled"), at == 1);
    }

    mesh.settle();
    mesh.cut(0, 1);
    assert!(write(&mut mesh.nodes[2], Vec::new(), settle("pumps", true)));
    miss_marks(&mut mesh);
    mesh.assert_equal();
    for node in &mut mesh.nodes {
        assert_eq!(removed_pumps(node), []);
    }
}

#[test]
fn a_confirmed_save_and_a_record_that_is_created_again_survive() {
    for confirms in [true, false] {
        let mut mesh = apart();
        mesh.nodes[0].remove("pumps");
        if !confirms {
            mesh.nodes[1].remove("pumps.p");
        }
        write(
            &mut mesh.nodes[1],
            vec![save("pumps.p", &pump("old", 2))],
            Vec::from_iter(confirms.then_some(Extra::Confirm)),
        );
        mesh.meet(&[0, 1]);
        let shown = mesh.nodes[0]
            .store
            .published()
            .node(&path("pumps.p"))
            .unwrap();
        assert_eq!(shown.to_type::<Pump>().unwrap(), pump("old", 2));
        assert_eq!(removed_pumps(&mut mesh.nodes[0]), []);
    }
}

#[test]
fn a_second_removal_or_a_save_keeps_the_overruled_edit() {
    let new = || save("pumps.p", &pump("new", 0));
    for (edit, extras) in [
        (remove("pumps.p"), vec![]),
        (new(), vec![Extra::Confirm]),
        (new(), vec![]),
    ] {
        let mut mesh = apart();
        mesh.nodes[0].remove("pumps.p");
        mesh.nodes[1].set("pumps.p.hours", 7);
        mesh.meet(&[0, 1]);
        assert!(write(&mut mesh.nodes[0], vec![edit], extras));
        mesh.meet(&[0, 1]);
        for node in &mut mesh.nodes[..2] {
            assert_eq!(removed_pumps(node), [pump("old", 7)]);
        }
    }
}

#[test]
fn the_files_of_both_editors_are_kept() {
    let mut mesh = apart();
    mesh.nodes[0].remove("pumps.p");
    for at in 1..3 {
        mesh.nodes[at].set("pumps.p.make?blob", at.to_string().repeat(64).as_str());
        mesh.link(0, at);
    }
    compact(&mut mesh);
    assert_eq!(mesh.nodes[0].store.named_blobs().unwrap().len(), 2);
}

#[test]
fn a_full_table_drops_no_edit_and_refuses_removals_of_records() {
    let mut mesh = Mesh::around_root(2);
    let paths = Vec::from_iter((0..70).map(|number| format!("pumps.p{number}")));
    for at in paths.iter().map(String::as_str).chain(["last"]) {
        mesh.nodes[0]
            .write(vec![save(at, &pump("old", 1))])
            .unwrap();
    }
    mesh.settle();
    mesh.cut(0, 1);
    mesh.nodes[0].remove("pumps");
    for at in &paths {
        mesh.nodes[1].set(&format!("{at}.make"), "x".repeat(250_000).as_str());
    }
    mesh.link(0, 1);
    compact(&mut mesh);
    let count = crate::kept_conflicts::view(&mut mesh.nodes[0], views::CONFLICT_COUNT);
    assert_eq!(count[0].value, Some(70.into()));
    assert_eq!(mesh.nodes[0].problems(), ["conflicts_full"]);

    let refusal = mesh.nodes[0].write(vec![remove("last")]).unwrap_err();
    assert_eq!(refusal.kind(), RefusalKind::StoreFull);
    mesh.nodes[0].remove("last.hours");

    write(&mut mesh.nodes[0], Vec::new(), settle("pumps", true));
    compact(&mut mesh);
    assert!(mesh.nodes[0].problems().is_empty());
    mesh.nodes[0].remove("last");
}

#[test]
fn a_grant_without_remove_cannot_empty_a_bag_of_records() {
    let mut mesh = Mesh::around_root(1);
    mesh.join(2);
    let operations = Operations::CREATE
        .and(Operations::WRITE)
        .and(Operations::CLEAR);
    let capability = Capability {
        operations,
        ..Capability::default()
    };
    mesh.grant(2, capability);
    mesh.meet(&[0, 1]);
    let node = &mut mesh.nodes[1];
    node.write(vec![save("pumps.p", &pump("old", 1))]).unwrap();
    let refusal = node.write(vec![set("pumps", Branch::new())]).unwrap_err();
    assert_eq!(refusal.kind(), RefusalKind::NotGranted);
    node.set("pumps.p", Branch::new());
}

#[test]
fn a_removed_counter_stays_removed_and_its_conflict_has_the_sum() {
    for removed_path in ["till.owed", "till"] {
        let mut mesh = Mesh::of(2);
        mesh.nodes[1].add("till.owed", 10).unwrap();
        mesh.meet(&[0, 1]);
        mesh.nodes[0].remove(removed_path);
        mesh.nodes[1].add("till.owed", 1).unwrap();
        mesh.meet(&[0, 1]);
        for node in &mut mesh.nodes {
            assert_eq!(node.shown("till.owed"), None);
            let [(at, record)] = removed(node).try_into().unwrap();
            assert_eq!((&*at, record.to_type().unwrap()), ("till.owed", 11));
            node.add("till.owed", 2).unwrap();
        }
        mesh.meet(&[0, 1]);
        assert_eq!(mesh.nodes[0].shown("till.owed").unwrap(), "4");
    }
}

#[test]
fn removing_the_bag_of_a_removed_record_keeps_its_conflict() {
    let mut mesh = Mesh::of(4);
    mesh.nodes[1].set("pumps.count", 1);
    mesh.meet(&[1, 0]);
    mesh.nodes[0]
        .write(vec![save("pumps.p", &pump("old", 1))])
        .unwrap();
    mesh.meet(&[1, 0, 2]);
    mesh.nodes[2].remove("pumps.p");
    mesh.nodes[1].set("pumps.p.hours", 7);
    mesh.meet(&[0, 1, 2, 3]);
    // The bag has no live event of the record's author, so this removal does not name that feed.
    mesh.nodes[3].remove("pumps");
    mesh.meet(&[0, 1, 2, 3]);
    for node in &mut mesh.nodes {
        assert_eq!(removed_pumps(node), [pump("old", 7)]);
    }
}

#[test]
fn a_record_in_a_displaced_bag_is_listed_and_settled_by_either_spelling() {
    for escape in ["~", "\\~"] {
        let mut mesh = Mesh::of(2);
        let node = &mut mesh.nodes[0];
        node.write(vec![save("a.p", &pump("old", 1))]).unwrap();
        node.set("a.count", 1);
        node.set("b.count", 2);
        mesh.meet(&[0, 1]);
        mesh.nodes[0].remove("a.p");
        mesh.nodes[1].set("a.p.hours", 7);
        for (node, from) in mesh.nodes.iter_mut().zip(["a", "b"]) {
            node.pass_ms(if from == "a" { 1 } else { 1_000 });
            let (path, to, position) = (path(from), path("c"), None);
            node.write(vec![Edit::Move { path, to, position }.into()])
                .unwrap();
        }
        mesh.meet(&[0, 1]);
        let node = &mut mesh.nodes[0];
        let [(listed, _)] = removed(node).try_into().unwrap();
        assert!(listed.starts_with("c\\~"), "{listed}");
        let at = listed.replace("\\~", escape);
        for top in [&at[..], at.strip_suffix(".p").unwrap()] {
            let rows = conflict_rows_at(node, top);
            assert!(rows.iter().any(|row| text_of(row, views::PATH) == listed));
        }
        assert!(write(node, Vec::new(), settle(&at, false)));
        assert_eq!(removed(node), []);
    }
}
