//! The history and the past of one branch cost what the branch costs, and equal those that a replay of everything gives.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use dhlrs_bag::{Branch, Edit, Label, Row, Shown, Value};
use dhlrs_path::Pattern;
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_store::{Caller, Input, LogBookmark, LogPiece, LogSource, Output, ReplayCache};
use dhlrs_wire::{ChangeLogPage, ChangeLogRequest, Refusal, Reply, Request};

use crate::bench::{Bench, local, path, set};
use crate::mesh::Mesh;
use crate::past::{all, shown_at};

/// Each record is a batch.
#[derive(Debug, Default)]
struct Files {
    checkpoints: Mutex<BTreeMap<u64, Vec<Vec<u8>>>>,
    records: Mutex<Vec<Vec<u8>>>,
    has_bookmarks: bool,
}

impl LogSource for Files {
    fn beginnings(&self) -> Result<Vec<u64>, String> {
        Ok(self.checkpoints.lock().unwrap().keys().copied().collect())
    }

    fn read(
        &self,
        from: u64,
        until: u64,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        self.read_on(from, until, &mut LogBookmark::default(), take)
    }

    fn read_on(
        &self,
        from: u64,
        until: u64,
        bookmark: &mut LogBookmark,
        take: &mut dyn FnMut(LogPiece<'_>) -> bool,
    ) -> Result<(), String> {
        let checkpoints = self.checkpoints.lock().unwrap();
        let mut chunks = checkpoints[&from].iter();
        if bookmark.place.is_none() && !chunks.all(|chunk| take(LogPiece::Chunk(chunk))) {
            return Ok(());
        }
        let records = self.records.lock().unwrap();
        for at in from + bookmark.records..until.min(records.len() as u64) {
            if !take(LogPiece::Record(&records[at as usize])) {
                break;
            }
            if self.has_bookmarks {
                bookmark.place = Some((at, 0));
                bookmark.records += 1;
            }
        }
        Ok(())
    }
}

struct Owned {
    bench: Bench,
    files: Arc<Files>,
}

impl Owned {
    fn new(has_bookmarks: bool) -> Self {
        let files = Arc::new(Files {
            checkpoints: Mutex::new(BTreeMap::from([(0, Vec::new())])),
            has_bookmarks,
            ..Files::default()
        });
        let mut bench = Bench::logged();
        bench.store.use_log_files(files.clone());
        Self { bench, files }
    }

    fn checkpoint(&mut self) {
        self.bench.request_of(local(), Request::Checkpoint);
        let (chunks, at) = self.bench.image.clone().unwrap();
        let mut checkpoints = self.files.checkpoints.lock().unwrap();
        checkpoints.insert(at as u64, chunks);
    }

    fn page(
        &mut self,
        caller: &Caller,
        request: &ChangeLogRequest,
        cache: &mut ReplayCache,
    ) -> Result<ChangeLogPage, Refusal> {
        let mut records = self.files.records.lock().unwrap();
        let known = records.len();
        records.extend_from_slice(&self.bench.disk[known..]);
        drop(records);
        self.bench.held = Some(Vec::new());
        let request = Request::ChangeLog(Box::new(request.clone()));
        let id = self.bench.request_of(caller.clone(), request);
        for output in self.bench.held.take().unwrap() {
            if let Output::Work(work) = output {
                let worked = work.run_with(cache).unwrap();
                self.bench.handle(Input::Worked(worked));
            }
        }
        match self.bench.answer(id).unwrap()? {
            Reply::ChangeLog(page) => Ok(*page),
            other => panic!("{other:?}"),
        }
    }

    /// Reads a page with a cache that has once lacked the memory for an index.
    fn replayed_page(&mut self, caller: &Caller, request: &ChangeLogRequest) -> ChangeLogPage {
        let mut cache = ReplayCache::default();
        self.bench.store.set_spare_memory(Some(0));
        _ = self.page(caller, request, &mut cache);
        self.bench.store.set_spare_memory(None);
        self.page(caller, request, &mut cache).unwrap()
    }
}

fn request(at: &str, limit: u64) -> ChangeLogRequest {
    ChangeLogRequest {
        pattern: Pattern::subtree_of(&path(at)).unwrap(),
        times_ms: (0, u64::MAX),
        before: None,
        limit,
    }
}

fn record(fields: usize, value: i64) -> Branch {
    let label = |n| match n {
        0..3 => Label::new(["a", "b", "ab"][n]).unwrap(),
        _ => Label::new(&format!("f{n}")).unwrap(),
    };
    Branch::from_rows((0..fields).map(|n| Row::value(0, label(n), value))).unwrap()
}

fn random_path(random: &mut Random) -> String {
    let steps = 0..=random.below(3);
    Vec::from_iter(steps.map(|_| ["a", "b", "ab"][random.below(3)])).join(".")
}

fn random_edit(random: &mut Random, value: i64) -> Edit {
    let at = random_path(random);
    let (path, other) = (path(&at), path(&random_path(random)));
    match random.below(16) {
        0..4 => Edit::set(path, value),
        4..8 => Edit::set(path, record(1 + random.below(3), value)),
        8 if random.one_in(3) => Edit::set(path, record(300, value)),
        8 => Edit::set(format!("{at}?unit").parse().unwrap(), value),
        9 => Edit::Remove { path },
        10 => Edit::Clear {
            path: other.parent().unwrap().into_owned(),
        },
        11..13 => Edit::Rename {
            path,
            label: Label::new(other.step_texts().next().unwrap()).unwrap(),
        },
        _ => Edit::Move {
            path,
            to: other,
            position: None,
        },
    }
}

#[test]
fn pages_from_the_index_equal_those_of_a_replay_and_list_each_change_of_a_value() {
    let mut values = 0;
    for seed in 0..repetitions(12, 400) {
        let mut random = Random::new(seed);
        let (mut owned, mut cache) = (Owned::new(seed % 2 == 0), ReplayCache::default());
        let mut trees = vec![(0, owned.bench.store.published().clone())];
        for step in 0..120 {
            owned.bench.pass_ms(10);
            let count = if random.one_in(3) { 3 } else { 1 };
            let edits = (0..count).map(|_| random_edit(&mut random, step).into());
            if let Ok(outcome) = owned.bench.write(edits.collect()) {
                let tree = owned.bench.store.published().clone();
                trees.push((outcome.revision.number, tree));
            }
            match random.below(60) {
                0 | 1 => owned.checkpoint(),
                2 => {
                    owned.bench.restart();
                    owned.bench.store.use_log_files(owned.files.clone());
                }
                3..50 => continue,
                _ => {}
            }
            let at = if step % 7 == 0 {
                String::new()
            } else {
                random_path(&mut random)
            };
            let mut request = request(&at, [1, 3, 10_000][random.below(3)]);
            let mut caller = local();
            let is_whole = random.one_in(2);
            if !is_whole {
                caller.scopes.extend(random.one_in(2).then(|| path(&at)));
                let since_ms = owned.bench.now.wall_ms - random.roll(1_500);
                request.times_ms = (since_ms, since_ms + random.roll(1_500));
            }
            let mut rows = Vec::new();
            while rows.len() < 12 || request.limit > 3 {
                let page = owned.page(&caller, &request, &mut cache).unwrap();
                assert_eq!(page, owned.replayed_page(&caller, &request), "seed {seed}");
                rows.extend(page.rows);
                request.before = page.next;
                if page.next.is_none() {
                    break;
                }
            }
            for pair in trees.windows(2).filter(|_| is_whole && request.limit > 3) {
                let [old, new] = [0, 1].map(|side| pair[side].1.get(&at).cloned());
                let Some(new) = new.filter(|new| Some(new) != old.as_ref() && *new != Value::Null)
                else {
                    continue;
                };
                let mut own = rows.iter().filter(|row| row.position.revision == pair[1].0);
                let new = Shown::Scalar(new);
                assert!(own.any(|row| row.new == new), "seed {seed}: {at}, {new:?}");
                values += 1;
            }
        }
    }
    assert!(values > 20, "{values}");
}

/// Writes records, and edits or moves each of them once more.
fn fill(bench: &mut Bench, records: i64) {
    bench.set("done.first", 0);
    for n in 0..records {
        bench.set(&format!("todo.r{n}"), record(3, n));
        let edit = Edit::Move {
            path: path(&format!("todo.r{n}")),
            to: path(&format!("done.r{n}")),
            position: None,
        };
        let edit = [set(&format!("todo.r{n}.a"), -1), edit.into()];
        bench.write(vec![edit[n as usize % 2].clone()]).unwrap();
    }
}

#[track_caller]
fn assert_independent_of_size(allocations: impl Fn(i64) -> u64) {
    let (small, large) = (allocations(128), allocations(1_280));
    assert!(large < 2 * small, "{small} and {large} allocations");
}

#[test]
fn a_second_read_of_a_history_replays_only_the_new_writes() {
    assert_independent_of_size(|records| {
        let (mut owned, mut cache) = (Owned::new(true), ReplayCache::default());
        fill(&mut owned.bench, records);
        _ = owned.page(&local(), &request("todo.r0", 9), &mut cache);
        owned.bench.set("todo.r40.a", 7);
        let read = || {
            let page = owned.page(&local(), &request("todo.r40.a", 9), &mut cache);
            assert_eq!(page.unwrap().rows.len(), 3);
        };
        let of_record = allocation_counter::measure(read).count_total;
        let read = || {
            let page = owned.page(&local(), &request("", 9), &mut cache);
            assert_eq!(page.unwrap().rows.len(), 9);
        };
        of_record + allocation_counter::measure(read).count_total
    });
}

#[test]
fn a_replica_reads_the_history_and_the_past_of_a_record_from_its_own_events() {
    assert_independent_of_size(|records| {
        let node = &mut Mesh::of(1).nodes[0];
        fill(node, records);
        let stamp = all(node, "todo.r120")[0].stamp;
        let read = || {
            let rows = all(node, "todo.r40.a");
            assert_eq!(shown_at(node, "todo.r40.a", rows[1].stamp).unwrap(), "40");
            assert_eq!(shown_at(node, "done.r41.a", stamp).unwrap(), "41");
            assert_eq!(shown_at(node, "done.r41.a", rows[1].stamp), None);
        };
        allocation_counter::measure(read).count_total
    });
}
