//! The lasting subscriptions of a session.
//!
//! MQTT has one flag for "retained" and for "replayed". A lasting subscription asks for *Retain As Published* and for
//! no replay, so its flag means "retained". Without that option, a waiting will, over which a replay must win, would
//! look like a reading, over which it must not.

use std::collections::BTreeSet;
use std::slice;

use dhlrs_transport::{FilterRequest, SubscribeOptions};
use dhlrs_wire::BrokerGrant;

use super::consumer::Consumer;
use super::filters::below;
use super::inbox::{Inbox, id_of};
use super::losses::Loss;
use crate::task::End;

pub(super) struct Subscribing<'a, 'i> {
    pub(super) inbox: &'a mut Inbox<'i>,
    pub(super) client: &'a str,
    /// Whether the broker tells which subscription a message matches. If not, no new message shows whether it is retained.
    pub(super) has_identifiers: bool,
    pub(super) session_s: u64,
}

/// Returns a filter that no message matches. While the session has it, the broker has not lost the consumer's topics.
pub(super) fn witness(consumer: &Consumer, client: &str) -> String {
    below(&consumer.map.filter, &[client, &consumer.owner].concat())
}

impl Subscribing<'_, '_> {
    pub(super) async fn subscribe(&mut self) -> Result<(), End> {
        let given = self
            .inbox
            .consumers
            .iter()
            .filter(|consumer| !consumer.row.task.is_paused);
        for carrier in BTreeSet::from_iter(given.map(|consumer| consumer.carrier.clone())) {
            let request = FilterRequest::Subscribe(
                slice::from_ref(&carrier),
                lasting(&carrier, self.has_identifiers),
            );
            let answer = self.inbox.ask(request).await?;
            if answer.is_err() && self.separate(&carrier) {
                return Err(End::Again);
            }
            for consumer in self
                .inbox
                .consumers
                .iter_mut()
                .filter(|consumer| consumer.carrier == carrier)
            {
                consumer.refusal = answer.as_ref().err().map(|why| {
                    format!("waiting for the broker: it refuses the subscription to {carrier} ({why}): allow the node to read it")
                });
                consumer.row.progress.counts.granted =
                    answer.as_ref().ok().map(|qos| BrokerGrant {
                        qos: *qos,
                        session_s: self.session_s,
                        replayed: 0,
                    });
                if answer == Ok(0) {
                    let message = "the broker grants only QoS 0, so messages are lost while the node is away: allow QoS 1";
                    consumer.row.report_loss(Loss::Qos, message).await;
                }
            }
        }
        Ok(())
    }

    /// Gives the consumers that a refused carrier covers their own filters. Returns whether there was one.
    fn separate(&mut self, carrier: &str) -> bool {
        let consumers = self.inbox.consumers.iter_mut();
        let covered = consumers
            .filter(|consumer| consumer.carrier == carrier && consumer.map.filter != carrier);
        covered
            .map(|consumer| consumer.carrier.clone_from(&consumer.map.filter))
            .count()
            > 0
    }

    /// Returns for each consumer whether the broker has kept its topics since the last replay.
    ///
    /// The flag of a resumed session cannot tell that: the node may have died after it had opened a new session.
    pub(super) async fn check_witnesses(&mut self, is_resumed: bool) -> Result<Vec<bool>, End> {
        let mut are_kept = Vec::new();
        for index in 0..self.inbox.consumers.len() {
            let consumer = &self.inbox.consumers[index];
            if !self.has_identifiers || consumer.row.task.is_paused {
                are_kept.push(false);
                continue;
            }
            let witness = [witness(consumer, self.client)];
            let is_kept = is_resumed
                && self
                    .inbox
                    .ask(FilterRequest::Unsubscribe(&witness))
                    .await?
                    .is_ok();
            let consumer = &mut self.inbox.consumers[index];
            let known = consumer.lacking(&*consumer.row.tree().await?).len();
            consumer
                .replay
                .iter_mut()
                .for_each(|replay| replay.known = known);
            if is_kept || known == 0 {
                self.set_witness(index).await?;
            }
            are_kept.push(is_kept);
        }
        Ok(are_kept)
    }

    pub(super) async fn set_witness(&mut self, index: usize) -> Result<(), End> {
        let consumer = &self.inbox.consumers[index];
        if !self.has_identifiers || consumer.row.task.is_paused {
            return Ok(());
        }
        let witness = [witness(consumer, self.client)];
        let request = FilterRequest::Subscribe(&witness, SubscribeOptions::default());
        // Without a witness, no record is removed.
        self.inbox.ask(request).await.map(drop)
    }
}

/// Returns the options of the lasting subscription to a filter.
pub(super) fn lasting(filter: &str, has_identifiers: bool) -> SubscribeOptions {
    SubscribeOptions {
        id: has_identifiers.then(|| id_of(filter)),
        is_reliable: true,
        replays: false,
        shows_retention: has_identifiers,
    }
}
