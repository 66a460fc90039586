//! The changes of one revision as the data of an event.

use std::collections::BTreeSet;

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{ChangeKind, Shown, Value};
use dhlrs_path::{Path, Pattern, PatternStep};
use dhlrs_wire::{WatchedChange, WatchedChanges};

use crate::read::Form;

/// The format of a stream's changes.
#[derive(Debug)]
pub(crate) struct Translation {
    /// The pattern that is watched.
    pub(crate) pattern: Pattern,
    /// Whether the state is a branch. Otherwise the state consists of the rows that match the pattern, in which a bag
    /// shows only its size.
    pub(crate) is_branch: bool,
    pub(crate) form: Form,
}

/// The changes are not enough to reconstruct the current values.
#[derive(Debug)]
pub(crate) struct Incomplete;

impl Translation {
    /// Returns the entries of the event, each as JSON. Changes that `is_shown` rejects are omitted.
    pub(crate) fn entries(
        &self,
        changes: &WatchedChanges,
        mut is_shown: impl FnMut(&WatchedChange) -> bool,
    ) -> Result<Vec<String>, Incomplete> {
        let list: Vec<_> = changes
            .changes
            .iter()
            .filter(|change| change.kind != ChangeKind::Conflict)
            .collect();
        check_single_writes(&list)?;
        let mut entries = Vec::new();
        // The last bag that was removed or replaced by a value. Removals inside it are redundant.
        let mut emptied: Option<&Path<'_>> = None;
        for (at, change) in list.iter().enumerate() {
            let is_of_place = matches!(
                change.kind,
                ChangeKind::Move | ChangeKind::Rename | ChangeKind::Sort
            );
            let is_of_overlay = change.kind == ChangeKind::Resolve
                && (change.old.is_branch() || !matches!(change.new, Shown::Scalar(_)));
            let mut around = (0..=change.path.depth())
                .rev()
                .map(|depth| change.path.head(depth));
            if is_of_place || is_of_overlay || !around.any(|path| self.pattern.matches_path(&path))
            {
                return Err(Incomplete);
            }
            if change.kind == ChangeKind::Remove
                && emptied.is_some_and(|path| is_below(&change.path, path))
            {
                continue;
            }
            // The store lists a bag's content after the bag, unless the content is too large.
            let is_listed = list
                .get(at + 1)
                .is_some_and(|next| is_below(&next.path, &change.path));
            if is_of_content(change) && !is_listed && self.needs_content(change) {
                return Err(Incomplete);
            }
            if self.is_branch && change.old.is_branch() && !change.new.is_branch() {
                emptied = Some(&change.path);
            }
            if is_shown(change) {
                entries.extend(self.entry(change, changes.reason(change)));
            }
        }
        Ok(entries)
    }

    /// Returns whether the reader needs the descendants of the changed bag node. In a branch, removing a bag implies
    /// their removal.
    fn needs_content(&self, change: &WatchedChange) -> bool {
        match self.is_branch {
            true => change.new.is_branch(),
            false => self
                .pattern
                .steps()
                .any(|step| matches!(step, PatternStep::AnyDepth)),
        }
    }

    fn entry(&self, change: &WatchedChange, reason: Option<&str>) -> Option<String> {
        let mut fields = match &change.new {
            _ if change.kind == ChangeKind::Remove => r#","removed":true"#.to_owned(),
            _ if change.kind == ChangeKind::Attributes => String::new(),
            Shown::Absent => String::new(),
            Shown::Scalar(value) => format!(r#","value":{}"#, value_to_json(value)),
            Shown::Branch { nodes } if !self.is_branch => {
                format!(r#","value":{{"$branch":{nodes}}}"#)
            }
            // The changes inside the bag follow as separate entries.
            Shown::Branch { .. } if change.old.is_branch() => String::new(),
            Shown::Branch { .. } if self.form == Form::Typed => {
                r#","value":{"$bag":[]}"#.to_owned()
            }
            Shown::Branch { .. } => r#","value":{}"#.to_owned(),
        };
        if self.form == Form::Typed
            && !change.attributes.is_empty()
            && change.kind != ChangeKind::Remove
        {
            let attributes = change.attributes.iter().map(|own| {
                let value = value_to_json(own.new.as_ref().unwrap_or(&Value::Null));
                format!("{}:{value}", text_to_json(&own.name))
            });
            fields += &format!(r#","attrs":{{{}}}"#, Vec::from_iter(attributes).join(","));
        }
        let path = text_to_json(change.path.as_str());
        let reason = reason.map_or_else(|| "null".to_owned(), text_to_json);
        (!fields.is_empty()).then(|| format!(r#"{{"path":{path}{fields},"reason":{reason}}}"#))
    }
}

/// The store lists the difference between the trees before and after a revision. If a bag with content was written
/// twice, that difference does not apply to the tree that a client has after the first write.
fn check_single_writes(list: &[&WatchedChange]) -> Result<(), Incomplete> {
    let of_content = list.iter().filter(|change| is_of_content(change));
    let bags: BTreeSet<&str> = of_content.map(|change| change.path.as_str()).collect();
    let mut seen = BTreeSet::new();
    let writes = list
        .iter()
        .filter(|change| change.kind != ChangeKind::Attributes);
    let mut of_bags = writes
        .map(|change| change.path.as_str())
        .filter(|path| bags.contains(path));
    match of_bags.all(|path| seen.insert(path)) {
        true => Ok(()),
        false => Err(Incomplete),
    }
}

/// Returns whether the change also added or removed descendants.
fn is_of_content(change: &WatchedChange) -> bool {
    let has_content = |shown: &Shown| matches!(shown, Shown::Branch { nodes } if *nodes > 0);
    change.kind != ChangeKind::Attributes && (has_content(&change.old) || has_content(&change.new))
}

fn is_below(path: &Path<'_>, bag: &Path<'_>) -> bool {
    path.depth() > bag.depth() && path.starts_with(bag)
}
