//! Three engines with a strong store, and a list in place of Raft that commits, delays and drops tickets. All of it follows
//! from a seed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_clock::Time;
use dhlrs_engine::{
    CallId, ClusterNames, Config, Engine, Input, MemberInput, MemberMessage, MemberOutput, Output,
    Turn, Write,
};
use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, SecretKey};
use dhlrs_link::{ChannelProperties, LinkId, LinkInput, Medium, Side};
use dhlrs_path::{NodeName, StoreName};
use dhlrs_process_testkit::Random;
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{StrongInput, StrongOutput};
use dhlrs_wire::{ProblemKind, RefusalKind, Reply, Request};

use crate::group::get;

fn name(at: usize) -> NodeName {
    format!("host/{at}").parse().unwrap()
}

fn store() -> StoreName {
    "shop".parse().unwrap()
}

#[derive(Default)]
struct World {
    engines: Vec<Engine>,
    random: Random,
    now_ms: u64,
    /// The lead in ms of each wall clock.
    ahead_ms: [u64; 3],
    warnings: Vec<String>,
    /// Frames on their way: to which engine, over which link.
    frames: VecDeque<(usize, LinkId, Bytes)>,
    /// The committed tickets, and how many of them each engine has.
    list: Vec<(u64, Bytes)>,
    applied: [usize; 3],
    leader: usize,
    lead: u64,
    proposed: Option<Bytes>,
    /// The question of each engine, with the length of the list then.
    confirms: [Option<(u64, usize)>; 3],
    /// For each read in flight, the acknowledged write that it must see.
    reads: BTreeMap<u64, u64>,
    acknowledged: BTreeSet<u64>,
    refused: BTreeSet<u64>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            random: Random::new(seed),
            ..Self::default()
        };
        for at in 0..3 {
            let mut engine = Engine::new(Config {
                link: dhlrs_link::Config::new(name(at)),
                signer: Arc::new(Ed25519Signer::new(SecretKey::from_bytes([1; 32]))),
                verifier: Arc::new(Ed25519Verifier),
                announced: true,
                entropy: [at as u8; 32],
            });
            let config = dhlrs_store::Config::new(name(at), store(), engine.entropy_for(&store()));
            let resolvers = Resolvers::new(Registry::new(), Limits::default());
            engine
                .open_strong(config, resolvers, ClusterNames::new("shop").unwrap())
                .unwrap();
            world.engines.push(engine);
        }
        for (from, to) in [(0, 1), (0, 2), (1, 2), (1, 0), (2, 0), (2, 1)] {
            let side = if from < to {
                Side::connected()
            } else {
                Side::Accepted { open: true }
            };
            let capability = ChannelProperties {
                frame_bytes_max: 1 << 20,
                ordered: true,
                reliable: true,
                acknowledged: false,
                replay: false,
                encrypted: false,
                point_to_point: true,
            };
            world.step(
                from,
                Input::Link(LinkInput::Opened {
                    link: LinkId::new(to as u64),
                    medium: Medium::Local,
                    capability,
                    side,
                }),
            );
        }
        while world.deliver_frame() {}
        world.elect(0);
        world
    }

    fn now(&self, at: usize) -> Time {
        Time {
            wall_ms: self.now_ms + self.ahead_ms[at],
            monotonic_ms: self.now_ms,
        }
    }

    fn step(&mut self, at: usize, input: Input) {
        let now = self.now(at);
        let mut outputs = Vec::new();
        self.engines[at].step(now, input, Turn::Ends, &mut outputs);
        for output in outputs {
            match output {
                Output::Send { link, frame } => {
                    self.frames
                        .push_back((link.get() as usize, LinkId::new(at as u64), frame));
                }
                Output::Answer { call, result } => match (self.reads.remove(&call.0), result) {
                    (Some(write), Ok(Reply::Page(page))) => {
                        assert_eq!(page.rows.len(), 1, "write {write} is not seen")
                    }
                    (Some(_), _) => {}
                    (None, Ok(_)) => drop(self.acknowledged.insert(call.0)),
                    (None, Err(refusal)) => {
                        assert_ne!(
                            refusal.kind(),
                            RefusalKind::PreconditionFailed,
                            "write {call:?} was applied twice"
                        );
                        self.refused
                            .extend((!refusal.outcome_unknown()).then_some(call.0));
                    }
                },
                Output::Warning(line) => self.warnings.push(line),
                Output::Member {
                    output: MemberOutput::Store(output),
                    ..
                } => match output {
                    StrongOutput::Propose { lead, records, .. } if lead == self.lead => {
                        self.proposed = Some(records)
                    }
                    StrongOutput::Confirm { number } => {
                        self.confirms[at] = Some((number, self.list.len()))
                    }
                    StrongOutput::Image(image) => {
                        let (to, chunks) =
                            ((at + 1) % 3, image.chunks().map(Result::unwrap).collect());
                        if self.applied[to] < self.applied[at] && to != self.leader {
                            self.applied[to] = self.applied[at];
                            self.tell(to, StrongInput::Install { chunks });
                        }
                    }
                    StrongOutput::Failed(why) => panic!("{why}"),
                    _ => {}
                },
                _ => {}
            }
        }
    }

    fn tell(&mut self, at: usize, input: StrongInput) {
        self.step(
            at,
            Input::Member {
                store: store(),
                input: MemberInput::Store(input),
            },
        );
    }

    fn deliver_frame(&mut self) -> bool {
        let Some((to, link, bytes)) = self.frames.pop_front() else {
            return false;
        };
        self.step(
            link.get() as usize,
            Input::Link(LinkInput::Sent {
                link: LinkId::new(to as u64),
                frames: 1,
            }),
        );
        self.step(to, Input::Link(LinkInput::Frame { link, bytes }));
        true
    }

    fn commit(&mut self) {
        self.list
            .extend(self.proposed.take().map(|records| (self.lead, records)));
    }

    fn apply(&mut self, at: usize) -> bool {
        let next = self.list.get(self.applied[at]).cloned();
        if let Some((lead, records)) = next.clone() {
            self.applied[at] += 1;
            self.tell(at, StrongInput::Committed { lead, records });
        }
        if let Some((number, _)) =
            self.confirms[at].take_if(|(_, length)| *length <= self.applied[at])
        {
            self.tell(at, StrongInput::Confirmed { number });
        }
        next.is_some()
    }

    /// The ticket in flight is committed or lost. The former leader may learn of the change only later.
    fn elect(&mut self, leader: usize) {
        if self.random.below(2) == 0 {
            self.commit();
        }
        (self.proposed, self.lead, self.leader) = (None, self.lead + 1, leader);
        while self.apply(leader) {}
        self.tell(leader, StrongInput::Leads { lead: self.lead });
    }

    fn name_leader(&mut self, at: usize) {
        if at != self.leader {
            self.tell(
                at,
                StrongInput::Follows {
                    leader: Some(name(self.leader)),
                },
            );
        }
    }

    fn pass_ms(&mut self, ms: u64) {
        self.now_ms += ms;
        (0..3).for_each(|at| self.step(at, Input::Tick));
    }

    fn write(&mut self, at: usize, call: u64) {
        let edit = Edit::set(call.to_string().parse().unwrap(), 1);
        let write = Write {
            edits: vec![GuardedEdit {
                edit,
                precondition: Some(Precondition::Missing),
            }],
            atomic: true,
            incarnation: None,
            reason: None,
            emitted: Vec::new(),
            extras: Vec::new(),
        };
        let (call, target, timeout_ms) = (
            CallId(call),
            "shop/any/shop".parse().unwrap(),
            [200, 5_000][self.random.below(2)],
        );
        self.step(
            at,
            Input::Write {
                call,
                target,
                write,
                cause: Vec::new(),
                timeout_ms,
                principal: None,
            },
        );
    }

    fn read(&mut self, at: usize, call: u64) {
        if let Some(&write) = self.acknowledged.last() {
            self.reads.insert(call, write);
            let (node, request) = ("shop/any".parse().unwrap(), get(&write.to_string()));
            let request = Input::Request {
                is_default_timeout: false,
                principal: None,
                call: CallId(call),
                node,
                store: Some(store()),
                request,
                timeout_ms: 5_000,
            };
            self.step(at, request);
        }
    }

    /// Lets each member send a message to both others.
    fn talk(&mut self) {
        self.pass_ms(5_000);
        for (at, link) in (0..3).flat_map(|at| [(at, 1), (at, 2)]) {
            let input = MemberInput::Send(MemberMessage {
                link,
                call: None,
                is_minor: false,
                bytes: Bytes::from_static(b"account"),
            });
            self.step(
                at,
                Input::Member {
                    store: store(),
                    input,
                },
            );
        }
        while self.deliver_frame() {}
    }

    fn skews(&mut self, at: usize) -> Vec<String> {
        let input = Input::Request {
            call: CallId(0),
            node: name(at),
            store: None,
            request: Request::Status { is_detailed: true },
            timeout_ms: 1,
            is_default_timeout: false,
            principal: None,
        };
        let now = self.now(at);
        let mut outputs = Vec::new();
        self.engines[at].step(now, input, Turn::Ends, &mut outputs);
        let Some(Output::Answer {
            result: Ok(Reply::Status(report)),
            ..
        }) = outputs.pop()
        else {
            panic!("no report")
        };
        let problems = report.problems.listed().iter();
        problems
            .filter(|problem| problem.kind == ProblemKind::ClockSkew)
            .map(|problem| problem.message.clone())
            .collect()
    }

    fn labels(&self, at: usize) -> Vec<u64> {
        let root = self.engines[at].store(&store()).unwrap().published().root();
        root.children()
            .map(|node| node.label().as_str().parse().unwrap())
            .collect()
    }
}

#[test]
pub(crate) fn each_write_is_applied_once_and_each_read_is_new() {
    for seed in 0..60 {
        let mut world = World::new(seed);
        for call in 1..800 {
            let at = world.random.below(3);
            match world.random.below(100) {
                0..2 => world.elect(at),
                2..4 => world.tell(at, StrongInput::TakeImage),
                4..12 => world.name_leader(at),
                12..20 => world.write(at, call),
                20..24 => world.read(at, call),
                24..34 => world.pass_ms(20),
                34..48 => world.commit(),
                48..70 => drop(world.apply(at)),
                _ => drop(world.deliver_frame()),
            }
        }
        for _ in 0..200 {
            (0..3).for_each(|at| world.name_leader(at));
            while world.deliver_frame() {}
            world.commit();
            (0..3).for_each(|at| while world.apply(at) {});
            world.pass_ms(20);
        }
        let labels = world.labels(0);
        assert!(
            world.acknowledged.len() > 10,
            "seed {seed}: {:?}",
            world.acknowledged
        );
        assert!(
            world
                .acknowledged
                .iter()
                .all(|write| labels.contains(write)),
            "seed {seed}"
        );
        assert!(
            !labels.iter().any(|write| world.refused.contains(write)),
            "seed {seed}"
        );
        assert_eq!(
            [world.labels(1), world.labels(2)],
            [labels.clone(), labels],
            "seed {seed}"
        );
    }
}

#[test]
fn a_wrong_clock_is_a_problem_at_each_member_until_it_is_set() {
    let mut world = World::new(0);
    world.ahead_ms = [0, 3_000, 900_000];
    (0..3).for_each(|_| world.talk());
    assert_eq!(
        world.skews(0),
        ["the clock of the member host/2 is 900 s ahead of this member's clock"]
    );
    assert_eq!([1, 2].map(|at| world.skews(at).len()), [1, 2]);
    assert_eq!(world.warnings.len(), 4, "{:?}", world.warnings);
    world.ahead_ms[2] = 0;
    world.talk();
    assert!((0..3).all(|at| world.skews(at).is_empty()));
}
