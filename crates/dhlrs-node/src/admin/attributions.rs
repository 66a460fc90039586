//! Collects the principals and reasons of other authors' events, for replicas with the option `principals=shared`.
//!
//! A replica that has received events asks their author, or all neighbours if the author is not one. A neighbour that passes
//! on events may not have their attributions yet, so those requests are repeated, with growing pauses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_identity::PublicKey;
use dhlrs_link::Peer;
use dhlrs_node_core::internal::{Published, for_each_store, joined};
use dhlrs_node_core::{Error, NodeHandle};
use dhlrs_path::{StoreAddress, StoreName};
use dhlrs_store::ReplicaAttributions;
use dhlrs_wire::{AttributionsWanted, ProblemKind, Reply, Request, WANTED_AUTHORS_MAX};
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until};

const FIRST_RETRY: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(6 * 3_600);
const RETRY_FACTOR: u32 = 4;
/// A slow link gets no retry that follows a shorter pause.
const SLOW_RETRY_MIN: Duration = Duration::from_secs(600);
const TIMEOUT: Duration = Duration::from_secs(30);
const SLOW_TIMEOUT: Duration = Duration::from_secs(3_600);
const SLOW_ANSWER_BYTES_MAX: u32 = 2 << 10;
/// The pause after a round is this multiple of its duration, so that a busy store spends little time on rounds.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Runs a collector for each store that has the option, until the node stops.
pub(crate) async fn collect_attributions(node: NodeHandle) {
    let is_wanted = |_: &StoreName, published: &Published| published.collects_attributions;
    let collect = |store| Collector::new(node.clone(), store).run();
    for_each_store(&node, "a collector of attributions", is_wanted, collect).await;
}

struct Collector {
    node: NodeHandle,
    store: StoreName,
    authors: BTreeMap<PublicKey, Author>,
    links: BTreeMap<u64, Link>,
    answers: FuturesUnordered<BoxFuture<'static, Answer>>,
}

#[derive(Debug, Default)]
struct Author {
    /// The timestamp of the last event whose attribution is stored.
    stored: u64,
    /// The timestamp of the newest event.
    newest: u64,
    /// When to ask again, and the pause before that. `None`: there is nothing more to get.
    retry: Option<(Instant, Duration)>,
}

struct Link {
    peer: Arc<Peer>,
    is_slow: bool,
    is_in_flight: bool,
    /// Whether the last answer said that the neighbour does not share its principals. It may get the option later.
    has_declined: bool,
    /// Whether the neighbour has answered a request. An invited node learns from the first one that the option is on.
    has_answered: bool,
    /// The authors of the next requests.
    queue: BTreeSet<PublicKey>,
}

struct Answer {
    link: u64,
    authors: Vec<PublicKey>,
    reply: Result<Reply, Error>,
}

impl Collector {
    fn new(node: NodeHandle, store: StoreName) -> Self {
        Self {
            node,
            store,
            authors: BTreeMap::new(),
            links: BTreeMap::new(),
            answers: FuturesUnordered::new(),
        }
    }

    async fn run(mut self) -> Option<()> {
        let mut published = self.node.shared().published.get(&self.store)?;
        let mut neighbours = self.node.shared().neighbours.clone();
        loop {
            published
                .wait_for(|now| now.collects_attributions)
                .await
                .ok()?;
            let began = Instant::now();
            let Some(files) = self.survey().await.ok()? else {
                self.links.clear();
                published.changed().await.ok()?;
                continue;
            };
            self.ask();
            let pause = (began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX);
            let retry = self
                .authors
                .values()
                .filter_map(|author| author.retry)
                .min();
            let changed = async {
                sleep(pause).await;
                tokio::select! {
                    changed = published.changed() => changed,
                    changed = neighbours.changed() => changed,
                }
            };
            tokio::select! {
                Some(answer) = self.answers.next() => self.take(&files, answer).await.ok()?,
                changed = changed => changed.ok()?,
                () = sleep_until(retry.map_or(began, |(at, _)| at)), if retry.is_some() => {}
            }
        }
    }

    /// Queues the authors that are due. `None`: the store no longer has the option.
    async fn survey(&mut self) -> Result<Option<ReplicaAttributions>, Error> {
        let store = self.store.clone();
        let found = self.node.shared().with_engine(move |engine| {
            let wanted = engine.store(&store)?.replica().wanted_attributions()?;
            Some((wanted, engine.replica_links(&store)))
        });
        let Some(((files, newest), links)) = found.await? else {
            return Ok(None);
        };
        self.update_links(links);
        let unknown = newest.keys().filter(|key| !self.authors.contains_key(key));
        let (unknown, reader) = (Vec::from_iter(unknown.copied()), files.clone());
        if !unknown.is_empty() {
            // If the files cannot be read, the attempt to write them reports the problem.
            let read = move |key| (key, reader.last_stamp(&key).unwrap_or(0));
            let stored = spawn_blocking(move || Vec::from_iter(unknown.into_iter().map(read)));
            for (key, stored) in joined(stored.await).ok_or_else(Error::closed)? {
                self.authors.entry(key).or_default().stored = stored;
            }
        }
        let now = Instant::now();
        for (key, author) in &mut self.authors {
            let newest = newest.get(key).copied().unwrap_or(0);
            if let Some(waited) = author.advance(now, newest) {
                let is_linked = self
                    .links
                    .values()
                    .any(|link| link.peer.key == *key && !link.has_declined);
                let links = self.links.values_mut();
                let links = links.filter(|link| {
                    (link.peer.key == *key || !is_linked) && link.is_asked_after(waited)
                });
                links.for_each(|link| _ = link.queue.insert(*key));
            }
        }
        Ok(Some(files))
    }

    fn update_links(&mut self, present: Vec<(u64, Arc<Peer>, bool)>) {
        let mut before = std::mem::take(&mut self.links);
        for (id, peer, is_slow) in present {
            let link = before.remove(&id).unwrap_or_else(|| {
                let lacking = self
                    .authors
                    .iter()
                    .filter(|(_, author)| author.retry.is_some());
                Link {
                    peer,
                    is_slow,
                    is_in_flight: false,
                    has_declined: false,
                    has_answered: false,
                    queue: lacking.map(|(key, _)| *key).collect(),
                }
            });
            self.links.insert(id, link);
        }
    }

    fn ask(&mut self) {
        for (&id, link) in &mut self.links {
            if link.is_in_flight || link.has_answered && link.queue.is_empty() {
                continue;
            }
            link.is_in_flight = true;
            let queued = std::iter::from_fn(|| link.queue.pop_first());
            let authors = Vec::from_iter(queued.take(WANTED_AUTHORS_MAX));
            let stored = |key: &PublicKey| {
                (
                    *key,
                    self.authors.get(key).map_or(0, |author| author.stored),
                )
            };
            let (bytes_max, timeout) = if link.is_slow {
                (SLOW_ANSWER_BYTES_MAX, SLOW_TIMEOUT)
            } else {
                (u32::MAX, TIMEOUT)
            };
            let request = Request::SignedAttributions(AttributionsWanted {
                authors: authors.iter().map(stored).collect(),
                bytes_max,
            });
            let replica = self.node.handle(&StoreAddress::new(
                link.peer.name.clone(),
                self.store.clone(),
            ));
            self.answers.push(Box::pin(async move {
                let reply = replica.ask(request, timeout).await;
                Answer {
                    link: id,
                    authors,
                    reply,
                }
            }));
        }
    }

    async fn take(&mut self, files: &ReplicaAttributions, answer: Answer) -> Result<(), Error> {
        let Some(link) = self.links.get_mut(&answer.link) else {
            return Ok(());
        };
        let (shared, store, peer) = (&self.node.shared(), self.store.clone(), link.peer.clone());
        link.has_answered = true;
        link.is_in_flight = false;
        let declines = matches!(answer.reply, Ok(Reply::SignedAttributions(None)));
        let had_declined = std::mem::replace(&mut link.has_declined, declines);
        if declines {
            if !had_declined {
                tracing::info!(%store, "{} does not share the principals of its writes", peer.name);
            }
            let stop = move |engine: &mut dhlrs_engine::Engine| {
                if let Some(store) = engine.store_mut(&store) {
                    store.note_unshared_attributions(peer.key);
                }
            };
            return shared.with_engine(stop).await;
        }
        let Ok(Reply::SignedAttributions(Some(received))) = answer.reply else {
            return Ok(());
        };
        if received.is_empty() {
            // The author's remaining events have no attribution.
            let is_settled = answer.authors.contains(&peer.key) && !link.queue.contains(&peer.key);
            if let Some(author) = self.authors.get_mut(&peer.key).filter(|_| is_settled) {
                author.retry = None;
            }
            return Ok(());
        }
        let stored = |key: &PublicKey| Some((*key, self.authors.get(key)?.stored));
        let (mut last, files) = (
            BTreeMap::from_iter(answer.authors.iter().filter_map(stored)),
            files.clone(),
        );
        let keeping = spawn_blocking(move || (files.keep(received, &mut last), last));
        let (kept, last) = joined(keeping.await).ok_or_else(Error::closed)?;
        let mut has_advanced = false;
        for (key, stored) in &last {
            let author = self.authors.entry(*key).or_default();
            has_advanced |= std::mem::replace(&mut author.stored, *stored) < *stored;
            author.retry = author.retry.filter(|_| author.stored < author.newest);
        }
        if has_advanced {
            let lacks = |key: &PublicKey| {
                self.authors
                    .get(key)
                    .is_some_and(|author| author.retry.is_some())
            };
            link.queue.extend(last.into_keys().filter(lacks));
        }
        let problem = kept.err().map(|why| {
            format!(
                "store {store}: the principals from {} were not kept, because {why}",
                peer.name
            )
        });
        let subject = format!("{store} {}", peer.name);
        shared
            .report_problem(ProblemKind::PrincipalsRefused, subject, problem)
            .await;
        Ok(())
    }
}

impl Link {
    fn is_asked_after(&self, pause: Duration) -> bool {
        match (self.is_slow, self.has_declined) {
            (true, _) => pause >= SLOW_RETRY_MIN || pause.is_zero() && !self.has_declined,
            // A neighbour without the option is not asked about each new event.
            (false, true) => !pause.is_zero(),
            (false, false) => true,
        }
    }
}

impl Author {
    /// Returns the pause before the request that is due, which is zero for new events. `None`: no request is due.
    fn advance(&mut self, now: Instant, newest: u64) -> Option<Duration> {
        let is_new = newest > self.newest.max(self.stored);
        self.newest = self.newest.max(newest);
        if is_new {
            self.retry = Some((now + FIRST_RETRY, FIRST_RETRY));
            return Some(Duration::ZERO);
        }
        let (_, waited) = self.retry.filter(|(at, _)| *at <= now)?;
        let pause = (waited * RETRY_FACTOR).min(RETRY_MAX);
        self.retry = Some((now + pause, pause));
        Some(waited)
    }
}
