//! A store whose disk was replaced by an older copy refuses the revisions that it has lost, and a forward gets a gap.

use dhlrs_bag::GuardedEdit;
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_store::{ForwardMode, INCARNATIONS_MAX};
use dhlrs_wire::{BacklogAction, Extra, RefusalKind, Request, Revision};

use crate::bench::{Bench, config, intent, local, path, resolvers, set};
use crate::gateway::{Gateway, Options};
use crate::watches::watch;

/// Restarts with entropy that no other start has had.
fn restart(bench: &mut Bench, random: &mut Random) {
    let mut config = config(true);
    config.entropy[..8].copy_from_slice(&random.bits().to_le_bytes());
    bench.restart_as(config, resolvers());
}

/// Whether a precondition on `fixed`, which never changes, holds.
fn accepts(bench: &mut Bench, revision: Revision) -> bool {
    let edits: Vec<GuardedEdit> = vec![set("fixed", 0)];
    let guard = Extra::Unchanged {
        path: path("fixed"),
        revision: revision.into(),
    };
    let id = bench.write_with(local(), intent([0; 16], 0, edits), vec![guard]);
    let refusal = bench
        .answer(id)
        .unwrap()
        .err()
        .map(|refusal| refusal.kind());
    assert!(matches!(
        refusal,
        None | Some(RefusalKind::PreconditionFailed)
    ));
    refusal.is_none()
}

fn resumes_after(bench: &mut Bench, last: Revision) -> bool {
    let from = Revision {
        number: last.number + 1,
        ..last
    };
    let watch = watch("nothing", Some(from.into()), 10);
    bench.ask(local(), Request::Watch(Box::new(watch))).is_ok()
}

#[test]
fn a_revision_holds_exactly_if_the_store_has_all_writes_before_it() {
    for seed in 0..repetitions(30, 1_000) {
        let mut random = Random::new(seed);
        let mut bench = Bench::logged();
        bench.set("fixed", 0);
        let mut writes = Vec::new();
        let mut shown = vec![(bench.revision(), writes.clone())];
        let mut copies = Vec::new();
        for step in 0..40_i64 {
            match random.below(8) {
                0 | 1 => restart(&mut bench, &mut random),
                2 => copies.push((bench.disk.clone(), bench.image.clone(), writes.clone())),
                3 if !copies.is_empty() => {
                    (bench.disk, bench.image, writes) = copies[random.below(copies.len())].clone();
                    restart(&mut bench, &mut random);
                }
                // A restart from a checkpoint keeps no changes for watches, so half of the seeds have none.
                4 if seed % 2 == 0 && bench.image.is_none() => {
                    bench.request_of(local(), Request::Checkpoint);
                }
                _ => {
                    let written = bench.write(vec![set("n", step)]).unwrap();
                    writes.push(step);
                    shown.push((written.revision, writes.clone()));
                }
            }
            for (revision, before) in &shown {
                let is_kept = writes.starts_with(before);
                let case = format!("seed {seed}, step {step}, {revision}");
                assert_eq!(bench.revision() == *revision, writes == *before, "{case}");
                assert_eq!(accepts(&mut bench, *revision), is_kept, "{case}");
                let resumes = resumes_after(&mut bench, *revision);
                assert!(resumes == is_kept || is_kept && seed % 2 == 0, "{case}");
            }
        }
    }
}

#[test]
fn a_start_without_a_write_logs_nothing() {
    let (mut bench, mut random) = (Bench::logged(), Random::new(1));
    bench.set("fixed", 0);
    let before = (bench.disk.clone(), bench.revision());
    for _ in 0..3 {
        restart(&mut bench, &mut random);
    }
    assert_eq!((bench.disk.clone(), bench.revision()), before);
}

#[test]
fn after_thousands_of_restarts_only_the_oldest_incarnations_are_forgotten() {
    let (mut bench, mut random) = (Bench::logged(), Random::new(1));
    bench.set("fixed", 0);
    let mut shown = vec![bench.revision()];
    for n in 0..=INCARNATIONS_MAX {
        bench.request_of(local(), Request::Checkpoint);
        restart(&mut bench, &mut random);
        bench.set("n", n.to_string());
        shown.push(bench.revision());
    }
    assert!(!accepts(&mut bench, shown[0]));
    assert!(accepts(&mut bench, shown[1]));
    assert_eq!(bench.store.incarnation_ends(), shown[1..]);
}

/// Lets the forward work for longer than the pause between its probes.
fn settle(gateway: &mut Gateway) {
    for pause_ms in [[500; 40], [30_000; 40]].concat() {
        gateway.persist();
        gateway.run_work();
        gateway.round_trip(false);
        gateway.pass_ms(pause_ms);
    }
}

fn labels_at_source(gateway: &Gateway) -> Vec<String> {
    let now = gateway.store.published().node(&path("now"));
    let children = now.iter().flat_map(|now| now.children());
    let mut labels: Vec<String> = children.map(|child| child.label().to_string()).collect();
    labels.sort();
    labels
}

#[test]
fn a_forward_is_right_or_has_a_gap_whichever_end_goes_back() {
    let mut gaps = 0;
    // In seed 1850, the target loses only a repair.
    for seed in (0..repetitions(300, 10_000)).chain([1_850]) {
        let mut random = Random::new(seed);
        let mut gateway = Gateway::new(Options {
            mode: if seed % 5 == 0 {
                ForwardMode::Exact
            } else {
                ForwardMode::Plain
            },
            defers_syncs: seed % 7 == 0,
            ..Options::default()
        });
        gateway.edit(set("now.first", 1));
        settle(&mut gateway);
        let (mut source_copy, mut target_copy) = (gateway.log.clone(), gateway.centre.disk.clone());
        let (source_goes_back, target_goes_back) = (seed & 1 == 1, seed & 2 == 2);
        let actions: Vec<usize> = (0..60).map(|_| random.below(20)).collect();
        for (step, action) in (0_i64..).zip(&actions) {
            match action {
                0 => gateway.restart(),
                1 => restart(&mut gateway.centre, &mut random),
                2 => source_copy = gateway.log.clone(),
                3 => target_copy = gateway.centre.disk.clone(),
                4 if source_goes_back => {
                    gateway.log = source_copy.clone();
                    gateway.restart();
                }
                5 if target_goes_back => {
                    gateway.centre.disk = target_copy.clone();
                    restart(&mut gateway.centre, &mut random);
                }
                6 => {
                    gateway.centre.set("own", step);
                }
                7..=10 => gateway.edit(set(&format!("now.k{step}"), 1)),
                _ => {
                    gateway.persist();
                    gateway.round_trip(random.one_in(8));
                    gateway.pass_ms(random.pick(&[100, 2_000, 6_000]));
                }
            }
        }
        settle(&mut gateway);
        let has_gap = gateway.backlogs()[0].has_gap;
        let is_right = gateway.labels_at_centre() == labels_at_source(&gateway);
        assert!(is_right || has_gap, "seed {seed}: {actions:?}");
        assert!(
            !has_gap || source_goes_back || target_goes_back,
            "seed {seed}"
        );
        gaps += usize::from(has_gap);
    }
    assert!(gaps > 0);
}

#[test]
fn a_source_that_goes_back_to_one_copy_twice_has_its_gap_again() {
    let mut gateway = Gateway::new(Options::default());
    gateway.edit(set("now.unsent", 1));
    let copy = gateway.log.clone();
    gateway.edit(set("now.lost", 1));
    settle(&mut gateway);
    for _ in 0..2 {
        gateway.log = copy.clone();
        gateway.restart();
        settle(&mut gateway);
        assert!(gateway.backlogs()[0].has_gap);
    }
}

#[test]
fn a_dismissed_gap_of_a_source_that_went_back_stays_closed() {
    let mut gateway = Gateway::new(Options::default());
    gateway.edit(set("now.kept", 1));
    settle(&mut gateway);
    let copy = gateway.log.clone();
    gateway.edit(set("now.lost", 1));
    settle(&mut gateway);
    gateway.log = copy;
    gateway.restart();
    settle(&mut gateway);
    assert!(gateway.backlogs()[0].has_gap);
    gateway.ask(BacklogAction::Dismiss);
    gateway.restart();
    settle(&mut gateway);
    assert!(!gateway.backlogs()[0].has_gap);
}
