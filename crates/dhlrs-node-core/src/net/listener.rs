//! Listeners: bound when the node starts, accepting until it stops.

use dhlrs_engine::Engine;
use dhlrs_link::{Medium, Side};
use dhlrs_transport::{Listener, Registry, TransportErrorKind, TransportUrl};
use tokio::sync::mpsc;
use tokio::time::{Duration, sleep};
use tracing::{debug, warn};

use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::Command;
use crate::mailbox::principals::Principals;

/// The pause after a failed accept, so that a broken listener does not spin.
const FAILED_ACCEPT_PAUSE_MS: u64 = 10;

pub(crate) struct Bound {
    listener: Box<dyn Listener>,
}

impl Bound {
    pub(crate) async fn bind(
        registry: &Registry,
        url: &TransportUrl,
        admits_remote_peers: bool,
        principals: &Principals,
    ) -> Result<Self, NodeError> {
        let listener = registry.listen(url).await;
        let listener = listener.map_err(|error| NodeError::listening(error).at(url))?;
        if !listener.is_local() && !admits_remote_peers {
            let others = match url.scheme() {
                "rns" => Some("node of the mesh"),
                // Only the URL of a broker has a path.
                _ => (url.path().len() > 1).then_some("client of the broker"),
            };
            let message = match others {
                Some(other) => format!(
                    "{url} can be reached by every {other}, and no key is allowed to connect: add `NodeBuilder::allow` for each \
                     peer, or `NodeBuilder::allow_any`"
                ),
                None => format!(
                    "{url} can be reached from other machines, and no key is allowed to connect: add `NodeBuilder::allow` or \
                     `NodeBuilder::access_file`, or listen at 127.0.0.1"
                ),
            };
            return Err(NodeError::new(
                NodeErrorKind::NotLoopbackWithoutAllow,
                message,
            ));
        }
        if listener.is_local() && !principals.requires_auth {
            principals.add_open_listener(listener.url().to_string());
        }
        Ok(Self { listener })
    }

    pub(crate) fn url(&self) -> &TransportUrl {
        self.listener.url()
    }

    /// Accepts connections until the node stops.
    pub(crate) async fn run(self, commands: mpsc::Sender<Command>) {
        let mut is_listening = true;
        loop {
            let accepted = tokio::select! {
                accepted = self.listener.accept() => accepted,
                () = self.listener.changed(is_listening) => {
                    is_listening = !is_listening;
                    let failure = (!is_listening).then(|| "its broker or daemon is unreachable".to_owned());
                    if commands.send(self.report(failure)).await.is_err() {
                        return;
                    }
                    continue;
                }
            };
            let channel = match accepted {
                Ok(channel) => channel,
                Err(error) if error.kind() == TransportErrorKind::Closed => {
                    warn!(url = %self.url(), %error, "the listener has stopped");
                    return;
                }
                Err(error) if error.kind() == TransportErrorKind::Unavailable => {
                    debug!(url = %self.url(), %error, "a connection could not be accepted");
                    sleep(Duration::from_millis(FAILED_ACCEPT_PAUSE_MS)).await;
                    continue;
                }
                Err(error) => {
                    if commands.send(Command::TurnedAway(error)).await.is_err() {
                        return;
                    }
                    continue;
                }
            };
            // A container's port forwarder can connect to a listener on all addresses as the container's own user.
            let open = self.listener.is_local() && channel.medium() == Medium::Local;
            let side = Side::Accepted { open };
            if commands
                .send(Command::Opened {
                    channel,
                    scheme: self.url().scheme().to_owned(),
                    side,
                    dial: None,
                })
                .await
                .is_err()
            {
                return;
            }
        }
    }

    /// Returns the command that reports the listener's state in the status. A `failure` of `None` means that the
    /// listener works.
    fn report(&self, failure: Option<String>) -> Command {
        let url = self.url().to_string();
        Command::With(Box::new(move |engine: &mut Engine| {
            engine.describe_listener(url, failure)
        }))
    }
}
