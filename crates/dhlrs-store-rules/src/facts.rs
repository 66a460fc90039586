//! The facts in a store: their nodes, their values, and the facts that a revision has changed.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{BagNode, LIST_ITEMS_MAX, List, Snapshot, Text, Value, marks};
use dhlrs_path::{Path, Step};
use dhlrs_rules::{
    Changes, FactField, FactType, FieldKind, Origin, Rules, argument_of_bag, unfit_argument,
};
use dhlrs_store_core::durable::rules::RULES_NODE;
use dhlrs_store_core::edits::regions::regions;
use dhlrs_store_core::port::Revised;
use dhlrs_store_core::serving::records::{Paths, Recorded, SPELLING, STAMP};
use dhlrs_wire::status_view::MismatchView;

use crate::sources::{Seen, Sources};

/// The nodes that are facts of one type.
#[derive(Debug)]
pub(crate) struct Facts {
    pub(crate) fact: FactType,
    places: Recorded,
    /// The fields that have met a bag which is no list, each with a count and the first such bag.
    bags: RefCell<BTreeMap<Text, (u64, Path<'static>)>>,
}

impl Facts {
    /// Returns the facts of all types that are read from this store.
    pub(crate) fn of(rules: &Rules, store: &str) -> Vec<Self> {
        let types = rules.types().iter();
        let facts = types.filter_map(|fact| {
            let source = fact.source().filter(|own| own.store().as_str() == store)?;
            let places = Recorded::new(source.pattern());
            let fact = fact.clone();
            Some(Self {
                fact,
                places,
                bags: RefCell::default(),
            })
        });
        facts.collect()
    }

    /// Returns the values of the fact at a path. `None`: there is no node.
    pub(crate) fn values(&self, tree: &Snapshot, path: &Path<'_>) -> Option<Vec<Value>> {
        let node = tree.stored_node(path)?;
        let value = |(index, field): (usize, &FactField)| match field.origin() {
            Origin::Step(step) => match path.steps().nth(*step) {
                Some(Step::Label(label) | Step::Displaced { label, .. }) => {
                    Value::Text(Text::new(&label))
                }
                _ => Value::Null,
            },
            Origin::Path(below) => {
                let placed = marks::by_numbers_below(node, below);
                let below = placed.as_ref().unwrap_or(below);
                let scalar_item = || {
                    let list =
                        node.stored_node(&below.parent().filter(|_| below.query().is_none())?)?;
                    Some(
                        marks::scalar_item(list.stored_value()?, &below.last()?)?
                            .1
                            .clone(),
                    )
                };
                let node = node.stored_node(below);
                let attribute = below.query();
                let attribute = attribute.and_then(|query| query.names().next());
                let found = node.and_then(|node| match attribute {
                    Some(name) => node.attribute(&name).cloned(),
                    None if field.kind() == FieldKind::Text
                        && let Some(text) = spelling(node) =>
                    {
                        Some(text.clone())
                    }
                    None => node
                        .stored_value()
                        .cloned()
                        .or_else(|| self.bag_or_mismatch(index, field, node)),
                });
                found.or_else(scalar_item).unwrap_or_default()
            }
            _ => Value::Null,
        };
        let values = self.fact.fields().iter().enumerate().map(value);
        Some(values.chain(self.arrival(node)).collect())
    }

    /// Returns the stamp of a fact that has a `time`. The fact may have been written whole, or field by field.
    fn arrival(&self, fact: BagNode<'_>) -> Option<Value> {
        let Origin::Path(time) = self.fact.time()?.origin() else {
            return None;
        };
        let nodes = std::iter::once(fact).chain(fact.stored_node(time));
        let stamps = nodes.filter_map(|node| match node.attribute(STAMP)? {
            Value::Timestamp(stamp) => Some(*stamp),
            _ => None,
        });
        stamps.max().map(Value::Timestamp)
    }

    fn bag_or_mismatch(&self, index: usize, field: &FactField, bag: BagNode<'_>) -> Option<Value> {
        let argument = self
            .fact
            .source()?
            .passes(index)
            .then(|| argument_of_bag(bag));
        let is_passed = argument.is_some();
        let list = argument.flatten().or_else(|| as_list(bag));
        if list.is_none() && !bag.is_empty() {
            self.bags
                .borrow_mut()
                .entry(Text::new(field.name()))
                .or_insert_with(|| (0, bag.path()))
                .0 += 1;
            return is_passed.then(unfit_argument);
        }
        list
    }

    pub(crate) fn mismatches(&self) -> Vec<MismatchView> {
        let bags = self.bags.borrow();
        bags.iter()
            .map(|(field, (count, path))| MismatchView {
                place: format!("{}.{field}", self.fact.name()),
                count: *count,
                example: format!(
                    "{path} is an object or a very long list, and counts as null; \
                     give its entries a `fact` line of their own"
                ),
            })
            .collect()
    }

    /// Whether a fact may have changed after a revision. O(bag nodes of the facts).
    pub(crate) fn changed_since(&self, tree: &Snapshot, revision: u64) -> bool {
        let is_later = |path: &Path<'_>| {
            // The item at a position changes with its list.
            let list = marks::list_along(tree, path);
            let placed = marks::by_numbers(tree, path);
            let mut nodes = list
                .into_iter()
                .chain(tree.stored_node(placed.as_ref().unwrap_or(path)));
            nodes.any(|node| node.revision() > revision)
        };
        self.places
            .paths(tree)
            .filter(|path| path.step_texts().next() != Some(RULES_NODE))
            .any(|path| {
                self.fact.fields().iter().any(|field| match field.origin() {
                    Origin::Path(below) => path
                        .join(&below.without_query())
                        .is_ok_and(|path| is_later(&path)),
                    _ => false,
                })
            })
    }
}

/// Returns the spelling of a number. `None`: it has none, or a later write has changed the number.
fn spelling(node: BagNode<'_>) -> Option<&Value> {
    let text = node.attribute(SPELLING)?;
    let number: f64 = text.as_text()?.trim_ascii().parse().ok()?;
    let is_current = match node.stored_value()? {
        Value::Null => number.is_nan(),
        stored => *stored == Value::Float(number),
    };
    is_current.then_some(text)
}

/// Returns the items of a list as a query sees them, with null for each non-scalar item. `None`: the bag is not a list,
/// or is too long.
fn as_list(bag: BagNode<'_>) -> Option<Value> {
    if bag.len() > LIST_ITEMS_MAX as u64 {
        return None;
    }
    let scalars = marks::items(bag)?.into_iter().map(|item| {
        let scalar = item
            .stored_value()
            .filter(|value| value.as_list().is_none());
        scalar.cloned().unwrap_or_default()
    });
    List::new(scalars.collect()).ok().map(Value::List)
}

/// Returns all facts of these types in the current snapshots of the sources.
pub(crate) fn all<'a>(
    rules: &Rules,
    types: impl IntoIterator<Item = &'a FactType>,
    sources: &Sources,
) -> Changes {
    let types = types.into_iter().map(FactType::name).collect();
    let mut changes = Changes::new();
    for (store, seen) in sources.iter() {
        changes.extend(in_tree(
            rules,
            &types,
            store.as_str(),
            &seen.tree,
            seen.revision,
        ));
    }
    changes
}

fn in_tree(
    rules: &Rules,
    types: &BTreeSet<&str>,
    store: &str,
    tree: &Snapshot,
    revision: u64,
) -> Changes {
    let mut changes = Changes::of(store, revision);
    let facts = Facts::of(rules, store).into_iter();
    for facts in facts.filter(|facts| types.contains(facts.fact.name())) {
        for path in facts.places.paths(tree) {
            let values = facts.values(tree, &path);
            changes.push(facts.fact.name(), path.as_str(), values);
        }
    }
    changes
}

/// Adds the facts that differ between two snapshots of a store. If `revised` lacks a revision between the two
/// snapshots, all facts are examined, and the result is `false`.
pub(crate) fn between(
    facts: &[Facts],
    [from, to]: [&Seen; 2],
    revised: &[Revised],
    changes: &mut Changes,
) -> bool {
    let ends = std::iter::once(&from.tree).chain(revised.iter().map(|revised| &revised.after));
    let beginnings = revised
        .iter()
        .map(|revised| &revised.before)
        .chain([&to.tree]);
    // A store can have a new revision without a change of its tree.
    let has_all = from.revision + revised.len() as u64 == to.revision
        || ends
            .zip(beginnings)
            .all(|(end, next)| next.revision() <= end.revision());
    match has_all {
        true => revised
            .iter()
            .for_each(|revised| changed(facts, revised, changes)),
        false => difference(facts, from, to, changes),
    }
    has_all
}

fn difference(facts: &[Facts], from: &Seen, to: &Seen, changes: &mut Changes) {
    for facts in facts {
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
}

/// Adds the facts that a revision has changed, in the order in which it touched them.
fn changed(facts: &[Facts], revised: &Revised, found: &mut Changes) {
    let Revised {
        changes,
        before,
        after,
    } = revised;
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
}

/// Returns all facts that the rules find in `tree`, treating that tree as the tree of `store`.
#[must_use]
pub fn rules_facts(rules: &Rules, store: &str, tree: &Snapshot) -> Changes {
    let types = rules.types().iter().map(FactType::name).collect();
    in_tree(rules, &types, store, tree, tree.revision())
}
