//! A driver for the searches of one store. The test decides when those in other threads end.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::Attributes;
use dhlrs_clock::Time;
use dhlrs_store::{IndexedField, RequestId, Store, StrongInput, StrongOutput, Work};
use dhlrs_store::{Input, Output, Turn};
use dhlrs_wire::{Answer, LiveSearch, Reply, Request, Search, SearchPurpose, Searched};

use crate::bench::{Bench, remote};

pub(super) fn search(pattern: &str, filter: &str, sort: Option<&str>) -> Search {
    Search {
        pattern: pattern.parse().unwrap(),
        filter: Some(filter.to_owned()),
        sort: sort.map(str::to_owned),
        arguments: Attributes::new(),
        is_descending: false,
        fields: Vec::new(),
        is_shallow: false,
        prefers_json: false,
        counts: false,
        limit: 5,
        purpose: SearchPurpose::Page,
        after: None,
    }
}

pub(super) fn index(store: &mut Store, pattern: &str, fields: &[&str]) {
    let fields = fields
        .iter()
        .map(|field| IndexedField::parse(pattern, field).unwrap());
    store.set_indexes(fields.collect()).unwrap();
}

#[derive(Default)]
pub(super) struct Asker {
    pub(super) work: VecDeque<Work>,
    pub(super) answers: BTreeMap<RequestId, Answer>,
    /// The tokens of the live queries that have got a notice since their last search.
    pub(super) outdated: BTreeSet<u64>,
    pub(super) warnings: Vec<String>,
    pub(super) strong: Vec<StrongOutput>,
    now: Time,
    requests: u64,
}

impl Asker {
    pub(super) fn step(&mut self, store: &mut Store, input: Input) {
        let mut outputs = Vec::new();
        store.step(self.now, input, Turn::Ends, &mut outputs);
        for output in outputs {
            match output {
                Output::Work(work) => self.work.push_back(work),
                Output::Answer { id, result } => _ = self.answers.insert(id, result),
                Output::Deliver { id, .. } => assert!(self.outdated.insert(id.0)),
                Output::Warning(text) => self.warnings.push(text),
                Output::Strong(StrongOutput::Confirm { number }) => {
                    self.step(store, Input::Strong(StrongInput::Confirmed { number }))
                }
                Output::Strong(StrongOutput::Swept { .. }) => {}
                Output::Strong(output) => self.strong.push(output),
                other => assert!(!matches!(other, Output::Persist { .. })),
            }
        }
    }

    /// Takes the notices that the inputs of the bench have caused.
    pub(super) fn collect(&mut self, bench: &mut Bench) {
        self.now = bench.now;
        bench.outputs.retain(|output| match output {
            dhlrs_store::Output::Deliver { id, .. } => {
                assert!(self.outdated.insert(id.0));
                false
            }
            _ => true,
        });
    }

    pub(super) fn send(&mut self, store: &mut Store, request: Request) -> RequestId {
        let id = self.next_id();
        self.requests += 1;
        self.step(
            store,
            Input::Request {
                principal: None,
                id,
                caller: remote(),
                timeout_ms: u64::MAX,
                request,
            },
        );
        id
    }

    pub(super) fn watch(&mut self, store: &mut Store, search: Search) -> LiveSearch {
        let live = LiveSearch {
            token: self.next_id().0,
            search,
        };
        let id = self.send(store, Request::WatchSearch(Box::new(live.clone())));
        self.answers.remove(&id).unwrap().unwrap();
        self.outdated.insert(live.token);
        live
    }

    pub(super) fn again(&mut self, store: &mut Store, live: &LiveSearch) -> RequestId {
        self.outdated.remove(&live.token);
        self.send(store, Request::SearchAgain(Box::new(live.clone())))
    }

    pub(super) fn find(&mut self, store: &mut Store, search: &Search) -> Searched {
        let id = self.send(store, Request::Search(Box::new(search.clone())));
        self.result(store, id)
    }

    /// Runs the work up to this answer.
    pub(super) fn answer(&mut self, store: &mut Store, id: RequestId) -> Answer {
        while !self.answers.contains_key(&id) {
            let worked = self.work.pop_front().unwrap().run().unwrap();
            self.step(store, Input::Worked(worked));
        }
        self.answers.remove(&id).unwrap()
    }

    pub(super) fn result(&mut self, store: &mut Store, id: RequestId) -> Searched {
        let Reply::Searched(mut searched) = self.answer(store, id).unwrap() else {
            panic!("no result")
        };
        while let Some(cursor) = searched.page.next {
            let id = self.send(store, Request::NextPage(cursor));
            let Reply::Page(page) = self.answers.remove(&id).unwrap().unwrap() else {
                panic!("no page")
            };
            searched.page.rows.extend(page.rows);
            searched.page.next = page.next;
        }
        *searched
    }

    /// The numbers lie beyond those of a bench.
    const fn next_id(&self) -> RequestId {
        RequestId((1 << 32) + self.requests)
    }
}
