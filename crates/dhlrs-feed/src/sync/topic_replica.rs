//! A replica without a tree, whose log is a topic of a message broker.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;
use dhlrs_identity::{PublicKey, Verifier};

use crate::sync::control_message::{ControlItem, ControlState};
use crate::sync::message::{FeedRef, Message};
use crate::{
    AntiEntropy, ControlError, FeedEnd, FeedId, FeedInput, FeedLinkId, FeedOutput, FeedSet,
    LinkOptions, ReadTicket, Refusal, Run, RunHeader, SignedRecord,
};

/// The link to the copy: the replica of the store in this process.
const COPY: FeedLinkId = FeedLinkId(0);
/// The link to the topic: a peer that sends its records and receives nothing.
const TOPIC: FeedLinkId = FeedLinkId(1);

/// Synchronizes a topic with the copy: the replica of the store in this process.
///
/// To the copy it is one more peer, so forks and control records are handled as between processes. It holds the records that
/// were [read](Self::read) from the topic, and those that it has asked the caller to [append](TopicOutput::Append). If an
/// append fails, a new `TopicReplica` has to read the topic again.
#[derive(Debug)]
pub struct TopicReplica {
    machine: AntiEntropy,
    /// The signatures of the asks that the topic has.
    asks: BTreeSet<[u8; 64]>,
    /// The checkpoints in the topic, by the numbers of their Marks.
    checkpoints: BTreeMap<u64, Begun>,
}

/// A checkpoint whose beginning was read from the topic.
#[derive(Debug)]
struct Begun {
    /// The numbers of the last events that were read before the checkpoint, by feed. Runs that wait for earlier runs count
    /// too.
    heads: Vec<(FeedId, u64)>,
    /// Whether the checkpoint was read to its end.
    is_whole: bool,
}

/// The effect of a checkpoint that was read from the topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passed {
    /// No effect: the replica had all events below the checkpoint, and the topic must keep them.
    Nothing,
    /// The replica lacked events below the checkpoint, and continues from there. It may have refused runs before the
    /// checkpoint as too early, so the topic must be read once more.
    Began,
    /// No reader needs the records before the checkpoint of an earlier Mark, which has this number.
    Settled(u64),
}

/// An action for the caller. Actions are executed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicOutput {
    /// Send this message to the copy.
    Send(Vec<u8>),
    /// Append this record to the topic. The actions after it wait until the topic has it.
    Append(TopicRecord),
    /// This run was read from the topic and accepted.
    Taken(TopicRecord),
    /// Find the run of `feed` that follows `after` in the topic, and answer with [`TopicReplica::found`].
    Read {
        /// The ticket for the answer.
        ticket: ReadTicket,
        /// The feed.
        feed: FeedId,
        /// The end of the run before it; seq 0 for the first run.
        after: FeedEnd,
    },
    /// Append the checkpoint of this Mark: the topic lacks events that the copy has compacted.
    AppendCheckpoint(SignedRecord),
    /// A record of the topic or a message from the copy was refused.
    Refused(Refusal),
}

/// One record of a topic: a message from one replica to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicRecord {
    /// The encoded message.
    pub bytes: Vec<u8>,
    /// For a run, its feed and the number of events before it; `None` for any other message.
    pub run: Option<(FeedId, u64)>,
}

impl TopicRecord {
    /// The record with this message.
    #[must_use]
    pub fn of(bytes: Vec<u8>) -> Self {
        let run = match Message::decode(&bytes) {
            Ok(Message::Run {
                feed: FeedRef::Named(feed),
                bytes,
                ..
            }) => RunHeader::peek(&bytes)
                .ok()
                .map(|head| (feed, head.first - 1)),
            _ => None,
        };
        Self { bytes, run }
    }

    /// The bytes of the run in the record; `None` if it has none.
    #[must_use]
    pub fn run_bytes(&self) -> Option<Vec<u8>> {
        match Message::decode(&self.bytes) {
            Ok(Message::Run { bytes, .. }) => Some(bytes),
            _ => None,
        }
    }

    fn of_run(run: &Run) -> Self {
        let claim = run.claim();
        let first = claim.header.first;
        let message = Message::Run {
            feed: FeedRef::Named(*run.feed()),
            prev: (first > 1).then_some(claim.prev),
            bytes: run.bytes().to_vec(),
        };
        Self {
            bytes: message.encode(),
            run: Some((*run.feed(), first - 1)),
        }
    }
}

impl TopicReplica {
    /// The replica of a topic that was not read yet. `set` has the limits and the root of the store, and no feeds.
    #[must_use]
    pub fn new(set: FeedSet, verifier: Box<dyn Verifier>, now: Time) -> Self {
        let mut machine = AntiEntropy::new(set, None::<PublicKey>, verifier);
        let options = LinkOptions::default();
        // The messages to this link are dropped: a topic answers no questions.
        let input = FeedInput::Opened {
            link: TOPIC,
            options,
        };
        machine.handle(now, input, &mut Vec::new());
        Self {
            machine,
            asks: BTreeSet::new(),
            checkpoints: BTreeMap::new(),
        }
    }

    /// Processes the next record of the topic.
    pub fn read(&mut self, now: Time, record: Vec<u8>, outputs: &mut Vec<TopicOutput>) {
        let input = FeedInput::Received {
            link: TOPIC,
            bytes: record,
        };
        self.handle(now, input, true, outputs);
    }

    /// Notes that the checkpoint of a Mark begins at this place of the topic.
    ///
    /// # Errors
    ///
    /// Those of [`RecordClaim::verify`](crate::RecordClaim::verify): the root has written no such Mark.
    pub fn begin(&mut self, mark: &SignedRecord) -> Result<(), ControlError> {
        let set = &self.machine.set;
        set.lacks_below(mark, &*self.machine.verifier)?;
        let heads = set.frontier().map(|(feed, state)| (feed, state.end.seq));
        let begun = Begun {
            heads: heads.chain(set.pending.ends()).collect(),
            is_whole: false,
        };
        self.checkpoints.insert(mark.number(), begun);
        Ok(())
    }

    /// Whether the store has a root.
    #[must_use]
    pub const fn has_root(&self) -> bool {
        self.machine.control.is_some()
    }

    /// The number of the newest Mark that the topic or the copy has sent; `None` if there is none.
    #[must_use]
    pub fn last_mark(&self) -> Option<u64> {
        self.machine.feeds().control()?.last_mark()
    }

    /// Whether the topic's checkpoints cover the run that follows event `after` of a feed, so that the run is not needed.
    #[must_use]
    pub fn is_settled(&self, feed: &FeedId, after: u64) -> bool {
        after < self.machine.set.base(feed).seq
    }

    /// Processes a checkpoint that was read from the topic to its end. `base` is the `FeedSet::mark_base` in it.
    ///
    /// # Errors
    ///
    /// Those of `AntiEntropy::begin_at`; then nothing has changed.
    pub fn pass(
        &mut self,
        now: Time,
        mark: &SignedRecord,
        base: &[u8],
        outputs: &mut Vec<TopicOutput>,
    ) -> Result<Passed, ControlError> {
        let number = mark.number();
        let machine = &mut self.machine;
        let begins = machine.set.lacks_below(mark, &*machine.verifier)?;
        if begins {
            let mut wanted = Vec::new();
            machine.begin_at(now, mark, base, &mut wanted)?;
            self.carry_out(wanted, true, outputs);
        }
        if let Some(begun) = self.checkpoints.get_mut(&number) {
            begun.is_whole = true;
        }
        if begins {
            return Ok(Passed::Began);
        }
        let earlier = self.checkpoints.range(..number).rev();
        for (earlier, begun) in earlier.filter(|(_, begun)| begun.is_whole) {
            // Otherwise a run stands before the earlier checkpoint that no Mark lists yet.
            if self.lists(number, &begun.heads)? {
                let earlier = *earlier;
                self.machine.prune(earlier)?;
                self.checkpoints = self.checkpoints.split_off(&earlier);
                return Ok(Passed::Settled(earlier));
            }
        }
        Ok(Passed::Nothing)
    }

    /// Whether the Marks up to this one list all events up to these numbers, except void ones.
    fn lists(&self, mark: u64, heads: &[(FeedId, u64)]) -> Result<bool, ControlError> {
        let set = &self.machine.set;
        let log = set.control().ok_or(ControlError::not_root(mark))?;
        let grants = log.grants_upto(mark)?;
        Ok(heads.iter().all(|(feed, read)| {
            let marked = grants.get(feed).and_then(|grant| grant.marked);
            set.head(feed).seq.min(*read) <= marked.map_or(0, |end| end.seq)
        }))
    }

    /// Asks the copy again which checkpoint it has, because the one of [`TopicOutput::AppendCheckpoint`] does not exist.
    pub fn look_for_base(&mut self, now: Time, outputs: &mut Vec<TopicOutput>) {
        let mut wanted = Vec::new();
        self.machine.look_for_base(now, &mut wanted);
        self.carry_out(wanted, false, outputs);
    }

    /// Opens the link to the copy. The topic was read to its end before.
    pub fn open(&mut self, now: Time, outputs: &mut Vec<TopicOutput>) {
        let options = LinkOptions::default();
        let input = FeedInput::Opened {
            link: COPY,
            options,
        };
        self.handle(now, input, false, outputs);
    }

    /// Processes a message from the copy.
    pub fn hear(&mut self, now: Time, bytes: Vec<u8>, outputs: &mut Vec<TopicOutput>) {
        let input = FeedInput::Received { link: COPY, bytes };
        self.handle(now, input, false, outputs);
    }

    /// Answers [`TopicOutput::Read`] with the run; `None` if the topic has lost it.
    pub fn found(
        &mut self,
        now: Time,
        ticket: ReadTicket,
        run: Option<Vec<u8>>,
        outputs: &mut Vec<TopicOutput>,
    ) {
        self.handle(now, FeedInput::Read { ticket, run }, false, outputs);
    }

    /// Does the work that is due at the time of [`wake_at`](Self::wake_at).
    pub fn tick(&mut self, now: Time, outputs: &mut Vec<TopicOutput>) {
        self.handle(now, FeedInput::Tick, false, outputs);
    }

    /// The time of the next [`tick`](Self::tick); `None`: not before another call.
    #[must_use]
    pub fn wake_at(&self) -> Option<Time> {
        self.machine.wake_at()
    }

    /// The number of events that only one of the copy and the topic has. `None` until the copy has sent its state.
    #[must_use]
    pub fn lag(&self) -> Option<u64> {
        let lag = self.machine.lag_of(COPY).filter(|lag| lag.is_known)?;
        Some(lag.ahead + lag.behind)
    }

    fn handle(
        &mut self,
        now: Time,
        input: FeedInput,
        is_of_topic: bool,
        outputs: &mut Vec<TopicOutput>,
    ) {
        let mut wanted = Vec::new();
        self.machine.handle(now, input, &mut wanted);
        self.carry_out(wanted, is_of_topic, outputs);
    }

    fn carry_out(
        &mut self,
        wanted: Vec<FeedOutput>,
        is_of_topic: bool,
        outputs: &mut Vec<TopicOutput>,
    ) {
        let log = self.machine.feeds().control();
        let control = |item: ControlItem| {
            let state = log.map(|log| ControlState::of(log, 0));
            Message::Control(state.unwrap_or_default(), item).encode()
        };
        let mut append = |record: TopicRecord| match is_of_topic {
            false => outputs.push(TopicOutput::Append(record)),
            true if record.run.is_some() => outputs.push(TopicOutput::Taken(record)),
            true => {}
        };
        let plain = |bytes: Vec<u8>| TopicRecord { bytes, run: None };
        let mut rest = Vec::new();
        for output in wanted {
            match output {
                FeedOutput::Store(new) => append(TopicRecord::of_run(&new.run)),
                FeedOutput::StoreProof(proof) => {
                    append(plain(Message::Proof(Box::new(proof)).encode()));
                }
                FeedOutput::StoreRecord(record) => {
                    append(plain(control(ControlItem::Record(record.bytes().to_vec()))));
                }
                FeedOutput::StoreControlFork(proof) => {
                    append(plain(control(ControlItem::Fork(Box::new(proof)))));
                }
                FeedOutput::Send { link: COPY, bytes } => rest.push(TopicOutput::Send(bytes)),
                FeedOutput::Read {
                    ticket,
                    feed,
                    after,
                } => rest.push(TopicOutput::Read {
                    ticket,
                    feed,
                    after,
                }),
                FeedOutput::Compacted { link: COPY, mark } => {
                    rest.push(TopicOutput::AppendCheckpoint(mark));
                }
                FeedOutput::Refused { reason, .. } => rest.push(TopicOutput::Refused(reason)),
                // The other outputs need no action: a topic replica has no author, and the topic keeps void events.
                _ => {}
            }
        }
        for ask in log.into_iter().flat_map(|log| log.asks()) {
            if self.asks.insert(*ask.signature.as_bytes()) {
                append(plain(control(ControlItem::Ask(Box::new(*ask)))));
            }
        }
        outputs.append(&mut rest);
    }
}
