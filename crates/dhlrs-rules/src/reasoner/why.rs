//! Explains why a conclusion exists, by tracing it back to stored bag nodes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::Text;

use super::{Reasoner, fields};
use crate::{
    Key, REASONS_MAX, Reason, Witness,
    label::{label, path},
    network::{NodeId, Op, Slot, row},
    rules::{Holds, Rule, Test},
};

// A match, and the paths of the conclusions among its facts.
struct Support {
    rule: usize,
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
                let facts = self.witnesses(rule, &slots);
                waiting.extend(self.conclusions_of(&facts));
                reasons.push(self.reason(Text::new(place), rule, facts));
            }
            None => waiting.push_back(Text::new(place)),
        }
        let mut matches = BTreeMap::new();
        while let Some(place) = waiting.pop_front() {
            if reasons.len() == REASONS_MAX || !seen.insert(place.clone()) {
                continue;
            }
            if let Some(support) = self.support(&place, &mut matches) {
                waiting.extend(self.conclusions_of(&support.facts));
                reasons.push(self.reason(place, support.rule, support.facts));
            }
        }
        reasons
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
        let fact = &self.rules.types[index];
        let node = self.planned.types[index];
        self.network.made_type(node)?;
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
                Some(Witness {
                    fact: Text::default(),
                    store: None,
                    path: Text::default(),
                    fields: names.zip(row.iter().cloned()).collect(),
                })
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
