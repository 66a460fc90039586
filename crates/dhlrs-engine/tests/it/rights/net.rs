//! A guest with limited rights at a gate, and two trusted processes behind that. The links are in clear.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_bag::{Edit, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_engine::{AccessList, CallId, Config, Engine};
use dhlrs_engine::{Input, Output, Turn};
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_link::{LinkId, LinkInput, Medium, Side};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_store::{Authority, Replication};
use dhlrs_wire::access::{AdminReply, KeyLine};
use dhlrs_wire::{Answer, BlobReply, BlobRequest, Delivery, Intent, Reply, Request};

use crate::wires::STREAM;

pub(super) const GUEST: usize = 0;
pub(super) const GATE: usize = 1;
pub(super) const FAR: usize = 2;
pub(super) const OTHER: usize = 3;
pub(super) const OTHER_NAME: &str = "unseen/main";

#[derive(Default)]
pub(super) struct Net {
    pub(super) engines: Vec<Engine>,
    /// All bytes that the guest has received.
    pub(super) received: Vec<u8>,
    pub(super) deliveries: Vec<Delivery>,
    answers: BTreeMap<CallId, Answer>,
    last_call: u64,
    now_ms: u64,
}

pub(super) fn key(at: usize) -> PublicKey {
    PublicKey::from_bytes([at as u8 + 1; 32])
}

pub(super) fn set(path: &str, text: &str) -> Edit {
    Edit::set(path.parse().unwrap(), text)
}

pub(super) fn intent(session: [u8; 16], edit: Edit) -> Intent {
    Intent {
        msg_id: MsgId {
            session,
            counter: 1,
        },
        edits: vec![edit.into()],
        atomic: true,
        incarnation: None,
        reason: None,
        stamp: Stamp::ZERO,
        cause: Vec::new(),
        emitted: Vec::new(),
        extras: Vec::new(),
    }
}

impl Net {
    /// `line` follows the guest's key in the access file. Outside of `open/top.mine`, all texts have `SECRET`.
    pub(super) fn new(guest: &str, line: &str) -> Self {
        let mut net = Self::default();
        for (at, name) in [guest, "gate/main", "far/main", OTHER_NAME]
            .into_iter()
            .enumerate()
        {
            net.engines.push(Engine::new(Config {
                link: dhlrs_link::Config::new(name.parse().unwrap()),
                signer: Arc::new(KeyedHashSigner::new([9; 32], key(at))),
                verifier: Arc::new(KeyedHashVerifier::new([9; 32])),
                announced: true,
                entropy: *key(at).as_bytes(),
            }));
        }
        for store in ["open", "closed"] {
            net.open(GUEST, store, Authority::Replicated);
        }
        for at in [GATE, FAR] {
            net.open(at, "STORE-SECRET", Authority::Owned);
            for (store, mark) in [("open", "PATH-SECRET"), ("closed", "STORE-SECRET")] {
                net.open(at, store, Authority::Replicated);
                net.write(at, store, set(&format!("top.other.{mark}"), mark));
            }
            net.write(at, "open", set("top.mine.a", "visible"));
        }
        net.set_rights(Some(line));
        for at in [OTHER, FAR, GATE] {
            net.link(at);
        }
        net
    }

    pub(super) fn set_rights(&mut self, line: Option<&str>) {
        let lines = line
            .map(|line| format!("{}{line}", key(GUEST)))
            .into_iter()
            .chain([format!("{} admin", key(FAR))]);
        let lines: Vec<KeyLine> = lines.map(|line| line.parse().unwrap()).collect();
        self.input(GATE, Input::Access(AccessList::new(&lines)));
    }

    fn open(&mut self, at: usize, store: &str, authority: Authority) {
        let (engine, name) = (&mut self.engines[at], store.parse().unwrap());
        let entropy = engine.entropy_for(&name);
        let mut config = dhlrs_store::Config::new(engine.node().clone(), name, entropy);
        (config.authority, config.replication) =
            (Some(authority), Some(Replication::new(engine.keys())));
        engine
            .open_store(config, Resolvers::new(Registry::new(), Limits::default()))
            .unwrap();
    }

    /// Lets a process dial the one before it. So the gate dials its guest.
    fn link(&mut self, at: usize) {
        for (end, side) in [
            (at - 1, Side::Accepted { open: true }),
            (at, Side::connected()),
        ] {
            self.input(
                end,
                Input::Link(LinkInput::Opened {
                    link: LinkId::new(at as u64),
                    medium: Medium::Local,
                    capability: STREAM,
                    side,
                }),
            );
        }
        self.wait();
    }

    pub(super) fn wait(&mut self) {
        for _ in 0..10 {
            self.now_ms += 200;
            (GUEST..=OTHER).for_each(|at| self.input(at, Input::Tick));
        }
    }

    pub(super) fn write(&mut self, at: usize, store: &str, edit: Edit) {
        self.ask(at, at, Some(store), Request::write(intent([0; 16], edit)))
            .unwrap();
    }

    pub(super) fn session(&mut self, from: usize, to: usize, store: &str) -> [u8; 16] {
        match self.ask(from, to, Some(store), Request::OpenSession) {
            Ok(Reply::Session { session }) => session,
            _ => [0; 16],
        }
    }

    pub(super) fn ask(
        &mut self,
        from: usize,
        to: usize,
        store: Option<&str>,
        request: Request,
    ) -> Answer {
        self.last_call += 1;
        let (call, node, timeout_ms) = (
            CallId(self.last_call),
            self.engines[to].node().clone(),
            1_000,
        );
        let store: Option<dhlrs_path::StoreName> = store.map(|name| name.parse().unwrap());
        self.input(
            from,
            match (request, store) {
                (Request::Watch(watch), Some(store)) => Input::Watch {
                    principal: None,
                    call,
                    target: dhlrs_path::StoreAddress::new(node, store),
                    watch: *watch,
                    ends_if_away: true,
                    timeout_ms,
                },
                (request, store) => Input::Request {
                    call,
                    node,
                    store,
                    request,
                    timeout_ms,
                    is_default_timeout: false,
                    principal: None,
                },
            },
        );
        if !self.answers.contains_key(&call) {
            self.wait();
        }
        self.answers.remove(&call).unwrap()
    }

    pub(super) fn has_received(&self, text: &str) -> bool {
        self.received
            .windows(text.len())
            .any(|bytes| bytes == text.as_bytes())
    }

    pub(super) fn tree(&self, at: usize, store: &str, path: &str) -> String {
        let tree = self.engines[at]
            .store(&store.parse().unwrap())
            .unwrap()
            .published();
        format!(
            "{:?}",
            tree.node(&path.parse().unwrap())
                .map(|node| (node.value().cloned(), Vec::from_iter(node.rows())))
        )
    }

    fn input(&mut self, at: usize, input: Input) {
        let now = Time {
            wall_ms: 1_700_000_000_000 + self.now_ms,
            monotonic_ms: self.now_ms,
        };
        let mut inputs = VecDeque::from([(at, input)]);
        while let Some((at, input)) = inputs.pop_front() {
            let mut outputs = Vec::new();
            self.engines[at].step(now, input, Turn::Ends, &mut outputs);
            for output in outputs {
                match output {
                    Output::Send { link, frame } => {
                        let to = if link.get() == at as u64 {
                            at - 1
                        } else {
                            at + 1
                        };
                        self.received.extend(frame.iter().filter(|_| to == GUEST));
                        inputs
                            .push_back((to, Input::Link(LinkInput::Frame { link, bytes: frame })));
                        inputs.push_back((at, Input::Link(LinkInput::Sent { link, frames: 1 })));
                    }
                    Output::Blob {
                        job,
                        request: BlobRequest::Put { .. },
                        ..
                    } => inputs.push_back((
                        at,
                        Input::Blob {
                            job,
                            result: Ok(Some(BlobReply::Held { pieces: 1 })),
                        },
                    )),
                    Output::Blob { job, .. } => inputs.push_back((
                        at,
                        Input::Blob {
                            job,
                            result: Ok(Some(BlobReply::Piece(b"PATH-SECRET".into()))),
                        },
                    )),
                    Output::PruneBlobs { job, .. } => inputs.push_back((
                        at,
                        Input::PrunedBlobs {
                            job,
                            result: Ok(Default::default()),
                        },
                    )),
                    Output::Admin { id, .. } => inputs.push_back((
                        at,
                        Input::Administered {
                            id,
                            result: Ok(AdminReply::Lines(Vec::new())),
                        },
                    )),
                    Output::Work { store, work } => inputs.extend(
                        work.run()
                            .map(|worked| (at, Input::Worked { store, worked })),
                    ),
                    Output::Answer { call, result } => _ = self.answers.insert(call, result),
                    Output::Deliver { delivery, .. } => self.deliveries.push(delivery),
                    _ => {}
                }
            }
        }
    }
}
