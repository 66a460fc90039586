//! Topics. A message of the topic T is a new value of `topics.T`, and a subscriber is a watch of that bag node.

use std::collections::VecDeque;
use std::fmt;
use std::marker::PhantomData;

use dhlrs_bag::{List, Shown, Value};
use dhlrs_node::{Watch, WatchEvent};
use dhlrs_path::Path;
use dhlrs_wire::{Revision, RevisionFrom};
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;

use crate::cluster::Cluster;
use crate::error::{ClusterError, ClusterErrorKind, watch_ended};
use crate::given::Given;
use crate::json::to_json;
use crate::layout::{TOPICS, path_of, random_label};

/// A topic. All subscribers get its messages in one order, each once, or learn that they have missed some.
pub struct DPubSub<T> {
    cluster: Cluster,
    path: Path<'static>,
    messages: PhantomData<fn(T) -> T>,
}

impl<T> DPubSub<T> {
    pub(crate) fn new(cluster: Cluster, name: &str) -> Result<Self, ClusterError> {
        let (path, messages) = (path_of(TOPICS, name)?, PhantomData);
        Ok(Self {
            cluster,
            path,
            messages,
        })
    }

    /// Publishes a message, and returns its revision.
    ///
    /// # Errors
    ///
    /// Those of a write. After [`OutcomeUnknown`](ClusterErrorKind::OutcomeUnknown), a repetition may publish it twice.
    pub async fn publish(&self, message: impl Given<T>) -> Result<Revision, ClusterError> {
        let json = to_json(&message)?;
        drop(message);
        // Without the id, a message that equals the one before would be no change.
        let value = List::new(vec![random_label()?.into(), json.into()])
            .map_err(ClusterError::bad_value)?;
        Ok(self
            .cluster
            .store()
            .set(&self.path, Value::List(value))
            .await?
            .revision)
    }

    /// Subscribes to the messages that are published from now on.
    pub fn subscribe(&self) -> Subscribe<T> {
        let (topic, after) = (self.clone(), None);
        Subscribe { topic, after }
    }
}

/// A subscription that is about to begin.
#[derive(Debug)]
#[must_use = "nothing is subscribed until this is awaited"]
pub struct Subscribe<T> {
    topic: DPubSub<T>,
    after: Option<RevisionFrom>,
}

impl<T> Subscribe<T> {
    /// Resumes after the message with this [revision](Inbox::revision), at any member. If the store no longer keeps all later
    /// changes, the subscription fails with [`Lagged`](ClusterErrorKind::Lagged).
    pub fn from(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.after = Some(revision.into());
        self
    }
}

impl<T: 'static> IntoFuture for Subscribe<T> {
    type Output = Result<Inbox<T>, ClusterError>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let mut watch = self.topic.cluster.store().watch(&self.topic.path);
            if let Some(mut from) = self.after {
                from.number = from.number.saturating_add(1);
                watch = watch.from(from);
            }
            let watch = watch.await?;
            let mut revision = watch.from().ok_or_else(ClusterError::closed)?;
            revision.number = revision.number.saturating_sub(1);
            Ok(Inbox {
                watch,
                revision,
                waiting: VecDeque::new(),
                topic: self.topic,
            })
        })
    }
}

/// The messages of a topic, for one subscriber.
#[derive(Debug)]
pub struct Inbox<T> {
    watch: Watch,
    revision: Revision,
    /// The further messages of `revision`. Only a transaction by hand makes several.
    waiting: VecDeque<Value>,
    topic: DPubSub<T>,
}

impl<T: DeserializeOwned> Inbox<T> {
    /// Waits for the next message. Dropping the future loses none.
    ///
    /// # Errors
    ///
    /// After these two, the next call goes on: [`Lagged`](ClusterErrorKind::Lagged) if the subscriber was too slow, and
    /// [`BadValue`](ClusterErrorKind::BadValue) if a message is no `T`. [`Closed`](ClusterErrorKind::Closed) is final.
    pub async fn recv(&mut self) -> Result<T, ClusterError> {
        loop {
            if let Some(value) = self.waiting.pop_front() {
                let json = value.as_list().and_then(|list| list.get(1)?.as_text());
                let message = || {
                    format!(
                        "{} was set to something that is no message",
                        self.topic.path
                    )
                };
                let json =
                    json.ok_or_else(|| ClusterError::new(ClusterErrorKind::BadValue, message()))?;
                return serde_json::from_str(json).map_err(ClusterError::bad_value);
            }
            let changes = match self.watch.next().await {
                Some(WatchEvent::Changes(changes)) => changes,
                Some(WatchEvent::Lagged { next, .. }) => {
                    self.revision.number = next.saturating_sub(1);
                    return Err(self.lagged());
                }
                ended => return Err(watch_ended(ended)),
            };
            for change in changes.changes {
                if let (true, Shown::Scalar(value)) = (change.path == self.topic.path, change.new)
                    && change.old != Shown::Scalar(value.clone())
                {
                    self.revision = changes.revision;
                    self.waiting.push_back(value);
                }
            }
        }
    }

    /// The revision of the last message, or that before the subscription began. Pass it to [`Subscribe::from`].
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    fn lagged(&self) -> ClusterError {
        let message = format!(
            "the subscriber of {} was too slow, and may have missed messages",
            self.topic.path
        );
        ClusterError::new(ClusterErrorKind::Lagged, message)
    }
}

impl<T> Clone for DPubSub<T> {
    fn clone(&self) -> Self {
        let (cluster, path, messages) = (self.cluster.clone(), self.path.clone(), PhantomData);
        Self {
            cluster,
            path,
            messages,
        }
    }
}

impl<T> fmt::Debug for DPubSub<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DPubSub({})", self.path)
    }
}
