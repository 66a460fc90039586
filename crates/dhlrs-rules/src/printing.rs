//! Prints expressions in source syntax, for explanations.

use std::fmt::{self, Write};

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{Builtin, Expression, Field};

use crate::{
    Rules,
    rules::{Holds, Rule, Test},
};

/// Displays an expression of a rule. If `own` is set, fields at that position belong to the pattern's own fact.
pub(crate) struct Printed<'a> {
    pub(crate) expression: &'a Expression,
    pub(crate) rules: &'a Rules,
    pub(crate) rule: &'a Rule,
    /// The position and the type of the pattern's own fact.
    pub(crate) own: Option<(u32, usize)>,
}

impl Printed<'_> {
    fn other<'b>(&'b self, expression: &'b Expression) -> Printed<'b> {
        Printed {
            expression,
            ..*self
        }
    }

    fn list(&self, items: &[Expression], between: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                f.write_str(between)?;
            }
            write!(f, "{}", self.other(item))?;
        }
        Ok(())
    }

    fn field(&self, field: Field, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let index = field.index as usize;
        if let Some((place, fact)) = self.own
            && place == field.place
        {
            return f.write_str(&self.rules.types[fact].fields[index].name);
        }
        let place = &self.rule.places[field.place as usize];
        let name = match place.holds {
            Holds::Fact(fact) => self.rules.types[fact].fields[index].name.as_str(),
            Holds::Group(condition) => match &self.rule.conditions[condition].what {
                Test::From { fields, .. } => fields[index].0.as_str(),
                _ => "",
            },
            Holds::Start => "",
        };
        write!(f, "{}.{name}", place.name.as_deref().unwrap_or_default())
    }
}

impl fmt::Display for Printed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.expression {
            Expression::Value(Value::Text(text)) => write!(f, "{:?}", text.as_str()),
            Expression::Value(value) => write!(f, "{value}"),
            Expression::Number(number) => write!(f, "{}", number.float),
            Expression::Now => f.write_str("now"),
            Expression::Field(field) => self.field(*field, f),
            Expression::Answer(name) => write!(f, "answer.{name}"),
            Expression::Call(function, items) => {
                write!(f, "{}(", Builtin::name(*function))?;
                self.list(items, ", ", f)?;
                f.write_char(')')
            }
            Expression::Pure(name, items) => {
                write!(f, "{name}(")?;
                self.list(items, ", ", f)?;
                f.write_char(')')
            }
            Expression::Matches(text, pattern) => {
                write!(f, "matches({}, {:?})", self.other(text), pattern.0.as_str())
            }
            Expression::List(items) => {
                f.write_char('[')?;
                self.list(items, ", ", f)?;
                f.write_char(']')
            }
            Expression::Negative(inner) => write!(f, "-{}", self.other(inner)),
            Expression::Not(inner) => write!(f, "not {}", self.other(inner)),
            Expression::Row(first, rest) => {
                write!(f, "({}", self.other(first))?;
                for (operator, item) in rest {
                    write!(f, " {} {}", operator.spelling(), self.other(item))?;
                }
                f.write_char(')')
            }
            Expression::Compare(comparison, sides) => {
                let [a, b] = &**sides;
                write!(
                    f,
                    "{} {} {}",
                    self.other(a),
                    comparison.spelling(),
                    self.other(b)
                )
            }
            Expression::All(items) => {
                f.write_char('(')?;
                self.list(items, " and ", f)?;
                f.write_char(')')
            }
            Expression::Any(items) => {
                f.write_char('(')?;
                self.list(items, " or ", f)?;
                f.write_char(')')
            }
        }
    }
}

/// Shortens a string for a message, to one line of at most about `bytes_max` bytes.
pub(crate) fn cut(text: &str, bytes_max: usize) -> Text {
    let kept = &text[..text.floor_char_boundary(bytes_max)];
    let rest = if kept.len() < text.len() { "…" } else { "" };
    Text::from(kept.trim_end().replace(char::is_control, " ") + rest)
}
