//! Type-checked expressions and their evaluation.

use std::hash::{Hash, Hasher};

use dhlrs_bag::{Decimal, List, Text, Timestamp, Value};
use regex::Regex;

use crate::{
    FieldKind, Functions,
    syntax::{Comparison, Operator},
    type_mismatch::{MismatchKind, is_mixed},
    value::{ArithmeticFault, Builtin, calculate, equal, negative, number_beside, order},
};

/// An expression whose names are resolved to indices. A field reference consists of the fact's index in the match and
/// the field's index in the fact.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Expression {
    /// A constant.
    Value(Value),
    /// A fractional literal.
    Number(Fractional),
    /// `now`
    Now,
    /// A field of a fact or of a record.
    Field(Field),
    /// A field of the answer to the rule's call.
    Answer(Text),
    /// A call of a built-in function.
    Call(Builtin, Vec<Self>),
    /// A call of a function that a program supplies, or can replace.
    Pure(Text, Vec<Self>),
    /// `matches(text, "pattern")`
    Matches(Box<Self>, CompiledRegex),
    /// `[a, b]`
    List(Vec<Self>),
    /// `-a`
    Negative(Box<Self>),
    /// `not a`
    Not(Box<Self>),
    /// `a + b - c`, or `a * b / c`
    Row(Box<Self>, Vec<(Operator, Self)>),
    /// `a < b`
    Compare(Comparison, Box<[Self; 2]>),
    /// `a and b`
    All(Vec<Self>),
    /// `a or b`
    Any(Vec<Self>),
}

/// A reference to a field.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug)]
pub struct Field {
    /// The position of the fact within the match.
    pub place: u32,
    /// The table that has the fact.
    pub table: u32,
    /// The position of the field within the fact.
    pub index: u32,
}

/// A fractional literal. It is a Decimal if the other operand is a Decimal or a Timestamp, and a Float
/// otherwise.
#[derive(Clone, Copy, Debug)]
pub struct Fractional {
    /// The nearest float.
    pub float: f64,
    pub(crate) decimal: Option<Decimal>,
}

/// A compiled regular expression. Two patterns are equal if their source strings are equal.
#[derive(Clone, Debug)]
pub struct CompiledRegex(pub Regex);

/// An expression, and its value.
pub(crate) type Operand<'a> = (&'a Expression, &'a Value);

/// A step of an evaluation whose operands must have certain types.
#[derive(Clone, Copy)]
pub enum Operation<'a> {
    /// A value that is used as true or false.
    Test(Operand<'a>),
    /// The arguments, their values, and the result.
    Call(Builtin, &'a [Expression], &'a [Value], &'a Value),
    /// Like `Call`, for a function that a program can replace.
    Pure(&'a Text, &'a [Expression], &'a [Value], &'a Value),
    /// The string of a `matches`.
    Match(Operand<'a>),
    /// The operand of a unary `-`.
    Negation(Operand<'a>),
    /// Arithmetic that has no result for these operands.
    Undefined(Operator, [Operand<'a>; 2]),
    /// The two sides of a comparison.
    Comparison(Comparison, [Operand<'a>; 2]),
    /// An `in` has not found the first operand in the second.
    Absence(Operand<'a>, Operand<'a>),
}

/// Supplies the values of the names in an expression.
pub trait Scope {
    /// Returns the value of a field.
    fn field(&self, field: Field) -> &Value;
    /// Returns the value of `now`.
    fn now(&self) -> Timestamp;
    /// Returns the program's functions.
    fn functions(&self) -> &Functions;
    /// Reports an arithmetic fault, whose result was replaced by Null.
    fn fault(&self);
    /// Counts an unusable value of the expression `source`.
    fn type_mismatch(&self, _source: &Expression, _value: &Value, _problem: MismatchKind) {}
    /// Called for each operation that is executed.
    #[inline]
    fn observe(&self, _operation: Operation<'_>) {}
    /// Decides `==` between two fields. `None`: their values decide.
    #[inline]
    fn are_same(&self, _a: Field, _b: Field) -> Option<bool> {
        None
    }
    /// Returns the type of a field that is a bag or a file. `None`: its value has the type.
    #[inline]
    fn type_of(&self, _field: Field) -> Option<&'static str> {
        None
    }
    /// Whether `<`, `<=`, `>` and `>=` read a numeric string beside a number as a number.
    #[inline]
    fn reads_numeric_texts(&self) -> bool {
        false
    }
}

impl Expression {
    /// Whether the expression is true. Null and non-boolean values count as false.
    pub fn is_true(&self, scope: &impl Scope) -> bool {
        match self {
            Self::Compare(comparison, sides) => compare(*comparison, sides, scope),
            Self::All(items) => items.iter().all(|item| item.is_true(scope)),
            Self::Any(items) => items.iter().any(|item| item.is_true(scope)),
            Self::Not(inner) => !inner.is_true(scope),
            _ => {
                let value = self.value(scope);
                scope.observe(Operation::Test((self, &value)));
                value == Value::Bool(true)
            }
        }
    }

    /// Counts a type mismatch if this expression yields a string where a number is required.
    #[inline]
    pub fn note_if_text(&self, value: &Value, scope: &impl Scope) {
        if value.as_text().is_some() {
            scope.type_mismatch(self, value, MismatchKind::Conversion(FieldKind::Number));
        }
    }

    /// Evaluates the expression.
    pub fn value(&self, scope: &impl Scope) -> Value {
        let counted = |result: Result<Value, ArithmeticFault>| {
            result.unwrap_or_else(|ArithmeticFault| {
                scope.fault();
                Value::Null
            })
        };
        let all =
            |items: &[Self]| -> Vec<Value> { items.iter().map(|item| item.value(scope)).collect() };
        match self {
            Self::Value(value) => value.clone(),
            Self::Number(number) => Value::Float(number.float),
            Self::Now => Value::Timestamp(scope.now()),
            Self::Field(field) => scope.field(*field).clone(),
            // The network stores the results of function calls as separate facts, and replaces this expression with a
            // reference to such a fact.
            Self::Answer(_) => Value::Null,
            Self::Call(Builtin::Type, arguments)
                if let [Self::Field(field)] = &arguments[..]
                    && let Some(name) = scope.type_of(*field) =>
            {
                name.into()
            }
            Self::Call(function, arguments) => {
                let values = all(arguments);
                let result = function.call(&values);
                scope.observe(Operation::Call(*function, arguments, &values, &result));
                if let (Builtin::Convert(kind), [source], [value]) =
                    (function, &arguments[..], &values[..])
                    && result.is_null()
                    && !value.is_null()
                {
                    scope.type_mismatch(source, value, MismatchKind::Conversion(*kind));
                }
                result
            }
            Self::Pure(name, arguments) => {
                let values = all(arguments);
                let result = scope.functions().call(name, &values);
                scope.observe(Operation::Pure(name, arguments, &values, &result));
                result
            }
            Self::Matches(text, pattern) => {
                let value = text.value(scope);
                scope.observe(Operation::Match((text, &value)));
                value
                    .as_text()
                    .map_or(Value::Null, |text| pattern.0.is_match(text).into())
            }
            Self::List(items) => List::new(all(items)).map_or(Value::Null, Value::List),
            Self::Negative(inner) => {
                let value = inner.value(scope);
                inner.note_if_text(&value, scope);
                scope.observe(Operation::Negation((inner, &value)));
                counted(negative(&value))
            }
            Self::Row(first, rest) => {
                let start = match rest.first() {
                    Some((_, next)) => first.beside(next, scope),
                    None => first.value(scope),
                };
                rest.iter().fold(start, |result, (operator, operand)| {
                    let next = operand.as_type_of(&result, scope);
                    if *operator != Operator::Add {
                        first.note_if_text(&result, scope);
                        operand.note_if_text(&next, scope);
                    }
                    let calculated = calculate(*operator, &result, &next);
                    if matches!(calculated, Ok(Value::Null)) {
                        let operands = [(&**first, &result), (operand, &next)];
                        scope.observe(Operation::Undefined(*operator, operands));
                    }
                    counted(calculated)
                })
            }
            Self::Not(_) | Self::Compare(..) | Self::All(_) | Self::Any(_) => {
                Value::Bool(self.is_true(scope))
            }
        }
    }

    /// Evaluates the expression, treating a numeric literal as a Decimal if it fits.
    pub fn exact_value(&self, scope: &impl Scope) -> Value {
        match self {
            Self::Number(number) => number.exact(),
            _ => self.value(scope),
        }
    }

    // Evaluates the expression, treating a numeric literal as exact if `other` is a Decimal or a Timestamp.
    fn as_type_of(&self, other: &Value, scope: &impl Scope) -> Value {
        match other {
            Value::Decimal(_) | Value::Timestamp(_) => self.exact_value(scope),
            _ => self.value(scope),
        }
    }

    fn beside(&self, other: &Self, scope: &impl Scope) -> Value {
        match self {
            Self::Number(_) => self.as_type_of(&other.value(scope), scope),
            _ => self.value(scope),
        }
    }
}

impl Expression {
    /// Calls `see` for the expression and every subexpression. The parser's nesting limit bounds the recursion.
    pub fn visit<'a>(&'a self, see: &mut impl FnMut(&'a Self)) {
        see(self);
        self.parts(&mut |part| part.visit(see));
    }

    fn parts<'a>(&'a self, see: &mut dyn FnMut(&'a Self)) {
        match self {
            Self::Call(_, items)
            | Self::Pure(_, items)
            | Self::List(items)
            | Self::All(items)
            | Self::Any(items) => items.iter().for_each(see),
            Self::Matches(inner, _) | Self::Negative(inner) | Self::Not(inner) => see(inner),
            Self::Row(first, rest) => {
                see(first);
                rest.iter().for_each(|(_, item)| see(item));
            }
            Self::Compare(_, sides) => sides.iter().for_each(see),
            Self::Value(_) | Self::Number(_) | Self::Now | Self::Field(_) | Self::Answer(_) => {}
        }
    }

    /// Returns the expression with its leaves replaced. `change` returns `None` to keep a leaf.
    pub fn map(&self, change: &impl Fn(&Self) -> Option<Self>) -> Self {
        let all = |items: &[Self]| items.iter().map(|item| item.map(change)).collect();
        let one = |inner: &Self| Box::new(inner.map(change));
        if let Some(changed) = change(self) {
            return changed;
        }
        match self {
            Self::Call(function, items) => Self::Call(*function, all(items)),
            Self::Pure(name, items) => Self::Pure(name.clone(), all(items)),
            Self::List(items) => Self::List(all(items)),
            Self::All(items) => Self::All(all(items)),
            Self::Any(items) => Self::Any(all(items)),
            Self::Matches(inner, pattern) => Self::Matches(one(inner), pattern.clone()),
            Self::Negative(inner) => Self::Negative(one(inner)),
            Self::Not(inner) => Self::Not(one(inner)),
            Self::Row(first, rest) => {
                let rest = rest
                    .iter()
                    .map(|(operator, item)| (*operator, item.map(change)));
                Self::Row(one(first), rest.collect())
            }
            Self::Compare(comparison, sides) => {
                let [a, b] = &**sides;
                Self::Compare(*comparison, Box::new([a.map(change), b.map(change)]))
            }
            leaf => leaf.clone(),
        }
    }

    /// Whether the expression or any subexpression satisfies `is_such`.
    pub fn any(&self, is_such: &impl Fn(&Self) -> bool) -> bool {
        let mut found = false;
        self.visit(&mut |part| found |= is_such(part));
        found
    }
}

fn compare(comparison: Comparison, sides: &[Expression; 2], scope: &impl Scope) -> bool {
    let [a, b] = sides;
    if comparison == Comparison::In {
        if let Expression::List(items) = b {
            return items.iter().any(|item| {
                let own = a.beside(item, scope);
                let other = item.as_type_of(&own, scope);
                let operands = [(a, &own), (item, &other)];
                note_if_mixed(operands, scope);
                scope.observe(Operation::Comparison(Comparison::Equal, operands));
                is_equal(&own, &other, [a, item])
            });
        }
        let list = b.value(scope);
        let mut items = list.as_list().unwrap_or_default().iter().enumerate();
        let mut own = Value::Null;
        let is_found = items.any(|(index, item)| {
            // Only the value of a numeric literal depends on the item.
            if index == 0 || matches!(a, Expression::Number(_)) {
                own = a.as_type_of(item, scope);
            }
            is_equal(&own, item, [b])
        });
        if !is_found {
            scope.observe(Operation::Absence((a, &own), (b, &list)));
        }
        return is_found;
    }
    if let (Comparison::Equal | Comparison::Unequal, Expression::Field(a), Expression::Field(b)) =
        (comparison, a, b)
        && let Some(are_same) = scope.are_same(*a, *b)
    {
        return are_same == (comparison == Comparison::Equal);
    }
    // Avoid copying the values when both sides are fields, as in most joins.
    let (left, right);
    let a = match a {
        Expression::Field(field) => scope.field(*field),
        Expression::Value(value) => value,
        _ => {
            left = a.beside(b, scope);
            &left
        }
    };
    let b = match b {
        Expression::Field(field) => scope.field(*field),
        Expression::Value(value) => value,
        _ => {
            right = b.as_type_of(a, scope);
            &right
        }
    };
    let numbers;
    let (a, b) = if a.as_text().is_some() != b.as_text().is_some()
        && !matches!(comparison, Comparison::Equal | Comparison::Unequal)
        && scope.reads_numeric_texts()
    {
        numbers = [number_beside(a, b), number_beside(b, a)];
        (
            numbers[0].as_ref().unwrap_or(a),
            numbers[1].as_ref().unwrap_or(b),
        )
    } else {
        (a, b)
    };
    let operands = [(&sides[0], a), (&sides[1], b)];
    note_if_mixed(operands, scope);
    scope.observe(Operation::Comparison(comparison, operands));
    match comparison {
        Comparison::Equal => is_equal(a, b, sides),
        Comparison::Unequal => !is_equal(a, b, sides),
        Comparison::Less => order(a, b).is_some_and(|order| order.is_lt()),
        Comparison::AtMost => order(a, b).is_some_and(|order| order.is_le()),
        Comparison::Greater => order(a, b).is_some_and(|order| order.is_gt()),
        Comparison::AtLeast => order(a, b).is_some_and(|order| order.is_ge()),
        Comparison::In => false,
    }
}

// Counts a type mismatch if a string is compared with a number or a timestamp.
#[inline]
fn note_if_mixed(sides: [(&Expression, &Value); 2], scope: &impl Scope) {
    #[cold]
    fn note(mut sides: [(&Expression, &Value); 2], scope: &impl Scope) {
        // Report the side that is a field. If both are fields, report the one that holds a string.
        sides.sort_by_key(|(side, value)| {
            (
                !matches!(side, Expression::Field(_)),
                value.as_text().is_none(),
            )
        });
        let [(source, value), (_, other)] = sides;
        let other = FieldKind::of(other);
        if is_mixed(FieldKind::of(value), other) {
            scope.type_mismatch(source, value, MismatchKind::Comparison(other));
        }
    }
    let [a, b] = sides.map(|(_, value)| value);
    if matches!(a, Value::Text(_)) != matches!(b, Value::Text(_)) && !a.is_null() && !b.is_null() {
        note(sides, scope);
    }
}

// Two Nulls are equal only if one of them is a constant, as in `x == null` and `x in [1, null]`.
#[inline]
fn is_equal<'a>(a: &Value, b: &Value, sides: impl IntoIterator<Item = &'a Expression>) -> bool {
    let is_constant = |side: &Expression| matches!(side, Expression::Value(_));
    equal(a, b) || a.is_null() && b.is_null() && sides.into_iter().any(is_constant)
}

impl Fractional {
    #[inline]
    fn exact(self) -> Value {
        self.decimal
            .map_or(Value::Float(self.float), Value::Decimal)
    }
}

impl PartialEq for Fractional {
    fn eq(&self, other: &Self) -> bool {
        (self.float.to_bits(), self.decimal) == (other.float.to_bits(), other.decimal)
    }
}

impl Eq for Fractional {}

impl Hash for Fractional {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.float.to_bits(), self.decimal).hash(state);
    }
}

impl PartialEq for CompiledRegex {
    fn eq(&self, other: &Self) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl Eq for CompiledRegex {}

impl Hash for CompiledRegex {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.as_str().hash(state);
    }
}
