//! Transactions as JSON: one object for each step.

use std::error::Error;
use std::fmt;

use dhlrs_bag::formats::content_from_json;
use dhlrs_bag::{Content, Edit, GuardedEdit, Label, Position, Precondition, Value};
use dhlrs_path::Path;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::document::{Action, Document, WriteStep};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `op` and `path`")]
struct Step<'a> {
    op: Op,
    path: String,
    #[serde(borrow, default, deserialize_with = "also_null")]
    value: Option<&'a RawValue>,
    #[serde(borrow, default, rename = "if", deserialize_with = "also_null")]
    condition: Option<&'a RawValue>,
    to: Option<String>,
    at: Option<i64>,
    before: Option<String>,
    after: Option<String>,
}

#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum Op {
    Set,
    Remove,
    Add,
    Check,
    Insert,
    Move,
}

fn also_null<'a, D: Deserializer<'a>>(from: D) -> Result<Option<&'a RawValue>, D::Error> {
    Deserialize::deserialize(from).map(Some)
}

/// Parses the steps of a transaction.
///
/// # Errors
///
/// No step writes anything, or [`parse_step`] fails. A parse error includes the step's number.
pub fn parse_steps(steps: &[&RawValue]) -> Result<Vec<WriteStep>, TransactionError> {
    let mut parsed = Vec::new();
    for (number, json) in (1..).zip(steps) {
        let step = parse_step(&Path::ROOT, json.get(), &parsed);
        parsed.push(step.map_err(|why| TransactionError(format!("step {number}: {why}")))?);
    }
    match parsed
        .iter()
        .all(|step| matches!(step.action, Action::Check) && step.precondition.is_none())
    {
        true => Err(TransactionError::new(
            "the transaction must have a step that writes",
        )),
        false => Ok(parsed),
    }
}

/// Parses a step `{"op","path","value","if"}`, whose path is relative to `base`, and whose value is a document.
///
/// `op` is `set`, `remove`, `add`, `check`, `insert` or `move`. `if` is `missing`, `present` or a revision.
///
/// # Errors
///
/// The JSON is not a valid step, or the step edits the target of an earlier `add` step.
pub fn parse_step(
    base: &Path<'_>,
    json: &str,
    earlier: &[WriteStep],
) -> Result<WriteStep, TransactionError> {
    let step = parse_alone(base, json)?;
    let adds = earlier
        .iter()
        .filter(|step| matches!(step.action, Action::Add(_)));
    check_adds(&step, adds.map(|add| &add.path))?;
    Ok(step)
}

/// Returns the position of an inserted or moved item: its index, or the label of a neighbour.
///
/// # Errors
///
/// More than one position is given, or a label is invalid.
pub fn position_of(
    at: Option<i64>,
    before: Option<&str>,
    after: Option<&str>,
) -> Result<Option<Position>, TransactionError> {
    let label = |text| Label::new(text).map_err(TransactionError::new);
    Ok(match (at, before, after) {
        (at, None, None) => at.map(position_at),
        (None, Some(before), None) => Some(Position::BeforeLabel(label(before)?)),
        (None, None, Some(after)) => Some(Position::AfterLabel(label(after)?)),
        _ => {
            return Err(TransactionError::new(
                "give only one of `at`, `before` and `after`",
            ));
        }
    })
}

/// Returns the position that gives the item this index. -1 is the end.
#[must_use]
pub const fn position_at(index: i64) -> Position {
    match index {
        -1 => Position::Last,
        ..-1 => Position::At(index + 1),
        _ => Position::At(index),
    }
}

fn parse_alone(base: &Path<'_>, json: &str) -> Result<WriteStep, TransactionError> {
    let step: Step<'_> = serde_json::from_str(json).map_err(TransactionError::new)?;
    let path_of = |name: &str, text: &str| {
        let path = Path::parse(text).and_then(|path| base.join(&path));
        path.map_err(|error| TransactionError(format!("`{name}`: {error}")))
    };
    let path = path_of("path", &step.path)?;
    let to = step.to.as_deref().map(|to| path_of("to", to)).transpose()?;
    let position = position_of(step.at, step.before.as_deref(), step.after.as_deref())?;
    let wrong = |why| Err(TransactionError::new(why));
    let action = match (step.op, step.value.map(RawValue::get)) {
        (Op::Move, None) => Action::Move(to, position.unwrap_or(Position::Last)),
        (Op::Move, Some(_)) => return wrong("`move` must not have a `value`"),
        _ if to.is_some() => return wrong("only `move` takes `to`"),
        (Op::Insert, Some(json)) => {
            Action::insert(document(json)?, position.or(Some(Position::Last)))
        }
        (Op::Insert, None) => return wrong("`insert` needs a `value`"),
        _ if position.is_some() => {
            return wrong("only `insert` and `move` take `at`, `before` or `after`");
        }
        (Op::Set, Some(json)) => Action::set(document(json)?),
        (Op::Add, Some(json)) => Action::Add(amount_from_json(json)?),
        (Op::Remove, None) => Action::Remove,
        (Op::Check, None) if step.condition.is_none() => return wrong("`check` needs an `if`"),
        (Op::Check, None) => Action::Check,
        (Op::Set | Op::Add, None) => return wrong("`set` and `add` need a `value`"),
        (Op::Remove | Op::Check, Some(_)) => {
            return wrong("`remove` and `check` must not have a `value`");
        }
    };
    let mut parsed = WriteStep::new(path, action);
    // A null from a missing field must not make the step unconditional.
    let text =
        |raw: &RawValue| serde_json::from_str(raw.get()).unwrap_or_else(|_| raw.get().to_owned());
    match step.condition.map(text).as_deref() {
        None => {}
        Some("missing" | "present") if parsed.path.query().is_some() => {
            return wrong("`missing` and `present` apply only to bag nodes, not to attributes");
        }
        Some("missing") => parsed.precondition = Some(Precondition::Missing),
        Some("present") => parsed.precondition = Some(Precondition::Present),
        // An `ETag` may have a hash after its revision.
        Some(tag) => match tag.split(';').next().unwrap_or_default().parse() {
            Ok(revision) => parsed.unchanged_since = Some(revision),
            Err(_) => return wrong("`if` must be `missing`, `present` or INCARNATION/REVISION"),
        },
    }
    Ok(parsed)
}

/// Refuses a step that changes the target of an earlier `add` step. If the target's path contains an index `#N`, also
/// refuses a step that changes which item has that index.
fn check_adds<'a>(
    step: &WriteStep,
    mut added: impl Iterator<Item = &'a Path<'static>>,
) -> Result<(), TransactionError> {
    let path = &step.path;
    let overlaps = |added: &Path<'_>| added.starts_with(path) || path.starts_with(added);
    let counts_in = |added: &Path<'_>, list: &Path<'_>| {
        added.starts_with(list)
            && matches!(
                added.steps().nth(list.depth()),
                Some(dhlrs_path::Step::Index(_))
            )
    };
    let is_in_the_way = added.any(|added| match &step.action {
        Action::Add(_) | Action::Check => false,
        Action::Insert(..) => counts_in(added, path),
        Action::Move(to, _) => {
            overlaps(added)
                || path
                    .parent()
                    .iter()
                    .chain(to)
                    .any(|list| counts_in(added, list))
        }
        _ => overlaps(added),
    });
    match is_in_the_way {
        true => Err(TransactionError::new(
            "`add` steps are applied last, so this step must come before the `add` that it affects",
        )),
        false => Ok(()),
    }
}

fn document(json: &str) -> Result<Document, TransactionError> {
    Document::parse(json).map_err(TransactionError::new)
}

/// Returns an edit that changes nothing, and is refused unless the condition holds for the bag node.
#[must_use]
pub fn check_edit(path: &Path<'_>, condition: Precondition) -> GuardedEdit {
    let path = path.without_query().into_owned();
    let edit = match condition {
        Precondition::Missing => Edit::Remove { path },
        Precondition::Present | Precondition::Revision(_) => Edit::Set {
            path,
            content: None,
            attributes: None,
            position: None,
            overwrite: false,
        },
    };
    let precondition = Some(condition);
    GuardedEdit { edit, precondition }
}

/// Parses the amount of an `add` step. A number with a fraction is a decimal, so that sums are exact.
///
/// # Errors
///
/// The JSON is neither an integer nor a decimal.
pub fn amount_from_json(json: &str) -> Result<Value, TransactionError> {
    let amount = match content(json)? {
        Content::Value(amount @ (Value::Int(_) | Value::Decimal(_))) => Some(amount),
        Content::Value(Value::Float(float)) => json
            .trim()
            .parse()
            .ok()
            .map(Value::Decimal)
            .or_else(|| amount_of_float(float)),
        _ => None,
    };
    amount.ok_or_else(|| TransactionError::new("an amount must be a number such as 1, -3 or 0.25"))
}

/// Converts the amount of an `add` step to the decimal that it prints as, with at most 28 places. `None`: it is too large.
#[must_use]
pub fn amount_of_float(float: f64) -> Option<Value> {
    let exact = float
        .to_string()
        .parse()
        .or_else(|_| format!("{float:.28}").parse());
    exact.ok().map(Value::Decimal)
}

/// Parses the result of an add, as a store has written it.
#[must_use]
pub fn sum_from_json(json: &str) -> Option<Value> {
    match content(json).ok()? {
        Content::Value(sum @ (Value::Int(_) | Value::Decimal(_) | Value::Float(_))) => Some(sum),
        _ => None,
    }
}

fn content(json: &str) -> Result<Content, TransactionError> {
    content_from_json(json.as_bytes()).map_err(TransactionError::new)
}

/// An invalid transaction step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionError(String);

impl TransactionError {
    fn new(why: impl fmt::Display) -> Self {
        Self(why.to_string())
    }
}

impl fmt::Display for TransactionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for TransactionError {}
