//! The expressions of rules, evaluated on one bag node at a time. Searches filter and sort with them.

mod check;
mod claims;
mod field_path;
mod lookup;
mod mismatch;
mod missing;
mod order;
mod strict;
mod type_check;

use std::cell::{Cell, OnceCell};

pub use check::{CheckedRecord, RecordCheck};
pub use claims::ClaimCondition;
use dhlrs_bag::{Attributes, BagNode, Timestamp, Value, marks};
use dhlrs_path::Step;
use field_path::{FieldPath, as_list};
pub use lookup::{Conditions, FieldTest, RecordField, value_order};
use mismatch::Mismatch;
pub use order::SortOrder;
use type_check::type_check;

use crate::expression::{Expression, Field, Operation, Scope};
use crate::parser::formulas::{LABEL, Subject, parse};
use crate::{Functions, Mistake};

/// The number of value bytes that count as one step of work.
const STEP_BYTES: usize = 16;

/// A comma-separated list of expressions.
#[doc(hidden)]
#[derive(Debug)]
pub struct Formula {
    expressions: Vec<Expression>,
    fields: Vec<Named>,
    order: SortOrder,
    /// For each sort key, the first non-null value seen.
    samples: Vec<OnceCell<Value>>,
    /// The note on the first type mismatch that involves no field.
    note: OnceCell<String>,
    now: Timestamp,
    functions: Functions,
    /// The work steps that one evaluation costs, excluding the cost of field values.
    size_steps: usize,
    steps: Cell<u64>,
}

/// A likely mistake in a formula.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum FormulaNote<'a> {
    /// The name of a field that no record has.
    UnknownField(&'a str),
    /// The description of a value that does not fit its use.
    Mismatch(&'a str),
}

/// A field, with observations from the records seen so far.
#[derive(Debug)]
struct Named {
    name: String,
    /// The name of `fold` of the field.
    folded_name: String,
    path: FieldPath,
    /// The field's value in the current record, if the value had to be computed rather than read from the tree.
    computed: OnceCell<Value>,
    is_seen: bool,
    /// Whether the current record's evaluation has read the field as null, or as a list.
    is_doubtful: Cell<bool>,
    /// Whether the formula says what a null in this field means.
    expects_null: bool,
    /// The note about the field's first unusable value.
    note: OnceCell<String>,
}

struct InRecord<'a> {
    formula: &'a Formula,
    record: BagNode<'a>,
}

impl Formula {
    /// Parses a formula. If `are_tests` is set, each expression must be boolean. Otherwise the expressions are sort
    /// keys. Without `allows_large_regexes`, each regular expression must be cheap to compile and to keep.
    ///
    /// # Errors
    ///
    /// The first mistake in the text.
    pub fn parse(
        text: &str,
        arguments: &Attributes,
        now: Timestamp,
        are_tests: bool,
        allows_large_regexes: bool,
    ) -> Result<Self, Mistake> {
        let subject = if are_tests {
            Subject::Filter
        } else {
            Subject::Sort
        };
        let (nodes, fields) = parse(text, arguments, &[], subject)?;
        let (order, nodes) = match are_tests {
            true => (SortOrder::default(), nodes),
            false => SortOrder::split(nodes),
        };
        // Any reader can send a filter, so its budget is smaller than that of a rule set.
        let regex_bytes = if allows_large_regexes {
            crate::REGEX_BYTES_MAX
        } else {
            0
        };
        let expressions = type_check(text, &nodes, &fields, are_tests, regex_bytes)?;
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
        let mut fields = Vec::from_iter(fields.into_iter().map(Named::new));
        missing::mark_null_tests(&expressions, &mut fields);
        Ok(Self {
            samples: vec![OnceCell::new(); expressions.len()],
            expressions,
            fields,
            order,
            note: OnceCell::new(),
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

    /// Records the fields that a record has, without an evaluation. Returns whether each field has been seen so far.
    pub fn look_for_fields(&mut self, record: BagNode<'_>) -> bool {
        self.enter(record);
        self.fields.iter().all(|field| field.is_seen)
    }

    /// Replaces `values` by the sort values of the record.
    pub fn evaluate(&mut self, record: BagNode<'_>, values: &mut Vec<Value>) {
        let scope = self.enter(record);
        values.clear();
        let formula = scope.formula;
        for (key, sample) in formula.expressions.iter().zip(&formula.samples) {
            let value = key.value(&scope);
            if !value.is_null()
                && let Some(mismatch) =
                    Mismatch::between((key, &value), (key, sample.get_or_init(|| value.clone())))
            {
                formula.note(mismatch);
            }
            values.push(value);
        }
    }

    /// Returns the path in a record of each field that refers to a bag node. Its flag says whether the last evaluation
    /// has read the field as null or as a list, and so may have met a value that is not resolved.
    pub fn field_paths(&self) -> impl Iterator<Item = (&[Step<'static>], bool)> {
        let fields = self.fields.iter();
        fields
            .filter(|field| field.path.attribute.is_none() && field.name != LABEL)
            .map(|field| (&field.path.steps[..], field.is_doubtful.get()))
    }

    /// The order of the results of [`evaluate`](Self::evaluate).
    pub fn order(&self) -> SortOrder {
        self.order.clone()
    }

    /// A measure of the work so far.
    pub fn steps(&self) -> u64 {
        self.steps.get()
    }

    /// Returns notes on likely mistakes found in the records so far. A field that no record has is reported only if
    /// `has_seen_all` is set.
    pub fn notes(&self, has_seen_all: bool) -> impl Iterator<Item = FormulaNote<'_>> {
        let of_fields = self.fields.iter().filter_map(move |field| {
            if has_seen_all && self.steps() > 0 && !field.is_seen {
                return Some(FormulaNote::UnknownField(&field.name));
            }
            Some(FormulaNote::Mismatch(field.note.get()?))
        });
        of_fields.chain(self.note.get().map(|note| FormulaNote::Mismatch(note)))
    }

    /// Keeps the first mismatch of each field.
    #[cold]
    fn note(&self, mismatch: Mismatch<'_>) {
        let first = mismatch.first_field().map(|field| &self.fields[field]);
        first
            .map_or(&self.note, |field| &field.note)
            .get_or_init(|| {
                let subject = match (first.map(Named::spelling), mismatch.source) {
                    (Some(name), Expression::Field(_)) => format!("in some records, `{name}`"),
                    (Some(name), _) => format!("in some records, a value computed from `{name}`"),
                    (None, _) => "a constant or an argument".to_owned(),
                };
                format!("{subject} has a type that the expression cannot use: {mismatch}")
            });
    }

    fn enter<'a>(&'a mut self, record: BagNode<'a>) -> InRecord<'a> {
        *self.steps.get_mut() += self.size_steps as u64;
        for field in &mut self.fields {
            field.computed.take();
            field.is_doubtful.set(false);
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
        Self {
            path: FieldPath::new(&name),
            folded_name: format!("{}{name}", lookup::FOLDED),
            name,
            computed: OnceCell::new(),
            is_seen: false,
            is_doubtful: Cell::new(false),
            expects_null: false,
            note: OnceCell::new(),
        }
    }

    fn spelling(&self) -> &str {
        match self.name.as_str() {
            LABEL => "$label",
            "" => "$value",
            name => name,
        }
    }

    fn value<'a>(&'a self, record: BagNode<'a>) -> Option<&'a Value> {
        if self.name == LABEL {
            return Some(self.computed.get_or_init(|| record.label().as_str().into()));
        }
        let Some(node) = self.path.node(record) else {
            return self.path.scalar_item(record, BagNode::value);
        };
        match &self.path.attribute {
            Some(name) => node.attribute(name),
            None => Some(
                (marks::file_hash(node).or_else(|| node.value()))
                    .unwrap_or_else(|| self.computed.get_or_init(|| self.as_list(node))),
            ),
        }
    }

    fn as_list(&self, bag: BagNode<'_>) -> Value {
        as_list(bag).unwrap_or_else(|| {
            self.note.get_or_init(|| {
                format!(
                    "in some records, `{}` has too many children for an expression, and counts as null",
                    self.spelling()
                )
            });
            Value::Null
        })
    }
}

fn steps_of(value: &Value) -> usize {
    match value {
        Value::List(list) => list.items().len(),
        Value::Text(text) => text.len() / STEP_BYTES,
        _ => 0,
    }
}

impl InRecord<'_> {
    /// The mismatch of an `in` whose list represents a bag.
    fn mismatch_in_bag<'a>(&self, operation: Operation<'a>) -> Option<Mismatch<'a>> {
        let Operation::Absence((_, wanted), (source @ Expression::Field(field), Value::List(_))) =
            operation
        else {
            return None;
        };
        let field = &self.formula.fields[field.index as usize];
        // Only a list that was converted from a bag is in `computed`. A stored list is not.
        field.computed.get()?;
        Mismatch::in_bag(wanted, source, field.path.node(self.record)?)
    }
}

impl Scope for InRecord<'_> {
    fn field(&self, field: Field) -> &Value {
        let Formula { fields, steps, .. } = self.formula;
        let field = &fields[field.index as usize];
        let value = field.value(self.record).unwrap_or(&Value::Null);
        field
            .is_doubtful
            .set(value.is_null() || value.as_list().is_some());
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

    fn type_of(&self, field: Field) -> Option<&'static str> {
        let Formula { fields, steps, .. } = self.formula;
        let field = Some(&fields[field.index as usize]).filter(|field| field.name != LABEL)?;
        let node = field.path.node(self.record)?;
        field.is_doubtful.set(node.value().is_none());
        steps.set(steps.get() + node.len());
        field.path.type_of(node)
    }

    #[inline]
    fn observe(&self, operation: Operation<'_>) {
        let mismatch = self
            .mismatch_in_bag(operation)
            .or_else(|| Mismatch::of(operation));
        if let Some(mismatch) = mismatch {
            self.formula.note(mismatch);
        }
    }
}
