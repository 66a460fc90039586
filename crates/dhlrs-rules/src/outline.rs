//! The types that each rule reads and derives.

use dhlrs_bag::Text;

use crate::{
    Rules,
    rules::{Rule, Test, Then},
};

/// A rule without its tests and values. Types are indexes of [`Rules::types`].
#[doc(hidden)]
#[derive(Debug)]
pub struct RuleOutline {
    pub name: Text,
    /// The types of all conditions.
    pub reads: Vec<usize>,
    /// The types of the conditions with `not`.
    pub negates: Vec<usize>,
    /// The types of the conditions with `from`.
    pub aggregates: Vec<usize>,
    /// The types of `emit` and `into`.
    pub makes: Vec<usize>,
    /// Whether the rule writes, calls or logs.
    pub reacts: bool,
    /// Whether the rule has `after`.
    pub waits: bool,
}

impl Rules {
    /// The outline of each rule, in the order of the text.
    #[doc(hidden)]
    pub fn outlines(&self) -> impl Iterator<Item = RuleOutline> {
        self.rules.iter().map(outline)
    }

    /// Returns the subset of the rules that neither read nor derive any type selected by `is_left_out`.
    #[doc(hidden)]
    #[must_use]
    pub fn without_types(&self, is_left_out: impl Fn(&str) -> bool) -> Self {
        let stays = |fact: &usize| !is_left_out(&self.types[*fact].name);
        let mut part = self.clone();
        part.rules.retain_mut(|rule| {
            if let Then::Emit(rows) = &mut rule.then {
                rows.retain(|row| stays(&row.fact));
            }
            let RuleOutline {
                reads,
                makes,
                reacts,
                ..
            } = outline(rule);
            (reacts || !makes.is_empty()) && reads.iter().chain(&makes).all(stays)
        });
        part
    }
}

fn outline(rule: &Rule) -> RuleOutline {
    let (mut reads, mut negates, mut aggregates) = (Vec::new(), Vec::new(), Vec::new());
    for condition in &rule.conditions {
        match &condition.what {
            Test::Some(select) => reads.push(select.fact),
            Test::From { select, .. } => {
                reads.push(select.fact);
                aggregates.push(select.fact);
            }
            Test::Lone { select, exists } => {
                reads.push(select.fact);
                negates.extend((!exists).then_some(select.fact));
            }
            Test::If(_) => {}
        }
    }
    let rows = match &rule.then {
        Then::Emit(rows) => rows.as_slice(),
        Then::React(actions) => actions
            .call
            .as_ref()
            .map_or(&[][..], |call| call.into.as_slice()),
    };
    RuleOutline {
        name: rule.name.clone(),
        reads,
        negates,
        aggregates,
        makes: rows.iter().map(|row| row.fact).collect(),
        reacts: matches!(rule.then, Then::React(_)),
        waits: rule.waits(),
    }
}
