//! Type checking, which turns a syntax tree into an expression.

use std::{collections::BTreeMap, fmt};

use dhlrs_bag::{Text, Value};
use regex::{Regex, RegexBuilder};

use crate::{
    Checked, FieldKind, FirstCall, LARGE_REGEXES_BYTES_MAX, MISTAKES_MAX, Mistake, MistakeKind,
    Namespace, REGEX_BYTES_MAX, REGEXES_MAX, Typed,
    expression::{CompiledRegex, Expression, Fractional},
    limits::SMALL_REGEX_BYTES_MAX,
    syntax::{Comparison, Operator, SyntaxNode, SyntaxTree, Word},
    value::{Builtin, Fallback, convert, is_zone},
};

/// The end of the message for an unknown time zone.
pub const ZONE_NAMES: &str = if cfg!(feature = "time-zones") {
    "or a name like \"Europe/Berlin\""
} else {
    "or turn on the feature `time-zones` for names"
};

/// Checks the expressions of one text, which share its limits on regular expressions.
pub struct ExpressionChecker<'a> {
    text: &'a str,
    /// Whether the text is a formula, which cannot call the functions of a program.
    pub(crate) is_formula: bool,
    regexes: BTreeMap<Text, Regex>,
    /// The bytes that remain for large regular expressions.
    pub(crate) large_regex_bytes: usize,
    /// The functions that the program must supply.
    pub calls: BTreeMap<Text, FirstCall>,
    /// The warnings about the text, in the order in which they were found.
    pub warnings: Vec<Mistake>,
    /// Literal time zones that are unknown. They are among the warnings too.
    pub unknown_zones: Vec<Mistake>,
    /// Untyped fields that are tested for equality with a constant, or with a typed field of another fact. Maps the
    /// table and the index of a field to the kind of the other operand.
    pub lookups: BTreeMap<(usize, usize), FieldKind>,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each error is the first mistake in the expression"
)]
impl<'a> ExpressionChecker<'a> {
    /// Creates a checker for rule source.
    pub const fn new(text: &'a str) -> Self {
        Self {
            text,
            is_formula: false,
            regexes: BTreeMap::new(),
            large_regex_bytes: LARGE_REGEXES_BYTES_MAX,
            calls: BTreeMap::new(),
            warnings: Vec::new(),
            unknown_zones: Vec::new(),
            lookups: BTreeMap::new(),
        }
    }

    /// Checks an expression that must be boolean.
    pub fn test(&mut self, node: &SyntaxNode, names: &dyn Namespace) -> Checked<Expression> {
        let (test, kind) = self.expression(node, names)?;
        if !kind.meets(FieldKind::Bool) {
            let message = format_args!(
                "this value is of type {}, but a test must be true or false; compare it, as in `… == …`",
                kind.name()
            );
            return self.wrong(MistakeKind::Type, node.at, message);
        }
        Ok(test)
    }

    /// Checks an expression of any type.
    pub fn expression(&mut self, node: &SyntaxNode, names: &dyn Namespace) -> Checked<Typed> {
        Ok(match &node.tree {
            SyntaxTree::Value(value) => (Expression::Value(value.clone()), FieldKind::of(value)),
            SyntaxTree::Number(float, decimal) => {
                let (float, decimal) = (*float, *decimal);
                (
                    Expression::Number(Fractional { float, decimal }),
                    FieldKind::Number,
                )
            }
            SyntaxTree::Now => (Expression::Now, FieldKind::Timestamp),
            SyntaxTree::Name(name) => names.field(name, node.at)?,
            SyntaxTree::Member(variable, field) => names.member(variable, field)?,
            SyntaxTree::Call(name, arguments) => self.call(name, arguments, names)?,
            SyntaxTree::List(items) => {
                let mut list = Vec::new();
                for item in items {
                    list.push(self.expression(item, names)?.0);
                }
                (Expression::List(list), FieldKind::List)
            }
            SyntaxTree::Negative(inner) => {
                let (value, kind) = self.expression(inner, names)?;
                if !kind.meets(FieldKind::Number) {
                    let message = format_args!(
                        "`-` needs a number, but this value is of type {}",
                        kind.name()
                    );
                    return self.wrong(MistakeKind::Type, inner.at, message);
                }
                (Expression::Negative(Box::new(value)), kind)
            }
            SyntaxTree::Not(inner) => {
                let test = self.test(inner, names)?;
                (Expression::Not(Box::new(test)), FieldKind::Bool)
            }
            SyntaxTree::Row(first, rest) => self.row(first, rest, names)?,
            SyntaxTree::Compare(comparison, sides) => self.compare(*comparison, sides, names)?,
            SyntaxTree::All(items) => (Expression::All(self.tests(items, names)?), FieldKind::Bool),
            SyntaxTree::Any(items) => (Expression::Any(self.tests(items, names)?), FieldKind::Bool),
        })
    }

    fn wrong<T>(&self, kind: MistakeKind, at: usize, message: impl fmt::Display) -> Checked<T> {
        Err(Mistake::new(kind, self.text, at, message))
    }

    fn tests(&mut self, items: &[SyntaxNode], names: &dyn Namespace) -> Checked<Vec<Expression>> {
        items.iter().map(|item| self.test(item, names)).collect()
    }

    /// Checks the right side of a comparison, where an unknown word is often a string without its quotes.
    fn compared(&mut self, node: &SyntaxNode, names: &dyn Namespace) -> Checked<Typed> {
        // `on-hold` parses as a subtraction.
        let first = match &node.tree {
            SyntaxTree::Row(first, rest)
                if matches!(
                    rest[..],
                    [
                        (
                            Operator::Subtract,
                            SyntaxNode {
                                tree: SyntaxTree::Name(_),
                                ..
                            }
                        ),
                        ..
                    ]
                ) =>
            {
                first
            }
            _ => node,
        };
        if let SyntaxTree::Name(name) = &first.tree
            && let Some(missing) = names.missing_field(name)
        {
            let message = format_args!("{missing}; a string needs double quotes");
            return self.wrong(MistakeKind::Name, node.at, message);
        }
        self.expression(node, names)
    }

    fn call(
        &mut self,
        name: &Word,
        arguments: &[SyntaxNode],
        names: &dyn Namespace,
    ) -> Checked<Typed> {
        if &*name.text == "matches" {
            return self.matches(name, arguments, names);
        }
        let is_replaceable = !self.is_formula && Fallback::find(&name.text).is_some();
        let signature = Builtin::find(&name.text).filter(|_| !is_replaceable);
        if let Some(signature) = signature {
            let most = signature.arguments.len();
            if !(most - signature.optional..=most).contains(&arguments.len()) {
                let wanted = match signature.optional {
                    0 => most.to_string(),
                    optional => format!("{} to {most}", most - optional),
                };
                let message = format_args!(
                    "{} takes {wanted} arguments, but got {}",
                    name.text,
                    arguments.len()
                );
                return self.wrong(MistakeKind::Type, name.at, message);
            }
        }
        let mut kinds = Vec::new();
        let mut values = Vec::new();
        for (index, argument) in arguments.iter().enumerate() {
            let (value, kind) = self.expression(argument, names)?;
            let wanted = signature.map_or(FieldKind::Any, |known| known.arguments[index]);
            if !kind.meets(wanted) {
                let message = format_args!(
                    "{} takes {} here, but this value is of type {}; convert it, as in `text(…)`",
                    name.text,
                    wanted.name(),
                    kind.name()
                );
                return self.wrong(MistakeKind::Type, argument.at, message);
            }
            values.push(value);
            kinds.push(kind);
        }
        if let (Some(Builtin::Part(_)), [_, zone]) = (signature.map(|own| own.function), arguments)
        {
            self.zone(zone);
        }
        Ok(match signature {
            Some(signature) => (
                Expression::Call(signature.function, values),
                signature.result,
            ),
            None => {
                let function = Text::new(&name.text);
                match Fallback::find(&function) {
                    Some(fallback) => self.fallback(name, fallback, arguments, &kinds),
                    None => {
                        _ = self
                            .calls
                            .entry(function.clone())
                            .or_insert((name.at, None))
                    }
                }
                (Expression::Pure(function, values), FieldKind::Any)
            }
        })
    }

    // Wrong arguments are a mistake only if the program has no function of that name.
    fn fallback(
        &mut self,
        name: &Word,
        fallback: Fallback,
        arguments: &[SyntaxNode],
        kinds: &[FieldKind],
    ) {
        let checked = match (fallback, arguments.get(1).map(|zone| &zone.tree)) {
            (Fallback::Minute, Some(SyntaxTree::Value(Value::Text(zone)))) if !is_zone(zone) => {
                Err("a known time zone")
            }
            _ => fallback.check(kinds),
        };
        if let Err(expected) = checked {
            self.calls
                .entry(Text::new(&name.text))
                .or_insert((name.at, Some(expected)));
        }
    }

    // Records a warning if a time zone literal is unknown.
    fn zone(&mut self, node: &SyntaxNode) {
        let SyntaxTree::Value(Value::Text(zone)) = &node.tree else {
            return;
        };
        if is_zone(zone) || self.unknown_zones.len() >= MISTAKES_MAX {
            return;
        }
        let message = format!(
            "there is no time zone {zone:?}, so this is always null; write an offset like \"+02:00\", {ZONE_NAMES}"
        );
        let mistake = |kind| Mistake::new(kind, self.text, node.at, &message);
        self.unknown_zones.push(mistake(MistakeKind::Name));
        self.warnings.push(mistake(MistakeKind::Warning));
    }

    fn matches(
        &mut self,
        name: &Word,
        arguments: &[SyntaxNode],
        names: &dyn Namespace,
    ) -> Checked<Typed> {
        let [text, pattern] = arguments else {
            let message = "`matches` takes 2 arguments: a string, and a regular expression";
            return self.wrong(MistakeKind::Type, name.at, message);
        };
        let SyntaxTree::Value(Value::Text(spelled)) = &pattern.tree else {
            let message = "write the regular expression here, in double quotes";
            return self.wrong(MistakeKind::Place, pattern.at, message);
        };
        let (value, kind) = self.expression(text, names)?;
        if !kind.meets(FieldKind::Text) {
            let message = format_args!(
                "`matches` needs a string, but this value is of type {}",
                kind.name()
            );
            return self.wrong(MistakeKind::Type, text.at, message);
        }
        if let Some(known) = self.regexes.get(&**spelled) {
            let pattern = CompiledRegex(known.clone());
            return Ok((
                Expression::Matches(Box::new(value), pattern),
                FieldKind::Bool,
            ));
        }
        if self.regexes.len() == REGEXES_MAX {
            let message = format_args!(
                "too many different regular expressions, limit {REGEXES_MAX}; use `starts_with` or `contains`"
            );
            return self.wrong(MistakeKind::Limit, pattern.at, message);
        }
        match self.compile(spelled) {
            Ok(regex) => {
                self.regexes.insert(spelled.clone(), regex.clone());
                let pattern = CompiledRegex(regex);
                Ok((
                    Expression::Matches(Box::new(value), pattern),
                    FieldKind::Bool,
                ))
            }
            Err(regex::Error::CompiledTooBig(_)) => {
                let message = format_args!(
                    "this regular expression compiles to more than {REGEX_BYTES_MAX} bytes, or the large ones together exceed their limit; use fewer repetitions, or `[a-z]` instead of `\\w`"
                );
                self.wrong(MistakeKind::Limit, pattern.at, message)
            }
            Err(cause) => {
                // The library's message spans several lines, and the last line describes the error.
                let cause = cause.to_string();
                let cause = cause.lines().last().unwrap_or_default();
                let cause = cause.trim().trim_start_matches("error: ");
                let message = format_args!(
                    "invalid regular expression: {cause}; write `\\\\` before special characters"
                );
                self.wrong(MistakeKind::Syntax, pattern.at, message)
            }
        }
    }

    /// The library does not report the size of a regular expression, so each is charged the least limit that it fits.
    fn compile(&mut self, pattern: &str) -> Result<Regex, regex::Error> {
        let mut builder = RegexBuilder::new(pattern);
        builder.dfa_size_limit(SMALL_REGEX_BYTES_MAX);
        let mut bytes = SMALL_REGEX_BYTES_MAX;
        loop {
            match builder.size_limit(bytes).build() {
                Err(regex::Error::CompiledTooBig(_))
                    if 2 * bytes <= REGEX_BYTES_MAX.min(self.large_regex_bytes) =>
                {
                    bytes *= 2
                }
                regex => {
                    if bytes > SMALL_REGEX_BYTES_MAX {
                        self.large_regex_bytes -= bytes;
                    }
                    return regex;
                }
            }
        }
    }

    fn row(
        &mut self,
        first: &SyntaxNode,
        rest: &[(Operator, SyntaxNode)],
        names: &dyn Namespace,
    ) -> Checked<Typed> {
        let (value, mut kind) = self.expression(first, names)?;
        let mut values = Vec::new();
        for (operator, node) in rest {
            let (value, right) = self.expression(node, names)?;
            kind = match result(*operator, kind, right) {
                Some(kind) => kind,
                None => {
                    let message = format_args!(
                        "`{}` is not defined for {} and {}; convert one, as in `float(…)`",
                        operator.spelling(),
                        kind.name(),
                        right.name()
                    );
                    return self.wrong(MistakeKind::Type, node.at, message);
                }
            };
            values.push((*operator, value));
        }
        Ok((Expression::Row(Box::new(value), values), kind))
    }

    fn compare(
        &mut self,
        comparison: Comparison,
        sides: &[SyntaxNode; 2],
        names: &dyn Namespace,
    ) -> Checked<Typed> {
        let [a, b] = sides;
        let (left, left_kind) = self.expression(a, names)?;
        // List items are type-checked one by one, so that each is compared with the left side.
        let mut right_kind = FieldKind::List;
        let (right, message) = match (&b.tree, comparison) {
            (SyntaxTree::List(nodes), Comparison::In) => {
                let mut items = Vec::new();
                for node in nodes {
                    let (item, kind) = self.compared(node, names)?;
                    if !kind.meets(left_kind) {
                        return self.wrong(MistakeKind::Type, node.at, never(left_kind, kind));
                    }
                    items.push(item);
                }
                (Expression::List(items), None)
            }
            (_, Comparison::In) => {
                let (right, kind) = self.expression(b, names)?;
                let message = format!(
                    "`in` needs a list, but this value is of type {}",
                    kind.name()
                );
                (right, (!kind.meets(FieldKind::List)).then_some(message))
            }
            _ => {
                let (right, kind) = self.compared(b, names)?;
                right_kind = kind;
                let message = never(left_kind, kind);
                let is_read = |text: &Expression, text_kind, other: FieldKind| {
                    let is_word = matches!(text, Expression::Value(text) if convert(text.clone(), FieldKind::Number).is_none());
                    text_kind == FieldKind::Text && other.is_number() && !is_word
                };
                let reads_number = !self.is_formula
                    && !matches!(comparison, Comparison::Equal | Comparison::Unequal)
                    && (is_read(&left, left_kind, kind) || is_read(&right, kind, left_kind));
                let fits = left_kind.meets(kind) || reads_number;
                (right, (!fits).then_some(message))
            }
        };
        let null = Expression::Value(Value::Null);
        let is_test = matches!(comparison, Comparison::Equal | Comparison::Unequal);
        if !is_test && (left == null || right == null) {
            let message = "only `==` and `!=` can compare with null; this comparison is never true";
            return self.wrong(MistakeKind::Type, a.at, message);
        }
        if let Some(message) = message {
            return self.wrong(MistakeKind::Type, b.at, message);
        }
        if comparison == Comparison::Equal {
            self.note_lookup((&left, left_kind), (&right, right_kind));
            self.note_lookup((&right, right_kind), (&left, left_kind));
        }
        let compare = Expression::Compare(comparison, Box::new([left, right]));
        Ok((compare, FieldKind::Bool))
    }

    // Joins and equality tests against constants look facts up by hash, so they never compare unequal values. Their
    // type mismatches must therefore be counted when facts arrive.
    fn note_lookup(
        &mut self,
        own: (&Expression, FieldKind),
        (other, kind): (&Expression, FieldKind),
    ) {
        let (Expression::Field(own), FieldKind::Any) = own else {
            return;
        };
        let is_lookup = match other {
            Expression::Field(other) => own.place != other.place,
            other => matches!(other, Expression::Value(_)),
        };
        if is_lookup && kind != FieldKind::Any {
            self.lookups
                .insert((own.table as usize, own.index as usize), kind);
        }
    }
}

fn never(a: FieldKind, b: FieldKind) -> String {
    format!(
        "{} and {} values are never equal; convert one, as in `text(…)`, or declare the field's type in its `fact` line",
        a.name(),
        b.name()
    )
}

// Returns the result type of an operator, or `None` if the result is always Null.
fn result(operator: Operator, a: FieldKind, b: FieldKind) -> Option<FieldKind> {
    use FieldKind::{Any, Decimal, Float, Int, Number, Text, Timestamp};
    Some(match (operator, a, b) {
        (Operator::Add, Text, _) | (Operator::Add, _, Text) => Text,
        (_, Any, other) | (_, other, Any)
            if other == Any || other.is_number() || other == Timestamp =>
        {
            Any
        }
        (Operator::Add, Timestamp, _) if b.is_number() => Timestamp,
        (Operator::Add, _, Timestamp) if a.is_number() => Timestamp,
        (Operator::Subtract, Timestamp, Timestamp) => Decimal,
        (Operator::Subtract, Timestamp, _) if b.is_number() => Timestamp,
        (Operator::Divide, Int, Int) => Float,
        _ if !a.is_number() || !b.is_number() => return None,
        (_, Float, _) | (_, _, Float) => Float,
        (_, Number, _) | (_, _, Number) => Number,
        (_, Decimal, _) | (_, _, Decimal) => Decimal,
        _ => Int,
    })
}
