//! Warnings about counters and merge policies that do not work as a user expects.

use std::collections::BTreeSet;

use dhlrs_bag::formats::value_to_json;
use dhlrs_bag::{Bag, BagNode, Change, Content, Edit, GuardedEdit, Value};
use dhlrs_path::{Path, Pattern};
use dhlrs_policy::{PolicyBindings, PolicyName};
use dhlrs_reducer::Reducer;
use dhlrs_wire::{Intent, Note, NoteKind, WriteOrigin};

use crate::kinds::replicated::replica::Replica;
use crate::port::{Output, Outputs};

#[derive(Debug, Default)]
pub(super) struct MergeWarnings {
    /// The warnings that are not in the log yet.
    due: Vec<String>,
    /// The policies for which this process has already warned about a missing function.
    lacking: BTreeSet<PolicyName>,
    /// The patterns that are bound to a policy but match a bag, each with that bag's path.
    pub(super) naming_bags: Vec<(Pattern, Path<'static>)>,
    /// The number of copied writes that lost to an existing value under a policy.
    outranked_copies: u64,
}

impl MergeWarnings {
    /// Records the bags that one write has cleared together with their shares.
    pub(super) fn note_cleared(&mut self, bags: &[Path<'static>]) {
        let [first, others @ ..] = bags else { return };
        let first = if first.is_root() {
            "the root"
        } else {
            first.as_str()
        };
        let others = match others.len() {
            0 => String::new(),
            count => format!(" (and {count} more)"),
        };
        self.due.push(format!(
            "{first}{others} was cleared and rewritten, because the change exceeds a limit or the grant, or moves \
             list items. This bypasses the merge policies of its fields, and a concurrent add can double a counter \
             among them. To avoid this, write its fields one by one"
        ));
    }

    /// Records that a policy preferred the existing value to a write from a forward or a topic. This is normal in a
    /// store that collects maxima, so the warnings become less frequent.
    pub(super) fn note_outranked_copy(&mut self, path: &Path<'_>) {
        self.outranked_copies += 1;
        if self.outranked_copies.is_power_of_two() {
            self.due.push(format!(
                "a policy keeps the value of {path} and ignores a forwarded value, so this store and the sender \
                 differ at that path. Ignored writes since the start: {}",
                self.outranked_copies
            ));
        }
    }

    /// Looks for bags that a policy's pattern matches: among the changes of a write, or in the whole tree after a new
    /// binding. Each pattern gets one warning.
    pub(super) fn note_written(&mut self, bag: &Bag, changes: &[Change]) {
        let mut of_bags = changes
            .iter()
            .filter(|change| change.new.is_branch())
            .peekable();
        if of_bags.peek().is_none() {
            return;
        }
        let bindings = PolicyBindings::of_root(bag.root().attributes());
        (self.naming_bags)
            .retain(|(known, _)| bindings.iter().any(|(pattern, _)| pattern == known));
        for (pattern, policy) in bindings.iter() {
            if !PolicyBindings::passes_over_bags(pattern, policy)
                || self.naming_bags.iter().any(|(known, _)| known == pattern)
            {
                continue;
            }
            if let Some(found) = of_bags
                .clone()
                .find_map(|change| named_bag(bag, change, pattern))
            {
                self.naming_bags.push((pattern.clone(), found.clone()));
                self.due.push(format!(
                    "the policy `{policy}` of {pattern} has no effect on {found}, which is a bag: bind the policy to \
                     the bag's values, such as {pattern}.FIELD, or write the bag as one value"
                ));
            }
        }
    }

    pub(super) fn emit(&mut self, reducer: &Reducer, out: &mut Outputs) {
        out.extend(self.due.drain(..).map(Output::Warning));
        for name in reducer.lacking_policies() {
            if !self.lacking.contains(name) {
                self.lacking.insert(name.clone());
                out.push(Output::Warning(format!(
                    "this process has no function for the policy `{name}`: concurrent values under that policy appear as conflicts here"
                )));
            }
        }
    }
}

/// The note for the writer of a value that a policy has ignored.
pub(super) fn overruled_note(bag: &Bag, path: &Path<'_>, kept: &Value) -> Option<Note> {
    let bindings = PolicyBindings::of_root(bag.root().attributes());
    let policy = bindings.policy_at(path)?;
    let kind = match policy.as_str() {
        "first" => NoteKind::Overruled,
        "max" | "min" => NoteKind::TextAmongNumbers,
        _ => return None,
    };
    let message = format!(
        "the policy `{policy}` has ignored the write: `{path}` stays {}",
        value_to_json(kept)
    );
    Some(Note::new(kind, path, message))
}

/// The note for a caller whose `set` of one value has written nothing, in a store that others write too. A saved record
/// gets none: it is meant to write only its differences.
pub(super) fn unchanged_note(replica: &Replica, intent: &Intent) -> Option<Note> {
    let [
        GuardedEdit {
            edit:
                Edit::Set {
                    path,
                    content: Some(Content::Value(_)),
                    ..
                },
            ..
        },
    ] = &intent.edits[..]
    else {
        return None;
    };
    let mut feeds = replica.feeds.set().frontier();
    let is_shared = feeds.any(|(feed, _)| !replica.written.contains_key(&feed));
    (is_shared && intent.origin() == WriteOrigin::Caller).then(|| {
        let message = format!("nothing was written, because `{path}` already has this value here. This replica is offline, so an earlier write at another replica can still win");
        Note::new(NoteKind::UnchangedOffline, path, message)
    })
}

/// Returns a bag that matches the pattern, and that the change has written or bound to a policy.
fn named_bag(bag: &Bag, change: &Change, pattern: &Pattern) -> Option<Path<'static>> {
    let is_binding = |name| change.attributes.iter().any(|written| written.name == name);
    let binds = change.path.is_root() && PolicyBindings::attribute(pattern).is_ok_and(is_binding);
    if !(binds || dhlrs_trigger::touches_below(change)) || !pattern.intersects_subtree(&change.path)
    {
        return None;
    }
    let top = bag.node_by_id(change.id)?;
    let nodes = std::iter::once(top).chain(top.stored_walk().map(|visited| visited.node));
    let mut bags = nodes.filter(BagNode::is_bag).map(|node| node.path());
    bags.find(|path| pattern.matches_path(path))
}
