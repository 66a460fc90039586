//! The syntax tree of an expression. Names are unresolved, and carry their byte offsets.

use dhlrs_bag::{Decimal, Value};

/// A name or a string in the source.
#[derive(Clone, Debug)]
pub struct Word {
    /// The byte offset at which the word begins.
    pub at: usize,
    /// The word, without quotes or escapes.
    pub text: Box<str>,
}

/// An expression in the source.
#[derive(Debug)]
pub struct SyntaxNode {
    /// The byte offset at which the expression begins.
    pub at: usize,
    /// The form of the expression.
    pub tree: SyntaxTree,
}

/// Operators of equal precedence form a flat list, so that a long sum is not a deep tree.
#[derive(Debug)]
pub enum SyntaxTree {
    /// A literal, or an argument of a formula.
    Value(Value),
    /// A fractional literal: a Float or a Decimal, depending on the other operand.
    Number(f64, Option<Decimal>),
    /// `now`
    Now,
    /// A field without a variable.
    Name(Box<str>),
    /// `variable.field`
    Member(Word, Word),
    /// `function(a, b)`
    Call(Word, Vec<SyntaxNode>),
    /// `[a, b]`
    List(Vec<SyntaxNode>),
    /// `-a`
    Negative(Box<SyntaxNode>),
    /// `not a`
    Not(Box<SyntaxNode>),
    /// `a + b - c`, or `a * b / c`
    Row(Box<SyntaxNode>, Vec<(Operator, SyntaxNode)>),
    /// `a < b`
    Compare(Comparison, Box<[SyntaxNode; 2]>),
    /// `a and b`
    All(Vec<SyntaxNode>),
    /// `a or b`
    Any(Vec<SyntaxNode>),
}

/// An arithmetic operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[expect(missing_docs, reason = "`spelling` shows each variant")]
pub enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// A comparison operator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[expect(missing_docs, reason = "`spelling` shows each variant")]
pub enum Comparison {
    Equal,
    Unequal,
    Less,
    AtMost,
    Greater,
    AtLeast,
    In,
}

impl Comparison {
    /// The comparison with its sides exchanged.
    pub const fn mirrored(self) -> Self {
        match self {
            Self::Less => Self::Greater,
            Self::AtMost => Self::AtLeast,
            Self::Greater => Self::Less,
            Self::AtLeast => Self::AtMost,
            other => other,
        }
    }

    /// Returns the comparison as the source spells it.
    pub const fn spelling(self) -> &'static str {
        match self {
            Self::Equal => "==",
            Self::Unequal => "!=",
            Self::Less => "<",
            Self::AtMost => "<=",
            Self::Greater => ">",
            Self::AtLeast => ">=",
            Self::In => "in",
        }
    }
}

impl Operator {
    /// Returns the operator as the source spells it.
    pub const fn spelling(self) -> &'static str {
        match self {
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Remainder => "%",
        }
    }
}
