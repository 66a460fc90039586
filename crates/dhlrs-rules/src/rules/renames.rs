//! Recognises a renamed rule: it has the actions of a rule whose name is gone.
//!
//! Equal facts are no proof: a rule that charges each order must not inherit the records of one that mailed each order.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Text;
use dhlrs_expr::tokens;

use super::{Holds, MatchedFact, Rule, Rules, Then};
use crate::{TEXT_BYTES_MAX, label::encode_text};

/// The maximum number of former names that are kept for rules with equal actions.
const FORMER_NAMES_MAX: usize = 16;

impl Rules {
    /// Finds the former names of the rules. `history` is the result of this function for the previous rule set, or empty.
    ///
    /// Returns a line for each rule that reacts, with the hash of its actions and its name. The lines of removed rules
    /// follow, newest first, because a cluster's leader may still run these rules.
    #[doc(hidden)]
    pub fn follow(&mut self, history: &str) -> String {
        let reacting = self
            .rules
            .iter()
            .filter(|rule| matches!(rule.then, Then::React(_)));
        let hashed = Vec::from_iter(
            reacting.map(|rule| (self.hash(rule.actions_at, rule.end, 0), &rule.name)),
        );
        let mut lines = String::new();
        let mut add = |hash: &str, name: &str| {
            lines.extend([hash, " ", name, "\n"]);
            lines.len()
        };
        for (hash, name) in &hashed {
            add(hash, name);
        }
        let names = BTreeSet::from_iter(self.names());
        let earlier = history.lines().filter_map(|line| line.split_once(' '));
        let mut removed = BTreeMap::<&str, Vec<Text>>::new();
        for (hash, name) in earlier.filter(|(_, name)| !names.contains(name)) {
            let former = removed.entry(hash).or_default();
            if former.len() < FORMER_NAMES_MAX {
                former.push(Text::new(name));
                if add(hash, name) > TEXT_BYTES_MAX {
                    break;
                }
            }
        }
        let renamed = hashed.iter().filter_map(|(hash, name)| {
            Some((Text::new(name), removed.get(hash.as_str())?.clone()))
        });
        self.former_names = renamed.collect();
        lines
    }

    /// Returns the rules that cannot tell whether their matches have reacted under `old`: the new rules, except
    /// renamed ones, the rules with another `per`, and those that have matched a type whose name is gone.
    #[doc(hidden)]
    pub fn added_since(&self, old: &Self) -> Vec<&Text> {
        let body = |rules: &Self, rule: &Rule| rules.hash(rule.at, rule.end, 1);
        let is_lost = |place: &MatchedFact| match place.holds {
            Holds::Fact(fact) => self.fact_type(&old.types[fact].name).is_none(),
            _ => false,
        };
        let known = old
            .rules
            .iter()
            .filter(|rule| !rule.places.iter().any(is_lost));
        let known = BTreeSet::from_iter(known.map(|rule| (&rule.name, &rule.per_names)));
        let names = BTreeSet::from_iter(self.names());
        let gone = old
            .rules
            .iter()
            .filter(|rule| !names.contains(rule.name.as_str()));
        let gone = BTreeSet::from_iter(gone.map(|rule| body(old, rule)));
        let new = self
            .rules
            .iter()
            .filter(|rule| !known.contains(&(&rule.name, &rule.per_names)));
        let added = new.filter(|rule| !gone.contains(&body(self, rule)));
        added.map(|rule| &rule.name).collect()
    }

    /// Hashes the tokens between two byte offsets, except the first `skipped` ones. Layout and comments do not count.
    fn hash(&self, start: usize, end: usize, skipped: usize) -> String {
        let text = self.text.get(start..end).unwrap_or_default();
        let mut bytes = Vec::new();
        for word in tokens(text, false).unwrap_or_default().iter().skip(skipped) {
            encode_text(&text[word.start..word.end], &mut bytes);
        }
        blake3::hash(&bytes).to_hex()[..16].to_owned()
    }
}
