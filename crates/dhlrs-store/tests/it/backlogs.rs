//! Backlogs in the spool: each change arrives once and in order, or is counted as given up.

use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_wire::{BacklogAction, RefusalKind};

use crate::bench::set;
use crate::gateway::{Gateway, Log, Options};

fn assert_all_have_arrived(gateway: &mut Gateway, case: &str) {
    gateway.catch_up();
    let all: Vec<i64> = (1..=gateway.count()).collect();
    assert_eq!(gateway.arrived, all, "{case}");
    assert_eq!(
        gateway.topic.values().copied().collect::<Vec<_>>(),
        all,
        "{case}"
    );
    assert_eq!(gateway.problems(), [""; 0], "{case}");
    // If the last ticket has had a checkpoint, its marker goes with the next one.
    gateway.edit(set("last", true));
    gateway.catch_up();
    assert_eq!(gateway.folder().bytes(), 0, "{case}");
}

#[test]
fn each_change_arrives_once_and_in_order_whatever_fails() {
    // The first three seeds fail if a checkpoint has a topic's cursor that is ahead of the log.
    for seed in [25, 43, 68].into_iter().chain(0..repetitions(3, 300)) {
        let mut random = Random::new(seed);
        let mut gateway = Gateway::new(Options {
            defers_syncs: seed % 2 == 1,
            ..Options::default()
        });
        for _ in 0..300 {
            match random.roll(18) {
                0 => gateway.measure_offline(random.below(90)),
                1 => (0..random.roll(90)).for_each(|n| gateway.edit(set("elsewhere", n as i64))),
                2 => (0..random.roll(50))
                    .for_each(|_| gateway.edit(set("now.count", gateway.count() + 1))),
                3 => gateway.restart(),
                4 => {
                    gateway.log.cut_power();
                    gateway.restart();
                }
                5 => gateway.fail_sync(),
                6 => gateway.folder().fails = random.chance(20),
                7 => gateway.refuse(RefusalKind::Timeout),
                8..=10 => gateway.round_trip(random.chance(20)),
                11 | 12 => gateway.publish(random.below(200)),
                13 | 14 => gateway.run_work(),
                15 => gateway.persist(),
                _ => gateway.pass_ms(random.roll(4_000)),
            }
        }
        gateway.folder().fails = false;
        assert_all_have_arrived(&mut gateway, &format!("seed {seed}"));
    }
}

#[test]
fn a_start_reads_neither_a_long_log_nor_the_whole_spool() {
    let mut gateway = Gateway::new(Options::default());
    gateway.measure_offline(3_000);
    assert!(gateway.log.kept_records() < 100);
    gateway.restart();
    gateway.measure_offline(100);
    assert!(gateway.folder().reads <= 6);
    assert!(
        gateway
            .backlogs()
            .iter()
            .all(|backlog| backlog.changes == 3_100)
    );
    assert_all_have_arrived(&mut gateway, "after the start");
}

#[test]
fn changes_beyond_the_bound_are_counted_exactly_across_restarts() {
    for seed in 0..repetitions(4, 100) {
        let mut random = Random::new(seed);
        let mut gateway = Gateway::new(Options {
            bytes_max: 16_000,
            ..Options::default()
        });
        gateway.measure_offline(random.below(100));
        gateway.catch_up();
        for _ in 0..4 {
            gateway.measure_offline(200 + random.below(200));
            assert!(gateway.folder().bytes() < 2 * 20_000, "seed {seed}");
            gateway.restart();
        }
        assert_eq!(
            gateway.problems(),
            ["forward_gap", "topic_gap", "backlog_large", "backlog_large"]
        );
        gateway.catch_up();
        assert!(gateway.arrived.is_sorted_by(|a, b| a < b));
        let missing = [gateway.arrived.len(), gateway.topic.len()]
            .map(|got| gateway.count() as u64 - got as u64);
        gateway.ask(BacklogAction::Dismiss);
        gateway.restart();
        assert!(
            gateway
                .backlogs()
                .iter()
                .map(|backlog| backlog.given_up)
                .eq(missing),
            "seed {seed}"
        );
        assert_eq!(gateway.problems(), [""; 0]);
    }
}

#[test]
fn a_store_in_memory_gives_up_its_oldest_changes_too() {
    let mut gateway = Gateway::new(Options {
        bytes_max: 16_000,
        is_logged: false,
        ..Options::default()
    });
    gateway.measure_offline(1_000);
    assert!(gateway.backlogs()[0].bytes <= 16_000);
    gateway.catch_up();
    let given_up = gateway.backlogs()[0].given_up as i64;
    assert!(gateway.arrived.iter().copied().eq(given_up + 1..=1_000));
    assert_eq!(gateway.problems(), ["forward_gap"]);
}

#[test]
fn the_backlogs_leave_the_reserve_of_the_disk_free() {
    let mut gateway = Gateway::new(Options::default());
    gateway.folder().capacity_bytes = Some(12 << 20);
    for n in 0..400 {
        gateway.edit(set("now.text", format!("{n:04}").repeat(15_000)));
        gateway.measure_offline(2);
        assert!(gateway.folder().bytes() < 15 << 20);
    }
    assert!(
        gateway
            .backlogs()
            .iter()
            .all(|backlog| backlog.given_up > 0 && backlog.bytes > 3 << 20)
    );
}

#[test]
fn a_start_on_a_full_disk_gives_nothing_up() {
    let mut gateway = Gateway::new(Options::default());
    for n in 0..120 {
        gateway.edit(set("now.text", format!("{n:04}").repeat(15_000)));
        gateway.measure_offline(1);
    }
    gateway.folder().capacity_bytes = Some(0);
    gateway.restart();
    assert_all_have_arrived(&mut gateway, "with no room");
}

#[test]
fn a_failing_spool_is_a_problem_and_holds_the_log() {
    let mut gateway = Gateway::new(Options::default());
    gateway.folder().fails = true;
    gateway.measure_offline(500);
    assert_eq!(gateway.problems(), ["forward_waiting", "spool_failing"]);
    gateway.restart();
    gateway.folder().fails = false;
    assert_all_have_arrived(&mut gateway, "after the repair of the disk");
}

#[test]
fn a_damaged_or_deleted_file_is_a_gap_and_the_rest_arrives() {
    for is_deleted in [false, true] {
        let mut gateway = Gateway::new(Options::default());
        gateway.measure_offline(500);
        gateway.folder().files.retain(|name, bytes| {
            let mut revisions = name
                .split('-')
                .skip(1)
                .map(|part| part.parse::<u64>().unwrap());
            let is_hit = (revisions.next().unwrap()..revisions.next().unwrap()).contains(&250);
            bytes.truncate(bytes.len() - usize::from(is_hit));
            !(is_hit && is_deleted)
        });
        gateway.restart();
        gateway.catch_up();
        assert_eq!(gateway.problems(), ["forward_gap", "topic_gap"]);
        assert!(gateway.arrived.is_sorted_by(|a, b| a < b));
        assert!((450..500).contains(&gateway.arrived.len()));
        assert!(gateway.topic.values().eq(&gateway.arrived));
    }
}

#[test]
fn the_spool_of_another_log_is_not_sent() {
    let mut gateway = Gateway::new(Options::default());
    gateway.edit(set("now.former", true));
    gateway.measure_offline(500);
    gateway.log = Log::default();
    gateway.restart();
    gateway.measure_offline(200);
    gateway.restart();
    assert_all_have_arrived(&mut gateway, "with a new log");
    assert_eq!(gateway.labels_at_centre(), ["count"]);
}

#[test]
fn the_window_widens_on_a_quick_line_and_stays_narrow_on_a_slow_one() {
    let most_in_a_round_trip = |round_trip_ms| {
        let mut gateway = Gateway::new(Options {
            is_logged: false,
            ..Options::default()
        });
        gateway.measure_offline(7_000);
        let rounds = (0..25).map(|_| {
            let before = gateway.arrived.len();
            gateway.pass_ms(round_trip_ms);
            gateway.round_trip(false);
            gateway.arrived.len() - before
        });
        rounds.max()
    };
    assert!(most_in_a_round_trip(600) > Some(3_000));
    assert!(most_in_a_round_trip(4_000) <= Some(128));
}
