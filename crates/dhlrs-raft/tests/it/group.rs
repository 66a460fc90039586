//! A group of members on one thread with a paused clock. Its links carry what the test lets through.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_bag::{Edit, MsgId};
use dhlrs_clock::{Stamp, Time};
use dhlrs_engine::{MemberInput, MemberMessage, MemberOutput};
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreName};
use dhlrs_raft::{Member, MemberLog, MemberOptions, Port, RaftError, random};
use dhlrs_resolver::{Limits, Registry, Resolvers};
use dhlrs_storage::{DataDir, MemoryVfs, Survival};
use dhlrs_store::{Caller, Config, Input, Output, RequestId, Store, StrongOutput, Turn};
use dhlrs_wire::{Intent, Read, ReadTree, Refusal, Reply, Request, Selection, View};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::wires::Wires;

/// An append with a ticket of [`large`] is longer, and a heartbeat is shorter.
pub(crate) const SMALL_BYTES: usize = 1_000;

pub(crate) fn large() -> String {
    "x".repeat(SMALL_BYTES)
}

pub(crate) fn run<T>(test: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(test)
}

pub(crate) async fn wait_ms(ms: u64) {
    sleep(Duration::from_millis(ms)).await;
}

/// Waits until `look` finds something, for at most a minute.
pub(crate) async fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed().as_secs() < 60, "never: {what}");
        wait_ms(10).await;
    }
}

type Filter = Box<dyn Fn(usize, usize, usize) -> bool + Send>;

/// The nodes of all processes.
struct Nodes {
    nodes: BTreeMap<usize, Node>,
    /// The two ends of each link.
    links: BTreeMap<u64, [usize; 2]>,
    last_number: u64,
    /// Whether a message from one process to another, of so many bytes, arrives.
    passes: Filter,
    /// `None`: messages take no time.
    wires: Option<Wires>,
    answers: BTreeMap<u64, Result<Reply, Refusal>>,
}

struct Node {
    store: Store,
    outputs: mpsc::Sender<MemberOutput>,
    /// The proposals that the test delays. `None`: it delays none.
    delayed: Option<Vec<StrongOutput>>,
}

impl Nodes {
    fn notify(&self, at: usize, output: MemberOutput) {
        if let Some(node) = self.nodes.get(&at) {
            let _ = node.outputs.try_send(output);
        }
    }

    fn step(&mut self, at: usize, input: Input) {
        let (Some(node), mut outputs) = (self.nodes.get_mut(&at), Vec::new()) else {
            return;
        };
        node.store
            .step(Time::default(), input, Turn::Ends, &mut outputs);
        for output in outputs {
            match (output, &mut node.delayed) {
                (Output::Strong(own @ StrongOutput::Propose { .. }), Some(delayed)) => {
                    delayed.push(own)
                }
                (Output::Strong(own), _) => drop(node.outputs.try_send(MemberOutput::Store(own))),
                (Output::Answer { id, result }, _) => drop(self.answers.insert(id.0, result)),
                _ => {}
            }
        }
    }

    fn send(&mut self, from: usize, message: MemberMessage) {
        let MemberMessage {
            link, call, bytes, ..
        } = message;
        let to = self.links.get(&link).map(|[one, other]| one + other - from);
        match (to.filter(|to| (self.passes)(from, *to, bytes.len())), call) {
            (Some(to), _) if let Some(wires) = &mut self.wires => {
                wires.send((from, to), link, bytes, self.nodes[&to].outputs.clone())
            }
            (Some(to), _) => self.notify(to, MemberOutput::Received { link, bytes }),
            (None, Some(call)) => self.notify(from, MemberOutput::Unsent { call }),
            (None, None) => {}
        }
    }
}

pub(crate) struct Group {
    nodes: Arc<Mutex<Nodes>>,
    members: BTreeMap<usize, (Member, JoinSet<()>)>,
    pub(crate) disks: BTreeMap<usize, MemoryVfs>,
    pub(crate) options: MemberOptions,
}

fn name(at: usize) -> NodeName {
    format!("host/{at}").parse().unwrap()
}

impl Group {
    /// A group that wants so many voters, without a process.
    pub(crate) fn new(size: usize) -> Self {
        let nodes = Nodes {
            nodes: BTreeMap::new(),
            links: BTreeMap::new(),
            last_number: 0,
            passes: Box::new(|_, _, _| true),
            answers: BTreeMap::new(),
            wires: None,
        };
        Self {
            nodes: Arc::new(Mutex::new(nodes)),
            members: BTreeMap::new(),
            disks: BTreeMap::new(),
            options: MemberOptions::new(size),
        }
    }

    /// Three voters, with the leader first, and a request session.
    pub(crate) async fn of_three() -> (Self, [usize; 3], [u8; 16]) {
        let mut group = Self::new(3);
        let (order, session) = group.start_three().await;
        (group, order, session)
    }

    pub(crate) async fn start_three(&mut self) -> ([usize; 3], [u8; 16]) {
        for at in 0..3 {
            self.start(at).await.unwrap();
        }
        let leader = self.leader(&[0, 1, 2]).await;
        let session = self.open_session(leader).await;
        self.settle().await;
        ([leader, (leader + 1) % 3, (leader + 2) % 3], session)
    }

    pub(crate) async fn start(&mut self, at: usize) -> Result<(), RaftError> {
        let (disk, store) = (
            self.disks.entry(at).or_default(),
            "shop".parse::<StoreName>().unwrap(),
        );
        let (dir, id) = (
            DataDir::open(disk.clone(), "data")?,
            MemberLog::new_id(at as u64 + 1)?,
        );
        let log = MemberLog::open(disk, dir, std::slice::from_ref(&store), id)?.remove(0);
        let ((inputs, mut asked), (outputs, told)) = (mpsc::channel(64), mpsc::channel(8_192));
        let mut entropy = [0; 32];
        entropy[..8].copy_from_slice(&random()?.to_le_bytes());
        let config = Config::new(name(at), store.clone(), entropy);
        let node = Node {
            store: Store::strong(config, Resolvers::new(Registry::new(), Limits::default()))
                .unwrap(),
            outputs,
            delayed: None,
        };
        self.nodes.lock().unwrap().nodes.insert(at, node);
        let (nodes, mut task) = (self.nodes.clone(), JoinSet::new());
        task.spawn(async move {
            while let Some((_, input)) = asked.recv().await {
                match input {
                    MemberInput::Store(input) => {
                        nodes.lock().unwrap().step(at, Input::Strong(input))
                    }
                    MemberInput::Send(message) => nodes.lock().unwrap().send(at, message),
                }
            }
        });
        let port = Port {
            store,
            inputs,
            outputs: told,
        };
        let member = Member::start(log, self.options.clone(), port, None).await?;
        let mut nodes = self.nodes.lock().unwrap();
        for &other in self.members.keys() {
            nodes.last_number += 1;
            let link = nodes.last_number;
            nodes.links.insert(link, [at, other]);
            nodes.notify(
                at,
                MemberOutput::LinkUp {
                    link,
                    name: name(other),
                },
            );
            nodes.notify(
                other,
                MemberOutput::LinkUp {
                    link,
                    name: name(at),
                },
            );
        }
        self.members.insert(at, (member, task));
        Ok(())
    }

    /// Simulates a power loss of a process. Its tasks may still write, but to a disk that is never read again.
    pub(crate) fn crash(&mut self, at: usize, survival: Survival) {
        let disk = self.disks[&at].duplicate();
        disk.power_loss(survival);
        self.disks.insert(at, disk);
        self.members.remove(&at);
        let mut nodes = self.nodes.lock().unwrap();
        nodes.nodes.remove(&at);
        let ended: Vec<_> = nodes
            .links
            .extract_if(.., |_, ends| ends.contains(&at))
            .collect();
        for (link, [one, other]) in ended {
            nodes.notify(one + other - at, MemberOutput::LinkDown { link });
        }
    }

    pub(crate) fn member(&self, at: usize) -> &Member {
        &self.members[&at].0
    }

    pub(crate) fn let_pass(&self, passes: impl Fn(usize, usize, usize) -> bool + Send + 'static) {
        self.nodes.lock().unwrap().passes = Box::new(passes);
    }

    /// Lets all further messages take time.
    pub(crate) fn slow_down(&self, latency_ms: u64, bytes_per_ms: u64) {
        self.nodes.lock().unwrap().wires = Some(Wires::new(latency_ms, bytes_per_ms));
    }

    /// The bytes that all links have carried since they were slowed down.
    pub(crate) fn sent_bytes(&self) -> u64 {
        self.nodes
            .lock()
            .unwrap()
            .wires
            .as_ref()
            .unwrap()
            .sent_bytes
    }

    /// The messages of the problems that a member sees.
    pub(crate) fn problems(&self, at: usize) -> String {
        let (_, problems) = self.member(at).survey(&name(at), &self.member(at).status());
        problems
            .into_iter()
            .map(|problem| problem.message + "\n")
            .collect()
    }

    pub(crate) fn isolate(&self, at: usize) {
        self.let_pass(move |from, to, _| from != at && to != at);
    }

    pub(crate) fn heal(&self) {
        self.let_pass(|_, _, _| true);
    }

    /// Holds back the proposals of a store from now on.
    pub(crate) fn delay_proposals(&self, at: usize) {
        self.nodes
            .lock()
            .unwrap()
            .nodes
            .get_mut(&at)
            .unwrap()
            .delayed = Some(Vec::new());
    }

    /// Stops holding back, and returns the held proposals.
    pub(crate) fn take_delayed(&self, at: usize) -> Vec<StrongOutput> {
        self.nodes
            .lock()
            .unwrap()
            .nodes
            .get_mut(&at)
            .unwrap()
            .delayed
            .take()
            .unwrap()
    }

    pub(crate) fn hand_to_member(&self, at: usize, output: StrongOutput) {
        self.nodes
            .lock()
            .unwrap()
            .notify(at, MemberOutput::Store(output));
    }

    /// Waits until one of these processes leads, with an incarnation.
    pub(crate) async fn leader(&self, among: &[usize]) -> usize {
        let leads = |at: &usize| {
            let status = self.member(*at).status();
            status.leads && status.has_incarnation
        };
        until("a leader", || among.iter().copied().find(leads)).await
    }

    /// Waits until all processes have a leader and their place, and all that is committed.
    pub(crate) async fn settle(&self) {
        for (at, (member, _)) in &self.members {
            until(&format!("{at} has its place"), || {
                member.status().is_settled.then_some(())
            })
            .await;
            let confirmed = tokio::time::timeout(Duration::from_secs(60), member.confirm());
            assert!(
                confirmed.await.is_ok(),
                "{at} has stopped, or has no leader"
            );
        }
    }

    /// Hands a request to a store. Returns its number.
    pub(crate) fn ask(&self, at: usize, request: Request) -> u64 {
        let mut nodes = self.nodes.lock().unwrap();
        nodes.last_number += 1;
        let id = RequestId(nodes.last_number);
        let caller = Caller {
            neighbour: Some(PublicKey::from_bytes([1; 32])),
            ..Caller::own("client/1".parse().unwrap())
        };
        nodes.step(
            at,
            Input::Request {
                id,
                caller,
                timeout_ms: 60_000,
                request,
                principal: None,
            },
        );
        id.0
    }

    pub(crate) fn answered(&self, id: u64) -> Option<Result<Reply, Refusal>> {
        self.nodes.lock().unwrap().answers.remove(&id)
    }

    pub(crate) async fn answer(&self, id: u64) -> Result<Reply, Refusal> {
        until("an answer", || self.answered(id)).await
    }

    pub(crate) async fn open_session(&self, at: usize) -> [u8; 16] {
        match self.answer(self.ask(at, Request::OpenSession)).await {
            Ok(Reply::Session { session }) => session,
            other => panic!("{other:?}"),
        }
    }

    /// Writes, and returns the revision.
    pub(crate) async fn write(&self, at: usize, request: Request) -> u64 {
        match self.answer(self.ask(at, request)).await {
            Ok(Reply::Written(written)) => written.revision.number,
            other => panic!("{other:?}"),
        }
    }

    /// The revision and the top labels of a local copy.
    pub(crate) fn copy(&self, at: usize) -> (u64, Vec<String>) {
        let nodes = self.nodes.lock().unwrap();
        let store = &nodes.nodes[&at].store;
        let labels = store
            .published()
            .root()
            .children()
            .map(|node| node.label().to_string());
        (store.revision().number, labels.collect())
    }

    /// Waits for all processes, and checks that each has exactly these labels, one a revision.
    pub(crate) async fn all_have(&self, labels: &[impl ToString]) {
        self.settle().await;
        let labels: Vec<String> = labels.iter().map(ToString::to_string).collect();
        for at in self.members.keys() {
            assert_eq!(
                self.copy(*at),
                (labels.len() as u64, labels.clone()),
                "at {at}"
            );
        }
    }
}

pub(crate) fn set(session: [u8; 16], counter: u64, label: &str, value: &str) -> Request {
    Request::Write(Box::new(Intent {
        msg_id: MsgId { session, counter },
        edits: vec![Edit::set(label.parse().unwrap(), value).into()],
        atomic: true,
        incarnation: None,
        reason: None,
        stamp: Stamp::ZERO,
        cause: Vec::new(),
        emitted: Vec::new(),
        extras: Vec::new(),
    }))
}

pub(crate) fn get(label: &str) -> Request {
    Request::Read(Box::new(Read {
        selection: Selection::Path(label.parse().unwrap()),
        depth: 0,
        view: View::Stored,
        arguments: dhlrs_bag::Attributes::new(),
        tree: ReadTree::Present,
    }))
}
