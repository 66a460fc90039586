//! The session of a node at one broker. It has one connection at a time, for all consumers, publishers and commands.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_node_core::internal::{Shared, message_broker};
use dhlrs_path::StoreName;
use dhlrs_transport::{Backoff, MessageBroker, Registry, TransportErrorKind, TransportUrl};
use dhlrs_wire::PartPhase;
use futures_util::future::try_join_all;
use tokio::time::{Duration, sleep};
use tracing::{info, warn};

use super::consumer::Consumer;
use super::desired::Publisher;
use super::former_sessions::subscribe_after_0_1;
use super::inbox::Inbox;
use super::port::{Link, Port};
use super::replaying::{Replaying, replay_filters};
use super::row::Row;
use super::saved::{SavedSessions, filters_key};
use super::subscribing::{Subscribing, witness_prefix};
use crate::leader::{STANDING_BY, next_lead, watch_lead};
use crate::task::losses::Loss;
use crate::task::{End, Ended};

/// A command ends the pause before the next connection, but not within this time.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The interval at which a refused subscription is repeated, and old problems end.
const UPKEEP_TIME: Duration = Duration::from_secs(30);

pub(crate) struct Session {
    pub(super) facts: SessionFacts,
    pub(super) consumers: Vec<Consumer>,
    pub(super) publishers: Vec<Publisher>,
}

/// The unchanging part of a session.
pub(super) struct SessionFacts {
    pub(super) shared: Arc<Shared>,
    pub(super) registry: Arc<Registry>,
    pub(super) server: TransportUrl,
    pub(super) client: String,
    /// The strong store whose leader has the session. `None`: the session belongs to this node.
    pub(super) led_store: Option<StoreName>,
    /// The name in the node's commands, followed by all client ids of the node.
    pub(super) own_sources: Arc<[String]>,
    pub(super) port: Arc<Port>,
    pub(super) saved: Arc<SavedSessions>,
    pub(super) seed: u64,
}

impl Session {
    /// Runs until the node stops.
    pub(crate) async fn run(mut self) {
        self.facts.saved.update(|_| ()).await;
        _ = match self.facts.led_store.clone() {
            Some(store) => self.work_while_leading(&store).await,
            None => self.work_when_needed().await,
        };
    }

    async fn work_when_needed(&mut self) -> Ended {
        self.report(PartPhase::Starting, "connecting").await?;
        let mut is_needed = self.rows().any(|row| !row.task.is_paused);
        let mut attempts = 0;
        while !is_needed {
            self.facts.port.await_demand(&mut attempts).await;
            // A new leader opens the session of its cluster, which carries commands too.
            if self.facts.shared.any.is_some() {
                sleep(PAUSE_MIN).await;
            }
            is_needed = !self.facts.port.has_session();
        }
        self.work().await
    }

    async fn work_while_leading(&mut self, store: &StoreName) -> Ended {
        let shared = self.facts.shared.clone();
        loop {
            self.facts.port.set(&self.facts.client, None);
            self.report(PartPhase::Running, STANDING_BY).await?;
            let lead = next_lead(&shared, store).await?;
            self.rows().for_each(|row| row.task.lead = Some(lead));
            // Another leader may have stored topics that this member's witnesses do not cover.
            for consumer in &mut self.consumers {
                consumer.new_topics += 1;
            }
            let Err(end) = tokio::select! {
                ended = self.work() => ended,
                ended = watch_lead(&shared, store, lead) => ended,
            };
            if !matches!(end, End::Deposed) {
                return Err(end);
            }
        }
    }

    /// Connects again after each failure.
    async fn work(&mut self) -> Ended {
        let mut backoff = Backoff::new(self.facts.seed);
        let (mut logged, mut attempts) = (None, 0);
        self.facts.port.set(
            &self.facts.client,
            Some(Err("connecting to the broker".to_owned())),
        );
        loop {
            let has_begun = || {
                backoff.reset();
                logged.take().is_some()
            };
            let Err(end) = self.serve(has_begun).await;
            let (kind, state) = match end {
                End::Node | End::Deposed => return Err(end),
                End::Again => continue,
                // One message has caused this, and the others must not wait for it.
                End::Broker(error) if error.kind() == TransportErrorKind::BadRecord => (
                    TransportErrorKind::Closed,
                    format!("waiting for the broker: {error}"),
                ),
                End::Broker(error) => (error.kind(), format!("waiting for the broker: {error}")),
                End::Store(why) | End::Stopped(why) => (
                    TransportErrorKind::Unavailable,
                    format!("waiting for the store: {why}"),
                ),
            };
            self.facts
                .port
                .set(&self.facts.client, Some(Err(state.clone())));
            self.report(PartPhase::Waiting, &state).await?;
            if logged.replace(state.clone()).as_ref() != Some(&state) {
                warn!(broker = %self.facts.server, error = %state, "cannot use the broker, trying again");
            }
            let demanded = async {
                sleep(PAUSE_MIN).await;
                self.facts.port.await_demand(&mut attempts).await;
            };
            _ = tokio::time::timeout(backoff.after(kind), demanded).await;
        }
    }

    /// Uses one connection. `has_begun` is called once it works, and returns whether a failure was logged.
    async fn serve(&mut self, has_begun: impl FnOnce() -> bool) -> Ended {
        let Self {
            facts,
            consumers,
            publishers,
        } = self;
        let opened = facts.broker()?.open(&facts.server, &facts.client).await?;
        let given = consumers
            .iter()
            .filter(|consumer| !consumer.row.task.is_paused);
        let maps = given
            .map(|consumer| &consumer.map)
            .chain(publishers.iter().map(|publisher| &publisher.map));
        let replayed = BTreeSet::from_iter(maps.map(|map| map.filter.clone()));
        let temporary = replayed
            .iter()
            .flat_map(|filter| replay_filters(filter, consumers));
        let link = Link::new(
            opened.sender,
            facts.own_sources[0].clone(),
            temporary.collect(),
        );
        facts.port.set(&facts.client, Some(Ok(link.clone())));

        let read_backs = publishers
            .iter()
            .map(|publisher| publisher.read_back(&facts.client));
        let (read_backs, replays): (Vec<_>, Vec<_>) = read_backs.unzip();
        let publishing = publishers.iter_mut().zip(replays);
        let publishing = try_join_all(
            publishing.map(|(publisher, replays)| publisher.run(&link, &facts.client, replays)),
        );
        consumers.iter_mut().for_each(Consumer::begin_replay);
        let mut inbox = Inbox::new(opened.receiver, consumers, read_backs, &facts.own_sources);
        let receiving = async {
            let mut steps = Subscribing {
                inbox: &mut inbox,
                facts,
                has_identifiers: opened.has_identifiers,
                session_s: opened.expiry.as_secs(),
            };
            facts
                .begin(&mut steps, opened.is_resumed, &link, &replayed)
                .await?;
            if has_begun() {
                info!(broker = %facts.server, "the broker works again");
            }
            receive(steps).await
        };
        // A publisher must see the error of the connection first, to learn whether its message has caused it.
        tokio::select! {
            biased;
            Err(end) = publishing => Err(end),
            ended = receiving => ended,
        }
    }

    fn rows(&mut self) -> impl Iterator<Item = &mut Row> {
        let consumers = self.consumers.iter_mut().map(|consumer| &mut consumer.row);
        consumers.chain(
            self.publishers
                .iter_mut()
                .map(|publisher| &mut publisher.row),
        )
    }

    async fn report(&mut self, phase: PartPhase, state: &str) -> Result<(), End> {
        for row in Vec::from_iter(self.rows()) {
            row.report(phase, state).await?;
        }
        Ok(())
    }
}

impl SessionFacts {
    pub(super) fn broker(&self) -> Result<&dyn MessageBroker, End> {
        message_broker(&self.registry, &self.server).ok_or(End::Node)
    }

    /// Changes the saved list of the filters that the session may have.
    pub(super) async fn update_filters<T>(
        &self,
        change: impl FnOnce(&mut BTreeSet<String>) -> T,
    ) -> T {
        let session = filters_key(&self.client, &self.server.to_string());
        self.saved
            .update(|state| change(state.filters.entry(session).or_default()))
            .await
    }

    /// Brings the subscriptions of the session and the stores up to date. `replayed` are the filters to read.
    async fn begin(
        &self,
        steps: &mut Subscribing<'_, '_>,
        is_resumed: bool,
        link: &Link,
        replayed: &BTreeSet<String>,
    ) -> Result<(), End> {
        self.renew_subscriptions(steps, is_resumed, link).await?;
        steps.inbox.drain().await?;
        let mut replaying = Replaying {
            inbox: steps.inbox,
            has_identifiers: steps.has_identifiers,
        };
        replaying.read(replayed).await?;
        replaying.inbox.unsubscribe(&link.hiding).await?;
        let mut unhidden = link.clone();
        unhidden.hiding = Arc::default();
        self.port.set(&self.client, Some(Ok(unhidden)));
        for index in 0..replaying.inbox.consumers.len() {
            replaying.settle(index).await?;
        }
        for index in 0..steps.inbox.consumers.len() {
            steps.renew_witness(index).await?;
        }
        steps.inbox.report().await
    }

    /// Makes the lasting subscriptions, and ends those of earlier options.
    async fn renew_subscriptions(
        &self,
        steps: &mut Subscribing<'_, '_>,
        is_resumed: bool,
        link: &Link,
    ) -> Result<(), End> {
        let consumers = steps.inbox.consumers.iter();
        let lasting = consumers.map(|consumer| consumer.carrier.clone());
        // RabbitMQ would deliver the waiting copies of an ended subscription without their identifier, like new messages.
        let mut current = BTreeSet::from_iter(lasting.chain(link.hiding.iter().cloned()));
        let earlier =
            self.update_filters(|filters| std::mem::replace(filters, &*filters | &current));
        let earlier = earlier.await;
        for consumer in &*steps.inbox.consumers {
            let prefix = witness_prefix(consumer, &self.client);
            let witness = earlier.iter().find(|filter| filter.starts_with(&prefix));
            current.extend(witness.cloned());
        }
        let has_taken_over = subscribe_after_0_1(self, steps).await?;
        for consumer in steps
            .inbox
            .consumers
            .iter_mut()
            .filter(|consumer| !is_resumed && !has_taken_over && !consumer.row.task.is_paused)
        {
            // Another member may have had the session of a cluster.
            let was_subscribed = earlier.contains(&consumer.carrier)
                || self.led_store.is_some() && consumer.has_readings(&*consumer.row.tree().await?);
            if was_subscribed {
                let message = "the broker has lost the session, and any messages that waited in it: turn on its persistence";
                consumer.row.report_loss(Loss::Session, message).await;
            }
        }
        steps.inbox.report().await?;
        steps
            .inbox
            .unsubscribe(&Vec::from_iter(&earlier - &current))
            .await?;
        self.update_filters(|filters| filters.clone_from(&current))
            .await;
        steps.check_witnesses(&current, is_resumed).await
    }
}

/// Stores messages until the connection fails, or until the broker grants a subscription that needs a replay.
async fn receive(mut steps: Subscribing<'_, '_>) -> Ended {
    let refusals = |inbox: &Inbox<'_>| inbox.consumers.iter().flat_map(|own| &own.refusal).count();
    let refused = refusals(steps.inbox);
    loop {
        let is_due = |consumer: &Consumer| consumer.new_topics > 0;
        steps.inbox.receive_for(UPKEEP_TIME, is_due).await?;
        for index in 0..steps.inbox.consumers.len() {
            if is_due(&steps.inbox.consumers[index]) {
                steps.renew_witness(index).await?;
            }
        }
        if refused > 0 {
            steps.subscribe().await?;
        }
        if refusals(steps.inbox) != refused {
            return Err(End::Again);
        }
    }
}
