//! The expressions of rules, evaluated on one bag node at a time. Searches filter and sort with them.

use std::cell::{Cell, OnceCell};
use std::cmp::Ordering;

use dhlrs_bag::{Attributes, BagNode, LIST_ITEMS_MAX, List, Timestamp, Value, marks};
use dhlrs_path::{Path, Step};

use crate::expression::{Expression, Field, Scope};
use crate::misfit::Problem;
use crate::parser::formulas::{LABEL, parse};
use crate::{Functions, Mistake, MistakeKind, check, value};

/// The most bytes of a formula's text.
const FORMULA_BYTES_MAX: usize = 8 << 10;
/// The bytes of a value that count as one step of work.
const STEP_BYTES: usize = 16;

/// Expressions between commas.
#[doc(hidden)]
#[derive(Debug)]
pub struct Formula {
    expressions: Vec<Expression>,
    fields: Vec<Named>,
    now: Timestamp,
    functions: Functions,
    /// The steps of one evaluation, without those for the values of fields.
    size_steps: usize,
    steps: Cell<u64>,
}

/// A field, and what the records so far have shown about it.
#[derive(Debug)]
struct Named {
    name: String,
    steps: Vec<Step<'static>>,
    attribute: Option<String>,
    /// Its value in the present record, if the tree does not hold it.
    computed: OnceCell<Value>,
    is_seen: bool,
    trouble: Cell<Option<&'static str>>,
}

struct InRecord<'a> {
    formula: &'a Formula,
    record: BagNode<'a>,
}

impl Formula {
    /// With `are_tests`, each expression must be true or false.
    ///
    /// # Errors
    ///
    /// The first mistake in the text.
    pub fn parse(
        text: &str,
        arguments: &Attributes,
        now: Timestamp,
        are_tests: bool,
    ) -> Result<Self, Mistake> {
        if text.len() > FORMULA_BYTES_MAX {
            let message = format_args!(
                "the text has over {FORMULA_BYTES_MAX} bytes; pass long values as arguments"
            );
            return Err(Mistake::new(MistakeKind::Limit, "", 0, message));
        }
        let (nodes, fields) = parse(text, arguments)?;
        let expressions = check::formulas::check(text, &nodes, &fields, are_tests)?;
        let mut size_steps = 0;
        for expression in &expressions {
            expression.visit(&mut |part| {
                size_steps += 1 + if let Expression::Value(value) = part {
                    steps_of(value)
                } else {
                    0
                }
            });
        }
        let fields = fields.into_iter().map(Named::new).collect();
        Ok(Self {
            expressions,
            fields,
            now,
            functions: Functions::new(),
            size_steps,
            steps: Cell::new(0),
        })
    }

    /// Whether all expressions are true.
    pub fn holds(&mut self, record: BagNode<'_>) -> bool {
        let scope = self.enter(record);
        scope
            .formula
            .expressions
            .iter()
            .all(|test| test.is_true(&scope))
    }

    /// Replaces `values` by those of the expressions.
    pub fn evaluate(&mut self, record: BagNode<'_>, values: &mut Vec<Value>) {
        let scope = self.enter(record);
        values.clear();
        values.extend(
            scope
                .formula
                .expressions
                .iter()
                .map(|expression| expression.value(&scope)),
        );
    }

    /// A total order of results. Null is the least, and 1 equals 1.0.
    #[must_use]
    pub fn order(a: &[Value], b: &[Value]) -> Ordering {
        value::ranks_order(a, b)
    }

    /// A measure of the work so far.
    pub fn steps(&self) -> u64 {
        self.steps.get()
    }

    /// The likely mistakes that the records so far have shown.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        self.fields
            .iter()
            .filter(|_| self.steps() > 0)
            .filter_map(|field| match field.is_seen {
                true => Some(format!(
                    "in some records, `{}` {}",
                    field.name,
                    field.trouble.get()?
                )),
                false => Some(format!(
                    "no record has the field `{}` (a text needs double quotes)",
                    field.name
                )),
            })
    }

    fn enter<'a>(&'a mut self, record: BagNode<'a>) -> InRecord<'a> {
        *self.steps.get_mut() += self.size_steps as u64;
        for field in &mut self.fields {
            field.computed.take();
            field.is_seen = field.is_seen || field.value(record).is_some();
        }
        InRecord {
            formula: self,
            record,
        }
    }
}

impl Named {
    fn new(name: String) -> Self {
        let path = Path::parse(&name).unwrap_or_default();
        let steps = path.steps().filter_map(|step| match step {
            Step::Index(index) => Some(Step::Index(index)),
            step => Some(Step::Label(step.label()?.to_owned().into())),
        });
        let attribute = path
            .query()
            .and_then(|query| Some(query.names().next()?.into_owned()));
        Self {
            steps: steps.collect(),
            attribute,
            name,
            computed: OnceCell::new(),
            is_seen: false,
            trouble: Cell::new(None),
        }
    }

    fn value<'a>(&'a self, record: BagNode<'a>) -> Option<&'a Value> {
        if self.name == LABEL {
            return Some(self.computed.get_or_init(|| record.label().as_str().into()));
        }
        let node = self.steps.iter().try_fold(record, |bag, step| match step {
            Step::Index(index) => marks::child_at(bag, *index),
            step => bag
                .child(step.label()?)
                .or_else(|| marks::by_number(bag, step.label()?)),
        })?;
        match &self.attribute {
            Some(name) => node.attribute(name),
            None => Some(
                node.value()
                    .unwrap_or_else(|| self.computed.get_or_init(|| self.as_list(node))),
            ),
        }
    }

    /// The scalars in a bag, with null for each other child. So `len`, `in` and `!= null` work on bags.
    fn as_list(&self, bag: BagNode<'_>) -> Value {
        if bag.len() > LIST_ITEMS_MAX as u64 {
            self.trouble.set(Some(
                "has too many children for an expression, and counts as null",
            ));
            return Value::Null;
        }
        let scalar = |child: BagNode<'_>| {
            child
                .value()
                .filter(|value| value.as_list().is_none())
                .cloned()
                .unwrap_or(Value::Null)
        };
        List::new(marks::children(bag).map(scalar).collect()).map_or(Value::Null, Value::List)
    }
}

fn steps_of(value: &Value) -> usize {
    match value {
        Value::List(list) => list.items().len(),
        Value::Text(text) => text.len() / STEP_BYTES,
        _ => 0,
    }
}

impl Scope for InRecord<'_> {
    fn field(&self, field: Field) -> &Value {
        let Formula { fields, steps, .. } = self.formula;
        let value = fields[field.index as usize]
            .value(self.record)
            .unwrap_or(&Value::Null);
        steps.set(steps.get() + steps_of(value) as u64);
        value
    }

    fn now(&self) -> Timestamp {
        self.formula.now
    }

    fn functions(&self) -> &Functions {
        &self.formula.functions
    }

    fn fault(&self) {}

    fn misfit(&self, source: &Expression, _: &Value, _: Problem) {
        if let Expression::Field(field) = source {
            let trouble =
                "has a type that does not fit its use; `float(…)`, `time(…)` and `text(…)` convert";
            self.formula.fields[field.index as usize]
                .trouble
                .set(Some(trouble));
        }
    }
}
