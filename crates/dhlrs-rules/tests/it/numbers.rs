//! Numbers of several types while facts and the time change. `dhlrs-cli` has an oracle for single values.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_rules::{Changes, Functions, Reasoner, Rules};

const START: Timestamp = Timestamp::from_ns(0);

fn reasoner(text: &str) -> Reasoner {
    Reasoner::new(Rules::parse(text).unwrap(), Functions::new()).unwrap()
}

fn decimal(text: &str) -> Value {
    Value::Decimal(text.parse().unwrap())
}

/// `expected` has the path of each conclusion that changes, with its last field or `gone`.
#[track_caller]
fn follows(reasoner: &mut Reasoner, changes: Changes, expected: &[&str]) {
    let changed = reasoner.step(START, changes).conclusions.into_iter();
    let lines = changed.map(|change| match change.new {
        Some(fields) => format!("{} {}", change.path, fields.last().unwrap().1),
        None => format!("{} gone", change.path),
    });
    assert_eq!(lines.collect::<Vec<_>>(), expected);
}

fn pipe(id: &str, size: impl Into<Value>, flow: impl Into<Value>) -> Changes {
    Changes::new().put("Pipe", id, [size.into(), flow.into()])
}

fn without(id: &str) -> Changes {
    Changes::new().remove("Pipe", id)
}

#[test]
fn type_tells_equal_numbers_apart_unless_the_program_has_that_function() {
    let text = r#"fact Pipe(size, flow) at "s/pipes.*"
                  fact Kind(flow, name) key flow
                  rule "r" when p: Pipe() then emit Kind(flow: p.flow, name: type(p.size))"#;
    let mut pipes = reasoner(text);
    follows(&mut pipes, pipe("a", 2, 1), &["Kind.1 int"]);
    follows(&mut pipes, pipe("a", 2.0, 1), &["Kind.1 float"]);
    let functions = Functions::new().pure("type", |_| "own".into());
    let mut pipes = Reasoner::new(Rules::parse(text).unwrap(), functions).unwrap();
    follows(&mut pipes, pipe("a", 2, 1), &["Kind.1 own"]);
}

#[test]
fn equal_numbers_are_one_group_in_a_spelling_of_its_facts() {
    let mut pipes = reasoner(
        r#"fact Pipe(size, flow) at "s/pipes.*"
           fact Size(size, n) key size
           rule "r" when t: from Pipe() by size take n = count() then emit Size(size: t.size, n: t.n)"#,
    );
    follows(&mut pipes, pipe("a", 40.0, 0), &[r"Size.40\.0 1"]);
    follows(
        &mut pipes,
        pipe("b", 40, 0),
        &["Size.40 2", r"Size.40\.0 gone"],
    );
    follows(&mut pipes, pipe("c", decimal("40.00"), 0), &["Size.40 3"]);
    follows(
        &mut pipes,
        without("b"),
        &["Size.40 gone", r"Size.40\.00 2"],
    );
    follows(&mut pipes, without("a"), &[r"Size.40\.00 1"]);
    follows(&mut pipes, without("c"), &[r"Size.40\.00 gone"]);
}

#[test]
fn equal_numbers_are_one_key_with_the_label_of_the_greatest_conclusion() {
    let mut pipes = reasoner(
        r#"fact Pipe(size, flow) at "s/pipes.*"
           fact Most(size, flow) key size
           rule "r" when p: Pipe() then emit Most(size: p.size, flow: p.flow)"#,
    );
    follows(&mut pipes, pipe("a", 0.5, 7), &[r"Most.0\.5 7"]);
    follows(&mut pipes, pipe("b", decimal("0.50"), 6), &[]);
    follows(&mut pipes, pipe("c", 0.5, f64::NAN), &[]);
    follows(
        &mut pipes,
        without("a"),
        &[r"Most.0\.5 gone", r"Most.0\.50 6"],
    );
    // Texts are no numbers, but one label has one conclusion.
    follows(&mut pipes, pipe("d", "0.500", 1), &[r"Most.0\.500 1"]);
    follows(&mut pipes, pipe("e", "0.50", 2), &[r"Most.0\.50 2"]);
    follows(&mut pipes, without("e"), &[r"Most.0\.50 6"]);
}

#[test]
fn a_test_with_now_turns_at_the_exact_nanosecond() {
    for test in [
        "at <= now - 2003ms",
        "now - at >= 2003ms",
        "now >= at + 2003ms",
    ] {
        let mut doors = reasoner(&format!(
            r#"fact Door(at: timestamp) at "s/doors.*"
               fact Late(at) key at
               rule "r" when d: Door({test}) then emit Late(at: d.at)"#
        ));
        follows(
            &mut doors,
            Changes::new().put("Door", "a", [START.into()]),
            &[],
        );
        assert_eq!(doors.next_wake(), Some(Timestamp::from_ms(2003)), "{test}");
    }
}

#[test]
fn an_age_is_never_above_nan_or_a_text() {
    let mut doors = reasoner(
        r#"fact Door(at: timestamp, limit) at "s/doors.*"
           fact Late(at) key at
           rule "r" when d: Door(now - at > limit) then emit Late(at: d.at)"#,
    );
    for limit in [Value::Float(f64::NAN), "soon".into()] {
        follows(
            &mut doors,
            Changes::new().put("Door", "a", [START.into(), limit]),
            &[],
        );
        assert_eq!(doors.next_wake(), None);
    }
}
