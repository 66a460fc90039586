//! Searches. Each runs on a snapshot in another thread, so that the store goes on serving.

mod cursor;
mod order;
mod records;
mod rows;
mod scan;

use std::collections::{BTreeMap, VecDeque};

use dhlrs_bag::Timestamp;
use dhlrs_clock::Time;
use dhlrs_wire::{AnyReply, Refusal, RefusalKind, Revision, Search, Searched};

use crate::port::work::{Finished, Job, Outcome, Task, Work};
use crate::port::{Output, Outputs};
use crate::request::{Caller, RequestId};
use crate::serving::reads::Reads;
use crate::state::State;

/// The most searches of one store that run at once.
const RUNNING_MAX: usize = 2;
/// The most searches of one store that wait for their turn.
const WAITING_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(crate) struct Searches {
    /// Each with the monotonic time in ms at which its caller gives up.
    waiting: VecDeque<(RequestId, Caller, u64, Box<Search>)>,
    running: BTreeMap<RequestId, (Caller, Revision)>,
}

impl Searches {
    pub(crate) fn take(
        &mut self,
        state: &State,
        now: Time,
        (id, caller, timeout_ms): (RequestId, &Caller, u64),
        search: Box<Search>,
        out: &mut Outputs,
    ) {
        if self.waiting.len() >= WAITING_MAX {
            return out.push(crowded(id));
        }
        self.waiting.push_back((
            id,
            caller.clone(),
            now.monotonic_ms.saturating_add(timeout_ms),
            search,
        ));
        self.start(state, now, out);
    }

    pub(crate) fn finish(
        &mut self,
        state: &State,
        reads: &mut Reads,
        now: Time,
        finished: Finished,
        out: &mut Outputs,
    ) {
        let Finished { id, result } = finished;
        if let Some((caller, revision)) = self.running.remove(&id) {
            let result = result.map(
                |Outcome {
                     pages,
                     count,
                     after,
                     notes,
                 }| {
                    let page = reads.first_of(now, &caller, revision, pages);
                    AnyReply::Searched(Box::new(Searched {
                        page,
                        count,
                        after,
                        notes,
                    }))
                },
            );
            out.push(Output::Answer { id, result });
        }
        self.start(state, now, out);
    }

    pub(crate) fn cancel(&mut self, id: RequestId) {
        self.waiting.retain(|(other, ..)| *other != id);
    }

    fn start(&mut self, state: &State, now: Time, out: &mut Outputs) {
        while self.running.len() < RUNNING_MAX
            && let Some((id, caller, deadline_ms, search)) = self.waiting.pop_front()
        {
            if deadline_ms < now.monotonic_ms {
                out.push(crowded(id));
                continue;
            }
            let revision = Revision {
                incarnation: state.head.incarnation(),
                number: state.published.revision,
            };
            self.running.insert(id, (caller, revision));
            let now = Timestamp::from_ns((now.wall_ms as i64).saturating_mul(1_000_000));
            let job = Job {
                scan: scan::run,
                id,
                tree: state.published.tree.clone(),
                now,
                search,
            };
            out.push(Output::Work(Work(Task::Search(Box::new(job)))));
        }
    }
}

fn crowded(id: RequestId) -> Output {
    Output::Answer {
        id,
        result: Err(Refusal::new(
            RefusalKind::Overloaded,
            "too many queries wait for this store",
        )),
    }
}
