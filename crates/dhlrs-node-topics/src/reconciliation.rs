//! Reconciles a topic with a tree by appending the differences.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;
use dhlrs_bag::Snapshot;
use dhlrs_node_core::internal::random_bytes;
use dhlrs_path::Path;
use dhlrs_store::{TopicCursor, TopicFinding};
use dhlrs_transport::{Look, Reading};
use dhlrs_wire::TOPIC_REPAIR;

use crate::batch_builder::Batch;
use crate::event::{Event, body_within};
use crate::publishing::Session;
use crate::task::{End, Progress};

/// The result of comparing a topic's keys with a tree.
struct Keys {
    hasher: RandomState,
    /// The keys whose values match. Only hashes are kept, because there may be millions.
    equal: HashSet<u64>,
    /// The keys that are in the topic but not in the tree.
    gone: BTreeSet<String>,
}

impl Session<'_> {
    /// Appends a record for each key in which the topic differs from this tree. Uses 16 bytes of memory for each key
    /// whose value matches.
    pub(crate) async fn compare(
        &mut self,
        tree: &Snapshot,
        number: u64,
        progress: &mut Progress,
    ) -> Result<(), End> {
        let body_bytes_max = self.topic.body_bytes_max();
        self.last = self.topic.newest().await?;
        let Keys {
            hasher,
            mut equal,
            mut gone,
        } = self.keys(tree).await?;
        // On Redis the keys are read from the Redis hash, which outlives a deleted stream.
        if self.task.url.scheme().starts_with("redis")
            && !matches!(self.topic.look(&self.last).await?, Look::Stands(last) if !last.is_empty())
        {
            equal.clear();
        }
        let hash = |key: &str| hasher.hash_one(key);
        let foreign = std::mem::take(&mut self.foreign).into_iter();
        gone.extend(foreign.filter(|key| self.body(tree, key, body_bytes_max).is_none()));
        let spared = if self.spares_keys {
            std::mem::take(&mut gone).len()
        } else {
            0
        };
        // A reader applies the removal of a key inside a list to its copy of the list, so the list must follow.
        for path in gone.iter().filter_map(|key| Path::parse(key).ok()) {
            for depth in 1..path.depth() {
                equal.remove(&hash(path.head(depth).as_str()));
            }
        }
        let is_new = self.cursor.position.is_none();
        if is_new && !gone.is_empty() && self.recorded.all(tree).next().is_none() {
            let why = format!(
                "nothing in the store matches {}, and the topic has {} values, which would be removed: check the \
                 pattern and the store, or publish to a new topic, then restart this node",
                self.task.pattern,
                gone.len()
            );
            // A replica may not have received the writes of other replicas yet.
            return Err(match self.is_replicated {
                true => End::Store(why),
                false => End::Stopped(why),
            });
        }
        let event = Event::new(
            &self.source,
            self.revision(number),
            0,
            Some(TOPIC_REPAIR.to_owned()),
            &[self.subscriber],
        );
        let random = random_bytes().unwrap_or_default();
        let random = u32::from_le_bytes(*random.first_chunk().unwrap_or(&[0; 4]));
        let gone = gone.into_iter().map(|key| (key, None));
        let new = self.recorded.all(tree);
        let new = new.filter(|node| !equal.contains(&hash(node.path.as_str())));
        let new = new.map(|node| {
            let body = node.body.map(|body| body_within(body, body_bytes_max));
            (node.path.to_string(), body)
        });
        let mut differing = gone.chain(new).zip(0_u64..).peekable();
        let mut batch = Batch::default();
        while let Some((node, number)) = differing.next() {
            let more = differing.peek().is_some();
            let number = format!("{random:08x}-{number}");
            batch.push(event.record(node, &number, more));
            if batch.is_full() {
                let batch = std::mem::take(&mut batch);
                self.append(batch.records, progress).await?;
            }
        }
        self.append(batch.records, progress).await?;
        self.cursor = TopicCursor {
            revision: number,
            records_of_next: 0,
            position: Some(self.last.to_string()),
            differs: false,
        };
        self.note(TopicFinding::Compared { spared }).await
    }

    /// Whether the topic has the value of each bag node of this tree.
    pub(crate) async fn shows(&self, tree: &Snapshot) -> Result<bool, End> {
        let Keys {
            hasher,
            equal,
            gone,
        } = self.keys(tree).await?;
        // A former leader may have appended a value after the record that removed its key.
        Ok(
            (gone.is_empty() || self.spares_keys || self.task.lead.is_none())
                && (self.recorded.all(tree))
                    .all(|node| equal.contains(&hasher.hash_one(node.path.as_str()))),
        )
    }

    /// Reads the newest record of each key.
    async fn keys(&self, tree: &Snapshot) -> Result<Keys, End> {
        let body_bytes_max = self.topic.body_bytes_max();
        let hasher = RandomState::new();
        let hash = |key: &str| hasher.hash_one(key);
        let mut equal: HashSet<u64> = HashSet::new();
        let mut gone: BTreeSet<String> = BTreeSet::new();
        let mut latest = self.topic.latest().await?;
        loop {
            let record = match latest.next().await? {
                Reading::Record { record, .. } => record,
                Reading::End => break,
                _ => continue,
            };
            let Some(key) = record.key else { continue };
            let stored = self.body(tree, &key, body_bytes_max);
            // On Redis, the newest values do not include the writes of programs other than dhlrs.
            match stored == record.body && !self.foreign.contains(&key) {
                true => _ = equal.insert(hash(&key)),
                false => _ = equal.remove(&hash(&key)),
            }
            match (stored, record.body) {
                (None, Some(_)) => _ = gone.insert(key),
                (None, None) => _ = gone.remove(&key),
                _ => {}
            }
        }
        Ok(Keys {
            hasher,
            equal,
            gone,
        })
    }

    /// Returns the body that the topic should contain for a key. `None`: the key should be absent, or is not a path of
    /// this publication.
    fn body(&self, tree: &Snapshot, key: &str, bytes_max: usize) -> Option<Bytes> {
        let path = Path::parse(key).ok()?;
        // Only the canonical spelling of a path is a key.
        let is_key = path.labels_only() && path.query().is_none();
        let body = is_key.then(|| self.recorded.body(tree, &path)).flatten()?;
        Some(body_within(body, bytes_max))
    }
}
