//! A network of replicas in one thread, from one seed: links that lose, repeat, reorder and break, disks that stay.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;
use dhlrs_feed::{
    AntiEntropy, CloseProof, Event, EventId, FeedClosed, FeedId, FeedInput, FeedLimits, FeedLinkId,
    FeedOutput, FeedSet, LinkOptions, Payload, Refusal, Run,
};
use dhlrs_process_testkit::Random;

use crate::authors::{Author, store, verifier};
use crate::members::Member;

/// One replica with its disk.
pub(crate) struct Replica {
    pub(crate) machine: AntiEntropy,
    pub(crate) author: Author,
    pub(crate) stored: Vec<Run>,
    pub(crate) proofs: Vec<CloseProof>,
    pub(crate) seen: Vec<(Event, EventId)>,
    pub(crate) closed: Vec<FeedClosed>,
    pub(crate) refusals: Vec<Refusal>,
    pub(crate) own_ahead: usize,
    /// In a store with a root.
    pub(crate) member: Option<Member>,
    limits: FeedLimits,
}

impl Replica {
    pub(crate) fn new(author: Author, limits: FeedLimits) -> Self {
        Self::of(FeedSet::new(store(), limits), author, limits)
    }

    pub(crate) fn of(set: FeedSet, author: Author, limits: FeedLimits) -> Self {
        let own = Some(author.feed().author);
        Self {
            machine: AntiEntropy::new(set, own, Box::new(verifier())),
            author,
            stored: Vec::new(),
            proofs: Vec::new(),
            seen: Vec::new(),
            closed: Vec::new(),
            refusals: Vec::new(),
            own_ahead: 0,
            member: None,
            limits,
        }
    }

    fn restart(&mut self, has_checkpoint: bool) {
        let set = match has_checkpoint {
            _ if self.member.is_some() => {
                let (set, stored) = self.member.as_mut().unwrap().read_log(has_checkpoint);
                self.stored = stored;
                set
            }
            true => {
                let image = self.machine.feeds().image().unwrap();
                let mut set = FeedSet::from_image(store(), self.limits, &image).unwrap();
                // Local runs that no peer has received exist only in the log.
                for run in &self.stored {
                    set.restore_own(run);
                }
                set
            }
            false => self.read_log(),
        };
        let own = Some(self.author.feed().author);
        self.machine = AntiEntropy::new(set, own, Box::new(verifier()));
    }

    fn read_log(&self) -> FeedSet {
        let mut set = FeedSet::new(store(), self.limits);
        for proof in &self.proofs {
            set.restore_proof(proof);
        }
        for run in &self.stored {
            // Runs that a close made void are still in the log.
            let _ = set.restore(run.feed(), run.bytes());
        }
        set
    }

    fn lookup(&self, feed: &FeedId, after: EventId) -> Option<Vec<u8>> {
        let mut runs = self.stored.iter();
        let run = runs.find(|run| run.feed() == feed && run.claim().prev == after);
        run.map(|run| run.bytes().to_vec())
    }
}

/// One link between two replicas, and what went over it.
pub(crate) struct Link {
    pub(crate) ends: [usize; 2],
    pub(crate) options: LinkOptions,
    pub(crate) is_up: bool,
    /// Whether messages get through while it is up.
    pub(crate) is_deaf: bool,
    pub(crate) loss_percent: u64,
    pub(crate) repeat_percent: u64,
    pub(crate) delay_ms: u64,
    pub(crate) bytes: [u64; 2],
    pub(crate) messages: u64,
    generation: u64,
    last_at: [u64; 2],
}

struct Letter {
    link: usize,
    generation: u64,
    to: usize,
    bytes: Vec<u8>,
}

pub(crate) struct Network {
    pub(crate) random: Random,
    pub(crate) now_ms: u64,
    pub(crate) replicas: Vec<Replica>,
    pub(crate) links: Vec<Link>,
    letters: BTreeMap<(u64, u64), Letter>,
    sent: u64,
    /// Bytes and time of everything that was sent over links.
    pub(crate) traffic: Vec<(u64, usize, usize)>,
    /// Everything that is sent, if it is to be kept.
    pub(crate) recorded: Option<Vec<Vec<u8>>>,
    /// The checkpoints of compaction points, by hash.
    pub(crate) checkpoints: BTreeMap<[u8; 32], Vec<u8>>,
}

impl Network {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed),
            now_ms: 0,
            replicas: Vec::new(),
            links: Vec::new(),
            letters: BTreeMap::new(),
            sent: 0,
            traffic: Vec::new(),
            recorded: None,
            checkpoints: BTreeMap::new(),
        }
    }

    /// A network of this many replicas, each with an author of its own.
    pub(crate) fn of(seed: u64, replicas: u32) -> Self {
        let mut network = Self::new(seed);
        for number in 0..replicas {
            network.add(Author::new(number, 1));
        }
        network
    }

    pub(crate) fn add(&mut self, author: Author) -> usize {
        self.replicas
            .push(Replica::new(author, FeedLimits::default()));
        self.replicas.len() - 1
    }

    pub(crate) fn time(&self) -> Time {
        Time {
            wall_ms: 1_700_000_000_000 + self.now_ms,
            monotonic_ms: self.now_ms,
        }
    }

    /// A link that loses nothing; it is down.
    pub(crate) fn link(&mut self, one: usize, other: usize) -> usize {
        self.links.push(Link {
            ends: [one, other],
            options: LinkOptions::default(),
            is_up: false,
            is_deaf: false,
            loss_percent: 0,
            repeat_percent: 0,
            delay_ms: 5,
            bytes: [0; 2],
            messages: 0,
            generation: 0,
            last_at: [0; 2],
        });
        self.links.len() - 1
    }

    pub(crate) fn up(&mut self, link: usize) {
        self.links[link].is_up = true;
        let options = self.links[link].options;
        for end in self.links[link].ends {
            let input = FeedInput::Opened {
                link: FeedLinkId(link as u64),
                options,
            };
            self.give(end, input);
        }
    }

    /// Takes a link down. Messages in flight are lost.
    pub(crate) fn down(&mut self, link: usize) {
        self.links[link].is_up = false;
        self.links[link].generation += 1;
        for end in self.links[link].ends {
            self.give(
                end,
                FeedInput::Closed {
                    link: FeedLinkId(link as u64),
                },
            );
        }
    }

    /// The replica forgets all but its log; its links break and come back.
    pub(crate) fn restart(&mut self, replica: usize) {
        self.restart_from(replica, false);
    }

    /// The same, with or without a checkpoint of what it had.
    pub(crate) fn restart_from(&mut self, replica: usize, has_checkpoint: bool) {
        let links = self.links_of(replica);
        links.iter().for_each(|link| self.down(*link));
        self.replicas[replica].restart(has_checkpoint);
        links.iter().for_each(|link| self.up(*link));
    }

    fn links_of(&self, replica: usize) -> Vec<usize> {
        let is_of = |link: &&usize| {
            let link = &self.links[**link];
            link.is_up && link.ends.contains(&replica)
        };
        (0..self.links.len())
            .collect::<Vec<_>>()
            .iter()
            .filter(is_of)
            .copied()
            .collect()
    }

    /// The replica's author logs an event, and cuts a run when it is full.
    pub(crate) fn write(&mut self, replica: usize, payload: Payload) {
        let now = self.time();
        if let Some(run) = self.replicas[replica].author.write(now, payload) {
            self.own(replica, run);
        }
    }

    pub(crate) fn seal(&mut self, replica: usize) {
        let now = self.time();
        let Author { writer, signer, .. } = &mut self.replicas[replica].author;
        if let Some(sealed) = writer.seal(now, signer) {
            self.own(replica, sealed.run);
        }
    }

    fn own(&mut self, replica: usize, run: Run) {
        let of = &mut self.replicas[replica];
        of.stored.push(run.clone());
        of.member.iter_mut().for_each(|member| member.wrote(&run));
        self.give(replica, FeedInput::Own(run));
    }

    pub(crate) fn give(&mut self, replica: usize, input: FeedInput) {
        let now = self.time();
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let mut outputs = Vec::new();
            let of = &mut self.replicas[replica];
            of.machine.handle(now, input, &mut outputs);
            inputs.extend(self.carry_out(replica, outputs));
        }
    }

    /// Does what a machine says, and gives what it is to be told.
    pub(crate) fn carry_out(&mut self, replica: usize, outputs: Vec<FeedOutput>) -> Vec<FeedInput> {
        let mut inputs = Vec::new();
        for output in outputs {
            let of = &mut self.replicas[replica];
            if let Some(member) = &mut of.member {
                member.keep(&output, &mut of.stored);
            }
            match output {
                FeedOutput::Send { link, bytes } => self.post(link.0 as usize, replica, bytes),
                FeedOutput::Store(new) => {
                    of.stored.push(new.run);
                    of.seen.extend(new.events);
                }
                FeedOutput::StoreProof(proof) => of.proofs.push(proof),
                FeedOutput::Closed(closed) => of.closed.push(closed),
                FeedOutput::Read {
                    ticket,
                    feed,
                    after,
                } => {
                    let run = of.lookup(&feed, after.id);
                    inputs.push(FeedInput::Read { ticket, run });
                }
                FeedOutput::OwnAhead { feed, .. } => {
                    of.own_ahead += 1;
                    // The events that were written instead are void.
                    let ends = of.machine.feeds().ends(&feed).to_vec();
                    (of.stored)
                        .retain(|run| *run.feed() != feed || ends.contains(&run.claim().end()));
                }
                FeedOutput::Refused { reason, .. } => of.refusals.push(reason),
                FeedOutput::OwnRefused(_) if of.member.is_some() => {}
                FeedOutput::OwnRefused(_) => drop(of.stored.pop()),
                FeedOutput::StoreRecord(_)
                | FeedOutput::StoreAsk(_)
                | FeedOutput::StoreControlFork(_)
                | FeedOutput::Cut(_)
                | FeedOutput::Compacted { .. } => assert!(of.member.is_some()),
            }
        }
        inputs
    }

    /// Sends bytes over a link as if a replica had said them.
    pub(crate) fn post(&mut self, link: usize, from: usize, bytes: Vec<u8>) {
        let now_ms = self.now_ms;
        let Some(of) = self.links.get_mut(link).filter(|link| link.is_up) else {
            return;
        };
        assert!(
            bytes.len() <= of.options.message_bytes_max,
            "{} bytes",
            bytes.len()
        );
        let side = usize::from(of.ends[1] == from);
        self.recorded
            .iter_mut()
            .for_each(|all| all.push(bytes.clone()));
        of.bytes[side] += bytes.len() as u64;
        of.messages += 1;
        self.traffic.push((now_ms, link * 2 + side, bytes.len()));
        if of.is_deaf || self.random.chance(of.loss_percent) {
            return;
        }
        let copies = 1 + u64::from(self.random.chance(of.repeat_percent));
        for _ in 0..copies {
            let of = &mut self.links[link];
            let mut at = now_ms + 1 + of.delay_ms / 2 + self.random.roll(of.delay_ms.max(1));
            if of.options.is_ordered {
                at = at.max(of.last_at[side]);
                of.last_at[side] = at;
            }
            self.sent += 1;
            let letter = Letter {
                link,
                generation: of.generation,
                to: of.ends[1 - side],
                bytes: bytes.clone(),
            };
            self.letters.insert((at, self.sent), letter);
        }
    }

    /// When something happens next by itself.
    fn next_at(&self) -> Option<u64> {
        let letter = self.letters.keys().next().map(|(at, _)| *at);
        let wakes = self
            .replicas
            .iter()
            .filter_map(|replica| replica.machine.wake_at());
        wakes.map(|at| at.monotonic_ms).chain(letter).min()
    }

    /// Lets this much time pass.
    pub(crate) fn pass(&mut self, ms: u64) {
        let until = self.now_ms + ms;
        while let Some(at) = self.next_at().filter(|at| *at <= until) {
            self.step(at);
        }
        self.now_ms = until;
    }

    /// Lets time pass until nothing happens any more.
    #[track_caller]
    pub(crate) fn settle(&mut self, within_ms: u64) {
        let until = self.now_ms + within_ms;
        while let Some(at) = self.next_at() {
            assert!(
                at <= until,
                "not silent after {within_ms} ms: {:#?}",
                self.unsettled()
            );
            self.step(at);
        }
    }

    fn unsettled(&self) -> Vec<&AntiEntropy> {
        let machines = self.replicas.iter().map(|replica| &replica.machine);
        machines.filter(|machine| !machine.is_whole()).collect()
    }

    fn step(&mut self, at: u64) {
        self.now_ms = self.now_ms.max(at);
        while let Some(entry) = self.letters.first_entry() {
            if entry.key().0 > self.now_ms {
                break;
            }
            let letter = entry.remove();
            let link = &self.links[letter.link];
            if link.is_up && link.generation == letter.generation {
                let link = FeedLinkId(letter.link as u64);
                self.give(
                    letter.to,
                    FeedInput::Received {
                        link,
                        bytes: letter.bytes,
                    },
                );
            }
        }
        for replica in 0..self.replicas.len() {
            let wake_at = self.replicas[replica].machine.wake_at();
            if wake_at.is_some_and(|at| at.monotonic_ms <= self.now_ms) {
                self.give(replica, FeedInput::Tick);
            }
        }
    }

    pub(crate) fn messages(&self) -> u64 {
        self.links.iter().map(|link| link.messages).sum()
    }

    /// All replicas have the same feeds, whole, and each has seen each event of the others once and in order.
    #[track_caller]
    pub(crate) fn check_equal(&self) {
        let first = self.replicas[0].machine.feeds();
        for (number, replica) in self.replicas.iter().enumerate() {
            let feeds = replica.machine.feeds();
            let ends = |feeds: &FeedSet| {
                let ends = feeds
                    .frontier()
                    .map(|(feed, state)| (feed, state.end, state.is_closed));
                ends.collect::<Vec<_>>()
            };
            assert_eq!(ends(feeds), ends(first), "replica {number}");
            assert_eq!(feeds.digest(), first.digest());
            assert!(replica.machine.is_whole(), "{:?}", replica.machine);
            let mut dots = BTreeSet::new();
            for (event, _) in &replica.seen {
                assert!(dots.insert(event.dot), "{} twice at {number}", event.dot);
            }
        }
    }

    /// A backup of one replica's author goes on at another replica, if that has all that the author has signed.
    pub(crate) fn restore_at(&mut self, replica: usize, from: usize) {
        let author = self.replicas[from].author.clone();
        let head = self.replicas[replica].machine.feeds().head(&author.feed());
        if head == author.writer.head() && !author.writer.is_open() {
            self.replicas[replica].author = author;
        }
    }

    /// Bytes of all runs that a replica holds.
    pub(crate) fn run_bytes(&self, replica: usize) -> u64 {
        self.replicas[replica]
            .stored
            .iter()
            .map(|run| run.bytes().len() as u64)
            .sum()
    }
}
