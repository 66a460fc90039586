//! Standalone expressions. A name in such an expression is either a path within a record or an argument.

use std::collections::BTreeSet;

use dhlrs_bag::{Attributes, Decimal, Value};
use dhlrs_path::{Path, Step};

use super::{Parsed, Parser, RESERVED};
use crate::syntax::{SyntaxNode, SyntaxTree};
use crate::tokens::TokenKind;
use crate::{Mistake, MistakeKind};

/// The name of the pseudo-field that contains the record's label. This name is not a valid path.
pub(crate) const LABEL: &str = "#";
/// The name of the pseudo-field `$removed`.
pub(crate) const REMOVED: &str = "#removed";
/// The name of the pseudo-field `$attributes`.
pub(crate) const ATTRIBUTES: &str = "#attributes";
/// The name of the pseudo-field `$user`.
pub(crate) const USER: &str = "#user";
/// The prefix of the pseudo-field for each `{name}` in the pattern of a check.
pub(crate) const STEP: &str = "#step:";
/// The prefix of the names of the fields of `$old`. No path within a record begins with it.
pub(crate) const OLD: &str = "#old:";
/// The maximum size in bytes of a formula's text.
const FORMULA_BYTES_MAX: usize = 8 << 10;

/// The purpose of a formula, which determines its names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    Filter,
    Sort,
    Check,
    Claims,
}

pub(super) struct Record<'a> {
    subject: Subject,
    arguments: &'a Attributes,
    /// The names that stand for steps of the record's path.
    steps: &'a [&'a str],
    fields: BTreeSet<String>,
}

/// Parses comma-separated expressions, and collects the fields that they refer to.
pub(crate) fn parse(
    text: &str,
    arguments: &Attributes,
    steps: &[&str],
    subject: Subject,
) -> Parsed<(Vec<SyntaxNode>, BTreeSet<String>)> {
    if text.len() > FORMULA_BYTES_MAX {
        let message = format_args!(
            "the text has more than the limit of {FORMULA_BYTES_MAX} bytes; pass long values as arguments"
        );
        return Err(Mistake::new(MistakeKind::Limit, "", 0, message));
    }
    let record = Some(Record {
        subject,
        arguments,
        steps,
        fields: BTreeSet::new(),
    });
    let mut parser = Parser::start(text, record)?;
    let mut nodes = Vec::new();
    while nodes.is_empty() || parser.take_sign(",") {
        let start = parser.at();
        nodes.push(parser.expression()?);
        if subject == Subject::Sort {
            parser.refuse_direction(start)?;
        }
    }
    if parser.is_sign(0, "=") {
        return parser.expected("`==`, which compares");
    }
    if !parser.is_at_end() {
        return parser.expected("`and`, `or`, a comparison such as `==` or `in`, or the end");
    }
    Ok((
        nodes,
        parser
            .record
            .map(|record| record.fields)
            .unwrap_or_default(),
    ))
}

impl Parser<'_> {
    /// Parses a field or an argument. Returns `None` if the next word is neither.
    pub(super) fn of_record(&mut self) -> Parsed<Option<SyntaxTree>> {
        let (
            &Some(Record {
                arguments,
                steps,
                subject,
                ..
            }),
            word,
        ) = (&self.record, self.spelling(0))
        else {
            return Ok(None);
        };
        if RESERVED.contains(&word) || self.is_sign(1, "(") && word != "field" {
            return Ok(None);
        }
        let (at, argument) = (
            self.at(),
            word.strip_prefix('$')
                .map(|name| arguments.get(name).cloned()),
        );
        self.skip();
        let is_step = steps.contains(&word) && !self.is_sign(0, "(");
        let mut prefix = "";
        let field = match (word, argument) {
            (_, Some(_)) if subject == Subject::Claims => {
                return self.wrong(
                    at,
                    format_args!("`{word}` is not a claim; write its name without `$`"),
                );
            }
            _ if is_step => {
                prefix = STEP;
                word.to_owned()
            }
            ("$user", _) if subject == Subject::Check => USER.to_owned(),
            ("$removed", _) if subject == Subject::Check => REMOVED.to_owned(),
            ("$attributes", _) if subject == Subject::Check => ATTRIBUTES.to_owned(),
            ("$old", _) if subject == Subject::Check => {
                prefix = OLD;
                self.old_field()?
            }
            // Like a numeric literal, a float argument is treated as exact if the other operand is a decimal.
            (_, Some(Some(Value::Float(number)))) => {
                return Ok(Some(SyntaxTree::Number(
                    number,
                    Decimal::from_scientific(&number.to_string()).ok(),
                )));
            }
            (_, Some(Some(value))) => return Ok(Some(SyntaxTree::Value(value))),
            ("$label", _) => LABEL.to_owned(),
            ("$value", _) => String::new(),
            (_, Some(None)) if subject == Subject::Check => {
                return self.wrong(
                    at,
                    format_args!(
                        "a check has no `{word}`; the available variables are `$value`, `$label`, `$old`, \
                         `$removed`, `$attributes` and `$user`. Write a `{{name}}` of the pattern without `$`"
                    ),
                );
            }
            (_, Some(None)) => {
                return self.wrong(
                    at,
                    format_args!("`{word}` has no value; pass one as an argument"),
                );
            }
            _ if self.take_sign("(") => self.quoted_field()?,
            _ => self.dotted_field(word)?,
        };
        // A caller may not access anything outside the record.
        let is_within = |path: Path<'_>| {
            path.steps()
                .all(|step| matches!(step, Step::Label(_) | Step::Index(_)))
        };
        let is_path = subject != Subject::Claims
            && !matches!(word, "$label" | "$removed" | "$attributes" | "$user");
        if is_path && !Path::parse(&field).is_ok_and(is_within) {
            return self.wrong(at, "expected a path within a record; write labels, `#0` or `?attribute`, as in field(\"items.#0\")");
        }
        if subject == Subject::Claims
            && self.is_sign(0, "-")
            && !self.text[..self.at()].ends_with([' ', ')'])
        {
            return self.wrong(
                at,
                "if the name of a claim contains a hyphen, write it like \
                field(\"resource_access.my-app.roles\")",
            );
        }
        let field = format!("{prefix}{field}");
        if let Some(record) = &mut self.record {
            record.fields.insert(field.clone());
        }
        Ok(Some(SyntaxTree::Name(field.into())))
    }

    /// Rejects an SQL-style `desc` or `asc` after the sort key that begins at byte offset `start`.
    fn refuse_direction(&self, start: usize) -> Parsed<()> {
        let word = self.spelling(0);
        let (sign, direction) = match word.to_ascii_lowercase().as_str() {
            "desc" | "descending" => ("-", "downwards"),
            "asc" | "ascending" => ("", "upwards"),
            _ => return Ok(()),
        };
        let key = self.text[start..self.at()].trim();
        let key = match key.contains(['+', '-']) {
            true => format!("{sign}({key})"),
            false => format!("{sign}{key}"),
        };
        self.wrong(
            self.at(),
            format_args!("a sort does not accept `{word}`; write `{key}` to sort {direction}"),
        )
    }

    /// Parses the path after `$old`.
    fn old_field(&mut self) -> Parsed<String> {
        if !self.take_sign(".") {
            return Ok(String::new());
        }
        if self.peek().token != TokenKind::Word {
            return self.expected("a name; write other paths as $old.field(\"items.#0\")");
        }
        let word = self.spelling(0);
        self.skip();
        if word == "field" && self.take_sign("(") {
            return self.quoted_field();
        }
        self.dotted_field(word)
    }

    fn quoted_field(&mut self) -> Parsed<String> {
        let TokenKind::Text(path) = self.peek().token.clone() else {
            return self.expected("a path in double quotes");
        };
        self.skip();
        self.sign(")").map(|()| path.into())
    }

    fn dotted_field(&mut self, first: &str) -> Parsed<String> {
        let mut path = first.to_owned();
        while self.take_sign(".") {
            if self.peek().token != TokenKind::Word {
                return self.expected("a name; write other paths as field(\"items.#0\")");
            }
            path.extend([".", self.spelling(0)]);
            self.skip();
        }
        Ok(path)
    }
}
