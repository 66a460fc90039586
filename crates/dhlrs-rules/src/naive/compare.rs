//! Tests that the network agrees with the naive implementation after every step.

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
};

use dhlrs_bag::{Text, Value};
use dhlrs_expr::convert;
use dhlrs_process_testkit::Random;

use super::{
    Facts, Naive,
    agenda::key,
    cases::{Case, case},
};
use crate::{Changes, Functions, Reasoner, Rules, Step, rules::Then};

/// The default number of rule sets to try.
const CASES: u64 = 400;
const CASES_VARIABLE: &str = "DHLRS_RULE_SETS";
const SEED_VARIABLE: &str = "DHLRS_RULE_SEED";

type Shown = BTreeMap<Text, Vec<Value>>;

/// Applies the changes of a step to the conclusions, and checks that they are consistent.
fn show(shown: &mut Shown, step: Step) -> Result<(), String> {
    for change in step.conclusions {
        let values = |fields: Option<Vec<(Text, Value)>>| -> Option<Vec<Value>> {
            Some(fields?.into_iter().map(|(_, value)| value).collect())
        };
        let (old, new) = (values(change.old), values(change.new));
        let known = match new {
            Some(new) => shown.insert(change.path.clone(), new),
            None => shown.remove(&change.path),
        };
        if known != old {
            return Err(format!(
                "{}: was {known:?}, and the step says {old:?}",
                change.path
            ));
        }
    }
    Ok(())
}

fn differ(expected: &Shown, shown: &Shown, what: &str) -> Result<(), String> {
    match expected == shown {
        true => Ok(()),
        false => Err(format!(
            "{what}\n  naive   {expected:?}\n  network {shown:?}"
        )),
    }
}

/// Runs a test case, and returns the number of conclusions summed over all steps.
fn run(case: &Case) -> Result<usize, String> {
    let parse =
        |rules: &[String]| Rules::parse(&Case::text(rules)).map_err(|error| error.to_string());
    let functions = Functions::new();
    let mut rules = parse(&case.rules)?;
    let mut reasoner =
        Reasoner::new(rules.clone(), functions.clone()).map_err(|error| error.to_string())?;
    let mut shown = Shown::new();
    let mut facts = Facts::new();
    let mut now = None;
    let mut conclusions = 0;
    for (index, step) in case.steps.iter().enumerate() {
        let mut changes = Changes::new();
        for (fact, id, values) in &step.changes {
            changes.push(fact, id, values.clone());
            let fact = rules
                .types
                .iter()
                .position(|known| known.name == *fact)
                .unwrap();
            let key = (fact, Text::new(id));
            match values {
                Some(values) => {
                    let fields = rules.types[fact].fields.iter();
                    let values = values.iter().zip(fields);
                    let values = values.map(|(value, field)| {
                        convert(value.clone(), field.kind).unwrap_or_default()
                    });
                    facts.insert(key, values.collect());
                }
                None => drop(facts.remove(&key)),
            }
        }
        let result = match &step.rules {
            Some(other) => {
                rules = parse(other)?;
                reasoner
                    .replace(step.now, rules.clone(), changes)
                    .map_err(|error| error.to_string())?
            }
            None => reasoner.step(step.now, changes),
        };
        show(&mut shown, result)?;
        let naive = Naive::new(&rules, &functions, step.now, &facts);
        differ(&naive.conclusions(), &shown, &format!("step {index}"))?;
        for rule in &rules.rules {
            let Then::React(actions) = &rule.then else {
                continue;
            };
            let keys: BTreeSet<String> = naive
                .matches(rule)
                .iter()
                .map(|found| key(rule, actions, found))
                .collect();
            let matches = reasoner.status(&rule.name).map(|status| status.matches);
            if matches != Some(keys.len() as u64) {
                return Err(format!(
                    "step {index}: {} has {matches:?} matches, naive {keys:?}",
                    rule.name
                ));
            }
        }
        now = Some(step.now);
        conclusions += shown.len();
    }
    // The same facts at the same time, in another order and grouping.
    let Some(now) = now else {
        return Ok(conclusions);
    };
    let mut again = Reasoner::new(rules.clone(), functions).map_err(|error| error.to_string())?;
    let mut others = Shown::new();
    let facts: Vec<_> = facts.iter().rev().collect();
    let first = case.steps[0].now;
    for (index, group) in facts.chunks(3).enumerate() {
        let mut changes = Changes::new();
        for ((fact, id), values) in group {
            changes.push(rules.types[*fact].name(), id, Some((*values).clone()));
        }
        let now = if index % 2 == 0 { first } else { now };
        show(&mut others, again.step(now, changes))?;
    }
    show(&mut others, again.step(now, Changes::new()))?;
    differ(&shown, &others, "in another order").map(|()| conclusions)
}

fn tried(case: &Case) -> Result<usize, String> {
    let result = catch_unwind(AssertUnwindSafe(|| run(case)));
    result.unwrap_or_else(|_| Err("panicked".to_owned()))
}

/// Minimises a failing test case.
fn shrink(mut case: Case) -> Case {
    loop {
        let mut smaller: Vec<Case> = Vec::new();
        let mut without = |change: &dyn Fn(&mut Case)| {
            let mut other = case.clone();
            change(&mut other);
            smaller.push(other);
        };
        for index in 0..case.rules.len() {
            without(&|case| drop(case.rules.remove(index)));
        }
        for (index, step) in case.steps.iter().enumerate() {
            without(&|case| drop(case.steps.remove(index)));
            if step.rules.is_some() {
                without(&|case| case.steps[index].rules = None);
            }
            for change in 0..step.changes.len() {
                without(&|case| drop(case.steps[index].changes.remove(change)));
            }
            for rule in 0..step.rules.as_ref().map_or(0, Vec::len) {
                without(&|case| {
                    if let Some(rules) = &mut case.steps[index].rules {
                        rules.remove(rule);
                    }
                });
            }
        }
        match smaller.into_iter().find(|case| tried(case).is_err()) {
            Some(other) => case = other,
            None => return case,
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the environment asks for a longer test"
)]
fn number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |number| number.parse().unwrap())
}

/// Set `DHLRS_RULE_SETS=20000` to try more rule sets, and `DHLRS_RULE_SEED` to choose the first seed.
#[test]
fn network_agrees_with_nested_loops() {
    let first = number(SEED_VARIABLE, 1);
    let cases = number(CASES_VARIABLE, CASES);
    let mut conclusions = 0;
    for seed in first..first + cases {
        let case = case(&mut Random::new(seed));
        match tried(&case) {
            Ok(count) => conclusions += count as u64,
            Err(_) => {
                let case = shrink(case);
                let error = tried(&case).unwrap_err();
                let rules = case.rules.concat();
                panic!("seed {seed}: {error}\n{rules}{:#?}", case.steps);
            }
        }
    }
    // If the rule sets derived no conclusions, the two implementations would agree trivially.
    assert!(
        cases < 100 || conclusions > cases * 10,
        "{conclusions} conclusions"
    );
    println!("{conclusions} conclusions");
}
