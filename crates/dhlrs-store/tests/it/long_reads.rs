//! A large replica computes long reads on snapshots, and goes on meanwhile.

use dhlrs_bag::{Attributes, Name};
use dhlrs_clock::Stamp;
use dhlrs_store::{Input, Output, Work};
use dhlrs_wire::{
    HistoryCursor, HistoryRequest, Read, ReadTree, RefusalKind, Reply, Request, Selection, View,
    views,
};

use crate::bench::{Bench, local, path, set};
use crate::mesh::Mesh;

/// A replica with many wells, and a conflict in one of them.
fn large() -> Bench {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].set("wells.w7", "dry");
    mesh.nodes[1].set("wells.w7", "full");
    mesh.meet(&[0, 1]);
    let mut bench = mesh.nodes.remove(0);
    for hundred in 1..23 {
        let wells = (0..100).map(|n| set(&format!("wells.w{hundred}x{n}"), n));
        bench.write(wells.collect()).unwrap();
    }
    bench
}

fn works(bench: &mut Bench) -> Vec<Work> {
    let work = |output| match output {
        Output::Work(work) => work,
        other => panic!("{other:?}"),
    };
    bench.take_held().into_iter().map(work).collect()
}

/// Runs the work that waits, and returns how many reads that were.
fn finish(bench: &mut Bench) -> usize {
    let works = works(bench);
    let count = works.len();
    for work in works {
        bench.handle(Input::Worked(work.run().unwrap()));
    }
    count
}

fn history(at: &str, before: Option<HistoryCursor>) -> Request {
    Request::History(Box::new(HistoryRequest {
        path: path(at),
        siblings: false,
        before,
        limit: 333,
    }))
}

fn read(at: &str, tree: ReadTree) -> Request {
    let selection = Selection::Path(path(at));
    Request::Read(Box::new(Read {
        selection,
        depth: 9,
        view: View::Stored,
        arguments: Attributes::new(),
        tree,
    }))
}

fn conflicts(at: &str) -> Request {
    read(at, ReadTree::Reduced(Name::new(views::CONFLICTS).unwrap()))
}

#[test]
fn a_long_read_shows_the_state_at_its_beginning_while_writes_go_on() {
    let mut bench = large();
    let past = read("wells.w7", ReadTree::Past(Stamp::from_bits(u64::MAX)));
    let requests = [history("wells.w7", None), conflicts("wells"), past];
    let expected = requests.clone().map(|one| bench.ask(local(), one).unwrap());
    bench.take_held();
    assert_eq!(
        bench.ask(local(), conflicts("wells.w7")).unwrap(),
        expected[1]
    );

    let ids = requests.map(|request| bench.request_of(local(), request));
    bench.set("wells.w7", "mended");
    assert_eq!(finish(&mut bench), 3);
    assert_eq!(ids.map(|id| bench.answer(id).unwrap().unwrap()), expected);
}

#[test]
fn the_hash_is_computed_once_and_then_follows_the_writes_that_it_has_missed() {
    for is_forced_meanwhile in [false, true] {
        let (mut bench, mut twin) = (large(), large());
        bench.take_held();
        let ids = [(); 2].map(|()| bench.request_of(local(), Request::Feeds { after: None }));
        let before = twin.store.state_hash();
        for replica in [&mut bench, &mut twin] {
            replica.remove("wells.w3x3");
        }
        let after = twin.store.state_hash();
        assert!(!is_forced_meanwhile || bench.store.state_hash() == after);
        assert_eq!(finish(&mut bench), 1);
        let hashes = ids.map(|id| match bench.answer(id) {
            Some(Ok(Reply::Feeds(status))) => Some(status.state_hash),
            other => panic!("{other:?}"),
        });
        assert_eq!(hashes, [before, after]);
    }
}

#[test]
fn reads_of_one_kind_take_turns_however_long_they_wait_and_a_cancelled_one_does_not_run() {
    let mut bench = large();
    bench.take_held();
    let ids = [(); 4].map(|()| bench.request_of(local(), history("wells", None)));
    bench.handle(Input::Cancel(ids[1]));
    assert_eq!(finish(&mut bench), 1);
    bench.pass_ms(31_000);
    assert_eq!([(); 3].map(|()| finish(&mut bench)), [1, 1, 0]);
    let refusals = ids.map(|id| Some(bench.answer(id)?.err().map(|refusal| refusal.kind())));
    assert_eq!(refusals, [Some(None), None, Some(None), Some(None)]);
}

#[test]
fn a_read_shows_no_write_that_the_disk_has_lost() {
    let mut bench = large();
    bench.take_held();
    bench.at_once = false;
    bench.set_later("wells.w7", "lost");
    let id = bench.request_of(local(), history("wells.w7", None));
    bench.out = None;
    let message = "no space left on device".to_owned();
    bench.handle(Input::PersistFailed { message });
    bench.at_once = true;
    bench.recover();
    finish(&mut bench);
    assert_eq!(
        bench.answer(id).unwrap().unwrap_err().kind(),
        RefusalKind::Unavailable
    );
}

#[test]
fn the_pages_of_a_long_history_have_each_event_once_and_in_order() {
    let mut bench = large();
    let (mut listed, mut before) = (Vec::new(), None);
    while let Ok(Reply::History(page)) = bench.ask(local(), history("", before)) {
        listed.extend(page.rows.iter().map(|row| (row.stamp, row.dot)));
        before = page.next;
        if before.is_none() {
            break;
        }
    }
    let feeds = bench.store.replica().reduced();
    let stored = feeds
        .keys()
        .flat_map(|feed| bench.store.replica().events_of(feed));
    let mut all = Vec::from_iter(stored.map(|stored| (stored.event.stamp, stored.event.dot)));
    all.sort_unstable_by(|a, b| b.cmp(a));
    assert!(listed == all, "{} of {} events", listed.len(), all.len());
}
