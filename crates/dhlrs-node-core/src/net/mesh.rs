//! `?mesh=NAME`: links to the nodes of a radio mesh whose announces this node hears.

mod candidates;
mod card;
mod memory;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_transport::{Announce, Registry, TransportUrl};
use dhlrs_wire::ProblemKind;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tracing::{debug, warn};

use crate::error::NodeErrorKind;
use crate::net::dialer::{Dialer, Outcome};
use crate::net::linker::Linker;
use crate::net::transports::radio;
use candidates::Candidates;
use card::{Card, Tag, node_tag};
use memory::Memory;

/// The interval between route checks.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// Maximum number of refusals in the status. Further ones are neither shown nor logged.
const REFUSALS_MAX: usize = 32;
/// The time after which a refusal leaves the status, unless it is repeated. A node in range
/// announces twice in this time.
const REFUSAL_LASTS: Duration = Duration::from_secs(3 * 3_600);

/// The mesh membership of one listener.
pub(crate) struct Membership {
    url: TransportUrl,
    card: Card,
    announces: mpsc::Receiver<Announce>,
}

struct Finder {
    linker: Linker,
    card: Card,
    candidates: Candidates,
    /// The time of the last refusal of each node, by either side.
    refusals: BTreeMap<TransportUrl, Instant>,
}

impl Membership {
    /// Call this before the listener is bound. `None`: the URL specifies no mesh.
    pub(crate) fn join(
        registry: &Registry,
        url: &TransportUrl,
        node: &NodeName,
        key: PublicKey,
    ) -> Option<Self> {
        let card = Card::new(url.mesh()?, node, key);
        Some(Self {
            url: url.clone(),
            card,
            announces: radio(registry, url)?.join(url, card.encode()),
        })
    }

    /// Runs until the node stops. `dir` is the node's data directory.
    pub(crate) async fn run(mut self, linker: Linker, dir: Option<PathBuf>, seed: u64) {
        let candidates = Candidates::new(Instant::now(), self.card.node, seed);
        let mut finder = Finder {
            linker,
            card: self.card,
            candidates,
            refusals: BTreeMap::new(),
        };
        let mut memory = dir.map(|dir| Memory::load(&dir, &self.url, self.card.mesh));
        for (url, card) in memory.as_ref().map(Memory::nodes).unwrap_or_default() {
            if finder.admits(card.key).await == Some(true) {
                finder.candidates.heard(url, card, false);
            }
        }
        let mut attempts = FuturesUnordered::new();
        while let Some(reached) = finder.reached().await {
            finder.forget_refusals(&reached).await;
            if let Some(url) = finder.candidates.next(Instant::now(), &reached) {
                let dialer = Dialer {
                    url,
                    linker: finder.linker.clone(),
                    is_heard: true,
                    remembers_key: false,
                    is_inviter: false,
                };
                attempts.push(async move { (dialer.attempt(&mut None).await, dialer.url) });
            }
            if let Some(memory) = &mut memory {
                memory.save(&finder.candidates.by_recency()).await;
            }
            tokio::select! {
                Some(announce) = self.announces.recv() => drop(finder.hear(announce).await),
                Some((outcome, url)) = attempts.next() => finder.ended(url, outcome).await,
                () = sleep(LOOK_EVERY) => {}
            }
        }
    }
}

impl Finder {
    async fn reached(&self) -> Option<BTreeSet<Tag>> {
        self.linker
            .with(|engine| engine.reached().map(node_tag).collect())
            .await
    }

    async fn admits(&self, key: PublicKey) -> Option<bool> {
        self.linker
            .with(move |engine| engine.admits_key(&key))
            .await
    }

    /// Handles an announce. Returns `None` if it is not a mesh announce.
    async fn hear(&mut self, announce: Announce) -> Option<()> {
        let card = Card::decode(&announce.card)?;
        let (url, key): (TransportUrl, _) = (
            format!("{}?key={}", announce.url, card.key).parse().ok()?,
            card.key,
        );
        if card.mesh != self.card.mesh {
            self.candidates.forget(&url);
        } else if !self.admits(key).await? {
            self.refuse(
                url,
                format!(
                    "a node of the mesh announces the key {key}, which this node does not allow"
                ),
            )
            .await;
        } else if card.node == self.card.node {
            self.refuse(
                url,
                format!(
                    "the node with the key {key} has the same name as this node: give each node its own --name"
                ),
            )
            .await;
        } else {
            if self.candidates.is_left_out(Instant::now(), &url) {
                let message = format!(
                    "this node has reached its limit of links, so its stores are not replicated to {url}: add that \
                     URL with --connect"
                );
                self.refuse(url.clone(), message).await;
            }
            let is_by_radio = |(name, scheme): (&NodeName, &String)| {
                node_tag(name) == card.node && scheme == url.scheme()
            };
            let has_lost_link = announce.is_first
                && self
                    .linker
                    .neighbours
                    .borrow()
                    .linked
                    .iter()
                    .any(is_by_radio);
            self.candidates.heard(url, card, has_lost_link);
        }
        Some(())
    }

    async fn ended(&mut self, url: TransportUrl, outcome: Option<Outcome>) {
        let Some(Outcome::Ended { error, .. }) = outcome else {
            // The node is linked already, so only its daemon had restarted.
            self.candidates.trust_route(&url);
            return self
                .candidates
                .ended(Instant::now(), &url, NodeErrorKind::Unreachable);
        };
        self.candidates.ended(Instant::now(), &url, error.kind());
        match error.kind().is_transient() {
            true => debug!(%error, "cannot connect to a node of the mesh"),
            false => self.refuse(url, error.to_string()).await,
        }
    }

    async fn refuse(&mut self, url: TransportUrl, message: String) {
        if !self.refusals.contains_key(&url) {
            if self.refusals.len() >= REFUSALS_MAX {
                return;
            }
            warn!("{message}");
        }
        self.linker
            .report_problem(ProblemKind::MeshRefusal, url.to_string(), Some(message))
            .await;
        self.refusals.insert(url, Instant::now());
    }

    async fn forget_refusals(&mut self, reached: &BTreeSet<Tag>) {
        let is_over = |url: &TransportUrl, at: &mut Instant| {
            at.elapsed() >= REFUSAL_LASTS || self.candidates.is_reached(url, reached)
        };
        let over: Vec<_> = self.refusals.extract_if(.., is_over).collect();
        for (url, _) in over {
            self.linker
                .report_problem(ProblemKind::MeshRefusal, url.to_string(), None)
                .await;
        }
    }
}
