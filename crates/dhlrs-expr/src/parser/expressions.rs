//! Parses expressions. Only parentheses, lists, calls and unary operators increase the nesting depth.

use dhlrs_bag::{Decimal, Value};

use super::{Parsed, Parser};
use crate::{
    EXPRESSION_DEPTH_MAX, Mistake, MistakeKind,
    syntax::{Comparison, Operator, SyntaxNode, SyntaxTree},
    tokens::TokenKind,
};

const COMPARISONS: [(&str, Comparison); 6] = [
    ("==", Comparison::Equal),
    ("!=", Comparison::Unequal),
    ("<", Comparison::Less),
    ("<=", Comparison::AtMost),
    (">", Comparison::Greater),
    (">=", Comparison::AtLeast),
];
const SUMS: [(&str, Operator); 2] = [("+", Operator::Add), ("-", Operator::Subtract)];
const TERMS: [(&str, Operator); 3] = [
    ("*", Operator::Multiply),
    ("/", Operator::Divide),
    ("%", Operator::Remainder),
];

impl Parser<'_> {
    /// Parses an expression.
    ///
    /// # Errors
    ///
    /// The first mistake in the expression.
    pub fn expression(&mut self) -> Parsed<SyntaxNode> {
        self.deeper(|parser| parser.joined("or", SyntaxTree::Any, Self::all))
    }

    fn deeper(
        &mut self,
        inner: impl FnOnce(&mut Self) -> Parsed<SyntaxNode>,
    ) -> Parsed<SyntaxNode> {
        if self.depth == EXPRESSION_DEPTH_MAX {
            return Err(Mistake::new(
                MistakeKind::Limit,
                self.text,
                self.at(),
                format_args!(
                    "this expression nests deeper than {EXPRESSION_DEPTH_MAX} levels; compute a part of it in \
                     another rule, and emit the result"
                ),
            ));
        }
        self.depth += 1;
        let node = inner(self);
        self.depth -= 1;
        node
    }

    fn all(&mut self) -> Parsed<SyntaxNode> {
        self.joined("and", SyntaxTree::All, Self::test)
    }

    fn joined(
        &mut self,
        word: &str,
        tree: fn(Vec<SyntaxNode>) -> SyntaxTree,
        item: fn(&mut Self) -> Parsed<SyntaxNode>,
    ) -> Parsed<SyntaxNode> {
        let first = item(self)?;
        if !self.is_word(0, word) {
            return Ok(first);
        }
        let at = first.at;
        let mut items = vec![first];
        while self.take_word(word) {
            items.push(item(self)?);
        }
        Ok(SyntaxNode {
            at,
            tree: tree(items),
        })
    }

    fn test(&mut self) -> Parsed<SyntaxNode> {
        let at = self.at();
        if self.take_word("not") {
            let inner = self.deeper(Self::test)?;
            let tree = SyntaxTree::Not(Box::new(inner));
            return Ok(SyntaxNode { at, tree });
        }
        let left = self.sum()?;
        let Some(comparison) = self.comparison() else {
            return Ok(left);
        };
        let right = self.sum()?;
        if self.comparison().is_some() {
            let remedy = "comparisons cannot be chained; write `a < b and b < c`";
            return self.wrong(at, remedy);
        }
        let tree = SyntaxTree::Compare(comparison, Box::new([left, right]));
        Ok(SyntaxNode { at, tree })
    }

    fn comparison(&mut self) -> Option<Comparison> {
        if self.take_word("in") {
            return Some(Comparison::In);
        }
        let known = COMPARISONS.iter();
        let (_, comparison) = known.copied().find(|(sign, _)| self.take_sign(sign))?;
        Some(comparison)
    }

    fn sum(&mut self) -> Parsed<SyntaxNode> {
        self.row_of(&SUMS, |parser| parser.row_of(&TERMS, Self::unary))
    }

    fn row_of(
        &mut self,
        operators: &[(&str, Operator)],
        item: impl Fn(&mut Self) -> Parsed<SyntaxNode>,
    ) -> Parsed<SyntaxNode> {
        let first = item(self)?;
        let mut rest = Vec::new();
        loop {
            let mut known = operators.iter();
            let Some((_, operator)) = known.find(|(sign, _)| self.take_sign(sign)) else {
                break;
            };
            rest.push((*operator, item(self)?));
        }
        if rest.is_empty() {
            return Ok(first);
        }
        Ok(SyntaxNode {
            at: first.at,
            tree: SyntaxTree::Row(Box::new(first), rest),
        })
    }

    fn unary(&mut self) -> Parsed<SyntaxNode> {
        let at = self.at();
        if !self.take_sign("-") {
            return self.operand();
        }
        let inner = self.deeper(Self::unary)?;
        let tree = match inner.tree {
            SyntaxTree::Value(Value::Int(number)) => SyntaxTree::Value(Value::Int(-number)),
            SyntaxTree::Number(number, decimal) => {
                SyntaxTree::Number(-number, decimal.and_then(negative))
            }
            _ => SyntaxTree::Negative(Box::new(inner)),
        };
        Ok(SyntaxNode { at, tree })
    }

    fn operand(&mut self) -> Parsed<SyntaxNode> {
        let at = self.at();
        if self.take_sign("(") {
            let inner = self.expression()?;
            self.sign(")")?;
            return Ok(inner);
        }
        if self.take_sign("[") {
            let items = self.items("]", &mut Self::expression)?;
            let tree = SyntaxTree::List(items);
            return Ok(SyntaxNode { at, tree });
        }
        let tree = match &self.peek().token {
            TokenKind::Number(number, decimal) => SyntaxTree::Number(*number, *decimal),
            TokenKind::Duration(ns) => seconds(*ns),
            TokenKind::Word => return self.named(),
            token => match token.value() {
                Some(value) => SyntaxTree::Value(value),
                None => return self.expected("a value, a name or `(`"),
            },
        };
        self.skip();
        Ok(SyntaxNode { at, tree })
    }

    fn named(&mut self) -> Parsed<SyntaxNode> {
        let at = self.at();
        let known = match self.spelling(0) {
            "true" => Some(SyntaxTree::Value(Value::Bool(true))),
            "false" => Some(SyntaxTree::Value(Value::Bool(false))),
            "null" => Some(SyntaxTree::Value(Value::Null)),
            "now" => Some(SyntaxTree::Now),
            _ => None,
        };
        if let Some(tree) = known {
            self.skip();
            return Ok(SyntaxNode { at, tree });
        }
        if let Some(tree) = self.of_record()? {
            return Ok(SyntaxNode { at, tree });
        }
        let name = self.name("a value or a name")?;
        let tree = if self.is_sign(0, "(") {
            SyntaxTree::Call(name, self.in_parentheses(Self::expression)?)
        } else if self.take_sign(".") {
            SyntaxTree::Member(name, self.name("a field")?)
        } else {
            SyntaxTree::Name(name.text)
        };
        Ok(SyntaxNode { at, tree })
    }
}

fn negative(number: Decimal) -> Option<Decimal> {
    Decimal::new(-number.mantissa(), number.scale()).ok()
}

fn seconds(ns: i64) -> SyntaxTree {
    const NS_PER_S: i64 = 1_000_000_000;
    if ns % NS_PER_S == 0 {
        return SyntaxTree::Value(Value::Int(ns / NS_PER_S));
    }
    let decimal = Decimal::new(i128::from(ns), 9).ok();
    SyntaxTree::Number(ns as f64 / NS_PER_S as f64, decimal)
}
