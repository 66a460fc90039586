//! The parts of a tree that a revision has touched.

use std::collections::BTreeMap;

use dhlrs_bag::{Change, ChangeKind};
use dhlrs_path::Path;
use dhlrs_trigger::touches_below;

use crate::planted::MirrorFault;

/// A part of the tree that a revision touched.
#[derive(Clone, Copy)]
pub struct Region<'a> {
    pub path: &'a Path<'static>,
    /// Whether the revision may have touched everything below the path too.
    pub whole: bool,
}

/// Returns the regions that a revision has touched, without overlaps, in the order of the first touch. A node that
/// became a bag thus comes before its descendants.
pub fn regions(changes: &[Change]) -> Vec<Region<'_>> {
    if let [change] = changes
        && change.kind == ChangeKind::Value
    {
        // This is the common case.
        let (path, whole) = (&change.path, touches_below(change));
        return vec![Region { path, whole }];
    }
    regions_of(changes)
}

/// Like [`regions`], for the changes of several revisions.
pub fn regions_of<'a>(changes: impl IntoIterator<Item = &'a Change>) -> Vec<Region<'a>> {
    let mut touched: BTreeMap<&str, (usize, Region<'_>)> = BTreeMap::new();
    let mut touch = |path, whole| {
        let place = touched.len();
        let new = (place, Region { path, whole });
        let (_, region) = touched.entry(Path::as_str(path)).or_insert(new);
        region.whole |= whole;
    };
    for change in changes {
        match change.kind {
            // Resolved values exist in this process only, and a sort changes no bag node.
            ChangeKind::Resolve | ChangeKind::Conflict | ChangeKind::Sort => {}
            _ => {
                if let Some(old_path) = &change.old_path
                    && !MirrorFault::OldPathKept.is_planted()
                {
                    touch(old_path, true);
                }
                touch(&change.path, touches_below(change));
            }
        }
    }
    let is_whole = |path: &str| touched.get(path).is_some_and(|(_, own)| own.whole);
    let is_covered = |region: &Region<'_>| {
        let text = region.path.as_str();
        let mut end = text.len();
        region.path.step_texts().rev().any(|step| {
            // The step, and the dot before it if there is one.
            end = end.saturating_sub(step.len() + 1);
            text.get(..end).is_some_and(is_whole)
        })
    };
    let mut regions: Vec<_> = touched.values().copied().collect();
    regions.retain(|(_, region)| !is_covered(region));
    regions.sort_unstable_by_key(|(place, _)| *place);
    regions.into_iter().map(|(_, region)| region).collect()
}
