//! Rules under bursts and under a clock that is set.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{
    Changes, FunctionOptions, Functions, HaltReason, Outcome, PACED_CALLS_MAX, Reasoner, Record,
    RecordState, Rules,
};

const SECOND_NS: i64 = 1_000_000_000;
const PAGE: &str = r#"rule "r" per p when p: Pump() then call page(id: p.id)"#;

fn reasoner(rules: &str) -> Reasoner {
    let rules = Rules::parse(&format!(
        r#"fact Pump(bar) at "plant/pumps.{{id}}" {rules}"#
    ))
    .unwrap();
    let mut reasoner = Reasoner::new(rules, Functions::new()).unwrap();
    reasoner.set_reacts(true);
    reasoner
}

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_ns((1_800_000_000 + seconds) * SECOND_NS)
}

fn pumps(ids: std::ops::Range<u64>, bar: impl Into<Value> + Copy) -> Changes {
    ids.fold(Changes::new(), |changes, id| {
        changes.put("Pump", &id.to_string(), [bar.into(), id.to_string().into()])
    })
}

fn calls(reasoner: &mut Reasoner, seconds: i64) -> usize {
    std::iter::from_fn(|| {
        let call = reasoner.next(at(seconds))?;
        Some(reasoner.settle(at(seconds), &call, Outcome::Answered { answer: "".into() }))
    })
    .count()
}

#[test]
fn a_paced_rule_calls_a_burst_at_once_and_the_rest_evenly() {
    let mut reasoner = reasoner(PAGE);
    reasoner.set_pace(60.try_into().ok());
    assert_eq!(reasoner.step(at(0), pumps(0..3_000, 1)).halted, []);
    assert_eq!(calls(&mut reasoner, 0), 60);
    assert_eq!(reasoner.next_wake(), Some(at(1)));
    assert_eq!(
        [1, 11, 500].map(|seconds| calls(&mut reasoner, seconds)),
        [1, 10, 60]
    );
    assert!(reasoner.slowed().contains("r"));
}

#[test]
fn matches_beyond_the_pending_calls_wait_and_halt_nothing() {
    let mut reasoner = reasoner(PAGE);
    reasoner.set_pace(1.try_into().ok());
    assert_eq!(
        reasoner.step(at(0), pumps(0..PACED_CALLS_MAX, 1)).halted,
        []
    );
    reasoner.step(at(0), pumps(PACED_CALLS_MAX..PACED_CALLS_MAX + 2, 1));
    reasoner.step(
        at(0),
        Changes::new().remove("Pump", &PACED_CALLS_MAX.to_string()),
    );
    assert_eq!(calls(&mut reasoner, 0), 1);
    assert_eq!(reasoner.take_lost_writes()["page"], "r");
    let status = reasoner.status("r").unwrap();
    assert_eq!(
        (status.pending, status.missed_calls, status.halted),
        (PACED_CALLS_MAX, 1, None)
    );
}

#[test]
fn a_restart_keeps_the_debt_even_if_no_call_is_pending_and_the_clock_is_set_back() {
    for (restart, later, expected) in [(1_010, 1_010, 10), (0, 5, 5)] {
        let mut before = reasoner(PAGE);
        before.set_pace(60.try_into().ok());
        before.step(at(1_000), pumps(0..60, 1));
        let mut debt = None;
        while let Some(call) = before.next(at(1_000)) {
            let step = before.settle(at(1_000), &call, Outcome::Answered { answer: "".into() });
            debt = step
                .records
                .into_iter()
                .find(|record| matches!(record.state, Some(RecordState::Paced { .. })));
        }
        let debt = debt.unwrap();
        let mut after = reasoner(PAGE);
        after.set_pace(60.try_into().ok());
        after.restore([Record {
            rule: debt.rule,
            key: debt.key,
            state: debt.state.unwrap(),
        }]);
        after.step(at(restart), pumps(100..200, 1));
        assert_eq!(
            calls(&mut after, restart) + calls(&mut after, later),
            expected
        );
    }
}

#[test]
fn a_retry_needs_no_token() {
    let mut reasoner = reasoner(PAGE);
    reasoner.set_pace(1.try_into().ok());
    reasoner.step(at(0), pumps(0..5, 1));
    let call = reasoner.next(at(0)).unwrap();
    reasoner.settle(at(0), &call, Outcome::NoAnswer { why: "busy".into() });
    assert_eq!(reasoner.next(at(1)).unwrap().action, call.action);
}

#[test]
fn a_command_does_not_expire_behind_a_paced_one() {
    let off = r#"rule "off" per p when p: Pump(bar == 0) then call page(id: p.id)"#;
    let mut reasoner = reasoner(&[PAGE, off].join(" "));
    reasoner.set_pace(60.try_into().ok());
    let (options, _) = FunctionOptions::new().for_commands(60_000, "+", &["id"]);
    reasoner.set_function_options("page", options);
    reasoner.step(at(0), pumps(0..200, 1));
    reasoner.step(at(0), pumps(200..201, 1));
    reasoner.step(at(0), pumps(200..201, 0));
    assert_eq!(
        (0..200)
            .map(|second| calls(&mut reasoner, second))
            .sum::<usize>(),
        202
    );
}

#[test]
fn a_cycle_of_many_facts_through_other_nodes_is_paced() {
    let mut reasoner = reasoner(r#"rule "r" when p: Pump(bar == 1) then set p.bar = 2"#);
    reasoner.set_pace(5.try_into().ok());
    reasoner.set_remote_sources(true);
    let writes = [0, 1].map(|_| {
        reasoner.step(at(0), pumps(0..100, 2));
        reasoner.step(at(0), pumps(0..100, 1).and("plant", 1));
        let mut count = 0;
        while let Some(write) = reasoner.next(at(0)) {
            reasoner.settle(at(0), &write, Outcome::Written { revision: 1 });
            count += 1;
        }
        count
    });
    assert_eq!(writes, [100, 5]);
}

#[test]
fn the_calls_of_workers_are_not_paced() {
    let mut reasoner = reasoner(PAGE);
    reasoner.set_pace(5.try_into().ok());
    reasoner.set_function_options("page", FunctionOptions::new().fetched(1));
    reasoner.step(at(0), pumps(0..50, 1));
    assert_eq!(calls(&mut reasoner, 0), 50);
}

#[test]
fn only_an_explicit_expiry_counts_the_wait_for_the_pace() {
    for (options, expected) in [
        (FunctionOptions::new(), 300),
        (FunctionOptions::new().expires_ms(60_000), 120),
    ] {
        let mut reasoner = reasoner(PAGE);
        reasoner.set_pace(60.try_into().ok());
        reasoner.set_function_options("page", options.for_commands(60_000, "+", &["id"]).0);
        reasoner.step(at(0), pumps(0..300, 1));
        assert_eq!(
            (0..300)
                .map(|second| calls(&mut reasoner, second))
                .sum::<usize>(),
            expected
        );
    }
}

#[test]
fn writes_are_paced_only_in_a_cycle() {
    for (causes, is_remote, expected) in [(&[][..], false, 50), (&["r"], false, 6), (&[], true, 6)]
    {
        let mut reasoner = reasoner(r#"rule "r" again when p: Pump(bar == 1) then set p.bar = 2"#);
        reasoner.set_pace(5.try_into().ok());
        reasoner.set_remote_sources(is_remote);
        reasoner.step(at(0), pumps(0..1, 1));
        let mut revision = 0;
        while revision < 50
            && let Some(write) = reasoner.next(at(0))
        {
            revision += 1;
            reasoner.settle(at(0), &write, Outcome::Written { revision });
            reasoner.step(at(0), pumps(0..1, 2).and("plant", revision));
            reasoner.step(at(0), pumps(0..1, 1).caused_by(causes.iter().copied()));
        }
        assert_eq!(revision, expected);
        assert_eq!(reasoner.slowed().len(), usize::from(expected < 50));
    }
}

#[test]
fn an_old_match_that_is_released_keeps_its_delay() {
    let mut reasoner = reasoner(&PAGE.replace("per p", "per p after 10s"));
    reasoner.expect_old_matches(["r".into()].into());
    let record = reasoner.step(at(0), pumps(0..1, 1)).records.remove(0);
    assert_eq!(record.state, Some(RecordState::Old { at: at(0) }));
    reasoner.forget(at(1), record.key);
    assert_eq!([9, 10].map(|seconds| calls(&mut reasoner, seconds)), [0, 1]);
}

#[test]
fn many_old_matches_wait_while_new_ones_are_served() {
    for (old, waiting) in [(5, 0), (6, 6)] {
        let mut reasoner = reasoner(PAGE);
        reasoner.set_pace(5.try_into().ok());
        reasoner.expect_old_matches(Default::default());
        let mut records = reasoner.step(at(0), pumps(0..old, 1)).records;
        records.retain(|record| matches!(record.state, Some(RecordState::Old { .. })));
        assert_eq!(
            [records.len(), calls(&mut reasoner, 0)],
            [waiting, old as usize - waiting]
        );
        reasoner.step(at(100), pumps(10..11, 1));
        assert_eq!(calls(&mut reasoner, 100), 1);
        if let Some(record) = records.first() {
            reasoner.forget(at(100), record.key);
            assert_eq!(calls(&mut reasoner, 100), 1);
            assert_eq!(reasoner.skip_old(at(100)).records.len(), 5);
            assert_eq!(calls(&mut reasoner, 200), 0);
        }
    }
}

#[test]
fn a_delay_comes_from_a_fact_when_its_match_begins() {
    let mut reasoner = reasoner(&PAGE.replace("per p", "per p after p.bar"));
    for changes in [
        pumps(0..1, 5),
        pumps(1..2, "1m"),
        pumps(2..3, "soon"),
        pumps(0..1, 500),
    ] {
        reasoner.step(at(0), changes);
    }
    assert_eq!(
        [0, 4, 5, 59, 60].map(|seconds| calls(&mut reasoner, seconds)),
        [1, 0, 1, 0, 1]
    );
    assert_eq!(reasoner.misfits()[0].place, "Pump.bar");
}

#[test]
fn now_follows_a_clock_that_is_set_back() {
    let mut reasoner = reasoner(
        r#"fact Late(id) key id rule "r" when p: Pump(bar < now) then emit Late(id: p.id)"#,
    );
    reasoner.step(at(100), pumps(0..1, at(50)));
    assert_eq!(
        reasoner.shift_clock(at(900), -100 * SECOND_NS).conclusions,
        []
    );
    assert_eq!(
        reasoner.shift_clock(at(0), -900 * SECOND_NS).conclusions[0].new,
        None
    );
    assert!(
        reasoner.step(at(51), Changes::new()).conclusions[0]
            .new
            .is_some()
    );
}

#[test]
fn a_restart_with_a_corrected_clock_waits_no_longer_than_the_delay() {
    let text = PAGE.replace("per p", "per p after 5s");
    let record = reasoner(&text)
        .step(at(3_600), pumps(0..1, 1))
        .records
        .remove(0);
    let mut reasoner = reasoner(&text);
    reasoner.never_catch_up();
    reasoner.restore([Record {
        rule: record.rule,
        key: record.key,
        state: record.state.unwrap(),
    }]);
    reasoner.step(at(0), pumps(0..1, 1));
    assert_eq!([4, 5].map(|seconds| calls(&mut reasoner, seconds)), [0, 1]);
}

#[test]
fn a_dropped_write_is_counted_and_warns_once_unless_a_rule_has_ended_its_match() {
    let mut reasoner = reasoner(r#"rule "r" when p: Pump(bar > 8) then set p.bar = 8"#);
    let warnings = [9, 1, 9, 1, 9].map(|bar| reasoner.step(at(0), pumps(0..1, bar)).warnings.len());
    assert_eq!(warnings, [0, 1, 0, 0, 0]);
    let write = reasoner.next(at(0)).unwrap();
    reasoner.step(at(0), pumps(0..1, 1));
    reasoner.settle(at(0), &write, Outcome::Changed);
    reasoner.step(at(0), pumps(0..1, 9));
    reasoner.step(at(0), pumps(0..1, 1).caused_by(["r"]));
    assert_eq!(reasoner.status("r").unwrap().dropped_writes, 3);
}

#[test]
fn a_match_within_a_catch_up_is_counted() {
    let mut reasoner = reasoner(PAGE);
    reasoner.step(at(0), pumps(0..1, 1).catching_up());
    assert_eq!(
        reasoner
            .step(at(0), Changes::new().remove("Pump", "0").catching_up())
            .warnings
            .len(),
        1
    );
    assert_eq!(reasoner.status("r").unwrap().missed_calls, 1);
}

#[test]
fn own_writes_have_no_rate_limit_but_an_endless_rule_is_halted() {
    let mut reasoner = reasoner(
        r#"fact Count(id, n) key id
        rule "new" when p: Pump() not Count(id == p.id) then put Count(id: p.id, n: 0)
        rule "spin" again when c: Count(id == "7") then set c.n = c.n + 1"#,
    );
    let step = reasoner.step(at(0), pumps(0..5_000, 1));
    assert_eq!(step.conclusions.len(), 5_000);
    assert_eq!(
        Vec::from_iter(
            step.halted
                .iter()
                .map(|halted| (halted.rule.as_str(), halted.why))
        ),
        [("spin", HaltReason::Runaway)]
    );
}

#[test]
fn an_undo_does_not_keep_an_alarm_open() {
    let mut reasoner = reasoner(
        r#"fact Alarm(id) key id
        rule "raise" when p: Pump(bar > 5) not Alarm(id == p.id) then put Alarm(id: p.id)
        rule "clear" when a: Alarm() Pump(id == a.id, bar < 3) then remove a"#,
    );
    reasoner.step(at(0), pumps(0..1, 9));
    assert_eq!(reasoner.facts("Alarm").len(), 1);
    reasoner.step(at(1), pumps(0..1, 1).restoring());
    assert_eq!(reasoner.facts("Alarm").len(), 0);
}
