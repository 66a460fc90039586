//! Keeps positions out of watched patterns. Changes are matched by label, so such a watch would miss them all.

use std::collections::BTreeMap;

use dhlrs_bag::marks::NumberedPattern;
use dhlrs_bag::{BagNode, Changes, Tree};
use dhlrs_path::{Path, Pattern};
use dhlrs_trigger::{Interest, Interests, Kinds};
use dhlrs_wire::{Refusal, RefusalKind};

use crate::request::RequestId;

/// The watches whose pattern has a number that is a label so far.
#[derive(Debug, Default)]
pub(super) struct NumberedWatches {
    patterns: BTreeMap<u64, NumberedPattern>,
    /// The places where a list would turn a number into a position.
    parents: Interests,
}

impl NumberedWatches {
    /// Refuses a pattern with a position. Any other pattern with a number is tracked until [`remove`](Self::remove).
    pub(super) fn insert(
        &mut self,
        id: RequestId,
        pattern: &Pattern,
        tree: &Tree,
    ) -> Result<(), Refusal> {
        let Some(numbered) = NumberedPattern::new(pattern) else {
            return Ok(());
        };
        if let Some(list) = numbered.list_near(tree, &Path::ROOT) {
            return Err(refusal(list));
        }
        self.parents
            .insert(id.0, numbered.parents().clone(), Kinds::ALL)
            .map_err(|error| Refusal::new(RefusalKind::Overloaded, error))?;
        self.patterns.insert(id.0, numbered);
        Ok(())
    }

    pub(super) fn remove(&mut self, id: RequestId) {
        if self.patterns.remove(&id.0).is_some() {
            self.parents.remove(id.0);
        }
    }

    /// Returns the watches in whose pattern a revision has turned a number into a position. `concerned` are the watches
    /// that the revision matches.
    pub(super) fn outdated(
        &mut self,
        changes: &Changes,
        concerned: &[Interest],
        tree: &Tree,
    ) -> BTreeMap<RequestId, Refusal> {
        if self.patterns.is_empty() {
            return BTreeMap::new();
        }
        let at_parents = self.parents.matching(changes);
        let outdated = concerned.iter().chain(&at_parents).filter_map(|interest| {
            let pattern = self.patterns.get(&interest.key)?;
            let list = interest
                .changes(changes)
                .find_map(|change| pattern.list_near(tree, &change.path))?;
            Some((RequestId(interest.key), refusal(list)))
        });
        outdated.collect()
    }
}

fn refusal(list: BagNode<'_>) -> Refusal {
    let message = format!(
        "a number is a position in the list `{}`, and a watch cannot follow a position: write `*` or the item's label, or watch the whole list",
        list.path()
    );
    Refusal::new(RefusalKind::BadPosition, message)
}
