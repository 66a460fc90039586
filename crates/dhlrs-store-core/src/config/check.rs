//! A check: an invariant of the records that match a pattern.
//!
//! Checks are options of the process. If they were data in the store, a caller that may write the root could remove them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use dhlrs_bag::{Bag, BagNode, Change, ChangeKind, Edit, Shown, Tree, Value, marks};
use dhlrs_expr::RecordCheck;
use dhlrs_path::{Path, Pattern, PatternStep};
use dhlrs_trigger::touches_below;

use crate::error::{StoreError, StoreErrorKind};

/// The declaration of a check. It prints as `PATTERN: FORMULA`.
#[derive(Clone, Debug)]
pub struct Check {
    // Invariant: the pattern has at least one step, no `**` and no query, so all records have one depth.
    pattern: Pattern,
    /// The pattern as it was declared. `pattern` has `*` in place of each `{name}`.
    pattern_text: String,
    /// The numbers of the pattern, each with the depth of its bag. In a list, a number is a position.
    numbers: Vec<(usize, String)>,
    text: String,
    pub formula: Arc<RecordCheck>,
}

impl Check {
    /// # Errors
    ///
    /// [`Config`](StoreErrorKind::Config) if the pattern or the formula is invalid.
    pub fn parse(pattern: &str, formula: &str) -> Result<Self, StoreError> {
        let wrong = |what: String| StoreError::new(StoreErrorKind::Config, what);
        let parsed =
            Pattern::parse(pattern).map_err(|cause| wrong(format!("in `{pattern}`: {cause}")))?;
        let has_any_depth = parsed
            .steps()
            .any(|step| matches!(step, PatternStep::AnyDepth));
        if has_any_depth || parsed.query().is_some() || parsed.steps().next().is_none() {
            return Err(wrong(format!(
                "a check needs a pattern of records without `**` or `?`, such as `orders.*`, not `{pattern}`"
            )));
        }
        let mut names = Vec::new();
        let mut texts = Vec::new();
        for step in parsed.step_texts() {
            if !step.contains(['{', '}']) {
                names.push("");
                texts.push(step);
                continue;
            }
            let name = step
                .strip_prefix('{')
                .and_then(|rest| rest.strip_suffix('}'));
            let name = name.filter(|name| RecordCheck::is_step_name(name) && !names.contains(name));
            names.push(name.ok_or_else(|| {
                wrong(format!(
                    "in `{pattern}`: a step with braces must be a valid, unique name, as in `{{guest}}`, not `{step}`"
                ))
            })?);
            texts.push("*");
        }
        let records = texts.join(".");
        let records =
            Pattern::parse(&records).map_err(|cause| wrong(format!("in `{pattern}`: {cause}")))?;
        let text = formula.trim();
        let formula = RecordCheck::parse(text, &names)
            .map_err(|mistake| wrong(format!("formula:{mistake}")))?;
        let steps = parsed.step_texts().map(str::to_owned).enumerate();
        Ok(Self {
            numbers: steps.filter(|(_, step)| marks::is_number(step)).collect(),
            pattern: records,
            pattern_text: parsed.to_string(),
            text: text.to_owned(),
            formula: Arc::new(formula),
        })
    }

    #[must_use]
    pub const fn pattern(&self) -> &Pattern {
        &self.pattern
    }

    /// Returns the pattern with its `{name}` steps.
    #[must_use]
    pub fn pattern_text(&self) -> &str {
        &self.pattern_text
    }

    #[must_use]
    pub fn formula_text(&self) -> &str {
        &self.text
    }

    /// Returns the paths at which the changes may have added, changed or removed a record, keyed by their text. `trees`
    /// are the trees before and after the changes.
    pub fn touched<'a>(
        &self,
        trees: [&Tree; 2],
        changes: impl IntoIterator<Item = &'a Change>,
    ) -> BTreeMap<String, Path<'static>> {
        let depth = self.pattern.steps().count();
        let mut records = BTreeMap::new();
        let mut walked = BTreeSet::new();
        for change in changes {
            for path in stored_paths(change) {
                // A change of one item can bring another to a position.
                for (at, number) in self.numbers.iter().filter(|(at, _)| at + 1 == path.depth()) {
                    let list = path.head(*at);
                    let items = trees.map(|tree| item_at(tree, &list, number));
                    if items[0].map(|item| item.id()) != items[1].map(|item| item.id()) {
                        for (tree, item) in trees.into_iter().zip(items) {
                            if let Some(item) = item {
                                self.collect(tree, item, &mut records);
                            }
                        }
                    }
                }
                if path.depth() >= depth {
                    let record = path.head(depth);
                    if !records.contains_key(record.as_str())
                        && trees.iter().any(|tree| self.selects(tree, &record))
                    {
                        records.insert(record.to_string(), record.into_owned());
                    }
                } else if (replaces_below(change) || concerns_list(change))
                    && walked.insert(path.as_str())
                {
                    for tree in trees {
                        if let Some(bag) = tree.stored_node(path) {
                            self.collect(tree, bag, &mut records);
                        }
                    }
                }
            }
        }
        records
    }

    /// Returns the paths of all records, like [`touched`](Self::touched).
    pub fn all(&self, tree: &Tree) -> BTreeMap<String, Path<'static>> {
        let mut records = BTreeMap::new();
        self.collect(tree, tree.root(), &mut records);
        records
    }

    /// Whether the path is that of a bag with records, or of an ancestor.
    pub(crate) fn is_above_records(&self, tree: &Tree, path: &Path<'_>) -> bool {
        path.depth() < self.pattern.steps().count()
            && self.pattern.intersects_subtree(&self.numbered(tree, path))
    }

    fn selects(&self, tree: &Tree, path: &Path<'_>) -> bool {
        self.pattern.matches_path(&self.numbered(tree, path))
    }

    /// Returns the path with the number of the pattern in place of the label of each item that is at that position.
    fn numbered<'p>(&self, tree: &Tree, path: &'p Path<'_>) -> Path<'p> {
        let mut numbered = path.borrowed();
        for (at, number) in self.numbers.iter().filter(|(at, _)| *at < path.depth()) {
            let item = item_at(tree, &path.head(*at), number);
            if item.is_some_and(|item| path.starts_with(&item.path())) {
                numbered = marks::with_label(&numbered, *at, number).unwrap_or(numbered);
            }
        }
        numbered
    }

    /// Returns the records at one path of [`touched`](Self::touched). A list of scalars is stored as one value, but the
    /// pattern `LIST.*` means its items. They get bag nodes in `scratch`.
    pub fn records_at<'a>(
        &self,
        tree: &'a Tree,
        path: &Path<'_>,
        scratch: &'a mut Option<Bag>,
    ) -> Vec<BagNode<'a>> {
        let node = tree.stored_node(path);
        if !self.is_above_records(tree, path) {
            return Vec::from_iter(node.filter(|_| self.selects(tree, path)));
        }
        let bag = scratch.insert(Bag::new());
        for (index, item) in node
            .and_then(|node| self.items_of(tree, node))
            .unwrap_or_default()
            .iter()
            .enumerate()
        {
            // A path that is too long for a label has no items.
            _ = path
                .child(&index.to_string())
                .map(|at| bag.edit(Edit::set(at, item.clone())));
        }
        let items = bag
            .stored_node(path)
            .into_iter()
            .flat_map(|list| list.children());
        items
            .filter(|item| self.selects(tree, &item.path()))
            .collect()
    }

    fn items_of<'a>(&self, tree: &Tree, node: BagNode<'a>) -> Option<&'a [Value]> {
        let items = node.stored_value()?.as_list()?;
        let path = node.path();
        (path.depth() + 1 == self.pattern.steps().count() && self.is_above_records(tree, &path))
            .then_some(items)
    }

    /// Adds the records at and below a bag node. The depth of the pattern bounds the recursion.
    fn collect(
        &self,
        tree: &Tree,
        node: BagNode<'_>,
        records: &mut BTreeMap<String, Path<'static>>,
    ) {
        let path = node.path();
        if self.selects(tree, &path) || self.items_of(tree, node).is_some() {
            records.insert(path.to_string(), path);
        } else if self.is_above_records(tree, &path) {
            node.children()
                .for_each(|child| self.collect(tree, child, records));
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.pattern_text, self.text)
    }
}

fn item_at<'a>(tree: &'a Tree, list: &Path<'_>, number: &str) -> Option<BagNode<'a>> {
    marks::by_number(tree.stored_node(list)?, number)
}

/// Returns the paths of a change, unless it concerns only resolved or derived values.
pub(crate) fn stored_paths(change: &Change) -> impl Iterator<Item = &Path<'static>> {
    let is_stored = change.kind != ChangeKind::Resolve && !change.invalidated;
    let paths = std::iter::once(&change.path).chain(&change.old_path);
    paths.filter(move |_| is_stored)
}

/// Whether a change adds or removes the descendants at its paths. A move within a bag does not.
pub(crate) fn replaces_below(change: &Change) -> bool {
    let stays = change
        .old_path
        .as_ref()
        .is_none_or(|old| *old == change.path);
    touches_below(change) && !(change.kind == ChangeKind::Move && stays)
}

fn concerns_list(change: &Change) -> bool {
    [&change.old, &change.new]
        .into_iter()
        .any(|shown| matches!(shown, Shown::Scalar(Value::List(_))))
}
