//! A copy that was cut off takes a new key, and its old state is compared with that of the base.

use std::collections::BTreeMap;

use dhlrs_bag::Edit;
use dhlrs_feed::Capability;
use dhlrs_store::{PastReader, RejoinProgress};
use dhlrs_wire::{ControlRequest, DraftCause, EventAction, OtherEvent, Request};

use crate::bench::{intent, local, path, set};
use crate::drafts;
use crate::kept_conflicts::{compact, conflicts, in_conflict};
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

mod lost_writes;

pub(crate) fn author(at: usize) -> u8 {
    u8::try_from(at + 1).unwrap()
}

impl Mesh {
    pub(crate) fn restore_base(&mut self, backup: &[Vec<u8>]) {
        self.nodes[0].disk = backup.to_vec();
        self.nodes[0].image = None;
        self.restart_as(0, true);
    }

    pub(crate) fn adopt_head(&mut self) {
        let (number, id) = self.nodes[0].store.replica().control_log().unwrap().head();
        self.decide(ControlRequest::Adopt { number, id }).unwrap();
    }

    /// Acts like the use of a new invitation. Returns the new replica.
    pub(crate) fn invite_again(&mut self, old: usize) -> usize {
        self.adopt_head();
        // The backup may be older than the key.
        _ = self.decide(ControlRequest::Evict {
            author: key(author(old)),
        });
        let new = self.nodes.len();
        self.join(author(new));
        self.nodes[new].now = self.nodes[0].now;
        self.nodes[new].continues = self.nodes[old].continues;
        self.grant(author(new), Capability::default());
        self.start_with_old_copy(new, old);
        new
    }

    pub(crate) fn start_with_old_copy(&mut self, new: usize, old: usize) {
        self.restart(new);
        let keys = self.config(author(old)).replication.unwrap().keys;
        let mut reader = PastReader::of_whole_log(self.nodes[old].store.address(), keys);
        for record in &self.nodes[old].disk {
            reader.record(record).unwrap();
        }
        let copies = Vec::from_iter(reader.into_old_replica().unwrap());
        self.nodes[new].store.rejoin_from(copies);
    }

    fn bring_back(&mut self, old: usize) -> usize {
        let new = self.invite_again(old);
        assert_eq!(self.nodes[new].problems(), ["join_incomplete"]);
        self.link(0, new);
        self.settle();
        assert_eq!(
            self.nodes[new].store.replica().rejoin_progress(),
            Some(RejoinProgress::Done)
        );
        new
    }

    /// The values and removals among the drafts.
    fn drafted(&mut self, at: usize) -> Vec<String> {
        let rows = drafts::list(&mut self.nodes[at])
            .into_iter()
            .map(|row| row.event);
        let rows = rows.filter(|row| matches!(row.action, EventAction::Set | EventAction::Remove));
        let mut paths = Vec::from_iter(rows.map(|row| row.path));
        paths.sort();
        paths
    }

    fn at_base(&self, path: &str) -> String {
        self.nodes[0].shown(path).unwrap_or_default()
    }
}

/// Two phones that a restore has cut off. Marks have compacted the writes of `lost`, which the backup lacks.
fn cut_off(lost: impl FnOnce(&mut Mesh)) -> Mesh {
    let mut mesh = Mesh::around_root(3);
    for well in ["east", "west", "south"] {
        mesh.nodes[0].set(&format!("wells.{well}.depth"), 10);
    }
    mesh.nodes[1].add("litres", 5).unwrap();
    let_the_root_mark(&mut mesh);
    let backup = mesh.nodes[0].disk.clone();
    lost(&mut mesh);
    let_the_root_mark(&mut mesh);
    mesh.cut(0, 1);
    mesh.cut(0, 2);
    mesh.restore_base(&backup);
    mesh.adopt_head();
    mesh.settle();
    mesh
}

#[test]
fn own_writes_return_and_those_of_others_are_drafts_until_they_arrive() {
    let mut mesh = cut_off(|mesh| {
        mesh.nodes[1].set("wells.east.depth", 11);
        mesh.nodes[1].add("litres", 7).unwrap();
        mesh.nodes[2].set("wells.north.depth", 40);
    });
    mesh.nodes[1].remove("wells.south");
    let rename = Edit::Move {
        path: path("wells.west"),
        to: path("dry"),
        position: None,
    };
    mesh.nodes[1].write(vec![rename.into()]).unwrap();
    let anna = mesh.bring_back(1);
    let paths = [
        "wells.east.depth",
        "litres",
        "wells.south.depth",
        "dry.depth",
        "wells.north.depth",
    ];
    assert_eq!(
        paths.map(|path| mesh.at_base(path)),
        ["11", "12", "", "10", ""]
    );
    assert_eq!(mesh.drafted(anna), ["wells.north.depth"]);
    let count = format!("shows: {}", drafts::list(&mut mesh.nodes[anna]).len());
    assert!(
        mesh.nodes[anna]
            .warnings()
            .iter()
            .any(|warning| warning.ends_with(&count))
    );
    assert_eq!(
        drafts::list(&mut mesh.nodes[anna])[0].event.dot.feed.author,
        key(3)
    );

    let ben = mesh.bring_back(2);
    assert_eq!(mesh.at_base("wells.north.depth"), "40");
    mesh.nodes[0].set("wells.north.depth", 41);
    mesh.settle();
    mesh.restart(anna);
    assert!(mesh.drafted(anna).is_empty() && mesh.drafted(ben).is_empty());
}

#[test]
fn a_draft_of_another_author_stays_while_one_of_its_fields_has_no_later_write() {
    let mut mesh = Mesh::around_root(3);
    mesh.cut(0, 1);
    mesh.cut(0, 2);
    let order = vec![set("dam.site", 1), set("dam.state", 1)];
    mesh.nodes[1].write(order).unwrap();
    mesh.meet(&[1, 2]);
    mesh.decide(ControlRequest::Evict { author: key(2) })
        .unwrap();
    mesh.link(0, 2);
    for (field, count) in [("dam.state", 2), ("dam.site", 0)] {
        mesh.nodes[0].set(field, 2);
        mesh.settle();
        assert_eq!(mesh.drafted(2).len(), count, "{field}");
    }
}

#[test]
fn a_transaction_stays_a_draft_if_the_base_has_changed_or_removed_its_place() {
    let mut mesh = cut_off(|mesh| _ = mesh.nodes[1].set("wells.west.pump", "new"));
    mesh.nodes[1]
        .write(vec![set("wells.east.depth", 12), set("checked", true)])
        .unwrap();
    mesh.nodes[0].set("wells.east.depth", 13);
    mesh.nodes[0].set("wells.south.depth", 14);
    mesh.nodes[0].remove("wells.west");
    for author in [key(2), key(3)] {
        mesh.decide(ControlRequest::Evict { author }).unwrap();
    }
    let_the_root_mark(&mut mesh);
    let anna = mesh.bring_back(1);
    assert_eq!(
        mesh.drafted(anna),
        ["checked", "wells.east.depth", "wells.west.pump"]
    );
    assert_eq!(drafts::apply(&mut mesh.nodes[anna], true).applied, 0);
    drafts::apply(&mut mesh.nodes[anna], false);
    mesh.settle();
    assert_eq!(mesh.at_base("wells.east.depth"), "12");
}

#[test]
fn a_loser_that_the_base_lists_is_no_draft() {
    for is_compacted_in_backup in [true, false] {
        let (mut mesh, listed) = in_conflict();
        if is_compacted_in_backup {
            compact(&mut mesh);
        }
        let backup = mesh.nodes[0].disk.clone();
        mesh.nodes[1].set("fence", "mended");
        compact(&mut mesh);
        mesh.cut(0, 1);
        mesh.restore_base(&backup);
        mesh.adopt_head();
        mesh.decide(ControlRequest::Evict { author: key(2) })
            .unwrap();
        compact(&mut mesh);
        let anna = mesh.bring_back(1);
        drafts::apply(&mut mesh.nodes[anna], false);
        mesh.settle();
        assert_eq!(
            mesh.at_base("gate.state"),
            "open",
            "{is_compacted_in_backup}"
        );
        assert_eq!(conflicts(&mut mesh.nodes[0]), listed);
    }
}

#[test]
fn after_a_revocation_nothing_is_written_again() {
    for has_heard in [false, true] {
        let mut mesh = Mesh::around_root(2);
        mesh.cut(0, 1);
        mesh.nodes[1].set("gate", "open");
        mesh.decide(ControlRequest::Revoke { author: key(2) })
            .unwrap();
        if has_heard {
            mesh.meet(&[0, 1]);
        }
        let anna = mesh.bring_back(1);
        assert_eq!(mesh.at_base("gate"), "");
        assert_eq!(mesh.drafted(anna), ["gate"]);
        assert_eq!(
            drafts::list(&mut mesh.nodes[anna])[0].cause,
            DraftCause::Revoked
        );
    }
}

#[test]
fn a_repeated_comparison_writes_nothing() {
    let mut mesh = cut_off(|mesh| _ = mesh.nodes[2].set("road", "closed"));
    let mut ring = intent([0; 16], 0, vec![set("bell", 1)]);
    ring.emitted = vec![OtherEvent::new("bell.ring", vec![1]).unwrap(); 2];
    mesh.nodes[1]
        .ask(local(), Request::Write(Box::new(ring)))
        .unwrap();
    mesh.settle();
    let anna = mesh.bring_back(1);
    let state = mesh.nodes[0].store.state_hash();
    mesh.start_with_old_copy(anna, 1);
    mesh.settle();
    assert_eq!(mesh.nodes[0].store.state_hash(), state);
    assert_eq!(mesh.drafted(anna), ["road"]);
}

#[test]
fn differences_beyond_one_ticket_all_return() {
    let mut mesh = cut_off(|mesh| _ = mesh.nodes[1].set("road", "closed"));
    let page = "x".repeat(250_000);
    for number in 0..40 {
        mesh.nodes[1].set(&format!("pages.p{number}"), page.as_str());
    }
    let anna = mesh.bring_back(1);
    assert!((0..40).all(|number| mesh.at_base(&format!("pages.p{number}")) == page));
    assert!(mesh.drafted(anna).is_empty());
}

#[test]
fn an_older_tally_that_is_applied_offline_takes_no_add_away() {
    let mut mesh = cut_off(|mesh| _ = mesh.nodes[1].add("litres", 20).unwrap());
    mesh.nodes[1].add("litres", 100).unwrap();
    mesh.nodes[2].continues = true;
    let ben = mesh.bring_back(2);
    mesh.cut(0, ben);
    mesh.bring_back(1);
    drafts::apply(&mut mesh.nodes[ben], false);
    mesh.nodes[ben].add("litres", 1_000).unwrap();
    mesh.link(0, ben);
    let_the_root_mark(&mut mesh);
    assert_eq!(mesh.at_base("litres"), "1125");
}

#[test]
fn a_root_continues_after_a_fork_once_it_is_adopted() {
    let mut mesh = Mesh::with_root(2, Some(1));
    let backup = mesh.nodes[0].disk.clone();
    mesh.grant(9, Capability::default());
    mesh.meet(&[0, 1]);
    mesh.restore_base(&backup);
    mesh.adopt_head();
    mesh.settle();
    mesh.meet(&[0, 1]);
    assert!(!mesh.control(0).may_write);
    mesh.adopt_head();
    for number in 0..4 {
        mesh.restart(0);
        mesh.nodes[0].set("starts", number);
        let status = mesh.control(0);
        assert!(status.may_write && status.forked_at.is_some());
    }
}

#[test]
fn an_overruled_edit_that_the_backup_lacks_returns_as_a_draft_of_its_record() {
    let mut mesh = cut_off(|mesh| {
        let tank = BTreeMap::from([("level", 1), ("size", 9)]);
        mesh.nodes[0]
            .write(vec![Edit::set_from(path("tank"), &tank).unwrap().into()])
            .unwrap();
        mesh.settle();
        mesh.nodes[2].remove("tank");
        mesh.nodes[1].set("tank.level", 2);
    });
    let anna = mesh.bring_back(1);
    assert_eq!(mesh.drafted(anna), ["tank.level", "tank.size"]);
}
