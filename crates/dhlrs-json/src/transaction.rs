//! Transactions as JSON: one object for each step.

use std::error::Error;
use std::fmt;

use dhlrs_bag::{Content, Edit, GuardedEdit, Precondition, Value};
use dhlrs_path::Path;
use dhlrs_store::content_from_json;
use dhlrs_wire::RevisionFrom;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::document::Document;

/// The steps of a transaction, in the parts that a write takes.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Transaction {
    /// Bag nodes at and below which nothing may have changed since a revision. They are judged first.
    pub guards: Vec<(Path<'static>, RevisionFrom)>,
    /// The edits, in order.
    pub edits: Vec<GuardedEdit>,
    /// Amounts that are added after the edits.
    pub adds: Vec<(Path<'static>, Value)>,
    /// For each edit, the number of its step, from 1.
    steps_of_edits: Vec<usize>,
    steps: usize,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `op` and `path`")]
struct Step<'a> {
    op: Op,
    path: String,
    #[serde(borrow, default, deserialize_with = "also_null")]
    value: Option<&'a RawValue>,
    #[serde(borrow, default, rename = "if", deserialize_with = "also_null")]
    condition: Option<&'a RawValue>,
}

#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum Op {
    Set,
    Remove,
    Add,
    Check,
}

fn also_null<'a, D: Deserializer<'a>>(from: D) -> Result<Option<&'a RawValue>, D::Error> {
    Deserialize::deserialize(from).map(Some)
}

impl Transaction {
    /// Adds a step `{"op","path","value","if"}`, whose path starts at `base`.
    ///
    /// `op` is `set`, `remove`, `add` or `check`. `if` is `missing`, `present` or a revision.
    ///
    /// # Errors
    ///
    /// The text is no such step, or the step edits a bag node that an earlier step adds to.
    pub fn push(&mut self, base: &Path<'_>, json: &str) -> Result<(), TransactionError> {
        self.push_with(base, json, content)
    }

    /// Like [`push`](Self::push). If the step sets or removes, this returns its path and its value, and the caller passes
    /// its edits to [`replace_last`](Self::replace_last).
    ///
    /// # Errors
    ///
    /// Those of `push`.
    #[doc(hidden)]
    pub fn push_document(
        &mut self,
        json: &str,
    ) -> Result<Option<(Path<'static>, Option<Document>)>, TransactionError> {
        let (mut document, edits) = (None, self.edits.len());
        self.push_with(&Path::ROOT, json, |value| {
            document = Some(Document::parse(value).map_err(TransactionError::new)?);
            Ok(Value::Null.into())
        })?;
        let removes = |last: &GuardedEdit| {
            matches!(last.edit, Edit::Remove { .. })
                && last.precondition != Some(Precondition::Missing)
        };
        let last = self
            .edits
            .get(edits)
            .filter(|last| document.is_some() || removes(last));
        Ok(last.map(|last| (last.edit.path().clone(), document)))
    }

    /// Replaces the edit of the last step. The first of the new ones takes its condition.
    #[doc(hidden)]
    pub fn replace_last(&mut self, mut edits: Vec<GuardedEdit>) {
        if let (Some(last), Some(first)) = (self.edits.pop(), edits.first_mut()) {
            first.precondition = last.precondition;
        }
        self.edits.append(&mut edits);
        self.steps_of_edits.resize(self.edits.len(), self.steps);
    }

    fn push_with(
        &mut self,
        base: &Path<'_>,
        json: &str,
        content: impl FnOnce(&str) -> Result<Content, TransactionError>,
    ) -> Result<(), TransactionError> {
        let step: Step<'_> = serde_json::from_str(json).map_err(TransactionError::new)?;
        let path = Path::parse(&step.path).and_then(|path| base.join(&path));
        let path = path.map_err(|error| TransactionError(format!("`path`: {error}")))?;
        self.steps += 1;
        let precondition = self.condition(&step, &path)?;
        let overlaps =
            |(added, _): &(Path<'_>, _)| added.starts_with(&path) || path.starts_with(added);
        if matches!(step.op, Op::Set | Op::Remove) && self.adds.iter().any(overlaps) {
            let why = "adds are applied last: put this step before the add to its bag node";
            return Err(TransactionError::new(why));
        }
        let edit = match (step.op, step.value) {
            (Op::Set, Some(value)) => Some(GuardedEdit {
                edit: Edit::set(path, content(value.get())?),
                precondition,
            }),
            (Op::Remove, None) => Some(GuardedEdit {
                edit: Edit::Remove { path },
                precondition,
            }),
            (Op::Add, Some(value)) => {
                self.adds
                    .push((path.clone(), amount_from_json(value.get())?));
                precondition.map(|condition| check_edit(&path, condition))
            }
            (Op::Check, None) => precondition.map(|condition| check_edit(&path, condition)),
            (Op::Set | Op::Add, None) => {
                return Err(TransactionError::new("`set` and `add` need a `value`"));
            }
            (Op::Remove | Op::Check, Some(_)) => {
                return Err(TransactionError::new(
                    "`remove` and `check` take no `value`",
                ));
            }
        };
        self.steps_of_edits
            .extend(edit.is_some().then_some(self.steps));
        self.edits.extend(edit);
        Ok(())
    }

    /// Takes a revision as a guard, and returns any other condition.
    fn condition(
        &mut self,
        step: &Step<'_>,
        path: &Path<'static>,
    ) -> Result<Option<Precondition>, TransactionError> {
        // A null from a missing field must not make the step unconditional.
        let text = |raw: &RawValue| {
            serde_json::from_str(raw.get()).unwrap_or_else(|_| raw.get().to_owned())
        };
        let condition: Option<String> = step.condition.map(text);
        match condition.as_deref() {
            None if step.op == Op::Check => Err(TransactionError::new("`check` needs an `if`")),
            None => Ok(None),
            Some("missing" | "present") if path.query().is_some() => Err(TransactionError::new(
                "`missing` and `present` are conditions of bag nodes, not of attributes",
            )),
            Some("missing") => Ok(Some(Precondition::Missing)),
            Some("present") => Ok(Some(Precondition::Present)),
            Some(revision) => {
                let wrong = |_| {
                    TransactionError::new("`if` is `missing`, `present` or INCARNATION/REVISION")
                };
                // An `ETag` may have a hash behind its revision.
                let revision = revision
                    .split(';')
                    .next()
                    .unwrap_or_default()
                    .parse()
                    .map_err(wrong)?;
                self.guards
                    .push((path.without_query().into_owned(), revision));
                Ok(None)
            }
        }
    }

    /// Splits the refusal of a store into the number of the refused step, from 1, and the reason. `None`: the message names
    /// no step.
    #[must_use]
    pub fn refused_step<'m>(&self, message: &'m str) -> Option<(usize, &'m str)> {
        let (edit, why) = dhlrs_wire::refused_edit(message)?;
        Some((*self.steps_of_edits.get(edit)?, why))
    }
}

/// An edit that changes nothing, and is refused unless the condition holds for the bag node.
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

/// The amount of an add. A number with a fraction is a decimal, so that sums are exact.
///
/// # Errors
///
/// The text is no int and no decimal.
pub fn amount_from_json(json: &str) -> Result<Value, TransactionError> {
    let amount = match content(json)? {
        Content::Value(amount @ (Value::Int(_) | Value::Decimal(_))) => Some(amount),
        Content::Value(Value::Float(_)) => json.trim().parse().ok().map(Value::Decimal),
        _ => None,
    };
    amount.ok_or_else(|| TransactionError::new("an amount is a number such as 1, -3 or 0.25"))
}

fn content(json: &str) -> Result<Content, TransactionError> {
    content_from_json(json.as_bytes()).map_err(TransactionError::new)
}

/// Why a text is no step of a transaction.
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
