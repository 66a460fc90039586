//! The `evaluate` query: computes the rules' conclusions from only the given facts.
//!
//! | argument | text |
//! |---|---|
//! | `facts` | JSON: a list of facts for each type, or one fact if `fact` is given |
//! | `fact` | the type of the one fact |
//! | `conclusion` | a type. The answer is then its one conclusion, or empty. Without it, the answer has a list for each type |

use std::collections::BTreeMap;

use dhlrs_bag::formats::content_from_json;
use dhlrs_bag::{Attributes, Bag, BagNode, Content, Timestamp, Value};
use dhlrs_clock::Time;
use dhlrs_rules::{Changes, FactField, FactType, Reasoner, Rules, Step};
use dhlrs_store_core::kinds::answer_trees::Shown;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::nodes::branch;

/// The maximum size in bytes of the JSON facts for one evaluation.
pub const EVALUATION_BYTES_MAX: usize = 64 << 10;
/// The maximum number of partial matches and compared fact pairs per evaluation. The evaluation blocks the node.
const WORK_MAX: u64 = 100_000;
/// The maximum size in bytes of the paths, names and values of the conclusions in an answer.
const ANSWER_BYTES_MAX: usize = 256 << 10;

pub(crate) fn evaluate(
    reasoner: &Reasoner,
    now: Time,
    arguments: &Attributes,
) -> Result<Shown, Refusal> {
    let argument = |name| arguments.get(name).and_then(Value::as_text);
    let rules = reasoner.rules();
    let facts = given_facts(
        rules,
        argument("facts").unwrap_or_default(),
        argument("fact"),
    )?;
    let only = argument("conclusion")
        .map(|name| fact_type(rules, name, Use::Concluded))
        .transpose()?;
    let step = reasoner.evaluate_apart(Timestamp::from_ms(now.wall_ms), facts, WORK_MAX);
    let step = step.ok_or_else(|| {
        too_large(&format!(
            "the evaluation needs over {WORK_MAX} matches and comparisons"
        ))
    })?;
    // Without reactions, each warning is a type mismatch.
    match step.warnings.first() {
        Some(mismatch) => Err(invalid(mismatch.to_string())),
        None => answer(step, only),
    }
}

fn given_facts(rules: &Rules, json: &str, single: Option<&str>) -> Result<Changes, Refusal> {
    const SHAPE: &str =
        r#"expected {"TYPE":[{"FIELD":VALUE}]}, or one fact with the option fact=TYPE"#;
    if json.len() > EVALUATION_BYTES_MAX {
        return Err(too_large(&format!(
            "the facts exceed the limit of {EVALUATION_BYTES_MAX} bytes"
        )));
    }
    let content = content_from_json(json.as_bytes()).map_err(|error| invalid(error.to_string()))?;
    let mut bag = Bag::new();
    if !matches!(content, Content::Branch(_)) || bag.set("", content).is_err() {
        return Err(invalid(format!("the facts must be an object: {SHAPE}")));
    }
    let mut changes = Changes::new();
    if let Some(name) = single {
        changes.push(
            name,
            "0",
            Some(values(fact_type(rules, name, Use::Read)?, bag.root())?),
        );
        return Ok(changes);
    }
    for list in bag.root().children() {
        let name = list.label().as_str();
        let is_empty = list
            .value()
            .and_then(Value::as_list)
            .is_some_and(<[Value]>::is_empty);
        let is_item = |(place, item): (usize, BagNode<'_>)| {
            item.is_bag() && item.label().as_str() == place.to_string()
        };
        if !(is_empty || list.is_bag() && list.children().enumerate().all(is_item)) {
            return Err(invalid(format!(
                "{name} must be a list of objects: {SHAPE}"
            )));
        }
        let fact = fact_type(rules, name, Use::Read)?;
        for item in list.children() {
            changes.push(name, item.label().as_str(), Some(values(fact, item)?));
        }
    }
    Ok(changes)
}

/// Returns the values of a fact, in the field order of its type. A missing field is null.
fn values(fact: &FactType, given: BagNode<'_>) -> Result<Vec<Value>, Refusal> {
    let names: Vec<&str> = fact.fields().iter().map(FactField::name).collect();
    let mut values = vec![Value::Null; names.len()];
    for field in given.children() {
        let (fact, name) = (fact.name(), field.label().as_str());
        match (names.iter().position(|known| *known == name), field.value()) {
            (Some(place), Some(value)) => values[place] = value.clone(),
            (Some(_), None) => {
                return Err(invalid(format!(
                    "{fact}.{name} must be a value or a list of values"
                )));
            }
            // Each call of a rule has this argument.
            (None, _) if name == "key" => {}
            (None, _) => {
                return Err(invalid(format!(
                    "{fact} has no field {name:?}; it has {}",
                    names.join(", ")
                )));
            }
        }
    }
    Ok(values)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Read,
    Concluded,
}

fn fact_type<'a>(rules: &'a Rules, name: &str, wanted: Use) -> Result<&'a FactType, Refusal> {
    let types = rules
        .types()
        .iter()
        .filter(|fact| fact.source().is_some() == (wanted == Use::Read));
    types
        .clone()
        .find(|fact| fact.name() == name)
        .ok_or_else(|| {
            let verb = if wanted == Use::Read {
                "read"
            } else {
                "conclude"
            };
            let known: Vec<&str> = types.map(FactType::name).collect();
            invalid(format!(
                "the rules {verb} no type {name:?}; they {verb} {}",
                known.join(", ")
            ))
        })
}

fn answer(step: Step, only: Option<&FactType>) -> Result<Shown, Refusal> {
    let (mut shown, mut counts, mut bytes) = (Shown::default(), BTreeMap::new(), 0);
    for conclusion in &step.conclusions {
        let name = conclusion.path.split('.').next().unwrap_or_default();
        if only.is_some_and(|only| only.name() != name) {
            continue;
        }
        let fields = conclusion.new.as_deref().unwrap_or_default();
        bytes += conclusion.path.len()
            + fields
                .iter()
                .map(|(field, value)| field.len() + value.encoded_bytes())
                .sum::<usize>();
        if bytes > ANSWER_BYTES_MAX {
            return Err(too_large(&format!(
                "the conclusions exceed the limit of {ANSWER_BYTES_MAX} bytes"
            )));
        }
        let place: usize = *counts
            .entry(name)
            .and_modify(|count| *count += 1)
            .or_default();
        match only {
            None => shown.set([name, &place.to_string()], branch(fields.to_vec())),
            Some(_) if place == 0 => shown.set([], branch(fields.to_vec())),
            Some(_) => {
                return Err(invalid(format!(
                    "the facts lead to several conclusions of the type {name}: omit the option `conclusion` to get a list"
                )));
            }
        }
    }
    Ok(shown)
}

fn invalid(message: String) -> Refusal {
    Refusal::new(RefusalKind::Invalid, message)
}

fn too_large(why: &str) -> Refusal {
    Refusal::new(RefusalKind::TooLarge, format!("{why}: send fewer facts"))
}
