//! The stored records that fail a check, because they are older than it or have lost a field by expiry.

use std::collections::BTreeSet;

use dhlrs_bag::{Changes, Timestamp, Tree};
use dhlrs_expr::CheckedRecord;
use dhlrs_path::Path;
use dhlrs_store_core::config::check::Check;
use dhlrs_wire::{Problem, ProblemKind};

use crate::touched::TreePair;

/// The estimated memory of one path.
const PATH_BYTES: u64 = 80;

/// The paths of the failing records of each check, in the published tree.
#[derive(Debug, Default)]
pub struct FailingRecords {
    by_check: Vec<(Check, BTreeSet<String>)>,
}

impl FailingRecords {
    /// Leaves out the checks that apply only at the moment of a write.
    pub fn new(checks: &[Check], tree: &Tree) -> Self {
        let lasting = checks.iter().filter(|check| !check.formula.tests_writes());
        let mut failing = Self {
            by_check: lasting
                .map(|check| (check.clone(), BTreeSet::new()))
                .collect(),
        };
        failing.rebuild(tree);
        failing
    }

    pub fn rebuild(&mut self, tree: &Tree) {
        for (check, paths) in &mut self.by_check {
            let failing = check
                .all(tree)
                .into_iter()
                .filter(|(_, path)| fails(check, tree, path));
            *paths = failing.map(|(text, _)| text).collect();
        }
    }

    pub fn follow<'a>(
        &mut self,
        trees: TreePair<'_>,
        revisions: &(impl Iterator<Item = &'a Changes> + Clone),
    ) {
        for (check, paths) in &mut self.by_check {
            let changes = revisions.clone().flat_map(|changes| &changes.list);
            for (text, path) in check.touched(trees, changes) {
                if fails(check, trees[1], &path) {
                    paths.insert(text);
                } else {
                    paths.remove(&text);
                }
            }
        }
    }

    pub fn memory_bytes(&self) -> u64 {
        let counts = self.by_check.iter().map(|(_, paths)| paths.len() as u64);
        counts.sum::<u64>() * PATH_BYTES
    }

    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.by_check.iter().filter_map(|(check, paths)| {
            let message = format!(
                "stored records that fail the check `{check}`: {}, such as {}",
                paths.len(),
                paths.first()?
            );
            Some(Problem::new(ProblemKind::RecordsFailing, message))
        })
    }
}

fn fails(check: &Check, tree: &Tree, path: &Path<'_>) -> bool {
    check
        .records_at(tree, path, &mut None)
        .into_iter()
        .any(|record| {
            let checked = CheckedRecord {
                record,
                old: None,
                is_removed: false,
                user: None,
            };
            check.formula.holds(checked, Timestamp::from_ns(0)) != Ok(true)
        })
}
