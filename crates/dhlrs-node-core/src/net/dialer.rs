//! Connects to one URL, and reconnects indefinitely.

use std::sync::Arc;

use dhlrs_identity::PublicKey;
use dhlrs_link::{Ending, EndingKind, KeyTenure, Medium, Party, Peer, Side};
use dhlrs_path::NodeName;
use dhlrs_transport::TransportUrl;
use dhlrs_wire::ProblemKind;
use tokio::sync::oneshot;
use tokio::time::{Duration, Instant, sleep, timeout};
use tracing::{debug, warn};

use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::{Command, Dial, DialEnd};
use crate::net::linker::Linker;
use crate::net::pauses::Pauses;
use crate::net::transports::radio;

/// A connection that lasts this long resets the backoff.
const USEFUL_MS_MIN: u64 = 5_000;
/// Replaces [`USEFUL_MS_MIN`] on radio links, where the handshake alone takes longer.
const RADIO_USEFUL_MS_MIN: u64 = 600_000;
/// The time in which the mesh repeats the announce that may have caused a refused attempt.
const ANNOUNCE_REPEATS_MS: u64 = 15_000;

/// The outcome of one attempt.
pub(crate) enum Outcome {
    Ended {
        error: NodeError,
        /// Whether the link was established.
        was_up: bool,
        /// Whether the connection was established and then ended unexpectedly.
        was_lost: bool,
    },
    /// A link to this neighbour already exists, and the existing link is kept.
    LinkedAlready(NodeName),
}

pub(crate) struct Dialer {
    pub(crate) url: TransportUrl,
    pub(crate) linker: Linker,
    /// Whether the URL was learnt from an announce, instead of being configured.
    pub(crate) is_heard: bool,
    /// Whether the key that answers is saved for the URL.
    pub(crate) remembers_key: bool,
    /// Whether the URL belongs to this node's inviter.
    pub(crate) is_inviter: bool,
}

impl Dialer {
    /// Runs until the node stops. `index` is the index of the URL in the builder's list.
    pub(crate) async fn run(self, index: usize, is_quiet: bool, seed: u64) {
        let radio = radio(&self.linker.registry, &self.url);
        let mut pauses = Pauses::new(radio.is_some(), seed);
        let mut last = None;
        loop {
            let began = Instant::now();
            let outcome = match self.attempt(&mut last).await {
                Some(outcome) => outcome,
                None => return,
            };
            if let Outcome::LinkedAlready(name) = outcome {
                self.report(None).await;
                let mut neighbours = self.linker.neighbours.subscribe();
                if neighbours
                    .wait_for(|state| !state.is_linked(&name))
                    .await
                    .is_err()
                {
                    return;
                }
                sleep(pauses.during_outage(NodeErrorKind::Unreachable)).await;
                continue;
            }
            let Outcome::Ended {
                error,
                was_up,
                was_lost,
            } = outcome
            else {
                continue;
            };
            // Reconnect immediately to a process that keeps restarting. Back off if the peer closes
            // our link, as when a second process claims our name.
            let useful_ms = radio.map_or(USEFUL_MS_MIN, |_| RADIO_USEFUL_MS_MIN);
            if was_lost || was_up && began.elapsed() >= Duration::from_millis(useful_ms) {
                pauses.reset();
            }
            let first = !pauses.has_failed();
            let pause = if was_up {
                pauses.after(error.kind())
            } else {
                pauses.during_outage(error.kind())
            };
            // Avoid flooding the log with repeated failures.
            if !is_quiet && (first || !error.kind().is_transient()) {
                warn!(url = %self.url.clone().without_key(), %error, "not connected");
            } else {
                debug!(url = %self.url.clone().without_key(), %error, "not connected");
            }
            self.report(Some(error.to_string())).await;
            if error
                .ending()
                .is_some_and(|ending| (ending.kind, ending.by) == (EndingKind::WrongKey, Party::Us))
            {
                let (url, message) = (self.url.to_string(), Some(error.to_string()));
                self.linker
                    .report_problem(ProblemKind::KeyChanged, url, message)
                    .await;
            }
            let is_refused = !error.kind().is_transient();
            self.linker
                .neighbours
                .send_modify(|state| state.dial_ended(index, Some(error)));
            let Some(radio) = radio else {
                sleep(pause).await;
                continue;
            };
            if is_refused {
                sleep(Duration::from_millis(ANNOUNCE_REPEATS_MS)).await;
            }
            if timeout(pause, radio.hears(&self.url)).await.is_ok() {
                pauses.reset();
            }
        }
    }

    /// Opens one connection, and waits until it ends. Returns `None` if the node stops.
    pub(crate) async fn attempt(&self, last: &mut Option<Arc<Peer>>) -> Option<Outcome> {
        let channel = match self.linker.registry.connect(&self.url).await {
            Ok(channel) => channel,
            Err(error) => {
                let error = NodeError::connecting(error).at(&self.url);
                return Some(Outcome::Ended {
                    error,
                    was_up: false,
                    was_lost: false,
                });
            }
        };
        let is_own_user = channel.medium() == Medium::Local;
        let keys = match self.url.key() {
            Some(key) => vec![key],
            None if is_own_user => Vec::new(),
            None => self.linker.known_keys.at(&self.url).await,
        };
        let side = Side::Connected {
            keys,
            last: last.clone(),
        };
        let (answer_sender, answered) = oneshot::channel();
        let (sender, ended) = oneshot::channel();
        let command = Command::Opened {
            channel,
            scheme: self.url.scheme().to_owned(),
            side,
            dial: Some(Dial {
                url: self.url.to_string(),
                needs_admission: self.is_heard,
                answered: Some(answer_sender),
                ended: sender,
            }),
        };
        self.linker.commands.send(command).await.ok()?;
        if let Ok((peer, tenure)) = answered.await
            && self.remembers_key
        {
            self.remember(peer, tenure, is_own_user).await;
        }
        let DialEnd {
            ending,
            peer,
            was_up,
        } = ended.await.ok()?;
        let key = peer.as_ref().map(|peer| peer.key);
        if let Some(peer) = peer {
            if ending.kind == EndingKind::Duplicate {
                self.linker
                    .neighbours
                    .send_modify(|state| state.dialed(&self.url.to_string(), &peer));
                return Some(Outcome::LinkedAlready(peer.name.clone()));
            }
            if was_up {
                *last = Some(peer);
            }
        }
        let is_loss = matches!(
            ending.kind,
            EndingKind::Lost | EndingKind::Silent | EndingKind::Done
        );
        Some(Outcome::Ended {
            error: self.refused(&ending, key),
            was_up,
            was_lost: was_up && is_loss,
        })
    }

    /// Saves the keys that may answer at the URL from now on. The node's own user may answer with any key. Its key is
    /// saved all the same, so that no other user can take its port.
    async fn remember(&self, peer: Peer, tenure: KeyTenure, is_own_user: bool) {
        let keys = match tenure {
            KeyTenure::Ephemeral if !is_own_user => Vec::new(),
            KeyTenure::Ephemeral | KeyTenure::Lasting => vec![peer.key],
            KeyTenure::Rotating(other) => vec![peer.key, other],
        };
        let known = &self.linker.known_keys;
        known.set(&self.url, &keys, peer.name, &self.linker).await;
    }

    /// Reports in the status why the link is down. `None`: the link is up. The driver clears the problem when an
    /// attempt succeeds.
    async fn report(&self, failure: Option<String>) {
        self.linker
            .report_problem(ProblemKind::LinkDown, self.url.to_string(), failure)
            .await;
    }

    fn refused(&self, ending: &Ending, key: Option<PublicKey>) -> NodeError {
        let url = self.url.clone().without_key();
        let kind = match ending.kind {
            EndingKind::Denied => NodeErrorKind::Denied,
            EndingKind::WrongKey | EndingKind::Myself | EndingKind::BadSignature => {
                NodeErrorKind::WrongPeer
            }
            EndingKind::Version | EndingKind::Missing => NodeErrorKind::WrongProtocol,
            _ => NodeErrorKind::Unreachable,
        };
        let hint = match (ending.kind, ending.by) {
            (EndingKind::Denied, Party::Peer) if self.is_inviter => {
                ": the inviting node refuses this node, so writes to this replica no longer arrive there. Ask its admin \
                 for a new invitation, and use `--join` with the same data directory, which keeps the unsent writes"
            }
            (EndingKind::Denied, Party::Peer) => {
                ": start that node with `--allow KEY` for this key, or run `dhlrs access add` there. If the name is taken, \
                 start this node with another `--name`"
            }
            (EndingKind::Myself, _) if !ending.is_twin() => {
                ": this is the node's own listener; connect to the URL in another node's `ready` line"
            }
            (EndingKind::Denied, Party::Us) => {
                ": this node refuses the peer; to list a key, run `dhlrs access add` here"
            }
            (EndingKind::WrongKey, _) if self.is_inviter => {
                ": if the inviting node has a new key, ask for a new invitation, and use `--join` with the same data directory"
            }
            (EndingKind::WrongKey, _) if let Some(key) = key => &format!(
                ": if that node's `ready` line shows the new key, accept it with ?key={key} in the URL"
            ),
            _ => "",
        };
        NodeError::new(kind, format!("{url}: {ending}{hint}")).with_ending(ending.clone())
    }
}
