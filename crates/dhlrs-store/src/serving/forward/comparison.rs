//! One comparison of a tree with the target of a forward: it reads the target, and writes to it, one request at a time.
//!
//! A comparison uses its own session, which this store does not log. After a crash, the comparison safely starts again.

use std::collections::VecDeque;

use dhlrs_bag::{Attributes, Edit, GuardedEdit, Snapshot, SubscriberId, Value};
use dhlrs_clock::{Stamp, Time};
use dhlrs_path::{Path, Pattern};
use dhlrs_wire::{
    Answer, EDITS_MAX, FORWARD_REPAIR, Page, PageCursor, Read, ReadRow, ReadTree, Refusal,
    RefusalKind, Reply, Request, Selection, View,
};

use crate::config::Forward;
use crate::config::outlets::ForwardMode;
use crate::durable::session::SessionId;
use crate::serving::forward::archive::ArchiveFilter;
use crate::serving::forward::content::MatchingPaths;
use crate::serving::forward::outlet::Outlet;
use crate::serving::forward::sender::is_passing;
use crate::serving::forward::translate::node_edit;
use crate::serving::forward::window::Message;

/// The size in bytes at which a message is closed. The last edit may exceed this size.
const MESSAGE_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Look for a bag node that only the target has.
    Check,
    SendValues,
    /// Remove everything that exists only in the target, and send the values.
    MakeEqual,
}

#[derive(Debug)]
pub(super) struct Comparison {
    pub(super) task: Task,
    /// The revision of `tree`.
    pub(super) revision: u64,
    tree: Snapshot,
    forward: Forward,
    stage: Stage,
    has_asked: bool,
    /// The edits that remove bag nodes and attributes which only the target has.
    removals: VecDeque<Edit>,
    unsent: MatchingPaths,
    /// The first refusal of an edit.
    refusal: Option<Refusal>,
}

#[derive(Debug)]
enum Stage {
    /// Reading the target from this page cursor. `None`: the first page is next.
    Reading(Option<PageCursor>),
    Opening,
    Writing {
        session: SessionId,
        counter: u64,
        edits: Vec<GuardedEdit>,
    },
}

pub(super) enum Outcome {
    Continues,
    /// The same request is sent again after a pause.
    Retry(Refusal),
    /// The comparison must begin again.
    Failed(Refusal),
    /// The comparison has ended. The text describes a difference that remains.
    Differs(String),
    Done,
}

impl Comparison {
    pub(super) fn new(task: Task, forward: &Forward, tree: Snapshot, revision: u64) -> Self {
        Self {
            task,
            revision,
            unsent: MatchingPaths::new(&forward.pattern, tree.clone()),
            tree,
            forward: forward.clone(),
            stage: match task {
                Task::SendValues => Stage::Opening,
                Task::Check | Task::MakeEqual => Stage::Reading(None),
            },
            has_asked: false,
            removals: VecDeque::new(),
            refusal: None,
        }
    }

    /// Whether later changes must wait. A check only needs its read to arrive first.
    pub(super) fn holds_messages(&self) -> bool {
        self.task != Task::Check || !self.has_asked
    }

    pub(super) const fn session(&self) -> Option<SessionId> {
        match self.stage {
            Stage::Writing { session, .. } => Some(session),
            _ => None,
        }
    }

    pub(super) fn request(&mut self, now: Time, copy_id: SubscriberId, outlet: &Outlet) -> Request {
        self.has_asked = true;
        match &self.stage {
            Stage::Reading(None) => read(self.selection()),
            Stage::Reading(Some(cursor)) => Request::NextPage(*cursor),
            Stage::Opening => Request::OpenSession,
            Stage::Writing {
                session,
                counter,
                edits,
            } => {
                let mut edits = edits.clone();
                if outlet.mode == ForwardMode::Keep {
                    ArchiveFilter::new(&self.forward, outlet.records.as_ref())
                        .with_whole_bags()
                        .apply(&mut edits);
                }
                let message = Message {
                    edits,
                    reason: Some(FORWARD_REPAIR.to_owned()),
                    stamp: Stamp::new(now.wall_ms, 0).unwrap_or(Stamp::ZERO),
                    cause: vec![copy_id],
                };
                Request::write(message.intent(*session, *counter))
            }
        }
    }

    /// Returns the forward's pattern, translated to the target's paths. If the result is too long for a pattern, no
    /// path below the target path can match.
    fn selection(&self) -> Selection {
        let Forward { pattern, to } = &self.forward;
        let rest = pattern.step_texts().skip(pattern.literal_prefix().depth());
        let steps: Vec<&str> = to.path().step_texts().chain(rest).collect();
        match Pattern::parse(&steps.join(".")) {
            Ok(pattern) => Selection::Pattern(pattern),
            Err(_) => Selection::Path(to.path().borrowed().into_owned()),
        }
    }

    /// Handles the target's answer. `newest` is the store's currently published tree.
    pub(super) fn take_answer(&mut self, answer: Answer, newest: &Snapshot) -> Outcome {
        match (&self.stage, answer) {
            (Stage::Reading(_), Ok(Reply::Page(page))) => self.take_page(&page, newest),
            (Stage::Opening, Ok(Reply::Session { session })) => self.next_message(session, 1),
            (
                &Stage::Writing {
                    session, counter, ..
                },
                answer,
            ) => {
                let refusal = match answer {
                    Ok(Reply::Written(written)) => written.refusals.into_iter().next(),
                    Ok(_) => None,
                    Err(refusal) => match refusal.kind() {
                        RefusalKind::AlreadyApplied { .. } => None,
                        RefusalKind::UnknownSession | RefusalKind::OutOfOrder { .. } => {
                            return Outcome::Failed(refusal);
                        }
                        // The target may not have seen this counter, so no message can follow.
                        RefusalKind::TooLarge => return Outcome::Differs(refusal.to_string()),
                        kind if is_passing(kind) => return Outcome::Retry(refusal),
                        _ => Some(refusal),
                    },
                };
                self.refusal = self.refusal.take().or(refusal);
                self.next_message(session, counter + 1)
            }
            (_, Err(refusal)) => Outcome::Failed(refusal),
            (_, Ok(_)) => Outcome::Failed(Refusal::new(
                RefusalKind::Invalid,
                "the answer does not match the request",
            )),
        }
    }

    fn take_page(&mut self, page: &Page, newest: &Snapshot) -> Outcome {
        for row in &page.rows {
            let Some((here, there)) = self.paths_of(row) else {
                continue;
            };
            if self.task == Task::MakeEqual {
                self.note_removals(row, &here, there);
                continue;
            }
            let is_top_bag = row.value.is_none() && there == *self.forward.to.path();
            if !is_top_bag
                && [&self.tree, newest]
                    .iter()
                    .all(|tree| tree.stored_node(&here).is_none())
            {
                return Outcome::Differs(there.to_string());
            }
        }
        self.stage = match page.next {
            Some(cursor) => Stage::Reading(Some(cursor)),
            None if self.task == Task::Check => return Outcome::Done,
            None => Stage::Opening,
        };
        Outcome::Continues
    }

    /// Returns the paths of a row in the source and at the target. `None`: the forward does not write to that path.
    fn paths_of(&self, row: &ReadRow) -> Option<(Path<'static>, Path<'static>)> {
        let there = Path::parse(&row.name).ok()?.into_owned();
        let rest = there.strip_prefix(self.forward.to.path())?;
        let here = self.forward.pattern.literal_prefix().join(&rest).ok()?;
        self.forward
            .pattern
            .matches_path(&here)
            .then_some((here, there))
    }

    fn note_removals(&mut self, row: &ReadRow, here: &Path<'_>, path: Path<'static>) {
        let is_removed = matches!(self.removals.back(), Some(Edit::Remove { path: above }) if path.strip_prefix(above).is_some());
        // The attributes of a root hold the target's own settings.
        if is_removed || path.is_root() {
            return;
        }
        let node = self.tree.stored_node(here);
        let Some(node) = node.filter(|node| node.stored_value().is_some() == row.value.is_some())
        else {
            return self.removals.push_back(Edit::Remove { path });
        };
        let extra = row
            .attributes
            .iter()
            .filter(|(name, _)| node.attributes().get(name.as_str()).is_none());
        let attributes: Attributes = extra.map(|(name, _)| (name.clone(), Value::Null)).collect();
        if !attributes.is_empty() {
            self.removals
                .push_back(Edit::SetAttributes { path, attributes });
        }
    }

    fn next_message(&mut self, session: SessionId, counter: u64) -> Outcome {
        let mut edits = Vec::new();
        let mut bytes = 0;
        while bytes < MESSAGE_BYTES
            && edits.len() < EDITS_MAX
            && let Some(edit) = self.next_edit()
        {
            bytes += dhlrs_codec::encoded_bytes(&edit, MESSAGE_BYTES).unwrap_or(MESSAGE_BYTES);
            edits.push(edit);
        }
        let outcome = match &self.refusal {
            _ if !edits.is_empty() => Outcome::Continues,
            Some(refusal) => Outcome::Differs(refusal.to_string()),
            None => Outcome::Done,
        };
        self.stage = Stage::Writing {
            session,
            counter,
            edits,
        };
        outcome
    }

    fn next_edit(&mut self) -> Option<GuardedEdit> {
        let removal = self.removals.pop_front().map(GuardedEdit::from);
        removal.or_else(|| {
            self.unsent
                .find_map(|path| node_edit(&self.forward, &self.tree, &path))
        })
    }
}

/// Returns a read of stored values, without the descendants of the selected bag nodes.
pub(super) fn read(selection: Selection) -> Request {
    Request::Read(Box::new(Read {
        selection,
        depth: 0,
        view: View::Stored,
        arguments: Attributes::new(),
        tree: ReadTree::Present,
    }))
}
