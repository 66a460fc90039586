//! A check: an invariant of the records that match a pattern.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use dhlrs_bag::{Bag, BagNode, Change, ChangeKind, Edit, Shown, Tree, Value};
use dhlrs_path::{Path, Pattern, PatternStep};
use dhlrs_rules::RecordCheck;
use dhlrs_trigger::touches_below;

use crate::error::{StoreError, StoreErrorKind};

/// The declaration of a check. It prints as `PATTERN: FORMULA`.
#[derive(Clone, Debug)]
pub struct Check {
    // Invariant: the pattern has at least one step, no `**` and no query, so all records have one depth.
    pattern: Pattern,
    text: String,
    pub(crate) formula: Arc<RecordCheck>,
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
        let text = formula.trim();
        let formula =
            RecordCheck::parse(text).map_err(|mistake| wrong(format!("formula:{mistake}")))?;
        Ok(Self {
            pattern: parsed,
            text: text.to_owned(),
            formula: Arc::new(formula),
        })
    }

    #[must_use]
    pub const fn pattern(&self) -> &Pattern {
        &self.pattern
    }

    #[must_use]
    pub fn formula_text(&self) -> &str {
        &self.text
    }

    /// Returns the paths at which the changes may have added, changed or removed a record, keyed by their text. `trees`
    /// are the trees before and after the changes.
    pub(crate) fn touched<'a>(
        &self,
        trees: [&Tree; 2],
        changes: impl IntoIterator<Item = &'a Change>,
    ) -> BTreeMap<String, Path<'static>> {
        let depth = self.pattern.steps().count();
        let mut records = BTreeMap::new();
        let mut walked = BTreeSet::new();
        for change in changes {
            for path in stored_paths(change) {
                if path.depth() >= depth {
                    let record = path.head(depth);
                    if !records.contains_key(record.as_str()) && self.pattern.matches_path(&record)
                    {
                        records.insert(record.to_string(), record.into_owned());
                    }
                } else if (replaces_below(change) || concerns_list(change))
                    && walked.insert(path.as_str())
                {
                    for bag in trees.iter().filter_map(|tree| tree.stored_node(path)) {
                        self.collect(bag, &mut records);
                    }
                }
            }
        }
        records
    }

    /// Returns the paths of all records, like [`touched`](Self::touched).
    pub(crate) fn all(&self, tree: &Tree) -> BTreeMap<String, Path<'static>> {
        let mut records = BTreeMap::new();
        self.collect(tree.root(), &mut records);
        records
    }

    /// Whether the path is that of a bag with records, or of an ancestor.
    pub(crate) fn is_above_records(&self, path: &Path<'_>) -> bool {
        path.depth() < self.pattern.steps().count() && self.pattern.intersects_subtree(path)
    }

    /// Returns the records at one path of [`touched`](Self::touched). A list of scalars is stored as one value, but the
    /// pattern `LIST.*` means its items. They get bag nodes in `scratch`.
    pub(crate) fn records_at<'a>(
        &self,
        tree: &'a Tree,
        path: &Path<'_>,
        scratch: &'a mut Option<Bag>,
    ) -> Vec<BagNode<'a>> {
        let node = tree.stored_node(path);
        if !self.is_above_records(path) {
            return Vec::from_iter(node);
        }
        let bag = scratch.insert(Bag::new());
        for (index, item) in node
            .and_then(|node| self.items_of(node))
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
            .filter(|item| self.pattern.matches_path(&item.path()))
            .collect()
    }

    fn items_of<'a>(&self, node: BagNode<'a>) -> Option<&'a [Value]> {
        let items = node.stored_value()?.as_list()?;
        let path = node.path();
        (path.depth() + 1 == self.pattern.steps().count() && self.pattern.intersects_subtree(&path))
            .then_some(items)
    }

    /// Adds the records at and below a bag node. The depth of the pattern bounds the recursion.
    fn collect(&self, node: BagNode<'_>, records: &mut BTreeMap<String, Path<'static>>) {
        let path = node.path();
        if self.pattern.matches_path(&path) || self.items_of(node).is_some() {
            records.insert(path.to_string(), path);
        } else if self.pattern.intersects_subtree(&path) {
            node.children()
                .for_each(|child| self.collect(child, records));
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.pattern, self.text)
    }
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
