//! The paths at which the target of a forward has refused changes. A comparison retries them with their latest content.
//!
//! A retry of only these paths is safe to repeat. An automatic repair of everything is not: after a restore of the
//! source, it would replace the target's newer values.

use std::collections::BTreeMap;

use dhlrs_bag::{Content, Edit, GuardedEdit, Position, Precondition, Value};
use dhlrs_path::Path;
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::durable::gap::{from_cursor, to_cursor};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::messages::written_path;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{Answer, REFUSED_PATHS_MAX, RefusalKind, Reply};
use serde::{Deserialize, Serialize};

/// How a subtree is sent. Each variant includes the effect of the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Resend {
    /// Only the order of the top's children is sent, once no other path below the top is refused.
    Order,
    /// The target writes only the data that it lacks.
    Lacking,
    Values,
    /// The subtree is removed first.
    Whole,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Refusals {
    /// The tops of the refused subtrees, as paths of the target.
    pub(super) paths: BTreeMap<Path<'static>, Resend>,
    /// The message of the refusal that has last added a path.
    reason: String,
    /// Whether refused changes cannot be retried, and no gap says so yet.
    pub(super) has_lost: bool,
    is_unlogged: bool,
}

type Stored = (Vec<(String, Resend)>, String);

impl Refusals {
    /// Reads the logged refusals.
    pub(super) fn logged(id: ForwardId, head: &Head) -> Self {
        let stored = head.topics.get(&id).map(from_cursor::<Stored>);
        let has_lost = matches!(stored, Some(Err(_)));
        let (paths, reason) = stored.and_then(Result::ok).unwrap_or_default();
        let parsed =
            |(text, resend): (String, _)| Some((Path::parse(&text).ok()?.into_owned(), resend));
        Self {
            paths: paths.into_iter().filter_map(parsed).collect(),
            reason,
            has_lost,
            is_unlogged: has_lost,
        }
    }

    /// Logs the refusals if they have changed.
    pub(super) fn log(&mut self, id: impl FnOnce() -> ForwardId, state: &mut State) {
        if !std::mem::take(&mut self.is_unlogged) {
            return;
        }
        let publication = id();
        let paths = self.paths.iter();
        let paths = paths.map(|(path, resend)| (path.to_string(), *resend));
        let stored: Stored = (paths.collect(), self.reason.clone());
        let cursor = (!self.paths.is_empty()).then(|| to_cursor(&stored));
        if cursor.as_ref() != state.head.topics.get(&publication) {
            state.log_and_replay(cursor.map_or(Record::TopicEnded { publication }, |cursor| {
                Record::Topic {
                    publication,
                    cursor,
                }
            }));
        }
    }

    /// Lets the refusals be logged again, after a failed sync.
    pub(super) const fn mark_unlogged(&mut self) {
        self.is_unlogged = true;
    }

    /// Adds the edits of a message that its answer refuses. If the answer names no paths, those are all edits.
    pub(super) fn add(&mut self, edits: &[GuardedEdit], answer: &Answer) {
        let (named, refusal) = match answer {
            Ok(Reply::Written(written)) => (&written.refused[..], written.refusals.last()),
            // A retry has a new cause, so it would restart the loop.
            Err(refusal) if refusal.kind() != RefusalKind::Loop => (&[][..], Some(refusal)),
            _ => return,
        };
        let reason = refusal.map_or_else(String::new, |own| own.without_edit().to_string());
        let named = Vec::from_iter(named.iter().filter_map(|text| Path::parse(text).ok()));
        for edit in edits {
            let path = written_path(&edit.edit);
            if named.is_empty() || named.iter().any(|top| path.starts_with(top)) {
                let resend = resend(edit);
                let bag = path.parent().filter(|_| resend == Resend::Order);
                self.insert(bag.unwrap_or(path.borrowed()).into_owned(), resend, &reason);
            }
        }
    }

    /// Removes the edits that write a part of a refused path, so that the retry sends them. An edit that replaces the path
    /// stays, with the new content. Returns whether an edit was removed.
    pub(super) fn take_over(&mut self, edits: &mut Vec<GuardedEdit>) -> bool {
        let count = edits.len();
        let mut replaced: Option<Path<'static>> = None;
        edits.retain(|guarded| {
            let path = written_path(&guarded.edit);
            let resend = resend(guarded);
            if resend == Resend::Order || replaced.as_ref().is_some_and(|top| path.starts_with(top))
            {
                return true;
            }
            let replaces = matches!(
                guarded.edit,
                Edit::Remove { .. }
                    | Edit::Clear { .. }
                    | Edit::Set {
                        content: Some(_),
                        ..
                    }
            );
            let is_part = self.paths.iter().any(|(top, own)| {
                *own != Resend::Order
                    && path.starts_with(top)
                    && (!replaces || top.depth() < path.depth())
            });
            if is_part {
                self.insert(path.into_owned(), resend, &self.reason.clone());
            } else if replaces {
                replaced = Some(path.into_owned());
            }
            !is_part
        });
        edits.len() < count
    }

    /// Adds the bags in which a message places a child beside a refused one. The target may have ignored that placement.
    pub(super) fn add_disordered(&mut self, edits: &[GuardedEdit]) {
        if self.paths.is_empty() {
            return;
        }
        for GuardedEdit { edit, .. } in edits {
            if let Edit::Move {
                path,
                position: Some(Position::AfterLabel(label) | Position::BeforeLabel(label)),
                ..
            } = edit
                && let Some(bag) = path.parent()
                && bag
                    .child(label.as_str())
                    .is_ok_and(|sibling| self.has_content_at(&sibling))
            {
                self.insert(bag.into_owned(), Resend::Order, &self.reason.clone());
            }
        }
    }

    pub(super) fn has_content_at(&self, path: &Path<'static>) -> bool {
        self.paths
            .get(path)
            .is_some_and(|resend| *resend != Resend::Order)
    }

    /// Returns the paths whose content was refused, and not only their order.
    pub(super) fn contents(&self) -> impl Iterator<Item = &Path<'static>> {
        self.paths.keys().filter(|path| self.has_content_at(path))
    }

    /// Applies the result of a comparison, which has sent the paths `tried`, and has got the refusals `again`.
    pub(super) fn replace(&mut self, tried: &Self, again: Self) {
        self.is_unlogged = true;
        self.paths
            .retain(|path, resend| tried.paths.get(path) != Some(&*resend));
        for (path, resend) in again.paths {
            self.insert(path, resend, &again.reason);
        }
        self.has_lost |= again.has_lost;
    }

    /// Whether a retry has at least this effect at a path.
    pub(super) fn covers(&self, path: &Path<'_>, resend: Resend) -> bool {
        self.paths.iter().any(|(top, own)| {
            let reaches = *own != Resend::Order || top.depth() == path.depth();
            *own >= resend && reaches && path.starts_with(top)
        })
    }

    fn insert(&mut self, path: Path<'static>, resend: Resend, reason: &str) {
        if self.has_lost || self.covers(&path, resend) {
            return;
        }
        self.is_unlogged = true;
        reason.clone_into(&mut self.reason);
        self.paths.insert(path, resend);
        if self.paths.len() > REFUSED_PATHS_MAX {
            self.clear();
            self.has_lost = true;
        }
    }

    pub(super) fn clear(&mut self) {
        self.is_unlogged = true;
        self.paths.clear();
    }

    /// Whether an edit writes at, below or above a refused path.
    pub(super) fn concerns(&self, edits: &[GuardedEdit]) -> bool {
        let mut written = edits.iter().map(|edit| written_path(&edit.edit));
        !self.paths.is_empty()
            && written.any(|path| {
                self.contents()
                    .any(|top| path.starts_with(top) || top.starts_with(&path))
            })
    }

    /// Describes the refusals for people. `None`: there are none.
    pub(super) fn describe(&self) -> Option<String> {
        let first = self.contents().chain(self.paths.keys()).next()?;
        let others = match self.contents().skip(1).count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        let colon = if self.reason.is_empty() { "" } else { ": " };
        Some(format!(
            "the source retries the changes that the target has refused at `{first}`{others}{colon}{}",
            self.reason
        ))
    }
}

/// Returns how a refused edit is retried.
fn resend(guarded: &GuardedEdit) -> Resend {
    match &guarded.edit {
        Edit::Move { .. } => Resend::Order,
        _ if guarded.precondition == Some(Precondition::Missing) => Resend::Lacking,
        Edit::Remove { .. }
        | Edit::Clear { .. }
        | Edit::Set {
            content: Some(Content::Branch(_)),
            ..
        } => Resend::Whole,
        // A Null removes an attribute, which the values of a bag would not do.
        Edit::Merge { branch, .. }
            if let [row] = branch.rows()
                && row.attributes.iter().any(|(_, own)| *own == Value::Null) =>
        {
            Resend::Whole
        }
        _ => Resend::Values,
    }
}
