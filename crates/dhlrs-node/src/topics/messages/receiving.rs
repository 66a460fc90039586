//! Stores the messages of one subscription, over one connection. Each message is one write.

use dhlrs_bag::{SubscriberId, Timestamp, Tree};
use dhlrs_path::StoreAddress;
use dhlrs_store::Store;
use dhlrs_transport::{IncomingMessage, Retention, Subscription};
use dhlrs_wire::Extra;
use futures_util::future::{OptionFuture, join_all};
use tokio::time::{Duration, timeout};

use super::edits::{arrival_of, edits_of, is_outdated};
use super::levels::TopicMap;
use super::{client_id, source};
use crate::api::store_handle::StoreHandle;
use crate::api::write::WriteBuilder;
use crate::clock::Clock;
use crate::net::transports::message_broker;
use crate::topics::consuming::{WRITE_MS_MAX, is_final, short};
use crate::topics::{End, Progress, TOLD_MS, TopicTask};

const SHOWN_TOPIC_BYTES_MAX: usize = 200;
/// The cause of a write that must be synced before its acknowledgement, also in a store that defers syncs.
const ACKNOWLEDGED: SubscriberId = SubscriberId(*b"mqtt message qos");

/// Stores messages until something fails.
pub(in super::super) async fn run(task: &TopicTask, progress: &mut Progress) -> End {
    let receiving = async { Session::begin(task, progress).await?.run(progress).await };
    let Err(end) = receiving.await;
    end
}

struct Session<'a> {
    task: &'a TopicTask,
    topics: TopicMap<'a>,
    store: StoreHandle,
    subscription: Box<dyn Subscription>,
    source: String,
    connected: Timestamp,
}

impl<'a> Session<'a> {
    async fn begin(task: &'a TopicTask, progress: &mut Progress) -> Result<Self, End> {
        let topics = TopicMap::new(&task.pattern, &task.url).map_err(End::Stopped)?;
        let broker = message_broker(&task.registry, &task.url)
            .ok_or_else(|| End::Stopped("the URL does not refer to an MQTT broker".to_owned()))?;
        if topics.filter.ends_with('#') {
            task.warn_once("with `**`, a message to a topic overwrites the stored messages of its subtopics. If a \
                topic and its subtopics both carry messages, consume each into its own bag");
        }
        let client = client_id(&[
            &task.node().to_string(),
            task.store.as_str(),
            task.pattern.as_str(),
            &topics.filter,
        ]);
        let subscription = broker.subscribe(&task.url, &client, &topics.filter).await?;
        let was_connected = std::mem::replace(&mut progress.has_topic, true);
        if !subscription.is_resumed() && (was_connected || has_readings(task).await?) {
            let message = "the broker has lost the session, and any messages that waited in it: turn on its persistence";
            progress.losses.report(task, "", message).await;
        }
        let address = StoreAddress::new(task.node().clone(), task.store.clone());
        Ok(Self {
            task,
            topics,
            store: StoreHandle::new(task.shared.clone(), address),
            subscription,
            source: source(&task.shared),
            connected: now(),
        })
    }

    async fn run(mut self, progress: &mut Progress) -> Result<std::convert::Infallible, End> {
        let mut is_reported = false;
        loop {
            progress.losses.forget_old(self.task).await;
            // The first report follows the first wait, in which the broker may still refuse the subscription.
            let Ok(batch) = timeout(
                Duration::from_millis(TOLD_MS / 4),
                self.subscription.receive(),
            )
            .await
            else {
                if !std::mem::replace(&mut is_reported, true) {
                    self.task.report_running(progress, true).await?;
                }
                continue;
            };
            let is_replay = |message: &IncomingMessage| message.retention == Retention::Replayed;
            // A replay depends on the stored record, so the writes before it must be done.
            for messages in batch?.chunk_by(|a, b| is_replay(a) == is_replay(b)) {
                self.store_all(messages, progress).await?;
            }

            self.task.report_running(progress, false).await?;
            is_reported = false;
        }
    }

    /// Sends the writes together, so that they share a sync, and acknowledges their messages in order.
    async fn store_all(
        &mut self,
        messages: &[IncomingMessage],
        progress: &mut Progress,
    ) -> Result<(), End> {
        let is_replay = messages
            .iter()
            .any(|message| message.retention == Retention::Replayed);
        let published = |store: &mut Store| Some(store.published().clone());
        let stored = if is_replay {
            self.task.with_store(published).await?
        } else {
            None
        };
        let writes = messages.iter().map(|message| {
            let write = self
                .write_of(message, stored.as_deref())
                .map(|write| OptionFuture::from(write.map(IntoFuture::into_future)));
            async move {
                match write {
                    Ok(write) => Ok(write.await),
                    Err(why) => Err(why),
                }
            }
        });
        let results = join_all(Vec::from_iter(writes)).await;
        for (message, result) in messages.iter().zip(results) {
            match result {
                Ok(Some(Err(error))) if !is_final(&error) => {
                    return Err(End::Store(error.to_string()));
                }
                Ok(Some(Err(error))) => {
                    self.task.check_lead().await?;
                    self.refuse(message, error.message(), progress).await;
                }
                Err(why) => self.refuse(message, &why, progress).await,
                Ok(_) => {}
            }
            count(message, progress);
            if let Some(id) = message.id {
                self.subscription.acknowledge(id).await?;
            }
        }
        Ok(())
    }

    /// `None`: the message changes nothing. The error says why it can never be stored.
    fn write_of(
        &self,
        message: &IncomingMessage,
        before_replay: Option<&Tree>,
    ) -> Result<Option<WriteBuilder>, String> {
        if message.source.as_ref() == Some(&self.source) {
            return Ok(None);
        }
        let path = self.topics.path_of(&message.topic)?;
        let record = before_replay.and_then(|tree| tree.stored_node(&path));
        if record.is_some_and(|record| is_outdated(message, &record, self.connected)) {
            return Ok(None);
        }
        let edits = edits_of(path, message, |warning| self.task.warn_once(warning))?;
        let write = WriteBuilder::new(self.store.clone(), Ok(edits), true)
            .with_extra(self.task.lead.map(Extra::Lead))
            .with_extra(Some(Extra::FromTopic))
            .cause(Vec::from_iter(message.id.map(|_| ACKNOWLEDGED)))
            .timeout(Duration::from_millis(WRITE_MS_MAX));
        Ok(Some(write))
    }

    async fn refuse(&self, message: &IncomingMessage, why: &str, progress: &mut Progress) {
        progress.refused += 1;
        let topic = short(&message.topic, SHOWN_TOPIC_BYTES_MAX);
        let report = format!("a message to {topic:?} was not stored: {why}");
        progress.losses.report(self.task, &topic, &report).await;
    }
}

/// Whether the store has taken messages of this subscription before the node started.
async fn has_readings(task: &TopicTask) -> Result<bool, End> {
    let tree = task
        .with_store(|store| Some(store.published().clone()))
        .await?;
    Ok(tree.is_some_and(|tree| {
        tree.stored_query(&task.pattern)
            .any(|record| arrival_of(&record).is_some())
    }))
}

fn now() -> Timestamp {
    Timestamp::from_ms(Clock::new().now().wall_ms)
}

fn count(message: &IncomingMessage, progress: &mut Progress) {
    progress.records += 1;
    progress.counts.messages += 1;
    progress.counts.repeats += u64::from(message.is_repeated);
    if message.retention != Retention::Replayed {
        progress.counts.last = Some(now());
    }
}
