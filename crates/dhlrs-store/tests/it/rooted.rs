//! Stores with a root: one process decides who writes and where history is compacted, the others go on without it.

use dhlrs_bag::{Edit, Label};
use dhlrs_feed::{Capability, Operations};
use dhlrs_wire::{
    AuthorStanding, ControlRequest, OtherEvent, ReadTree, RefusalKind, Request, View,
};

use crate::bench::{intent, local, page, path, read, set};
use crate::drafts;
use crate::mesh::{Mesh, key};

/// Long enough for the root to look whether there is something to mark.
pub(crate) fn let_the_root_mark(mesh: &mut Mesh) {
    mesh.settle();
    for _ in 0..3 {
        mesh.nodes.iter_mut().for_each(|node| node.pass_ms(600_000));
        mesh.settle();
    }
}

#[test]
fn a_member_with_a_grant_writes_and_others_only_read() {
    let mut mesh = Mesh::with_root(2, None);
    mesh.join(3);
    mesh.link(0, 1);
    mesh.link(1, 2);
    mesh.settle();
    mesh.nodes[0].set("orders.o1", 1);
    mesh.nodes[1].set("orders.o2", 2);
    mesh.settle();
    let refused = mesh.nodes[2].write(vec![set("orders.o3", 3)]).unwrap_err();
    assert_eq!(refused.kind(), RefusalKind::NotGranted);
    assert!(
        refused
            .message()
            .contains(&format!("dhlrs grant '//orders' {}", key(3)))
    );
    assert_eq!(mesh.nodes[2].shown("orders.o2").as_deref(), Some("2"));
    assert_eq!(mesh.control(2).standing.author, AuthorStanding::NotGranted);
    mesh.grant(3, Capability::default());
    mesh.settle();
    mesh.nodes[2].set("orders.o3", 3);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].shown("orders.o3").as_deref(), Some("3"));
}

#[test]
fn a_write_outside_of_the_grant_is_refused() {
    let mut mesh = Mesh::with_root(1, None);
    mesh.join(2);
    mesh.link(0, 1);
    mesh.nodes[0].set("teams.b.plan", "rest");
    mesh.grant(
        2,
        Capability {
            prefix: vec![Label::new("teams").unwrap(), Label::new("a").unwrap()],
            operations: Operations::ALL,
            ..Capability::default()
        },
    );
    mesh.settle();
    mesh.nodes[1].set("teams.a.plan", "go");
    let outside = [
        Edit::set(path("teams.b.plan"), "go"),
        Edit::set(path("teams?colour"), "red"),
        Edit::Remove {
            path: path("teams"),
        },
        Edit::Move {
            path: path("teams.b.plan"),
            to: path("teams.a.other"),
            position: None,
        },
        Edit::Move {
            path: path("teams.a.plan"),
            to: path("plan"),
            position: None,
        },
    ];
    for edit in outside {
        let refused = mesh.nodes[1].write(vec![edit.into()]).unwrap_err();
        assert_eq!(refused.kind(), RefusalKind::NotGranted, "{refused}");
    }
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].shown("teams.a.plan").as_deref(), Some("go"));
    assert_eq!(mesh.nodes[0].shown("teams.b.plan").as_deref(), Some("rest"));
}

#[test]
fn a_last_child_is_removed_without_a_grant_for_its_bag() {
    let mut mesh = Mesh::with_root(1, None);
    mesh.join(2);
    mesh.link(0, 1);
    mesh.nodes[0].set("teams?colour", "red");
    let prefix = ["teams", "west"].map(|label| Label::new(label).unwrap());
    let capability = Capability {
        prefix: prefix.into(),
        ..Capability::default()
    };
    mesh.grant(2, capability);
    mesh.settle();
    mesh.nodes[1].set("teams.west", 1);
    let path = path("teams.west");
    mesh.nodes[1]
        .write(vec![Edit::Remove { path }.into()])
        .unwrap();
    mesh.settle();
    assert_eq!(mesh.nodes[0].shown("teams.west"), None);
}

#[test]
fn the_parents_of_a_granted_path_need_not_exist() {
    let mut mesh = Mesh::with_root(1, None);
    mesh.join(2);
    mesh.link(0, 1);
    let prefix = ["teams", "north"].map(|label| Label::new(label).unwrap());
    mesh.grant(
        2,
        Capability {
            prefix: prefix.into(),
            ..Capability::default()
        },
    );
    mesh.settle();
    let alone = mesh.nodes[1].write(vec![set("teams.south", 1)]);
    assert_eq!(alone.unwrap_err().kind(), RefusalKind::NotGranted);
    mesh.nodes[1].set("teams.north.wells", 3);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(
        mesh.nodes[0].shown("teams.north.wells").as_deref(),
        Some("3")
    );
}

#[test]
fn history_is_compacted_where_all_have_seen_it() {
    let mut mesh = Mesh::with_root(3, None);
    mesh.link(0, 1);
    mesh.link(1, 2);
    mesh.settle();
    for n in 0..400 {
        for (at, node) in mesh.nodes[..3].iter_mut().enumerate() {
            node.set(&format!("counts.n{at}"), n);
        }
        if n % 50 == 0 {
            mesh.settle();
        }
    }
    let_the_root_mark(&mut mesh);
    mesh.assert_equal();
    let status = mesh.control(0);
    assert!(status.standing.mark > 4, "{status:?}");
    assert!(
        status.rows.iter().all(|row| row.marked >= 400),
        "{status:?}"
    );
    for at in 0..3 {
        let events: usize = mesh.nodes[at]
            .store
            .replica()
            .feeds_held()
            .map(|(feed, _)| mesh.nodes[at].store.replica().events_of(&feed).count())
            .sum();
        assert!(events < 40, "replica {at} keeps {events} events");
        assert_eq!(mesh.control(at).standing.reduced, status.standing.number);
    }
    for at in 0..3 {
        mesh.restart(at);
        mesh.nodes[at].set(&format!("counts.n{at}"), "again");
    }
    mesh.settle();
    mesh.assert_equal();
    assert!((0..3).all(|at| drafts::count(&mut mesh.nodes[at]) == 0));
}

#[test]
fn field_records_keep_a_store_from_being_compacted() {
    let mut mesh = Mesh::around_root(2);
    let mut note = intent([0; 16], 0, vec![set("a", 1)]);
    let payload = br#"{"record_id":"r1","text":"dry"}"#.to_vec();
    note.emitted = vec![OtherEvent::new("note.add", payload).unwrap()];
    let note = Request::Write(Box::new(note));
    mesh.nodes[1].ask(local(), note).unwrap();
    let_the_root_mark(&mut mesh);
    let warnings = mesh.nodes[0].warnings().join("\n");
    assert_eq!(warnings.matches("history is not compacted").count(), 1);
    mesh.restart(1);
    let mut request = read("", 1, View::Stored);
    if let Request::Read(read) = &mut request {
        read.tree = ReadTree::Reduced(dhlrs_bag::Name::new("records").unwrap());
    }
    let records = page(mesh.nodes[1].ask(local(), request).unwrap());
    assert!(format!("{records:?}").contains("r1"), "{records:?}");
}

#[test]
fn a_newcomer_begins_at_the_last_compaction_point() {
    let mut mesh = Mesh::with_root(2, Some(300));
    mesh.link(0, 1);
    mesh.settle();
    for n in 0..2_000_i64 {
        mesh.nodes[(n % 2) as usize].set(&format!("counts.n{}", n % 7), n);
    }
    let_the_root_mark(&mut mesh);
    mesh.join(3);
    mesh.grant(3, Capability::default());
    mesh.settle();
    mesh.bytes = 0;
    mesh.link(1, 2);
    mesh.settle();
    mesh.assert_equal();
    // Seven values, and the ids of the events since the Mark before: others may still name them.
    assert!(mesh.fetched_bytes < 80_000, "{} bytes", mesh.fetched_bytes);
    assert!(mesh.bytes < 20_000, "{} bytes", mesh.bytes);
    mesh.nodes[2].set("counts.new", 1);
    mesh.settle();
    mesh.assert_equal();
    mesh.restart(2);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].shown("counts.new").as_deref(), Some("1"));
}

#[test]
fn an_evicted_author_is_reopened_and_reapplies_uncontested_writes() {
    let mut mesh = Mesh::around_root(3);
    mesh.nodes[2].set("a", 1);
    mesh.settle();
    mesh.cut(0, 2);
    for path in ["b", "c"] {
        mesh.nodes[2].set(path, 2);
    }
    mesh.nodes[1].set("c", 3);
    mesh.settle();
    mesh.decide(ControlRequest::Evict { author: key(3) })
        .unwrap();
    mesh.link(0, 2);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[0].shown("a").as_deref(), Some("1"));
    assert_eq!(mesh.nodes[1].shown("b").as_deref(), Some("2"));
    assert_eq!(mesh.nodes[1].shown("c").as_deref(), Some("3"));
    assert_eq!(drafts::count(&mut mesh.nodes[2]), 2, "made, and written");
    mesh.nodes[2].set("d", 4);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[1].shown("d").as_deref(), Some("4"));
}

#[test]
fn a_revoked_author_cannot_write() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[1].set("a", 1);
    mesh.settle();
    mesh.decide(ControlRequest::Revoke { author: key(2) })
        .unwrap();
    mesh.settle();
    let refused = mesh.nodes[1].write(vec![set("a", 2)]).unwrap_err();
    assert_eq!(refused.kind(), RefusalKind::NotGranted);
    assert_eq!(mesh.control(1).standing.author, AuthorStanding::Revoked);
    let grant = ControlRequest::Grant {
        author: key(2),
        capability: Capability::default(),
    };
    let refused = mesh.decide(grant).unwrap_err();
    assert_eq!(refused.kind(), RefusalKind::NotGranted);
    mesh.assert_equal();
}

#[test]
fn another_grant_takes_the_place_of_the_first() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[1].set("a", 1);
    mesh.settle();
    let capability = Capability {
        prefix: vec![Label::new("b").unwrap()],
        ..Capability::default()
    };
    mesh.grant(2, capability.clone());
    mesh.settle();
    mesh.grant(2, capability);
    mesh.settle();
    assert_eq!(
        mesh.control(0).rows.len(),
        3,
        "the same twice is granted once"
    );
    let refused = mesh.nodes[1].write(vec![set("a", 2)]).unwrap_err();
    assert_eq!(refused.kind(), RefusalKind::NotGranted);
    mesh.nodes[1].set("b", 2);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(drafts::count(&mut mesh.nodes[1]), 0);
}

#[test]
fn an_idle_author_acknowledges_compaction_points_after_another_grant() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[1].set("own", 1);
    let mut marks = Vec::new();
    for round in 0..3_u64 {
        for n in 0..1_200 {
            mesh.nodes[0].set("count", (round * 10_000 + n) as i64);
        }
        mesh.settle();
        let_the_root_mark(&mut mesh);
        let standing = mesh.control(0).standing;
        assert_eq!(standing.reduced, standing.number);
        marks.push(standing.mark);
        let capability = Capability {
            feed_bytes_max: Some(1_000_000 + round),
            ..Capability::default()
        };
        mesh.grant(2, capability);
        mesh.settle();
    }
    assert!(marks[0] < marks[1] && marks[1] < marks[2], "{marks:?}");
}

#[test]
fn idle_replicas_that_only_a_courier_links_come_to_rest() {
    const COURIER: usize = 3;
    let mut mesh = Mesh::with_root(3, None);
    mesh.join(4);
    mesh.meet(&[1, 0, 2]);
    for (at, path) in ["base", "north", "south"].into_iter().enumerate() {
        mesh.nodes[at].set(path, 1);
    }
    let mut rounds = Vec::new();
    for _ in 0..12 {
        for host in [1, 2, 0] {
            mesh.meet(&[COURIER, host]);
            // The worst moment for a Mark: the courier has just left.
            let_the_root_mark(&mut mesh);
        }
        let events = crate::feeds::feeds(&mut mesh.nodes[0]).events;
        rounds.push((mesh.control(0).standing.mark, events));
    }
    // The root's last Mark settles the one that lists the writes.
    assert_eq!(rounds[11].0, rounds[0].0 + 1, "{rounds:?}");
    assert_eq!(rounds[4], rounds[11], "{rounds:?}");
    mesh.assert_equal();
}

#[test]
fn an_evicted_author_can_be_revoked() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[1].set("a", 1);
    mesh.settle();
    mesh.cut(0, 1);
    let author = key(2);
    mesh.decide(ControlRequest::Evict { author }).unwrap();
    mesh.decide(ControlRequest::Revoke { author }).unwrap();
    mesh.link(0, 1);
    mesh.settle();
    assert_eq!(mesh.control(1).standing.author, AuthorStanding::Revoked);
    assert_eq!(mesh.control(0).asks, 0);
    mesh.assert_equal();
}
