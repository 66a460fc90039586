//! The target of a forward that keeps removed data: a new source's records do not replace those of an earlier source.
//!
//! The store logs its revision when it meets a source. A record with an older bag node comes from an earlier source, so no
//! state per record is needed.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Edit, GuardedEdit, Label, MsgId, marks};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_wire::{Answer, ArchivedRecords, Extra, Intent, Refusal, RefusalKind, Reply};

use crate::durable::cursor::ForwardId;
use crate::machine::Store;
use crate::request::Caller;
use crate::serving::forward::archive::{digest_of_edits, digest_of_node};
use crate::serving::forward::echo::written_path;
use crate::serving::forward::named;
use crate::serving::forward::sources::{Source, is_open, source_id};
use crate::write::apply::Judged;
use crate::write::commit::log_judged;

impl Store {
    /// Like [`execute`](Self::execute). If the intent is a message to an archive, first moves the differing records of
    /// earlier sources out of its way.
    ///
    /// The moves are a write of their own. If a crash loses only the message, its retry finds nothing more to move.
    pub(super) fn execute_request(
        &mut self,
        now: Time,
        caller: &Caller,
        intent: &Intent,
        session: Option<MsgId>,
    ) -> Answer {
        let Some((id, records)) = archived(intent) else {
            return self.execute(now, caller, intent, session);
        };
        let mut source = Source::of(&self.state.head, &id);
        source.meet(&self.state.head, records);
        source.save(&mut self.state, id, now.wall_ms);
        let mut message = intent.clone();
        let moved = self
            .plan_moves(caller, &source, records, &mut message.edits)
            .and_then(|moves| self.move_records(now, caller, intent, moves));
        let siblings = match moved {
            Ok(siblings) => siblings,
            Err(refusal) => {
                let judged = Judged::refused(refusal.without_edit(), session);
                for record in judged.records.into_iter().flatten() {
                    log_judged(&mut self.state, record);
                }
                return judged.result;
            }
        };
        if !siblings.is_empty() {
            siblings.iter().for_each(|path| source.note_move(path));
            source.save(&mut self.state, id, now.wall_ms);
        }
        let answer = self.execute(now, caller, &message, session);
        self.with_moves(intent, answer)
    }

    /// Puts the count of moved records into the answer to a message, so that the source asks for them.
    pub(super) fn with_moves(&self, intent: &Intent, mut answer: Answer) -> Answer {
        if let (Some((id, _)), Ok(Reply::Written(outcome))) = (archived(intent), &mut answer) {
            let moves = Source::of(&self.state.head, &id).moves;
            outcome.receipt = is_open(&moves).then(|| moves.count.to_string());
        }
        answer
    }

    /// Returns each record that must move, with its new path. Edits that would replace an equal record lose their content.
    fn plan_moves(
        &self,
        caller: &Caller,
        source: &Source,
        records: &ArchivedRecords,
        edits: &mut [GuardedEdit],
    ) -> Result<Vec<(Path<'static>, Path<'static>)>, Refusal> {
        let mut moves = Vec::new();
        // The paths that the message writes, once a sibling is needed, and the siblings.
        let mut taken = BTreeSet::new();
        for &start in &records.starts {
            let Some(path) = edits.get(start).map(|own| own.edit.path().clone()) else {
                continue;
            };
            let old = self.state.head.bag.stored_node(&path);
            let Some(old) = old.filter(|old| is_earlier(*old, source)) else {
                continue;
            };
            let digest = digest_of_node(old, &path);
            let is_last = records.starts.last() == Some(&start);
            if digest == digest_of_edits(&edits[start..], &path)
                || is_last && records.last_digest == Some(digest)
            {
                if let GuardedEdit {
                    edit: Edit::Set { content, .. },
                    precondition: None,
                } = &mut edits[start]
                {
                    *content = None;
                }
                continue;
            }
            if taken.is_empty() {
                taken.extend(edits.iter().map(|own| written_path(&own.edit).to_string()));
            }
            // The sibling of a scope is outside the caller's rights.
            let sibling = free_sibling(old, &taken).filter(|_| !caller.scopes.contains(&path));
            let sibling = sibling.ok_or_else(|| {
                let message = format!(
                    "cannot move `{path}`, which an earlier source has archived, to a sibling: rename or remove it"
                );
                Refusal::new(RefusalKind::Exists, message)
            })?;
            taken.insert(sibling.to_string());
            moves.push((path, sibling));
        }
        Ok(moves)
    }

    /// Moves all records or none, and returns their new paths.
    fn move_records(
        &mut self,
        now: Time,
        caller: &Caller,
        message: &Intent,
        moves: Vec<(Path<'static>, Path<'static>)>,
    ) -> Result<Vec<Path<'static>>, Refusal> {
        let rename = |(path, sibling): &(Path<'static>, Path<'static>)| {
            let label = Label::new(sibling.last()?.label()?).ok()?;
            let path = path.clone();
            Some(GuardedEdit::from(Edit::Rename { path, label }))
        };
        if !moves.is_empty() {
            let intent = Intent {
                edits: moves.iter().filter_map(rename).collect(),
                atomic: true,
                extras: vec![Extra::Literal],
                ..message.clone()
            };
            self.execute(now, caller, &intent, None)?;
        }
        Ok(moves.into_iter().map(|(_, sibling)| sibling).collect())
    }
}

/// Returns the id of the source and the records of a message to an archive. `None`: the intent is no such message.
fn archived(intent: &Intent) -> Option<(ForwardId, &ArchivedRecords)> {
    let Extra::Archived(records) = intent.extras.last()? else {
        return None;
    };
    // The id comes from a path that the caller may write, so that no caller can pose as another site.
    let written = written_path(&intent.edits.first()?.edit);
    let top = written.head(records.depth.min(written.depth()));
    Some((source_id(records.sender, &top), &**records))
}

/// Whether a record has content from an earlier source. Later edits by people do not change that.
fn is_earlier(record: BagNode<'_>, source: &Source) -> bool {
    let is_old = |node: BagNode<'_>| node.revision() < source.first_revision;
    if record.stored_value().is_none() {
        let has_old_attributes = is_old(record) && record.attributes().iter().next().is_some();
        return has_old_attributes || record.stored_walk().any(|visited| is_old(visited.node));
    }
    // A value that was moved here has the revision of its move.
    let is_moved = || {
        let (label, number) = record.label().as_str().rsplit_once('-')?;
        record
            .parent()?
            .child(label)
            .filter(|_| marks::is_number(number))
    };
    is_old(record) || source.moves.count > 0 && is_moved().is_some()
}

/// Returns the first free path of `LABEL-2`, `LABEL-3` and so on. `None`: that is no valid path.
fn free_sibling(record: BagNode<'_>, taken: &BTreeSet<String>) -> Option<Path<'static>> {
    let parent = record.parent()?;
    let is_item = marks::is_marked_list(parent);
    for number in 2_u64.. {
        let mut label = format!("{}-{number}", record.label().as_str());
        // With any other label than a UUID, the list would become an object.
        if is_item {
            label = format!(
                "{:032x}",
                u128::from_be_bytes(named("dhlrs moved item 1", label))
            );
            for at in [8, 13, 18, 23] {
                label.insert(at, '-');
            }
        }
        let path = parent.path().child(&label).ok()?;
        if parent.child(&label).is_none() && !taken.contains(path.as_str()) {
            return Label::new(label.as_str()).is_ok().then_some(path);
        }
    }
    None
}
