//! Rare orders of events around the end of a feed. Each test first asserts that its situation has come about.

use dhlrs_bag::{ImageRow, Value};
use dhlrs_feed::{FeedId, Payload, TreeOp};
use dhlrs_reducer::Verdict;
use dhlrs_store::Output;
use dhlrs_wire::{ControlRequest, DraftCause};

use crate::bench::{Bench, resolvers};
use crate::drafts;
use crate::mesh::{Mesh, key, rooted};
use crate::rooted::let_the_root_mark;
use crate::rooted_adversity::met_a_copy;

fn first_feed(node: &Bench, author: u8) -> FeedId {
    let mut feeds = node.store.replica().feeds_held().map(|(feed, _)| feed);
    feeds.find(|feed| feed.author == key(author)).unwrap()
}

/// The verdicts of the stored events in the first feed of an author.
fn verdicts(node: &Bench, author: u8) -> Vec<Verdict> {
    let feed = first_feed(node, author);
    let events = node.store.replica().events_of(&feed);
    events.map(|stored| stored.verdict).collect()
}

/// Adds a replica with the key and the disk of an author.
fn copy_machine(mesh: &mut Mesh, author: u8) {
    let mut copy = Bench::of(rooted(author, None), resolvers());
    copy.disk = mesh.nodes[usize::from(author) - 1].disk.clone();
    copy.restart_as(rooted(author, None), resolvers());
    mesh.nodes.push(copy);
}

#[track_caller]
fn step_until(mesh: &mut Mesh, mut holds: impl FnMut(&mut Mesh) -> bool) {
    for _ in 0..1_000 {
        if holds(mesh) {
            return;
        }
        if !mesh.deliver_once() {
            mesh.nodes.iter_mut().for_each(|node| node.pass_ms(100));
        }
    }
    panic!("the situation has not come about");
}

#[track_caller]
fn assert_same_after_restart(mesh: &mut Mesh, at: usize) {
    let rows = |node: &Bench| -> Vec<ImageRow> { node.store.published().image().collect() };
    let before = rows(&mesh.nodes[at]);
    mesh.restart(at);
    assert!(mesh.nodes[at].store.is_open());
    assert_eq!(rows(&mesh.nodes[at]), before);
}

#[test]
fn a_control_record_and_its_withdrawal_are_one_revision() {
    let mut mesh = Mesh::with_root(3, None);
    mesh.meet(&[0, 1, 2]);
    mesh.nodes[2].set("withdrawn", 1);
    mesh.meet(&[1, 2]);
    mesh.nodes[1].set("on_top", 2);
    assert!(mesh.nodes[1].shown("withdrawn").is_some());
    let (author, before) = (key(3), mesh.nodes[1].revision().number);
    mesh.decide(ControlRequest::Evict { author }).unwrap();
    mesh.meet(&[0, 1]);
    assert_eq!(mesh.nodes[1].shown("withdrawn"), None);
    assert_eq!(mesh.nodes[1].shown("on_top").as_deref(), Some("2"));
    assert_eq!(mesh.nodes[1].revision().number, before + 1);
    assert_same_after_restart(&mut mesh, 1);
}

/// Replica 1 has written `mine` on top of a copy of machine 2. The root has closed that feed on the other branch, which is
/// later and takes several messages. It has also written `mine`, so a draft of that stays.
fn built_on_a_lost_branch() -> Mesh {
    let mut mesh = Mesh::with_root(3, None);
    mesh.meet(&[0, 1, 2]);
    copy_machine(&mut mesh, 3);
    (0..60).for_each(|n| _ = mesh.nodes[3].set("lost", n));
    mesh.meet(&[1, 3]);
    mesh.nodes.pop();
    mesh.nodes[1].set("mine", 7);
    mesh.settle();
    for n in 0..40 {
        mesh.nodes[2].set("listed", format!("{n:05}").repeat(8_000));
    }
    mesh.meet(&[0, 2]);
    mesh.nodes[0].set("mine", 8);
    let author = key(3);
    mesh.decide(ControlRequest::Evict { author }).unwrap();
    mesh
}

#[track_caller]
fn assert_mine_is_a_draft(node: &mut Bench) {
    let mut drafts = drafts::list(node).into_iter();
    let mine = drafts.find(|draft| draft.event.path == "mine");
    assert_eq!(mine.map(|draft| draft.cause), Some(DraftCause::LostBranch));
    let warnings = node.warnings();
    assert!(warnings.iter().any(|line| line.contains("drafts list")));
}

#[test]
fn a_write_that_depends_on_a_lost_branch_becomes_a_draft() {
    let mut mesh = built_on_a_lost_branch();
    mesh.meet(&[0, 1]);
    assert_eq!(verdicts(&mesh.nodes[1], 2), [Verdict::Void; 2]);
    assert_mine_is_a_draft(&mut mesh.nodes[1]);
}

#[test]
fn a_waiting_write_voided_by_a_compaction_point_becomes_a_draft() {
    for begins_at_mark in [false, true] {
        let mut mesh = built_on_a_lost_branch();
        mesh.link(0, 1);
        step_until(&mut mesh, |mesh| !verdicts(&mesh.nodes[0], 2).is_empty());
        mesh.cut(0, 1);
        let_the_root_mark(&mut mesh);
        assert_eq!(verdicts(&mesh.nodes[0], 2), [], "the Mark lists them");
        assert_eq!(verdicts(&mesh.nodes[1], 2), [Verdict::Waits; 2]);
        if begins_at_mark {
            mesh.restart(0);
        }
        mesh.meet(&[0, 1]);
        assert_eq!(mesh.fetched_bytes > 0, begins_at_mark);
        assert_mine_is_a_draft(&mut mesh.nodes[1]);
    }
}

#[test]
fn an_acknowledgement_that_has_to_wait_is_written_once() {
    let build = |mesh: &mut Mesh| _ = mesh.nodes[1].set("mine", 7);
    let mesh = met_a_copy([&["b"]; 3], false, build);
    let feed = first_feed(&mesh.nodes[1], 2);
    let events = mesh.nodes[1].store.replica().events_of(&feed);
    let seen = events.filter(|stored| stored.event.payload == Payload::Seen);
    let seen: Vec<_> = seen.map(|stored| stored.verdict).collect();
    assert_eq!(seen, [Verdict::Waits]);
}

#[test]
fn a_feed_that_was_left_may_come_back_from_others() {
    let mut mesh = Mesh::with_root(3, None);
    mesh.meet(&[0, 1, 2]);
    let backup = mesh.nodes[1].disk.clone();
    mesh.nodes[1].set("before", 1);
    mesh.meet(&[1, 2]);
    mesh.nodes[1].disk = backup;
    mesh.restart(1);
    mesh.nodes[1].set("after", 2);
    mesh.meet(&[1, 2]);
    let drafts = drafts::list(&mut mesh.nodes[1]);
    assert_eq!(drafts[0].cause, DraftCause::Overtaken);
    assert_eq!(mesh.nodes[1].shown("before").as_deref(), Some("1"));
    assert_same_after_restart(&mut mesh, 1);
}

/// Replicas 1 and 3 keep all history. If 1 began at the Mark, it would have neither events nor a checkpoint for others.
#[test]
fn a_checkpoint_that_arrives_after_its_events_is_dropped() {
    let mut mesh = Mesh::with_root(1, None);
    for author in 2..=4 {
        let mut config = rooted(author, None);
        config.replication.as_mut().unwrap().retains_all = author != 3;
        mesh.nodes.push(Bench::of(config, resolvers()));
    }
    mesh.link(0, 2);
    mesh.link(0, 3);
    mesh.nodes[0].set("a", 1);
    let_the_root_mark(&mut mesh);
    mesh.link(1, 2);
    let mut delayed = Vec::new();
    step_until(&mut mesh, |mesh| {
        let is_request = |output: &mut Output| matches!(output, Output::OutgoingRequest { .. });
        delayed.extend(mesh.nodes[1].outputs.extract_if(.., is_request));
        !delayed.is_empty()
    });
    mesh.meet(&[1, 3]);
    mesh.assert_equal();
    assert_eq!(mesh.fetched_bytes, 0);
    mesh.nodes[1].outputs.extend(delayed);
    mesh.settle();
    assert!(mesh.fetched_bytes > 0);
    mesh.join(5);
    mesh.meet(&[1, 4]);
    mesh.assert_equal();
}

#[test]
fn drafts_of_a_clone_do_not_replace_those_of_its_twin() {
    let mut mesh = Mesh::with_root(3, None);
    mesh.meet(&[0, 1, 2]);
    copy_machine(&mut mesh, 2);
    for (at, value) in [(0, "root"), (1, "twin"), (3, "clone")] {
        mesh.nodes[at].set("b", value);
    }
    mesh.meet(&[3, 2]);
    mesh.meet(&[2, 1]);
    assert_eq!(mesh.nodes[1].shown("b").as_deref(), Some("clone"));
    let author = key(2);
    mesh.decide(ControlRequest::Evict { author }).unwrap();
    mesh.meet(&[0, 1]);
    assert_eq!(verdicts(&mesh.nodes[1], 2), [], "both are withdrawn");
    let drafts = mesh.nodes[1].store.replica().draft_events();
    let values = drafts.filter_map(|event| match &event.payload {
        Payload::Tree(TreeOp::Write { value, .. }) => Some(value),
        _ => None,
    });
    assert_eq!(Vec::from_iter(values), [&Value::from("twin")]);
}

#[test]
fn a_proof_that_comes_before_the_runs_below_it_leaves_nothing_waiting() {
    let mut mesh = Mesh::with_clone(4);
    for (at, node) in mesh.nodes[..2].iter_mut().enumerate() {
        for n in 0..40 {
            node.set("shared", format!("{n:05}").repeat(8_000));
        }
        node.set(&format!("fork{at}"), 1);
    }
    mesh.meet(&[0, 2, 1]);
    mesh.nodes[2].set("shared", "on top");
    mesh.meet(&[0, 2, 1]);
    mesh.link(2, 3);
    step_until(&mut mesh, |mesh| {
        let store = &mesh.nodes[3].store;
        let mut ends = store.replica().feeds_closed();
        ends.any(|(feed, end)| (store.replica().events_of(&feed).count() as u64) < end)
    });
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[3].shown("shared").as_deref(), Some("on top"));
}

const HOUR_MS: u64 = 3_600_000;

/// Both replicas show the value, and no feed has ended.
#[track_caller]
fn assert_nothing_withdrawn(mesh: &mut Mesh, value: i64) {
    for node in &mut mesh.nodes {
        assert_eq!(node.shown("level"), Some(value.to_string()));
        assert_eq!(node.store.replica().feeds_closed().count(), 0);
        assert_eq!(drafts::count(node), 0);
    }
}

#[test]
fn a_clock_that_is_set_back_in_steps_ends_no_feed() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].now.wall_ms += 4 * HOUR_MS;
    for value in 0..4 {
        mesh.nodes[0].now.wall_ms -= HOUR_MS;
        mesh.nodes[0].set("level", value);
        mesh.meet(&[0, 1]);
        assert_nothing_withdrawn(&mut mesh, value);
    }
}

#[test]
fn a_clock_that_stands_still_behind_another_holds_back_no_write() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].now.wall_ms += HOUR_MS;
    mesh.nodes[0].set("level", 0);
    mesh.link(0, 1);
    mesh.settle();
    for value in 1..4 {
        mesh.nodes[1].set("level", value);
        // No time passes.
        mesh.deliver();
        assert_nothing_withdrawn(&mut mesh, value);
    }
}
