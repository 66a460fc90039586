//! Standalone use of rules, without a store: a program inserts facts, and reactions change the facts immediately.

use dhlrs_bag::{Text, Timestamp, Value};
use dhlrs_expr::Expression;

use super::{Reasoner, fields, reactions::line_of};
use crate::{
    FactType, Fields, Halted, MistakeKind, Outcome, Reaction,
    agenda::{Chosen, Next},
    changes::Change,
    label::{label, own_path},
    reaction::Action as Does,
    rules::{Action, Actions, Holds, Then},
};

/// Identifies a fact that a program inserted.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FactId {
    fact: Text,
    id: Text,
}

/// Why a program cannot insert a fact.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{message}")]
pub struct InsertError {
    kind: MistakeKind,
    message: Text,
}

/// The result of [`Reasoner::run`].
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Run {
    /// How many matches reacted.
    pub reactions: u64,
    /// The lines written by `log` actions.
    pub logs: Vec<Text>,
    /// Rules that the engine stopped because they exceeded the limit on matches.
    pub halted: Vec<Halted>,
    /// Why the run ended.
    pub end: RunEnd,
}

/// Why a run ended.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub enum RunEnd {
    /// No match may react now.
    Done,
    /// A rule called `halt()`.
    Halt,
    /// The reaction limit was reached.
    Limit,
    /// A rule calls a function. Make the call, report its outcome with `settle`, then call `run` again.
    Call(Box<Reaction>),
}

impl Reasoner {
    /// Adds a fact, or replaces the fact with the same key. Fields that are not given are Null. Rules see the change in
    /// the next [`run`](Self::run).
    ///
    /// # Errors
    ///
    /// When there is no such type or field, or the type is derived by rules.
    pub fn insert<'a>(
        &mut self,
        fact: &str,
        fields: impl IntoIterator<Item = (&'a str, Value)>,
    ) -> Result<FactId, InsertError> {
        let refuse = |kind, message: String| InsertError {
            kind,
            message: Text::from(message),
        };
        let Some(index) = self.types.get(fact).copied() else {
            return Err(refuse(
                MistakeKind::Name,
                format!("there is no type \"{fact}\""),
            ));
        };
        let known = &self.rules.types[index];
        if self.network.made_type(self.planned.types[index]).is_some() {
            return Err(refuse(
                MistakeKind::Place,
                format!(
                    "rules conclude {fact}, so it cannot be inserted; insert the facts that it is derived from"
                ),
            ));
        }
        let mut values = vec![Value::Null; known.fields.len()];
        for (name, value) in fields {
            match known.field(name) {
                Some(field) => values[field] = value,
                None => {
                    return Err(refuse(
                        MistakeKind::Name,
                        format!("{fact} has no field \"{name}\""),
                    ));
                }
            }
        }
        let id = new_id(known, &values, &mut self.inserted);
        let fact = known_name(self, index);
        self.pending.push(Change {
            fact: fact.clone(),
            id: id.clone(),
            values: Some(values),
        });
        Ok(FactId { fact, id })
    }

    /// Removes a fact. Rules see the removal in the next [`run`](Self::run).
    pub fn remove(&mut self, fact: &FactId) {
        self.pending.push(Change {
            fact: fact.fact.clone(),
            id: fact.id.clone(),
            values: None,
        });
    }

    /// The facts of a type that rules see now, in the order in which they changed.
    pub fn facts(&self, fact: &str) -> Vec<Fields> {
        let Some(index) = self.types.get(fact) else {
            return Vec::new();
        };
        let table =
            &self.network.tables[self.network.table_of(self.planned.types[*index]) as usize];
        let mut slots: Vec<_> = table
            .present()
            .map(|slot| (table.stamp(slot), slot))
            .collect();
        slots.sort_unstable();
        let rows = slots
            .into_iter()
            .map(|(_, slot)| fields(&self.rules.types[*index], table.values(slot)));
        rows.collect()
    }

    /// Runs reactions one at a time until none is due. Each reaction sees the changes of the previous one.
    ///
    /// The rule set must come from [`Rules::parse_alone`](crate::Rules::parse_alone). Rules may trigger themselves, so
    /// `reactions_max` is needed to stop an endless chain.
    pub fn run(&mut self, now: Timestamp, reactions_max: u64) -> Run {
        self.advance(now);
        let mut run = Run {
            reactions: 0,
            logs: Vec::new(),
            halted: Vec::new(),
            end: RunEnd::Done,
        };
        let mut changes = std::mem::take(&mut self.pending);
        loop {
            self.apply(&changes);
            self.evaluate(None, &[]);
            // Discard the reaction records, because there is no store to persist them.
            self.agenda.take_records();
            self.agenda.warnings.clear();
            run.halted.extend(self.agenda.take_halted());
            if run.reactions == reactions_max {
                run.end = RunEnd::Limit;
                return run;
            }
            let Some(Next::Match(chosen)) = self.choose() else {
                return run;
            };
            run.reactions += 1;
            let Then::React(actions) = &self.actions[chosen.rule] else {
                return run;
            };
            if actions.call.is_some() {
                let Ok(reaction) = self.reaction(&chosen) else {
                    return run;
                };
                run.logs.extend(reaction.logs.iter().cloned());
                run.end = match &reaction.action {
                    Does::Call { function, .. } if function == "halt" => {
                        self.settle(
                            now,
                            &reaction,
                            Outcome::Answered {
                                answer: Text::default(),
                            },
                        );
                        RunEnd::Halt
                    }
                    _ => RunEnd::Call(Box::new(reaction)),
                };
                return run;
            }
            changes = self.written(&chosen, &mut run.logs);
            let (agenda, now) = self.agenda_now(&[]);
            agenda.fire(&now, chosen.key);
        }
    }

    // Returns the fact changes that a reaction makes, with one change per fact.
    pub(super) fn written(&mut self, chosen: &Chosen, logs: &mut Vec<Text>) -> Vec<Change> {
        let Then::React(Actions {
            writes,
            logs: lines,
            ..
        }) = &self.actions[chosen.rule]
        else {
            return Vec::new();
        };
        let mut changes: Vec<Change> = Vec::new();
        for write in writes {
            let value = |value: &Expression| value.value(&self.network.view().tuple(&chosen.slots));
            let (fact, id, written) = match write {
                Action::Put(row) => {
                    let values = row.values.iter().enumerate();
                    let values: Vec<(usize, Value)> = values
                        .filter_map(|(field, known)| Some((field, value(known.as_ref()?))))
                        .collect();
                    let mut all = vec![Value::Null; row.values.len()];
                    values
                        .iter()
                        .for_each(|(field, value)| all[*field] = value.clone());
                    let fact = &self.rules.types[row.fact];
                    let id = if self.rules.is_alone {
                        new_id(fact, &all, &mut self.inserted)
                    } else {
                        own_path(fact, all)
                    };
                    (row.fact, id, Some(values))
                }
                Action::Set {
                    place,
                    field,
                    value: new,
                } => {
                    let (fact, id) = self.fact_at(chosen, *place);
                    (fact, id, Some(vec![(*field, value(new))]))
                }
                Action::Remove { place } => {
                    let (fact, id) = self.fact_at(chosen, *place);
                    (fact, id, None)
                }
            };
            let name = known_name(self, fact);
            // A later write of one reaction sees the earlier ones.
            let earlier = changes
                .iter()
                .position(|change| change.fact == name && change.id == id);
            let before = match earlier {
                Some(index) => changes.remove(index).values,
                None => self
                    .network
                    .fact(self.planned.types[fact], &id)
                    .map(|slot| {
                        let table = self.network.table_of(self.planned.types[fact]);
                        self.network.tables[table as usize].values(slot).to_vec()
                    }),
            };
            let is_put = matches!(write, Action::Put(_));
            let empty = || is_put.then(|| vec![Value::Null; self.rules.types[fact].fields.len()]);
            let values = written.and_then(|written| {
                let mut values = before.or_else(empty)?;
                written
                    .into_iter()
                    .for_each(|(field, value)| values[field] = value);
                Some(values)
            });
            changes.push(Change {
                fact: name,
                id,
                values,
            });
        }
        let view = self.network.view();
        let tuple = view.tuple(&chosen.slots);
        logs.extend(lines.iter().map(|line| line_of(line, &tuple)));
        changes
    }

    pub(super) fn fact_at(&self, chosen: &Chosen, place: u32) -> (usize, Text) {
        let fact = match self.rules.rules[chosen.rule].places[place as usize].holds {
            Holds::Fact(fact) => fact,
            _ => 0,
        };
        let table = self.planned.rules[chosen.rule].tables[place as usize];
        let id = self.network.tables[table as usize].id(chosen.slots[place as usize]);
        (fact, id.clone())
    }
}

// Returns the id for a new fact: the label of its key or, if the type has no key, a unique number.
fn new_id(fact: &FactType, values: &[Value], inserted: &mut u64) -> Text {
    if !fact.key.is_empty() {
        return label(fact, values);
    }
    *inserted += 1;
    Text::from(inserted.to_string())
}

fn known_name(reasoner: &Reasoner, fact: usize) -> Text {
    reasoner.rules.types[fact].name.clone()
}

impl InsertError {
    /// The kind of the error.
    pub const fn kind(&self) -> MistakeKind {
        self.kind
    }
}
