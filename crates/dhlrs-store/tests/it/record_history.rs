//! The event of a new record is listed as the Creates and Writes for which it stands.

use dhlrs_bag::{Branch, Label, Row};
use dhlrs_feed::Capability;
use dhlrs_wire::{Drafts, DraftsRequest, EventRow, HistoryCursor, RefusalKind, Reply, Request};

use crate::bench::{local, set};
use crate::drafts::{apply, withdrawn};
use crate::mesh::Mesh;
use crate::past::{all, history, shown_at, told};

fn record(fields: i64) -> Branch {
    let field = |n| Row::value(0, Label::new(&format!("f{n}")).unwrap(), n);
    Branch::from_rows((0..fields).map(field)).unwrap()
}

#[test]
fn each_field_has_its_rows_at_every_replica() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].set("r", record(2));
    mesh.nodes[0].set("r.f1", 7);
    mesh.meet(&[0, 1]);
    for node in &mut mesh.nodes {
        let of_field = ["set r.f1 7", "set r.f1 1", "create r.f1 "];
        assert_eq!(told(&all(node, "r.f1")), of_field);
        let rows = all(node, "r");
        assert_eq!(told(&rows[..3]), of_field);
        assert_eq!(
            told(&rows[3..]),
            ["set r.f0 0", "create r.f0 ", "create r "]
        );
        for row in &rows[1..] {
            assert_eq!(shown_at(node, "r.f1", row.stamp).as_deref(), Some("1"));
        }
        assert!(all(node, "r.f2").is_empty());
    }
}

#[test]
fn pages_that_end_inside_a_record_lose_no_row() {
    let mut mesh = Mesh::of(2);
    for (node, name) in [(0, "a"), (1, "b"), (0, "c")] {
        mesh.nodes[node].set(name, record(5));
    }
    mesh.meet(&[0, 1]);
    let node = &mut mesh.nodes[0];
    let whole = all(node, "");
    assert_eq!(whole.iter().filter(|row| !row.path.is_empty()).count(), 33);
    for limit in [1, 4] {
        let mut rows: Vec<EventRow> = Vec::new();
        while rows.len() < whole.len() {
            let before = rows.last().map(|row| HistoryCursor {
                stamp: row.stamp,
                dot: row.dot,
            });
            let page = history(node, "", before, limit).rows;
            assert!(!page.is_empty());
            rows.extend(page);
        }
        assert_eq!(rows, whole);
    }
    // A program pages by the timestamp alone.
    let own = Vec::from_iter(whole.iter().filter(|row| row.dot.feed == whole[0].dot.feed));
    assert!(own.is_sorted_by(|newer, older| newer.stamp > older.stamp));
}

#[test]
fn a_withdrawn_record_is_listed_by_field_and_reapplied() {
    let mut mesh = withdrawn(
        &[],
        vec![vec![set("r", record(700))]],
        Some(set("r.f3", -1)),
    );
    let node = &mut mesh.nodes[0];
    assert_eq!(node.shown("r.f699"), None);
    let (mut listed, mut after) = (Vec::new(), None);
    loop {
        let reply = node.ask(local(), Request::Drafts(DraftsRequest::List { after }));
        let Ok(Reply::Drafts(drafts)) = reply else {
            panic!("{reply:?}");
        };
        let Drafts::List { rows, next } = *drafts else {
            panic!("{drafts:?}");
        };
        listed.extend(rows.into_iter().map(|draft| draft.event));
        after = next;
        if after.is_none() {
            break;
        }
    }
    listed.retain(|row| row.path.starts_with('r'));
    let values = listed.iter().filter_map(|row| row.value.as_ref()?.as_int());
    assert!(values.eq(0..700));
    assert_eq!(listed.len(), 1_401);
    assert_eq!(apply(node, true).left_out, 1_401);
    assert_eq!(apply(node, false).applied, 1_401);
    assert_eq!(node.shown("r.f699").as_deref(), Some("699"));
}

#[test]
fn a_grant_for_one_field_covers_a_record_with_only_that_field() {
    let mut mesh = Mesh::with_root(1, None);
    mesh.join(2);
    let prefix = Vec::from(["r", "f0"].map(|label| Label::new(label).unwrap()));
    mesh.grant(
        2,
        Capability {
            prefix,
            ..Capability::default()
        },
    );
    mesh.link(0, 1);
    mesh.settle();
    let refusal = mesh.nodes[1].write(vec![set("r", record(2))]).unwrap_err();
    assert_eq!(refusal.kind(), RefusalKind::NotGranted);
    assert!(
        refusal.to_string().contains("does not cover r.f1:"),
        "{refusal}"
    );
    mesh.nodes[1].set("r", record(1));
    mesh.settle();
    assert_eq!(mesh.nodes[0].shown("r.f0").as_deref(), Some("0"));
}
