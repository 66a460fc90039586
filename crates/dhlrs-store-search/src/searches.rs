//! Searches. A search that an index makes cheap is answered immediately. All other searches run on a snapshot in
//! another thread, so that the store keeps serving requests.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_bag::{Changes, Timestamp};
use dhlrs_clock::Time;
use dhlrs_store_core::port::work::{Finished, Job, Outcome, Task, Work};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_core::serving::reads::Reads;
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, LiveSearch, Refusal, RefusalKind, Reply, Revision, Search, SearchPurpose, Searched,
};

use crate::check_failures::FailingRecords;
use crate::index::IndexedField;
use crate::indexes::Indexes;
use crate::lazy_fields::LazyFields;
use crate::live::LiveQueries;
use crate::plan::Shortcuts;
use crate::touched::{self, TreePair};
use crate::{records, scan};

/// The maximum number of searches per store that run at once.
const RUNNING_MAX: usize = 2;
/// Maximum number of queued searches per store. Each live query may queue one more search.
const WAITING_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub struct Searches {
    pub indexes: Indexes,
    pub failing: FailingRecords,
    pub live: LiveQueries,
    /// Whether the next published tree may differ from the current tree by more than its reported changes.
    expects_new_tree: bool,
    waiting: VecDeque<Asked>,
    /// Live queries have a separate queue, so that a write that invalidates all of them does not delay other searches.
    waiting_live: VecDeque<Asked>,
    pub(crate) running: BTreeMap<RequestId, (Asked, Revision)>,
}

/// The request for a search.
#[derive(Debug)]
pub struct Asked {
    pub id: RequestId,
    pub caller: Caller,
    /// The monotonic time in ms at which the caller gives up.
    pub deadline_ms: u64,
    pub search: Arc<Search>,
    /// The token of the search's live query, if any.
    pub token: Option<u64>,
}

impl Searches {
    pub fn take(
        &mut self,
        state: &State,
        reads: &mut Reads,
        now: Time,
        asked: Asked,
        out: &mut Outputs,
    ) {
        let id = asked.id;
        if asked
            .token
            .is_some_and(|token| !self.live.has(token, &asked.search))
        {
            let result = Err(Refusal::new(
                RefusalKind::Missing,
                "the live query has ended",
            ));
            return out.push(Output::Answer { id, result });
        }
        let shortcuts = self.shortcuts(&state.published.tree, &asked);
        if let Some(outcome) = scan::run_quickly(state, &shortcuts, &asked.search, timestamp(now)) {
            self.note_running(state, asked);
            return self.finish(
                state,
                reads,
                now,
                Finished {
                    id,
                    result: Ok(outcome),
                },
                out,
            );
        }
        let (queue, room) = match asked.token {
            Some(_) => (&mut self.waiting_live, self.live.len()),
            None => (&mut self.waiting, WAITING_MAX),
        };
        if queue.len() >= room {
            return out.push(crowded(id));
        }
        queue.push_back(asked);
        self.start(state, now, out);
    }

    pub fn finish(
        &mut self,
        state: &State,
        reads: &mut Reads,
        now: Time,
        finished: Finished,
        out: &mut Outputs,
    ) {
        let Finished { id, result } = finished;
        if let Some((asked, revision)) = self.running.remove(&id) {
            if let Some(token) = asked.token {
                self.live
                    .end_search(token, id, result.as_ref().ok(), &state.published.tree, out);
            }
            if let Ok(Outcome {
                unindexed_field: Some(field),
                ..
            }) = &result
            {
                let missing = IndexedField {
                    pattern: asked.search.pattern.clone(),
                    field: field.clone(),
                };
                out.extend(
                    self.indexes
                        .advise(&state.config.name, missing)
                        .map(Output::Warning),
                );
            }
            let result = result.map(|outcome| {
                Reply::Searched(Box::new(Searched {
                    page: reads.first_of(now, &asked.caller, revision, outcome.pages),
                    json_rows: outcome.json_rows,
                    count: outcome.count,
                    after: outcome.after,
                    notes: outcome.notes,
                    has_records: outcome.has_records,
                }))
            });
            out.push(Output::Answer { id, result });
        }
        self.start(state, now, out);
    }

    /// Starts sending notices for a live query, if the store has fewer than `queries_max` live queries.
    pub fn watch(
        &mut self,
        state: &State,
        id: RequestId,
        live: LiveSearch,
        queries_max: usize,
    ) -> Answer {
        if state.is_opening() {
            return Err(state.unavailable());
        }
        if self.live.len() >= queries_max {
            let message = format!(
                "limit reached: {queries_max} live queries of this store are open: close some"
            );
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        }
        self.live.begin(id, live, &state.published.tree)?;
        let from = Revision {
            number: state.published.revision + 1,
            ..state.revision()
        };
        Ok(Reply::Watching { from, node: None })
    }

    pub fn cancel(&mut self, id: RequestId) {
        self.waiting.retain(|asked| asked.id != id);
        self.waiting_live.retain(|asked| asked.id != id);
        self.live.end(id);
    }

    /// Records that head was rebuilt, and will be published next.
    pub const fn expect_new_tree(&mut self) {
        self.expects_new_tree = true;
    }

    pub fn rebuild(&mut self, tree: &dhlrs_bag::Tree) {
        self.indexes.rebuild(tree);
        self.failing.rebuild(tree);
    }

    /// Processes the revisions between two published trees.
    pub fn follow<'a>(
        &mut self,
        trees: TreePair<'_>,
        revisions: impl Iterator<Item = &'a Changes> + Clone,
        out: &mut Outputs,
    ) {
        if std::mem::take(&mut self.expects_new_tree) {
            self.rebuild(trees[1]);
            return self.live.touch_all(out);
        }
        self.failing.follow(trees, &revisions);
        if self.indexes.is_empty() && self.live.len() == 0 {
            return;
        }
        let revisions = Vec::from_iter(revisions);
        let overlays = touched::replaced_overlays(trees[0], &revisions);
        let revisions = revisions.iter().copied().chain([&overlays]);
        self.indexes.follow(trees, &revisions);
        self.live.follow(trees, revisions, out);
    }

    pub(crate) fn start(&mut self, state: &State, now: Time, out: &mut Outputs) {
        while self.running.len() < RUNNING_MAX
            && let Some(asked) = self.next_waiting()
        {
            let id = asked.id;
            if asked.deadline_ms < now.monotonic_ms {
                out.push(crowded(id));
                continue;
            }
            let tree = state.published.tree.clone();
            if let Err(refusal) = asked.caller.check_read(&tree, &dhlrs_path::Path::ROOT) {
                let result = Err(refusal);
                out.push(Output::Answer { id, result });
                continue;
            }
            let shortcuts = self.shortcuts(&state.published.tree, &asked);
            let search = asked.search.clone();
            let lazy = LazyFields::of(state, &search.pattern).with_materialised(state);
            let search =
                Box::new(move || scan::run(&tree, &shortcuts, lazy, &search, timestamp(now)));
            self.note_running(state, asked);
            out.push(Output::Work(Work(Task::Search(Box::new(Job {
                id,
                search,
            })))));
        }
    }

    /// Returns the next queued search. While both queues are non-empty, one search from each queue runs.
    fn next_waiting(&mut self) -> Option<Asked> {
        let mut queues = [&mut self.waiting, &mut self.waiting_live];
        if self
            .running
            .values()
            .any(|(asked, _)| asked.token.is_none())
        {
            queues.reverse();
        }
        let mut asked = queues.into_iter().find_map(VecDeque::pop_front)?;
        asked.token = asked
            .token
            .filter(|token| self.live.has(*token, &asked.search));
        Some(asked)
    }

    fn note_running(&mut self, state: &State, asked: Asked) {
        if let Some(token) = asked.token {
            self.live
                .begin_search(token, asked.id, &state.published.tree);
        }
        self.running.insert(asked.id, (asked, state.revision()));
    }

    pub(crate) fn shortcuts(&self, tree: &dhlrs_bag::Tree, asked: &Asked) -> Shortcuts {
        // Indexes and live queries know records by label, so they cover neither a position nor a list of scalars.
        let bag = tree.node(&asked.search.pattern.literal_prefix());
        if asked.search.purpose == SearchPurpose::Removal || !bag.is_some_and(|bag| bag.is_bag()) {
            return Shortcuts::default();
        }
        let mut indexes = self.indexes.of(&asked.search.pattern);
        indexes.retain(|index| index.unresolved == 0);
        Shortcuts {
            indexes,
            finds_labels: records::bag_of(&asked.search.pattern).is_some(),
            matches: asked.token.and_then(|token| self.live.matches(token)),
        }
    }
}

fn timestamp(now: Time) -> Timestamp {
    Timestamp::from_ns((now.wall_ms as i64).saturating_mul(1_000_000))
}

fn crowded(id: RequestId) -> Output {
    Output::Answer {
        id,
        result: Err(Refusal::new(
            RefusalKind::Overloaded,
            "too many queries are waiting for this store",
        )),
    }
}
