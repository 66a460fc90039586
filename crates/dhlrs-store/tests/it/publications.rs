//! Despite crashes and lost messages, a topic ends up matching the tree, and receives each record once.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Edit, GuardedEdit, Snapshot};
use dhlrs_process_testkit::Random;
use dhlrs_store::{
    Config, Input, NodeRecord, Publication, Recorded, StoreErrorKind, TopicCursor, TopicFinding,
};
use dhlrs_wire::Request;

use crate::bench::{Bench, config, local, path, resolvers, set};

const PATTERN: &str = "orders.**";
/// More writes than the recent revisions and the backlog of `small` hold together.
const OVERFLOWING_WRITES: usize = 2_000;

fn publications() -> Vec<Publication> {
    vec![Publication {
        pattern: PATTERN.parse().unwrap(),
        topic: "shop".to_owned(),
    }]
}

fn small() -> Config {
    let mut config = config(true);
    config.limits.window_changes_max = 20;
    config.limits.forward_log_bytes_max = 100_000;
    config
}

fn bench() -> Bench {
    Bench::publishing(small(), resolvers(), publications())
}

fn overflow(bench: &mut Bench) {
    for number in 0..OVERFLOWING_WRITES {
        bench.set("orders.o1", format!("{number:>200}").as_str());
    }
}

/// A topic, and the program that appends to it.
struct Publisher {
    recorded: Recorded,
    /// Revision and number of each record; `None` for what a comparison has appended.
    topic: Vec<(Option<(u64, u64)>, NodeRecord)>,
    /// The cursor that the program remembers.
    cursor: Option<TopicCursor>,
    comparisons: usize,
}

impl Publisher {
    fn new() -> Self {
        Self {
            recorded: Recorded::new(&PATTERN.parse().unwrap()),
            topic: Vec::new(),
            cursor: None,
            comparisons: 0,
        }
    }

    fn shown(&self) -> BTreeMap<String, String> {
        let mut shown = BTreeMap::new();
        for (_, record) in &self.topic {
            match &record.body {
                Some(body) => _ = shown.insert(record.path.to_string(), body.clone()),
                None => _ = shown.remove(record.path.as_str()),
            }
        }
        shown
    }

    fn expected(&self, bench: &Bench) -> BTreeMap<String, String> {
        let all = self.recorded.all(bench.store.published());
        all.map(|record| (record.path.to_string(), record.body.unwrap()))
            .collect()
    }

    /// Looks at the topic as after a start. `None` while the store is not open.
    fn connect(&mut self, bench: &Bench) -> Option<TopicCursor> {
        let mut cursor = bench.store.topic_cursor(0)?.clone();
        let position = cursor.position.as_ref();
        let length: usize = position.map_or(0, |at| at.parse().unwrap());
        cursor.differs |= length > self.topic.len();
        Some(cursor)
    }

    /// Appends at most so many records; `false` if there is nothing to do.
    fn step(&mut self, bench: &mut Bench, most: usize) -> bool {
        let known = self.cursor.take().or_else(|| self.connect(bench));
        let Some(lacking) = known.and_then(|cursor| bench.store.lacking(0, cursor)) else {
            return false;
        };
        bench.handle(Input::Tick);
        let mut cursor = lacking.cursor;
        let is_idle = lacking.revisions.is_empty() && !cursor.differs;
        let there: BTreeSet<_> = self.topic.iter().filter_map(|(id, _)| *id).collect();
        let mut left = most;
        'all: for pending in &lacking.revisions {
            let revision = pending.number();
            let payload = pending.payload(&self.recorded).unwrap();
            let records = payload.into_iter().flat_map(|payload| payload.nodes);
            for (number, (at, body)) in (0..).zip(records) {
                if there.contains(&(revision, number)) {
                    continue;
                }
                if left == 0 {
                    cursor.records_of_next = number;
                    break 'all;
                }
                left -= 1;
                let record = NodeRecord {
                    path: path(&at),
                    body,
                };
                self.topic.push((Some((revision, number)), record));
            }
            cursor.revision = revision;
            cursor.records_of_next = 0;
        }
        if let Some((tree, revision)) = lacking.tree.filter(|_| cursor.differs && left > 0)
            && self.compare(&tree, left)
        {
            (cursor.revision, cursor.differs) = (revision, false);
            bench
                .store
                .note_topic(0, TopicFinding::Compared { spared: 0 });
        }
        cursor.position = Some(self.topic.len().to_string());
        self.cursor = Some(cursor);
        !is_idle
    }

    /// Appends at most so many differences from the tree. Returns whether they were all.
    fn compare(&mut self, tree: &Snapshot, most: usize) -> bool {
        self.comparisons += 1;
        let shown = self.shown();
        let now: BTreeMap<String, NodeRecord> = (self.recorded.all(tree))
            .map(|record| (record.path.to_string(), record))
            .collect();
        let gone = shown.keys().filter(|path| !now.contains_key(*path));
        let gone = gone.map(|at| NodeRecord {
            path: path(at),
            body: None,
        });
        let new = now
            .values()
            .filter(|record| shown.get(record.path.as_str()) != record.body.as_ref());
        let differing: Vec<_> = gone.chain(new.cloned()).collect();
        let is_whole = differing.len() <= most;
        let appended = differing.into_iter().take(most);
        self.topic.extend(appended.map(|record| (None, record)));
        is_whole
    }

    #[track_caller]
    fn finish(&mut self, bench: &mut Bench) {
        while self.step(bench, usize::MAX) {}
        assert_eq!(self.shown(), self.expected(bench));
        let ids: Vec<_> = self.topic.iter().filter_map(|(id, _)| *id).collect();
        let sorted: BTreeSet<_> = ids.iter().copied().collect();
        assert_eq!(sorted.len(), ids.len(), "a record is there twice: {ids:?}");
    }
}

#[test]
fn a_new_topic_is_compared_and_then_follows() {
    let mut bench = bench();
    bench.set("orders.o1", 1);
    let mut publisher = Publisher::new();
    publisher.finish(&mut bench);
    assert_eq!((publisher.comparisons, publisher.topic.len()), (1, 1));
    bench.set("orders.o1", 2);
    bench.set("other", 2);
    bench.set("orders.o2", 3);
    publisher.finish(&mut bench);
    assert_eq!((publisher.comparisons, publisher.topic.len()), (1, 3));
}

#[test]
fn a_restart_goes_on_where_the_topic_ends() {
    let mut bench = bench();
    let mut publisher = Publisher::new();
    publisher.finish(&mut bench);
    bench.pass_ms(0);
    bench.pass_ms(2_000);
    for number in 0..5 {
        bench.set("orders.o1", number);
    }
    publisher.step(&mut bench, 3);
    // The log lacks the cursor of these.
    for _ in 0..2 {
        bench.restart_as(small(), resolvers());
        publisher.cursor = None;
        publisher.finish(&mut bench);
        assert_eq!((publisher.comparisons, publisher.topic.len()), (1, 5));
    }
}

#[test]
fn an_idle_topic_is_not_compared_after_a_checkpoint() {
    let mut bench = bench();
    let mut publisher = Publisher::new();
    bench.set("orders.o1", 1);
    publisher.finish(&mut bench);
    for number in 0..100 {
        bench.set("other", number);
        bench.handle(Input::Checkpointed { is_written: true });
    }
    assert!(bench.image.is_some());
    bench.restart_as(small(), resolvers());
    publisher.cursor = None;
    publisher.finish(&mut bench);
    assert_eq!(publisher.comparisons, 1);
}

#[test]
fn the_backlog_is_bounded_and_the_topic_is_compared_instead() {
    let mut bench = bench();
    let mut publisher = Publisher::new();
    publisher.finish(&mut bench);
    overflow(&mut bench);
    publisher.finish(&mut bench);
    assert_eq!(publisher.comparisons, 2);
    assert!(publisher.topic.len() < OVERFLOWING_WRITES);
}

#[test]
fn dropped_changes_are_still_missing_after_a_checkpoint_and_a_restart() {
    let mut bench = bench();
    let mut publisher = Publisher::new();
    publisher.finish(&mut bench);
    overflow(&mut bench);
    for number in 0..100 {
        bench.set("other", number);
        bench.handle(Input::Checkpointed { is_written: true });
    }
    assert!(bench.image.is_some());
    assert!(bench.store.unpublished_revisions(0) > 0);
    bench.restart_as(small(), resolvers());
    publisher.cursor = None;
    publisher.finish(&mut bench);
    assert_eq!(publisher.shown(), publisher.expected(&bench));
    assert_eq!(bench.store.unpublished_revisions(0), 0);
}

#[test]
fn a_backup_that_was_put_back_is_compared() {
    let mut bench = bench();
    let mut publisher = Publisher::new();
    bench.set("orders.o1", 1);
    publisher.finish(&mut bench);
    let backup = bench.disk.clone();
    bench.set("orders.o2", 1);
    publisher.finish(&mut bench);
    bench.disk = backup;
    let restored = Config {
        restored: true,
        ..small()
    };
    bench.restart_as(restored, resolvers());
    publisher.cursor = None;
    publisher.finish(&mut bench);
    assert_eq!(publisher.comparisons, 2);
    assert_eq!(publisher.shown().len(), 1);
}

#[test]
fn a_store_in_memory_has_no_topics() {
    let store = dhlrs_store::Store::new(config(false), resolvers());
    let error = store.unwrap().publish(&publications()).unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Config);
}

fn edit(random: &mut impl FnMut(u64) -> u64) -> GuardedEdit {
    let parent = ["orders", "orders.a", "orders.b", "other"][random(4) as usize];
    let at = format!("{parent}.n{}", random(5));
    match random(5) {
        0 => Edit::Remove { path: path(&at) }.into(),
        1 => Edit::Move {
            path: path(&at),
            to: path(&format!("orders.m{}", random(3))),
            position: None,
        }
        .into(),
        _ => set(&at, random(9) as i64),
    }
}

/// Restarts, checkpoints, programs that forget, topics that lose their end, and more than may wait.
#[test]
fn a_topic_ends_equal_whatever_happens() {
    let (mut restarts, mut comparisons) = (0, 0);
    for seed in 1..=60_u64 {
        let mut numbers = Random::new(seed);
        let mut random = move |end| numbers.roll(end);
        let mut bench = bench();
        let mut publisher = Publisher::new();
        for _ in 0..120 {
            match random(24) {
                0 => {
                    restarts += 1;
                    bench.restart_as(small(), resolvers());
                    publisher.cursor = None;
                }
                1 => publisher.cursor = None,
                2 => {
                    let kept = publisher.topic.len().saturating_sub(random(4) as usize);
                    publisher.topic.truncate(kept);
                    publisher.cursor = None;
                }
                3 => {
                    bench.request_of(local(), Request::Checkpoint);
                    bench.handle(Input::Checkpointed { is_written: true });
                }
                4 => bench.pass_ms(700),
                5..10 => _ = publisher.step(&mut bench, random(6) as usize),
                _ => {
                    let edits = (0..=random(3)).map(|_| edit(&mut random)).collect();
                    // Some have nothing to move or remove.
                    let _ = bench.write(edits);
                }
            }
        }
        publisher.cursor = None;
        publisher.finish(&mut bench);
        comparisons += publisher.comparisons;
    }
    assert!(restarts > 50 && comparisons > 50);
}
