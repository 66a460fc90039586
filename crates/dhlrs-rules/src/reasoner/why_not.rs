//! Why a rule does not match.

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{Expression, equal};

use super::Reasoner;
use crate::{
    FailedTest, Obstacle, Passed, WhyNot,
    network::{NodeId, Slot, Tuple, placed},
    printing::Printed,
    rules::{Condition, Holds, Rule, Select, Test},
};

/// The maximum number of (match, fact) pairs examined when searching for the fact that fails the fewest tests.
const PAIRS_MAX: usize = 100_000;

/// The maximum number of partial matches against which candidate facts are tested.
const MATCHES_MAX: usize = 100;

// A required field value: the fact's position in the match, the field's index in the fact, and the value.
type Wanted = (usize, u32, Value);

impl Reasoner {
    /// Explains why a rule does not match: reports the matches left after each condition, and why the first unsatisfied
    /// condition fails. `wanted` restricts the search to given field values, such as `("w.well", "w7")`. Returns `None`
    /// if a resource limit has stopped the rule, or if the rule, a variable or a field does not exist.
    pub fn why_not(&self, rule: &str, wanted: &[(&str, Value)]) -> Option<WhyNot> {
        let index = self
            .rules
            .rules
            .iter()
            .position(|known| known.name == *rule)?;
        let (rule, planned) = (&self.rules.rules[index], &self.planned.rules[index]);
        if planned.stopped.is_some() {
            return None;
        }
        let wanted = wanted
            .iter()
            .map(|(name, value)| self.wanted(rule, name, value));
        let wanted: Vec<Wanted> = wanted.collect::<Option<_>>()?;
        let mut conditions = Vec::new();
        let mut before: Vec<Vec<Slot>> = Vec::new();
        let mut places = usize::from(
            rule.places
                .first()
                .is_some_and(|place| place.holds == Holds::Start),
        );
        if places == 1 {
            before.push(vec![0]);
        }
        for (at, (condition, node)) in rule.conditions.iter().zip(&planned.conditions).enumerate() {
            let own = places;
            places += usize::from(matches!(condition.what, Test::Some(_) | Test::From { .. }));
            let after = self.matching(*node, &planned.tables[..places], &wanted);
            conditions.push(Passed {
                line: self.rules.line(condition.at),
                matches: after.len() as u64,
            });
            if after.is_empty() {
                before.truncate(MATCHES_MAX);
                let question = Question {
                    rule,
                    rule_index: index,
                    own,
                    wanted: &wanted,
                };
                let obstacle = Some(self.obstacle(&question, at, condition, &before));
                return Some(WhyNot {
                    conditions,
                    obstacle,
                });
            }
            before = after;
        }
        let obstacle = None;
        Some(WhyNot {
            conditions,
            obstacle,
        })
    }

    /// Returns how many of a rule's current matches this reasoner suppressed to break a loop. The arguments and a
    /// `None` result mean the same as in [`why_not`](Self::why_not).
    pub fn cut_matches(&self, rule: &str, wanted: &[(&str, Value)]) -> Option<u64> {
        let mut rules = self.rules.rules.iter().zip(&self.planned.rules);
        let (checked, planned) = rules.find(|(checked, _)| checked.name == *rule)?;
        let wanted = wanted
            .iter()
            .map(|(name, value)| self.wanted(checked, name, value));
        let wanted: Vec<Wanted> = wanted.collect::<Option<_>>()?;
        let cut = self.agenda.cut_matches(rule);
        Some(
            cut.filter(|slots| self.is_wanted(slots, &planned.tables, &wanted))
                .count() as u64,
        )
    }

    fn is_wanted(&self, slots: &[Slot], tables: &[u32], wanted: &[Wanted]) -> bool {
        wanted.iter().all(|(place, field, value)| {
            let table = tables
                .get(*place)
                .map(|table| &self.network.tables[*table as usize]);
            table.is_none_or(|table| equal(table.value(slots[*place], *field), value))
        })
    }

    fn wanted(&self, rule: &Rule, name: &str, value: &Value) -> Option<Wanted> {
        let (variable, field) = name.split_once('.')?;
        let place = rule
            .places
            .iter()
            .position(|place| place.name.as_deref() == Some(variable))?;
        let field = match rule.places[place].holds {
            Holds::Fact(fact) => self.rules.types[fact].field(field)?,
            Holds::Group(condition) => match &rule.conditions[condition].what {
                Test::From { fields, .. } => fields.iter().position(|(known, _)| known == field)?,
                _ => return None,
            },
            Holds::Start => return None,
        };
        Some((place, field as u32, value.clone()))
    }

    // Returns the matches of a node that satisfy `wanted`, in an order that does not depend on when they were added.
    fn matching(&self, node: NodeId, tables: &[u32], wanted: &[Wanted]) -> Vec<Vec<Slot>> {
        let tuples = self.network.tuples(node);
        let table = |place: usize| &self.network.tables[tables[place] as usize];
        let mut found: Vec<Vec<Slot>> = tuples
            .chunks(tables.len())
            .filter(|slots| self.is_wanted(slots, tables, wanted))
            .map(<[Slot]>::to_vec)
            .collect();
        found.sort_by_cached_key(|slots| {
            let stamps = slots
                .iter()
                .enumerate()
                .map(|(place, slot)| table(place).stamp(*slot));
            stamps.collect::<Vec<_>>()
        });
        found
    }

    fn obstacle(
        &self,
        question: &Question<'_>,
        at: usize,
        condition: &Condition,
        before: &[Vec<Slot>],
    ) -> Obstacle {
        // The tests that directly follow the pattern. They are evaluated as part of the pattern's join.
        let following =
            question.rule.conditions[at + 1..]
                .iter()
                .map_while(|next| match &next.what {
                    Test::If(tests) => Some(tests.as_slice()),
                    _ => None,
                });
        let (select, is_not) = match &condition.what {
            Test::Some(select) | Test::From { select, .. } => (select, false),
            Test::Lone { select, exists } => (select, !exists),
            Test::If(tests) => {
                let failed = before.first().map(|slots| {
                    let tuple = self.network.view();
                    self.failed(question, tests.iter(), &tuple.tuple(slots), None)
                });
                return Obstacle::Nearest {
                    witness: None,
                    failed: failed.unwrap_or_default(),
                };
            }
        };
        let mut tests: Vec<&Expression> = select.tests.iter().collect();
        if matches!(condition.what, Test::Some(_)) {
            tests.extend(following.flatten());
        }
        self.nearest(question, select, &tests, is_not, before)
    }

    fn nearest(
        &self,
        question: &Question<'_>,
        select: &Select,
        tests: &[&Expression],
        is_not: bool,
        before: &[Vec<Slot>],
    ) -> Obstacle {
        let table = self.network.table_of(self.planned.types[select.fact]);
        let facts = &self.network.tables[table as usize];
        let has = |slot: &Slot| {
            let own = question
                .wanted
                .iter()
                .filter(|(place, ..)| !is_not && *place == question.own);
            own.into_iter()
                .all(|(_, field, value)| equal(facts.value(*slot, *field), value))
        };
        let mut slots: Vec<Slot> = facts.present().filter(has).collect();
        slots.sort_by_key(|slot| facts.stamp(*slot));
        let none = [Vec::new()];
        let before = if question.own == 0 { &none } else { before };
        let pairs = before
            .iter()
            .flat_map(|left| slots.iter().map(move |slot| (left, *slot)));
        let mut nearest: Option<(Vec<FailedTest>, Slot)> = None;
        let view = self.network.view();
        for (left, slot) in pairs.take(PAIRS_MAX) {
            let slots: Vec<Slot> = left.iter().copied().chain([slot]).collect();
            let own = Some((question.own as u32, select.fact));
            let failed = self.failed(question, tests.iter().copied(), &view.tuple(&slots), own);
            if is_not && failed.is_empty() {
                let witness = self.fact_witness(select.fact, slot);
                return Obstacle::InTheWay { witness };
            }
            if nearest
                .as_ref()
                .is_none_or(|(known, _)| failed.len() < known.len())
            {
                nearest = Some((failed, slot));
            }
        }
        match nearest {
            Some((failed, slot)) => Obstacle::Nearest {
                witness: Some(self.fact_witness(select.fact, slot)),
                failed,
            },
            None => Obstacle::NoFact {
                fact: self.rules.types[select.fact].name.clone(),
            },
        }
    }

    fn failed<'a>(
        &self,
        question: &Question<'_>,
        tests: impl Iterator<Item = &'a Expression>,
        tuple: &Tuple<'_>,
        own: Option<(u32, usize)>,
    ) -> Vec<FailedTest> {
        let mut tables = self.planned.rules[question.rule_index].tables[..question.own].to_vec();
        tables.extend(own.map(|(_, fact)| self.network.table_of(self.planned.types[fact])));
        let mut failed = Vec::new();
        for test in tests {
            let spelled = placed(test, &tables, None);
            if spelled.is_true(tuple) {
                continue;
            }
            let values = match &spelled {
                Expression::Compare(_, sides) => {
                    sides.iter().map(|side| side.value(tuple)).collect()
                }
                test => vec![test.value(tuple)],
            };
            let printed = Printed {
                expression: test,
                rules: &self.rules,
                rule: question.rule,
                own,
            };
            let test = Text::from(printed.to_string());
            failed.push(FailedTest { test, values });
        }
        failed
    }
}

struct Question<'a> {
    rule: &'a Rule,
    rule_index: usize,
    /// The position that the condition fills, or would fill.
    own: usize,
    wanted: &'a [Wanted],
}
