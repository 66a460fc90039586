//! A start repeats no work: it begins at the newest checkpoint, which has everything that readers need.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use dhlrs_bag::{Branch, Edit, GuardedEdit, Precondition, Row};
use dhlrs_identity::{Domain, PublicKey, Signature, Verifier, VerifyError};
use dhlrs_process_testkit::Random;
use dhlrs_store::{CheckpointRole, Config, Derived, Input};
use dhlrs_wire::{Delivery, RefusalKind, Reply, Request};

use crate::bench::{Bench, config, local, path, resolvers, set};
use crate::mesh::{Mesh, replicated};
use crate::rooted::let_the_root_mark;
use crate::watches::{begin, lines};

const KINDS: [fn() -> Config; 2] = [|| config(true), || replicated(1, true)];
const SELECTIONS: [&str; 6] = ["**", "*.*.v", "a.*", "*.b.*", "c.*.**", "b.a"];

fn checkpoint(bench: &mut Bench) {
    let asked = bench.request_of(local(), Request::Checkpoint);
    bench.handle(Input::Checkpointed { is_written: true });
    assert_eq!(bench.answer(asked), Some(Ok(Reply::Done)));
}

/// Stops the store in order. Returns whether it has written a checkpoint.
fn stop(bench: &mut Bench) -> bool {
    let waits = bench.store.prepare_stop(true);
    if waits {
        bench.handle(Input::Tick);
        bench.handle(Input::Checkpointed { is_written: true });
        assert!(!bench.store.prepare_stop(true));
    }
    waits
}

fn role(bench: &Bench) -> Option<CheckpointRole> {
    let (chunks, _) = bench.image.as_ref()?;
    Some(CheckpointRole::of(&chunks[0]))
}

fn resumed(bench: &mut Bench, selection: &str) -> Vec<Delivery> {
    let watch = begin(bench, selection, Some(1.into()));
    bench.handle(Input::Credit {
        id: watch,
        changes: 1_000_000,
    });
    bench.deliveries(watch)
}

fn random_edit(random: &mut Random) -> GuardedEdit {
    let label = |random: &mut Random| ["a", "b", "c"][random.below(3)];
    let place = |random: &mut Random| {
        let labels = Vec::from_iter((0..=random.below(3)).map(|_| label(random)));
        path(&labels.join("."))
    };
    let (path, number) = (place(random), random.below(100) as i64);
    let edit = match random.below(7) {
        0 => Edit::set(path, number),
        1 => Edit::Remove { path },
        2 => Edit::Move {
            path,
            to: place(random),
            position: None,
        },
        3 => Edit::Rename {
            path,
            label: label(random).parse().unwrap(),
        },
        _ => {
            let rows = [
                Row::value(0, "v".parse().unwrap(), number),
                Row::bag(0, label(random).parse().unwrap()),
                Row::value(1, "v".parse().unwrap(), "long ".repeat(random.below(300))),
            ];
            Edit::set(path, Branch::from_rows(rows).unwrap())
        }
    };
    edit.into()
}

#[test]
fn a_watch_gets_the_same_changes_before_and_after_starts_from_checkpoints() {
    for seed in 0..20 {
        let config = KINDS[seed as usize % 2];
        let (mut bench, mut random) = (Bench::of(config(), resolvers()), Random::new(seed));
        for _ in 0..3 {
            for _ in 0..40 {
                let edits = (0..=random.below(3)).map(|_| random_edit(&mut random));
                // Many edits name a missing bag node.
                let _ = bench.write(edits.collect());
            }
            checkpoint(&mut bench);
            let before = SELECTIONS.map(|selection| resumed(&mut bench, selection));
            assert!(
                before[0]
                    .iter()
                    .all(|delivery| matches!(delivery, Delivery::Changes(_)))
            );
            bench.restart_as(config(), resolvers());
            for (selection, before) in SELECTIONS.iter().zip(before) {
                assert_eq!(
                    resumed(&mut bench, selection),
                    before,
                    "seed {seed}, {selection}"
                );
            }
        }
    }
}

#[test]
fn a_resumed_watch_gets_no_derived_value_of_an_earlier_process() {
    let doubling = || {
        let double = Derived::new("double", ["n"], |inputs| {
            Ok(2 * inputs
                .values()
                .filter_map(|(_, value)| value.as_int())
                .sum::<i64>())
        });
        let mut config = config(true);
        config.derived = vec![double.unwrap()];
        config
    };
    let mut bench = Bench::of(doubling(), resolvers());
    bench.set("n", 1);
    checkpoint(&mut bench);
    bench.set("n", 2);
    bench.restart_as(doubling(), resolvers());
    assert_eq!(
        lines(resumed(&mut bench, "**")),
        ["0 resolve double", "1 insert n", "2 value n"]
    );
}

#[test]
fn a_precondition_notices_a_move_before_the_checkpoint() {
    let mut bench = Bench::logged();
    bench.set("old.o1.total", 1);
    let read = bench.set("new.o1.total", 2);
    bench.remove("old");
    let label = "old".parse().unwrap();
    bench
        .write(vec![
            Edit::Rename {
                path: path("new"),
                label,
            }
            .into(),
        ])
        .unwrap();
    checkpoint(&mut bench);
    bench.restart();
    let mut edit = set("old.o1.total", 3);
    edit.precondition = Some(Precondition::Revision(read));
    assert_eq!(
        bench.write(vec![edit]).unwrap_err().kind(),
        RefusalKind::PreconditionFailed
    );
}

fn write_bytes(bench: &mut Bench, bytes: usize) {
    const VALUE_BYTES: usize = 50_000;
    for number in 0..bytes / VALUE_BYTES {
        let text = format!("{:>20}", bench.revision().number).repeat(VALUE_BYTES / 20);
        bench.set(&format!("n{number}"), text);
    }
}

#[test]
fn a_stop_writes_a_checkpoint_only_if_the_next_start_has_much_to_replay() {
    for config in KINDS {
        let mut bench = Bench::of(config(), resolvers());
        // The first two logs are short alone, and long together.
        for (bytes, is_written) in [
            (600_000, false),
            (600_000, true),
            (0, false),
            (600_000, false),
        ] {
            write_bytes(&mut bench, bytes);
            assert_eq!(stop(&mut bench), is_written);
            bench.restart_as(config(), resolvers());
        }
        assert!(role(&bench).is_some_and(|role| role.is_self_contained() && role.is_extra()));
    }
}

#[test]
fn stops_do_not_postpone_routine_checkpoints() {
    let config = || {
        let mut config = config(true);
        config.limits.window_changes_max = 50;
        config
    };
    let mut bench = Bench::of(config(), resolvers());
    for _ in 0..2 {
        write_bytes(&mut bench, 1_200_000);
        assert!(stop(&mut bench));
        bench.restart_as(config(), resolvers());
    }
    assert_eq!(role(&bench).map(CheckpointRole::is_extra), Some(true));
    write_bytes(&mut bench, 1_200_000);
    assert_eq!(role(&bench).map(CheckpointRole::is_extra), Some(false));
}

/// Counts the signatures that it checks.
struct Counting(Arc<dyn Verifier>, Arc<AtomicUsize>);

impl Verifier for Counting {
    fn verify(
        &self,
        key: &PublicKey,
        domain: &Domain,
        message: &[u8],
        signature: &Signature,
    ) -> Result<(), VerifyError> {
        self.1.fetch_add(1, Ordering::Relaxed);
        self.0.verify(key, domain, message, signature)
    }
}

fn counting(mut config: Config, count: &Arc<AtomicUsize>) -> Config {
    let keys = &mut config.replication.as_mut().unwrap().keys;
    keys.verifier = Arc::new(Counting(keys.verifier.clone(), count.clone()));
    config
}

#[test]
fn a_start_repeats_no_large_compaction_and_verifies_no_signature() {
    let mut mesh = Mesh::around_root(2);
    write_bytes(&mut mesh.nodes[1], 3_000_000);
    mesh.settle();
    assert!(mesh.nodes.iter().all(|node| node.image.is_none()));
    let_the_root_mark(&mut mesh);
    for at in 0..2 {
        assert!(role(&mesh.nodes[at]).is_some_and(CheckpointRole::is_self_contained));
        let (tree, count) = (mesh.nodes[at].store.published().clone(), Arc::default());
        let config = counting(mesh.config(at as u8 + 1), &count);
        mesh.nodes[at].restart_as(config, resolvers());
        assert_eq!(mesh.nodes[at].store.published(), &tree);
        assert_eq!(count.load(Ordering::Relaxed), 0);
    }
}

#[test]
fn a_small_compaction_gets_no_checkpoint() {
    let mut mesh = Mesh::around_root(2);
    mesh.nodes[1].set("a", 1);
    let_the_root_mark(&mut mesh);
    assert!(mesh.control(0).standing.mark > 0);
    assert!(mesh.nodes.iter().all(|node| node.image.is_none()));
}

/// The file was written after `set a.b 1`, `set c {v: 2}`, a move of `c` to `a.c`, and the removal of `a`.
#[test]
fn a_stored_replay_window_stays_readable() {
    let chunk = include_bytes!("../window.chunk");
    let mut bench = Bench::logged();
    bench.image = Some((vec![chunk.to_vec()], bench.disk.len()));
    bench.restart();
    assert_eq!(
        lines(resumed(&mut bench, "**.v")),
        ["2 insert c.v", "3 move a.c.v", "4 remove a.c.v"]
    );
}
