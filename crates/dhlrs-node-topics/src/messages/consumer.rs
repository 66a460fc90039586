//! One `--consume`: the writes for its messages, and their comparison with the broker's replay.

use std::collections::BTreeMap;

use dhlrs_bag::{Attributes, BagNode, Edit, SubscriberId, Tree, Value, marks};
use dhlrs_node_core::internal::next_stamp;
use dhlrs_node_core::{NodeHandle, WriteBuilder};
use dhlrs_path::{Path, StoreAddress};
use dhlrs_store::STAMP;
use dhlrs_transport::IncomingMessage;
use dhlrs_wire::Extra;
use tokio::time::Duration;

use super::edits::{Edits, REMOVABLE, RetainedPoint, is_parsed, joined, label_of_level};
use super::hash;
use super::levels::TopicMap;
use super::payload::Payload;
use super::port::server_of;
use super::row::Row;
use crate::consuming::WRITE_MS_MAX;
use crate::task::TopicTask;

/// The cause of a write that must be synced before its acknowledgement, also in a store that defers syncs.
const ACKNOWLEDGED: SubscriberId = SubscriberId(*b"mqtt message qos");
const OWNER_DIGITS: usize = 8;

/// The relation of a message to the last one that the broker retains for its topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retention {
    /// A new message. The broker does not retain it, or does not say so.
    Passing,
    /// A new message that the broker retains.
    Retained,
    /// A retained message of any age, which the node has asked for.
    Replayed,
}

pub(super) struct Consumer {
    pub(super) row: Row,
    pub(super) map: TopicMap,
    /// The subscribed filter that covers the filter of `map`.
    pub(super) carrier: String,
    /// Whether a record of a topic can be inside another, so that a write depends on the tree.
    pub(super) is_nested: bool,
    /// The name of this consumer in the marks of its records.
    pub(super) owner: String,
    /// Why the broker refuses the subscription. `None`: it does not.
    pub(super) refusal: Option<String>,
    /// The number of topics that the broker has begun to retain since it was asked for the last witness.
    pub(super) new_topics: usize,
    /// `None`: the replay of this connection has ended.
    pub(super) replay: Option<Replay>,
}

/// The topics that a connection has heard of before the end of its replay.
#[derive(Debug, Default)]
pub(super) struct Replay {
    /// Whether the broker's state is at least as new as the consumer's newest topic, so that a missing topic was cleared.
    pub(super) is_kept: bool,
    /// Whether the messages that waited in the session are stored, so that each later one is live.
    pub(super) is_asked: bool,
    /// Whether the lasting subscription gets the replay. A live message can then look like one, so it wins over earlier ones.
    pub(super) is_in_place: bool,
    /// The records whose last message wins over a replay.
    newer: BTreeMap<Path<'static>, Retention>,
    /// The records whose topics the broker retains, each with whether it has replayed them.
    retained: BTreeMap<Path<'static>, bool>,
    /// The number of records that had a retained message before this connection.
    pub(super) known: usize,
    /// The number of replayed messages, with repeats.
    pub(super) messages: usize,
    /// The number of empty messages.
    pub(super) cleared: usize,
    /// Whether the broker has left out messages.
    pub(super) is_cut: bool,
}

/// The edits of one write.
pub(super) struct Planned {
    /// The error says why the message can never be stored.
    pub(super) edits: Result<Vec<Edit>, String>,
    /// Whether the edits depend on the stored record.
    pub(super) reads_record: bool,
}

impl Consumer {
    pub(super) fn new(task: TopicTask, map: TopicMap, client: &str) -> Self {
        let names = [
            client,
            &server_of(&task.url).to_string(),
            task.store.as_str(),
            map.pattern.as_str(),
            &map.filter,
        ];
        Self {
            owner: format!("{:.OWNER_DIGITS$}", hash(names.join("\n").as_bytes())),
            row: Row::new(task),
            carrier: map.filter.clone(),
            is_nested: map.is_deep(),
            map,
            refusal: None,
            new_topics: 0,
            replay: None,
        }
    }

    pub(super) fn begin_replay(&mut self) {
        self.replay = (!self.row.task.is_paused).then(|| Replay {
            is_kept: self.new_topics == 0,
            ..Replay::default()
        });
    }

    pub(super) fn plan(
        &mut self,
        message: &IncomingMessage,
        retention: Retention,
        tree: &Tree,
    ) -> Planned {
        let path = self.map.path_of(&message.topic, label_of_level);
        let planned = path.and_then(|path| self.plan_at(&path, &message.payload, retention, tree));
        planned.unwrap_or_else(|why| Planned {
            edits: Err(why),
            reads_record: false,
        })
    }

    fn plan_at(
        &mut self,
        path: &Path<'static>,
        payload: &[u8],
        retention: Retention,
        tree: &Tree,
    ) -> Result<Planned, String> {
        let is_replay = retention == Retention::Replayed;
        let planned = |edits| Planned {
            edits: Ok(edits),
            reads_record: is_replay,
        };
        let mut is_outdated = false;
        if let Some(replay) = &mut self.replay {
            is_outdated = replay.note(path, retention);
            replay.cleared += usize::from(payload.is_empty());
        }
        if payload.is_empty() {
            return Ok(planned(self.removal(path, tree)));
        }
        if retention == Retention::Retained {
            let known = tree.stored_node(path).and_then(RetainedPoint::of);
            self.new_topics += usize::from(known.is_none_or(|known| known.owner != self.owner));
        }
        let hash = (retention != Retention::Passing).then(|| hash(payload));
        let mark = hash.as_ref().map(|hash| RetainedPoint {
            hash: &hash[..RetainedPoint::HASH_DIGITS],
            owner: &self.owner,
        });
        if let Some(mark) = mark.filter(|_| is_replay)
            && let Some(edits) = without_news(path, tree.stored_node(path), mark, is_outdated)
        {
            return Ok(planned(edits));
        }
        let payload = Payload::parse(payload)?;
        let reads_record = is_replay || payload.is_broken;
        let edits = if payload.is_broken && tree.stored_node(path).is_some_and(is_parsed) {
            Err("it is invalid JSON, and must not replace a record".to_owned())
        } else {
            Ok(self
                .edits(tree)
                .store(path, payload, attributes(mark, retention)))
        };
        Ok(Planned {
            edits,
            reads_record,
        })
    }

    /// Plans the write for a record that the replay lacks. A record that stays loses its owner, so no later replay removes it.
    pub(super) fn plan_lacking(
        &self,
        path: &Path<'static>,
        may_remove: bool,
        tree: &Tree,
    ) -> Planned {
        let owner = RetainedPoint::DISOWNED;
        let edits = match tree.stored_node(path).and_then(RetainedPoint::of) {
            Some(_) if may_remove => self.removal(path, tree),
            Some(mark) => marking(path, RetainedPoint { owner, ..mark }),
            None => Vec::new(),
        };
        Planned {
            edits: Ok(edits),
            reads_record: true,
        }
    }

    fn removal(&self, path: &Path<'static>, tree: &Tree) -> Vec<Edit> {
        self.edits(tree)
            .clear(path, self.map.pattern.literal_prefix().depth())
    }

    fn edits<'t>(&self, tree: &'t Tree) -> Edits<'t> {
        Edits::new(self.is_nested.then_some(tree))
    }

    /// Notes that the broker retains a message of this node for a topic.
    pub(super) fn note_own(&mut self, topic: &str) {
        if let (Some(replay), Ok(path)) =
            (&mut self.replay, self.map.path_of(topic, label_of_level))
        {
            replay.retained.entry(path).or_default();
        }
    }

    /// Returns the records that have had a retained message of this consumer, and that this connection has not heard of. Each
    /// has a flag for whether its last message was retained.
    pub(super) fn lacking(&self, tree: &Tree) -> Vec<(Path<'static>, bool)> {
        let is_own = |mark: RetainedPoint<'_>| mark.owner == self.owner || mark.owner.is_empty();
        let records = tree.stored_query(&self.map.pattern);
        let own = records.filter(|record| RetainedPoint::of(*record).is_some_and(is_own));
        let own = own.map(|record| (record.path(), is_removable(record)));
        own.filter(|(path, _)| self.lacks(path)).collect()
    }

    /// Whether the replay has not ended, and has had no message for a record.
    pub(super) fn lacks(&self, path: &Path<'static>) -> bool {
        self.replay
            .as_ref()
            .is_some_and(|replay| !replay.retained.contains_key(path))
    }

    /// Whether the store has taken new messages for this pattern.
    pub(super) fn has_readings(&self, tree: &Tree) -> bool {
        tree.stored_query(&self.map.pattern)
            .any(|record| record.attribute(STAMP).is_some())
    }

    pub(super) fn write(&self, edits: Vec<Edit>, is_acknowledged: bool) -> WriteBuilder {
        let task = &self.row.task;
        let address = StoreAddress::new(task.node().clone(), task.store.clone());
        let store = NodeHandle::new(task.shared.clone()).handle(&address);
        store
            .transaction(edits.into_iter().map(Into::into).collect())
            .with_extra(task.lead.map(Extra::Lead))
            .with_extra(Some(Extra::FromTopic))
            .cause(Vec::from_iter(is_acknowledged.then_some(ACKNOWLEDGED)))
            .timeout(Duration::from_millis(WRITE_MS_MAX))
    }
}

impl Replay {
    /// The number of replayed topics.
    pub(super) fn topics(&self) -> usize {
        self.retained
            .values()
            .filter(|is_replayed| **is_replayed)
            .count()
    }

    /// Notes a message. Returns whether it is a replay that an earlier message wins over.
    fn note(&mut self, path: &Path<'static>, retention: Retention) -> bool {
        match retention {
            Retention::Replayed => {
                self.messages += 1;
                self.retained.insert(path.clone(), true);
                let newer = self.newer.get(path);
                return newer
                    .is_some_and(|newer| *newer == Retention::Passing || !self.is_in_place);
            }
            Retention::Retained if !self.is_asked => _ = self.newer.remove(path),
            _ => _ = self.newer.insert(path.clone(), retention),
        }
        if retention == Retention::Retained && self.is_asked {
            self.retained.entry(path.clone()).or_default();
        }
        false
    }
}

/// Returns the edits of a replay that does not replace its record. `None`: it does.
fn without_news(
    path: &Path<'static>,
    record: Option<BagNode<'_>>,
    mark: RetainedPoint<'_>,
    is_outdated: bool,
) -> Option<Vec<Edit>> {
    let needs_mark = match record.and_then(RetainedPoint::of) {
        Some(known) if known.hash == mark.hash => known.owner != mark.owner,
        // The mark keeps the next connection from taking the replay for a missed message.
        _ if is_outdated => record.is_some_and(|record| !is_removable(record)),
        _ => return None,
    };
    Some(if needs_mark {
        marking(path, mark)
    } else {
        Vec::new()
    })
}

fn marking(path: &Path<'static>, mark: RetainedPoint<'_>) -> Vec<Edit> {
    vec![Edit::SetAttributes {
        path: path.clone(),
        attributes: mark.attribute(),
    }]
}

/// Returns the attributes that a stored message sets and removes. A passing one has no mark.
fn attributes(mark: Option<RetainedPoint<'_>>, retention: Retention) -> Attributes {
    let removable = marks::attribute(REMOVABLE, mark.map_or(Value::Null, |_| true.into()));
    let arrival = (retention != Retention::Replayed).then(|| marks::attribute(STAMP, next_stamp()));
    joined(
        [Some(removable), mark.map(RetainedPoint::attribute), arrival]
            .iter()
            .flatten(),
    )
}

fn is_removable(record: BagNode<'_>) -> bool {
    record.attribute(REMOVABLE).is_some()
}
