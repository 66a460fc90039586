//! One comparison of a tree with the target of a forward: it reads the target, and writes to it, one request at a time.
//!
//! A comparison uses its own session, which this store does not log. After a crash, the comparison safely starts again.

use std::collections::VecDeque;

use dhlrs_bag::{
    Attributes, BagNode, Edit, GuardedEdit, Position, Precondition, Snapshot, SubscriberId, Value,
};
use dhlrs_clock::{Stamp, Time};
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::config::shard::Shard;
use dhlrs_store_core::durable::gap::Goal;
use dhlrs_store_core::durable::session::SessionId;
use dhlrs_store_core::edits::messages::written_path;
use dhlrs_store_core::edits::placement::{Side, is_placement, sibling, stored_children};
use dhlrs_wire::{
    Answer, EDITS_MAX, FORWARD_REPAIR, PAGE_BYTES_MAX, Page, PageCursor, Read, ReadRow, ReadTree,
    Refusal, RefusalKind, Reply, Request, Selection, View,
};

use crate::forward::archive::ArchiveFilter;
use crate::forward::content::MatchingPaths;
use crate::forward::order::placement;
use crate::forward::outlet::Outlet;
use crate::forward::refusals::{Refusals, Resend};
use crate::forward::sender::is_passing;
use crate::forward::translate::{Translation, node_edit, replace_bag};
use crate::forward::window::Message;

/// The size in bytes from which the first message may end. A slow link must carry it in time.
const MESSAGE_BYTES_MIN: usize = 1 << 10;
/// The size in bytes from which a message may end, after quick answers.
const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// A subtree of up to this many bytes is never cut between messages, because the target may check it as one record.
const UNCUT_BYTES_MAX: usize = 8 << 10;
/// A smaller edit counts as this many bytes, so that a message has at most [`EDITS_MAX`] edits.
const EDIT_BYTES_MIN: usize = PAGE_BYTES_MAX / EDITS_MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    /// Look for a bag node that only the target has.
    Check,
    /// The first copy: send the values, of which the target writes those that it lacks. A due check comes first.
    Fill,
    /// Send the latest content of the refused paths.
    Retry,
    /// Send the values. Unless the target is an archive, also make each list and record equal, and run the check.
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
    translation: Translation,
    /// The records of an archive. Its target decides about each of them as a whole.
    records: Option<Pattern>,
    shard: Option<Shard>,
    stage: Stage,
    /// Whether the comparison begins by reading the target.
    reads: bool,
    /// Whether the reading only looks for the data of an earlier source, so that the target may refuse it.
    is_optional: bool,
    has_asked: bool,
    /// The removals and placements that precede the next bag node.
    queued: VecDeque<Edit>,
    /// The subtrees to send, by their paths in the source.
    subtrees: Vec<(Path<'static>, Resend)>,
    /// The number of subtrees that were begun.
    begun: usize,
    /// The rest of the last subtree that was begun.
    unsent: Option<(MatchingPaths, Resend)>,
    /// The edits that follow the current message, each with its size in bytes.
    ahead: VecDeque<(GuardedEdit, usize)>,
    /// The size in bytes from which the next message may end.
    message_bytes: usize,
    /// The earlier refusals that this comparison settles.
    pub(super) tried: Refusals,
    /// The refusals of this comparison's own edits.
    pub(super) refusals: Refusals,
    /// The first value that the target has kept, because it differs.
    pub(super) difference: Option<Refusal>,
    /// The first bag node that only the target has, and that a repair leaves there.
    pub(super) foreign: Option<String>,
    /// Whether a repair could not read the target. It then rewrites each list and record.
    pub(super) is_blind: bool,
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
    /// The check has ended. The text is the path of a bag node that only the target has.
    Checked(Option<String>),
    Done,
}

impl Comparison {
    pub(super) fn new(
        task: Task,
        forward: &Forward,
        translation: Translation,
        outlet: &Outlet,
        tree: Snapshot,
        revision: u64,
    ) -> Self {
        let top = forward.pattern.literal_prefix().into_owned();
        let mut tried = outlet.refusals.clone();
        tried.paths.retain(|top, resend| match task {
            Task::Check | Task::Fill => false,
            Task::Retry if *resend == Resend::Order => {
                !outlet.refusals.contents().any(|path| path.starts_with(top))
            }
            Task::Retry | Task::SendValues | Task::MakeEqual => true,
        });
        let mut subtrees = match task {
            Task::Check => Vec::new(),
            Task::Fill => vec![(top, Resend::Lacking)],
            Task::Retry => refused_subtrees(forward, &tried, &tree),
            Task::SendValues => {
                // The values alone would not repeat a refused removal.
                let mut subtrees = refused_subtrees(forward, &tried, &tree);
                subtrees.retain(|(_, resend)| *resend == Resend::Whole);
                subtrees.push((top, Resend::Values));
                subtrees
            }
            Task::MakeEqual => vec![(top, Resend::Values)],
        };
        let mut refusals = Refusals::default();
        // The source has removed a record that its archive has never accepted.
        let record_depth = (outlet.records.as_ref()).map_or(usize::MAX, |own| own.steps().count());
        refusals.has_lost = task == Task::Retry
            && outlet.mode == ForwardMode::Keep
            && subtrees.iter().any(|(path, resend)| {
                let record = path.head(path.depth().min(record_depth));
                *resend != Resend::Order && tree.stored_node(&record).is_none()
            });
        // The archive may have refused a change because it has an earlier source's record, so it needs the whole record.
        for (path, resend) in subtrees.iter_mut().filter(|_| task == Task::Retry) {
            let record = path.head(path.depth().min(record_depth)).into_owned();
            if (outlet.records.as_ref()).is_some_and(|own| own.matches_path(&record)) {
                (*path, *resend) = (record, Resend::Values);
            }
        }
        subtrees.dedup();
        let mut comparison = Self {
            task,
            revision,
            tree,
            forward: forward.clone(),
            translation,
            shard: outlet.shard,
            records: outlet.records.clone(),
            stage: Stage::Opening,
            reads: matches!(task, Task::Check | Task::MakeEqual)
                || task == Task::SendValues && outlet.mode != ForwardMode::Keep
                || task == Task::Fill && outlet.gaps.goal == Some(Goal::Check),
            is_optional: outlet.gaps.goal == Some(Goal::Check),
            has_asked: false,
            queued: VecDeque::new(),
            subtrees,
            begun: 0,
            unsent: None,
            ahead: VecDeque::new(),
            // A check may need several refused paths in one message.
            message_bytes: if task == Task::Retry {
                PAGE_BYTES_MAX / 2
            } else {
                MESSAGE_BYTES_MIN
            },
            tried,
            refusals,
            difference: None,
            foreign: None,
            is_blind: false,
        };
        comparison.rewind();
        comparison
    }

    /// Lets a first copy begin again with the same tree.
    pub(super) fn rewind(&mut self) {
        self.stage = if self.reads {
            Stage::Reading(None)
        } else {
            Stage::Opening
        };
        self.begun = 0;
        self.unsent = None;
        self.queued.clear();
        self.ahead.clear();
    }

    /// Leaves the due check of a first copy to a later comparison.
    pub(super) fn postpone_check(&mut self) {
        self.reads = false;
        self.stage = Stage::Opening;
    }

    /// Lets the next messages be larger, after a quick answer.
    pub(super) fn widen(&mut self) {
        if self.message_bytes < MESSAGE_BYTES_MAX {
            self.message_bytes *= 4;
        }
    }

    pub(super) const fn is_opening(&self) -> bool {
        matches!(self.stage, Stage::Opening)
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
        // The changes up to the tree's revision may have added refusals since the retry was planned.
        if self.task == Task::Retry && !self.has_asked {
            *self = Self::new(
                self.task,
                &self.forward,
                self.translation.clone(),
                outlet,
                self.tree.clone(),
                self.revision,
            );
        }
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
                // At a refused path, the target differs only because it lacks this forward's own change.
                for GuardedEdit { edit, precondition } in &mut edits {
                    precondition
                        .take_if(|_| outlet.refusals.covers(&written_path(edit), Resend::Values));
                }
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

    /// Handles the target's answer. `newest` is the store's currently published tree, and `refused` has the forward's
    /// refused paths.
    pub(super) fn take_answer(
        &mut self,
        answer: Answer,
        newest: &Snapshot,
        refused: &Refusals,
    ) -> Outcome {
        match (&self.stage, answer) {
            (Stage::Reading(_), Ok(Reply::Page(page))) => self.take_page(&page, newest, refused),
            (Stage::Reading(_), Err(refusal))
                if self.task == Task::SendValues
                    && (matches!(refusal.kind(), RefusalKind::Denied | RefusalKind::Timeout)
                        || !is_passing(refusal.kind())) =>
            {
                self.is_blind = true;
                self.end_reading(Outcome::Continues)
            }
            // A key without read permission cannot run the check.
            (Stage::Reading(_), Err(refusal))
                if self.is_optional
                    && (refusal.kind() == RefusalKind::Denied || !is_passing(refusal.kind())) =>
            {
                self.end_reading(Outcome::Checked(None))
            }
            // The check follows later, because the link may be too slow for it.
            (Stage::Reading(_), Err(refusal))
                if self.task == Task::Fill && refusal.kind() == RefusalKind::Timeout =>
            {
                self.end_reading(Outcome::Continues)
            }
            (Stage::Opening, Ok(Reply::Session { session })) => self.next_message(session, 1),
            (Stage::Writing { .. }, answer) => self.take_written(answer),
            (_, Err(refusal)) => Outcome::Failed(refusal),
            (_, Ok(_)) => Outcome::Failed(Refusal::new(
                RefusalKind::Invalid,
                "the answer does not match the request",
            )),
        }
    }

    fn take_written(&mut self, answer: Answer) -> Outcome {
        let Stage::Writing {
            session,
            counter,
            edits,
        } = &mut self.stage
        else {
            return Outcome::Continues;
        };
        let is_refused = match &answer {
            Ok(Reply::Written(written)) => {
                let difference = written.refusals.first().filter(|refusal| {
                    refusal.kind() == RefusalKind::Exists
                        && edits.iter().any(|edit| edit.precondition.is_some())
                });
                self.difference = self.difference.take().or_else(|| difference.cloned());
                written.skipped > u64::from(difference.is_some())
            }
            Ok(_) => false,
            Err(refusal) => match refusal.kind() {
                RefusalKind::UnknownSession | RefusalKind::OutOfOrder { .. } => {
                    return Outcome::Failed(refusal.clone());
                }
                // The target may not have seen this counter, so the message is sent again without edits.
                RefusalKind::TooLarge if !edits.is_empty() => {
                    self.refusals.add(&std::mem::take(edits), &answer);
                    return Outcome::Continues;
                }
                kind if is_passing(kind) => return Outcome::Retry(refusal.clone()),
                _ => true,
            },
        };
        if is_refused {
            self.refusals.add(edits, &answer);
        }
        self.refusals.add_disordered(edits);
        let (session, counter) = (*session, *counter);
        self.next_message(session, counter + 1)
    }

    fn end_reading(&mut self, outcome: Outcome) -> Outcome {
        self.postpone_check();
        outcome
    }

    fn take_page(&mut self, page: &Page, newest: &Snapshot, refused: &Refusals) -> Outcome {
        for row in &page.rows {
            let Some((here, there)) = self.paths_of(row) else {
                continue;
            };
            if (self.shard).is_some_and(|shard| shard.may_be_of_another(&self.tree, &here)) {
                continue;
            }
            let is_unit = |depth| self.translation.is_unit(&self.tree, &here.head(depth));
            if self.task == Task::MakeEqual
                || self.task == Task::SendValues && (0..=here.depth()).any(is_unit)
            {
                self.note_removals(row, &here, there);
                continue;
            }
            let is_top_bag = row.value.is_none() && there == *self.forward.to.path();
            // A bag node whose removal was refused comes from this source.
            if !is_top_bag
                && !refused.covers(&there, Resend::Whole)
                && [&self.tree, newest]
                    .iter()
                    .all(|tree| tree.stored_node(&here).is_none())
            {
                if self.task != Task::SendValues {
                    return self.end_reading(Outcome::Checked(Some(there.to_string())));
                }
                self.foreign.get_or_insert_with(|| there.to_string());
            }
        }
        self.stage = match page.next {
            Some(cursor) => Stage::Reading(Some(cursor)),
            None if matches!(self.task, Task::Check | Task::Fill) => {
                return self.end_reading(Outcome::Checked(None));
            }
            None => Stage::Opening,
        };
        Outcome::Continues
    }

    /// Returns the paths of a row in the source and at the target. `None`: the forward does not write to that path.
    fn paths_of(&self, row: &ReadRow) -> Option<(Path<'static>, Path<'static>)> {
        let there = Path::parse(&row.name).ok()?.into_owned();
        let here = self.forward.path_at_source(&there)?;
        self.forward
            .pattern
            .matches_path(&here)
            .then_some((here, there))
    }

    fn note_removals(&mut self, row: &ReadRow, here: &Path<'_>, path: Path<'static>) {
        let is_removed = matches!(self.queued.back(), Some(Edit::Remove { path: above }) if path.strip_prefix(above).is_some());
        // The attributes of a root hold the target's own settings.
        if is_removed || path.is_root() {
            return;
        }
        let node = self.tree.stored_node(here);
        let Some(node) = node.filter(|node| node.stored_value().is_some() == row.value.is_some())
        else {
            return self.queued.push_back(Edit::Remove { path });
        };
        let extra = row
            .attributes
            .iter()
            .filter(|(name, _)| node.attributes().get(name.as_str()).is_none());
        let attributes: Attributes = extra.map(|(name, _)| (name.clone(), Value::Null)).collect();
        if !attributes.is_empty() {
            self.queued
                .push_back(Edit::SetAttributes { path, attributes });
        }
    }

    fn next_message(&mut self, session: SessionId, counter: u64) -> Outcome {
        let count = self.look_ahead();
        let edits = Vec::from_iter(self.ahead.drain(..count).map(|(edit, _)| edit));
        self.stage = Stage::Writing {
            session,
            counter,
            edits,
        };
        if count == 0 {
            Outcome::Done
        } else {
            Outcome::Continues
        }
    }

    /// Returns the number of edits in the next message. From its least size on, the message ends before the edit that is
    /// nearest to the root. That edit is in no subtree that is smaller than the searched range.
    fn look_ahead(&mut self) -> usize {
        let bytes_max = self.message_bytes + self.message_bytes.max(UNCUT_BYTES_MAX);
        let mut bytes = 0;
        let mut end: Option<(usize, usize)> = None;
        for count in 0.. {
            if count == self.ahead.len() {
                let Some(edit) = self.next_edit() else {
                    return count;
                };
                let size =
                    dhlrs_codec::encoded_bytes(&edit, PAGE_BYTES_MAX).unwrap_or(PAGE_BYTES_MAX);
                self.ahead.push_back((edit, size.max(EDIT_BYTES_MIN)));
            }
            let (edit, size) = &self.ahead[count];
            if bytes >= self.message_bytes {
                // A placement belongs to the bag node before it.
                let depth = if is_placement(&edit.edit) {
                    usize::MAX
                } else {
                    written_path(&edit.edit).depth()
                };
                end = Some(end.map_or((depth, count), |end| end.min((depth, count))));
            }
            if bytes >= bytes_max {
                break;
            }
            bytes += size;
        }
        end.map_or(0, |(_, count)| count)
    }

    fn next_edit(&mut self) -> Option<GuardedEdit> {
        loop {
            if let Some(edit) = self.queued.pop_front() {
                return Some(edit.into());
            }
            if let Some((paths, resend)) = &mut self.unsent
                && let Some(path) = paths.next()
            {
                let Some(mut edit) = node_edit(&self.forward, &self.tree, &path) else {
                    continue;
                };
                let archive = ArchiveFilter::new(&self.forward, self.records.as_ref());
                let is_record = archive.depth_in_record(&written_path(&edit.edit)).is_some();
                if *resend == Resend::Lacking && !is_record {
                    edit.precondition = Some(Precondition::Missing);
                }
                if self.is_blind && self.translation.is_unit(&self.tree, &path) {
                    replace_bag(&mut edit.edit);
                }
                self.queue_placements(&path);
                return Some(edit);
            }
            let (top, resend) = self.subtrees.get(self.begun)?.clone();
            self.begun += 1;
            if resend == Resend::Order {
                let bag = self.tree.stored_node(&top);
                let children = bag.iter().flat_map(stored_children);
                let placements =
                    children.filter_map(|child| placement(&self.forward, child, Side::After));
                self.queued.extend(placements.map(|guarded| guarded.edit));
                continue;
            }
            match self
                .forward
                .path_at_target(&top)
                .filter(|_| resend == Resend::Whole)
            {
                Some(path) if path.is_root() => self.queued.push_back(Edit::Clear { path }),
                Some(path) => self.queued.push_back(Edit::Remove { path }),
                None => {}
            }
            let paths = MatchingPaths::below(&self.forward.pattern, self.tree.clone(), top);
            self.unsent = Some((paths, resend));
        }
    }

    /// Puts a bag node after its predecessor. A retried one also goes before the next sibling that the target has.
    fn queue_placements(&mut self, path: &Path<'_>) -> Option<()> {
        let node = self.tree.stored_node(path)?;
        let after = placement(&self.forward, node, Side::After);
        self.queued.extend(after.map(|guarded| guarded.edit));
        let is_retried = |node: &BagNode<'_>| {
            let there = self.forward.path_at_target(&node.path());
            there.is_some_and(|there| self.tried.has_content_at(&there))
        };
        // Below the top, the later siblings are not in their places yet.
        let (top, _) = self.subtrees.get(self.begun.checked_sub(1)?)?;
        if self.task == Task::Retry && top.depth() == path.depth() {
            let is_sent = |node: &BagNode<'_>| self.forward.pattern.matches_path(&node.path());
            let next = sibling(node, Side::Before);
            let mut later = std::iter::successors(next, |node| sibling(*node, Side::Before));
            let anchor = later
                .find(|node| !is_retried(node) && is_sent(node))?
                .label()
                .clone();
            let path = self.forward.path_at_target(path)?;
            let (to, position) = (path.clone(), Some(Position::BeforeLabel(anchor)));
            self.queued.push_back(Edit::Move { path, to, position });
        }
        Some(())
    }
}

/// Returns the source's paths of refused changes, in the order of the tree.
fn refused_subtrees(
    forward: &Forward,
    refusals: &Refusals,
    tree: &Snapshot,
) -> Vec<(Path<'static>, Resend)> {
    let paths = refusals.paths.iter();
    let mut subtrees = Vec::from_iter(
        paths.filter_map(|(there, resend)| Some((forward.path_at_source(there)?, *resend))),
    );
    subtrees.sort_by_cached_key(|(path, _)| {
        let index = |depth| Some(tree.stored_node(&path.head(depth))?.index());
        Vec::from_iter((1..=path.depth()).map(index))
    });
    subtrees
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
