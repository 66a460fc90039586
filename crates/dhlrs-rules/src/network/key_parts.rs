//! The components of a match's key.

use std::{cmp::Ordering, collections::BTreeSet};

use dhlrs_bag::{Text, Value};
use dhlrs_expr::{Expression, Field, Scope, flat, row_order};

use super::{
    plan::Context,
    split::placed,
    table::Slot,
    view::{Tuple, View},
};
use crate::{
    FactType, Key,
    label::{encode, encode_text, label},
    rules::{Actions, Holds, Rule, Test},
};

/// The facts and values that distinguish one match of a rule from others.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct KeyParts {
    /// The random id of the store.
    pub(crate) store: [u8; 16],
    pub(crate) rule: Text,
    /// One entry for each fact of a match. An entry holds the fact's position in the match, the fact's table, and how
    /// the fact is identified in that table.
    pub(crate) places: Vec<(u32, u32, Identity)>,
    /// The positions of the facts listed in `per`. `None`: all facts are part of the key.
    pub(crate) per: Option<Vec<u32>>,
    /// The fields that `per` names.
    pub(crate) per_fields: Vec<Field>,
    /// The fields that the reaction uses. They are part of the key of a rule without `per`.
    pub(crate) values: Vec<Field>,
    /// Whether the rule has `into`, so that a changed object needs a new answer.
    pub(crate) has_answer: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Identity {
    /// The fact is identified by the id stored in its table.
    Id(Text),
    /// The fact is identified by the label derived from its values.
    Label(FactType),
    /// A group row is identified by this many leading values, which are its grouping values.
    Group(usize),
}

impl KeyParts {
    pub(crate) fn key(&self, tuple: &Tuple<'_>, bytes: &mut Vec<u8>) -> Key {
        let values = if self.per.is_some() {
            &self.per_fields
        } else {
            &self.values
        };
        self.key_with(&self.rule, self.per.as_deref(), values, tuple, bytes)
    }

    /// Returns the keys that a match had under these rule names: with today's `per`, without its fields, and without `per`.
    pub(crate) fn former_keys<'a>(
        &self,
        names: impl Iterator<Item = &'a Text>,
        tuple: &Tuple<'_>,
        bytes: &mut Vec<u8>,
    ) -> Vec<Key> {
        let (per, mut keys) = (self.per.as_deref(), Vec::new());
        for name in names {
            if !self.per_fields.is_empty() {
                keys.push(self.key_with(name, per, &self.per_fields, tuple, bytes));
            }
            if per.is_some() {
                keys.push(self.key_with(name, per, &[], tuple, bytes));
            }
            keys.push(self.key_with(name, None, &self.values, tuple, bytes));
        }
        keys
    }

    /// Returns a key that depends only on the identities of the facts, not on their values.
    pub(crate) fn facts_key(&self, tuple: &Tuple<'_>, bytes: &mut Vec<u8>) -> Key {
        self.key_with(&self.rule, self.per.as_deref(), &[], tuple, bytes)
    }

    fn key_with(
        &self,
        rule: &str,
        per: Option<&[u32]>,
        values: &[Field],
        tuple: &Tuple<'_>,
        bytes: &mut Vec<u8>,
    ) -> Key {
        bytes.clear();
        bytes.extend_from_slice(&self.store);
        encode_text(rule, bytes);
        let is_meant = |place: &u32| per.is_none_or(|per| per.contains(place));
        for (place, table, identity) in self.places.iter().filter(|(place, ..)| is_meant(place)) {
            identity.encode(tuple, *table, tuple.slots[*place as usize], bytes);
        }
        // Keeps the key distinct from a former key, in which other fields have equal values.
        if per.is_some() && !values.is_empty() {
            encode_text("per", bytes);
        }
        for field in values {
            // Without `per`, an object counts as null, so that a key does not depend on whether some call passes the field.
            let value = tuple.field(*field);
            let flat = flat(value).filter(|_| per.is_none() && !self.has_answer);
            encode(flat.as_ref().unwrap_or(value), bytes);
        }
        Key::of(bytes)
    }

    /// Returns a key of the `per` facts, or of all facts without `per`. It is equal for all rules that name these facts,
    /// in any order and under any type.
    pub(crate) fn subject(&self, tuple: &Tuple<'_>) -> Key {
        let is_meant = |place: &u32| self.per.as_ref().is_none_or(|per| per.contains(place));
        let places = self.places.iter().filter(|(place, ..)| is_meant(place));
        let facts = places.map(|(place, table, identity)| {
            let (slot, mut bytes) = (tuple.slots[*place as usize], Vec::new());
            match identity {
                Identity::Id(_) => {
                    encode_text(tuple.view.tables[*table as usize].id(slot), &mut bytes);
                }
                _ => identity.encode(tuple, *table, slot, &mut bytes),
            }
            bytes
        });
        let mut facts = Vec::from_iter(facts);
        facts.sort_unstable();
        Key::of(&facts.concat())
    }
}

impl KeyParts {
    /// Compares two matches by the identities of their facts.
    pub(crate) fn compare(&self, view: &View<'_>, a: &[Slot], b: &[Slot]) -> Ordering {
        let orders = self.places.iter().map(|(place, table, identity)| {
            let table = &view.tables[*table as usize];
            let (a, b) = (a[*place as usize], b[*place as usize]);
            match identity {
                Identity::Id(_) => table.id(a).cmp(table.id(b)),
                Identity::Label(_) | Identity::Group(_) => {
                    row_order(table.values(a), table.values(b))
                }
            }
        });
        orders
            .into_iter()
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    }
}

impl Identity {
    pub(crate) fn encode(&self, tuple: &Tuple<'_>, table: u32, slot: Slot, bytes: &mut Vec<u8>) {
        let table = &tuple.view.tables[table as usize];
        match self {
            Self::Id(fact) => {
                encode_text(fact, bytes);
                encode_text(table.id(slot), bytes);
            }
            Self::Label(fact) => {
                encode_text(&fact.name, bytes);
                encode_text(&label(fact, table.values(slot)), bytes);
            }
            Self::Group(by) => {
                let values: &[Value] = &table.values(slot)[..*by];
                values.iter().for_each(|value| encode(value, bytes));
            }
        }
    }
}

/// The components that distinguish the matches of a rule.
pub(super) fn key_parts(
    context: &Context<'_>,
    rule: &Rule,
    actions: &Actions,
    tables: &[u32],
) -> KeyParts {
    let types = &context.rules.types;
    let places = (0..).zip(&rule.places);
    let places = places.filter_map(|(place, held)| {
        let identity = match held.holds {
            Holds::Start => return None,
            Holds::Fact(fact) => {
                let has_id = !context.made.contains(&fact) || !types[fact].key.is_empty();
                let fact = &types[fact];
                match has_id {
                    true => Identity::Id(fact.name.clone()),
                    false => Identity::Label(fact.clone()),
                }
            }
            Holds::Group(condition) => match &rule.conditions[condition].what {
                Test::From { by, .. } => Identity::Group(by.len()),
                _ => return None,
            },
        };
        Some((place, tables[place as usize], identity))
    });
    let fields_of = |values: Vec<&Expression>| {
        let mut fields = BTreeSet::new();
        for value in values {
            placed(value, tables, None).visit(&mut |part| {
                if let Expression::Field(field) = part {
                    fields.insert(*field);
                }
            });
        }
        Vec::from_iter(fields)
    };
    KeyParts {
        store: context.store,
        rule: rule.name.clone(),
        places: places.collect(),
        per: rule.per.clone(),
        per_fields: fields_of(rule.per_fields.iter().collect()),
        values: fields_of(actions.values()),
        has_answer: actions
            .call
            .as_ref()
            .is_some_and(|call| call.into.is_some()),
    }
}
