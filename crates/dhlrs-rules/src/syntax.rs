//! The syntax tree of rule source. Names are unresolved, and carry their byte offsets.

use dhlrs_expr::{SyntaxNode, Word};

#[derive(Debug, Default)]
pub(crate) struct File {
    pub(crate) facts: Vec<FactLine>,
    pub(crate) rules: Vec<RuleTree>,
}

#[derive(Debug)]
pub(crate) struct FactLine {
    pub(crate) name: Word,
    pub(crate) fields: Vec<FieldTree>,
    pub(crate) pattern: Option<Word>,
    pub(crate) key: Option<Vec<Word>>,
    pub(crate) fresh: Option<Seconds>,
    /// The path and the zone of the clause `time`.
    pub(crate) time: Option<(Word, Option<Word>)>,
}

#[derive(Debug)]
pub(crate) struct FieldTree {
    pub(crate) name: Word,
    pub(crate) kind: Option<Word>,
    pub(crate) from: Option<Word>,
}

/// A duration literal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seconds {
    pub(crate) at: usize,
    pub(crate) ns: i64,
}

#[derive(Debug)]
pub(crate) enum Delay {
    Fixed(Seconds),
    Field(SyntaxNode),
}

impl Delay {
    pub(crate) const fn at(&self) -> usize {
        match self {
            Self::Fixed(Seconds { at, .. }) | Self::Field(SyntaxNode { at, .. }) => *at,
        }
    }
}

#[derive(Debug)]
pub(crate) struct RuleTree {
    pub(crate) name: Word,
    /// The byte offset at which the rule ends.
    pub(crate) end: usize,
    pub(crate) salience: Option<(usize, i64)>,
    pub(crate) per: Option<Vec<PerItem>>,
    pub(crate) after: Option<Delay>,
    pub(crate) again: Option<usize>,
    pub(crate) conditions: Vec<ConditionTree>,
    pub(crate) actions: Vec<ActionTree>,
}

/// `t` or `t.level`, after `per`.
#[derive(Debug)]
pub(crate) struct PerItem {
    pub(crate) variable: Word,
    pub(crate) field: Option<Word>,
}

#[derive(Debug)]
pub(crate) struct ConditionTree {
    pub(crate) at: usize,
    pub(crate) name: Option<Word>,
    pub(crate) what: ConditionKind,
}

#[derive(Debug)]
pub(crate) enum ConditionKind {
    Some(PatternTree),
    Not(PatternTree),
    Exists(PatternTree),
    If(SyntaxNode),
    From {
        pattern: PatternTree,
        by: Vec<Word>,
        takes: Vec<TakeTree>,
    },
}

#[derive(Debug)]
pub(crate) struct PatternTree {
    pub(crate) name: Word,
    pub(crate) tests: Vec<SyntaxNode>,
}

#[derive(Debug)]
pub(crate) struct TakeTree {
    pub(crate) name: Word,
    pub(crate) reducer: Word,
    pub(crate) arguments: Vec<SyntaxNode>,
}

#[derive(Debug)]
pub(crate) struct ActionTree {
    pub(crate) at: usize,
    pub(crate) what: ActionKind,
}

#[derive(Debug)]
pub(crate) enum ActionKind {
    Emit(RowTree),
    Put(RowTree),
    Set {
        variable: Word,
        field: Word,
        value: SyntaxNode,
    },
    Remove(Word),
    Call {
        function: RowTree,
        into: Option<RowTree>,
    },
    Log(SyntaxNode),
}

/// `NAME(field: expression, …)`
#[derive(Debug)]
pub(crate) struct RowTree {
    pub(crate) name: Word,
    pub(crate) fields: Vec<(Word, SyntaxNode)>,
}
