//! Finds the other members. This process listens at one of the cluster's addresses, and dials all other addresses.

mod known;
mod lan;
mod peer;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use dhlrs_link::EndingKind;
use dhlrs_node::{Linker, NodeError, NodeErrorKind};
use dhlrs_wire::{Problem, ProblemKind};
use futures_util::future::{BoxFuture, join_all};
use tokio::task::{AbortHandle, JoinError, JoinSet};
use tokio::time::{Instant, sleep};

use crate::config::directory::host_name;
use crate::config::secret::no_secret;
use crate::discovery::known::KnownAddresses;
use crate::discovery::lan::Lan;
use crate::discovery::peer::{Address, PORTS};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::process::Process;
use crate::tasks::status::is_ready;

pub(crate) use crate::discovery::peer::{Peer, listen_url};

/// The time between two look-ups of the peers.
const LOOKUP_TIME: Duration = Duration::from_secs(5);
/// The time between two attempts to link with an address, or to listen.
const RETRY_TIME: Duration = Duration::from_secs(1);
/// The retry interval for an address that led to this process itself, or to another cluster.
const FOREIGN_RETRY_TIME: Duration = Duration::from_secs(10);
/// How long to wait for members on the LAN to answer before bootstrapping a group.
const LAN_BROWSE_TIME: Duration = Duration::from_secs(2);
/// If a process finds another process with the same name within this time after starting, the process stops. After
/// this time it only logs a warning, because the evidence is unauthenticated.
const TWIN_TIME_MAX: Duration = Duration::from_secs(10);

/// A peer, and the result of the last look-up that found any address.
struct Listed {
    peer: Peer,
    addresses: Vec<Address>,
    /// Whether the addresses come from SRV records.
    has_services: bool,
}

pub(crate) struct Discovery {
    process: Arc<Process>,
    linker: Linker,
    peers: Vec<Listed>,
    known: KnownAddresses,
    /// The configured listen URL. `None`: the process listens at one of the peers' addresses.
    listen: Option<String>,
    has_secret: bool,
    began: Instant,
    /// The peer address at which this process listens. `None`: the process is not listening yet.
    own: Option<String>,
    /// Whether no peer had SRV records when this process began to listen.
    has_guessed: bool,
    lan: Option<Lan>,
    dialing: BTreeMap<String, AbortHandle>,
    tasks: JoinSet<ClusterError>,
    /// The last problem that was reported for each peer. The listener's problem is stored under the empty name.
    reported: BTreeMap<String, String>,
}

impl Discovery {
    pub(crate) fn new(
        process: Arc<Process>,
        linker: Linker,
        peers: Vec<Peer>,
        listen: Option<String>,
        has_secret: bool,
    ) -> Self {
        Self {
            process,
            linker,
            peers: peers
                .into_iter()
                .map(|peer| Listed {
                    peer,
                    addresses: Vec::new(),
                    has_services: false,
                })
                .collect(),
            known: KnownAddresses::default(),
            listen,
            has_secret,
            began: Instant::now(),
            own: None,
            has_guessed: false,
            lan: None,
            dialing: BTreeMap::new(),
            tasks: JoinSet::new(),
            reported: BTreeMap::new(),
        }
    }

    /// Runs until an error requires the member to stop.
    pub(crate) async fn run(mut self) -> ClusterError {
        let (mut looked_up, mut listens_since) = (None::<Instant>, None);
        loop {
            if looked_up.is_none_or(|at| at.elapsed() >= LOOKUP_TIME) {
                looked_up = self.look_up().await.then(Instant::now);
            }
            if self.own.is_none()
                && let Err(error) = self.listen().await
            {
                return error;
            }
            self.check_listener();
            self.dial();
            if self.own.is_some() {
                let since = listens_since.get_or_insert_with(Instant::now);
                if self.lan.is_none() || since.elapsed() >= LAN_BROWSE_TIME {
                    self.process.member().allow_founding();
                }
            }
            tokio::select! {
                () = sleep(RETRY_TIME) => {}
                Some(ended) = self.tasks.join_next() => match ended.map_err(JoinError::try_into_panic) {
                    Ok(error) => return error,
                    Err(Ok(panic)) => std::panic::resume_unwind(panic),
                    // The dialer of a forgotten address was aborted.
                    Err(Err(_)) => {}
                },
            }
        }
    }

    /// Resolves the peers' addresses. Returns whether every peer has an address.
    async fn look_up(&mut self) -> bool {
        let found = join_all(
            self.peers
                .iter_mut()
                .map(|listed| listed.peer.look_up(&mut listed.has_services)),
        )
        .await;
        let mut problems = Vec::new();
        for (listed, found) in self.peers.iter_mut().zip(found) {
            let peer = &listed.peer;
            match found {
                Ok(found) => listed.addresses = found,
                // The name of a LAN need not be in DNS.
                Err(_) if peer.is_lan() => {}
                Err(why) => {
                    problems.push((peer.to_string(), format!("cannot resolve {peer}: {why}")))
                }
            }
        }
        let is_complete = problems.is_empty();
        for (peer, problem) in problems {
            self.report_once(peer, problem);
        }
        if self.has_guessed_wrongly() {
            self.own = None;
        }
        is_complete
    }

    /// Whether this process listens on the default port, but SRV records have since specified other ports. The process
    /// then also listens on a port from the records.
    fn has_guessed_wrongly(&self) -> bool {
        let is_usual = |url: &str| url.ends_with(&format!(":{}", PORTS.start()));
        let mut addresses = self.peers.iter().flat_map(|listed| &listed.addresses);
        self.has_guessed
            && self.listen.is_none()
            && self.lan.is_none()
            && self.own.as_deref().is_some_and(is_usual)
            && !addresses.any(|address| is_usual(&address.url()))
    }

    fn report_once(&mut self, subject: String, problem: String) {
        if self.reported.get(&subject) != Some(&problem) {
            self.process.warn(&problem);
            self.reported.insert(subject, problem);
        }
    }

    /// Tries to listen at each candidate in turn.
    async fn listen(&mut self) -> Result<(), ClusterError> {
        let is_lan = self.peers.iter().any(|listed| listed.peer.is_lan());
        let addresses = || self.peers.iter().flat_map(|listed| &listed.addresses);
        let is_remote = |address: &Address| {
            address
                .socket()
                .is_some_and(|socket| !socket.ip().is_loopback())
        };
        let is_beyond = is_lan || addresses().any(is_remote);
        if is_beyond && !self.has_secret {
            return Err(no_secret());
        }
        // A peer without an address may be on another machine.
        let is_unknown = self.peers.iter().any(|listed| listed.addresses.is_empty());
        let everywhere = is_beyond || is_unknown && self.has_secret;
        let candidates: Vec<Address> = match &self.listen {
            Some(url) => vec![Address::Url(url.clone())],
            None if is_lan => PORTS
                .map(|port| Address::Socket((Ipv4Addr::UNSPECIFIED, port).into()))
                .collect(),
            None => addresses().cloned().collect(),
        };
        let mut last_error = None;
        for candidate in &candidates {
            let url = match candidate.socket() {
                None => candidate.url(),
                // Binding tests whether the address belongs to this machine.
                Some(socket) if TcpListener::bind(socket).is_err() => continue,
                Some(socket) if everywhere => candidate.url_at(on_all_interfaces(socket)),
                Some(socket) => candidate.url_at(socket),
            };
            match self.linker.listen(&url, !self.has_secret).await {
                Ok((bound, accepting)) => {
                    return self.listens(candidate, &bound, accepting, is_lan);
                }
                Err(error) if error.kind() == NodeErrorKind::NotLoopbackWithoutAllow => {
                    return Err(no_secret());
                }
                Err(error)
                    if matches!(
                        error.kind(),
                        NodeErrorKind::PortTaken | NodeErrorKind::Listen
                    ) =>
                {
                    last_error = Some(error.to_string());
                }
                Err(error) => return Err(error.into()),
            }
        }
        let listed: Vec<String> = candidates.iter().take(3).map(Address::url).collect();
        let why = match last_error.filter(|_| self.listen.is_some()) {
            Some(error) => error,
            None if listed.is_empty() => {
                "cannot listen: no peer resolves to an address. Check the peers, or set $DHLRS_LISTEN"
                    .to_owned()
            }
            None => format!(
                "cannot listen: no address of the peers ({}{}) is free on this machine. Add a peer address, or set $DHLRS_LISTEN",
                listed.join(", "),
                if candidates.len() > listed.len() {
                    ", …"
                } else {
                    ""
                }
            ),
        };
        self.report_once(String::new(), format!("{why}; trying again"));
        Ok(())
    }

    fn listens(
        &mut self,
        candidate: &Address,
        bound: &str,
        accepting: BoxFuture<'static, ()>,
        is_lan: bool,
    ) -> Result<(), ClusterError> {
        self.tasks.spawn(async move {
            accepting.await;
            ClusterError::new(
                ClusterErrorKind::Closed,
                "the listener of this member has stopped",
            )
        });
        let own = match candidate {
            Address::Socket(_) | Address::Hosted(..) => candidate.url(),
            Address::Url(_) => bound.to_owned(),
        };
        if is_lan {
            self.lan = Some(Lan::join(
                &self.process.name,
                self.process.member().id(),
                bound,
            )?);
        }
        let host = format!("//{}:", host_name());
        for shard in self.process.shards() {
            shard
                .member
                .set_address(own.replace("//0.0.0.0:", &host).replace("//[::]:", &host));
        }
        self.process.address.send_replace(Some(own.clone()));
        self.own = Some(own);
        self.has_guessed = !self.peers.iter().any(|listed| listed.has_services);
        Ok(())
    }

    /// Warns if the configured listener is at no peer's address. That is valid if this member dials all others, so the
    /// status shows it only while no member is linked.
    fn check_listener(&mut self) {
        let (Some(listen), Some(bound)) = (self.listen.as_deref(), self.own.as_deref()) else {
            return;
        };
        let may_lead_here = |listed: &Listed| {
            let mut addresses = listed.addresses.iter();
            listed.peer.is_lan()
                || listed.addresses.is_empty()
                || addresses.any(|address| address.leads_to(bound) || address.url() == listen)
        };
        let status = self.process.member().status();
        let is_astray = status.size > 1 && !self.peers.iter().any(may_lead_here);
        let message =
            format!("this member listens at {bound}, which is not in its list of peer addresses");
        let remedy = "add that address to --peer at all members, or remove --listen, $DHLRS_LISTEN or `listen` in the configuration file";
        let problem = (is_astray && status.linked == 0).then(|| Problem {
            remedy: remedy.to_owned(),
            ..Problem::new(ProblemKind::ListenerDown, &message)
        });
        self.process
            .show_problems(ProblemKind::ListenerDown, problem.into_iter());
        if is_astray {
            self.report_once(
                String::new(),
                format!("{message}: if the others cannot find it, {remedy}"),
            );
        }
    }

    /// Keeps one dialling task for each address. Stopping a task does not close its link.
    fn dial(&mut self) {
        let on_lan = self.lan.as_mut().map(Lan::addresses).unwrap_or_default();
        let addresses = self
            .peers
            .iter()
            .flat_map(|listed| &listed.addresses)
            .chain(&on_lan);
        let status = self.process.member().status();
        let is_whole = is_ready(&status) && status.voters_alive >= status.size;
        self.known
            .update(Instant::now(), addresses.map(Address::url), is_whole);
        let urls = self
            .known
            .urls()
            .filter(|url| Some(*url) != self.own.as_ref());
        // Without a listener, the check for the secret has not passed yet.
        let urls: BTreeSet<String> = urls
            .filter(|_| self.own.is_some() || self.has_secret)
            .cloned()
            .collect();
        for (_, task) in self.dialing.extract_if(.., |url, _| !urls.contains(url)) {
            task.abort();
        }
        for url in urls {
            self.dialing.entry(url).or_insert_with_key(|url| {
                self.tasks.spawn(keep_linked(
                    self.process.clone(),
                    self.linker.clone(),
                    url.clone(),
                    self.began,
                ))
            });
        }
    }
}

fn on_all_interfaces(socket: SocketAddr) -> SocketAddr {
    let any: IpAddr = match socket {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    SocketAddr::new(any, socket.port())
}

/// Links with the member at this address, whichever of the cluster's keys it has. Returns when the link has ended.
async fn dial_member(process: &Process, linker: &Linker, url: &str) -> NodeError {
    let error = linker.dial(&format!("{url}?key={}", process.key)).await;
    let has_other_key = error
        .ending()
        .is_some_and(|ending| ending.kind == EndingKind::WrongKey);
    match process.other_key.filter(|_| has_other_key) {
        Some(key) => linker.dial(&format!("{url}?key={key}")).await,
        None => error,
    }
}

/// Dials an address whenever there is no link to it. Returns only if the member must stop.
async fn keep_linked(
    process: Arc<Process>,
    linker: Linker,
    url: String,
    began: Instant,
) -> ClusterError {
    let mut reported = None;
    // A name has only 16 bits of the member id, so one in 65,536 pairs of members on one host draws the same name.
    let twin = format!(
        "the process at {url} has the same name as this process. Probably one of their directories is a copy of the \
         other: delete the copy, and start both again. If neither is a copy, both drew the same name by chance: delete \
         the directory of the member that has not joined yet"
    );
    loop {
        let error: NodeError = dial_member(&process, &linker, &url).await;
        let ending = error.ending().map(|ending| ending.kind);
        let is_twin = error.ending().is_some_and(dhlrs_link::Ending::is_twin);
        if is_twin && began.elapsed() < TWIN_TIME_MAX {
            // Either process may be the clone. Give the other process time to dial this member, so that it detects the
            // duplicate too.
            sleep(RETRY_TIME * 2).await;
            return ClusterError::new(ClusterErrorKind::Storage, twin);
        }
        let problem = match (ending, error.kind()) {
            (_, NodeErrorKind::BadUrl | NodeErrorKind::UnknownScheme | NodeErrorKind::Closed) => {
                return error.into();
            }
            _ if is_twin => Some(twin.clone()),
            (Some(EndingKind::Myself), _) | (_, NodeErrorKind::Unreachable) => None,
            (Some(EndingKind::WrongKey | EndingKind::Denied), _) => Some(format!(
                "the process at {url} has a different secret, or is not a member of this cluster. Without \
                 $DHLRS_SECRET, all members must run as one user, on Linux"
            )),
            _ => Some(error.to_string()),
        };
        if let Some(problem) = problem.filter(|problem| reported.as_ref() != Some(problem)) {
            process.warn(reported.insert(problem));
        }
        sleep(match error.kind() {
            NodeErrorKind::Unreachable => RETRY_TIME,
            _ => FOREIGN_RETRY_TIME,
        })
        .await;
    }
}
