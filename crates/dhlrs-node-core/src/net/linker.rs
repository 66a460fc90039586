//! Links and listeners that a running node adds, for programs that find their neighbours themselves.

use std::sync::Arc;

use dhlrs_engine::Engine;
use dhlrs_transport::Registry;
use dhlrs_wire::ProblemKind;
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot, watch};

use crate::error::{NodeError, NodeErrorKind};
use crate::mailbox::command::Command;
use crate::mailbox::neighbours::Neighbours;
use crate::mailbox::principals::Principals;
use crate::net::dialer::{Dialer, Outcome};
use crate::net::known_keys::KnownKeys;
use crate::net::listener::Bound;
use crate::net::transports::UrlParser;

/// Opens links and listeners of a node. Cheap to clone; it does not keep the node alive.
#[doc(hidden)]
#[derive(Clone)]
pub struct Linker {
    pub(crate) registry: Arc<Registry>,
    pub(crate) parse_url: UrlParser,
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) neighbours: Arc<watch::Sender<Neighbours>>,
    pub(crate) admits_remote_peers: bool,
    pub(crate) principals: Arc<Principals>,
    pub(crate) known_keys: Arc<KnownKeys>,
}

impl Linker {
    /// See `Node::dial`.
    pub async fn dial(&self, text: &str) -> NodeError {
        let url = match (self.parse_url)(&self.registry, text) {
            Ok(url) => url,
            Err(error) => return NodeError::connecting(error),
        };
        let linker = self.clone();
        match (Dialer {
            // The members of a cluster dial ever new addresses, each with a key.
            remembers_key: url.key().is_none(),
            url,
            linker,
            is_heard: false,
            is_inviter: false,
        })
        .attempt(&mut None)
        .await
        {
            Some(Outcome::Ended { error, .. }) => error,
            Some(Outcome::LinkedAlready(name)) => {
                let mut neighbours = self.neighbours.subscribe();
                let _ = neighbours.wait_for(|now| !now.is_linked(&name)).await;
                let message = format!("the link to {name} has ended");
                NodeError::new(NodeErrorKind::Unreachable, message)
            }
            None => NodeError::closed(),
        }
    }

    /// Binds a listener. Returns its URL, and the future that accepts connections until it is dropped. With `is_local`,
    /// a listener that other machines can reach is refused.
    ///
    /// # Errors
    ///
    /// The errors of a listener in `NodeBuilder::start`.
    pub async fn listen(
        &self,
        text: &str,
        is_local: bool,
    ) -> Result<(String, BoxFuture<'static, ()>), NodeError> {
        let url = (self.parse_url)(&self.registry, text).map_err(NodeError::listening)?;
        let bound = Bound::bind(
            &self.registry,
            &url,
            self.admits_remote_peers && !is_local,
            &self.principals,
        )
        .await?;
        let (url, listed) = (bound.url().to_string(), bound.url().to_string());
        let describe = move |engine: &mut Engine| engine.describe_listener(listed, None);
        let sent = self.commands.send(Command::With(Box::new(describe)));
        sent.await.map_err(|_| NodeError::closed())?;
        Ok((url, Box::pin(bound.run(self.commands.clone()))))
    }

    /// Calls the engine between two of its inputs. `None`: the node has stopped.
    pub(crate) async fn with<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Engine) -> T + Send + 'static,
    ) -> Option<T> {
        let (sender, result) = oneshot::channel();
        let call = move |engine: &mut Engine| drop(sender.send(call(engine)));
        self.commands
            .send(Command::With(Box::new(call)))
            .await
            .ok()?;
        result.await.ok()
    }

    /// Reports a problem with a URL in the status. `None` clears the problem.
    pub(crate) async fn report_problem(
        &self,
        kind: ProblemKind,
        url: String,
        message: Option<String>,
    ) {
        self.with(move |engine| engine.report_problem(kind, url, message))
            .await;
    }
}

impl std::fmt::Debug for Linker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Linker").finish_non_exhaustive()
    }
}
