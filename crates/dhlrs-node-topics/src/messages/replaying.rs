//! Brings the stores up to date with the retained messages of a broker.
//!
//! The replay comes from a second subscription, to an alias of the filter such as `a/+/#` for `a/+`. Its flag means
//! "replayed". It is unacknowledged, because Mosquitto cuts an acknowledged replay. A second connection would take the
//! session over at a broker that derives the client id from the login. Only an empty answer for a record's own topic
//! proves that it is gone.

use std::collections::BTreeSet;
use std::slice;

use dhlrs_transport::{FilterAnswer, FilterRequest, SubscribeOptions};
use tokio::time::Duration;

use super::consumer::{Consumer, Replay};
use super::desired::ReadBack;
use super::edits::level_of_label;
use super::filters::aliases;
use super::inbox::{Inbox, REPLAY_ID, UNUSED};
use super::storing::{Cause, Job, store};
use super::subscribing::lasting;
use crate::task::End;
use crate::task::losses::Loss;

/// A replay has ended after a pause of this length. Some brokers send it in the background.
const REPLAY_PAUSE: Duration = Duration::from_secs(2);
/// Mosquitto's default queue holds this many messages, so a shorter replay is whole.
const CUT_MESSAGES_MIN: usize = 1_000;
/// The maximum number of times that a long replay is repeated.
const RETRIES_MAX: usize = 8;
/// The maximum number of records that are asked for, removed or marked together.
const BATCH_RECORDS_MAX: usize = 256;
/// The maximum number of records that a problem names.
const NAMED_RECORDS_MAX: usize = 10;

pub(super) struct Replaying<'a, 'i> {
    pub(super) inbox: &'a mut Inbox<'i>,
    /// Whether the broker tells which subscription a message matches.
    pub(super) has_identifiers: bool,
}

/// Returns the filters that ask for the replay of `filter`, without touching a lasting subscription.
pub(super) fn replay_filters(filter: &str, consumers: &[Consumer]) -> Vec<String> {
    if consumers.iter().any(|consumer| consumer.carrier == filter) {
        return aliases(filter);
    }
    vec![filter.to_owned()]
}

impl Replaying<'_, '_> {
    /// Reads the retained messages of these filters. Publishers begin as soon as the broker has answered.
    pub(super) async fn read(&mut self, filters: &BTreeSet<String>) -> Result<(), End> {
        if filters.is_empty() {
            return Ok(());
        }
        let refused = self.replay(filters).await?;
        self.replay_in_place(&refused).await?;
        self.inbox.read_backs.iter_mut().for_each(ReadBack::deliver);
        self.await_end_of_replay().await?;
        for index in 0..self.inbox.consumers.len() {
            if !refused.contains(&self.inbox.consumers[index].map.filter) {
                self.retry_replay(index).await?;
            }
        }
        self.inbox
            .read_backs
            .drain(..)
            .for_each(|mut read_back| read_back.deliver());
        Ok(())
    }

    async fn await_end_of_replay(&mut self) -> Result<(), End> {
        self.inbox
            .await_pause(REPLAY_PAUSE, |inbox| inbox.replays)
            .await
    }

    /// Asks for the retained messages of each filter, and returns the filters that the broker refuses.
    async fn replay(&mut self, filters: &BTreeSet<String>) -> Result<BTreeSet<String>, End> {
        self.replays().for_each(|replay| replay.is_asked = true);
        let mut refused = BTreeSet::new();
        for filter in filters {
            let temporary = replay_filters(filter, self.inbox.consumers);
            // Without identifiers, the copies of a second subscription could not be told from new messages.
            let is_possible = self.has_identifiers || temporary[0] == *filter;
            let answer = if is_possible {
                Some(self.ask_for_replay(&temporary).await?)
            } else {
                None
            };
            match answer {
                Some(FilterAnswer::Granted(_)) => {}
                Some(FilterAnswer::Lost) => {
                    let consumers = self
                        .inbox
                        .consumers
                        .iter_mut()
                        .filter(|consumer| consumer.map.filter == *filter);
                    consumers
                        .flat_map(|consumer| &mut consumer.replay)
                        .for_each(|replay| replay.is_cut = true);
                }
                _ => _ = refused.insert(filter.clone()),
            }
        }
        Ok(refused)
    }

    async fn ask_for_replay(&mut self, filters: &[String]) -> Result<FilterAnswer, End> {
        // A broker queues few messages of QoS 1, and would keep their copies if the node died now.
        let options = SubscribeOptions {
            id: self.has_identifiers.then_some(REPLAY_ID),
            replays: true,
            ..SubscribeOptions::default()
        };
        // The second request follows the replay at once, so a broker whose queue overflows drops its answer too.
        let unused = [UNUSED.to_owned()];
        let requests = [
            FilterRequest::Subscribe(filters, options),
            FilterRequest::Unsubscribe(&unused),
        ];
        let answer = self.inbox.ask_once(&requests).await?;
        self.inbox.round_trip().await?;
        Ok(answer)
    }

    /// Asks for the replay by the lasting subscription itself, if the broker has refused the aliases, or may replay no filter
    /// with a wildcard. A retained message between the two requests looks like a replay.
    async fn replay_in_place(&mut self, refused: &BTreeSet<String>) -> Result<(), End> {
        let lacks_replay = |consumer: &&Consumer| {
            let is_empty = consumer
                .replay
                .as_ref()
                .is_some_and(|replay| replay.topics() == 0);
            refused.contains(&consumer.carrier)
                || is_empty && !consumer.carrier.contains(['+', '#'])
        };
        let lacking = self.inbox.consumers.iter().filter(lacks_replay);
        for filter in BTreeSet::from_iter(lacking.map(|consumer| consumer.carrier.clone())) {
            self.replays().for_each(|replay| replay.is_in_place = true);
            let lasting = lasting(&filter, self.has_identifiers);
            let replaying = SubscribeOptions {
                id: None,
                replays: true,
                ..lasting
            };
            let requests = [replaying, lasting]
                .map(|options| FilterRequest::Subscribe(slice::from_ref(&filter), options));
            self.inbox.ask_once(&requests).await?;
            self.inbox.round_trip().await?;
            self.replays().for_each(|replay| replay.is_in_place = false);
        }
        Ok(())
    }

    /// Repeats a long replay until one has had all topics. Mosquitto drops messages whenever it is faster than the line.
    async fn retry_replay(&mut self, index: usize) -> Result<(), End> {
        let filters = replay_filters(
            &self.inbox.consumers[index].map.filter,
            self.inbox.consumers,
        );
        let is_doubtful = |replay: &Replay| {
            replay.topics() >= CUT_MESSAGES_MIN
                && (replay.is_cut || replay.topics() != replay.known)
        };
        for retry in 0..RETRIES_MAX {
            let replay = self.inbox.consumers[index].replay.as_ref();
            let Some(replay) =
                replay.filter(|replay| self.has_identifiers && (retry > 0 || is_doubtful(replay)))
            else {
                break;
            };
            let (topics, messages) = (replay.topics(), replay.messages);
            let is_lost = self.ask_for_replay(&filters).await? == FilterAnswer::Lost;
            self.await_end_of_replay().await?;
            if let Some(replay) = &mut self.inbox.consumers[index].replay {
                let has_news = replay.topics() > topics;
                // A topic that is cleared meanwhile is no sign of a cut.
                let is_short = replay.messages - messages + replay.cleared < topics;
                replay.is_cut = is_lost || is_short;
                if !has_news && (is_lost || !is_short) {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Asks for the topic of each record that the replay lacks, because a broker can cut a replay short without saying so.
    /// Returns whether the broker has answered for all of them.
    async fn ask_for_lacking(&mut self, index: usize) -> Result<bool, End> {
        let consumer = &self.inbox.consumers[index];
        let lacking = consumer.lacking(&*consumer.row.tree().await?);
        let replayed = consumer.replay.as_ref().map_or(0, Replay::topics);
        if !self.has_identifiers || lacking.is_empty() {
            return Ok(false);
        }
        for batch in lacking.chunks(BATCH_RECORDS_MAX) {
            // Even a batch can be cut, but not before its first message.
            let mut asked = usize::MAX;
            loop {
                let consumers = &*self.inbox.consumers;
                let paths = batch
                    .iter()
                    .filter(|(path, _)| consumers[index].lacks(path));
                let topics = paths.filter_map(|(path, _)| {
                    consumers[index].map.topic_of(path, level_of_label).ok()
                });
                let topics = Vec::from_iter(
                    topics.filter(|topic| consumers.iter().all(|other| other.carrier != *topic)),
                );
                if topics.is_empty() || std::mem::replace(&mut asked, topics.len()) == topics.len()
                {
                    break;
                }
                let answer = self.ask_for_replay(&topics).await?;
                self.inbox.unsubscribe(&topics).await?;
                match answer {
                    FilterAnswer::Granted(_) => {}
                    FilterAnswer::Lost => asked = usize::MAX,
                    FilterAnswer::Refused(_) => return Ok(false),
                }
            }
        }
        self.await_end_of_replay().await?;
        if let Some(replay) = &mut self.inbox.consumers[index].replay {
            replay.is_cut |= replayed > 0 && replay.topics() > replayed;
        }
        Ok(true)
    }

    /// Ends the replay of a consumer, and removes or reports the records that it lacks.
    pub(super) async fn settle(&mut self, index: usize) -> Result<(), End> {
        let is_answered = self.ask_for_lacking(index).await?;
        let consumer = &mut self.inbox.consumers[index];
        let mut lacking = consumer.lacking(&*consumer.row.tree().await?);
        let Some(replay) = consumer.replay.take() else {
            return Ok(());
        };
        let topics = replay.topics();
        if let Some(granted) = &mut consumer.row.progress.counts.granted {
            granted.replayed = topics as u64;
        }
        if replay.is_cut {
            let message = "the broker has not replayed all retained messages, so the store may lack new topics: raise its \
                limits, such as max_queued_messages and max_queued_bytes of Mosquitto";
            consumer.row.report_loss(Loss::CutReplay, message).await;
        }
        for (_, is_removed) in &mut lacking {
            *is_removed &= replay.is_kept && is_answered && topics > 0;
        }
        let staying = lacking.iter().filter(|(_, is_removed)| !is_removed);
        let named = Vec::from_iter(
            staying
                .clone()
                .take(NAMED_RECORDS_MAX)
                .map(|(path, _)| path.as_str()),
        );
        if !named.is_empty() {
            let message = format!(
                "the broker retains no message for {} of the records, such as {}. They stay, and may be outdated: remove \
                 any whose device is gone",
                staying.count(),
                named.join(", ")
            );
            consumer.row.report_loss(Loss::Unreplayed, &message).await;
        }
        for batch in lacking.chunks(BATCH_RECORDS_MAX) {
            let jobs = batch.iter().map(|(path, may_remove)| {
                Job(
                    index,
                    Cause::Lacking {
                        path,
                        may_remove: *may_remove,
                    },
                )
            });
            store(self.inbox.consumers, &Vec::from_iter(jobs)).await?;
        }
        Ok(())
    }

    fn replays(&mut self) -> impl Iterator<Item = &mut Replay> {
        self.inbox
            .consumers
            .iter_mut()
            .filter_map(|consumer| consumer.replay.as_mut())
    }
}
