//! The listeners and dialers that a node starts with.

use std::path::Path;
use std::sync::Arc;

use dhlrs_engine::Engine;
use dhlrs_identity::PublicKey;
use dhlrs_path::NodeName;
use dhlrs_transport::{Registry, TransportUrl};

use crate::disk::{DataDirectory, names, roster};
use crate::entropy::random_seed;
use crate::error::NodeError;
use crate::mailbox::principals::Principals;
use crate::net::airtime::report_airtime;
use crate::net::dialer::Dialer;
use crate::net::linker::Linker;
use crate::net::listener::Bound;
use crate::net::mesh::Membership;
use crate::net::transports::radio;
use crate::supervisor::Tasks;

/// The transports of a node whose listeners are bound, and accept no connection yet.
pub struct BoundNetwork {
    pub(crate) registry: Arc<Registry>,
    pub(crate) connects: Vec<TransportUrl>,
    listens: Vec<TransportUrl>,
    listeners: Vec<Bound>,
    memberships: Vec<Membership>,
    pub(crate) principals: Arc<Principals>,
    pub(crate) admits_remote_peers: bool,
}

impl BoundNetwork {
    /// Binds a listener for each of `listens`.
    pub async fn bind(
        name: &NodeName,
        principals: Arc<Principals>,
        key: PublicKey,
        registry: Arc<Registry>,
        connects: Vec<TransportUrl>,
        listens: Vec<TransportUrl>,
        admits_remote_peers: bool,
    ) -> Result<Self, NodeError> {
        let mut listeners = Vec::new();
        let mut memberships = Vec::new();
        for url in &listens {
            memberships.extend(Membership::join(&registry, url, name, key));
            listeners.push(Bound::bind(&registry, url, admits_remote_peers, &principals).await?);
        }
        Ok(Self {
            registry,
            connects,
            listens,
            listeners,
            memberships,
            principals,
            admits_remote_peers,
        })
    }

    /// Gives the engine the node's URLs and schemes, and the saved names of its neighbours.
    pub fn introduce(&self, engine: &mut Engine, data: Option<&dyn DataDirectory>) {
        let schemes: Vec<_> = self.registry.schemes().collect();
        engine.describe(self.listen_urls(), &schemes);
        #[cfg(feature = "replicated")]
        if let Some(rows) = data.map(roster::load) {
            engine.recall_roster(rows);
        }
        engine.recall_names(data.map(names::load).unwrap_or_default());
    }

    pub(crate) fn listen_urls(&self) -> impl Iterator<Item = String> {
        self.listeners.iter().map(|bound| bound.url().to_string())
    }

    /// Starts the tasks that open links. Returns the listeners, which start last.
    pub fn dial(
        self,
        outside: &mut Tasks,
        linker: &Linker,
        inviter: Option<&TransportUrl>,
        dir: Option<&Path>,
        is_quiet: bool,
    ) -> Result<Vec<impl Future<Output = ()> + use<>>, NodeError> {
        let of_radio = self
            .connects
            .iter()
            .chain(&self.listens)
            .find(|url| radio(&linker.registry, url).is_some())
            .cloned();
        for (index, url) in self.connects.into_iter().enumerate() {
            let dialer = Dialer {
                is_inviter: inviter == Some(&url),
                url,
                linker: linker.clone(),
                is_heard: false,
                remembers_key: true,
            };
            outside.service("a dialer", dialer.run(index, is_quiet, random_seed()?));
        }
        for membership in self.memberships {
            let dir = dir.map(Path::to_owned);
            outside.service(
                "the discovery in a mesh",
                membership.run(linker.clone(), dir, random_seed()?),
            );
        }
        if let Some(url) = of_radio {
            outside.task("the report of airtime", report_airtime(linker.clone(), url));
        }
        let listeners = self.listeners.into_iter();
        Ok(listeners
            .map(|bound| bound.run(linker.commands.clone()))
            .collect())
    }
}
