//! Under random writes, each indexed and each live result equals a plain scan.

use dhlrs_bag::{
    Attributes, Branch, Content, Edit, GuardedEdit, Position, Row, SortField, Tree, Value,
};
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_store::Input;
use dhlrs_store::{Derived, RequestId, Store, StrongInput, StrongOutput};
use dhlrs_wire::{LiveSearch, Reply, Request, Searched};

use super::asker::{Asker, index};
use super::oracle::{FIELDS, Palette, Query, lines};
use crate::bench::{Bench, config, intent, local, path, resolvers, set};
use crate::mesh::Mesh;

const ROUNDS: usize = 40;

#[test]
fn holds_in_an_owned_store_with_overlays_and_failing_syncs() {
    for seed in 0..repetitions(4, 300) {
        let mut bench = Bench::logged();
        let mut law = Law::new(seed, &mut bench.store);
        bench.write(law.filling()).unwrap();
        for _ in 0..ROUNDS {
            bench.at_once = false;
            for _ in 0..law.random.between(1, 3) {
                let write = intent([0; 16], 0, law.edits());
                bench.write_with(local(), write, Vec::new());
            }
            bench.at_once = true;
            if law.random.one_in(15)
                && let Some((_, records)) = bench.out.take()
            {
                bench.disk.extend(records);
                let message = "the disk has failed".to_owned();
                bench.handle(dhlrs_store::Input::PersistFailed { message });
                bench.recover();
            } else if bench.out.is_some() {
                bench.sync();
            }
            law.change_overlay(&mut bench.store);
            bench.handle(dhlrs_store::Input::Tick);
            law.asker.collect(&mut bench);
            law.check(&mut bench.store);
        }
    }
}

#[test]
fn holds_in_a_replica_under_concurrent_writes() {
    for seed in 0..repetitions(3, 200) {
        let mut mesh = Mesh::of(2);
        let mut law = Law::new(seed, &mut mesh.nodes[0].store);
        mesh.nodes[1].write(law.filling()).unwrap();
        for round in 0..ROUNDS {
            if round % 4 == 0 {
                mesh.meet(&[0, 1]);
            }
            for node in &mut mesh.nodes {
                _ = node.write(law.edits());
            }
            law.asker.collect(&mut mesh.nodes[0]);
            law.check(&mut mesh.nodes[0].store);
        }
    }
}

#[test]
fn holds_in_a_leader_that_rolls_back_and_a_follower_that_installs_checkpoints() {
    let tell = |law: &mut Law, store: &mut Store, input| {
        law.asker.strong.clear();
        law.asker.step(store, Input::Strong(input));
    };
    let (seeds, mut revisions) = (repetitions(2, 100), 0);
    for seed in 0..seeds {
        let [leader, follower] =
            &mut [(); 2].map(|()| Store::strong(config(true), resolvers()).unwrap());
        let (leading, following) = (&mut Law::new(seed, leader), &mut Law::new(seed, follower));
        let mut lead = 1;
        tell(leading, leader, StrongInput::Leads { lead });
        let opened = leading.asker.send(leader, Request::OpenSession);
        while let Some(StrongOutput::Propose { records, .. }) = leading.asker.strong.pop() {
            let committed = || StrongInput::Committed {
                lead,
                records: records.clone(),
            };
            tell(following, follower, committed());
            tell(leading, leader, committed());
        }
        let Ok(Reply::Session { session }) = leading.asker.answers[&opened] else {
            panic!("no session")
        };
        let mut counter = 1;
        for round in 0..ROUNDS {
            let is_behind = round % 10 > 6;
            if round % 9 == 8 {
                lead += 1;
                tell(leading, leader, StrongInput::Leads { lead });
            } else if let Some(StrongOutput::Propose { records, .. }) = leading.asker.strong.pop() {
                counter += 1;
                if !is_behind {
                    let records = records.clone();
                    tell(
                        following,
                        follower,
                        StrongInput::Committed { lead, records },
                    );
                }
                tell(leading, leader, StrongInput::Committed { lead, records });
            }
            if round % 10 == 9 {
                tell(leading, leader, StrongInput::TakeImage);
                let Some(StrongOutput::Image(image)) = leading.asker.strong.pop() else {
                    panic!("no image")
                };
                let chunks = image.chunks().map(Result::unwrap).collect();
                tell(following, follower, StrongInput::Install { chunks });
            }
            let edits = if round == 0 {
                leading.filling()
            } else {
                leading.edits()
            };
            leading
                .asker
                .send(leader, Request::write(intent(session, counter, edits)));
            leading.check(leader);
            following.check(follower);
        }
        assert!(counter > 5, "seed {seed}: {counter} commits");
        assert_eq!(follower.revision(), leader.revision());
        revisions += follower.revision().number;
    }
    // A commit may change nothing, so one seed can have few revisions.
    assert!(revisions > 10 * seeds, "{revisions} revisions");
}

struct Law {
    seed: u64,
    random: Random,
    palette: Palette,
    asker: Asker,
    followers: Vec<Follower>,
}

struct Follower {
    query: Query,
    live: LiveSearch,
    /// A search that goes on during the next writes.
    asked: Option<RequestId>,
    last: Option<Searched>,
}

impl Law {
    fn new(seed: u64, store: &mut Store) -> Self {
        index(store, "top.a.*", &FIELDS[..3]);
        Self {
            seed,
            random: Random::new(seed),
            palette: Palette {
                is_typed: !seed.is_multiple_of(4),
            },
            asker: Asker::default(),
            followers: Vec::new(),
        }
    }

    fn check(&mut self, store: &mut Store) {
        let (asker, seed) = (&mut self.asker, self.seed);
        while self.followers.len() < 12 {
            let query = Query::draw(&mut self.random, self.palette);
            let live = asker.watch(store, query.search.clone());
            self.followers.push(Follower {
                query,
                live,
                asked: None,
                last: None,
            });
        }
        for follower in &mut self.followers {
            if let Some(id) = follower.asked.take() {
                follower.last = Some(asker.result(store, id));
            }
            if asker.outdated.contains(&follower.live.token) {
                if self.random.chance(40) {
                    continue;
                }
                let id = asker.again(store, &follower.live);
                follower.last = Some(asker.result(store, id));
            }
            assert_page(
                seed,
                store.published(),
                &follower.query,
                0,
                follower.last.as_ref().unwrap(),
            );
        }
        for _ in 0..6 {
            assert_pages(
                seed,
                asker,
                store,
                Query::draw(&mut self.random, self.palette),
            );
        }
        let ended = self.followers.swap_remove(self.random.below(12));
        asker.step(store, Input::Cancel(RequestId(ended.live.token)));
        for follower in &mut self.followers {
            if asker.outdated.contains(&follower.live.token) && self.random.chance(60) {
                follower.asked = Some(asker.again(store, &follower.live));
            }
        }
    }

    /// Some seeds have enough records for several chunks of an index.
    fn filling(&mut self) -> Vec<GuardedEdit> {
        let records = if self.seed % 10 == 3 { 400 } else { 14 };
        (0..records)
            .map(|number| set(&format!("top.a.{number}"), self.record()))
            .collect()
    }

    fn record(&mut self) -> Branch {
        let rows = [(0, "x", 0), (0, "inner", 1), (1, "y", 1), (0, "z", 3)];
        let rows = rows.map(|(depth, label, field)| Row {
            depth,
            label: label.parse().unwrap(),
            value: (label != "inner").then(|| self.palette.value(&mut self.random, field)),
            attributes: Attributes::new(),
            resolver: None,
        });
        Branch::from_rows(rows.to_vec()).unwrap()
    }

    fn label(&mut self) -> String {
        match self.random.one_in(16) {
            true => "word".to_owned(),
            false => self.random.below(16).to_string(),
        }
    }

    fn edits(&mut self) -> Vec<GuardedEdit> {
        (0..self.random.between(1, 2))
            .map(|_| self.edit().into())
            .collect()
    }

    fn edit(&mut self) -> Edit {
        let [bag, other] =
            [(); 2].map(|()| self.random.pick(&["top.a", "top.a", "top.a", "top.b"]));
        let label = self.label();
        let record = path(&format!("{bag}.{label}"));
        let at = self.random.pick(&[0, 1, 3]);
        let field = path(&format!("{record}.{}", FIELDS[at]));
        let value = self.palette.value(&mut self.random, at);
        let mark = |path, name: &str, value: Value| Edit::SetAttributes {
            path,
            attributes: [(name.parse().unwrap(), value)].into_iter().collect(),
        };
        let rename = |path, label: &str| Edit::Rename {
            path,
            label: label.parse().unwrap(),
        };
        match self.random.below(100) {
            0..35 => Edit::set(field, value),
            35..48 => Edit::set(record, self.record()),
            48..50 => Edit::set(record, value),
            50..60 => mark(record, "tag", self.palette.value(&mut self.random, 2)),
            60..64 => mark(
                record,
                "_pos",
                format!("{label} {}", self.random.below(9)).into(),
            ),
            64..69 => Edit::Remove { path: field },
            69..77 => Edit::Remove { path: record },
            77..86 => Edit::Move {
                path: record,
                to: path(&format!("{other}.{label}")),
                position: Some(Position::First),
            },
            86..91 => rename(record, &self.label()),
            91..95 => mark(
                path(bag),
                "_json",
                self.random.pick(&["list", "list", "object"]).into(),
            ),
            95..97 => Edit::Sort {
                path: path(bag),
                by: SortField::Label.into(),
            },
            97 => rename(path(bag), self.random.pick(&["a", "b", "c"])),
            98 => match self.random.chance(50) {
                true => rename(path("top"), "aside"),
                false => rename(path("aside"), "top"),
            },
            _ => Edit::Clear {
                path: path(self.random.pick(&[bag, "top"])),
            },
        }
    }

    fn change_overlay(&mut self, store: &mut Store) {
        let at = self
            .random
            .pick(&["top.a.1.x", "top.a.20.inner.y", "top.a.2"]);
        if self.random.chance(30) && !store.undefine(&path(at)) {
            let content: Content = match at {
                "top.a.2" => self.record().into(),
                "top.a.1.x" => self.palette.value(&mut self.random, 0).into(),
                _ => self.palette.value(&mut self.random, 1).into(),
            };
            _ = store.define(Derived::new(at, ["unused"], move |_| Ok(content.clone())).unwrap());
        }
    }
}

/// Checks the first pages of a query.
fn assert_pages(seed: u64, asker: &mut Asker, store: &mut Store, mut query: Query) {
    for page in 0..4 {
        let found = asker.find(store, &query.search);
        assert_page(seed, store.published(), &query, page, &found);
        if let Some(scan) = query.as_scan() {
            let notes = asker.find(store, &scan).notes;
            assert_eq!(found.notes, notes, "seed {seed}, page {page}: {query:?}");
        }
        query.search.after = found.after;
        if query.search.after.is_none() {
            break;
        }
    }
}

#[track_caller]
fn assert_page(seed: u64, tree: &Tree, query: &Query, page: usize, found: &Searched) {
    let all = query.matches(tree);
    let limit = query.search.limit as usize;
    let rest = &all[page * limit..];
    let rows = found
        .page
        .rows
        .iter()
        .cloned()
        .map(|row| (row.name, row.value, row.attributes));
    assert_eq!(
        (Vec::from_iter(rows), found.after.is_some(), found.count),
        (
            lines(&rest[..limit.min(rest.len())], &query.search.fields),
            limit > 0 && rest.len() > limit,
            query.search.counts.then_some(all.len() as u64)
        ),
        "seed {seed}, page {page}: {query:?}"
    );
}
