//! Evaluation for decisions, where a value that does not fit must not count as null.

use std::cell::{Cell, OnceCell};

use dhlrs_bag::{Attributes, Timestamp, Value};

use super::mismatch::Mismatch;
use super::type_check;
use crate::expression::{Expression, Field, Operation, Scope};
use crate::parser::formulas::{Subject, parse};
use crate::{Functions, Mistake};

/// Boolean expressions, and the names of their fields.
#[derive(Debug)]
pub(super) struct Tests {
    pub(super) all: Expression,
    pub(super) fields: Vec<String>,
}

impl Tests {
    pub(super) fn parse(text: &str, steps: &[&str], subject: Subject) -> Result<Self, Mistake> {
        let (nodes, fields) = parse(text, &Attributes::new(), steps, subject)?;
        Ok(Self {
            all: Expression::All(type_check(
                text,
                &nodes,
                &fields,
                true,
                crate::LARGE_REGEXES_BYTES_MAX,
            )?),
            fields: fields.into_iter().collect(),
        })
    }

    pub(super) fn reads_clock(&self) -> bool {
        self.all.any(&|part| matches!(part, Expression::Now))
    }
}

/// The source of the fields, by their index.
pub(super) trait FieldSource {
    /// The error says why the field cannot be used.
    fn value(&self, field: usize) -> Result<Value, String>;
    /// Returns the field's name as the user writes it.
    fn spelling(&self, field: usize) -> String;
    /// See [`Scope::are_same`].
    fn are_same(&self, _fields: [usize; 2]) -> Option<bool> {
        None
    }
    /// See [`Scope::type_of`].
    fn type_of(&self, _field: usize) -> Option<&'static str> {
        None
    }
}

pub(super) struct Strict<S> {
    source: S,
    values: Vec<OnceCell<Result<Value, String>>>,
    now: Timestamp,
    functions: Functions,
    /// The first fault of the present evaluation.
    fault: Cell<Option<String>>,
}

impl<S: FieldSource> Strict<S> {
    pub(super) fn new(tests: &Tests, source: S, now: Timestamp) -> Self {
        Self {
            source,
            values: vec![OnceCell::new(); tests.fields.len()],
            now,
            functions: Functions::new(),
            fault: Cell::new(None),
        }
    }

    /// Evaluates a test. The error describes the first unusable value.
    pub(super) fn test(&self, test: &Expression) -> Result<bool, String> {
        let is_true = test.is_true(self);
        self.fault.take().map_or(Ok(is_true), Err)
    }

    fn note(&self, fault: impl FnOnce() -> String) {
        self.fault
            .set(Some(self.fault.take().unwrap_or_else(fault)));
    }
}

impl<S: FieldSource> Scope for Strict<S> {
    fn field(&self, field: Field) -> &Value {
        let index = field.index as usize;
        match self.values[index].get_or_init(|| self.source.value(index)) {
            Ok(value) => value,
            Err(why) => {
                self.note(|| format!("`{}` {why}", self.source.spelling(index)));
                &Value::Null
            }
        }
    }

    fn now(&self) -> Timestamp {
        self.now
    }

    fn functions(&self) -> &Functions {
        &self.functions
    }

    fn fault(&self) {
        self.note(|| "a calculation overflows, or divides by zero".to_owned());
    }

    fn observe(&self, operation: Operation<'_>) {
        let Some(mismatch) = Mismatch::of(operation) else {
            return;
        };
        self.note(|| match mismatch.first_field() {
            // The usual remedy, `contains`, would let "ex-cook" pass for "cook".
            Some(field) if mismatch.is_in_text() => format!(
                "`{}` is a text, and `in` needs a list; test a text with `==`",
                self.source.spelling(field)
            ),
            Some(field) => format!(
                "`{}` has the wrong type: {mismatch}",
                self.source.spelling(field)
            ),
            None => mismatch.to_string(),
        });
    }

    fn type_of(&self, field: Field) -> Option<&'static str> {
        self.source.type_of(field.index as usize)
    }

    fn are_same(&self, a: Field, b: Field) -> Option<bool> {
        self.source
            .are_same([a, b].map(|field| field.index as usize))
    }
}
