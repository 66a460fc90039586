//! The facts in a store: their nodes, their values, and the ones that a revision has changed.

use std::collections::BTreeSet;

use dhlrs_bag::{Snapshot, Text, Value};
use dhlrs_path::{Path, Step};
use dhlrs_rules::{Changes, FactType, Origin, Rules};

use crate::port::Revised;
use crate::serving::forward::translate::regions;
use crate::serving::records::{Paths, Recorded};

/// The newest state of a store that the rules have seen.
#[derive(Debug)]
pub(crate) struct Seen {
    pub(crate) tree: Snapshot,
    pub(crate) revision: u64,
    pub(crate) is_replicated: bool,
}

/// The nodes that are facts of one type.
#[derive(Debug)]
pub(super) struct Facts {
    pub(super) fact: FactType,
    places: Recorded,
}

impl Facts {
    /// The facts of all types that are read from this store.
    pub(super) fn of(rules: &Rules, store: &str) -> Vec<Self> {
        let types = rules.types().iter();
        let facts = types.filter_map(|fact| {
            let source = fact.source().filter(|own| own.store().as_str() == store)?;
            let places = Recorded::new(source.pattern());
            let fact = fact.clone();
            Some(Self { fact, places })
        });
        facts.collect()
    }

    /// The values of the fact at a path. `None`: there is no node.
    pub(super) fn values(&self, tree: &Snapshot, path: &Path<'_>) -> Option<Vec<Value>> {
        let node = tree.stored_node(path)?;
        let value = |origin: &Origin| match origin {
            Origin::Step(step) => match path.steps().nth(*step) {
                Some(Step::Label(label) | Step::Displaced { label, .. }) => {
                    Value::Text(Text::new(&label))
                }
                _ => Value::Null,
            },
            Origin::Path(below) => {
                let node = node.stored_node(below);
                let attribute = below.query();
                let attribute = attribute.and_then(|query| query.names().next());
                let found = node.and_then(|node| match attribute {
                    Some(name) => node.attribute(&name),
                    None => node.stored_value(),
                });
                found.cloned().unwrap_or_default()
            }
            _ => Value::Null,
        };
        let fields = self.fact.fields().iter();
        Some(fields.map(|field| value(field.origin())).collect())
    }
}

/// All facts of these types in a store.
pub(super) fn all(rules: &Rules, types: &BTreeSet<&str>, store: &str, seen: &Seen) -> Changes {
    let mut changes = Changes::of(store, seen.revision);
    let facts = Facts::of(rules, store).into_iter();
    for facts in facts.filter(|facts| types.contains(facts.fact.name())) {
        for path in facts.places.paths(&seen.tree) {
            let values = facts.values(&seen.tree, &path);
            changes.push(facts.fact.name(), path.as_str(), values);
        }
    }
    changes
}

/// The facts that differ between two states of a store. This looks at all facts.
pub(super) fn difference(rules: &Rules, store: &str, from: &Seen, to: &Seen) -> Changes {
    let mut changes = Changes::of(store, to.revision);
    for facts in Facts::of(rules, store) {
        let name = facts.fact.name();
        for path in facts.places.paths(&from.tree) {
            if facts.values(&to.tree, &path).is_none() {
                changes.push(name, path.as_str(), None);
            }
        }
        for path in facts.places.paths(&to.tree) {
            let is = facts.values(&to.tree, &path);
            if is != facts.values(&from.tree, &path) {
                changes.push(name, path.as_str(), is);
            }
        }
    }
    changes
}

/// The facts that a revision has changed, in the order in which it touched them.
pub(super) fn changed(facts: &[Facts], store: &str, revised: &Revised) -> Changes {
    let Revised {
        changes,
        before,
        after,
    } = revised;
    let mut found = Changes::of(store, changes.meta.revision);
    let mut paths: Vec<Paths> = facts.iter().map(|_| Paths::default()).collect();
    for region in regions(&changes.list) {
        for (facts, paths) in facts.iter().zip(&mut paths) {
            let known = paths.list.len();
            (facts.places).find(region.path, region.whole, [before, after], paths);
            for path in paths.list.iter().skip(known) {
                let [was, is] = [before, after].map(|tree| facts.values(tree, path));
                if was != is {
                    found.push(facts.fact.name(), path.as_str(), is);
                }
            }
        }
    }
    found
}

/// All facts that the rules find in a tree, if it is that of the store with this name.
#[must_use]
pub fn rules_facts(rules: &Rules, store: &str, tree: &Snapshot) -> Changes {
    let types = rules.types().iter().map(FactType::name).collect();
    let seen = Seen {
        tree: tree.clone(),
        revision: tree.revision(),
        is_replicated: false,
    };
    all(rules, &types, store, &seen)
}
