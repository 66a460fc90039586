//! Replication between this process's replica of a store and a broker's topic. Through the topic, replicas that are
//! never online together can still sync.

pub(crate) mod checkpoints;

use std::collections::{BTreeMap, VecDeque};

use dhlrs_clock::Time;
use dhlrs_feed::{FeedId, ReadTicket, TopicOutput, TopicRecord, TopicReplica};
use dhlrs_identity::PublicKey;
use dhlrs_wire::{BlobReply, Refusal};

use self::checkpoints::Checkpoints;
use crate::port::ToTopic;

/// Bytes of the topic's signed event batches that are kept in memory. Further batches are read from the topic again
/// when the local replica lacks them.
const KEPT_BYTES_MAX: usize = 32 << 20;
/// How long other processes wait for an author to append its signed batch of events to the topic, in ms. Each process
/// waits up to twice this time, and then appends the batch itself.
const OTHERS_MS: u64 = 5_000;
/// Maximum number of signed event batches by other authors that wait for [`OTHERS_MS`]. Above this limit, all waiting
/// batches are appended immediately.
const OTHERS_MAX: usize = 4_096;
/// Maximum total size in bytes of the signed event batches that wait for [`OTHERS_MS`]. Above this limit, all waiting
/// batches are appended immediately.
const OTHERS_BYTES_MAX: usize = 8 << 20;

/// The exchange between the local replica and a topic, for one connection to the broker.
///
/// `P` is the position of a record in the topic. The topic is read from its start. When the end is reached,
/// [`MeetingOutput::Open`] makes the topic a neighbour of the local replica; see
/// [`Engine::open_topic`](crate::Engine::open_topic).
#[derive(Debug)]
pub struct Meeting<P> {
    replica: TopicReplica,
    local_key: PublicKey,
    patience_ms: u64,
    is_open: bool,
    /// Signed event batches that the topic has, with their content or position.
    places: BTreeMap<RunKey, BatchLocation<P>>,
    kept_bytes: usize,
    /// Signed event batches by other authors that the topic lacks. The number is the monotonic time in ms at which this
    /// process appends the batch unless its author has done so.
    others: BTreeMap<RunKey, (u64, TopicRecord)>,
    others_bytes: usize,
    checkpoints: Checkpoints<P>,
    looks: BTreeMap<u64, Sought>,
    last_look: u64,
}

/// Identifies a signed batch of events (`Run`) by its feed and the count of events that precede the batch.
type RunKey = (FeedId, u64);

/// The content of a signed event batch, or its position in the topic.
#[derive(Debug)]
enum BatchLocation<P> {
    Kept(Vec<u8>),
    At(P),
}

/// A record that is being read from the topic again.
#[derive(Debug)]
enum Sought {
    Run(ReadTicket, RunKey),
    /// A piece of a checkpoint. The fields are the id of the local replica's request, and the record's header.
    Piece(u64, String),
}

/// A record that a replica writes to the topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MeetingRecord {
    /// The value of the record's header `checkpoint`. `None`: the record does not belong to a checkpoint.
    pub checkpoint: Option<String>,
    /// The record's body.
    pub body: Vec<u8>,
}

/// An event that the driver reports to a [`Meeting`].
#[derive(Debug)]
pub enum MeetingInput<P> {
    /// The next record of this store was read from the topic, at this position.
    Read(P, MeetingRecord),
    /// The topic has no more records at present.
    End,
    /// The topic has deleted records that were not read yet.
    Gap,
    /// The local replica has a message for the topic.
    Copy(ToTopic),
    /// The records at the position of the [`MeetingOutput::Look`] with this number. Empty if the topic has deleted them.
    Found(u64, Vec<MeetingRecord>),
    /// The answer to [`MeetingOutput::AppendCheckpoint`]: whether the checkpoint was appended.
    Checkpoint(bool),
    /// The time of [`Meeting::wake_at_ms`] has come.
    Tick,
}

/// An instruction to the driver. Execute instructions in order. After an append, wait until the topic has acknowledged
/// the append before executing the next instruction. If an instruction fails, create a new [`Meeting`], which reads the
/// topic again.
#[derive(Debug, PartialEq, Eq)]
pub enum MeetingOutput<P> {
    /// Make the topic a neighbour of the local replica.
    Open,
    /// Pass this message to the local replica.
    Say(Vec<u8>),
    /// Answer a request of the local replica, identified by its number: see
    /// [`Engine::topic_answers`](crate::Engine::topic_answers).
    Answer(u64, Result<BlobReply, Refusal>),
    /// Append a record with this body.
    Append(Vec<u8>),
    /// Append the [`checkpoint_records`](crate::checkpoint_records) of a compaction point, then report
    /// [`MeetingInput::Checkpoint`].
    AppendCheckpoint {
        /// The sequence number of the compaction point.
        mark: u64,
        /// Append the checkpoint only if this process [compacts](dhlrs_store::ReplicaView::compacts) the store's history.
        if_compacting: bool,
    },
    /// Delete the records before this position, if this process compacts the store's history.
    Trim(P),
    /// Read the topic again from its start.
    ReadAgain,
    /// Read the records at this position, then report [`MeetingInput::Found`] with this number.
    Look(u64, P),
    /// The topic has lost a record that was read before. Create a new [`Meeting`], which reads the topic again.
    Stale,
    /// A warning for the operator: a record of the topic is invalid, or the topic has lost records.
    Refused(String),
}

impl<P: Clone> Meeting<P> {
    /// Creates a meeting for [the store's topic](dhlrs_store::ReplicaView::topic_replica), of which nothing was read yet.
    /// `local_key` is the key of this process. `seed` sets this process's delay before it appends signed event batches
    /// by other authors. Use a different seed in each process, so that processes do not append the same batch at the
    /// same time.
    #[must_use]
    pub fn new(replica: TopicReplica, local_key: PublicKey, seed: u64) -> Self {
        Self {
            replica,
            local_key,
            // All signed event batches get the same delay, so that they stay in order.
            patience_ms: OTHERS_MS + seed % OTHERS_MS,
            is_open: false,
            places: BTreeMap::new(),
            kept_bytes: 0,
            others: BTreeMap::new(),
            others_bytes: 0,
            checkpoints: Checkpoints::default(),
            looks: BTreeMap::new(),
            last_look: 0,
        }
    }

    /// The number of events by which the local replica and the topic differ. Each signed batch that is waiting for its
    /// author to append it also counts as one. `None` until the local replica has reported its state.
    #[must_use]
    pub fn lag(&self) -> Option<u64> {
        Some(self.replica.lag()? + self.others.len() as u64)
    }

    /// Whether the local replica and the topic are known to have the same events.
    #[must_use]
    pub fn is_even(&self) -> bool {
        self.lag() == Some(0)
    }

    /// Returns the monotonic time in ms at which [`MeetingInput::Tick`] is due. `None`: no tick is due.
    #[must_use]
    pub fn wake_at_ms(&self) -> Option<u64> {
        let due = self.others.values().map(|(due_ms, _)| *due_ms);
        let replica = self.replica.wake_at().map(|at| at.monotonic_ms);
        due.chain(replica).min()
    }

    /// Handles one input and appends the resulting outputs.
    pub fn handle(
        &mut self,
        now: Time,
        input: MeetingInput<P>,
        outputs: &mut Vec<MeetingOutput<P>>,
    ) {
        let mut wanted = Vec::new();
        match input {
            MeetingInput::Read(place, record) => {
                self.read(now, place, record, &mut wanted, outputs);
            }
            MeetingInput::End if !self.is_open && !self.checkpoints.reads_again => {
                self.is_open = true;
                outputs.push(MeetingOutput::Open);
                self.replica.open(now, &mut wanted);
            }
            MeetingInput::End => self.read_again(outputs),
            // The history of a store with a root key is compacted: a checkpoint replaces the deleted records.
            MeetingInput::Gap if self.replica.has_root() => {}
            MeetingInput::Gap => {
                let lost = "the topic has dropped records: a replica that has never used the topic may lack them";
                outputs.push(MeetingOutput::Refused(lost.to_owned()));
            }
            MeetingInput::Copy(ToTopic::Says(message)) => {
                self.replica.hear(now, message, &mut wanted);
            }
            MeetingInput::Copy(ToTopic::Asks { id, mark, piece }) => {
                self.asked(id, mark, piece, outputs);
            }
            MeetingInput::Found(look, records) => {
                self.found(now, look, records, &mut wanted, outputs);
            }
            MeetingInput::Checkpoint(is_there) => {
                self.checkpoint_appended(now, is_there, &mut wanted);
            }
            MeetingInput::Tick => {
                self.replica.tick(now, &mut wanted);
                self.append_for_others(now.monotonic_ms, outputs);
            }
        }
        self.carry_out(now, wanted, outputs);
        if self.is_open {
            self.read_again(outputs);
            self.tend(outputs);
        }
    }

    fn read(
        &mut self,
        now: Time,
        place: P,
        record: MeetingRecord,
        wanted: &mut Vec<TopicOutput>,
        outputs: &mut Vec<MeetingOutput<P>>,
    ) {
        let MeetingRecord { checkpoint, body } = record;
        if let Some(header) = checkpoint {
            return self.read_checkpoint(now, &header, (place, &body), wanted, outputs);
        }
        self.checkpoints.read_other(body.len());
        let read = TopicRecord::of(body);
        if let Some(run) = read.run {
            // Either another process has appended a signed event batch that this process was waiting to append, or this
            // process is reading back its own append.
            let waits = self.others.get(&run);
            let is_other = waits.is_some_and(|(_, waiting)| waiting.bytes == read.bytes);
            let kept = self.places.get(&run);
            if is_other || matches!(kept, Some(BatchLocation::Kept(kept)) if *kept == read.bytes) {
                self.forget_other(&run);
                self.keep(run, read.bytes.clone(), Some(place.clone()));
            }
        }
        let mut new = Vec::new();
        self.replica.read(now, read.bytes.clone(), &mut new);
        for output in new {
            match output {
                // The header of a forged record may refer to the same signed event batch, so use only a record that was
                // accepted.
                TopicOutput::Taken(taken) if taken.bytes == read.bytes => {
                    self.keep_taken(taken, Some(place.clone()));
                }
                output => wanted.push(output),
            }
        }
    }

    fn forget_other(&mut self, run: &RunKey) {
        if let Some((_, record)) = self.others.remove(run) {
            self.others_bytes -= record.bytes.len();
        }
    }

    fn keep_taken(&mut self, taken: TopicRecord, position: Option<P>) {
        if let Some(run) = taken.run {
            self.keep(run, taken.bytes, position);
        }
    }

    /// Stores a signed event batch's content, or only its position if the memory is full. Content without a known
    /// position is always kept.
    fn keep(&mut self, run: RunKey, body: Vec<u8>, position: Option<P>) {
        if let Some(BatchLocation::Kept(known)) = self.places.remove(&run) {
            self.kept_bytes -= known.len();
        }
        if self.replica.is_settled(&run.0, run.1) {
            return;
        }
        let place = match position.filter(|_| self.kept_bytes + body.len() > KEPT_BYTES_MAX) {
            Some(position) => BatchLocation::At(position),
            None => {
                self.kept_bytes += body.len();
                BatchLocation::Kept(body)
            }
        };
        self.places.insert(run, place);
    }

    /// Forgets the signed event batches that a checkpoint in the topic has replaced.
    fn forget_settled(&mut self) {
        let (replica, kept_bytes) = (&self.replica, &mut self.kept_bytes);
        self.places.retain(|(feed, after), place| {
            let is_settled = replica.is_settled(feed, *after);
            if let (true, BatchLocation::Kept(body)) = (is_settled, place) {
                *kept_bytes -= body.len();
            }
            !is_settled
        });
    }

    fn carry_out(
        &mut self,
        now: Time,
        wanted: Vec<TopicOutput>,
        outputs: &mut Vec<MeetingOutput<P>>,
    ) {
        let mut wanted = VecDeque::from(wanted);
        while let Some(output) = wanted.pop_front() {
            match output {
                TopicOutput::Append(record) => match record.run {
                    Some(run) if run.0.author != self.local_key => {
                        let bytes = self.others_bytes + record.bytes.len();
                        if self.others.len() >= OTHERS_MAX || bytes > OTHERS_BYTES_MAX {
                            self.append_for_others(u64::MAX, outputs);
                        }
                        let due_ms = now.monotonic_ms.saturating_add(self.patience_ms);
                        self.others_bytes += record.bytes.len();
                        self.others.insert(run, (due_ms, record));
                    }
                    _ => self.append(record, outputs),
                },
                // This signed event batch was read earlier and had to wait for the record that was just read.
                TopicOutput::Taken(record) => self.keep_taken(record, None),
                TopicOutput::Send(message) => outputs.push(MeetingOutput::Say(message)),
                TopicOutput::Read {
                    ticket,
                    feed,
                    after,
                } => {
                    let run = (feed, after.seq);
                    let kept = match self.places.get(&run) {
                        Some(BatchLocation::At(position)) => {
                            let position = position.clone();
                            self.look(Sought::Run(ticket, run), position, outputs);
                            continue;
                        }
                        Some(BatchLocation::Kept(body)) => {
                            TopicRecord::of(body.clone()).run_bytes()
                        }
                        None => None,
                    };
                    let mut more = Vec::new();
                    self.replica.found(now, ticket, kept, &mut more);
                    wanted.extend(more);
                }
                TopicOutput::AppendCheckpoint(mark) => {
                    self.checkpoints.lacked = Some(mark.number());
                }
                TopicOutput::Refused(reason) => {
                    let refused = format!("ignored a record of the topic: {reason}");
                    outputs.push(MeetingOutput::Refused(refused));
                }
            }
        }
    }

    fn append(&mut self, record: TopicRecord, outputs: &mut Vec<MeetingOutput<P>>) {
        if let Some(run) = record.run {
            self.keep(run, record.bytes.clone(), None);
        }
        outputs.push(MeetingOutput::Append(record.bytes));
    }

    /// Appends the signed event batches by other authors that are due at this monotonic time in ms.
    fn append_for_others(&mut self, upto_ms: u64, outputs: &mut Vec<MeetingOutput<P>>) {
        // The map's order, by feed and number, is the order in which replicas can accept the signed event batches.
        let due = (self.others).extract_if(.., |_, (due_ms, _)| *due_ms <= upto_ms);
        let due: Vec<TopicRecord> = due.map(|(_, (_, record))| record).collect();
        for record in due {
            self.others_bytes -= record.bytes.len();
            self.append(record, outputs);
        }
    }

    fn look(&mut self, sought: Sought, at: P, outputs: &mut Vec<MeetingOutput<P>>) {
        self.last_look += 1;
        self.looks.insert(self.last_look, sought);
        outputs.push(MeetingOutput::Look(self.last_look, at));
    }

    fn found(
        &mut self,
        now: Time,
        look: u64,
        records: Vec<MeetingRecord>,
        wanted: &mut Vec<TopicOutput>,
        outputs: &mut Vec<MeetingOutput<P>>,
    ) {
        let mut records = records.into_iter();
        match self.looks.remove(&look) {
            Some(Sought::Run(ticket, run)) => {
                let found = records
                    .map(|record| TopicRecord::of(record.body))
                    .find(|record| record.run == Some(run));
                match found.and_then(|record| record.run_bytes()) {
                    Some(run) => self.replica.found(now, ticket, Some(run), wanted),
                    None => outputs.push(MeetingOutput::Stale),
                }
            }
            Some(Sought::Piece(id, header)) => {
                let found = records.find(|record| record.checkpoint.as_ref() == Some(&header));
                outputs.push(checkpoints::answer(id, found));
            }
            None => {}
        }
    }
}
