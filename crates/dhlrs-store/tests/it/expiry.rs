//! Bag nodes with a time to live.

mod members;

use dhlrs_bag::{Edit, GuardedEdit, Timestamp, Value};
use dhlrs_store::{Input, Output, RequestId, Store, StrongInput, StrongOutput, Turn};
use dhlrs_wire::{Extra, Refusal, RefusalKind, Reply, Request, Ttl, View};

use crate::bench::{Bench, config, intent, local, path, remote, resolvers, set};

fn ttl(at: &str, ms: u64) -> Extra {
    Extra::Expire {
        path: path(at),
        ttl: Some(Ttl { ms, is_held: false }),
    }
}

fn held(at: &str, ms: u64) -> Extra {
    Extra::Expire {
        path: path(at),
        ttl: Some(Ttl { ms, is_held: true }),
    }
}

fn write(bench: &mut Bench, edits: Vec<GuardedEdit>, extra: Extra) -> Result<Reply, Refusal> {
    let id = bench.write_with(local(), intent([0; 16], 0, edits), vec![extra]);
    bench.answer(id).unwrap()
}

fn with(entries: &[(&str, u64)]) -> Bench {
    let mut bench = Bench::logged();
    for (at, ms) in entries {
        write(&mut bench, vec![set(at, 1)], ttl(at, *ms)).unwrap();
    }
    bench
}

/// The labels in the root after this time.
fn after(bench: &mut Bench, ms: u64) -> String {
    bench.pass_ms(ms);
    bench
        .store
        .published()
        .root()
        .children()
        .map(|child| child.label().as_str())
        .collect()
}

#[test]
fn nothing_expires_while_the_node_stops() {
    let mut bench = with(&[]);
    write(&mut bench, vec![set("a", 1)], held("a", 3_000)).unwrap();
    bench.store.prepare_stop(true);
    assert_eq!(after(&mut bench, 4_000), "a");
}

#[test]
fn a_jump_of_the_clock_moves_no_deadline() {
    for wall_ms in [0, 1 << 40] {
        let mut bench = with(&[("a", 30_000)]);
        bench.now.wall_ms = wall_ms;
        assert_eq!(after(&mut bench, 29_999), "a");
        assert_eq!(after(&mut bench, 1), "");
        assert_eq!(bench.store.next_wake_ms(), None);
    }
}

#[test]
fn a_start_after_a_jump_of_the_clock_keeps_the_remaining_time() {
    for jump_ms in [-5_000_000, 5_000_000] {
        let mut bench = with(&[]);
        bench.now.wall_ms = 1 << 40;
        // More dates than one tick checks.
        for at in (0..2_500).map(|n| format!("n{n}")) {
            write(&mut bench, vec![set(&at, 1)], ttl(&at, 80_000)).unwrap();
        }
        bench.pass_ms(29_000);
        assert_eq!(
            bench.store.next_wake_ms(),
            Some(bench.now.monotonic_ms + 1_000)
        );
        let revision = bench.revision();
        bench.now.wall_ms = bench.now.wall_ms.saturating_add_signed(jump_ms);
        bench.pass_ms(1_000);
        bench.pass_ms(0);
        assert_eq!(bench.warnings().len(), 1);
        bench.restart();
        bench.pass_ms(49_999);
        assert_eq!(bench.revision(), revision);
        assert_eq!([1, 0, 0, 0, 0].map(|ms| after(&mut bench, ms))[4], "");
    }
}

#[test]
fn a_start_gives_only_held_entries_ten_seconds_and_keeps_later_deadlines() {
    for (has_checkpoint, is_restored) in [(false, false), (true, false), (false, true)] {
        let mut bench = with(&[("a", 1_000), ("b", 1_000), ("c", 90_000), ("d", 65_000)]);
        write(&mut bench, Vec::new(), ttl("a", 1_000)).unwrap();
        write(&mut bench, vec![set("b", 2)], ttl("b", 1_000)).unwrap();
        write(&mut bench, vec![set("h", 1)], held("h", 1_000)).unwrap();
        if has_checkpoint {
            bench.request_of(local(), Request::Checkpoint);
        }
        assert_eq!(bench.image.is_some(), has_checkpoint);
        bench.now.wall_ms += 60_000;
        let mut config = config(true);
        config.restored = is_restored;
        bench.restart_as(config, resolvers());
        assert_eq!([bench.shown("a"), bench.shown("b")], [None, None]);
        assert_eq!(
            [4_999, 1, 4_999, 1, 19_999, 1].map(|ms| after(&mut bench, ms)),
            ["cdh", "ch", "ch", "c", "c", ""]
        );
    }
}

#[test]
fn no_request_after_a_start_sees_one_of_many_expired_entries() {
    let mut bench = with(&[]);
    for batch in 0..400 {
        let paths = Vec::from_iter((0..250).map(|n| format!("codes.c{batch}x{n}")));
        let edits = paths.iter().map(|at| set(at, "x".repeat(400))).collect();
        let ttls = paths.iter().map(|at| ttl(at, 1_000)).collect();
        let id = bench.write_with(local(), intent([0; 16], 0, edits), ttls);
        bench.answer(id).unwrap().unwrap();
    }
    (bench.now.wall_ms, bench.at_once) = (bench.now.wall_ms + 1_000, false);
    bench.restart();
    let mut renewals = Vec::new();
    let codes = loop {
        let renewal = vec![ttl("codes.c399x249", 1_000)];
        renewals.push(bench.write_with(local(), intent([0; 16], 0, Vec::new()), renewal));
        match bench.read("codes", 1, View::Stored) {
            Ok(_) => break bench.store.published().node(&path("codes")).unwrap().len(),
            Err(refusal) => assert_eq!(refusal.kind(), RefusalKind::Unavailable),
        }
        if bench.out.is_some() {
            bench.sync();
        }
        bench.pass_ms(0);
    };
    assert_eq!(codes, 0);
    assert!(renewals.len() > 2, "the removals fit one commit group");
    assert!(
        renewals
            .into_iter()
            .all(|id| !matches!(bench.answer(id), Some(Ok(_))))
    );
}

#[test]
fn a_start_on_a_full_disk_shows_no_expired_entry() {
    let mut bench = with(&[("code", 1_000), ("later", 9_000)]);
    (bench.now.wall_ms, bench.at_once) = (bench.now.wall_ms + 1_000, false);
    bench.restart();
    for _ in 0..2 {
        bench.out = None;
        let message = "the disk is full".to_owned();
        bench.handle(Input::PersistFailed { message });
        let refusal = bench.read("code", 0, View::Stored).unwrap_err();
        assert!(refusal.message().contains("the disk is full"), "{refusal}");
        bench.recover();
    }
    bench.sync();
    bench.read("later", 0, View::Stored).unwrap();
    assert_eq!(after(&mut bench, 0), "later");
}

#[test]
fn a_start_in_the_past_counts_again_when_the_clock_is_set() {
    let mut bench = with(&[("a", 60_000), ("b", 600_000)]);
    let written_ms = std::mem::replace(&mut bench.now.wall_ms, 0);
    bench.restart();
    bench.now.wall_ms += 5_000;
    assert_eq!(after(&mut bench, 0), "ab");
    bench.now.wall_ms = written_ms + 100_000;
    assert_eq!(
        [0, 499_999, 1].map(|ms| after(&mut bench, ms)),
        ["b", "b", ""]
    );
}

#[test]
fn only_a_plain_set_or_a_removal_ends_a_deadline() {
    let mut bench = with(&["a", "b", "c", "d", "e", "f"].map(|at| (at, 20_000)));
    bench.set("a", 1);
    bench.set("a?expires", Value::Timestamp(Timestamp::from_ns(1)));
    bench.remove("b");
    bench.set("b.x", 2);
    bench.add("c", 1).unwrap();
    bench.set("d?colour", "red");
    let unchanged = Extra::Unchanged {
        path: path("e"),
        revision: bench.revision().into(),
    };
    write(&mut bench, vec![set("e", 2)], unchanged).unwrap();
    bench
        .write(vec![
            Edit::Move {
                path: path("f"),
                to: path("g"),
                position: None,
            }
            .into(),
        ])
        .unwrap();
    bench.restart();
    assert_eq!(after(&mut bench, 20_000), "ab");
}

#[test]
fn a_wrong_deadline_refuses_the_whole_write() {
    let mut bench = with(&[]);
    for (extra, kind) in [
        (ttl("b", 1), RefusalKind::Missing),
        (ttl("", 1), RefusalKind::Invalid),
        (ttl("a?x", 1), RefusalKind::Invalid),
        (ttl("a", 0), RefusalKind::Invalid),
        (ttl("a", u64::MAX), RefusalKind::Invalid),
        (Extra::Locked(path("l.h")), RefusalKind::PreconditionFailed),
    ] {
        assert_eq!(
            write(&mut bench, vec![set("a", 1)], extra)
                .unwrap_err()
                .kind(),
            kind
        );
    }
    bench.set("z", 1);
    assert_eq!(after(&mut bench, 0), "z");
}

fn tell(bench: &mut Bench, input: StrongInput) {
    bench.handle(Input::Strong(input));
}

fn commit(bench: &mut Bench) {
    for output in bench.take_held() {
        if let Output::Strong(StrongOutput::Propose { lead, records, .. }) = output {
            tell(bench, StrongInput::Committed { lead, records });
        }
    }
}

#[test]
fn a_leader_takes_back_the_deadlines_that_no_majority_has() {
    let mut bench = Bench::in_memory();
    (bench.store, bench.held) = (
        Store::strong(config(true), resolvers()).unwrap(),
        Some(Vec::new()),
    );
    tell(&mut bench, StrongInput::Leads { lead: 1 });
    commit(&mut bench);
    let id = bench.request_of(remote(), Request::OpenSession);
    commit(&mut bench);
    let Some(Ok(Reply::Session { session })) = bench.answer(id) else {
        panic!("no session")
    };
    bench.write_with(
        remote(),
        intent(session, 1, vec![set("a", 1), set("b", 1)]),
        vec![ttl("a", 20_000)],
    );
    commit(&mut bench);

    bench.write_with(
        remote(),
        intent(session, 2, Vec::new()),
        vec![ttl("b", 30_000)],
    );
    assert_eq!(after(&mut bench, 20_000), "ab");
    bench.take_held();
    tell(&mut bench, StrongInput::Leads { lead: 2 });
    bench.pass_ms(60_000);
    commit(&mut bench);
    assert_eq!(after(&mut bench, 0), "b");
}

#[test]
fn renewals_alone_let_the_log_be_pruned() {
    let mut config = config(true);
    config.limits.window_bytes_max = 2_000;
    let mut bench = Bench::of(config, resolvers());
    bench.set("a", 1);
    for _ in 0..1_000 {
        write(&mut bench, Vec::new(), ttl("a", 1_000)).unwrap();
        if bench.image.take().is_some() {
            bench.handle(Input::Checkpointed { is_written: true });
        }
    }
    assert!(
        bench
            .outputs
            .iter()
            .filter(|output| matches!(output, Output::Prune))
            .count()
            > 1
    );
}

#[test]
fn a_branch_lists_the_same_deadlines_whether_it_is_small_or_large() {
    let mut bench = with(&[("pier.a.boat", 900), ("pier.gone.boat", 900), ("yard", 900)]);
    bench.remove("pier.gone");
    for n in 0..4 {
        for (top, wanted) in [
            ("pier", &["pier.a.boat"][..]),
            ("", &["pier.a.boat", "yard"]),
        ] {
            let input = Input::Request {
                id: RequestId(u64::MAX),
                caller: local(),
                principal: None,
                timeout_ms: 1,
                request: Request::ExpiringPaths {
                    path: path(top),
                    only_held: false,
                    after: None,
                },
            };
            let mut outputs = Vec::new();
            bench.store.step(bench.now, input, Turn::Ends, &mut outputs);
            let listed = outputs.iter().find_map(|output| match output {
                Output::Answer {
                    result: Ok(Reply::ExpiringPaths { lines, .. }),
                    ..
                } => Some(lines),
                _ => None,
            });
            let lines = listed.unwrap().lines();
            let mut listed = Vec::from_iter(lines.map(|line| line.split_once(' ').unwrap().1));
            listed.sort_unstable();
            assert_eq!(listed, wanted);
        }
        bench.set(&format!("pier.plank{n}"), n);
    }
}
