//! Drives a connection, and queues the messages and answers that arrive.

use std::collections::VecDeque;
use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_transport::{
    Arrival, FilterAnswer, FilterRequest, IncomingMessage, MessageReceiver, SubscribeOptions,
    TransportError, TransportErrorKind, TransportUrl,
};
use rumqttc::{
    AsyncClient, DisconnectProperties, DisconnectReasonCode, Event, EventLoop, ManualAck, Outgoing,
    Packet, PubAck, Publish, QoS, RetainForwardRule, SubAck, SubscribeFilterInput,
    SubscribeProperties, SubscribeReasonCode, UnsubAck, UnsubAckReason,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::task::JoinSet;

use crate::connection::SOURCE;
use crate::error::of_connection;

/// A broker drops larger packets without telling the client.
pub(crate) const PACKET_BYTES_MAX: u32 = 4 << 20;
/// The maximum size of the messages that wait for the store. Mosquitto drops packets while the node does not read.
const QUEUE_BYTES_MAX: usize = 32 << 20;
/// The memory of a waiting message, apart from its topic and its payload.
const MESSAGE_BYTES: usize = 256;
/// The maximum number of arrivals that one call returns.
const BATCH_MESSAGES_MAX: usize = 512;

type Queued = (Arrival, OwnedSemaphorePermit);

pub(crate) struct Receiver {
    client: AsyncClient,
    queue: mpsc::Receiver<Queued>,
    end: ConnectionEnd,
    /// The task that drives the connection.
    _driver: JoinSet<()>,
}

/// The error with which a connection has ended.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionEnd(watch::Receiver<Option<TransportError>>);

impl Receiver {
    pub(crate) fn new(url: &TransportUrl, client: AsyncClient, events: EventLoop) -> Self {
        let (arrivals, queue) = mpsc::channel(QUEUE_BYTES_MAX / MESSAGE_BYTES);
        let (ended, end) = watch::channel(None);
        let url = url.clone();
        let driver = async move {
            ended.send_replace(Some(drive(&url, events, arrivals).await));
        };
        Self {
            client,
            queue,
            end: ConnectionEnd(end),
            _driver: JoinSet::from_iter([driver]),
        }
    }

    pub(crate) fn end(&self) -> ConnectionEnd {
        self.end.clone()
    }
}

impl ConnectionEnd {
    /// Waits for the end.
    pub(crate) async fn error(&self) -> TransportError {
        let mut end = self.0.clone();
        let known = end.wait_for(Option::is_some).await.ok();
        match known.as_deref() {
            Some(Some(error)) => error.clone(),
            _ => TransportError::new(TransportErrorKind::Closed, "the connection has ended"),
        }
    }

    /// The library's client fails only if its event loop has ended.
    pub(crate) async fn explain<T, E>(&self, result: Result<T, E>) -> Result<T, TransportError> {
        match result.ok() {
            Some(value) => Ok(value),
            None => Err(self.error().await),
        }
    }
}

#[async_trait]
impl MessageReceiver for Receiver {
    async fn receive(&mut self) -> Result<Vec<Arrival>, TransportError> {
        let mut batch = Vec::new();
        if self.queue.recv_many(&mut batch, BATCH_MESSAGES_MAX).await == 0 {
            return Err(self.end.error().await);
        }
        Ok(batch.into_iter().map(|(arrival, _)| arrival).collect())
    }

    async fn acknowledge(&mut self, id: u16) -> Result<(), TransportError> {
        let answer = ManualAck::PubAck(PubAck::new(id, None));
        self.end.explain(self.client.manual_ack(answer).await).await
    }

    async fn request(&mut self, request: FilterRequest<'_>) -> Result<(), TransportError> {
        let sent = match request {
            FilterRequest::Subscribe(filters, options) => {
                let inputs = Vec::from_iter(filters.iter().map(|filter| input(filter, options)));
                let properties = SubscribeProperties {
                    id: options.id,
                    user_properties: Vec::new(),
                };
                self.client
                    .subscribe_many_with_properties(inputs, properties)
                    .await
            }
            FilterRequest::Unsubscribe(filters) => {
                self.client.unsubscribe_many(filters.to_vec()).await
            }
        };
        self.end.explain(sent).await
    }

    async fn end_session(&mut self) -> Result<(), TransportError> {
        let properties = DisconnectProperties {
            session_expiry_interval: Some(0),
            reason_string: None,
            user_properties: Vec::new(),
            server_reference: None,
        };
        let reason = DisconnectReasonCode::NormalDisconnection;
        let sent = self.client.disconnect_with_properties(reason, properties);
        self.end.explain(sent.await).await?;
        while self.queue.recv().await.is_some() {}
        Ok(())
    }
}

fn input(filter: &str, options: SubscribeOptions) -> SubscribeFilterInput {
    let qos = if options.is_reliable {
        QoS::AtLeastOnce
    } else {
        QoS::AtMostOnce
    };
    let replays = if options.replays {
        RetainForwardRule::OnEverySubscribe
    } else {
        RetainForwardRule::Never
    };
    SubscribeFilterInput::new(filter, qos)
        .preserve_retain(options.shows_retention)
        .retain_forward_rule(replays)
}

/// While the queue is full, the broker waits.
async fn drive(
    url: &TransportUrl,
    mut events: EventLoop,
    queue: mpsc::Sender<Queued>,
) -> TransportError {
    let room = Arc::new(Semaphore::new(QUEUE_BYTES_MAX));
    let enqueue = async |arrival, bytes: usize| {
        let bytes = u32::try_from(MESSAGE_BYTES + bytes).unwrap_or(PACKET_BYTES_MAX);
        if let Ok(permit) = room.clone().acquire_many_owned(bytes).await {
            // The receiver outlives this task.
            _ = queue.send((arrival, permit)).await;
        }
    };
    let mut unanswered = VecDeque::new();
    loop {
        let (id, answer) = match events.poll().await {
            Ok(Event::Incoming(Packet::Publish(publish))) => {
                let bytes = publish.topic.len() + publish.payload.len();
                enqueue(Arrival::Message(message_of(publish)), bytes).await;
                continue;
            }
            Ok(Event::Incoming(Packet::SubAck(answer))) => (answer.pkid, subscribed(&answer)),
            Ok(Event::Incoming(Packet::UnsubAck(answer))) => (answer.pkid, unsubscribed(&answer)),
            Ok(Event::Outgoing(Outgoing::Subscribe(id) | Outgoing::Unsubscribe(id))) => {
                unanswered.push_back(id);
                continue;
            }
            Ok(Event::Outgoing(Outgoing::PingReq)) => {
                // The library would give up on a late answer even while bytes arrive. The socket has its own timeout.
                _ = events.state.handle_incoming_packet(Packet::PingResp);
                continue;
            }
            Ok(_) => continue,
            Err(cause) => return of_connection(url, &cause),
        };
        if let Some(lost) = unanswered.iter().position(|sent| *sent == id) {
            unanswered.drain(..=lost);
            for answer in std::iter::repeat_n(FilterAnswer::Lost, lost).chain([answer]) {
                enqueue(Arrival::Answer(answer), 0).await;
            }
        }
    }
}

fn subscribed(answer: &SubAck) -> FilterAnswer {
    let mut codes = answer.return_codes.iter();
    let refusal = codes
        .clone()
        .find(|code| !matches!(code, SubscribeReasonCode::Success(_)));
    match refusal.or(codes.next()) {
        Some(SubscribeReasonCode::Success(qos)) => FilterAnswer::Granted(*qos as u8),
        Some(refusal) => FilterAnswer::Refused(format!("{refusal:?}")),
        None => FilterAnswer::Granted(0),
    }
}

fn unsubscribed(answer: &UnsubAck) -> FilterAnswer {
    let refusal = answer
        .reasons
        .iter()
        .find(|reason| **reason != UnsubAckReason::Success);
    refusal.map_or(FilterAnswer::Granted(0), |reason| {
        FilterAnswer::Refused(format!("{reason:?}"))
    })
}

fn message_of(publish: Publish) -> IncomingMessage {
    let properties = publish.properties.unwrap_or_default();
    let mut named = properties.user_properties.into_iter();
    IncomingMessage {
        topic: String::from_utf8_lossy(&publish.topic).into_owned(),
        payload: publish.payload,
        id: (publish.qos != QoS::AtMostOnce).then_some(publish.pkid),
        is_repeated: publish.dup,
        is_retained: publish.retain,
        subscriptions: properties.subscription_identifiers,
        source: named.find_map(|(name, value)| (name == SOURCE).then_some(value)),
    }
}
