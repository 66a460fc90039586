//! Removals that exceed a transaction, and listings that exceed a short read.

use std::collections::BTreeMap;

use dhlrs_bag::{Branch, Edit, GuardedEdit, marks};
use dhlrs_wire::views;

use super::{conflict_rows, pump, remove, removed, removed_pumps, save, text_of};
use crate::bench::{path, set};
use crate::mesh::Mesh;

/// The labels are long, so that the Removes of 1,200 records exceed half a transaction.
fn label(number: usize) -> String {
    format!("{number:x<240}")
}

fn at(number: usize) -> String {
    format!("pumps.{}", label(number))
}

fn table(count: usize) -> Mesh {
    let mut mesh = Mesh::of(2);
    for first in (0..count).step_by(200) {
        let edits = (first..first + 200).map(|number| save(&at(number), &pump("old", 1)));
        mesh.nodes[0].write(edits.collect()).unwrap();
    }
    mesh.meet(&[0, 1]);
    mesh
}

fn removes_whole(count: usize, removal: Vec<GuardedEdit>, left: &[&str]) {
    let mut mesh = table(count);
    let before = mesh.nodes[0].revision().number;
    mesh.nodes[0].write(removal).unwrap();
    mesh.restart(0);
    assert_eq!(mesh.nodes[0].revision().number, before + 1);
    for number in [7, count - 1] {
        mesh.nodes[1].set(&format!("{}.hours", at(number)), 31);
    }
    let unseen = save("pumps.unseen", &pump("new", 0));
    mesh.nodes[1].write(vec![unseen]).unwrap();
    mesh.meet(&[0, 1]);
    mesh.assert_equal();
    for node in &mut mesh.nodes {
        assert_eq!(removed_pumps(node), [pump("old", 31), pump("old", 31)]);
        let pumps = node.store.published().node(&path("pumps")).unwrap();
        let mut labels = Vec::from_iter(pumps.children().map(|child| child.label().as_str()));
        labels.sort_unstable();
        assert_eq!(labels, left);
    }
}

#[test]
fn a_large_bag_loses_its_records_whole_and_keeps_unseen_ones() {
    removes_whole(1_200, vec![remove("pumps")], &["unseen"]);
    let transaction = vec![set("pumps", Branch::new()), set("emptied", true)];
    removes_whole(1_200, transaction, &["unseen"]);
}

#[test]
fn a_replacement_that_is_too_large_for_a_difference_removes_records_whole() {
    let one = BTreeMap::from([("other", pump("new", 0))]);
    removes_whole(2_200, vec![save("pumps", &one)], &["other", "unseen"]);
}

#[test]
fn a_removal_may_exceed_one_record_of_the_log() {
    removes_whole(18_000, vec![remove("pumps")], &["unseen"]);
}

#[test]
fn a_record_of_many_fields_is_removed_whole() {
    let mut mesh = Mesh::of(2);
    let mut fields = BTreeMap::from_iter((0..3_000).map(|number| (format!("f{number}"), number)));
    mesh.nodes[0].write(vec![save("wide", &fields)]).unwrap();
    mesh.meet(&[0, 1]);
    mesh.nodes[0].remove("wide");
    mesh.nodes[1].set("wide.f7", -1);
    mesh.meet(&[0, 1]);
    fields.insert("f7".to_owned(), -1);
    assert_eq!(mesh.nodes[1].shown("wide.f7"), None);
    let [(_, record)] = removed(&mut mesh.nodes[1]).try_into().unwrap();
    assert_eq!(record.to_type::<BTreeMap<String, i32>>().unwrap(), fields);
}

#[test]
fn each_listing_of_a_large_store_has_the_conflicts_of_that_moment() {
    let listed = |mesh: &mut Mesh| {
        mesh.meet(&[0, 1]);
        let rows = conflict_rows(&mut mesh.nodes[0]).into_iter();
        let mut conflicts = Vec::from_iter(rows.map(|row| {
            format!(
                "{} {}",
                text_of(&row, views::KIND),
                text_of(&row, views::PATH)
            )
        }));
        conflicts.dedup();
        conflicts
    };
    let item = |number: usize| format!("todo.00000000-0000-0000-0000-{number:012}");
    let mut mesh = table(800);
    let list = Edit::SetAttributes {
        path: path("todo"),
        attributes: marks::attribute(marks::SHAPE, "list"),
    };
    let edits = vec![set("todo", Branch::new()), list.into()];
    mesh.nodes[0].write(edits).unwrap();
    assert!(listed(&mut mesh).is_empty());

    let hours = format!("{}.hours", at(5));
    for (number, node) in mesh.nodes.iter_mut().enumerate() {
        node.set(&hours, 10 + number as i64);
        let card = super::append(&item(number), &BTreeMap::from([("id", "same")]));
        node.write(vec![card]).unwrap();
    }
    let conflicts = listed(&mut mesh);
    assert_eq!(conflicts.len(), 2, "{conflicts:?}");
    assert_eq!(conflicts[0], format!("concurrent {hours}"));
    assert!(conflicts[1].starts_with("duplicate todo."));

    mesh.nodes[1].set(&hours, 12);
    assert_eq!(listed(&mut mesh), conflicts[1..]);
    mesh.nodes[0].set(&format!("{}.id", item(0)), "other");
    assert!(listed(&mut mesh).is_empty());
    mesh.nodes[0].set(&format!("{}.id", item(0)), "same");
    assert_eq!(listed(&mut mesh), conflicts[1..]);
}
