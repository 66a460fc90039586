//! Random rule sets and changes. The value range is small, so that facts often join.

use std::fmt::Write;

use dhlrs_bag::{List, Timestamp, Value};
use dhlrs_process_testkit::Random;

use crate::Rules;

#[derive(Clone, Debug)]
pub(super) struct Case {
    pub(super) rules: Vec<String>,
    pub(super) steps: Vec<Moment>,
}

#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) now: Timestamp,
    pub(super) changes: Vec<(&'static str, String, Option<Vec<Value>>)>,
    /// A replacement rule text that applies from this step on.
    pub(super) rules: Option<Vec<String>>,
}

pub(super) const FACTS: &str = r#"
fact A(x, y, t) at "s/a.{id}"
fact B(x, y: number, t) at "s/b.{id}"
fact C(x: int, y) at "r/c.{id}"
fact P(x, y)
fact Q(x, y) key x
fact R(x, y)
fact S(x, y) key y, x
fact T(x)
"#;

const FIRST: Timestamp = Timestamp::from_ns(1_800_000_000_000_000_000);

impl Case {
    pub(super) fn text(rules: &[String]) -> String {
        format!("{FACTS}{}", rules.concat())
    }
}

pub(super) fn case(dice: &mut Random) -> Case {
    let rules = rules(dice, &[]);
    let mut now = FIRST;
    let mut steps = Vec::new();
    for _ in 0..2 + dice.below(8) {
        now = Timestamp::from_ns(now.as_ns() + dice.below(4) as i64 * 500_000_000);
        let count = if steps.is_empty() { 14 } else { dice.below(6) };
        let changes = (0..count).map(|_| change(dice)).collect();
        let known = steps
            .iter()
            .rev()
            .find_map(|step: &Moment| step.rules.as_ref());
        let known = known.unwrap_or(&rules);
        let rules = dice.one_in(6).then(|| self::rules(dice, known));
        steps.push(Moment {
            now,
            changes,
            rules,
        });
    }
    Case { rules, steps }
}

// Generates a rule set from some of the `known` rules and some new rules.
fn rules(dice: &mut Random, known: &[String]) -> Vec<String> {
    let kept = known.iter().filter(|_| !dice.one_in(3));
    let mut rules: Vec<String> = kept.cloned().collect();
    let count = rules.len() + 1 + dice.below(5);
    for _ in 0..60 {
        if rules.len() == count {
            break;
        }
        rules.push(rule(dice));
        if Rules::parse(&Case::text(&rules)).is_err() {
            rules.pop();
        }
    }
    rules
}

fn rule(dice: &mut Random) -> String {
    let name = dice.below(1_000_000_000);
    // Types that depend on themselves are rare among random rules.
    if dice.one_in(4) {
        let rule = dice.pick(&[
            "a: A() then emit P(x: a.x, y: a.y)",
            "b: B(x != null) then emit P(x: b.x, y: b.y)",
            "a: P() b: P(x == a.y) then emit P(x: a.x, y: b.y)",
            "a: P() b: A(x == a.y) exists R(x == b.y) then emit P(x: a.x, y: b.y)",
            "a: R() p: P(x == a.x) then emit R(x: p.y, y: a.y)",
            "p: P() if p.x != p.y then emit R(x: p.x, y: p.x)",
            "a: R() b: R(y == a.x, x < a.y) then emit P(x: b.x, y: a.y)",
        ]);
        return format!("rule \"{name}\" when {rule}\n");
    }
    let mut text = format!("rule \"{name}\" when");
    let mut variables = Vec::new();
    for index in 0..1 + dice.below(4) {
        let fact = dice.pick(&["A", "A", "A", "B", "B", "B", "C", "P", "Q", "R", "S"]);
        let _ = match dice.below(11) {
            0 => write!(text, " not {fact}({})", tests(dice, &variables, true, true)),
            1 => write!(
                text,
                " exists {fact}({})",
                tests(dice, &variables, true, true)
            ),
            2 if !variables.is_empty() => write!(
                text,
                " if {}",
                tests(dice, &variables, false, false).replace(", ", " and ")
            ),
            3 => {
                let by = dice.pick(&["by x ", "by y ", "by x, y ", ""]);
                let tests = tests(dice, &variables, true, true);
                let reducer = dice.pick(&["sum", "min", "max", "avg", "list", "count"]);
                let (fact, value) = match reducer {
                    "sum" | "avg" => ("B", dice.pick(&["y", "y * 1.5", "0.1 + y"])),
                    _ => (fact, dice.pick(&["y", "x", "x + y"])),
                };
                let tests = if fact == "B" {
                    tests
                } else {
                    tests.replace("t >", "null !=").replace("t <", "null !=")
                };
                let with_x = if by.contains('x') {
                    ""
                } else {
                    ", x = count()"
                };
                let y = if by.contains('y') { "z" } else { "y" };
                let y_too = if y == "z" { ", w = count()" } else { "" };
                variables.push(format!("v{index}"));
                write!(
                    text,
                    " v{index}: from {fact}({tests}) {by}take {y} = {reducer}({value}){with_x}{y_too}"
                )
            }
            _ => {
                let tests = tests(dice, &variables, true, false);
                variables.push(format!("v{index}"));
                write!(text, " v{index}: {fact}({tests})")
            }
        };
    }
    if dice.one_in(5) && !variables.is_empty() {
        let variable = &variables[dice.below(variables.len())];
        let _ = writeln!(text, " then log {variable}.x");
        return text;
    }
    let fact = dice.pick(&["P", "P", "Q", "R", "S"]);
    let mut value = || match variables.is_empty() || dice.one_in(8) {
        true => literal(dice).to_owned(),
        false => {
            let variable = &variables[dice.below(variables.len())];
            let field = dice.pick(&["x", "x", "y"]);
            match dice.one_in(8) {
                true => format!("{variable}.{field} + 1"),
                false => format!("{variable}.{field}"),
            }
        }
    };
    let (x, y) = (value(), value());
    let _ = writeln!(text, " then emit {fact}(x: {x}, y: {y})");
    text
}

fn literal(dice: &mut Random) -> &'static str {
    dice.pick(&[
        "0", "1", "2", "1.5", "\"a\"", "\"b\"", "null", "true", "1.0", "[1, 2]",
    ])
}

fn tests(dice: &mut Random, variables: &[String], is_pattern: bool, is_alone: bool) -> String {
    let count = if is_pattern {
        [0, 0, 1, 1, 1, 2][dice.below(6)]
    } else {
        1 + dice.below(2)
    };
    let mut tests = Vec::new();
    for _ in 0..count {
        let variable = |dice: &mut Random| match variables.is_empty() {
            true => literal(dice).to_owned(),
            false => format!(
                "{}.{}",
                variables[dice.below(variables.len())],
                dice.pick(&["x", "y"])
            ),
        };
        let own = match is_pattern {
            true => dice.pick(&["x", "x", "y"]).to_owned(),
            false => variable(dice),
        };
        let operator = dice.pick(&["==", "==", "==", "==", "!=", "<", "<=", ">", ">="]);
        tests.push(match dice.below(12) {
            0..5 => format!("{own} {operator} {}", variable(dice)),
            5..8 => format!("{own} {operator} {}", literal(dice)),
            8 => format!(
                "({own} == {} or not {own} > {})",
                variable(dice),
                variable(dice)
            ),
            9 => format!("{own} in [{}, {}]", literal(dice), variable(dice)),
            _ if !is_pattern => format!("{own} + 1 {operator} {}", variable(dice)),
            _ => {
                let seconds = dice.pick(&["1s", "500ms", "2s", "1"]);
                let operator = dice.pick(&["<", "<=", ">", ">="]);
                match is_alone || variables.is_empty() || dice.one_in(2) {
                    true => dice
                        .pick(&[
                            "t > now - 1s",
                            "t <= now",
                            "now < t + x",
                            "now - t > 1",
                            "now - t <= 0.5",
                            "now + x >= t",
                        ])
                        .to_owned(),
                    false => format!("now - {seconds} {operator} t + {}", variable(dice)),
                }
            }
        });
    }
    tests.join(", ")
}

fn change(dice: &mut Random) -> (&'static str, String, Option<Vec<Value>>) {
    let fact = ["A", "B", "C"][dice.below(3)];
    let id = dice.below(5).to_string();
    let values = (!dice.one_in(4)).then(|| {
        let last = match fact {
            "C" => Vec::new(),
            _ => vec![time(dice)],
        };
        let values = [value(dice), value(dice)].into_iter().chain(last);
        values.chain([Value::from(id.as_str())]).collect()
    });
    (fact, id, values)
}

fn time(dice: &mut Random) -> Value {
    match dice.one_in(8) {
        true => Value::Null,
        false => Value::Timestamp(Timestamp::from_ns(
            FIRST.as_ns() + dice.below(16) as i64 * 500_000_000,
        )),
    }
}

fn value(dice: &mut Random) -> Value {
    match dice.below(18) {
        0..6 => Value::Int(dice.below(3) as i64),
        6 => Value::Null,
        7 => Value::Float(1.0),
        8 => Value::Float(0.1),
        9 => Value::Decimal("1.0".parse().unwrap()),
        10 => Value::Decimal("1.5".parse().unwrap()),
        11 => Value::Float(-0.0),
        12 => Value::Bool(true),
        13 => List::new(vec![1.into(), 2.into()]).unwrap().into(),
        14 => "1".into(),
        15 => "1.0".into(),
        16 => Value::Float(f64::NAN),
        _ => "a".into(),
    }
}
