//! `per` says which changes make a new match. A match keeps its record when its rule is renamed or gets a `per`.

use std::collections::BTreeMap;

use dhlrs_bag::Timestamp;
use dhlrs_rules::{
    Action, Changes, Functions, Halted, Key, Outcome, Reaction, Reasoner, Record, RecordState,
    Rules, Step,
};

const FACTS: &str =
    r#"fact Tank(level: int, place) at "plant/tanks.{id}" fact Sent(id, by) key id"#;
const LOW: &str = "when t: Tank(level < 20) then call sms(id: t.id, level: t.level)";

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_ns((1_800_000_000 + seconds) * 1_000_000_000)
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Way {
    Load,
    Restart,
}

/// A reasoner, and what its store would keep.
struct Plant {
    reasoner: Reasoner,
    names: String,
    halted: Vec<Halted>,
    records: BTreeMap<(String, Key), Record>,
    tanks: BTreeMap<&'static str, (i64, &'static str)>,
    seconds: i64,
}

impl Plant {
    fn new(text: &str) -> Self {
        let mut rules = Rules::parse_saved("rules", &format!("{FACTS} {text}")).unwrap();
        Self {
            names: rules.follow(""),
            reasoner: Reasoner::new(rules, Functions::new()).unwrap(),
            halted: Vec::new(),
            records: BTreeMap::new(),
            tanks: BTreeMap::new(),
            seconds: 0,
        }
    }

    fn change(&mut self, way: Way, text: &str) {
        let mut rules = Rules::parse(&format!("{FACTS} {text}")).unwrap();
        self.names = rules.follow(&self.names);
        if way == Way::Load {
            let step = self
                .reasoner
                .replace(at(self.seconds), rules, Changes::new());
            return self.keep(step.unwrap());
        }
        self.reasoner = Reasoner::new(rules, Functions::new()).unwrap();
        self.reasoner.restore(self.records.values().cloned());
        self.halted
            .iter()
            .for_each(|halted| self.reasoner.halt(halted));
        self.step();
    }

    fn set(&mut self, id: &'static str, level: i64, place: &'static str) {
        self.tanks.insert(id, (level, place));
        self.step();
    }

    fn step(&mut self) {
        let mut changes = Changes::new();
        for (&id, &(level, place)) in &self.tanks {
            changes = changes.put("Tank", id, [level.into(), place.into(), id.into()]);
        }
        let step = self.reasoner.step(at(self.seconds), changes);
        self.keep(step);
    }

    fn keep(&mut self, step: Step) {
        self.halted.extend(step.halted);
        for change in step.records {
            let (rule, key) = (change.rule, change.key);
            let place = (rule.to_string(), key);
            match change.state {
                Some(state) => self.records.insert(place, Record { rule, key, state }),
                None => self.records.remove(&place),
            };
        }
    }

    fn settle(&mut self, call: &Reaction, outcome: Outcome) {
        let step = self.reasoner.settle(at(self.seconds), call, outcome);
        self.keep(step);
    }

    /// Ends all due calls with an outcome, and returns their arguments.
    fn calls(&mut self, outcome: &Outcome) -> Vec<String> {
        let mut made = Vec::new();
        while let Some(call) = self.reasoner.next(at(self.seconds)) {
            let Action::Call { arguments, .. } = &call.action else {
                panic!("{call:?}");
            };
            made.push(format!("{} {}", arguments[0].1, arguments[1].1));
            self.settle(&call, outcome.clone());
        }
        made
    }

    fn states(&self) -> Vec<String> {
        let states = self.records.values().map(|record| {
            let state = match record.state {
                RecordState::Waiting { .. } => "waiting",
                RecordState::Fired { .. } => "fired",
                RecordState::Failed { .. } => "failed",
                _ => "pending",
            };
            format!("{state} {}", record.rule)
        });
        let mut states = Vec::from_iter(states);
        states.sort();
        states
    }
}

fn done() -> Outcome {
    let answer = r#"{"by":"radio"}"#.into();
    Outcome::Answered { answer }
}

#[test]
fn per_with_a_field_calls_for_each_change_of_that_field_alone() {
    for (per, expected) in [
        ("t", &["a 19"][..]),
        ("t, t.level", &["a 19", "a 18", "a 19"]),
        ("t, t.place", &["a 19", "a 18"]),
        ("t.place, t, t.level", &["a 19", "a 18", "a 18", "a 19"]),
    ] {
        let mut plant = Plant::new(&format!(r#"rule "low" per {per} {LOW}"#));
        for (level, place) in [(19, "yard"), (18, "yard"), (18, "roof"), (19, "roof")] {
            plant.set("a", level, place);
        }
        assert_eq!(plant.calls(&done()), expected, "{per}");
    }
}

#[test]
fn a_new_name_or_a_new_per_repeats_no_call_and_loses_none() {
    for way in [Way::Load, Way::Restart] {
        for (before, name, per) in [
            ("", "low", "t"),
            ("", "low", "t, t.level"),
            ("", "dry", "t, t.level"),
            ("per t", "dry", "t"),
            ("per t", "low", "t, t.place"),
            ("per t, t.level", "dry", "t, t.level"),
        ] {
            let case = format!("{way:?} from `{before}` to {name} per {per}");
            let mut plant = Plant::new(&format!(r#"rule "low" {before} after 10s {LOW}"#));
            for (id, outcome) in [
                ("fired", done()),
                ("failed", Outcome::Refused { why: "no".into() }),
            ] {
                plant.set(id, 1, "");
                plant.seconds += 10;
                assert_eq!(plant.calls(&outcome).len(), 1);
            }
            plant.set("pending", 2, "");
            plant.seconds += 10;
            assert_eq!(
                plant.calls(&Outcome::NoAnswer { why: "busy".into() }).len(),
                1
            );
            plant.set("waiting", 3, "");

            plant.seconds += 6;
            let text = format!(r#"rule "{name}" per {per} after 10s {LOW}"#);
            plant.change(way, &text);
            plant.change(Way::Restart, &text);
            assert_eq!(plant.calls(&done()), ["pending 2"], "{case}");
            plant.seconds += 4;
            assert_eq!(plant.calls(&done()), ["waiting 3"], "{case}");
            let states =
                ["failed", "fired", "fired", "fired"].map(|state| format!("{state} {name}"));
            assert_eq!(plant.states(), states, "{case}");
        }
    }
}

#[test]
fn a_renamed_rule_keeps_its_answers_and_gets_those_of_calls_in_flight() {
    let text = |name| format!(r#"rule "{name}" {LOW} into Sent(id: t.id, by: answer.by)"#);
    let mut plant = Plant::new(&text("one"));
    plant.set("a", 1, "");
    plant.calls(&done());
    plant.set("b", 2, "");
    let call = plant.reasoner.next(at(0)).unwrap();
    plant.change(Way::Load, &text("two"));
    plant.change(Way::Load, &text("three"));
    plant.settle(&call, done());
    for way in [Way::Load, Way::Restart] {
        plant.change(way, &text("one"));
        assert_eq!(plant.calls(&done()), [""; 0]);
        assert_eq!(plant.reasoner.conclusions().count(), 2);
        assert_eq!(plant.states(), ["fired one", "fired one"]);
    }
}

#[test]
fn a_rule_with_other_actions_or_beside_the_old_rule_inherits_nothing() {
    let low = format!(r#"rule "low" per t {LOW}"#);
    for way in [Way::Load, Way::Restart] {
        for text in [
            low.replace("\"low\"", "\"mail\"").replace("sms", "mail"),
            format!(r#"{low} rule "too" per t {LOW}"#),
        ] {
            let mut plant = Plant::new(&low);
            plant.set("a", 1, "");
            plant.calls(&done());
            plant.change(way, &text);
            assert_eq!(plant.calls(&done()), ["a 1"], "{way:?} {text}");
        }
    }
}

#[test]
fn a_halted_rule_stays_halted_with_a_new_name_or_a_new_per() {
    for way in [Way::Load, Way::Restart] {
        for name in ["low", "dry"] {
            let mut plant = Plant::new(&format!(r#"rule "low" {LOW}"#));
            plant.reasoner.limit_rate_at(1);
            plant.tanks.extend([("a", (1, "")), ("b", (1, ""))]);
            plant.step();
            plant.reasoner.limit_rate_at(100);
            plant.change(way, &format!(r#"rule "{name}" per t {LOW}"#));
            assert_eq!(plant.calls(&done()), [""; 0], "{way:?} {name}");
            assert_eq!(plant.halted.last().unwrap().rule, name);
        }
    }
}

#[test]
fn a_renamed_rule_keeps_its_records_until_its_facts_are_known() {
    let mut plant = Plant::new(&format!(r#"rule "low" per t {LOW}"#));
    plant.set("a", 1, "");
    plant.calls(&done());
    let mut rules = Rules::parse(&format!(r#"{FACTS} rule "dry" per t {LOW}"#)).unwrap();
    rules.follow(&plant.names);
    plant.reasoner = Reasoner::new(rules, Functions::new()).unwrap();
    plant.reasoner.restore(plant.records.values().cloned());
    plant.reasoner.set_uncertain(["dry".into()].into());
    plant.tanks.clear();
    plant.step();
    plant.set("a", 1, "");
    assert_eq!(plant.calls(&done()), [""; 0]);
    assert_eq!(plant.states(), ["fired dry"]);
}
