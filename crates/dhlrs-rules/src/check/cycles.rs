//! Types that depend on each other in a cycle.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_expr::Expression;

use super::Checker;
use crate::{
    MistakeKind,
    rules::{Row, Rule, Test, Then},
};

// A dependency: one type is derived from another type.
struct Link {
    from: usize,
    to: usize,
    at: usize,
    /// The reason why this dependency must not be part of a cycle.
    refused: Option<&'static str>,
}

impl Checker<'_> {
    pub(super) fn cycles(&mut self, rules: &[Rule]) {
        let links: Vec<Link> = rules.iter().flat_map(|rule| self.links(rule)).collect();
        let parts = parts(self.types.len(), &links);
        let wrong = links
            .iter()
            .find(|link| link.refused.is_some() && parts[link.from] == parts[link.to]);
        let Some((link, reason)) = wrong.and_then(|link| Some((link, link.refused?))) else {
            return;
        };
        let names: Vec<&str> = way(&links, link.to, link.from)
            .into_iter()
            .chain([link.to])
            .map(|fact| self.types[fact].name.as_str())
            .collect();
        let message = format!(
            "{} depend on each other in a cycle, which {reason}",
            names.join(" → ")
        );
        let mistake = self.mistake(MistakeKind::Cycle, link.at, message);
        self.mistakes.push(mistake);
    }

    fn links(&self, rule: &Rule) -> Vec<Link> {
        let (rows, is_into): (Vec<&Row>, bool) = match &rule.then {
            Then::Emit(rows) => (rows.iter().collect(), false),
            Then::React(actions) => {
                let into = actions.call.as_ref().and_then(|call| call.into.as_ref());
                (into.into_iter().collect(), true)
            }
        };
        let mut links = Vec::new();
        for row in rows {
            let is_copy = |value: &Expression| {
                matches!(
                    value,
                    Expression::Field(_) | Expression::Value(_) | Expression::Number(_)
                )
            };
            let own = match row.values.iter().flatten().all(is_copy) {
                _ if is_into => Some("must not pass through `into`"),
                _ if !self.types[row.fact].key.is_empty() => {
                    Some("must not pass through a type with a key; leave out the key")
                }
                true => None,
                false => Some("must only copy fields; compute the value in another type"),
            };
            for condition in &rule.conditions {
                let (select, refused) = match &condition.what {
                    Test::Some(select)
                    | Test::Lone {
                        select,
                        exists: true,
                    } => (select, own),
                    Test::Lone { select, .. } => (select, Some("must not pass through `not`")),
                    Test::From { select, .. } => (select, Some("must not pass through `from`")),
                    Test::If(_) => continue,
                };
                links.push(Link {
                    from: select.fact,
                    to: row.fact,
                    at: condition.at,
                    refused,
                });
            }
        }
        links
    }
}

/// Returns a component number for each type. Types in the same cycle share a number.
fn parts(types: usize, links: &[Link]) -> Vec<usize> {
    let pairs = links.iter().map(|link| (link.from, link.to));
    strong_parts(types, pairs.collect())
}

/// Numbers the strongly connected components of a graph in topological order (Kosaraju's
/// algorithm): a component's number is smaller than that of every other component it can reach.
pub(crate) fn strong_parts(nodes: usize, links: BTreeSet<(usize, usize)>) -> Vec<usize> {
    let mut onward = vec![Vec::new(); nodes];
    let mut backward = vec![Vec::new(); nodes];
    for (from, to) in links {
        onward[from].push(to);
        backward[to].push(from);
    }
    let mut order = Vec::with_capacity(nodes);
    let mut is_seen = vec![false; nodes];
    for start in 0..nodes {
        let mut stack = vec![(start, 0)];
        if std::mem::replace(&mut is_seen[start], true) {
            continue;
        }
        while let Some((node, next)) = stack.pop() {
            let Some(&to) = onward[node].get(next) else {
                order.push(node);
                continue;
            };
            stack.push((node, next + 1));
            if !std::mem::replace(&mut is_seen[to], true) {
                stack.push((to, 0));
            }
        }
    }
    let mut parts = vec![usize::MAX; nodes];
    for (number, &root) in order.iter().rev().enumerate() {
        let mut stack = vec![root];
        while let Some(node) = stack.pop() {
            if parts[node] == usize::MAX {
                parts[node] = number;
                stack.extend(&backward[node]);
            }
        }
    }
    parts
}

// A shortest path from one type to another, including both ends.
fn way(links: &[Link], from: usize, to: usize) -> Vec<usize> {
    let mut next: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for link in links {
        next.entry(link.from).or_default().push(link.to);
    }
    let mut before = BTreeMap::from([(from, from)]);
    let mut queue = VecDeque::from([from]);
    while let Some(fact) = queue.pop_front() {
        for &after in next.get(&fact).into_iter().flatten() {
            before.entry(after).or_insert_with(|| {
                queue.push_back(after);
                fact
            });
        }
    }
    let mut way = vec![to];
    let mut fact = to;
    while fact != from {
        fact = before.get(&fact).copied().unwrap_or(from);
        way.push(fact);
    }
    way.reverse();
    way
}
