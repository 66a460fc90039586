//! Members of a store with a root, on the links of a [`Network`].

use std::collections::BTreeMap;

use dhlrs_feed::{
    Ask, CloseProof, CloseReason, ControlError, ControlForkProof, ControlRecord, Epoch, FeedCut,
    FeedEnd, FeedId, FeedLimits, FeedOutput, FeedSet, Run, SignedRecord,
};

use dhlrs_identity::PublicKey;

use crate::authors::{Author, key, set, verifier};
use crate::network::{Network, Replica};
use crate::roots::{close, empty_log, open, root_key, rooted_store};

/// An entry of a member's log on disk.
#[derive(Clone)]
pub(crate) enum Logged {
    Record(SignedRecord, bool),
    Run(Run),
    Proof(CloseProof),
    Ask(Ask),
    Fork(ControlForkProof),
    Base(SignedRecord, Vec<u8>),
    Pruned(u64),
    /// Of the own feed.
    Cut(FeedCut),
}

/// The additional state of a replica that is a member.
#[derive(Clone)]
pub(crate) struct Member {
    author: PublicKey,
    log: Vec<Logged>,
    /// The ends of the runs that its reducer was told and not told to take back.
    pub(crate) reduced: BTreeMap<FeedId, Vec<FeedEnd>>,
    last_ask: Option<u64>,
    /// Where the checkpoint of the reducer ends.
    bases: BTreeMap<FeedId, u64>,
    /// The feed that it writes no more, since others know more of it, or not all of it counts.
    left: Option<FeedId>,
    pub(crate) compacted: Option<SignedRecord>,
    pub(crate) control_forks: usize,
    /// Whether the next item to be stored was written by this member.
    is_writing: bool,
    image: Vec<u8>,
    imaged: usize,
    image_reduced: BTreeMap<FeedId, Vec<FeedEnd>>,
    image_stored: Vec<Run>,
}

impl Member {
    fn new(author: PublicKey) -> Self {
        Self {
            author,
            log: Vec::new(),
            reduced: BTreeMap::new(),
            last_ask: None,
            bases: BTreeMap::new(),
            left: None,
            compacted: None,
            control_forks: 0,
            is_writing: false,
            image: Vec::new(),
            imaged: 0,
            image_reduced: BTreeMap::new(),
            image_stored: Vec::new(),
        }
    }

    pub(crate) fn wrote(&mut self, run: &Run) {
        self.log.push(Logged::Run(run.clone()));
        self.reduces(run);
    }

    fn reduces(&mut self, run: &Run) {
        let ends = self.reduced.entry(*run.feed()).or_default();
        // Of the own feed others may have had another run: the store notices that.
        ends.retain(|end| end.seq < run.claim().header.first);
        ends.push(run.claim().end());
    }

    pub(crate) fn keep(&mut self, output: &FeedOutput, stored: &mut Vec<Run>) {
        match output {
            FeedOutput::Store(new) => self.wrote(&new.run),
            FeedOutput::StoreProof(proof) => self.log.push(Logged::Proof(proof.clone())),
            FeedOutput::StoreRecord(record) => {
                let is_own = std::mem::take(&mut self.is_writing);
                self.log.push(Logged::Record(record.clone(), is_own));
            }
            FeedOutput::StoreAsk(ask) => {
                self.last_ask = Some(ask.nonce);
                self.log.push(Logged::Ask(*ask));
            }
            FeedOutput::StoreControlFork(proof) => {
                self.control_forks += 1;
                self.log.push(Logged::Fork(proof.clone()));
            }
            FeedOutput::Cut(cut) => {
                if cut.feed.author == self.author {
                    self.log.push(Logged::Cut(*cut));
                }
                self.left = Some(cut.feed)
                    .filter(|feed| feed.author == self.author)
                    .or(self.left);
                self.cut(cut, stored);
            }
            FeedOutput::Compacted { mark, .. } => self.compacted = Some(mark.clone()),
            FeedOutput::OwnAhead { feed, .. } => self.left = Some(*feed),
            _ => {}
        }
    }

    /// The set as a start finds it, and the runs that are kept: from an image and what was logged since, or from the whole
    /// log.
    pub(crate) fn read_log(&mut self, has_image: bool) -> (FeedSet, Vec<Run>) {
        let limits = FeedLimits::default();
        let (mut set, mut stored, mut from) = (FeedSet::with_root(empty_log(), limits), vec![], 0);
        (self.reduced, self.bases) = (BTreeMap::new(), BTreeMap::new());
        if has_image && !self.image.is_empty() {
            let image = &self.image;
            set = FeedSet::from_image_with_root(rooted_store(), root_key(), limits, image).unwrap();
            self.reduced = self.image_reduced.clone();
            let bases = set.frontier().map(|(feed, _)| (feed, set.base(&feed).seq));
            self.bases = bases.collect();
            (stored, from) = (self.image_stored.clone(), self.imaged);
            // Local runs that no peer had received.
            for run in stored.iter().filter(|run| run.feed().author == self.author) {
                let _ = set.restore(run.feed(), run.bytes());
            }
        }
        let log = std::mem::take(&mut self.log);
        for logged in &log[from..] {
            let accepted = match logged {
                Logged::Record(record, is_own) => set.restore_record(record, *is_own).ok(),
                // Runs that were already void when written are still in the log.
                Logged::Run(run) => set.restore(run.feed(), run.bytes()).ok(),
                Logged::Proof(proof) => Some(set.restore_proof(proof)),
                Logged::Base(mark, base) => {
                    let accepted = set.begin_at(mark, base, &verifier()).unwrap();
                    self.begins(&set);
                    Some(accepted)
                }
                Logged::Ask(ask) => set.restore_ask(ask).map(|()| None).unwrap(),
                Logged::Fork(proof) => set.restore_control_fork(proof).map(|()| None).unwrap(),
                Logged::Pruned(mark) => set.prune(*mark).map(|()| None).unwrap(),
                Logged::Cut(cut) => {
                    set.forget(&cut.feed, cut.at);
                    self.cut(cut, &mut stored);
                    None
                }
            };
            let Some(accepted) = accepted else { continue };
            for cut in &accepted.cuts {
                self.cut(cut, &mut stored);
            }
            for new in accepted.runs {
                self.reduces(&new.run);
                stored.push(new.run);
            }
        }
        self.log = log;
        (set, stored)
    }

    fn cut(&mut self, cut: &FeedCut, stored: &mut Vec<Run>) {
        let ends = self.reduced.entry(cut.feed).or_default();
        let base = self.bases.get(&cut.feed).copied().unwrap_or(0);
        ends.retain(|end| end.seq <= cut.at.max(base));
        stored.retain(|run| *run.feed() != cut.feed || run.claim().header.last() <= cut.at);
    }

    /// The reducer begins with a checkpoint; what the set has above comes on top.
    fn begins(&mut self, set: &FeedSet) {
        for (feed, _) in set.frontier() {
            let ends = self.reduced.entry(feed).or_default();
            let base = set.base(&feed);
            if base.seq > 0 {
                self.bases.insert(feed, base.seq);
                ends.retain(|end| end.seq > base.seq);
                ends.insert(0, base);
            }
        }
    }
}

/// A member as a backup has it.
#[derive(Clone)]
pub(crate) struct Backup {
    member: Member,
    author: Author,
    stored: Vec<Run>,
}

impl Network {
    /// A replica of a store with a root, whose author has this number. The first of a network is the root.
    pub(crate) fn join(&mut self, number: u32) -> usize {
        let limits = FeedLimits::default();
        let set = FeedSet::with_root(empty_log(), limits);
        let nowhere = FeedId::new(key(number), Epoch::default());
        let author = Author::admitted(number, nowhere, empty_log().head());
        let mut replica = Replica::of(set, author, limits);
        replica.member = Some(Member::new(key(number)));
        self.replicas.push(replica);
        self.replicas.len() - 1
    }

    pub(crate) fn member(&mut self, at: usize) -> &mut Member {
        self.replicas[at].member.as_mut().unwrap()
    }

    pub(crate) fn record(&mut self, at: usize, record: ControlRecord) -> Result<u64, ControlError> {
        let (now, mut outputs) = (self.time(), Vec::new());
        self.member(at).is_writing = true;
        let signer = crate::authors::signer(1_000);
        let machine = &mut self.replicas[at].machine;
        let written = machine.write_record(now, record, &signer, &mut outputs);
        self.do_all(at, outputs);
        self.member(at).is_writing = false;
        written
    }

    fn do_all(&mut self, at: usize, outputs: Vec<FeedOutput>) {
        for input in self.carry_out(at, outputs) {
            self.give(at, input);
        }
    }

    /// The member writes a run of this many sets, or asks to be let if it may not; whether it wrote.
    pub(crate) fn write_run(&mut self, at: usize, sets: u64) -> bool {
        let replica = &mut self.replicas[at];
        let member = replica.member.as_ref().unwrap();
        let (log, author) = (
            replica.machine.feeds().control().unwrap(),
            &mut replica.author,
        );
        let own = log.own_feed(&author.feed().author, member.last_ask);
        let is_open = |feed: &FeedId| replica.machine.feeds().may_write(feed);
        let Some(feed) = own.filter(|feed| member.left != Some(*feed) && is_open(feed)) else {
            self.ask_root(at);
            return false;
        };
        if author.feed() != feed {
            *author = Author::admitted(author.number(), feed, log.head());
        }
        author.control = log.head();
        (0..sets).for_each(|n| self.write(at, set(&format!("p{n}"), n as i64)));
        self.seal(at);
        true
    }

    fn ask_root(&mut self, at: usize) {
        let (now, mut outputs) = (self.time(), Vec::new());
        let nonce = 1 + self.random.roll(1 << 50);
        let replica = &mut self.replicas[at];
        let log = replica.machine.feeds().control().unwrap();
        let own = replica.author.feed().author;
        // One from before a backup was put back is of no use.
        let last = replica.member.as_ref().unwrap().last_ask;
        if (log.asks()).any(|ask| ask.author == own && Some(ask.nonce) == last) {
            return;
        }
        let signer = &replica.author.signer;
        let machine = &mut replica.machine;
        // An author whose feed was never opened, or that was revoked, has nothing to request.
        let _ = machine.ask_root(now, nonce, signer, &mut outputs);
        self.do_all(at, outputs);
    }

    /// The root answers what is asked, and decides forks.
    pub(crate) fn govern(&mut self) {
        let feeds = self.replicas[0].machine.feeds();
        let forks = feeds
            .proofs()
            .map(|proof| (*proof.feed(), proof.close_at()));
        for (feed, fork) in forks.collect::<Vec<_>>() {
            self.end_feed(feed, Some(fork), CloseReason::Forked);
        }
        let log = self.replicas[0].machine.feeds().control().unwrap();
        for ask in log.asks().copied().collect::<Vec<_>>() {
            self.evict(&ask.author, CloseReason::Restored);
            let record = ControlRecord::Open {
                author: ask.author,
                capability: dhlrs_feed::Capability::default(),
                nonce: ask.nonce,
            };
            self.record(0, record).unwrap();
        }
    }

    /// Ends the feed that an author has open, if it has one.
    pub(crate) fn evict(&mut self, author: &PublicKey, why: CloseReason) {
        let log = self.replicas[0].machine.feeds().control().unwrap();
        let mut grants = log.grants();
        let is_open = |(feed, grant): &(&FeedId, &dhlrs_feed::Grant)| {
            feed.author == *author && grant.close.is_none()
        };
        let open = grants.find(is_open).map(|(feed, _)| *feed);
        drop(grants);
        if let Some(feed) = open {
            self.end_feed(feed, None, why);
        }
    }

    /// How far the root has reduced a feed, as its records may say it.
    fn reduced_end(&self, feed: &FeedId) -> Option<FeedEnd> {
        let root = &self.replicas[0];
        let reduced = root.member.as_ref().unwrap().reduced.get(feed)?.last()?;
        root.machine.feeds().end_upto(feed, reduced.seq)
    }

    fn end_feed(&mut self, feed: FeedId, fork: Option<u64>, why: CloseReason) {
        let end = self.reduced_end(&feed);
        let mut record = close(feed, end, why);
        if let ControlRecord::Close { fork: at, .. } = &mut record {
            *at = fork;
        }
        self.record(0, record).unwrap();
    }

    /// The root marks all that it has reduced; the checkpoint is there for who asks.
    pub(crate) fn mark(&mut self) {
        let set = self.replicas[0].machine.feeds();
        let log = set.control().unwrap();
        let ends = log.grants().filter_map(|(feed, grant)| {
            let end = self.reduced_end(feed)?;
            let before = grant.marked.map_or(0, |marked| marked.seq);
            (end.seq > before).then_some((*feed, end))
        });
        let ends: Vec<_> = ends.collect();
        if ends.is_empty() {
            return;
        }
        let base = set.mark_base(log.number() + 1, &ends).unwrap();
        let hash = *blake3::hash(&base).as_bytes();
        self.checkpoints.insert(hash, base);
        self.record(0, ControlRecord::Mark { ends, hash }).unwrap();
    }

    /// A member drops what is below the newest Mark, if it has come there.
    pub(crate) fn prune(&mut self, at: usize) -> bool {
        let machine = &mut self.replicas[at].machine;
        let mark = machine.feeds().control().and_then(|log| log.last_mark());
        let Some(mark) = mark.filter(|mark| machine.prune(*mark).is_ok()) else {
            return false;
        };
        let replica = &mut self.replicas[at];
        let feeds = replica.machine.feeds();
        let is_kept = |run: &Run| run.claim().header.last() > feeds.base(run.feed()).seq;
        replica.stored.retain(is_kept);
        self.member(at).log.push(Logged::Pruned(mark));
        true
    }

    /// A member that was told so begins at a Mark.
    pub(crate) fn begin_at_mark(&mut self, at: usize) {
        let Some(mark) = self.member(at).compacted.take() else {
            return;
        };
        let ControlRecord::Mark { hash, .. } = mark.record() else {
            return;
        };
        let base = self.checkpoints[hash].clone();
        let (now, mut outputs) = (self.time(), Vec::new());
        let machine = &mut self.replicas[at].machine;
        if machine.begin_at(now, &mark, &base, &mut outputs).is_err() {
            // It has got there without it.
            return;
        }
        self.member(at).log.push(Logged::Base(mark, base));
        self.do_all(at, outputs);
        let replica = &mut self.replicas[at];
        let member = replica.member.as_mut().unwrap();
        member.begins(replica.machine.feeds());
    }

    /// Takes a checkpoint of what a member has.
    pub(crate) fn save(&mut self, at: usize) {
        let image = self.replicas[at].machine.feeds().image().unwrap();
        let stored = self.replicas[at].stored.clone();
        let member = self.member(at);
        member.image_stored = stored;
        (member.image, member.imaged) = (image, member.log.len());
        member.image_reduced = member.reduced.clone();
    }

    pub(crate) fn backup(&self, at: usize) -> Backup {
        let replica = &self.replicas[at];
        Backup {
            member: replica.member.clone().unwrap(),
            author: replica.author.clone(),
            stored: replica.stored.clone(),
        }
    }

    pub(crate) fn put_back(&mut self, at: usize, backup: &Backup) {
        let replica = &mut self.replicas[at];
        replica.member = Some(backup.member.clone());
        replica.author = backup.author.clone();
        replica.stored = backup.stored.clone();
        self.restart(at);
    }

    /// The member writes while it is away, and starts anew before it is back.
    pub(crate) fn write_alone(&mut self, at: usize) {
        let links: Vec<_> = (0..self.links.len())
            .filter(|link| self.links[*link].is_up && self.links[*link].ends.contains(&at))
            .collect();
        links.iter().for_each(|link| self.down(*link));
        for _ in 0..1 + self.random.roll(4) {
            let sets = 1 + self.random.roll(20);
            self.write_run(at, sets);
        }
        self.restart(at);
        links.iter().for_each(|link| self.up(*link));
    }

    /// All members have the same control log and the same feeds, and reducers know what counts.
    #[track_caller]
    pub(crate) fn check_members(&self) {
        let first = self.replicas[0].machine.feeds();
        for (number, replica) in self.replicas.iter().enumerate() {
            let feeds = replica.machine.feeds();
            let control = |set: &FeedSet| set.control().unwrap().head();
            assert_eq!(control(feeds), control(first), "replica {number}");
            let all = |feeds: &FeedSet| {
                let all = feeds.frontier();
                let all = all.map(|(feed, state)| (feed, state.end, state.is_closed));
                all.collect::<Vec<_>>()
            };
            assert_eq!(all(feeds), all(first), "replica {number}");
            assert_eq!(feeds.digest(), first.digest());
            assert!(replica.machine.is_whole(), "{:?}", replica.machine);
            let member = replica.member.as_ref().unwrap();
            for (feed, end, _) in all(feeds) {
                let reduced = member.reduced.get(&feed).and_then(|ends| ends.last());
                assert_eq!(
                    reduced.map_or(0, |end| end.seq),
                    end.seq,
                    "{feed} at {number}"
                );
                assert!(
                    reduced.is_none_or(|reduced| *reduced == end),
                    "{feed} at {number}"
                );
            }
        }
    }

    /// Opens a feed for the author of each member.
    pub(crate) fn admit_all(&mut self) {
        for at in 0..self.replicas.len() {
            let number = self.replicas[at].author.number();
            self.record(0, open(number, 0)).unwrap();
        }
    }
}
