//! A month of a field team: ten phones with long absences, Marks, two restores of the base, and a lost phone.
//!
//! Each acknowledged write of the other phones shows, was replaced knowingly, or is listed as a conflict or a draft. Counters are
//! exact once the drafts are applied. A removal holds or is a draft, unless a restore has lost it or the removed write.
//!
//! `DHLRS_MONTH=SEED` runs one seed, and prints its story.

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "the environment chooses a seed, whose story is printed"
)]

mod ledger;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use dhlrs_bag::{Attributes, Edit, Name, Value};
use dhlrs_clock::Time;
use dhlrs_process_testkit::{Random, repetitions};
use dhlrs_store::RejoinProgress;
use dhlrs_wire::{
    ControlRequest, EventAction, Read, ReadRow, ReadTree, Request, Selection, View, views,
};

use self::ledger::{Entry, Ledger};
use crate::bench::{Bench, local, page, path, set};
use crate::drafts;
use crate::mesh::{Mesh, key};
use crate::returns::author;

const PHONES: usize = 10;
const DAYS: u64 = 30;
const DAY_MS: u64 = 86_400_000;
const COUNTERS: [&str; 2] = ["counts.people", "counts.kits"];
const WELLS: usize = 4;
/// The phone that gets lost. Nothing is promised for its writes, so its adds go to a counter of its own.
const LOST: usize = 0;

#[test]
fn a_month_in_the_field_loses_no_write() {
    let chosen = std::env::var("DHLRS_MONTH")
        .ok()
        .map(|seed| seed.parse().unwrap());
    let mut returns = 0;
    let mut failed = Vec::new();
    for seed in chosen.map_or(0..repetitions(3, 200), |seed| seed..seed + 1) {
        let mut month = Month::new(seed, chosen.is_some());
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            month.live();
            month.check();
        }));
        failed.extend(outcome.err().map(|_| seed));
        returns += month.mesh.nodes.len() - PHONES - 1;
    }
    assert!(failed.is_empty(), "the seeds {failed:?} have failed");
    assert!(returns > 0 || chosen.is_some(), "no phone was cut off");
}

struct Phone {
    /// The index of its present replica.
    at: usize,
    /// The first day on which it can reach the base again.
    back_on: u64,
}

struct Month {
    seed: u64,
    prints: bool,
    random: Random,
    mesh: Mesh,
    now: Time,
    phones: Vec<Phone>,
    ledger: Ledger,
    day: u64,
    writes: u64,
    refused_writes: u64,
    /// The arguments of `note_replacement` for the writes that the lost phone has not delivered.
    undelivered: Vec<(BTreeSet<Entry>, bool)>,
}

impl Month {
    fn new(seed: u64, prints: bool) -> Self {
        let mut mesh = Mesh::with_root(author(PHONES), None);
        mesh.evict_after_ms = Some(2 * DAY_MS);
        for at in 0..=PHONES {
            // Browsers continue their shares, and nodes do not.
            mesh.nodes[at].continues = at % 2 == 1;
            mesh.restart(at);
        }
        Self {
            seed,
            prints,
            random: Random::new(seed),
            now: mesh.nodes[0].now,
            mesh,
            phones: Vec::from_iter((1..=PHONES).map(|at| Phone { at, back_on: 0 })),
            ledger: Ledger::default(),
            day: 0,
            writes: 0,
            refused_writes: 0,
            undelivered: Vec::new(),
        }
    }

    fn live(&mut self) {
        let restores = [self.random.between(6, 14), self.random.between(16, 28)];
        let loss = self.random.between(5, 25);
        let mut backups = Vec::new();
        self.gather(&Vec::from_iter(0..PHONES));
        for day in 0..DAYS {
            self.tell(format_args!("day {day}"));
            self.day = day;
            backups.push(self.mesh.nodes[0].disk.clone());
            self.pass(DAY_MS, &[0]);
            let team = Vec::from_iter((0..PHONES).filter(|phone| *phone != LOST || day < loss));
            for _ in 0..3 {
                let phone = self.random.pick(&team);
                self.work(self.phones[phone].at, phone != LOST);
            }
            if self.random.one_in(3) {
                // A restore loses the writes that only the base had.
                self.work(0, day > restores[1]);
            }
            let mut present = team;
            present.retain(|phone| self.phones[*phone].back_on <= day);
            self.random.shuffle(&mut present);
            if restores.contains(&day) {
                let age = self.random.below(6);
                self.tell(format_args!("restore, {age} days back"));
                self.mesh.restore_base(&backups[backups.len() - 1 - age]);
                self.ledger.note_restore(day - age as u64);
                let heard = present.iter().take(self.random.below(4) / 3);
                self.meet(&Vec::from_iter(heard.map(|phone| self.phones[*phone].at)));
                self.mesh.adopt_head();
                self.pass(1_000, &[0]);
            }
            if day == loss {
                let author = key(author(self.phones[LOST].at));
                _ = self.mesh.decide(ControlRequest::Revoke { author });
            }
            self.gather(&present);
            if present.contains(&LOST) {
                for (seen, was_warned) in self.undelivered.drain(..) {
                    self.ledger.note_replacement(&seen, was_warned);
                }
            }
            for phone in present {
                self.phones[phone].back_on = day + self.random.pick(&[1, 1, 2, 3, 6, 9, 14]);
            }
        }
    }

    fn work(&mut self, at: usize, is_promised: bool) {
        self.pass(1_000, &[at]);
        if self.random.one_in(40) {
            self.mesh.restart(at);
        }
        self.writes += 1;
        let value = format!("v{}", self.writes);
        let well = format!("wells.w{}", self.random.below(WELLS));
        let (place, value) = match self.random.below(10) {
            0..3 => return self.add(at, is_promised),
            3..5 => (format!("reports.r{}.text", self.writes), Some(value)),
            5..9 => (
                format!("{well}.{}", self.random.pick(&["state", "note"])),
                Some(value),
            ),
            _ => (well, None),
        };
        let node = &mut self.mesh.nodes[at];
        let seen = visible(node, &place);
        let was_warned = view(node, views::CONFLICTS_CUT, "").len() > 1;
        let edit = match &value {
            Some(value) => set(&place, value.as_str()),
            None => Edit::Remove { path: path(&place) }.into(),
        };
        if node.write(vec![edit]).is_err() {
            // A removal fails if the well does not exist.
            self.refused_writes += u64::from(value.is_some());
            return;
        }
        self.tell(format_args!(
            "{at} writes {value:?} to {place} over {seen:?}"
        ));
        if at == self.phones[LOST].at {
            return self.undelivered.push((seen, was_warned));
        }
        self.ledger.note_replacement(&seen, was_warned);
        match value {
            _ if !is_promised => {}
            Some(value) => self.ledger.note_write((place, value)),
            None => self.ledger.note_removal(seen),
        }
    }

    fn add(&mut self, at: usize, is_promised: bool) {
        let counter = if is_promised {
            self.random.pick(&COUNTERS)
        } else {
            "counts.other"
        };
        let amount = self.random.between(1, 1_000_000).cast_signed();
        if self.mesh.nodes[at].add(counter, amount).is_ok() && is_promised {
            self.tell(format_args!("{at} adds {amount} to {counter}"));
            *self.ledger.sums.entry(counter).or_default() += amount;
        }
    }

    /// These phones visit the base. Each one that says that it is cut off gets a new invitation.
    fn gather(&mut self, phones: &[usize]) {
        let cut_off = self.meet(&Vec::from_iter(
            phones.iter().map(|phone| self.phones[*phone].at),
        ));
        for old in cut_off {
            let new = self.mesh.invite_again(old);
            self.tell(format_args!("{old} returns as {new}"));
            // It crashes before, during or after the comparison.
            self.mesh.link(0, new);
            for _ in 0..self.random.below(30) {
                if !self.mesh.deliver_once() {
                    self.pass(500, &[0, new]);
                }
            }
            self.mesh.cut(0, new);
            self.mesh.start_with_old_copy(new, old);
            self.meet(&[new]);
            let progress = self.mesh.nodes[new].store.replica().rejoin_progress();
            assert_eq!(progress, Some(RejoinProgress::Done), "seed {}", self.seed);
            self.phones
                .iter_mut()
                .find(|phone| phone.at == old)
                .unwrap()
                .at = new;
        }
    }

    /// Links replicas to the base for a while. Returns those that are cut off.
    fn meet(&mut self, replicas: &[usize]) -> Vec<usize> {
        let all = [&[0], replicas].concat();
        self.pass(1_000, &all);
        replicas.iter().for_each(|at| self.mesh.link(0, *at));
        for ms in [
            100, 100, 1_000, 1_000, 11_000, 1_000, 60_000, 1_000, 100, 100,
        ] {
            self.mesh.deliver();
            self.pass(ms, &all);
        }
        self.mesh.deliver();
        self.ledger
            .note_base(self.day, &visible(&mut self.mesh.nodes[0], "wells"));
        let is_cut_off = |at: &usize| self.mesh.nodes[*at].store.replica().cut_off().is_some();
        let cut_off = replicas.iter().copied().filter(is_cut_off).collect();
        replicas.iter().for_each(|at| self.mesh.cut(0, *at));
        for at in all {
            self.tell_state(at);
            self.mesh.nodes[at].outputs.clear();
        }
        cut_off
    }

    fn pass(&mut self, ms: u64, replicas: &[usize]) {
        self.now = self.now.plus_ms(ms);
        for at in replicas {
            self.mesh.nodes[*at].now = self.now;
            self.mesh.nodes[*at].pass_ms(0);
        }
    }

    fn check(&mut self) {
        let seed = self.seed;
        let replicas = self.gather_all();
        assert!(self.mesh.control(0).standing.mark > 0, "seed {seed}");
        let mut found = BTreeSet::new();
        for at in &replicas {
            found.extend(visible(&mut self.mesh.nodes[*at], ""));
            found.extend(drafted(&mut self.mesh.nodes[*at]));
        }
        assert_eq!(self.ledger.lost(&found), [], "seed {seed}");
        assert!(self.refused_writes * 4 < self.writes, "seed {seed}");
        let mut undone = self.ledger.undone(&shown(&self.mesh.nodes[0], "wells"));
        for at in &replicas {
            for draft in drafts::list(&mut self.mesh.nodes[*at]) {
                let removes = draft.event.action == EventAction::Remove;
                let place = draft.event.path;
                undone.retain(|(path, _)| *path != place && !(removes && path.starts_with(&place)));
            }
        }
        assert_eq!(undone, [], "undone removals, seed {seed}");

        // All apply their drafts offline, so that none knows of the others.
        for at in &replicas {
            self.pass(1_000, &[*at]);
            assert_eq!(
                drafts::apply(&mut self.mesh.nodes[*at], false).left_out,
                0,
                "seed {seed}"
            );
        }
        self.gather_all();
        let base = &mut self.mesh.nodes[0];
        for (counter, sum) in &self.ledger.sums {
            assert_eq!(
                base.shown(counter),
                Some(sum.to_string()),
                "{counter}, seed {seed}"
            );
        }
        let mut lost = self.ledger.lost(&visible(base, "reports"));
        lost.retain(|(path, _)| path.starts_with("reports"));
        assert_eq!(lost, [], "seed {seed}");
    }

    /// Lets all meet until Marks have compacted their writes. Returns the base and the replicas, which are equal then.
    fn gather_all(&mut self) -> Vec<usize> {
        let team = Vec::from_iter((0..PHONES).filter(|phone| *phone != LOST));
        for _ in 0..3 {
            self.pass(DAY_MS, &[0]);
            self.gather(&team);
        }
        let replicas = Vec::from_iter(team.iter().map(|phone| self.phones[*phone].at).chain([0]));
        let states = BTreeSet::from_iter(
            replicas
                .iter()
                .map(|at| self.mesh.nodes[*at].store.state_hash()),
        );
        assert_eq!(states.len(), 1, "seed {}", self.seed);
        replicas
    }

    fn tell(&self, line: std::fmt::Arguments<'_>) {
        if self.prints {
            println!("{line}");
        }
    }

    fn tell_state(&mut self, at: usize) {
        if self.prints {
            let control = self.mesh.control(at).standing;
            let node = &mut self.mesh.nodes[at];
            println!(
                "  {at} has record {}, reduced {}, Mark {}, {:?}",
                control.number,
                control.reduced,
                control.mark,
                node.problems()
            );
            println!("    warns {:?}", node.warnings());
            println!("    shows {:?}", visible(node, ""));
            println!("    drafts {:?}", drafted(node));
        }
    }
}

/// The values at and below a place that show.
fn shown(node: &Bench, place: &str) -> BTreeSet<Entry> {
    let Some(top) = node.store.published().stored_node(&path(place)) else {
        return BTreeSet::new();
    };
    let nodes = top.stored_walk().map(|visited| visited.node).chain([top]);
    let shown =
        nodes.filter_map(|own| Some((own.path().to_string(), own.stored_value()?.to_string())));
    shown.collect()
}

/// The values at and below a place that show, or are listed as conflicts.
fn visible(node: &mut Bench, place: &str) -> BTreeSet<Entry> {
    let mut entries = shown(node, place);
    if node.store.published().stored_node(&path(place)).is_none() {
        return entries;
    }
    for row in view(node, views::CONFLICTS, place) {
        let path = row.attributes.get(views::PATH).map(Value::to_string);
        entries.extend(path.zip(row.value.as_ref().map(Value::to_string)));
    }
    entries
}

/// The root of a named tree, and its children.
fn view(node: &mut Bench, name: &str, place: &str) -> Vec<ReadRow> {
    let request = Request::Read(Box::new(Read {
        selection: Selection::Path(path(place)),
        depth: 1,
        view: View::Stored,
        arguments: Attributes::new(),
        tree: ReadTree::Reduced(Name::new(name).unwrap()),
    }));
    page(node.ask(local(), request).unwrap()).rows
}

fn drafted(node: &mut Bench) -> BTreeSet<Entry> {
    let events = drafts::list(node).into_iter().map(|row| row.event);
    events
        .filter_map(|event| Some((event.path, event.value?.to_string())))
        .collect()
}
