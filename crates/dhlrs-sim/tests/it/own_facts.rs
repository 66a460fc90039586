//! Own facts, writes and calls depend on the sequence of readings, and not on their pace, on crashes, on a full disk, on
//! the names of rules or on the clock.

use std::collections::BTreeMap;

use dhlrs_bag::Edit;
use dhlrs_clock::Time;
use dhlrs_sim::{Cluster, Loss, NodeIndex};
use dhlrs_store::RuleConfig;

use crate::world::{set, shown};

const RULES: &str = r#"
fact Probe(t: int, n: int) at "main/probes.{id}"
fact State(id, n, last, high, sum, travel, excursions) key id
fact Hot(id, since) key id
fact Top(high) at "main/tops.{id}"
fact Sale(amount, booked) at "main/sales.{id}"
fact Till(total) at "main/till"
rule "copy" when s: State() then put Top(id: s.id, high: s.high)
rule "book" when s: Sale(booked == 0) t: Till() then set s.booked = 1 set t.total = t.total + s.amount
rule "first" when p: Probe() not State(id == p.id)
then put State(id: p.id, n: p.n, last: p.t, high: p.t, sum: p.t, travel: 0, excursions: 0)
rule "next" when p: Probe() s: State(id == p.id, n != p.n)
then set s.n = p.n set s.last = p.t set s.sum = s.sum + p.t set s.travel = s.travel + abs(p.t - s.last)
rule "high" when p: Probe() s: State(id == p.id, high < p.t) then set s.high = p.t
rule "raise" when p: Probe(t > 80) not Hot(id == p.id) then put Hot(id: p.id, since: p.n)
rule "clear" when h: Hot() p: Probe(id == h.id, t < 50) then remove h
rule "count" per h when h: Hot() s: State(id == h.id) then set s.excursions = s.excursions + 1
rule "tell" per h when h: Hot() then call hot(n: h.since)
rule "jump" per p, p.n when p: Probe() s: State(id == p.id, n != p.n) if p.t - s.last > 60 then call jump(n: p.n)
"#;

fn site(seed: u64, text: &str) -> (Cluster, NodeIndex) {
    let mut cluster = Cluster::new(seed);
    let node = cluster.add_node("a/p");
    cluster.add_store(node, "main", |config| config.logged = true);
    let rule_config = RuleConfig {
        text: Some(text.to_owned()),
        reactions_max: Some(1_000_000),
        ..RuleConfig::default()
    };
    cluster.add_rules(node, "r", rule_config, |config| config.logged = true);
    cluster.run_for(1_000);
    (cluster, node)
}

/// A reading: its probe, its number and its value.
type Reading = (u64, i64, i64);

/// Whether the reading with this number comes with a sale of its value.
const fn is_sale(n: i64) -> bool {
    n % 13 == 0
}

/// Interrupts a burst with a full disk, and with crashes.
fn disturb(cluster: &mut Cluster, node: NodeIndex) {
    if cluster.dice().chance(50) {
        for capacity_bytes in [Some(0), None] {
            let ms = cluster
                .dice()
                .roll(if capacity_bytes.is_some() { 12 } else { 100 });
            cluster.run_for(ms);
            cluster
                .disk(node)
                .unwrap()
                .set_capacity_bytes(capacity_bytes);
        }
    }
    while cluster.dice().chance(40) {
        let ms = cluster.dice().roll(12);
        cluster.run_for(ms);
        let losses = [Loss::Process, Loss::Unsynced, Loss::Torn];
        let loss = *cluster.dice().pick(&losses).unwrap();
        cluster.crash(node, loss);
        cluster.restart(node);
    }
}

/// Loads the same rules under other names.
fn rename(cluster: &mut Cluster, node: NodeIndex, round: u32) {
    let text = RULES.replace("rule \"", &format!("rule \"v{round} "));
    let load = Edit::set("rules".parse().unwrap(), text);
    let call = cluster.write(node, "a/p/r", vec![load.into()], 5_000);
    cluster.run_for(100);
    assert!(matches!(cluster.answer(call), Some(Ok(_))));
}

/// Writes bursts of readings, with faults and renames. Returns those that the source has kept.
fn feed(cluster: &mut Cluster, node: NodeIndex) -> Vec<Reading> {
    cluster.write(node, "a/p/main", vec![set("till.total", 0)], 5_000);
    cluster.run_for(100);
    let mut readings: Vec<Reading> = Vec::new();
    for round in 0..12 {
        for _ in 0..cluster.dice().between(1, 30) {
            let first = cluster.dice().roll(3);
            // The writes for 40 probes need several steps.
            let probes = if cluster.dice().chance(4) {
                0..40
            } else {
                first..first + 1
            };
            let mut edits = Vec::new();
            for probe in probes {
                let n = readings.len() as i64;
                let t = cluster.dice().roll(11) as i64 * 10;
                readings.push((probe, n, t));
                edits.extend([
                    set(&format!("probes.p{probe}.t"), t),
                    set(&format!("probes.p{probe}.n"), n),
                ]);
                if is_sale(n) {
                    edits.extend([
                        set(&format!("sales.s{n}.amount"), t),
                        set(&format!("sales.s{n}.booked"), 0),
                    ]);
                }
            }
            edits.push(set("count", readings.len() as i64));
            cluster.write(node, "a/p/main", edits, 5_000);
            if cluster.dice().chance(20) {
                cluster.run_for(1);
            }
        }
        disturb(cluster, node);
        cluster.run_for(6_000);
        readings.truncate(shown(cluster, node, "main", "count").unwrap_or(0) as usize);
        if cluster.dice().chance(25) {
            rename(cluster, node, round);
        }
    }
    readings
}

#[test]
fn law_any_bursts_crashes_and_full_disks_give_the_result_of_a_plain_loop() {
    let seeds = if std::env::var_os("DHLRS_LONG").is_some() {
        200
    } else {
        12
    };
    for seed in 0..seeds {
        let (mut cluster, node) = site(seed, RULES);
        let readings = feed(&mut cluster, node);
        cluster.run_for(3_600_000);
        let mut calls = Vec::new();
        for probe in 0..40 {
            let [mut high, mut sum, mut travel, mut excursions] = [0; 4];
            let mut last: Option<i64> = None;
            let mut is_hot = false;
            for &(_, n, t) in readings.iter().filter(|reading| reading.0 == probe) {
                let rise = t - last.replace(t).unwrap_or(t);
                high = high.max(t);
                sum += t;
                travel += rise.abs();
                if rise > 60 {
                    calls.push(("jump", n));
                }
                if t > 80 && !is_hot {
                    excursions += 1;
                    calls.push(("hot", n));
                }
                is_hot = t > 80 || is_hot && t >= 50;
            }
            let state = ["high", "sum", "travel", "excursions"]
                .map(|field| shown(&cluster, node, "r", &format!("State.p{probe}.{field}")));
            assert_eq!(
                state,
                [high, sum, travel, excursions].map(|value| last.and(Some(value))),
                "seed {seed}, p{probe}"
            );
            assert_eq!(
                shown(&cluster, node, "main", &format!("tops.p{probe}.high")),
                last.and(Some(high)),
                "seed {seed}, p{probe}"
            );
        }
        let sales = readings.iter().filter(|reading| is_sale(reading.1));
        assert_eq!(
            shown(&cluster, node, "main", "till.total"),
            Some(sales.map(|reading| reading.2).sum()),
            "seed {seed}"
        );
        let mut latest = BTreeMap::new();
        for call in cluster.rule_calls() {
            let n = call.arguments[0].1.as_int().unwrap();
            let earlier = latest.insert((&call.function, readings[n as usize].0), n);
            assert!(
                earlier <= Some(n),
                "seed {seed}: {call:?} after {earlier:?}"
            );
        }
        let made = cluster.rule_calls().iter().map(|call| {
            (
                &call.key,
                (
                    call.function.as_str(),
                    call.arguments[0].1.as_int().unwrap(),
                ),
            )
        });
        let mut made = Vec::from_iter(BTreeMap::from_iter(made).into_values());
        made.sort_unstable();
        calls.sort_unstable();
        assert_eq!(made, calls, "seed {seed}");
        assert_eq!(
            cluster.published(node, "r").unwrap().get("missed.main"),
            None,
            "seed {seed}"
        );
    }
}

#[test]
fn chained_rules_count_each_reading_despite_full_disks() {
    const COPY: &str = r#"fact Probe(n) at "main/probes.{id}" fact Copy(id, n) key id
        rule "copy" when p: Probe() then emit Copy(id: p.id, n: p.n)"#;
    const COUNT: &str = r#"fact Copy(n) at "r/Copy.{id}" fact Count(id, n, last) key id
        rule "first" when p: Copy() not Count(id == p.id) then put Count(id: p.id, n: 1, last: p.n)
        rule "next" when p: Copy() c: Count(last != p.n) then set c.n = c.n + 1 set c.last = p.n"#;
    for seed in 0..6 {
        let (mut cluster, node) = site(seed, COPY);
        let rule_config = RuleConfig {
            text: Some(COUNT.to_owned()),
            ..RuleConfig::default()
        };
        cluster.add_rules(node, "counts", rule_config, |config| config.logged = true);
        cluster.crash(node, Loss::Process);
        cluster.restart(node);
        cluster.run_for(1_000);
        let revision = |cluster: &Cluster| cluster.published(node, "main").unwrap().revision();
        let first = revision(&cluster);
        for n in 1..=200 {
            cluster.write(node, "a/p/main", vec![set("probes.p.n", n)], 60_000);
            let disk = cluster.disk(node).unwrap();
            disk.set_capacity_bytes((n % 40 > 30).then_some(0));
            let ms = cluster.dice().roll(12);
            cluster.run_for(ms);
        }
        cluster.run_for(60_000);
        let count = shown(&cluster, node, "counts", "Count.p.n");
        // The source refuses the readings that arrive while it is fenced.
        let stored = (revision(&cluster) - first) as i64;
        assert!((100..200).contains(&stored), "seed {seed}: {stored}");
        assert_eq!(count, Some(stored), "seed {seed}");
    }
}

#[test]
fn a_write_that_a_burst_loses_is_a_problem_also_after_a_restart() {
    const ALARM: &str = r#"fact Probe(t) at "main/probes.{id}" fact Alarm(on) at "main/alarms.{id}"
        rule "alarm" when p: Probe(t > 80) then put Alarm(id: p.id, on: 1)"#;
    let (mut cluster, node) = site(1, ALARM);
    for t in [10, 95, 10] {
        cluster.write(node, "a/p/main", vec![set("probes.p.t", t)], 5_000);
    }
    cluster.run_for(500);
    cluster.crash(node, Loss::Process);
    cluster.restart(node);
    cluster.run_for(500);
    assert_eq!(shown(&cluster, node, "main", "alarms.p.on"), None);
    let engine = cluster.engine_mut(node).unwrap();
    let problems = engine.problems_of(Time::default(), &"r".parse().unwrap());
    let problems = format!("{problems:?}");
    assert!(problems.contains("a reaction of rule alarm"), "{problems}");
}

#[test]
fn a_jump_of_the_clock_neither_fires_nor_freezes_a_delay() {
    const DELAYED: &str = r#"fact Door() at "main/doors.{id}" fact Open(id, n) key id
        rule "open" after 30s when d: Door() then put Open(id: d.id, n: 1)"#;
    for skew_ms in [-3_600_000, 3_600_000] {
        let (mut cluster, node) = site(1, DELAYED);
        cluster.write(node, "a/p/main", vec![set("doors.early", 1)], 5_000);
        cluster.run_for(5_000);
        cluster.skew(node, skew_ms);
        cluster.write(node, "a/p/main", vec![set("doors.late", 1)], 5_000);
        let open = [24_000, 2_000, 3_000, 2_000].map(|ms| {
            cluster.run_for(ms);
            ["Open.early.n", "Open.late.n"]
                .iter()
                .filter_map(|path| shown(&cluster, node, "r", path))
                .count()
        });
        assert_eq!(open, [0, 1, 1, 2], "{skew_ms}");
    }
}

#[test]
fn a_removed_own_fact_begins_again() {
    let (mut cluster, node) = site(1, RULES);
    for (n, t) in [(0, 70), (1, 20)] {
        cluster.write(
            node,
            "a/p/main",
            vec![set("probes.p.t", t), set("probes.p.n", n)],
            5_000,
        );
    }
    for (path, high) in [("State.p.high", 70), ("State.p", 20)] {
        cluster.run_for(500);
        cluster.write(
            node,
            "a/p/r",
            vec![
                Edit::Remove {
                    path: path.parse().unwrap(),
                }
                .into(),
            ],
            5_000,
        );
        cluster.run_for(500);
        assert_eq!(shown(&cluster, node, "r", "State.p.high"), Some(high));
    }
}
