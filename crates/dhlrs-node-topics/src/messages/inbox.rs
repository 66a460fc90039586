//! The receiving side of a connection: routes messages to their consumers, acknowledges them, and awaits the answers between them.

use std::collections::VecDeque;

use dhlrs_transport::{Arrival, FilterAnswer, FilterRequest, IncomingMessage, MessageReceiver};
use dhlrs_wire::PartPhase;
use tokio::time::{Duration, Instant, timeout_at};

use super::consumer::{Consumer, Retention};
use super::desired::ReadBack;
use super::filters::covers;
use super::hash;
use super::storing::{Cause, Job, store};
use crate::task::{End, REPORT_INTERVAL_MS};

/// The identifier of the subscriptions that ask for a replay.
pub(super) const REPLAY_ID: usize = 2;
const REPORT_TIME: Duration = Duration::from_millis(REPORT_INTERVAL_MS / 4);
/// A request without an answer is followed by another one after this time, which doubles up to [`PROBE_TIME_MAX`].
const PROBE_TIME: Duration = Duration::from_secs(2);
const PROBE_TIME_MAX: Duration = Duration::from_secs(16);
/// The filter of that request. The node never subscribes to it.
pub(super) const UNUSED: &str = "dhlrs-unused";
/// A round trip with fewer messages shows that the broker holds none back. Brokers send at least 10 at a time.
const BACKLOG_MESSAGES_MIN: u64 = 8;
/// Steady traffic looks like a backlog, so the replay begins after this time anyway.
const BACKLOG_TIME_MAX: Duration = Duration::from_secs(3);
/// A round trip with this many messages is no steady traffic.
const BACKLOG_MESSAGES_SURE: u64 = 10_000;

/// Returns the identifier of the lasting subscription to a filter. It has at most 28 bits, and exceeds [`REPLAY_ID`].
pub(super) fn id_of(filter: &str) -> usize {
    REPLAY_ID + 1 + usize::from_str_radix(&hash(filter.as_bytes())[..7], 16).unwrap_or_default() / 2
}

pub(super) struct Inbox<'a> {
    pub(super) receiver: Box<dyn MessageReceiver>,
    pub(super) consumers: &'a mut [Consumer],
    /// The publications that wait for the replay.
    pub(super) read_backs: Vec<ReadBack>,
    /// The names in the messages of this node.
    own_sources: &'a [String],
    /// The identifier of each consumer's carrier.
    ids: Vec<usize>,
    answers: VecDeque<FilterAnswer>,
    /// The number of requests whose answers nobody awaits.
    probes: usize,
    /// The number of messages so far.
    messages: u64,
    /// The number of messages of QoS 1 so far.
    pub(super) acknowledged: u64,
    /// The number of replayed messages so far.
    pub(super) replays: u64,
    /// When the counts are reported next. `None`: the broker has not answered all subscriptions yet.
    report_at: Option<Instant>,
    /// The number of messages at the last report.
    reported: Option<u64>,
}

impl<'a> Inbox<'a> {
    pub(super) fn new(
        receiver: Box<dyn MessageReceiver>,
        consumers: &'a mut [Consumer],
        read_backs: Vec<ReadBack>,
        own_sources: &'a [String],
    ) -> Self {
        Self {
            receiver,
            ids: consumers
                .iter()
                .map(|consumer| id_of(&consumer.carrier))
                .collect(),
            consumers,
            read_backs,
            own_sources,
            answers: VecDeque::new(),
            probes: 0,
            messages: 0,
            acknowledged: 0,
            replays: 0,
            report_at: None,
            reported: None,
        }
    }

    /// Sends requests together, and stores messages until the broker has answered all. Returns the first answer, or `Lost` if
    /// any is lost.
    pub(super) async fn ask_once(
        &mut self,
        requests: &[FilterRequest<'_>],
    ) -> Result<FilterAnswer, End> {
        for request in requests {
            self.receiver.request(*request).await?;
        }
        let earlier = std::mem::take(&mut self.probes);
        let mut patience = PROBE_TIME;
        let mut probe_at = Instant::now() + patience;
        while self.answers.len() < earlier + requests.len() {
            // Only the answer to a later request shows that the broker has dropped one.
            if probe_at <= Instant::now() {
                self.receiver
                    .request(FilterRequest::Unsubscribe(&[UNUSED.to_owned()]))
                    .await?;
                self.probes += 1;
                patience = PROBE_TIME_MAX.min(2 * patience);
                probe_at = Instant::now() + patience;
            }
            self.receive(probe_at).await?;
        }
        let answers = self.answers.drain(..earlier + requests.len()).skip(earlier);
        let answer = answers.reduce(|first, next| {
            if next == FilterAnswer::Lost {
                next
            } else {
                first
            }
        });
        Ok(answer.unwrap_or(FilterAnswer::Lost))
    }

    /// Repeats a request until it has an answer. The error is the reason of a refusal.
    pub(super) async fn ask(
        &mut self,
        request: FilterRequest<'_>,
    ) -> Result<Result<u8, String>, End> {
        loop {
            match self.ask_once(&[request]).await? {
                FilterAnswer::Granted(qos) => return Ok(Ok(qos)),
                FilterAnswer::Refused(why) => return Ok(Err(why)),
                FilterAnswer::Lost => {}
            }
        }
    }

    /// Stores the messages that the broker has begun to send, because its answer follows them.
    pub(super) async fn round_trip(&mut self) -> Result<(), End> {
        self.unsubscribe(&[UNUSED.to_owned()]).await
    }

    pub(super) async fn unsubscribe(&mut self, filters: &[String]) -> Result<(), End> {
        if !filters.is_empty() {
            _ = self.ask(FilterRequest::Unsubscribe(filters)).await?;
        }
        Ok(())
    }

    /// Stores the messages that have waited in the session. The acknowledgements of one round release those of the next.
    pub(super) async fn drain(&mut self) -> Result<(), End> {
        let end = Instant::now() + BACKLOG_TIME_MAX;
        let mut quiet_rounds = 0;
        while quiet_rounds < 2 {
            let before = self.acknowledged;
            self.round_trip().await?;
            let backlog_min = if Instant::now() < end {
                BACKLOG_MESSAGES_MIN
            } else {
                BACKLOG_MESSAGES_SURE
            };
            quiet_rounds = if self.acknowledged - before < backlog_min {
                quiet_rounds + 1
            } else {
                0
            };
        }
        Ok(())
    }

    /// Stores messages until a counter of the inbox has not changed for `pause`.
    pub(super) async fn await_pause(
        &mut self,
        pause: Duration,
        count: fn(&Inbox<'_>) -> u64,
    ) -> Result<(), End> {
        loop {
            let before = count(self);
            self.receive_for(pause, |_| false).await?;
            self.round_trip().await?;
            if count(self) == before {
                return Ok(());
            }
        }
    }

    /// Exchanges the connection for another one.
    pub(super) async fn swap(
        &mut self,
        receiver: &mut Box<dyn MessageReceiver>,
    ) -> Result<(), End> {
        while self.probes > 0 {
            self.ask_once(&[]).await?;
        }
        std::mem::swap(&mut self.receiver, receiver);
        Ok(())
    }

    /// Stores the messages that arrive within a time, or until a consumer `is_due`.
    pub(super) async fn receive_for(
        &mut self,
        time: Duration,
        is_due: fn(&Consumer) -> bool,
    ) -> Result<(), End> {
        let end = Instant::now() + time;
        while Instant::now() < end && !self.consumers.iter().any(is_due) {
            // An idle connection wakes only to report its last messages.
            let report_at = self
                .report_at
                .filter(|_| self.reported != Some(self.messages));
            self.receive(report_at.map_or(end, |at| at.min(end)))
                .await?;
        }
        Ok(())
    }

    /// Stores the next batch, if it arrives before `deadline`.
    async fn receive(&mut self, deadline: Instant) -> Result<(), End> {
        let arrivals = timeout_at(deadline, self.receiver.receive()).await;
        let mut messages = Vec::new();
        for arrival in arrivals.unwrap_or(Ok(Vec::new()))? {
            match arrival {
                Arrival::Message(message) => messages.push(message),
                Arrival::Answer(answer) => self.answers.push_back(answer),
            }
        }
        let jobs = Vec::from_iter(messages.iter().flat_map(|message| self.route(message)));
        store(self.consumers, &jobs).await?;
        for id in messages.iter().filter_map(|message| message.id) {
            self.receiver.acknowledge(id).await?;
            self.acknowledged += 1;
        }
        if self.report_at.is_some_and(|at| at <= Instant::now()) {
            self.report().await?;
        }
        Ok(())
    }

    pub(super) async fn report(&mut self) -> Result<(), End> {
        self.report_at = Some(Instant::now() + REPORT_TIME);
        self.reported = Some(self.messages);
        for Consumer { row, refusal, .. } in self.consumers.iter_mut() {
            match refusal {
                Some(why) => row.report(PartPhase::Waiting, why).await?,
                None => row.report_running().await?,
            }
        }
        Ok(())
    }

    fn route<'m>(&mut self, message: &'m IncomingMessage) -> Vec<Job<'m>> {
        self.messages += 1;
        let Some(retention) = retention_of(message) else {
            return Vec::new();
        };
        let is_replay = retention == Retention::Replayed;
        if is_replay {
            self.replays += 1;
            self.read_backs
                .iter_mut()
                .for_each(|read_back| read_back.note(message));
        }
        // Where subscriptions overlap, each has its own copy. A copy of an earlier subscription is the only one.
        let is_addressed = message.subscriptions.iter().any(|id| self.ids.contains(id));
        let takes = |index: &usize| {
            covers(&self.consumers[*index].map.filter, &message.topic)
                && (!is_addressed || message.subscriptions.contains(&self.ids[*index]))
        };
        let (omitted, given): (Vec<_>, Vec<_>) = (0..self.consumers.len())
            .filter(takes)
            .partition(|index| self.consumers[*index].row.task.is_paused);
        let takers = if given.is_empty() && !is_replay {
            omitted
        } else {
            given
        };
        if message
            .source
            .as_ref()
            .is_some_and(|source| self.own_sources.contains(source))
        {
            for index in takers.into_iter().filter(|_| is_replay) {
                self.consumers[index].note_own(&message.topic);
            }
            return Vec::new();
        }
        takers
            .into_iter()
            .map(|index| Job(index, Cause::Message(message, retention)))
            .collect()
    }
}

/// `None`: a subscription for a replay has copied a new message.
///
/// Such a subscription does not show whether a new message is retained, so the flag marks exactly its replays. A broker may
/// omit its identifier from them. The lasting subscriptions get no replays.
fn retention_of(message: &IncomingMessage) -> Option<Retention> {
    let is_live = message.subscriptions.iter().any(|id| *id != REPLAY_ID);
    match (is_live, message.is_retained) {
        (true, true) => Some(Retention::Retained),
        (false, true) => Some(Retention::Replayed),
        (false, false) if !message.subscriptions.is_empty() => None,
        (_, false) => Some(Retention::Passing),
    }
}
