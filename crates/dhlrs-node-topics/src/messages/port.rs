//! The way by which commands reach the connection of a broker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use dhlrs_transport::{
    MessagePurpose, MessageSender, OutgoingMessage, PublishOutcome, TransportError,
    TransportErrorKind, TransportUrl,
};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

use super::filters::covers;

/// The time for which an attempt waits for a connection.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(3);
/// The maximum number of answers that a connection keeps for attempts that have timed out.
const LATE_ANSWERS_MAX: usize = 1_024;

/// The port of each broker, by its [`server_of`].
pub(crate) type Ports = BTreeMap<TransportUrl, Arc<Port>>;
type Answer = Shared<BoxFuture<'static, Result<Vec<PublishOutcome>, TransportError>>>;

/// Returns the part of a URL that identifies its broker.
pub(crate) fn server_of(url: &TransportUrl) -> TransportUrl {
    let default_port = if url.scheme().ends_with("+tls") {
        8883
    } else {
        1883
    };
    let with_port = url.clone().with_port(url.port().unwrap_or(default_port));
    let text = format!("{}://{}", url.scheme(), with_port.authority());
    text.to_ascii_lowercase().parse().unwrap_or(with_port)
}

#[derive(Debug, Default)]
pub(crate) struct Port {
    /// The state of each working session, by its client id. An error says why it has no connection.
    links: watch::Sender<BTreeMap<String, Result<Link, String>>>,
    /// The number of attempts that have found no connection.
    demand: watch::Sender<u64>,
}

/// The sending side of a connection.
#[derive(Clone, Debug)]
pub(super) struct Link {
    sender: Arc<dyn MessageSender>,
    /// The name in the node's commands.
    source: String,
    /// The temporary subscriptions of the node. They would hide that no device has received a command.
    pub(super) hiding: Arc<[String]>,
    /// The answers of commands whose attempt has timed out, by their keys. Only the holder of this lock sends, so a broker that
    /// closes the connection blames the right message.
    turn: Arc<Mutex<BTreeMap<String, Answer>>>,
}

pub(super) struct Command {
    pub(super) topic: String,
    pub(super) payload: Bytes,
    pub(super) key: String,
    pub(super) expiry: Duration,
}

impl Port {
    pub(super) async fn send(&self, command: Command) -> Result<PublishOutcome, TransportError> {
        let link = self.link_for(&command.topic).await?;
        let mut answers = link.turn.lock().await;
        if answers.len() > LATE_ANSWERS_MAX {
            answers.clear();
        }
        let key = command.key;
        let message = OutgoingMessage {
            topic: command.topic,
            payload: command.payload,
            source: link.source.clone(),
            purpose: MessagePurpose::Command {
                key: key.clone(),
                expiry: command.expiry,
            },
        };
        let sender = link.sender.clone();
        let sending = async move { sender.publish(vec![message]).await };
        // The answer can wait behind incoming messages. A retry must not toggle a relay a second time.
        let answer = answers
            .entry(key.clone())
            .or_insert_with(|| sending.boxed().shared());
        let outcomes = answer.clone().await;
        answers.remove(&key);
        Ok(outcomes?.pop().unwrap_or(PublishOutcome::Unreceived))
    }

    async fn link_for(&self, topic: &str) -> Result<Link, TransportError> {
        let usable = |links: &BTreeMap<String, Result<Link, String>>| {
            let mut open = links.values().flatten();
            let is_hidden = open
                .clone()
                .flat_map(|link| &*link.hiding)
                .any(|filter| covers(filter, topic));
            open.next().filter(|_| !is_hidden).cloned()
        };
        let mut links = self.links.subscribe();
        if !links.borrow().values().any(Result::is_ok) {
            self.demand.send_modify(|attempts| *attempts += 1);
        }
        _ = timeout(
            CONNECTION_TIME_MAX,
            links.wait_for(|links| usable(links).is_some()).map(drop),
        )
        .await;
        let links = links.borrow();
        usable(&links).ok_or_else(|| {
            let why = links.values().find_map(|link| link.clone().err());
            let why = why.unwrap_or_else(|| "the connection to the broker is not ready".to_owned());
            TransportError::new(TransportErrorKind::Unavailable, why)
        })
    }

    /// Sets the state of a session. `None`: it does not work in this process.
    pub(super) fn set(&self, client: &str, link: Option<Result<Link, String>>) {
        self.links.send_modify(|links| {
            links.remove(client);
            links.extend(link.map(|link| (client.to_owned(), link)));
        });
    }

    pub(super) fn has_session(&self) -> bool {
        !self.links.borrow().is_empty()
    }

    /// Waits until the number of attempts that have found no connection exceeds `seen`, and updates `seen`.
    pub(super) async fn await_demand(&self, seen: &mut u64) {
        if let Ok(attempts) = self
            .demand
            .subscribe()
            .wait_for(|attempts| attempts > seen)
            .await
        {
            *seen = *attempts;
        }
    }
}

impl Link {
    pub(super) fn new(
        sender: Arc<dyn MessageSender>,
        source: String,
        hiding: Arc<[String]>,
    ) -> Self {
        Self {
            sender,
            source,
            hiding,
            turn: Arc::default(),
        }
    }

    pub(super) async fn publish(
        &self,
        messages: Vec<OutgoingMessage>,
    ) -> Result<Vec<PublishOutcome>, TransportError> {
        let _turn = self.turn.lock().await;
        self.sender.publish(messages).await
    }
}
