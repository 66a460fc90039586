//! Expiry at two members of a cluster whose clocks differ.

use dhlrs_bag::{Edit, GuardedEdit, Timestamp, Value};
use dhlrs_store::{Output, Store, StrongInput, StrongOutput};
use dhlrs_wire::{ClusterReport, Extra, MemberReport, PartPhase, Reply, Request, Ttl};

use super::{tell, ttl};
use crate::bench::{Bench, config, intent, path, remote, resolvers, set};

const DATE_MS: u64 = 1 << 40;
const HOUR_MS: u64 = 3_600_000;

struct Pair {
    leader: Bench,
    follower: Bench,
    /// The committed tickets.
    log: Vec<Vec<u8>>,
    is_cut: bool,
    session: [u8; 16],
    counter: u64,
}

fn member(wall_ms: u64) -> Bench {
    let mut bench = Bench::in_memory();
    bench.store = Store::strong(config(true), resolvers()).unwrap();
    bench.held = Some(Vec::new());
    bench.now.wall_ms = wall_ms;
    bench
}

fn apply(member: &mut Bench, records: &[u8]) {
    let records = records.to_vec().into();
    tell(member, StrongInput::Committed { lead: 1, records });
}

impl Pair {
    /// The follower has the right clock.
    fn new(leader_wall_ms: u64) -> Self {
        let mut pair = Self {
            leader: member(leader_wall_ms),
            follower: member(DATE_MS),
            log: Vec::new(),
            is_cut: false,
            session: [0; 16],
            counter: 0,
        };
        pair.restart_follower(DATE_MS);
        tell(&mut pair.leader, StrongInput::Leads { lead: 1 });
        let id = pair.leader.request_of(remote(), Request::OpenSession);
        pair.commit();
        let Some(Ok(Reply::Session { session })) = pair.leader.answer(id) else {
            panic!("no session")
        };
        Self { session, ..pair }
    }

    fn restart_follower(&mut self, wall_ms: u64) {
        self.follower = member(wall_ms);
        for records in &self.log {
            apply(&mut self.follower, records);
        }
        let report = MemberReport {
            phase: PartPhase::Running,
            cluster: ClusterReport::default(),
            problems: Vec::new(),
        };
        tell(&mut self.follower, StrongInput::Report(Box::new(report)));
    }

    fn commit(&mut self) {
        for output in self.leader.take_held() {
            match output {
                Output::Strong(StrongOutput::Propose { records, .. }) => {
                    apply(&mut self.leader, &records);
                    if !self.is_cut {
                        apply(&mut self.follower, &records);
                    }
                    self.log.push(records.to_vec());
                    self.commit();
                }
                Output::Strong(StrongOutput::Image(image)) => {
                    let chunks = image.chunks().map(Result::unwrap).collect();
                    tell(&mut self.follower, StrongInput::Install { chunks });
                }
                _ => {}
            }
        }
    }

    fn propose(&mut self, edits: Vec<GuardedEdit>, extras: Vec<Extra>) {
        self.counter += 1;
        let intent = intent(self.session, self.counter, edits);
        self.leader.write_with(remote(), intent, extras);
    }

    fn set(&mut self, at: &str, ttl_ms: u64) {
        self.propose(vec![set(at, 1)], vec![ttl(at, ttl_ms)]);
        self.commit();
    }

    fn pass_ms(&mut self, ms: u64) {
        self.follower.pass_ms(ms);
        self.leader.pass_ms(ms);
        self.commit();
    }

    /// The tickets that are not committed are lost.
    fn swap(&mut self) {
        tell(&mut self.leader, StrongInput::Follows { leader: None });
        self.leader.take_held();
        std::mem::swap(&mut self.leader, &mut self.follower);
        tell(&mut self.leader, StrongInput::Leads { lead: 1 });
    }

    #[track_caller]
    fn expires_in(&mut self, at: &str, ms: u64) {
        let is_there = [ms - 1, 1].map(|ms| {
            self.pass_ms(ms);
            self.leader.store.published().node(&path(at)).is_some()
        });
        assert_eq!(is_there, [true, false]);
    }
}

#[test]
fn a_running_member_counts_from_the_time_to_live() {
    for wall_ms in [DATE_MS - 3 * HOUR_MS, DATE_MS + 3 * HOUR_MS] {
        let mut pair = Pair::new(wall_ms);
        pair.set("ticket", 90_000);
        pair.pass_ms(20_000);
        pair.swap();
        pair.expires_in("ticket", 70_000);
    }
}

#[test]
fn an_image_renews_no_known_deadline_and_shortens_no_new_one() {
    let mut pair = Pair::new(DATE_MS - HOUR_MS);
    pair.set("known", 90_000);
    pair.pass_ms(20_000);
    pair.is_cut = true;
    pair.set("new", 90_000);
    tell(&mut pair.leader, StrongInput::TakeImage);
    pair.commit();
    pair.swap();
    pair.expires_in("known", 70_000);
    pair.expires_in("new", 20_000);
}

#[test]
fn a_start_counts_by_the_date_except_for_a_lock() {
    let mut pair = Pair::new(DATE_MS);
    pair.set("ticket", 90_000);
    let held = Extra::Expire {
        path: path("lock"),
        ttl: Some(Ttl {
            ms: 90_000,
            is_held: true,
        }),
    };
    pair.propose(vec![set("lock", 1)], vec![held]);
    pair.commit();
    pair.restart_follower(DATE_MS + 50_000);
    pair.swap();
    pair.expires_in("ticket", 40_000);
    pair.expires_in("lock", 50_000);
}

#[test]
fn a_jump_at_the_leader_neither_renews_nor_shortens_at_another_member() {
    // The clock is set right, or goes wrong.
    for (before_ms, after_ms) in [(DATE_MS - HOUR_MS, DATE_MS), (DATE_MS, DATE_MS - HOUR_MS)] {
        for restart in ["never", "before", "after"] {
            let mut pair = Pair::new(before_ms);
            pair.set("ticket", 90_000);
            if restart == "before" {
                pair.restart_follower(DATE_MS);
            }
            pair.leader.now.wall_ms = after_ms;
            pair.pass_ms(20_000);
            if restart == "after" {
                pair.restart_follower(DATE_MS + 20_000);
            }
            pair.swap();
            pair.expires_in("ticket", 70_000);
        }
    }
}

#[test]
fn a_new_leader_corrects_the_dates_of_a_clock_that_was_behind() {
    let mut pair = Pair::new(DATE_MS - HOUR_MS);
    pair.set("ticket", 90_000);
    pair.swap();
    pair.pass_ms(20_000);
    pair.restart_follower(DATE_MS + 20_000);
    pair.swap();
    pair.expires_in("ticket", 70_000);
}

fn key_until(wall_ms: u64) -> Vec<GuardedEdit> {
    let date = Timestamp::from_ns(wall_ms.cast_signed() * 1_000_000);
    vec![set("maps.m.k?expires", Value::Timestamp(date))]
}

#[test]
fn a_key_of_a_map_outlives_its_date_by_a_write_in_flight() {
    let mut pair = Pair::new(DATE_MS);
    pair.propose(key_until(DATE_MS + 5_000), Vec::new());
    pair.commit();
    pair.propose(key_until(DATE_MS + 8_000), Vec::new());
    pair.pass_ms(5_000);
    pair.expires_in("maps.m.k", 3_000);
}

#[test]
fn a_removal_of_a_key_that_was_taken_back_is_made_again() {
    let mut pair = Pair::new(DATE_MS);
    pair.propose(key_until(DATE_MS + 5_000), Vec::new());
    pair.commit();
    pair.leader.pass_ms(5_000);
    pair.swap();
    pair.swap();
    pair.commit();
    assert!(
        pair.leader
            .store
            .published()
            .node(&path("maps.m.k"))
            .is_none()
    );
}

#[test]
fn the_attribute_of_a_key_sets_a_deadline_that_only_its_removal_clears() {
    let mut pair = Pair::new(DATE_MS - HOUR_MS);
    pair.propose(key_until(DATE_MS - HOUR_MS + 5_000), Vec::new());
    pair.propose(vec![set("maps.m.k", 2)], Vec::new());
    pair.commit();
    pair.pass_ms(1_000);
    pair.swap();
    pair.expires_in("maps.m.k", 4_000);

    let mut pair = Pair::new(DATE_MS);
    pair.propose(key_until(DATE_MS + 5_000), Vec::new());
    let path_of_attribute = path("maps.m.k?expires");
    pair.propose(
        vec![
            Edit::Remove {
                path: path_of_attribute,
            }
            .into(),
        ],
        Vec::new(),
    );
    pair.pass_ms(HOUR_MS);
    assert!(
        pair.leader
            .store
            .published()
            .node(&path("maps.m.k"))
            .is_some()
    );
}

#[test]
fn a_new_leader_logs_the_deadlines_of_keys_that_have_only_the_attribute() {
    // An owned store logs the attribute as plain data, as a cluster of 0.1.3 did.
    let mut old = Bench::logged();
    old.write(key_until(DATE_MS + 90_000)).unwrap();
    let mut pair = Pair::new(DATE_MS);
    pair.leader = member(DATE_MS);
    pair.follower = member(DATE_MS);
    let framed = |record: &Vec<u8>| [&(record.len() as u32).to_le_bytes()[..], record].concat();
    let records = Vec::from_iter(old.disk.iter().flat_map(framed));
    for member in [&mut pair.leader, &mut pair.follower] {
        apply(member, &records);
    }
    tell(&mut pair.leader, StrongInput::Leads { lead: 1 });
    pair.pass_ms(0);
    let path = path("maps.m.k");
    let id = pair
        .follower
        .request_of(remote(), Request::TimeToLive { path });
    tell(&mut pair.follower, StrongInput::Confirmed { number: 1 });
    assert_eq!(
        pair.follower.answer(id),
        Some(Ok(Reply::TimeToLive(Some(90_000))))
    );
    pair.expires_in("maps.m.k", 90_000);
}

#[test]
fn the_first_new_leader_moves_the_sessions_of_a_release_and_nothing_else() {
    let session = |at: &str| {
        vec![
            set(&format!("{at}?member"), "1f"),
            set(&format!("{at}?timeout_ms"), 4_000),
        ]
    };
    for has_user in [false, true] {
        let mut pair = Pair::new(DATE_MS - HOUR_MS);
        pair.propose(session("sessions.00000000000000a7"), Vec::new());
        pair.propose(session("sessions.00000000000000b8"), Vec::new());
        if has_user {
            pair.propose(session("sessions.of-a-user"), Vec::new());
        }
        pair.pass_ms(HOUR_MS);
        pair.swap();
        pair.commit();
        pair.expires_in("_dhlrs.sessions.00000000000000b8", 4_000);
        let left = pair.leader.store.published().node(&path("sessions"));
        assert_eq!(left.map(|bag| bag.len()), has_user.then_some(1));
    }
}

#[test]
fn a_session_gets_no_grace_period_from_a_new_leader() {
    let session = "_dhlrs.sessions.00000000000000a7";
    let held = Extra::Expire {
        path: path(session),
        ttl: Some(Ttl {
            ms: 4_000,
            is_held: true,
        }),
    };
    let mut pair = Pair::new(DATE_MS - HOUR_MS);
    pair.propose(vec![set(session, 1)], vec![held]);
    pair.commit();
    pair.pass_ms(1_000);
    pair.swap();
    pair.expires_in(session, 3_000);
}

#[test]
fn a_new_leader_allows_reads_once_it_has_committed_the_removal_of_expired_entries() {
    let mut pair = Pair::new(DATE_MS);
    for n in 0..600 {
        pair.set(&format!("codes.c{n}"), 5_000);
        pair.set(&format!("codes.c{n}"), 5_000);
    }
    pair.propose(key_until(DATE_MS + 5_000), Vec::new());
    pair.commit();
    pair.restart_follower(DATE_MS + 5_000);
    pair.swap();
    loop {
        let outputs = pair.leader.take_held();
        let is_swept = |output: &_| matches!(output, Output::Strong(StrongOutput::Swept { .. }));
        if outputs.iter().any(is_swept) {
            break;
        }
        assert!(!outputs.is_empty(), "the leader does nothing");
        for output in outputs {
            if let Output::Strong(StrongOutput::Propose { records, .. }) = output {
                apply(&mut pair.leader, &records);
            }
        }
        pair.leader.pass_ms(0);
    }
    let tree = pair.leader.store.published();
    assert!(
        ["codes", "maps.m"]
            .iter()
            .all(|at| tree.node(&path(at)).unwrap().is_empty())
    );
}
