//! Resolves the variables and fields in the expressions of a rule.

use std::fmt;

use dhlrs_bag::Text;
use dhlrs_expr::{Checked, Expression, Field, Namespace, SyntaxNode, Typed, Word, list_names};

use super::Checker;
use crate::{
    FactType, FieldKind, Mistake, MistakeKind,
    rules::{Condition, Holds, MatchedFact, Test},
};

/// A flag bit in a table number, marking a field as produced by a `from` condition.
const GROUPS: u32 = 1 << 31;

/// The names that are in scope for an expression.
#[derive(Clone, Copy)]
pub(super) struct Names<'a> {
    pub(super) places: &'a [MatchedFact],
    pub(super) conditions: &'a [Condition],
    /// The type of the fact that the current pattern matches. Its position comes right after `places`.
    pub(super) own: Option<usize>,
    /// Whether the name `answer` refers to the answer to the rule's call.
    pub(super) answer: bool,
}

/// Names, with the source and the types that they refer to.
struct Resolver<'a> {
    text: &'a str,
    types: &'a [FactType],
    names: &'a Names<'a>,
}

impl Checker<'_> {
    /// Checks an expression that must be boolean.
    pub(super) fn test(&mut self, node: &SyntaxNode, names: &Names<'_>) -> Checked<Expression> {
        let resolver = names.resolver(self.text, &self.types);
        self.expressions.test(node, &resolver)
    }

    pub(super) fn expression(&mut self, node: &SyntaxNode, names: &Names<'_>) -> Checked<Typed> {
        let resolver = names.resolver(self.text, &self.types);
        self.expressions.expression(node, &resolver)
    }
}

impl<'a> Names<'a> {
    pub(super) fn resolver(&'a self, text: &'a str, types: &'a [FactType]) -> impl Namespace {
        let names = self;
        Resolver { text, types, names }
    }
}

impl Namespace for Resolver<'_> {
    fn field(&self, name: &str, at: usize) -> Checked<Typed> {
        let Some(fact) = self.names.own else {
            let is_variable = self
                .names
                .places
                .iter()
                .any(|place| place.name.as_deref() == Some(name));
            let message = match is_variable {
                true => {
                    format!("`{name}` is a fact; write one of its fields, as in `{name}.field`")
                }
                false => format!(
                    "a bare field name is allowed only inside a pattern; write `variable.{name}`, or \"{name}\" for a string"
                ),
            };
            return unknown(self.text, at, message);
        };
        let index = field_of(self.text, &self.types[fact], name, at)?;
        Ok(self.field_at(self.names.places.len(), fact, index))
    }

    fn member(&self, variable: &Word, field: &Word) -> Checked<Typed> {
        if self.names.answer && &*variable.text == "answer" {
            let answer = Expression::Answer(Text::new(&field.text));
            return Ok((answer, FieldKind::Any));
        }
        let place = place_of(self.text, variable, self.names.places)?;
        match self.names.places[place].holds {
            Holds::Fact(fact) => {
                let index = field_of(self.text, &self.types[fact], &field.text, field.at)?;
                Ok(self.field_at(place, fact, index))
            }
            Holds::Group(condition) => {
                let fields = match self
                    .names
                    .conditions
                    .get(condition)
                    .map(|known| &known.what)
                {
                    Some(Test::From { fields, .. }) => fields.as_slice(),
                    _ => &[],
                };
                let found = fields.iter().position(|(name, _)| **name == *field.text);
                let Some(index) = found else {
                    let known = has(fields.iter().map(|(name, _)| name.as_str()));
                    let message = format_args!(
                        "`{}` has no field \"{}\"; {known}",
                        variable.text, field.text
                    );
                    return unknown(self.text, field.at, message);
                };
                let field = Field {
                    place: place as u32,
                    table: GROUPS | condition as u32,
                    index: index as u32,
                };
                Ok((Expression::Field(field), fields[index].1))
            }
            Holds::Start => unknown(self.text, variable.at, "expected a fact"),
        }
    }

    fn missing_field(&self, name: &str) -> Option<String> {
        let fact = &self.types[self.names.own?];
        fact.field(name).is_none().then(|| no_field(fact, name))
    }
}

impl Resolver<'_> {
    fn field_at(&self, place: usize, fact: usize, index: usize) -> Typed {
        let field = Field {
            place: place as u32,
            table: fact as u32,
            index: index as u32,
        };
        (
            Expression::Field(field),
            self.types[fact].fields[index].kind,
        )
    }
}

/// Returns the position in the match of the fact that a variable is bound to.
pub(super) fn place_of(text: &str, variable: &Word, places: &[MatchedFact]) -> Checked<usize> {
    let name = &*variable.text;
    let found = places
        .iter()
        .position(|place| place.name.as_deref() == Some(name));
    if let Some(place) = found {
        return Ok(place);
    }
    let known: Vec<&str> = places
        .iter()
        .filter_map(|place| place.name.as_deref())
        .collect();
    let known = match known.is_empty() {
        true => "bind a fact in an earlier condition".to_owned(),
        false => format!("use one of {}, or bind it", list_names(known.into_iter())),
    };
    let message =
        format_args!("no earlier condition binds `{name}`; {known}, as in `{name}: Type()`");
    unknown(text, variable.at, message)
}

pub(super) fn field_of(text: &str, fact: &FactType, name: &str, at: usize) -> Checked<usize> {
    match fact.field(name) {
        Some(index) => Ok(index),
        None => unknown(text, at, no_field(fact, name)),
    }
}

fn no_field(fact: &FactType, name: &str) -> String {
    let known = has(fact.fields.iter().map(|field| field.name.as_str()));
    format!("{} has no field \"{name}\"; {known}", fact.name)
}

fn unknown<T>(text: &str, at: usize, message: impl fmt::Display) -> Checked<T> {
    Err(Mistake::new(MistakeKind::Name, text, at, message))
}

fn has<'a>(names: impl Iterator<Item = &'a str>) -> String {
    match list_names(names) {
        names if names.is_empty() => "it has none".to_owned(),
        names => format!("it has {names}"),
    }
}
