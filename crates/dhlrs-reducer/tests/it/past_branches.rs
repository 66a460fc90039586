//! Reads of one branch that skip the events of other branches give the results of reads of all events.

use dhlrs_bag::{Bag, Label, NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Event, HomePath, OnConcurrentWrite, OrderKey, Payload, TreeOp};
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_reducer::{PastPaths, Reducer, TestReplica};

use crate::history::{Replica, Sim};
use crate::naive::{self, Held, Stored};
use crate::scene::{Scene, label, scalar};

fn history(seed: u64, steps: usize) -> Sim {
    let mut sim = Sim::new(seed, seed.is_multiple_of(2), |reducer| reducer);
    sim.replaces = seed % 4 > 1;
    sim.writes_records = seed % 8 > 3;
    (0..steps).for_each(|_| sim.step());
    sim
}

fn events(replica: &Replica) -> Vec<&Event> {
    Vec::from_iter(replica.chains.values().flatten().map(|(event, _)| event))
}

/// Returns the rows of the tree at a time: by the naive fold, or by all events if compaction points are involved.
fn whole_tree(replica: &Replica, past: &Reducer) -> Vec<Held> {
    if replica.is_rooted {
        let mut bag = Bag::new();
        past.show(&past.view().whole_view(), &mut bag, 1);
        return naive::held_by(&bag);
    }
    let (frontier, mut chains) = (past.frontier(), replica.chains.clone());
    for (feed, chain) in &mut chains {
        chain.truncate(frontier.get(feed).map_or(0, |end| end.seq as usize));
    }
    let stored = Stored {
        chains,
        now_ms: u64::MAX >> 20,
        ..Stored::default()
    };
    naive::reduce(&stored).shows.as_held()
}

/// Returns the path of each row.
fn paths(rows: &[Held]) -> Vec<Vec<Label>> {
    let mut way = Vec::new();
    Vec::from_iter(rows.iter().map(|row| {
        way.truncate(row.depth.saturating_sub(1));
        way.extend((row.depth > 0).then(|| label(&row.label)));
        way.clone()
    }))
}

fn branch<'a>(rows: &'a [Held], top: &[Label]) -> Vec<&'a Held> {
    // The number of leading labels of `top` that the path of the current row has.
    let mut matched = 0;
    Vec::from_iter(rows.iter().skip(1).filter(|row| {
        matched = matched.min(row.depth - 1);
        let is_next = top
            .get(matched)
            .is_some_and(|own| own.as_str() == row.label);
        matched += usize::from(is_next && matched == row.depth - 1);
        matched == top.len()
    }))
}

fn path_of(rows: &[Held], id: NodeId) -> Option<Vec<Label>> {
    let at = rows.iter().position(|row| row.id == id)?;
    Some(paths(rows).swap_remove(at))
}

#[test]
fn an_earlier_branch_equals_its_part_of_the_whole_tree() {
    let (mut found, mut followed, mut missing, mut compacted) = (0, 0, 0, 0);
    for seed in 0..repetitions(64, 2_000) {
        let mut random = Random::new(seed);
        for replica in &history(seed, 70).replicas {
            let (events, reducer) = (events(replica), replica.reducer.snapshot_of_past());
            let present = naive::shown_by(&replica.reducer).as_held();
            for _ in 0..events.len().min(2) {
                let latest = events.iter().map(|event| event.stamp).max().unwrap();
                let stamp = [events[random.below(events.len())].stamp, latest][random.below(2)];
                let Some(past) = reducer.at(stamp) else {
                    assert!(
                        reducer
                            .history()
                            .branch_at(stamp, &[label("a")], None, 1)
                            .is_none()
                    );
                    continue;
                };
                let whole = whole_tree(replica, &past);
                let earlier = paths(&whole).into_iter().map(|path| (path, None));
                let ids = present.iter().map(|row| Some(row.id));
                let mut asked = Vec::from_iter(earlier.chain(paths(&present).into_iter().zip(ids)));
                random.shuffle(&mut asked);
                asked.sort_by_cached_key(|(path, id)| {
                    let then = id.and_then(|id| path_of(&whole, id));
                    then.is_none_or(|then| then == *path)
                });
                for (path, id) in asked.into_iter().take(8) {
                    let home = id.and_then(|id| replica.reducer.view().home(id));
                    let Some(bag) = reducer.history().branch_at(stamp, &path, home, 1) else {
                        continue;
                    };
                    let rows = naive::held_by(&bag);
                    assert_eq!(branch(&rows, &path), branch(&whole, &path), "seed {seed}");
                    compacted += usize::from(reducer.compacted_upto() > Stamp::ZERO);
                    if !branch(&whole, &path).is_empty() {
                        found += 1;
                    } else if let Some(then) = id.and_then(|id| path_of(&whole, id)) {
                        followed += 1;
                        assert_eq!(branch(&rows, &then), branch(&whole, &then), "seed {seed}");
                    } else {
                        missing += 1;
                        assert_eq!(rows.len(), 1, "seed {seed}");
                    }
                }
            }
        }
    }
    let counts = [found, followed, missing, compacted];
    assert!(counts.iter().all(|count| *count > 0), "{counts:?}");
}

fn home(steps: &[(&str, u32)]) -> HomePath {
    let below = |bag: HomePath, (name, n): &(&str, u32)| bag.child(label(name), *n).unwrap();
    steps.iter().fold(HomePath::root(), below)
}

/// Returns the value at a path after these ops, by the short way and by the whole tree.
fn values_after(ops: Vec<TreeOp>, at: &str) -> (Option<Option<Value>>, Option<Value>) {
    let mut scene = Scene::without_root(1);
    for op in ops {
        scene.replicas[0].write(vec![Payload::Tree(op)], None, scene.now_ms);
    }
    let reducer = &scene.replicas[0].reducer;
    let labels = Vec::from_iter(at.split('.').map(label));
    let branch = reducer
        .history()
        .branch_at(reducer.greatest_stamp(), &labels, None, 1);
    let mut whole = Bag::new();
    reducer.show(&reducer.view().whole_view(), &mut whole, 1);
    (
        branch.map(|bag| bag.get(at).cloned()),
        whole.get(at).cloned(),
    )
}

#[test]
fn bags_that_only_their_children_keep_alive_need_the_whole_tree() {
    let writes = [(0, "x"), (1, "y")]
        .map(|(incarnation, name)| scalar(&home(&[("a", incarnation), (name, 0)]), 1.into()));
    let [x, y] = ["a.x", "a.y"].map(|at| values_after(writes.to_vec(), at));
    assert_ne!(x.1, y.1);
    assert_eq!([x.0, y.0], [None, None]);
}

#[test]
fn a_removal_of_a_former_parent_reaches_an_earlier_branch() {
    let (card, bin) = (home(&[("card", 0)]), home(&[("bin", 0)]));
    let move_into = |parent| TreeOp::Move {
        node: card.clone(),
        parent,
        order: OrderKey::default(),
    };
    let ops = vec![
        scalar(&home(&[("card", 0), ("n", 0)]), 1.into()),
        move_into(bin.clone()),
        TreeOp::Remove {
            node: bin,
            unseen: OnConcurrentWrite::Keep,
        },
        move_into(HomePath::root()),
    ];
    assert_eq!(values_after(ops, "card.n"), (Some(None), None));
}

#[test]
fn the_history_of_a_branch_has_its_events_and_their_earlier_paths() {
    let mut listed = 0;
    for seed in 0..repetitions(4, 100) {
        let mut random = Random::new(seed);
        let sim = history(seed, 400);
        let replica = &sim.replicas[0];
        let homes = events(replica)
            .into_iter()
            .filter_map(|event| match &event.payload {
                Payload::Tree(op) => Some(op.node()),
                _ => None,
            });
        for home in homes.filter(|_| random.one_in(20)) {
            for reducer in [&replica.reducer, &replica.twin] {
                let events = Vec::from_iter(reducer.history().copied_log_of(home, None));
                let expected = reducer
                    .history()
                    .log_of(home, None)
                    .map(|stored| stored.event);
                assert!(expected.eq(&events), "seed {seed}");
                let reducer = reducer.snapshot_of_history();
                let (all, around) = (PastPaths::of(&reducer), PastPaths::around(&reducer, home));
                for event in reducer.history().copied_log_of_removed(home, None) {
                    let Payload::Tree(op) = &event.payload else {
                        continue;
                    };
                    let labels = |paths: &PastPaths| paths.labels_at(op.node(), event.stamp);
                    assert_eq!(labels(&around), labels(&all), "seed {seed}");
                    listed += 1;
                }
            }
        }
    }
    assert!(listed > 100, "{listed}");
}

#[test]
fn a_card_is_found_among_many_blocks_of_other_cards() {
    let mut replica = TestReplica::new(1);
    replica.set("done.first.n", 0).unwrap();
    let mut stamps = Vec::new();
    for card in 0..40 {
        let [from, to] = ["todo", "done"].map(|bag| format!("{bag}.c{card}"));
        replica.set(&format!("{from}.n"), card).unwrap();
        replica.add(&format!("{from}.views"), 2).unwrap();
        stamps.push(replica.reducer().greatest_stamp());
        replica.move_to(&from, &to).unwrap();
    }
    replica.remove("done").unwrap();
    let reducer = replica.reducer().snapshot_of_past();
    for card in 0..39 {
        let name = format!("c{card}");
        for (bag, stamp) in [("todo", stamps[card]), ("done", stamps[card + 1])] {
            let tree = reducer
                .history()
                .branch_at(stamp, &[label(bag), label(&name)], None, 1);
            let tree = tree.unwrap();
            let shown = |field| tree.get(&format!("{bag}.{name}.{field}")).unwrap();
            assert_eq!(shown("n").as_int(), card.try_into().ok());
            assert_eq!(shown("views").as_int(), Some(2));
        }
        let home = home(&[("todo", 0), (&name, 0)]);
        let expected = reducer
            .history()
            .log_of(&home, None)
            .map(|own| own.event.clone());
        assert!(expected.eq(reducer.history().copied_log_of(&home, None)));
    }
    let done = home(&[("done", 0)]);
    let moves = reducer.history().copied_log_of(&done, None);
    let moves = moves.filter(|event| matches!(event.payload, Payload::Tree(TreeOp::Move { .. })));
    assert!(moves.count() >= 40);
}

#[test]
fn a_time_inside_a_transaction_is_moved_to_its_end() {
    let mut replica = TestReplica::new(1);
    for n in 0..90 {
        replica.set(&format!("a{n}.b.c"), n).unwrap();
    }
    let reducer = replica.reducer();
    for feed in reducer.frontier().keys() {
        let events = Vec::from_iter(reducer.events_of(feed, 0).map(|stored| stored.event));
        for (at, event) in events.iter().enumerate() {
            let last = events[at + usize::from(event.following)];
            assert_eq!(
                reducer.history().end_of_transaction(event.stamp),
                last.stamp
            );
        }
    }
}
