//! Publishes messages. A new connection repeats none, so no message can arrive after a later one.

use async_trait::async_trait;
use dhlrs_transport::{
    MessagePurpose, MessageSender, OutgoingMessage, PublishOutcome, TransportError,
};
use rumqttc::{
    AsyncClient, ConnAckProperties, PubAckReason, Publish, PublishNotice, PublishOptions,
    PublishProperties, PublishResult, QoS,
};

use crate::connection::SOURCE;
use crate::receiver::ConnectionEnd;

/// The user property with the idempotency key.
const KEY: &str = "key";
const TOPIC_BYTES_MAX: usize = u16::MAX as usize;

#[derive(Debug)]
pub(crate) struct Sender {
    client: AsyncClient,
    /// The limits of the broker. `None`: it has stated none.
    granted: Option<ConnAckProperties>,
    end: ConnectionEnd,
}

#[async_trait]
impl MessageSender for Sender {
    async fn publish(
        &self,
        messages: Vec<OutgoingMessage>,
    ) -> Result<Vec<PublishOutcome>, TransportError> {
        let mut notices = Vec::new();
        for message in messages {
            let properties = properties_of(&message);
            if let Some(why) = self.obstacle(&message, &properties) {
                notices.push(Err(why));
                continue;
            }
            let options = PublishOptions::at_least_once()
                .retain(matches!(message.purpose, MessagePurpose::State))
                .properties(properties);
            let notice = self
                .client
                .publish_tracked(message.topic, message.payload, options);
            notices.push(Ok(self.end.explain(notice.await).await?));
        }
        let mut outcomes = Vec::new();
        for notice in notices {
            outcomes.push(match notice {
                Ok(notice) => self.outcome(notice).await?,
                Err(why) => PublishOutcome::Refused(why),
            });
        }
        Ok(outcomes)
    }
}

impl Sender {
    pub(crate) fn new(
        client: AsyncClient,
        granted: Option<&ConnAckProperties>,
        end: ConnectionEnd,
    ) -> Self {
        Self {
            client,
            granted: granted.cloned(),
            end,
        }
    }

    /// Returns the reason why a message would end the connection, which other messages need.
    fn obstacle(
        &self,
        message: &OutgoingMessage,
        properties: &PublishProperties,
    ) -> Option<String> {
        let topic = &message.topic;
        if topic.len() > TOPIC_BYTES_MAX || topic.is_empty() {
            let bytes = topic.len();
            return Some(format!(
                "a topic must have 1 to {TOPIC_BYTES_MAX} bytes, not {bytes}"
            ));
        }
        let granted = self.granted.as_ref()?;
        if granted.max_qos == Some(0) {
            return Some("the broker must allow QoS 1".to_owned());
        }
        if granted.retain_available == Some(0) && matches!(message.purpose, MessagePurpose::State) {
            return Some("the broker must allow retained messages".to_owned());
        }
        let bytes_max = granted.max_packet_size? as usize;
        let payload = message.payload.clone();
        let mut packet = Publish::new(topic, QoS::AtLeastOnce, payload, Some(properties.clone()));
        packet.pkid = 1;
        let bytes = packet.size();
        (bytes > bytes_max).then(|| {
            format!("the message has {bytes} bytes, and the broker's limit is {bytes_max}")
        })
    }

    async fn outcome(&self, notice: PublishNotice) -> Result<PublishOutcome, TransportError> {
        let reason = match notice.wait_async().await {
            Ok(PublishResult::Qos1(answer)) => answer.reason,
            _ => return Err(self.end.error().await),
        };
        match reason {
            PubAckReason::Success => Ok(PublishOutcome::Accepted),
            PubAckReason::NoMatchingSubscribers => Ok(PublishOutcome::Unreceived),
            PubAckReason::QuotaExceeded
            | PubAckReason::PacketIdentifierInUse
            | PubAckReason::UnspecifiedError => Ok(PublishOutcome::Declined(format!(
                "the broker takes no message now: {reason:?}"
            ))),
            _ => Ok(PublishOutcome::Refused(format!(
                "the broker refuses the message: {reason:?}"
            ))),
        }
    }
}

fn properties_of(message: &OutgoingMessage) -> PublishProperties {
    let mut properties = PublishProperties::default();
    if let MessagePurpose::Command { key, expiry } = &message.purpose {
        let expiry_s = u32::try_from(expiry.as_secs()).unwrap_or(u32::MAX);
        properties.message_expiry_interval = Some(expiry_s.max(1));
        properties
            .user_properties
            .push((KEY.to_owned(), key.clone()));
    }
    properties
        .user_properties
        .push((SOURCE.to_owned(), message.source.clone()));
    properties
}
