//! Processes and the wires between them. Frames arrive at once and in order, disks are in memory.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_engine::{CallId, Config, Engine, Input, Output, Turn};
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_link::{ChannelProperties, EndingKind, LinkId, LinkInput, Medium, Peer, Side};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_storage::{BlobLimits, Blobs, MemoryVfs};
use dhlrs_store::{Authority, Replication};
use dhlrs_wire::{BlobReply, BlobRequest, Refusal, RefusalKind, Reply, Request};

pub(crate) const STREAM: ChannelProperties = ChannelProperties {
    frame_bytes_max: 1 << 20,
    ordered: true,
    reliable: true,
    acknowledged: false,
    replay: false,
    encrypted: false,
    point_to_point: true,
};

/// Replaces a process's true reply about a blob with a false one.
type Lie = fn(&BlobRequest, Option<BlobReply>) -> Option<BlobReply>;

pub(crate) struct Process {
    engine: Engine,
    pub(crate) blobs: Blobs<MemoryVfs>,
    pub(crate) lie: Lie,
    pub(crate) warnings: Vec<String>,
    /// The peer of its newest connection.
    last_peer: Option<Arc<Peer>>,
    /// Why its connections have ended.
    pub(crate) endings: Vec<EndingKind>,
    /// The requests that reached the disk, from peers and from local calls.
    pub(crate) asked: Vec<BlobRequest>,
    answers: BTreeMap<CallId, Result<Reply, Refusal>>,
    /// Jobs stay undone while it is busy.
    pub(crate) is_busy: bool,
}

#[derive(Default)]
pub(crate) struct Wires {
    pub(crate) processes: Vec<Process>,
    /// Whether new links are radio links.
    pub(crate) is_slow: bool,
    other_end: BTreeMap<(usize, LinkId), (usize, LinkId)>,
    inputs: VecDeque<(usize, Input)>,
    now_ms: u64,
    last: u64,
}

impl Wires {
    /// A process `mN/p` with the store `field`, replicated.
    pub(crate) fn process(&mut self) -> usize {
        self.start(true)
    }

    /// Adds a process that announces no name, and is thus a client of its neighbour.
    pub(crate) fn client(&mut self) -> usize {
        self.start(false)
    }

    fn start(&mut self, announced: bool) -> usize {
        let at = self.processes.len();
        let number = at as u8 + 1;
        let realm = [0x55; 32];
        let key = PublicKey::from_bytes([number; 32]);
        let mut engine = Engine::new(Config {
            link: dhlrs_link::Config::new(name(at)),
            signer: Arc::new(KeyedHashSigner::new(realm, key)),
            verifier: Arc::new(KeyedHashVerifier::new(realm)),
            announced,
            entropy: [number; 32],
        });
        let mut store = dhlrs_store::Config::new(name(at), "field".parse().unwrap(), [number; 32]);
        store.authority = Some(Authority::Replicated);
        store.replication = Some(Replication::new(engine.keys()));
        let resolvers = Resolvers::new(Registry::new(), Limits::default());
        engine.open_store(store, resolvers).unwrap();
        self.processes.push(Process {
            engine,
            blobs: no_blobs(),
            lie: |_, truth| truth,
            warnings: Vec::new(),
            last_peer: None,
            endings: Vec::new(),
            asked: Vec::new(),
            answers: BTreeMap::new(),
            is_busy: false,
        });
        at
    }

    /// Links two processes and lets them get to know each other.
    pub(crate) fn link(&mut self, one: usize, other: usize) {
        self.link_as(one, Side::connected(), other);
    }

    /// Links a process with its last peer again, and resumes their session.
    pub(crate) fn resume(&mut self, one: usize, other: usize) {
        let last = self.processes[one].last_peer.clone();
        self.link_as(
            one,
            Side::Connected {
                keys: Vec::new(),
                last,
            },
            other,
        );
    }

    fn link_as(&mut self, one: usize, connected: Side, other: usize) {
        self.last += 1;
        let link = LinkId::new(self.last);
        self.other_end.insert((one, link), (other, link));
        self.other_end.insert((other, link), (one, link));
        let accepted = Side::Accepted { open: true };
        for (at, side) in [(one, connected), (other, accepted)] {
            let capability = STREAM;
            let opened = LinkInput::Opened {
                link,
                medium: if self.is_slow {
                    Medium::Slow
                } else {
                    Medium::Local
                },
                capability,
                side,
            };
            self.inputs.push_back((at, Input::Link(opened)));
        }
        self.run();
        self.wait(10);
    }

    /// Ends all links of a process.
    pub(crate) fn cut_off(&mut self, process: usize) {
        self.cut(|one, other| one == process || other == process);
    }

    /// Ends the links between such processes.
    pub(crate) fn cut(&mut self, is_cut: impl Fn(usize, usize) -> bool) {
        let ends: Vec<_> = self.other_end.iter().map(|(a, b)| (*a, *b)).collect();
        for (one, other) in ends {
            if is_cut(one.0, other.0) {
                self.other_end.remove(&one);
                let closed = Input::Link(LinkInput::Closed { link: one.1 });
                self.inputs.push_back((one.0, closed));
            }
        }
    }

    /// Asks a process about the blobs of its own store.
    pub(crate) fn ask(&mut self, process: usize, request: BlobRequest) -> CallId {
        self.ask_of(process, process, request)
    }

    /// Lets a process ask another about the blobs that it has.
    pub(crate) fn ask_of(&mut self, process: usize, target: usize, request: BlobRequest) -> CallId {
        self.request(process, target, Request::Blob(Box::new(request)))
    }

    pub(crate) fn request(&mut self, process: usize, target: usize, request: Request) -> CallId {
        self.last += 1;
        let call = CallId(self.last);
        let input = Input::Request {
            is_default_timeout: false,
            principal: None,
            call,
            node: name(target),
            store: Some("field".parse().unwrap()),
            request,
            timeout_ms: 60_000,
        };
        self.inputs.push_back((process, input));
        call
    }

    /// A call waits no more.
    pub(crate) fn cancel(&mut self, process: usize, call: CallId) {
        let cancel = Input::Cancel { call };
        self.inputs.push_back((process, cancel));
    }

    /// Does all that can be done at once.
    pub(crate) fn run(&mut self) {
        while self.step() {}
    }

    /// Hands over one input; whether there was one.
    pub(crate) fn step(&mut self) -> bool {
        let Some((at, input)) = self.inputs.pop_front() else {
            return false;
        };
        let now = Time {
            wall_ms: 1_700_000_000_000 + self.now_ms,
            monotonic_ms: self.now_ms,
        };
        let process = &mut self.processes[at];
        let mut outputs = Vec::new();
        process.engine.step(now, input, Turn::Ends, &mut outputs);
        for output in outputs {
            match output {
                Output::Send { link, frame } => {
                    if let Some((other, link)) = self.other_end.get(&(at, link)) {
                        let (link, bytes) = (*link, frame);
                        let frame = Input::Link(LinkInput::Frame { link, bytes });
                        self.inputs.push_back((*other, frame));
                    }
                    let sent = LinkInput::Sent { link, frames: 1 };
                    self.inputs.push_back((at, Input::Link(sent)));
                }
                Output::Blob { job, request, .. } => {
                    process.asked.push(request.clone());
                    if !process.is_busy {
                        let truth = keep(self.now_ms, &mut process.blobs, request.clone());
                        let result = truth.map(|truth| (process.lie)(&request, truth));
                        self.inputs.push_back((at, Input::Blob { job, result }));
                    }
                }
                Output::Answer { call, result } => {
                    assert!(process.answers.insert(call, result).is_none());
                }
                Output::LinkUp { peer, .. } => process.last_peer = Some(peer),
                Output::LinkDown { ending, .. } => process.endings.push(ending.kind),
                Output::Warning(text) => process.warnings.push(text),
                _ => {}
            }
        }
        true
    }

    /// Lets time pass.
    pub(crate) fn wait(&mut self, ms: u64) {
        let end_ms = self.now_ms + ms;
        while self.now_ms < end_ms {
            self.now_ms = (self.now_ms + 10).min(end_ms);
            for at in 0..self.processes.len() {
                self.inputs.push_back((at, Input::Tick));
            }
            self.run();
        }
    }

    /// The answer to a call, if there is one yet.
    pub(crate) fn answer(&self, process: usize, call: CallId) -> Option<Answer> {
        let answer = self.processes[process].answers.get(&call)?;
        Some(match answer {
            Ok(Reply::Blob(reply)) => Ok((**reply).clone()),
            Ok(other) => panic!("{other:?}"),
            Err(refusal) => Err((refusal.kind(), refusal.message().to_owned())),
        })
    }
}

pub(crate) type Answer = Result<BlobReply, (RefusalKind, String)>;

pub(crate) fn no_blobs() -> Blobs<MemoryVfs> {
    Blobs::open(MemoryVfs::new(), "blobs", BlobLimits::default()).unwrap()
}

fn name(process: usize) -> dhlrs_path::NodeName {
    format!("m{process}/p").parse().unwrap()
}

fn keep(
    now_ms: u64,
    blobs: &mut Blobs<MemoryVfs>,
    request: BlobRequest,
) -> Result<Option<BlobReply>, Refusal> {
    let kept = match request {
        BlobRequest::Find(id) | BlobRequest::Revive(id) => {
            blobs.has(id).map(|has| has.then_some(BlobReply::Found))
        }
        BlobRequest::Outline { id, .. } => blobs.outline(id).map(|o| o.map(BlobReply::Outline)),
        BlobRequest::Piece { id, index, .. } => {
            let piece = blobs.piece(id, index);
            piece.map(|bytes| bytes.map(BlobReply::Piece))
        }
        BlobRequest::Offer(outline) => {
            let held = blobs.begin(now_ms, &outline);
            held.map(|pieces| Some(BlobReply::Held { pieces }))
        }
        BlobRequest::Put { id, index, bytes } => {
            let held = blobs.put(now_ms, id, index, &bytes);
            held.map(|pieces| Some(BlobReply::Held { pieces }))
        }
    };
    kept.map_err(|error| Refusal::new(RefusalKind::Unavailable, error))
}
