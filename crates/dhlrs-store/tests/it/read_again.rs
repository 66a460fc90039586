//! After any history, a replica that rereads its disk recovers the same state.

use dhlrs_clock::Stamp;
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_store::Input;
use dhlrs_wire::{Intent, OtherEvent, Request, Selection};

use crate::bench::{Bench, intent, local, path, resolvers};
use crate::drafts::{self, forked};
use crate::mesh::{Mesh, replicated};

/// The store dies between any two tickets: head, drafts and hash are those of the live one.
#[test]
fn a_replay_gives_the_live_state_after_closes_and_drafts() {
    let mut mesh = forked();
    for (at, node) in mesh.nodes[..3].iter_mut().enumerate() {
        let hash = node.store.state_hash();
        let revision = node.revision();
        let kept = drafts::count(node);
        let status = crate::feeds::feeds(node);
        let author = if at == 2 { 3 } else { 1 };
        node.restart_as(replicated(author, true), resolvers());
        assert!(node.store.is_open());
        assert_eq!(node.store.state_hash(), hash);
        assert_eq!(node.revision(), revision);
        assert_eq!(drafts::count(node), kept);
        let again = crate::feeds::feeds(node);
        let row =
            |row: &dhlrs_wire::FeedRow| (row.feed, row.held, row.reduced, row.head, row.standing);
        assert_eq!(
            again.rows.iter().map(row).collect::<Vec<_>>(),
            status.rows.iter().map(row).collect::<Vec<_>>()
        );
        assert_eq!(again.own, status.own);
    }
}

/// The peer that has the runs below a fork is reached after the one that told of it.
#[test]
fn a_proof_that_comes_before_the_runs_below_it_voids_none_of_them() {
    let mut mesh = forked();
    let hash = mesh.nodes[2].store.state_hash();
    mesh.nodes.push(Bench::of(replicated(9, true), resolvers()));
    mesh.link(2, 3);
    mesh.settle();
    assert_eq!(mesh.nodes[3].store.state_hash(), hash);
}

/// A failed sync at every ticket: what is read again is what goes on.
#[test]
fn a_sync_that_fails_now_and_then_leaves_replicas_that_agree() {
    let mut mesh = Mesh::of(3);
    mesh.link(0, 1);
    mesh.link(1, 2);
    for n in 0..60_usize {
        let at = n % 3;
        mesh.nodes[at].at_once = false;
        mesh.nodes[at].set_later(&format!("n{}", n % 7), n as i64);
        mesh.deliver();
        mesh.nodes[at].at_once = true;
        if mesh.nodes[at].out.is_some() {
            if n % 4 == 1 {
                let out = mesh.nodes[at].out.take();
                if n % 8 == 1 {
                    mesh.nodes[at].disk.extend(out.unwrap().1);
                }
                let message = "the disk is full".to_owned();
                mesh.nodes[at].handle(Input::PersistFailed { message });
                mesh.nodes[at].recover();
            } else {
                mesh.nodes[at].sync();
            }
        }
        if n % 9 == 0 {
            mesh.settle();
        }
        if n % 13 == 0 {
            let hash = mesh.nodes[at].store.state_hash();
            mesh.restart(at);
            assert_eq!(mesh.nodes[at].store.state_hash(), hash);
        }
    }
    mesh.settle();
    mesh.assert_equal();
}

/// A backup from before a fork: the proof comes before what stands below it.
#[test]
fn a_forked_feed_ends_where_the_proof_says_also_where_its_author_has_forgotten_more() {
    let mut mesh = Mesh::of(3);
    mesh.link(0, 2);
    mesh.nodes[0].set("a", 1);
    mesh.settle();
    let backup = mesh.nodes[0].disk.clone();
    mesh.nodes[0].set("b", 1);
    mesh.settle();
    mesh.nodes[0].set("c", 1);
    mesh.settle();
    mesh.nodes[1] = Bench::of(replicated(1, true), resolvers());
    mesh.nodes[1].disk = mesh.nodes[0].disk.clone();
    mesh.nodes[1].restart_as(replicated(1, true), resolvers());
    mesh.nodes[1].set("d", 2);
    mesh.nodes[0].set("d", 1);
    mesh.settle();
    mesh.link(1, 2);
    mesh.settle();
    assert_eq!(mesh.nodes[2].shown("c").as_deref(), Some("1"));
    mesh.cut(1, 2);
    mesh.nodes[0].disk = backup;
    mesh.restart(0);
    mesh.settle();
    assert_eq!(mesh.nodes[2].shown("c").as_deref(), Some("1"));
    mesh.nodes[0].set("e", 1);
    mesh.settle();
    for label in ["a", "b", "c", "e"] {
        assert_eq!(mesh.nodes[2].shown(label).as_deref(), Some("1"), "{label}");
    }
}

/// Data that is not on disk yet is invisible, even to reads of the past.
#[test]
fn a_read_of_the_past_shows_nothing_that_is_not_on_disk() {
    let mut mesh = Mesh::of(1);
    mesh.nodes[0].set("a", 1);
    mesh.nodes[0].at_once = false;
    mesh.nodes[0].set_later("a", 2);
    let stamp = Stamp::new(2_000_000, 0).unwrap();
    let request = Request::Read(Box::new(dhlrs_wire::Read {
        selection: Selection::Path(path("")),
        depth: 5,
        view: dhlrs_wire::View::Stored,
        arguments: dhlrs_bag::Attributes::new(),
        tree: dhlrs_wire::ReadTree::Past(stamp),
    }));
    let id = mesh.nodes[0].request_of(local(), request);
    let answer = mesh.nodes[0].answer(id);
    assert!(answer.is_none(), "{answer:?}");
}

/// Any ticket, any order, clocks that jump: what is on disk is what was live.
#[test]
fn a_replay_equals_the_live_state() {
    for seed in 5..repetitions(9, 12_u64) {
        let mut random = Random::new(seed);
        let mut pick = move |end| random.roll(end);
        let window = [None, Some(2), Some(9)][pick(3) as usize];
        let mut mesh = Mesh::with_window(3, window);
        mesh.link(0, 1);
        mesh.link(1, 2);
        for step in 0..120_u64 {
            let at = pick(3) as usize;
            match pick(12) {
                0 => mesh.settle(),
                1 => mesh.restart(at),
                2 => mesh.nodes[at].now.wall_ms += 3_000_000,
                3 | 4 => {
                    mesh.nodes[at].now.wall_ms -=
                        mesh.nodes[at].now.wall_ms.saturating_sub(1_000_000) / 2
                }
                5 => {
                    mesh.nodes[at].pass_ms(40_000);
                }
                6 => {
                    let edit = dhlrs_bag::Edit::Remove {
                        path: path(&format!("n{}", pick(4))),
                    };
                    let _ = mesh.nodes[at].write(vec![edit.into()]);
                }
                7 => {
                    mesh.nodes[at].at_once = false;
                    let edits = vec![crate::bench::set(&format!("n{}.v", pick(4)), step as i64)];
                    mesh.nodes[at]
                        .request_of(local(), Request::Write(Box::new(intent([0; 16], 0, edits))));
                    mesh.deliver();
                    mesh.nodes[at].at_once = true;
                    if mesh.nodes[at].out.is_some() {
                        mesh.nodes[at].sync();
                    }
                }
                8 => {
                    let event = OtherEvent::new("k", Vec::new()).unwrap();
                    let intent = Intent {
                        emitted: vec![event],
                        ..intent([0; 16], 0, Vec::new())
                    };
                    let _ = mesh.nodes[at].ask(local(), Request::Write(Box::new(intent)));
                }
                _ => {
                    let edits = vec![crate::bench::set(
                        &format!("n{}.v{}", pick(4), pick(3)),
                        step as i64,
                    )];
                    let _ = mesh.nodes[at].write(edits);
                }
            }
            // The clock may have been set: what was held until now goes in.
            mesh.nodes[at].pass_ms(0);
            assert!(mesh.nodes[at].store.is_open(), "seed {seed} step {step}");
            let author = u8::try_from(at + 1).unwrap();
            let mut shadow = Bench::of(replicated(author, true), resolvers());
            shadow.disk = mesh.nodes[at].disk.clone();
            shadow.image = mesh.nodes[at].image.clone();
            shadow.now = mesh.nodes[at].now;
            shadow.restart_as(replicated(author, true), resolvers());
            let rows = |bench: &Bench| bench.store.published().image().collect::<Vec<_>>();
            assert_eq!(
                rows(&shadow),
                rows(&mesh.nodes[at]),
                "seed {seed} step {step}"
            );
            assert_eq!(
                shadow.revision(),
                mesh.nodes[at].revision(),
                "seed {seed} step {step}"
            );
            assert_eq!(
                shadow.store.state_hash(),
                mesh.nodes[at].store.state_hash(),
                "hash, seed {seed} step {step}"
            );
            assert_eq!(
                drafts::count(&mut shadow),
                drafts::count(&mut mesh.nodes[at]),
                "drafts, seed {seed} step {step}"
            );
        }
    }
}
