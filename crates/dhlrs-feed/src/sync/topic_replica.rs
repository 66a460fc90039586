//! A replica that stores its log in a message broker's topic, and builds no tree.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_clock::Time;
use dhlrs_identity::{PublicKey, Verifier};

use crate::sync::control_message::{ControlItem, ControlState};
use crate::sync::message::{FeedRef, Message};
use crate::{
    AntiEntropy, ControlError, FeedEnd, FeedId, FeedInput, FeedLinkId, FeedOutput, FeedSet,
    LinkOptions, ReadTicket, Refusal, Run, RunHeader, SignedRecord,
};

/// The link to the local replica of the store.
const COPY: FeedLinkId = FeedLinkId(0);
/// The link to the topic, which is modelled as a peer that only sends records.
const TOPIC: FeedLinkId = FeedLinkId(1);

/// Synchronizes a topic with the local replica of the store.
///
/// The local replica treats a `TopicReplica` as an ordinary peer, so forks and control records are handled as between
/// processes. The `TopicReplica` tracks the records that were [read](Self::read) from the topic, and the records that
/// it has asked the caller to [append](TopicOutput::Append). If an append fails, a new `TopicReplica` has to read the
/// topic again.
#[derive(Debug)]
pub struct TopicReplica {
    machine: AntiEntropy,
    /// The signatures of the feed requests in the topic.
    asks: BTreeSet<[u8; 64]>,
    /// The checkpoints in the topic, keyed by compaction point number.
    checkpoints: BTreeMap<u64, Begun>,
}

/// A checkpoint whose beginning was read from the topic.
#[derive(Debug)]
struct Begun {
    /// For each feed, the last sequence number read before the checkpoint. Includes buffered out-of-order event
    /// batches.
    heads: Vec<(FeedId, u64)>,
    /// Whether the checkpoint was read to its end.
    is_whole: bool,
}

/// The effect of a checkpoint that was read from the topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passed {
    /// No effect. The replica already had all events that the checkpoint covers, and the topic must keep those events.
    Nothing,
    /// The replica lacked events that the checkpoint covers, and now resumes from the checkpoint. While those events
    /// were missing, the replica may have rejected newer events in the topic. The caller must read the topic again to
    /// recover the rejected events.
    Began,
    /// The topic can be truncated up to the checkpoint of an older compaction point. Contains that point's sequence
    /// number.
    Settled(u64),
}

/// An action for the caller. Actions are executed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicOutput {
    /// Send this message to the local replica.
    Send(Vec<u8>),
    /// Append this record to the topic. Later actions must wait until the append has completed.
    Append(TopicRecord),
    /// This event batch was read from the topic and accepted.
    Taken(TopicRecord),
    /// Find the event batch of `feed` that follows `after` in the topic, and answer with [`TopicReplica::found`].
    Read {
        /// The id to pass back with the answer.
        ticket: ReadTicket,
        /// The feed.
        feed: FeedId,
        /// The end of the preceding event batch. `seq` is 0 when reading the feed's first batch.
        after: FeedEnd,
    },
    /// Append the checkpoint of this compaction point: the topic lacks events that the local replica has compacted.
    AppendCheckpoint(SignedRecord),
    /// A record of the topic or a message from the local replica was refused.
    Refused(Refusal),
}

/// One record of a topic: a message from one replica to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicRecord {
    /// The encoded message.
    pub bytes: Vec<u8>,
    /// If the record contains an event batch, the batch's feed and the number of preceding events in that feed. `None`
    /// for any other message.
    pub run: Option<(FeedId, u64)>,
}

impl TopicRecord {
    /// Creates a record from an encoded message.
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

    /// Returns the encoded event batch, or `None` if the record does not contain a batch.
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
    /// Creates the replica for a topic that has not been read yet. `set` must be empty, and supplies the store's limits
    /// and root key.
    #[must_use]
    pub fn new(set: FeedSet, verifier: Box<dyn Verifier>, now: Time) -> Self {
        let mut machine = AntiEntropy::new(set, None::<PublicKey>, verifier);
        let options = LinkOptions::default();
        // Messages sent to this link are dropped, because a topic cannot answer requests.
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

    /// Notes that the checkpoint of a compaction point begins at this position of the topic.
    ///
    /// # Errors
    ///
    /// The errors of [`RecordClaim::verify`](crate::RecordClaim::verify): the root-key node has written no such
    /// compaction point.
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

    /// Whether the store has a root key.
    #[must_use]
    pub const fn has_root(&self) -> bool {
        self.machine.control.is_some()
    }

    /// The sequence number of the newest compaction point that the topic or the local replica has sent; `None` if there
    /// is none.
    #[must_use]
    pub fn last_mark(&self) -> Option<u64> {
        self.machine.feeds().control()?.last_mark()
    }

    /// Whether an event batch is no longer needed because the topic's checkpoints cover it. The batch is identified by
    /// its feed and the preceding event `after`.
    #[must_use]
    pub fn is_settled(&self, feed: &FeedId, after: u64) -> bool {
        after < self.machine.set.base(feed).seq
    }

    /// Processes a checkpoint that has been read completely from the topic. `base` is the checkpoint's
    /// `FeedSet::mark_base`.
    ///
    /// # Errors
    ///
    /// The errors of `AntiEntropy::begin_at`. On error, the state is unchanged.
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
            // The topic can be truncated at the older checkpoint only if compaction points cover all events that
            // precede that checkpoint.
            if self.lists(number, &begun.heads)? {
                let earlier = *earlier;
                self.machine.prune(earlier)?;
                self.checkpoints = self.checkpoints.split_off(&earlier);
                return Ok(Passed::Settled(earlier));
            }
        }
        Ok(Passed::Nothing)
    }

    /// Whether the compaction points up to `mark` cover all events up to `heads`, except invalid events.
    fn lists(&self, mark: u64, heads: &[(FeedId, u64)]) -> Result<bool, ControlError> {
        let set = &self.machine.set;
        let log = set.control().ok_or(ControlError::not_root(mark))?;
        let grants = log.grants_upto(mark)?;
        Ok(heads.iter().all(|(feed, read)| {
            let marked = grants.get(feed).and_then(|grant| grant.marked);
            set.head(feed).seq.min(*read) <= marked.map_or(0, |end| end.seq)
        }))
    }

    /// Asks the local replica again which checkpoint it has, because the checkpoint requested by
    /// [`TopicOutput::AppendCheckpoint`] does not exist.
    pub fn look_for_base(&mut self, now: Time, outputs: &mut Vec<TopicOutput>) {
        let mut wanted = Vec::new();
        self.machine.look_for_base(now, &mut wanted);
        self.carry_out(wanted, false, outputs);
    }

    /// Opens the link to the local replica. The topic must already have been read to its end.
    pub fn open(&mut self, now: Time, outputs: &mut Vec<TopicOutput>) {
        let options = LinkOptions::default();
        let input = FeedInput::Opened {
            link: COPY,
            options,
        };
        self.handle(now, input, false, outputs);
    }

    /// Processes a message from the local replica.
    pub fn hear(&mut self, now: Time, bytes: Vec<u8>, outputs: &mut Vec<TopicOutput>) {
        let input = FeedInput::Received { link: COPY, bytes };
        self.handle(now, input, false, outputs);
    }

    /// Answers [`TopicOutput::Read`] with the event batch; `None` if the topic has lost it.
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

    /// Returns the time at which the next [`tick`](Self::tick) is due. `None`: no tick is needed until another method
    /// is called.
    #[must_use]
    pub fn wake_at(&self) -> Option<Time> {
        self.machine.wake_at()
    }

    /// The number of events that are in either the local replica or the topic, but not in both. `None` until the local
    /// replica has sent its state.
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
                // The other outputs need no action: a topic replica has no author, and the topic keeps invalid events.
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
