//! Transactions as JSON: one object for each step.

use std::fmt;

use dhlrs_bag::formats::{FormatError, FormatErrorKind, content_from_json};
use dhlrs_bag::{Content, Edit, GuardedEdit, Label, Position, Precondition, Value};
use dhlrs_document::{check_edit, position_at};
use dhlrs_path::{Dotted, ParsePathError, Path};
use dhlrs_wire::{Extra, RevisionFrom};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::Attachment;
use crate::document::{Action, Document};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `op` and `path`")]
struct Step<'a> {
    op: Op,
    path: StepPath,
    #[serde(borrow, default, deserialize_with = "also_null")]
    value: Option<&'a RawValue>,
    #[serde(borrow, default, rename = "if", deserialize_with = "also_null")]
    condition: Option<&'a RawValue>,
    to: Option<StepPath>,
    at: Option<i64>,
    before: Option<String>,
    after: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "a path must be a string, or a list of strings")]
enum StepPath {
    Dotted(String),
    Labels(Vec<String>),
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

/// The steps of a write. Each is one edit, so the index in a refusal is the index of the step.
#[derive(Debug, Default)]
pub struct Steps {
    pub edits: Vec<GuardedEdit>,
    /// The preconditions on revisions.
    pub guards: Vec<Extra>,
}

impl Steps {
    /// Parses the steps of a transaction. An error includes the step's number.
    pub fn parse(steps: &[&RawValue]) -> Result<Self, TransactionError> {
        let mut parsed = Self::default();
        for (number, json) in (1..).zip(steps) {
            let pushed = parsed.push_json(&Path::ROOT, json.get());
            pushed.map_err(|why| TransactionError(format!("step {number}: {why}")))?;
        }
        if parsed.edits.is_empty() {
            return Err(TransactionError::new(
                "the transaction must have a step that writes",
            ));
        }
        Ok(parsed)
    }

    /// Adds a step. With `unchanged_since`, nothing at or below its path may have changed after that revision.
    pub fn push(
        &mut self,
        edit: Edit,
        precondition: Option<Precondition>,
        unchanged_since: Option<RevisionFrom>,
    ) {
        self.guards
            .extend(unchanged_since.map(|revision| Extra::Unchanged {
                path: edit.path().without_query().into_owned(),
                revision,
            }));
        self.edits.push(GuardedEdit { edit, precondition });
    }

    /// Adds a step `{"op","path","value","if"}`, whose path is relative to `base`, and whose value is a document.
    ///
    /// `op` is `set`, `remove`, `add`, `check`, `insert` or `move`. `if` is `missing`, `present` or a revision.
    pub fn push_json(&mut self, base: &Path<'_>, json: &str) -> Result<(), TransactionError> {
        let step: Step<'_> = serde_json::from_str(json).map_err(TransactionError::new)?;
        let path = path_below(base, "path", &step.path)?;
        let (mut precondition, unchanged_since) = condition_of(step.condition, &path)?;
        let edit = match action_of(&step, base)? {
            Some(action) => Edit::document(path, action),
            None if step.op == Op::Remove => Edit::Remove { path },
            None => check_edit(&path, *precondition.get_or_insert(Precondition::Present)).edit,
        };
        self.push(edit, precondition, unchanged_since);
        Ok(())
    }

    /// Replaces the last step by the edits that attach a file at its path, under its condition.
    pub fn attach_instead(&mut self, file: &Attachment) {
        if let Some(GuardedEdit { edit, precondition }) = self.edits.pop() {
            let check = precondition.map(|own| check_edit(edit.path(), own));
            let edits = file.edits(edit.path()).map(GuardedEdit::from);
            self.edits.extend(check.into_iter().chain(edits));
        }
    }
}

/// Parses the body `{"base":…,"value":…}` of a save.
pub fn parse_save(json: &str) -> Result<Action, FormatError> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body<'a> {
        #[serde(borrow)]
        base: &'a RawValue,
        #[serde(borrow)]
        value: &'a RawValue,
    }

    let body: Body<'_> = serde_json::from_str(json).map_err(|why| {
        FormatError::new(
            FormatErrorKind::BadShape,
            format!("the body must be an object with `base` and `value`: {why}"),
        )
    })?;
    Ok(Action::Save {
        base: Document::parse(body.base.get())?,
        value: Document::parse(body.value.get())?,
    })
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

/// Parses a path in an argument or an option: dotted text, or a JSON list of several labels.
pub fn parse_path(text: &str) -> Result<Path<'static>, ParsePathError> {
    let list = Some(text).filter(|text| text.starts_with('['));
    match list.and_then(|list| serde_json::from_str::<Vec<String>>(list).ok()) {
        Some(labels) if labels.len() > 1 => Path::from_labels(labels),
        _ => Path::parse_dotted(text),
    }
}

fn path_below(
    base: &Path<'_>,
    name: &str,
    path: &StepPath,
) -> Result<Path<'static>, TransactionError> {
    let path = match path {
        StepPath::Dotted(text) => {
            Path::parse(text).and_then(|path| Ok(base.join(&path)?.dotted(true)))
        }
        StepPath::Labels(labels) => Path::from_labels(labels).and_then(|path| base.join(&path)),
    };
    path.map_err(|error| TransactionError(format!("`{name}`: {error}")))
}

/// `None`: the step is a removal or a check.
fn action_of(step: &Step<'_>, base: &Path<'_>) -> Result<Option<Action>, TransactionError> {
    let to = step
        .to
        .as_ref()
        .map(|to| path_below(base, "to", to))
        .transpose()?;
    let position = position_of(step.at, step.before.as_deref(), step.after.as_deref())?;
    let wrong = |why| Err(TransactionError::new(why));
    let action = match (step.op, step.value.map(RawValue::get)) {
        (Op::Move, None) => Action::Move {
            list: to,
            position: position.unwrap_or(Position::Last),
        },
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
        (Op::Check, None) if step.condition.is_none() => return wrong("`check` needs an `if`"),
        (Op::Remove | Op::Check, None) => return Ok(None),
        (Op::Set | Op::Add, None) => return wrong("`set` and `add` need a `value`"),
        (Op::Remove | Op::Check, Some(_)) => {
            return wrong("`remove` and `check` must not have a `value`");
        }
    };
    Ok(Some(action))
}

/// Parses the `if` of a step: a precondition, or the revision since which the bag node must be unchanged.
fn condition_of(
    condition: Option<&RawValue>,
    path: &Path<'_>,
) -> Result<(Option<Precondition>, Option<RevisionFrom>), TransactionError> {
    let wrong = |why| Err(TransactionError::new(why));
    // A null from a missing field must not make the step unconditional.
    let text =
        |raw: &RawValue| serde_json::from_str(raw.get()).unwrap_or_else(|_| raw.get().to_owned());
    match condition.map(text).as_deref() {
        None => Ok((None, None)),
        Some("missing" | "present") if path.query().is_some() => {
            wrong("`missing` and `present` apply only to bag nodes, not to attributes")
        }
        Some("missing") => Ok((Some(Precondition::Missing), None)),
        Some("present") => Ok((Some(Precondition::Present), None)),
        // An `ETag` may have a hash after its revision, or the suffix of a proxy.
        Some(tag) => match tag.split([';', '-']).next().unwrap_or_default().parse() {
            Ok(revision) => Ok((None, Some(revision))),
            Err(_) => wrong("`if` must be `missing`, `present` or INCARNATION/REVISION"),
        },
    }
}

fn document(json: &str) -> Result<Document, TransactionError> {
    Document::parse(json).map_err(TransactionError::new)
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
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TransactionError(String);

impl TransactionError {
    fn new(why: impl fmt::Display) -> Self {
        Self(why.to_string())
    }
}
