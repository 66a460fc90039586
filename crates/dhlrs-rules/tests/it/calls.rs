//! Each match gets its call, which is delivered or recorded as failed, whatever becomes of the match.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Timestamp, VALUE_BYTES_MAX};
use dhlrs_rules::{
    Action, Changes, FAILED_CALLS_MAX, FunctionOptions, Functions, Key, Outcome, Reaction,
    Reasoner, Record, RecordState, Rules, Step,
};

const PUMPS: &str = r#"
fact Pump(bar: int) at "plant/pumps.{id}"
rule "high" per p when p: Pump(bar > 8) then call page(pump: p.id, bar: p.bar)
"#;

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_ns((1_800_000_000 + seconds) * 1_000_000_000)
}

fn pump(id: &str, bar: i64) -> Changes {
    Changes::new().put("Pump", id, [bar.into(), id.into()])
}

/// A reasoner, and what its store would keep.
struct Plant {
    reasoner: Reasoner,
    records: BTreeMap<Key, Record>,
    warnings: Vec<String>,
}

impl Plant {
    fn new(text: &str) -> Self {
        Self {
            reasoner: Reasoner::new(Rules::parse(text).unwrap(), Functions::new()).unwrap(),
            records: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    fn restarted(self, text: &str, seconds: i64, facts: Changes) -> Self {
        let mut plant = Self::new(text);
        plant.reasoner.restore(self.records.values().cloned());
        plant.records = self.records;
        plant.step(seconds, facts);
        plant
    }

    fn keep(&mut self, step: Step) {
        let warnings = step.warnings.iter().map(ToString::to_string);
        self.warnings.extend(warnings);
        for change in step.records {
            let (rule, key) = (change.rule, change.key);
            match change.state {
                Some(state) => self.records.insert(key, Record { rule, key, state }),
                None => self.records.remove(&key),
            };
        }
    }

    fn step(&mut self, seconds: i64, changes: Changes) {
        let step = self.reasoner.step(at(seconds), changes);
        self.keep(step);
    }

    fn settle(&mut self, seconds: i64, call: &Reaction, outcome: Outcome) {
        let step = self.reasoner.settle(at(seconds), call, outcome);
        self.keep(step);
    }

    fn caught_up(&mut self, seconds: i64) {
        let step = self.reasoner.caught_up(at(seconds));
        self.keep(step);
    }

    /// Makes all calls that are due, with this outcome. Returns the key and the arguments of each.
    fn call_all(&mut self, seconds: i64, outcome: &Outcome) -> Vec<(String, String)> {
        let mut made = Vec::new();
        while let Some(call) = self.reasoner.next(at(seconds)) {
            let Action::Call { key, arguments, .. } = &call.action else {
                panic!("{call:?}");
            };
            let arguments = format!("{} {}", arguments[0].1, arguments[1].1);
            made.push((key.to_string(), arguments));
            self.settle(seconds, &call, outcome.clone());
        }
        made
    }

    fn told(&mut self, seconds: i64, outcome: &Outcome) -> Vec<String> {
        let made = self.call_all(seconds, outcome).into_iter();
        made.map(|(_, arguments)| arguments).collect()
    }

    /// The key and the text of each record in `failed`.
    fn failed(&self) -> Vec<(Key, String)> {
        let records = self.records.values();
        let failed = records.filter_map(|record| match &record.state {
            RecordState::Failed { why, .. } => Some((record.key, why.to_string())),
            _ => None,
        });
        failed.collect()
    }
}

fn done() -> Outcome {
    Outcome::Answered { answer: "".into() }
}

fn busy() -> Outcome {
    Outcome::NoAnswer { why: "busy".into() }
}

fn refused() -> Outcome {
    Outcome::Refused { why: "no".into() }
}

#[test]
fn short_matches_get_their_calls_in_order_with_their_values_and_keep_their_keys() {
    let mut plant = Plant::new(PUMPS);
    for bar in [9, 1, 12, 13, 1, 9, 1] {
        plant.step(0, pump("p", bar));
    }
    let first = plant.call_all(0, &busy());

    // Not even the rule has to stay.
    let mut plant = plant.restarted("", 50, Changes::new());
    let all = plant.call_all(50, &done());
    assert_eq!(first, all[..1]);
    let told: Vec<&str> = all.iter().map(|(_, told)| told.as_str()).collect();
    assert_eq!(told, ["p 9", "p 12", "p 9"]);
    let keys: BTreeSet<&String> = all.iter().map(|(key, _)| key).collect();
    assert_eq!(keys.len(), 3);
    assert_eq!(plant.records, BTreeMap::new());
}

#[test]
fn a_match_that_holds_has_one_call_across_restarts() {
    let mut plant = Plant::new(PUMPS);
    plant.step(0, pump("p", 9));
    let mut plant = plant.restarted(PUMPS, 5, pump("p", 20));
    assert_eq!(plant.told(5, &done()), ["p 9"]);
    let mut plant = plant.restarted(PUMPS, 9, pump("p", 20));
    assert_eq!(plant.told(9, &done()), [""; 0]);
}

#[test]
fn with_after_the_match_must_last_but_its_call_outlives_it() {
    let mut plant = Plant::new(&PUMPS.replace("per p", "per p after 10s"));
    plant.step(0, pump("short", 9));
    plant.step(0, pump("long", 9));
    plant.step(9, pump("short", 1));
    assert_eq!(plant.told(10, &busy()), ["long 9"]);
    plant.step(10, pump("long", 1));
    assert_eq!(plant.told(11, &done()), ["long 9"]);
}

#[test]
fn a_failed_call_stays_recorded_until_its_record_is_removed() {
    let mut plant = Plant::new(PUMPS);
    // The first match ends after its call, the second before it, and the third holds.
    plant.step(0, pump("p", 9));
    plant.told(0, &refused());
    for bar in [1, 10, 1, 11] {
        plant.step(1, pump("p", bar));
    }
    plant.told(1, &refused());
    assert_eq!(plant.warnings.len(), 3, "{:?}", plant.warnings);
    let mut plant = plant.restarted(PUMPS, 2, pump("p", 11));
    let texts: BTreeSet<String> = plant.failed().into_iter().map(|(_, why)| why).collect();
    let expected = [9, 10, 11].map(|bar| format!("page(pump: \"p\", bar: {bar}): no"));
    assert_eq!(texts, expected.into());
    assert_eq!(plant.reasoner.status("high").unwrap().failed, 3);

    for (key, _) in plant.failed() {
        let step = plant.reasoner.forget(at(3), key);
        plant.keep(step);
    }
    assert_eq!(plant.failed(), []);
    assert_eq!(plant.told(3, &done()), ["p 11"]);
}

#[test]
fn records_of_failed_calls_are_bounded() {
    let mut plant = Plant::new(PUMPS);
    for second in 0..FAILED_CALLS_MAX as i64 + 5 {
        plant.step(second, pump("p", 100 + second));
        plant.step(second, pump("p", 1));
        plant.told(second, &refused());
    }
    let failed = plant.failed();
    assert_eq!(failed.len(), FAILED_CALLS_MAX);
    let has = |bar: &str| failed.iter().any(|(_, why)| why.contains(bar));
    assert!(!has("bar: 104)") && has("bar: 105)"));
}

#[test]
fn calls_that_always_fail_hold_back_no_other() {
    let mut plant = Plant::new(PUMPS);
    for id in 0..8 {
        plant.step(0, pump(&format!("gone{id}"), 9));
    }
    for second in 0..3_000 {
        plant.told(second, &busy());
    }
    assert_eq!(plant.warnings.len(), 8, "one for each call");
    assert_eq!(plant.reasoner.failing()["page"], (8, "busy".into()));
    plant.step(2_999, pump("new", 9));
    assert_eq!(plant.told(2_999, &done()), ["new 9"]);
}

#[test]
fn a_function_rests_after_five_different_calls_have_failed() {
    let mut plant = Plant::new(PUMPS);
    for id in 0..20 {
        plant.step(0, pump(&id.to_string(), 9));
    }
    let attempts = [0, 1, 2, 3].map(|second| plant.told(second, &busy()).len());
    assert_eq!(attempts, [5, 1, 0, 1]);
    assert_eq!(plant.told(7, &done()).len(), 20);
    assert_eq!(plant.reasoner.failing(), BTreeMap::new());
}

#[test]
fn a_call_waits_as_long_as_its_function_asks() {
    let mut plant = Plant::new(PUMPS);
    plant.step(0, pump("p", 9));
    let (why, pause_ms) = ("later".into(), 90_000);
    plant.told(0, &Outcome::RetryAfter { why, pause_ms });
    assert_eq!(plant.reasoner.next_wake(), Some(at(90)));
    assert_eq!(plant.told(89, &done()), [""; 0]);
    assert_eq!(plant.told(90, &done()), ["p 9"]);
}

#[test]
fn old_history_calls_only_for_matches_that_still_hold() {
    let mut plant = Plant::new(PUMPS);
    for (id, bar) in [("a", 9), ("b", 9), ("a", 1), ("b", 10)] {
        plant.step(0, pump(id, bar).catching_up());
        assert_eq!(plant.told(0, &done()), [""; 0]);
    }
    plant.caught_up(1);
    assert_eq!(plant.told(1, &done()), ["b 10"]);

    // A catch-up that never ends does not hide an alarm.
    plant.step(2, pump("c", 9).catching_up());
    assert_eq!(plant.reasoner.next_wake(), Some(at(602)));
    assert_eq!(plant.told(602, &done()), ["c 9"]);
}

#[test]
fn the_rate_limit_bounds_the_waiting_calls() {
    let mut plant = Plant::new(PUMPS);
    plant.reasoner.limit_rate_at(10);
    for _ in 0..50 {
        plant.step(0, pump("p", 9));
        plant.step(0, pump("p", 1));
    }
    assert_eq!(plant.reasoner.halted().len(), 1);
    assert_eq!(plant.records.len(), 10);
    // The halt keeps back no call that is logged.
    assert_eq!(plant.told(0, &busy()).len(), 1);
    assert_eq!(plant.told(1, &done()).len(), 10);
    assert_eq!(plant.reasoner.halted().len(), 1);
}

#[test]
fn a_store_that_does_not_react_logs_no_calls() {
    let mut plant = Plant::new(PUMPS);
    plant.reasoner.set_reacts(false);
    plant.step(0, pump("p", 9));
    assert_eq!(plant.records, BTreeMap::new());
}

#[test]
fn without_a_rate_limit_calls_are_logged_once_the_caller_asks_for_reactions() {
    let mut plant = Plant::new(PUMPS);
    plant.reasoner.limit_rate_at(u64::MAX);
    for bar in [9, 1, 10] {
        plant.step(0, pump("p", bar));
    }
    assert_eq!(plant.records, BTreeMap::new());
    assert_eq!(plant.told(0, &done()), ["p 10"]);
    for bar in [1, 11, 1] {
        plant.step(1, pump("p", bar));
    }
    assert_eq!(plant.told(1, &done()), ["p 11"]);
}

#[test]
fn with_after_old_history_waits_for_the_catch_up_and_for_its_time() {
    let text = PUMPS.replace("per p", "per p after 10s");
    let mut plant = Plant::new(&text);
    plant.step(0, pump("old", 9).catching_up());
    plant.step(0, pump("early", 9).catching_up());
    assert_eq!(plant.told(30, &done()), [""; 0]);
    plant.step(30, pump("old", 1).catching_up());
    plant.step(30, pump("late", 9).catching_up());
    plant.caught_up(31);
    assert_eq!(plant.told(31, &done()), ["early 9"]);
    let mut plant = plant.restarted(&text, 32, pump("late", 9));
    assert_eq!(plant.told(39, &done()), [""; 0]);
    assert_eq!(plant.told(40, &done()), ["late 9"]);
}

#[test]
fn a_restart_does_not_end_the_wait_for_a_catch_up() {
    let both = || {
        let mut changes = pump("old", 9);
        changes.extend(pump("still", 9));
        changes
    };
    let mut plant = Plant::new(PUMPS);
    plant.step(0, both().catching_up());
    let mut plant = plant.restarted(PUMPS, 5, both());
    assert_eq!(plant.told(5, &done()), [""; 0]);
    plant.step(6, pump("old", 1).catching_up());
    plant.caught_up(7);
    assert_eq!(plant.told(7, &done()), ["still 9"]);
    assert_eq!(plant.records.len(), 1);
}

#[test]
fn a_held_call_and_the_next_one_of_its_match_have_different_keys() {
    let mut plant = Plant::new(PUMPS);
    plant.step(0, pump("p", 9).catching_up());
    assert_eq!(plant.told(600, &busy()), ["p 9"]);
    plant.step(600, pump("p", 1));
    plant.step(600, pump("p", 10));
    assert_eq!(plant.told(601, &done()), ["p 9", "p 10"]);
}

#[test]
fn skipping_keeps_earlier_calls_if_the_caller_pauses_its_reactions() {
    for (reacts, expected) in [(false, &["earlier 9"][..]), (true, &[])] {
        let mut plant = Plant::new(PUMPS);
        plant.step(0, pump("earlier", 9));
        plant.reasoner.set_reacts(reacts);
        plant.step(1, pump("skipped", 9));
        let step = plant.reasoner.skip_all(at(1));
        plant.keep(step);
        plant.reasoner.set_reacts(true);
        assert_eq!(plant.told(1, &done()), expected);
    }
}

#[test]
fn a_rest_ends_when_the_failed_calls_are_dropped() {
    let mut plant = Plant::new(PUMPS);
    for id in 0..5 {
        plant.step(0, pump(&id.to_string(), 9));
        plant.step(0, pump(&id.to_string(), 1));
    }
    let (why, pause_ms) = ("tomorrow".into(), 80_000_000);
    plant.told(0, &Outcome::RetryAfter { why, pause_ms });
    let failing: Vec<Key> = plant.records.keys().copied().collect();
    plant.step(1, pump("new", 9));
    for key in failing {
        assert_eq!(plant.told(1, &done()), [""; 0]);
        plant.reasoner.forget(at(1), key);
    }
    assert_eq!(plant.told(1, &done()), ["new 9"]);
}

#[test]
fn failures_of_one_match_within_one_clock_reading_all_stay() {
    let mut plant = Plant::new(PUMPS);
    plant.step(0, pump("p", 9));
    for bar in [10, 11, 12] {
        plant.told(1, &refused());
        plant.step(1, pump("p", 1));
        plant.step(1, pump("p", bar));
    }
    assert_eq!(plant.told(1, &done()), ["p 12"]);
    assert_eq!(plant.failed().len(), 3);
}

#[test]
fn an_answer_is_cut_to_the_size_of_a_value() {
    let text = format!("fact Note(text) {PUMPS} into Note(text: answer.value)");
    let mut plant = Plant::new(&text);
    plant.step(0, pump("p", 9));
    let answer = "€".repeat(VALUE_BYTES_MAX / 3 + 1).into();
    plant.told(0, &Outcome::Answered { answer });
    let record = plant.records.values().next().unwrap();
    let RecordState::Fired { answer, .. } = &record.state else {
        panic!("{record:?}");
    };
    assert_eq!(answer.as_ref().unwrap().len(), VALUE_BYTES_MAX / 3 * 3);
    assert_eq!(plant.warnings.len(), 1);
}

#[test]
fn calls_for_the_same_facts_keep_their_order_across_rules_and_restarts() {
    for per in ["per p", "per p, p.bar"] {
        let text = format!(
            r#"{PUMPS} rule "low" {per} salience 9 when p: Pump(bar < 2) then call page(pump: p.id, bar: p.bar)"#
        );
        let mut plant = Plant::new(&text);
        for bar in [9, 1, 10, 0] {
            plant.step(0, pump("p", bar));
        }
        assert_eq!(plant.told(0, &busy()), ["p 9"]);
        plant.step(0, pump("q", 9));
        assert_eq!(plant.told(0, &done()), ["q 9"]);
        let mut plant = plant.restarted(&text, 2, pump("p", 0));
        plant.step(2, pump("p", 11));
        let mut plant = plant.restarted(&text, 3, pump("p", 11));
        assert_eq!(
            plant.told(3, &refused()),
            ["p 9", "p 1", "p 10", "p 0", "p 11"]
        );
    }
}

#[test]
fn commands_keep_their_order_by_topic() {
    let mut plant = Plant::new(PUMPS);
    let (options, _) = FunctionOptions::new().for_commands(60_000, "bars/+", &["bar"]);
    plant.reasoner.set_function_options("page", options);
    for (id, bar) in [("a", 9), ("b", 9), ("c", 10)] {
        plant.step(0, pump(id, bar));
    }
    assert_eq!(plant.told(0, &busy()), ["a 9", "c 10"]);
    assert_eq!(plant.told(1, &done()), ["a 9", "b 9", "c 10"]);
}

#[test]
fn waiting_for_a_worker_is_no_attempt() {
    let options = FunctionOptions::new().tries(1);
    let mut plant = Plant::new(PUMPS);
    plant
        .reasoner
        .set_function_options("page", options.fetched(0));
    plant.step(0, pump("p", 9));
    assert_eq!(plant.told(1_000_000, &done()), [""; 0]);
    plant
        .reasoner
        .set_function_options("page", options.fetched(1));
    assert_eq!(plant.told(1_000_000, &Outcome::Unavailable), ["p 9"]);
    assert_eq!(plant.told(1_000_001, &done()), ["p 9"]);
    assert_eq!((plant.failed().len(), plant.warnings.len()), (0, 0));
}

#[test]
fn ordered_calls_wait_for_an_earlier_one_also_after_a_restart() {
    let low = r#"rule "low" per p salience 9 when p: Pump(bar < 2) then call page(pump: p.id, bar: p.bar)"#;
    let (text, ordered) = (format!("{PUMPS}{low}"), FunctionOptions::new().ordered());
    let mut plant = Plant::new(&text);
    plant.reasoner.set_function_options("page", ordered);
    for bar in [9, 1, 10, 0] {
        plant.step(0, pump("p", bar));
    }
    assert_eq!(plant.told(0, &busy()), ["p 9"]);
    assert_eq!(plant.told(1, &busy()), ["p 9"]);
    let mut plant = plant.restarted(&text, 2, pump("p", 0));
    plant.reasoner.set_function_options("page", ordered);
    assert_eq!(plant.told(2, &done()), ["p 9", "p 1", "p 10", "p 0"]);
}

#[test]
fn a_call_expires_while_it_waits_also_across_a_restart() {
    let options = FunctionOptions::new().ordered().expires_ms(60_000);
    let mut plant = Plant::new(PUMPS);
    plant.reasoner.set_function_options("page", options);
    plant.step(0, pump("p", 9));
    plant.step(1, pump("q", 9));
    assert_eq!(plant.told(1, &busy()), ["p 9"]);
    let mut plant = plant.restarted(PUMPS, 50, pump("r", 9));
    plant.reasoner.set_function_options("page", options);
    assert_eq!(plant.told(70, &done()), ["r 9"]);
    assert_eq!(plant.failed().len(), 2);
}

#[test]
fn a_call_that_expires_is_retried_until_shortly_before() {
    let mut plant = Plant::new(PUMPS);
    let options = FunctionOptions::new().expires_ms(60_000);
    plant.reasoner.set_function_options("page", options);
    plant.step(0, pump("p", 9));
    for second in (0..58).step_by(2) {
        assert_eq!(plant.told(second, &busy()), ["p 9"], "{second}");
    }
    assert_eq!(plant.told(58, &done()), ["p 9"]);
}

#[test]
fn a_call_is_given_up_after_its_tries_however_long_they_take() {
    let mut plant = Plant::new(PUMPS);
    plant
        .reasoner
        .set_function_options("page", FunctionOptions::new().tries(3));
    plant.step(0, pump("p", 9));
    let attempts = [0, 1, 2, 3].map(|days| plant.told(days * 100_000, &busy()).len());
    assert_eq!((attempts, plant.failed().len()), ([1, 1, 1, 0], 1));
}

#[test]
fn a_function_with_a_limit_takes_no_place_of_the_others() {
    for limit in [2, 30] {
        let mut plant = Plant::new(&format!(
            r#"{PUMPS} rule "note" when p: Pump() then call note(pump: p.id)"#
        ));
        plant
            .reasoner
            .set_function_options("page", FunctionOptions::new().at_once(limit));
        (0..40).for_each(|n| plant.step(0, pump(&n.to_string(), 9)));
        let in_flight: Vec<_> = std::iter::from_fn(|| plant.reasoner.next(at(0))).collect();
        let count = |rule| in_flight.iter().filter(|call| call.rule == rule).count();
        assert_eq!((count("high"), count("note")), (limit, 16));
    }
}

#[test]
fn absent_recipients_pause_no_other_call() {
    let mut plant = Plant::new(PUMPS);
    for id in 0..10 {
        plant.step(0, pump(&id.to_string(), 9));
    }
    let why = "no subscriber".into();
    assert_eq!(plant.told(0, &Outcome::Unreceived { why }).len(), 10);
    plant.step(0, pump("present", 9));
    assert_eq!(plant.told(0, &done()), ["present 9"]);
    assert_eq!(plant.told(1, &done()).len(), 10);
}
