//! The lasting subscriptions of a session.
//!
//! MQTT has one flag for "retained" and for "replayed". A lasting subscription asks for *Retain As Published* and for
//! no replay, so its flag means "retained". Without that option, a waiting will, over which a replay must win, would
//! look like a reading, over which it must not.
//!
//! A *witness* is a subscription that no message matches. A new one replaces it after each new retained topic, and the node
//! saves its name. A broker that has lost its state, or has gone back to a saved one, therefore lacks the witness if it may
//! have lost a topic. The flag of a resumed session shows neither.

use std::collections::BTreeSet;
use std::slice;

use dhlrs_node_core::internal::next_stamp;
use dhlrs_transport::{FilterRequest, SubscribeOptions};
use dhlrs_wire::BrokerGrant;

use super::consumer::Consumer;
use super::filters::below;
use super::inbox::{Inbox, id_of};
use super::session::SessionFacts;
use crate::task::End;
use crate::task::losses::Loss;

pub(super) struct Subscribing<'a, 'i> {
    pub(super) inbox: &'a mut Inbox<'i>,
    pub(super) facts: &'a SessionFacts,
    /// Whether the broker tells which subscription a message matches. If not, no new message shows whether it is retained.
    pub(super) has_identifiers: bool,
    pub(super) session_s: u64,
}

/// Returns the text with which the filters of a consumer's witnesses begin.
pub(super) fn witness_prefix(consumer: &Consumer, client: &str) -> String {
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

    /// Notes for each consumer whether the broker has kept its topics. `filters` are those that the session should have.
    pub(super) async fn check_witnesses(
        &mut self,
        filters: &BTreeSet<String>,
        is_resumed: bool,
    ) -> Result<(), End> {
        for index in 0..self.inbox.consumers.len() {
            let prefix = witness_prefix(&self.inbox.consumers[index], &self.facts.client);
            let mut is_found = false;
            if let Some(witness) = filters.iter().find(|filter| filter.starts_with(&prefix)) {
                let request = FilterRequest::Unsubscribe(slice::from_ref(witness));
                is_found = self.inbox.ask(request).await?.is_ok();
            }
            let consumer = &mut self.inbox.consumers[index];
            let known = consumer.lacking(&*consumer.row.tree().await?).len();
            if let Some(replay) = &mut consumer.replay {
                replay.known = known;
                replay.is_kept &= is_resumed && is_found;
                if replay.is_kept || known == 0 {
                    self.renew_witness(index).await?;
                }
            }
        }
        Ok(())
    }

    /// Replaces the witness of a consumer. Without a witness, no record is removed.
    pub(super) async fn renew_witness(&mut self, index: usize) -> Result<(), End> {
        let consumer = &self.inbox.consumers[index];
        let prefix = witness_prefix(consumer, &self.facts.client);
        let witnessed = consumer.new_topics;
        let new = (self.has_identifiers && !consumer.row.task.is_paused)
            .then(|| format!("{prefix}{}", next_stamp().as_ns()));
        if new.is_some() {
            let request = FilterRequest::Subscribe(new.as_slice(), SubscribeOptions::default());
            _ = self.inbox.ask(request).await?;
        }
        let old = self.facts.update_filters(|filters| {
            let old = Vec::from_iter(filters.extract_if(.., |filter| filter.starts_with(&prefix)));
            filters.extend(new);
            old
        });
        let old = old.await;
        self.inbox.consumers[index].new_topics -= witnessed;
        self.inbox.unsubscribe(&old).await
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
