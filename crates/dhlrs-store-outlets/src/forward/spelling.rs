//! The logged spelling of a forward's pattern, and the pause of a forward whose meaning an admin must state.
//!
//! A restart must derive the same messages from a revision, even if the pattern or the release has changed. So the log
//! records the pattern with which the following revisions are translated. Before the first such record, the translation
//! is that of 0.1.

use std::collections::BTreeSet;

use dhlrs_bag::{Edit, GuardedEdit, Snapshot};
use dhlrs_document::blob_of;
use dhlrs_feed::StoreId;
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::config::coverage::{with_content, without_content};
use dhlrs_store_core::config::outlets::ForwardMode;
use dhlrs_store_core::durable::cursor::{ForwardId, TopicCursor};
use dhlrs_store_core::durable::gap::GapCause;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::messages::written_path;
use dhlrs_store_core::state::head::Head;

use crate::forward::Forwards;
use crate::forward::content::MatchingPaths;
use crate::forward::forward_state::{Running, forward_id};
use crate::forward::lifecycle::Forwarding;

/// The beginning of the id under which a spelling is logged, as the cursor of a non-existent topic.
const TAG: [u8; 6] = *b"spells";
/// The id of the record which says that a further shard has run with forwards from all shards.
const SHARD_RECORD: ForwardId = *b"spells-for-shard";

#[derive(Clone, Debug)]
pub(super) struct Spelling {
    /// The forward as it is configured.
    given: Forward,
    /// The spellings whose cursor the forward may continue, with their ids. The given spelling comes first.
    names: Vec<(ForwardId, Pattern)>,
    /// Whether the forward ran under 0.1 with the given pattern, and so sends no content of its matches yet.
    is_undecided: bool,
    /// Whether the tree must be searched for the content of an undecided forward.
    needs_search: bool,
    /// The record that the translation follows. `None`: there is none yet.
    logged: Option<TopicCursor>,
}

impl Spelling {
    pub(super) fn new(id: ForwardId, given: &Forward) -> Self {
        Self {
            given: given.clone(),
            names: vec![(id, given.pattern.clone())],
            is_undecided: false,
            needs_search: false,
            logged: None,
        }
    }

    /// Returns the last revision before the logged spelling.
    pub(super) fn revision(&self) -> Option<u64> {
        Some(self.logged.as_ref()?.revision)
    }

    /// Whether the given pattern meant fewer bag nodes in 0.1.
    fn has_widened(&self) -> bool {
        !self.given.pattern.includes(&self.given.covered())
    }
}

pub(super) fn is_record(id: &ForwardId) -> bool {
    id.starts_with(&TAG)
}

fn record_id(mut forward: ForwardId) -> ForwardId {
    forward[..TAG.len()].copy_from_slice(&TAG);
    forward
}

impl Forwards {
    /// Lets each forward continue the cursors of its other spellings, unless another forward has that spelling.
    pub(super) fn share_out_spellings(&mut self) {
        let mut taken = BTreeSet::from_iter(self.list.iter().map(|running| running.outlet.id));
        for Running {
            spelling, store, ..
        } in &mut self.list
        {
            for pattern in spelling.given.other_spellings() {
                let id = forward_id(store, &spelling.given.with_pattern(pattern.clone()));
                if taken.insert(id) {
                    spelling.names.push((id, pattern));
                }
            }
        }
    }

    /// Takes each forward's cursor and translation from head. `is_checkpoint`: head was just read from a checkpoint.
    pub(super) fn follow_spellings(&mut self, head: &Head, is_checkpoint: bool) {
        for running in &mut self.list {
            let mut names = running.spelling.names.iter();
            let Some((id, pattern)) = names.find(|(id, _)| head.forwards.contains_key(id)) else {
                continue;
            };
            if *id != running.outlet.id {
                let (id, pattern) = (*id, pattern.clone());
                running.continue_as(pattern, self.replica);
                let backlog = &mut running.outlet.backlog;
                self.spooling.hand_over(id, backlog);
                if !is_checkpoint {
                    // The cursor has just begun, so the log has the whole backlog.
                    backlog.forget_upto(head.forwards[&id].revision);
                }
            }
            running.follow_record(head.topics.get(&record_id(running.outlet.id)));
        }
    }
}

impl Forwarding<'_> {
    /// Logs the spelling of each forward that is new, or spelled anew. Call it before new forwards get their cursors.
    pub(super) fn log_spellings(&mut self) {
        self.forwards.follow_spellings(&self.state.head, false);
        let is_upgraded_shard = self.mark_shard();
        for running in &mut self.forwards.list {
            let head = &self.state.head;
            let id = record_id(running.outlet.id);
            let has_begun = head.forwards.contains_key(&running.outlet.id);
            let logged = head.topics.get(&id).filter(|_| has_begun);
            let given = running.spelling.given.pattern.to_string();
            if logged.is_some_and(|record| record.position.as_ref() == Some(&given)) {
                continue;
            }
            let was_given = running.translation.forward.pattern.as_str() == given;
            let is_inherited = logged.is_none() && was_given && (has_begun || is_upgraded_shard);
            let sent = running.sent_so_far(logged);
            let cursor = TopicCursor {
                revision: head.revision,
                records_of_next: u64::from(is_inherited && running.spelling.has_widened()),
                position: Some(given),
                differs: false,
            };
            running.follow_record(Some(&cursor));
            if has_begun {
                running.catch_up_with_spelling(head, &sent, logged.is_none());
                running.outlet.log_gaps(self.state);
            }
            self.state.log_and_replay(Record::Topic {
                publication: id,
                cursor,
            });
        }
        self.hold_undecided();
    }

    /// Pauses each undecided forward whose matches have content already. `O(matches)` for those forwards.
    fn hold_undecided(&mut self) {
        let head = &self.state.head;
        for running in &mut self.forwards.list {
            if std::mem::take(&mut running.spelling.needs_search)
                && running.has_content(&head.bag.snapshot())
            {
                let logged = head.topics.get(&record_id(running.outlet.id));
                running.hold_after(logged.map_or(head.revision, |record| record.revision));
            }
        }
    }

    /// Returns whether this is a further shard that last ran under 0.1, when only the first shard had the forwards.
    fn mark_shard(&mut self) -> bool {
        let head = &self.state.head;
        let is_further = self.forwards.shard.is_some_and(|shard| shard.index > 0);
        if !is_further || head.topics.contains_key(&SHARD_RECORD) {
            return false;
        }
        let has_run = head.revision > 0 || head.lineage.successor.is_some();
        self.state.log_and_replay(Record::Topic {
            publication: SHARD_RECORD,
            cursor: TopicCursor::default(),
        });
        has_run
    }
}

impl Running {
    /// Deals with the data that the target has not got under the pattern `sent`, or from 0.1.
    fn catch_up_with_spelling(&mut self, head: &Head, sent: &Pattern, is_upgraded: bool) {
        let gaps = &mut self.outlet.gaps;
        // In 0.1, this gap stood for all values from before the forward.
        let is_earlier = |cause: &mut GapCause| is_upgraded && *cause == GapCause::EarlierValues;
        let lacks_earlier = gaps.open.take_if(is_earlier).is_some();
        if lacks_earlier {
            gaps.first_copy = Some(0);
        }
        if lacks_earlier || !sent.includes(&self.forward.pattern) {
            self.outlet.begin_first_copy(head);
        }
        // A first copy sends no file of a bag node that the target has.
        if is_upgraded && self.has_files(&head.bag.snapshot()) {
            self.outlet.gaps.leftovers.lacks_files = true;
        }
    }

    /// Takes the ids of another spelling, with an empty backlog.
    fn continue_as(&mut self, pattern: Pattern, replica: Option<StoreId>) {
        let former = self.spelling.given.with_pattern(pattern);
        let former = Self::new(self.store.clone(), &former, replica, 0);
        self.outlet.id = former.outlet.id;
        self.outlet.gaps_id = former.outlet.gaps_id;
        self.outlet.sender = former.outlet.sender;
        self.outlet.held_after = None;
        self.copy_id = former.copy_id;
        self.translation.forward = former.translation.forward;
        self.translation.is_whole = false;
        self.spelling.logged = None;
    }

    /// Adopts a logged spelling. Its `position` is the pattern, `revision` the last revision before it, and
    /// `records_of_next` is 1 if the forward is undecided.
    fn follow_record(&mut self, record: Option<&TopicCursor>) {
        if record.is_some() && record == self.spelling.logged.as_ref() {
            return;
        }
        let given = &self.spelling.given;
        let pattern = record.and_then(|record| Pattern::parse(record.position.as_ref()?).ok());
        let Some((record, pattern)) = record.zip(pattern) else {
            // A comparison must not send more than 0.1 did.
            return self.forward.pattern.clone_from(&given.pattern);
        };
        let is_undecided = record.records_of_next > 0 && pattern == given.pattern;
        let spelled = given.with_pattern(pattern);
        let covered = spelled.covered();
        self.translation.records = spelled
            .implied_records()
            .filter(|_| record.records_of_next == 0);
        self.outlet.sender.pattern = covered.clone();
        self.translation.forward.pattern = covered;
        self.translation.is_whole = true;
        self.forward.pattern = without_content(&given.pattern)
            .filter(|_| is_undecided)
            .unwrap_or_else(|| given.covered());
        self.spelling.is_undecided = is_undecided;
        self.spelling.needs_search = is_undecided;
        self.spelling.logged = Some(record.clone());
        self.outlet.held_after = self.ambiguity().map(|_| record.revision);
    }

    /// Returns the pattern of the bag nodes that the target has got under a logged spelling.
    fn sent_so_far(&self, logged: Option<&TopicCursor>) -> Pattern {
        let undecided = logged.filter(|record| record.records_of_next > 0);
        undecided
            .and_then(|record| Pattern::parse(record.position.as_ref()?).ok())
            .unwrap_or_else(|| self.translation.forward.pattern.clone())
    }

    fn has_content(&self, tree: &Snapshot) -> bool {
        let pattern = &self.forward.pattern;
        let mut covered = MatchingPaths::new(&self.spelling.given.covered(), tree.clone());
        covered.any(|path| !pattern.matches_path(&path))
    }

    fn has_files(&self, tree: &Snapshot) -> bool {
        MatchingPaths::new(&self.forward.pattern, tree.clone()).any(|path| {
            tree.stored_node(&path)
                .is_some_and(|node| blob_of(node.attributes()).is_some())
        })
    }

    fn hold_after(&mut self, revision: u64) {
        let held_after = self.outlet.held_after.get_or_insert(revision);
        *held_after = revision.min(*held_after);
    }

    /// Removes the content of matches from the messages of a revision, if the forward sends none. The messages stay,
    /// because they have counters. Returns `false` if an undecided forward pauses at this revision instead.
    pub(super) fn leave_out_content(
        &mut self,
        revision: u64,
        messages: &mut [Vec<GuardedEdit>],
    ) -> bool {
        let forward = &self.forward;
        if forward.pattern.query().is_none() {
            return true;
        }
        let is_sent = |GuardedEdit { edit, .. }: &GuardedEdit| {
            let removes = matches!(edit, Edit::Remove { .. } | Edit::Clear { .. });
            let is_covered = |path: Path<'_>| {
                forward.pattern.matches_path(&path)
                    || removes && forward.pattern.intersects_subtree(&path)
            };
            forward
                .path_at_source(&written_path(edit))
                .is_some_and(is_covered)
        };
        if self.spelling.is_undecided && !messages.iter().flatten().all(is_sent) {
            self.hold_after(revision.saturating_sub(1));
            return false;
        }
        messages.iter_mut().for_each(|edits| edits.retain(is_sent));
        true
    }

    fn ambiguity(&self) -> Option<String> {
        let is_unnamed = self.outlet.mode == ForwardMode::Keep && self.outlet.records.is_none();
        let given = is_unnamed.then_some(&self.spelling.given)?;
        given.ambiguity_of_records(self.store.store().as_str())
    }

    /// Says why the forward only collects changes, and how it resumes.
    pub(super) fn cause_of_pause(&self) -> String {
        if self.outlet.is_paused {
            return "the node was started without this forward".to_owned();
        }
        self.ambiguity().unwrap_or_else(|| {
            let pattern = &self.spelling.given.pattern;
            let [whole, bare] = [with_content(pattern), without_content(pattern)]
                .map(|spelling| spelling.unwrap_or_else(|| pattern.clone()));
            format!(
                "{pattern} now includes the content of its matches, which 0.1 did not send. Write `{whole}` to send it, or \
                 `{bare}` to leave it out"
            )
        })
    }

    /// Sets the records of an archive. `None`: they are not named.
    pub(super) fn name_records(&mut self, records: Option<Pattern>) {
        let is_archive = self.outlet.mode == ForwardMode::Keep;
        let implied = self.spelling.given.implied_records();
        self.outlet.records = records.or(implied.filter(|_| is_archive));
    }
}
