//! A simulated broker topic that replicas share. It can lose acknowledged records.

use std::collections::{BTreeMap, VecDeque};

use dhlrs_engine::Input;
use dhlrs_engine::{
    Engine, Meeting, MeetingInput, MeetingOutput, MeetingRecord, ToTopic, checkpoint_records,
};
use dhlrs_feed::FeedLinkId;
use dhlrs_identity::PublicKey;
use dhlrs_path::{NodeName, StoreName};

use crate::cluster::Cluster;
use crate::event::NodeEvent;
use crate::node::NodeIndex;

/// How often a process polls the topic, in milliseconds.
const LOOK_MS: u64 = 50;

/// All records keyed by position, and their readers.
#[derive(Default)]
pub(crate) struct Topic {
    records: BTreeMap<u64, MeetingRecord>,
    /// The last position, even if its record is gone.
    end: u64,
    readers: BTreeMap<NodeIndex, Reader>,
}

struct Reader {
    store: StoreName,
    /// The messages from the process's replica.
    heard: VecDeque<ToTopic>,
    visit: Option<Visit>,
}

/// One connection of a node to the topic.
struct Visit {
    /// Identifies the process lifetime, from start to stop, in which the node opened the connection.
    life: u64,
    meeting: Meeting<u64>,
    link: Option<FeedLinkId>,
    /// The last position that was read.
    read: u64,
    /// Whether the reader knows that it has reached the end of the topic.
    is_at_end: bool,
    is_stale: bool,
}

impl Cluster {
    /// Lets the replica of a node synchronise with other replicas through the cluster's topic, now and after each
    /// restart.
    pub fn meet_in_topic(&mut self, node: NodeIndex, store: &str) {
        let Ok(store) = store.parse() else {
            return self.broken(node, format!("no store name: {store}"));
        };
        let reader = Reader {
            store,
            heard: VecDeque::new(),
            visit: None,
        };
        self.topic.readers.insert(node, reader);
        self.look_at_topic_soon(node);
    }

    /// Simulates a broker restart that loses the last acknowledged records.
    pub fn roll_back_topic(&mut self, records: u64) {
        self.topic.end = self.topic.end.saturating_sub(records);
        let gone = self.topic.end + 1;
        self.topic.records.split_off(&gone);
        let readers: Vec<NodeIndex> = self.topic.readers.keys().copied().collect();
        for node in readers {
            self.leave_topic(node);
        }
    }

    pub(crate) fn look_at_topic_soon(&mut self, node: NodeIndex) {
        if self.topic.readers.contains_key(&node) {
            self.later(self.now_ms + LOOK_MS, node, NodeEvent::Topic);
        }
    }

    /// Handles a message from a node's replica to the topic.
    pub(crate) fn heard_for_topic(&mut self, node: NodeIndex, message: ToTopic) {
        if let Some(reader) = self.topic.readers.get_mut(&node) {
            reader.heard.push_back(message);
        }
    }

    fn leave_topic(&mut self, node: NodeIndex) {
        let reader = self.topic.readers.get_mut(&node);
        let visit = reader.and_then(|reader| {
            reader.heard.clear();
            reader.visit.take()
        });
        if let Some(visit) = visit
            && let Some(link) = visit.link
            && self.life(node) == Some(visit.life)
        {
            self.tell_engine(node, |engine| engine.close_topic(link));
        }
    }

    fn life(&self, node: NodeIndex) -> Option<u64> {
        let own = self.nodes.get(node.0)?;
        own.engine.as_ref().map(|_| own.life)
    }

    fn tell_engine<T>(
        &mut self,
        node: NodeIndex,
        tell: impl FnOnce(&mut Engine) -> T,
    ) -> Option<T> {
        let told = self.engine_mut(node).map(tell);
        self.handle(node, Input::Tick);
        told
    }

    /// Reads further records, and executes the resulting actions.
    pub(crate) fn look_at_topic(&mut self, node: NodeIndex) {
        self.look_at_topic_soon(node);
        let life = self.life(node);
        let is_paused = self.nodes.get(node.0).is_none_or(|own| own.paused);
        let Some(reader) = self.topic.readers.get_mut(&node).filter(|_| !is_paused) else {
            return;
        };
        let known = reader.visit.take();
        let visit = known.filter(|visit| Some(visit.life) == life);
        if visit.is_none() {
            reader.heard.clear();
        }
        let Some(mut visit) = visit.or_else(|| self.begin_visit(node)) else {
            return;
        };
        let mut inputs = self.inputs(node, &mut visit);
        while let Some(input) = inputs.pop_front() {
            let mut outputs = Vec::new();
            let now = self.time_of(node);
            visit.meeting.handle(now, input, &mut outputs);
            for output in outputs {
                inputs.extend(self.carry_out_at_topic(node, &mut visit, output));
            }
        }
        if let Some(reader) = self.topic.readers.get_mut(&node) {
            let is_stale = visit.is_stale;
            reader.visit = Some(visit);
            if is_stale {
                self.leave_topic(node);
            }
        }
    }

    fn begin_visit(&self, node: NodeIndex) -> Option<Visit> {
        let store = &self.topic.readers.get(&node)?.store;
        let store = self.engine(node)?.store(store)?;
        let replica = store
            .is_open()
            .then(|| store.replica().topic_replica(self.time_of(node)))??;
        Some(Visit {
            life: self.life(node)?,
            meeting: Meeting::new(replica, self.key(node)?, node.0 as u64 * 997),
            link: None,
            read: 0,
            is_at_end: false,
            is_stale: false,
        })
    }

    /// Returns the inputs for everything that has happened since the last poll.
    fn inputs(&mut self, node: NodeIndex, visit: &mut Visit) -> VecDeque<MeetingInput<u64>> {
        let mut inputs = VecDeque::new();
        let new = self.topic.records.range(visit.read + 1..);
        for (position, record) in new {
            // The topic has been trimmed in the meantime.
            if visit.read > 0 && *position > visit.read + 1 {
                inputs.push_back(MeetingInput::Gap);
            }
            inputs.push_back(MeetingInput::Read(*position, record.clone()));
            visit.read = *position;
            visit.is_at_end = false;
        }
        if !visit.is_at_end {
            visit.is_at_end = true;
            inputs.push_back(MeetingInput::End);
        }
        if let Some(reader) = self.topic.readers.get_mut(&node) {
            inputs.extend(reader.heard.drain(..).map(MeetingInput::Copy));
        }
        inputs.push_back(MeetingInput::Tick);
        inputs
    }

    fn carry_out_at_topic(
        &mut self,
        node: NodeIndex,
        visit: &mut Visit,
        output: MeetingOutput<u64>,
    ) -> Option<MeetingInput<u64>> {
        let store = self.topic.readers.get(&node)?.store.clone();
        match output {
            MeetingOutput::Open => {
                let name: NodeName = "topic/hub".parse().ok()?;
                let key = PublicKey::from_bytes([0; 32]);
                visit.link = self.tell_engine(node, |engine| engine.open_topic(&store, name, key));
            }
            MeetingOutput::Say(message) => {
                let link = visit.link?;
                self.tell_engine(node, |engine| engine.topic_says(link, [message]));
            }
            MeetingOutput::Answer(id, result) => {
                self.tell_engine(node, |engine| engine.topic_answers(id, result));
            }
            MeetingOutput::Append(body) => {
                let checkpoint = None;
                self.append_to_topic(MeetingRecord { checkpoint, body });
            }
            MeetingOutput::AppendCheckpoint {
                mark,
                if_compacting,
            } => {
                let store = self.engine(node)?.store(&store)?;
                let found = (store.replica().compacts() || !if_compacting)
                    .then(|| store.replica().checkpoint_of(mark));
                let records = found.flatten();
                let records = records.and_then(|(mark, bytes)| checkpoint_records(&mark, bytes));
                let is_there = records.is_some();
                let records = records.into_iter().flatten();
                records.for_each(|record| self.append_to_topic(record));
                return Some(MeetingInput::Checkpoint(is_there));
            }
            MeetingOutput::Trim(before) => {
                let compacts = self.engine(node)?.store(&store)?.replica().compacts();
                if compacts {
                    self.topic.records = self.topic.records.split_off(&before);
                }
            }
            MeetingOutput::ReadAgain => (visit.read, visit.is_at_end) = (0, false),
            MeetingOutput::Look(look, at) => {
                let found = self.topic.records.get(&at).cloned();
                return Some(MeetingInput::Found(look, found.into_iter().collect()));
            }
            MeetingOutput::Stale => visit.is_stale = true,
            MeetingOutput::Refused(why) => self.note(node.0, "topic", why.as_bytes()),
        }
        None
    }

    fn append_to_topic(&mut self, record: MeetingRecord) {
        self.topic.end += 1;
        self.topic.records.insert(self.topic.end, record);
    }
}
