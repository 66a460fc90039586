//! Explains why a conclusion exists, by tracing it back to stored bag nodes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::Text;
use dhlrs_expr::alike;

use super::{Reasoner, fields};
use crate::{
    Key, REASONS_MAX, Reason, Witness,
    label::{label, path},
    network::{NodeId, Op, Slot, placed, row},
    rules::{Holds, Rule, Test},
};

/// The maximum number of facts that an explanation lists for one aggregate.
const MEMBERS_MAX: usize = 20;

// A match, and the paths of the conclusions among its facts.
struct Support {
    rule: usize,
    slots: Vec<Slot>,
    facts: Vec<Witness>,
    /// Whether every conclusion that this match reads was derived before the conclusion that the match supports.
    is_older: bool,
}

impl Reasoner {
    /// Explains the conclusion (such as `Dry.w7`) or reaction record (`fired.RULE.KEY`) at a path. Returns the rule and
    /// its matching facts, followed by the reasons for each fact that is itself a conclusion. Returns an empty list if
    /// nothing exists at the path.
    ///
    /// Scans all matches of the rules that could have produced the conclusion or record.
    pub fn why(&self, place: &str) -> Vec<Reason> {
        let mut reasons = Vec::new();
        let mut waiting = VecDeque::new();
        let mut seen = BTreeSet::new();
        let key = place
            .rsplit('.')
            .next()
            .and_then(|step| step.parse::<Key>().ok());
        match key.and_then(|key| self.agenda.slots(key)) {
            Some((rule, slots)) => {
                let facts = [self.witnesses(rule, &slots), self.members(rule, &slots)].concat();
                waiting.extend(self.conclusions_of(&facts));
                reasons.push(self.reason(Text::new(place), rule, facts));
            }
            None if let Some(writers) = self.writers(place) => return writers,
            None => waiting.push_back(Text::new(place)),
        }
        let mut matches = BTreeMap::new();
        while let Some(place) = waiting.pop_front() {
            if reasons.len() == REASONS_MAX || !seen.insert(place.clone()) {
                continue;
            }
            if let Some(mut support) = self.support(&place, &mut matches) {
                support
                    .facts
                    .extend(self.members(support.rule, &support.slots));
                waiting.extend(self.conclusions_of(&support.facts));
                reasons.push(self.reason(place, support.rule, support.facts));
            }
        }
        reasons
    }

    /// Names the rules that can write an own fact. The matches that wrote it are gone. `None`: there is no such fact.
    fn writers(&self, place: &str) -> Option<Vec<Reason>> {
        let fact = *self
            .types
            .get(place.split_once('.')?.0)
            .filter(|fact| self.rules.own.contains(fact))?;
        let witness = self.fact_witness(fact, self.network.fact(self.planned.types[fact], place)?);
        let rules = self
            .rules
            .rules
            .iter()
            .enumerate()
            .filter(|(_, rule)| rule.written().any(|written| written == fact));
        Some(
            rules
                .take(REASONS_MAX)
                .map(|(rule, _)| self.reason(Text::new(place), rule, vec![witness.clone()]))
                .collect(),
        )
    }

    /// Returns the facts behind the aggregates of a match. A row with the field `more` counts those that are left out.
    fn members(&self, rule: usize, slots: &[Slot]) -> Vec<Witness> {
        let Rule {
            places, conditions, ..
        } = &self.rules.rules[rule];
        let tables = &self.planned.rules[rule].tables;
        let view = self.network.view();
        let mut members = Vec::new();
        for (place, held) in places.iter().enumerate() {
            let Holds::Group(condition) = held.holds else {
                continue;
            };
            let Test::From { select, by, .. } = &conditions[condition].what else {
                continue;
            };
            let group = &view.tables[tables[place] as usize].values(slots[place])[..by.len()];
            let own = self.network.table_of(self.planned.types[select.fact]);
            let tables = [&tables[..place], &[own]].concat();
            let tests = Vec::from_iter(select.tests.iter().map(|test| placed(test, &tables, None)));
            let table = &view.tables[own as usize];
            let mut found = table.present().filter(|slot| {
                let key =
                    Vec::from_iter(by.iter().map(|field| table.values(*slot)[*field].clone()));
                alike(&key, group)
                    && view
                        .tuple(&[&slots[..place], &[*slot]].concat())
                        .passes(&tests)
            });
            members.extend(
                found
                    .by_ref()
                    .take(MEMBERS_MAX)
                    .map(|slot| self.fact_witness(select.fact, slot)),
            );
            if let more @ 1.. = found.count() as i64 {
                members.push(row_witness(vec![(Text::new("more"), more.into())]));
            }
        }
        members
    }

    fn reason(&self, path: Text, rule: usize, facts: Vec<Witness>) -> Reason {
        let rule = &self.rules.rules[rule];
        Reason {
            path,
            rule: rule.name.clone(),
            line: self.rules.line(rule.at),
            facts,
        }
    }

    fn conclusions_of(&self, facts: &[Witness]) -> Vec<Text> {
        let made = facts.iter().filter(|fact| {
            let index = self.types.get(&fact.fact);
            index.is_some_and(|index| self.network.made_type(self.planned.types[*index]).is_some())
        });
        made.map(|fact| fact.path.clone()).collect()
    }

    fn support(&self, place: &Text, matches: &mut BTreeMap<NodeId, Vec<Slot>>) -> Option<Support> {
        let (name, own_label) = place.split_once('.')?;
        let index = *self.types.get(name)?;
        let node = self.planned.types[index];
        let fact = self.network.made_type(node)?;
        let table = &self.network.tables[self.network.table_of(node) as usize];
        let slot = table
            .present()
            .find(|slot| label(fact, table.values(*slot)) == own_label)?;
        let (born, shown) = (table.born(slot), table.values(slot));
        let view = self.network.view();
        let mut supports = Vec::new();
        for (rule, planned) in self.planned.rules.iter().enumerate() {
            for end in &planned.ends {
                let op = self.network.op(*end);
                let Op::Conclude {
                    input,
                    rows,
                    values,
                } = &*op
                else {
                    continue;
                };
                if *rows != node {
                    continue;
                }
                let found = matches
                    .entry(*input)
                    .or_insert_with(|| self.network.tuples(*input).into_vec());
                for slots in found.chunks(self.network.width(*input)) {
                    if row(fact, values, &view.tuple(slots)) == shown {
                        let is_older = self.newest_birth(rule, slots) < born;
                        let facts = self.witnesses(rule, slots);
                        supports.push(Support {
                            rule,
                            slots: slots.to_vec(),
                            facts,
                            is_older,
                        });
                    }
                }
            }
        }
        // In a cycle, newer facts may follow from this conclusion itself.
        supports.into_iter().min_by_key(|support| {
            let paths = support.facts.iter().map(|fact| fact.path.clone());
            (!support.is_older, support.rule, paths.collect::<Vec<_>>())
        })
    }

    fn newest_birth(&self, rule: usize, slots: &[Slot]) -> u32 {
        let tables = self.planned.rules[rule].tables.iter().zip(slots);
        let births = tables.map(|(table, slot)| self.network.tables[*table as usize].born(*slot));
        births.max().unwrap_or(0)
    }

    /// The facts of a match.
    pub(super) fn witnesses(&self, rule: usize, slots: &[Slot]) -> Vec<Witness> {
        let places = 0..self.rules.rules[rule].places.len();
        places
            .filter_map(|place| self.witness(rule, place, *slots.get(place)?))
            .collect()
    }

    fn witness(&self, rule: usize, place: usize, slot: Slot) -> Option<Witness> {
        let Rule {
            places, conditions, ..
        } = &self.rules.rules[rule];
        let table = self.planned.rules[rule].tables[place];
        match places[place].holds {
            Holds::Start => None,
            Holds::Fact(fact) => Some(self.fact_witness(fact, slot)),
            Holds::Group(condition) => {
                let Test::From { fields, .. } = &conditions[condition].what else {
                    return None;
                };
                let row = self.network.tables[table as usize].values(slot);
                let names = fields.iter().map(|(name, _)| name.clone());
                Some(row_witness(names.zip(row.iter().cloned()).collect()))
            }
        }
    }

    pub(super) fn fact_witness(&self, fact: usize, slot: Slot) -> Witness {
        let node = self.planned.types[fact];
        let table = &self.network.tables[self.network.table_of(node) as usize];
        let is_made = self.network.made_type(node).is_some();
        let fact = &self.rules.types[fact];
        let row = table.values(slot);
        Witness {
            fact: fact.name.clone(),
            store: fact
                .source
                .as_ref()
                .map(|source| Text::new(source.store.as_str())),
            path: match is_made {
                true => path(fact, &label(fact, row)),
                false => table.id(slot).clone(),
            },
            fields: fields(fact, row),
        }
    }
}

fn row_witness(fields: crate::Fields) -> Witness {
    Witness {
        fact: Text::default(),
        store: None,
        path: Text::default(),
        fields,
    }
}
