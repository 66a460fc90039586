//! Random acyclic programs that emit and call, and their calls, worked out without rules.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The types `T0` to `T2` are stored facts, in the bags of these names. Rules make the others.
pub(crate) const STORED: usize = 3;
pub(crate) const TYPES: usize = 9;

/// A type, a key and a value.
pub(crate) type Row = (usize, String, i64);
/// The different keys of the calls for each row.
pub(crate) type Calls = BTreeMap<Row, BTreeSet<String>>;

/// A row of `left` passes if a row of `right` with its key and at least its value plus `margin` exists, or if none does.
struct Rule {
    left: usize,
    right: usize,
    margin: i64,
    exists: bool,
}

pub(crate) struct Program {
    rules: Vec<Rule>,
    /// The types that each rule store makes.
    pub(crate) parts: Vec<Range<usize>>,
    /// The present rows of each type.
    rows: Vec<BTreeMap<String, i64>>,
    /// How often each conclusion has begun.
    pub(crate) beginnings: BTreeMap<Row, usize>,
}

impl Program {
    /// `roll` gives a number below its argument.
    pub(crate) fn new(mut roll: impl FnMut(usize) -> usize) -> Self {
        let rules = (STORED..TYPES).map(|made| Rule {
            left: roll(made),
            right: made - 1 - roll(made).min(roll(made)),
            margin: [-9, 0, 1][roll(3)],
            exists: roll(3) == 0,
        });
        let rules = rules.collect();
        let (first, second) = (STORED + 1 + roll(3), TYPES - roll(3));
        let mut parts = vec![STORED..first, first..second, second..TYPES];
        parts.retain(|part| !part.is_empty());
        Self {
            rules,
            parts,
            rows: vec![BTreeMap::new(); TYPES],
            beginnings: BTreeMap::new(),
        }
    }

    /// The rule store `rN` that makes a type. `None`: the type is stored.
    pub(crate) fn maker(&self, fact: usize) -> Option<String> {
        self.parts
            .iter()
            .position(|part| part.contains(&fact))
            .map(|part| format!("r{part}"))
    }

    /// The rules that make some types, and call `function` for each conclusion. `store` names the place of another type.
    pub(crate) fn text(
        &self,
        made: Range<usize>,
        function: &str,
        store: impl Fn(usize) -> String,
    ) -> String {
        let (mut text, mut read) = (String::new(), BTreeSet::new());
        for fact in made.clone() {
            let Rule {
                left,
                right,
                margin,
                exists,
            } = self.rules[fact - STORED];
            read.extend(
                [left, right]
                    .into_iter()
                    .filter(|other| !made.contains(other)),
            );
            let word = if exists { "exists" } else { "not" };
            let when =
                format!("when a: T{left}() {word} T{right}(k == a.k, v >= a.v + ({margin}))");
            text += &format!(
                r#"fact T{fact}(k, v) key k
                   rule "emit {fact}" {when} then emit T{fact}(k: a.k, v: a.v)
                   rule "call {fact}" per a, a.v {when} then call {function}(t: {fact}, k: a.k, v: a.v)
                "#
            );
        }
        for fact in read {
            text += &format!(
                "fact T{fact}(v: int) at \"{}/T{fact}.{{k}}\"\n",
                store(fact)
            );
        }
        text
    }

    /// Applies a transaction. A negative value removes its fact.
    pub(crate) fn apply(&mut self, written: &[Row]) {
        for (fact, key, value) in written {
            self.rows[*fact].insert(key.clone(), *value);
            self.rows[*fact].retain(|_, value| *value >= 0);
        }
        for (fact, rule) in (STORED..).zip(&self.rules) {
            let mut rows = self.rows[rule.left].clone();
            rows.retain(|key, value| {
                (self.rows[rule.right].get(key) >= Some(&(*value + rule.margin))) == rule.exists
            });
            for (key, value) in rows
                .iter()
                .filter(|(key, value)| self.rows[fact].get(*key) != Some(value))
            {
                *self
                    .beginnings
                    .entry((fact, key.clone(), *value))
                    .or_default() += 1;
            }
            self.rows[fact] = rows;
        }
    }

    /// Whether each beginning has exactly one call.
    pub(crate) fn has_exactly(&self, calls: &Calls) -> bool {
        calls
            .iter()
            .map(|(row, keys)| (row, keys.len()))
            .eq(self.beginnings.iter().map(|(row, count)| (row, *count)))
    }

    /// A row with more calls than beginnings.
    pub(crate) fn additional<'a>(&self, calls: &'a Calls) -> Option<&'a Row> {
        calls
            .keys()
            .find(|row| Some(&calls[*row].len()) > self.beginnings.get(*row))
    }

    /// A present conclusion without a call.
    pub(crate) fn missing(&self, calls: &Calls) -> Option<Row> {
        let mut rows = (STORED..TYPES).flat_map(|fact| {
            self.rows[fact]
                .iter()
                .map(move |(key, value)| (fact, key.clone(), *value))
        });
        rows.find(|row| !calls.contains_key(row))
    }
}
