//! Finds the reactions that a new rule set has no record of. A rule loses its records if one of its types is
//! renamed, or if both its name and its actions change.

use std::collections::BTreeSet;

use dhlrs_bag::{Text, formats::value_to_json};

use super::Reasoner;
use crate::{Action, Write, agenda::Spelled};

impl Reasoner {
    /// Returns the due reactions of `trial` that duplicate a reaction already executed by `self`, each with the name of
    /// its rule. Rules that only log are omitted. O(matches of both reasoners).
    #[doc(hidden)]
    pub fn repeated_by(&self, trial: &Self) -> Vec<(Text, String)> {
        let done: BTreeSet<String> = self.actions_of(true).map(|(_, action)| action).collect();
        let due = trial.actions_of(false);
        let mut repeated: Vec<_> = due.filter(|(_, action)| done.contains(action)).collect();
        repeated.sort();
        repeated
    }

    fn actions_of(&self, has_reacted: bool) -> impl Iterator<Item = (Text, String)> {
        self.agenda.recorded(has_reacted).filter_map(|chosen| {
            let rule = &self.rules.rules[chosen.rule];
            if let Some(own) = rule.written().find(|fact| self.rules.own.contains(fact)) {
                let facts = Vec::from_iter(
                    self.witnesses(chosen.rule, &chosen.slots)
                        .iter()
                        .map(|fact| fact.path.to_string()),
                );
                return Some((
                    rule.name.clone(),
                    format!(
                        "write {} for {}",
                        self.rules.types[own].name,
                        facts.join(", ")
                    ),
                ));
            }
            let reaction = self.reaction(&chosen).ok()?;
            let action = match &reaction.action {
                Action::Call {
                    function,
                    arguments,
                    ..
                } => format!("call {}", Spelled(function, arguments)),
                Action::Write(transaction) => {
                    let writes = transaction.writes.iter();
                    let writes = writes.map(|write| spelled(&transaction.store, write));
                    writes.collect::<Vec<_>>().join(", ")
                }
                Action::Log => return None,
            };
            Some((reaction.rule, action))
        })
    }
}

fn spelled(store: &str, write: &Write) -> String {
    match write {
        Write::Put { path, fields } => {
            let fields = fields.iter();
            let fields = fields.map(|(name, value)| (Text::new(name.as_str()), value.clone()));
            format!("put {store}/{}", Spelled(path.as_str(), &fields.collect()))
        }
        Write::Set { id, field, value } => {
            format!("set {store}/{id} {field} = {}", value_to_json(value))
        }
        Write::Remove { id } => format!("remove {store}/{id}"),
    }
}
