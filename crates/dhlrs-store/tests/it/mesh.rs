//! Replicas of one store in one thread, and links between them that a test cuts and heals.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use dhlrs_feed::{Capability, FeedLinkId, LinkOptions};
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_store::{
    Authority, Config, ControlKeeper, Gossip, Input, Keys, Neighbour, Output, Replication,
};
use dhlrs_wire::{ControlRequest, ControlStatus, Message, Refusal, RefusalKind, Reply, Request};

use crate::bench::{Bench, config, local, remote, resolvers};

const REALM: [u8; 32] = [9; 32];
/// The author number of the root key.
const ROOT: u8 = 200;
/// Messages until replicas that are told nothing new have to be silent.
const MESSAGES_MAX: usize = 100_000;

pub(crate) struct Mesh {
    pub(crate) nodes: Vec<Bench>,
    links: BTreeSet<(usize, usize)>,
    next_link: u64,
    /// Which link of whom leads to whom.
    ways: BTreeMap<(usize, FeedLinkId), usize>,
    /// Changes between two checkpoints.
    window: Option<usize>,
    /// The first replica keeps the control log.
    is_rooted: bool,
    pub(crate) evict_after_ms: Option<u64>,
    /// So many requests between replicas get no answer.
    pub(crate) lost_errands: usize,
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
    /// Of answers to requests between replicas.
    pub(crate) fetched_bytes: usize,
    /// How often each thing was said, if a test wants to know.
    pub(crate) said: Option<BTreeMap<Said, usize>>,
}

/// By whom, to whom, and what.
type Said = (usize, usize, Vec<u8>);

pub(crate) fn replicated(author: u8, logged: bool) -> Config {
    let mut config = config(logged);
    config.entropy = [author; 32];
    config.authority = Some(Authority::Replicated);
    config.replication = Some(Replication::new(Keys {
        signer: signer(author),
        verifier: Arc::new(KeyedHashVerifier::new(REALM)),
    }));
    config
}

pub(crate) fn key(author: u8) -> PublicKey {
    PublicKey::from_bytes([author; 32])
}

fn signer(author: u8) -> Arc<KeyedHashSigner> {
    Arc::new(KeyedHashSigner::new(REALM, key(author)))
}

/// A replica of a store with a root; the first author keeps the control log.
pub(crate) fn rooted(author: u8, evict_after_ms: Option<u64>) -> Config {
    let mut config = replicated(author, true);
    if let Some(replication) = &mut config.replication {
        replication.root = Some(key(ROOT));
        replication.keeper = (author == 1).then(|| ControlKeeper {
            admins: vec![key(50)],
            evict_after_ms,
            ..ControlKeeper::new(signer(ROOT))
        });
    }
    config
}

impl Mesh {
    /// Replicas with a log each, and no links.
    pub(crate) fn of(count: u8) -> Self {
        Self::with_window(count, None)
    }

    /// The same with a checkpoint after every so many changes.
    pub(crate) fn with_window(count: u8, window: Option<usize>) -> Self {
        Self::made_of(count, window, false)
    }

    /// Of a store with a root: the first replica keeps the control log and has granted the others everything.
    pub(crate) fn with_root(count: u8, window: Option<usize>) -> Self {
        let mut mesh = Self::made_of(count, window, true);
        for author in 2..=count {
            mesh.grant(author, Capability::default());
        }
        mesh
    }

    /// The same, with a link between the root and each of the others, and nothing left to say.
    pub(crate) fn around_root(count: u8) -> Self {
        let mut mesh = Self::with_root(count, None);
        (1..usize::from(count)).for_each(|at| mesh.link(0, at));
        mesh.settle();
        mesh
    }

    /// Replicas without links. The second is a clone of the first, and both have written `a`.
    pub(crate) fn with_clone(count: u8) -> Self {
        let mut mesh = Self::of(count);
        mesh.clone_first();
        let clones = mesh.nodes.iter_mut().take(2);
        clones.for_each(|node| _ = node.set("a", 1));
        mesh
    }

    fn made_of(count: u8, window: Option<usize>, is_rooted: bool) -> Self {
        let mut mesh = Self {
            window,
            is_rooted,
            evict_after_ms: None,
            lost_errands: 0,
            nodes: Vec::new(),
            links: BTreeSet::new(),
            next_link: 0,
            ways: BTreeMap::new(),
            messages: 0,
            bytes: 0,
            fetched_bytes: 0,
            said: None,
        };
        (1..=count).for_each(|author| mesh.join(author));
        mesh
    }

    /// One more replica.
    pub(crate) fn join(&mut self, author: u8) {
        self.nodes.push(Bench::of(self.config(author), resolvers()));
    }

    /// Makes the second replica a clone of the first one, which runs and has written nothing: they have one key, and what
    /// both write next is the same feed.
    pub(crate) fn clone_first(&mut self) {
        self.nodes[1] = Bench::of(self.config(1), resolvers());
    }

    pub(crate) fn config(&self, author: u8) -> Config {
        let mut config = match self.is_rooted {
            true => rooted(author, self.evict_after_ms),
            false => replicated(author, true),
        };
        if let Some(changes) = self.window {
            config.limits.window_changes_max = changes;
        }
        config
    }

    #[track_caller]
    pub(crate) fn grant(&mut self, author: u8, capability: Capability) {
        let author = key(author);
        self.decide(ControlRequest::Grant { author, capability })
            .unwrap();
    }

    /// Asks the first replica to decide.
    #[track_caller]
    pub(crate) fn decide(&mut self, request: ControlRequest) -> Result<(), Refusal> {
        let request = Request::Control(Box::new(request));
        self.nodes[0].ask(local(), request).map(|_| ())
    }

    #[track_caller]
    pub(crate) fn control(&mut self, at: usize) -> ControlStatus {
        let request = ControlRequest::Show { after: None };
        let request = Request::Control(Box::new(request));
        match self.nodes[at].ask(local(), request) {
            Ok(Reply::Control(status)) => *status,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn link(&mut self, a: usize, b: usize) {
        self.links.insert((a, b));
        for (from, to) in [(a, b), (b, a)] {
            self.next_link += 1;
            let link = FeedLinkId(self.next_link);
            self.ways.insert((from, link), to);
        }
        for (from, to) in [(a, b), (b, a)] {
            let link = self.way(from, to);
            let options = LinkOptions::default();
            let neighbour = Neighbour {
                node: format!("m/{to}").parse().unwrap(),
                key: PublicKey::from_bytes([to as u8; 32]),
            };
            self.nodes[from].handle(Input::Gossip(Gossip::Opened {
                link,
                options,
                neighbour,
            }));
        }
    }

    pub(crate) fn cut(&mut self, a: usize, b: usize) {
        self.links.remove(&(a, b));
        for (from, to) in [(a, b), (b, a)] {
            let link = self.way(from, to);
            self.ways.remove(&(from, link));
            self.nodes[from].handle(Input::Gossip(Gossip::Closed { link }));
        }
    }

    /// Links these replicas in a line until all are silent, and cuts the links again.
    pub(crate) fn meet(&mut self, line: &[usize]) {
        line.windows(2).for_each(|pair| self.link(pair[0], pair[1]));
        self.settle();
        line.windows(2).for_each(|pair| self.cut(pair[0], pair[1]));
    }

    fn way(&self, from: usize, to: usize) -> FeedLinkId {
        let mut ways = self.ways.iter();
        let way = ways.find(|((at, _), other)| (*at, **other) == (from, to));
        way.unwrap().0.1
    }

    /// The process dies and starts again from its disk; its links come back.
    pub(crate) fn restart(&mut self, at: usize) {
        self.restart_as(at, false);
    }

    pub(crate) fn restart_as(&mut self, at: usize, restored: bool) {
        let peers: Vec<_> = self.links.iter().copied().collect();
        let peers = peers.into_iter().filter(|(a, b)| *a == at || *b == at);
        let peers: Vec<_> = peers.collect();
        for (a, b) in &peers {
            let other = if *a == at { *b } else { *a };
            let link = self.way(other, at);
            self.nodes[other].handle(Input::Gossip(Gossip::Closed { link }));
            self.ways.remove(&(other, link));
            let link = self.way(at, other);
            self.ways.remove(&(at, link));
        }
        let author = u8::try_from(at + 1).unwrap();
        let mut config = self.config(author);
        config.restored = restored;
        self.nodes[at].restart_as(config, resolvers());
        for (a, b) in peers {
            self.link(a, b);
        }
    }

    /// Lets everything that is on its way arrive, and time pass, until all are silent for long.
    pub(crate) fn settle(&mut self) {
        for _ in 0..40 {
            self.deliver();
            for node in &mut self.nodes {
                node.pass_ms(100);
            }
        }
        self.deliver();
    }

    pub(crate) fn deliver(&mut self) {
        let begin = self.messages;
        while self.deliver_once() {
            assert!(self.messages - begin < MESSAGES_MAX, "no silence");
        }
    }

    /// Delivers the pending messages of each replica. Returns whether there were any.
    pub(crate) fn deliver_once(&mut self) -> bool {
        let mut moved = false;
        for from in 0..self.nodes.len() {
            let outputs = std::mem::take(&mut self.nodes[from].outputs);
            for output in outputs {
                let (link, bytes) = match output {
                    Output::Gossip { link, bytes } => (link, bytes),
                    Output::OutgoingRequest {
                        outgoing,
                        target,
                        request,
                        ..
                    } => {
                        moved = true;
                        if self.lost_errands > 0 {
                            self.lost_errands -= 1;
                            let lost = Refusal::new(RefusalKind::Timeout, "no answer");
                            let result = Err(lost);
                            self.nodes[from].handle(Input::OutgoingAnswered { outgoing, result });
                            continue;
                        }
                        let to = target.node().as_str().trim_start_matches("m/");
                        let result =
                            self.nodes[to.parse::<usize>().unwrap()].ask(remote(), request);
                        let reply = Message::Reply {
                            id: 1,
                            result: result.clone().map(Box::new).map_err(Box::new),
                        };
                        self.fetched_bytes += reply.encode().unwrap().len();
                        self.nodes[from].handle(Input::OutgoingAnswered { outgoing, result });
                        continue;
                    }
                    other => {
                        self.nodes[from].outputs.push(other);
                        continue;
                    }
                };
                let Some(to) = self.ways.get(&(from, link)).copied() else {
                    continue;
                };
                moved = true;
                self.messages += 1;
                self.bytes += bytes.len();
                if let Some(said) = &mut self.said {
                    *said.entry((from, to, bytes.clone())).or_default() += 1;
                }
                let link = self.way(to, from);
                self.nodes[to].handle(Input::Gossip(Gossip::Received { link, bytes }));
            }
        }
        moved
    }

    #[track_caller]
    pub(crate) fn assert_equal(&mut self) {
        let hashes = self.nodes.iter_mut().map(|node| node.store.state_hash());
        let hashes: Vec<_> = hashes.map(Option::unwrap).collect();
        assert!(
            hashes.iter().all(|hash| *hash == hashes[0]),
            "{hashes:02x?}"
        );
        let rows = |node: &Bench| -> Vec<_> {
            let mut rows: Vec<_> = node.store.published().image().collect();
            // When each replica learnt of it is its own affair.
            rows.iter_mut().for_each(|row| row.revision = 0);
            rows
        };
        let first = rows(&self.nodes[0]);
        for node in &self.nodes {
            assert_eq!(rows(node), first);
        }
    }
}
