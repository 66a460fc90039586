//! Finds the types of stored actors that no member hosts, as after a type was renamed.

use std::collections::BTreeMap;
use std::time::Duration;

use dhlrs_bag::{Label, Snapshot};
use dhlrs_wire::{Problem, ProblemKind};
use tokio::time::Instant;

use crate::layout::locks::sessions;
use crate::layout::{ACTORS, children};
use crate::process::session::offered;

/// The number of children of `actors` that are examined. A program has fewer types.
const TYPES_MAX: usize = 256;

/// The types without a host, and since when this member has seen that.
#[derive(Default)]
pub(crate) struct Unhosted(BTreeMap<Label, Instant>);

impl Unhosted {
    /// Returns a problem for each type that has had no host for `grace`. A starting program needs that time to offer its types.
    pub(crate) fn problems(&mut self, tree: &Snapshot, grace: Duration) -> Vec<Problem> {
        let offers = Vec::from_iter(sessions(tree).flat_map(offered));
        let before = std::mem::take(&mut self.0);
        let mut problems = Vec::new();
        for bag in children(tree, ACTORS).take(TYPES_MAX) {
            let name = bag.label();
            // In a cluster without actors, `actors` may hold other data.
            let is_type = !offers.is_empty() || name.starts_with(char::is_uppercase);
            if bag.is_empty() || !is_type || offers.contains(&name.as_str()) {
                continue;
            }
            let since = before.get(name).copied().unwrap_or_else(Instant::now);
            self.0.insert(name.clone(), since);
            if since.elapsed() >= grace {
                let message = format!(
                    "no member hosts the actors in {}: {}",
                    bag.path(),
                    bag.len()
                );
                problems.push(Problem::new(ProblemKind::ActorsUnhosted, message));
            }
        }
        problems
    }
}
