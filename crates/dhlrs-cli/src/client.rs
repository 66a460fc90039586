//! The client-only node that a command uses: its name, its key and its connection.

pub(crate) mod brokers;
pub mod identity_file;
pub(crate) mod names;
pub(crate) mod reports;

use std::error::Error;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use dhlrs::cluster::{host_name, identity_of_secret};
use dhlrs::transport::TransportUrl;
use dhlrs::websocket::{Pem, WebSocketTransport};
use dhlrs::{Identity, Node, NodeError, NodeErrorKind, NodeHandle, StoreGroup, StoreHandle};
use dhlrs_link::EndingKind;
use dhlrs_path::{Address, NodeName};
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{AdminReply, AdminRequest, KeyLine, StorePrefix};

use crate::command::{ClientArgs, URL_VARIABLE, named_url};
use crate::error::refusal::{is_broker, unexpected_reply};
use crate::error::{Failure, FailureKind};
use crate::output::notes::remark;
use crate::output::progress::show_waiting;
use crate::values::target::{NODE_NAME_HINT, PathTarget, StoreTarget};

/// The time allowed for closing the connection gracefully.
pub(crate) const GOODBYE_MS_MAX: u64 = 1_000;

/// How long a refused connection is retried: long enough for a node that has just been launched to start listening.
const REFUSED_MS_MAX: u64 = 500;

/// The time after which a broker transport reports that the target node is not listening. The default `--timeout` is
/// equally long, so a command waits an extra `BROKER_LOGIN` to receive the transport's more specific error.
const BROKER_ATTEMPT: Duration = Duration::from_secs(5);
const BROKER_LOGIN: Duration = Duration::from_secs(2);

/// The time after which the Reticulum transport reports that there is no route to the peer, or no response from it.
const MESH_ATTEMPT: Duration = Duration::from_secs(20);

/// The environment variable with the secret of a cluster.
const SECRET_VARIABLE: &str = "DHLRS_SECRET";

/// A connected client.
#[derive(Debug)]
pub(crate) struct Client {
    node: Node,
    via: NodeName,
    timeout: Duration,
    /// The time at which the client began to connect.
    begun: Instant,
}

impl Client {
    /// Connects to the `--via` node within `--timeout`. A refused connection is retried only briefly, unless `waits` is set.
    pub(crate) async fn connect(
        args: &ClientArgs,
        waits: bool,
        json: bool,
    ) -> Result<Self, Failure> {
        let begun = Instant::now();
        let mut builder = Node::builder(name()?)
            .client(true)
            .patience(args.timeout, show_waiting)
            .identity(identity(args, json)?);
        let urls: Vec<&str> = args.via.iter().flat_map(|urls| split_urls(urls)).collect();
        for url in &urls {
            builder = builder.connect(*url);
        }
        let via = args.via.join(",");
        if let Some(file) = &args.tls_ca {
            builder = builder.web_socket(trusting(file)?);
        }
        let credentials = brokers::credentials(args.credentials.as_deref())?;
        builder = brokers::register(builder, &credentials, args.tls_ca.as_deref())?;
        let not_reached = |cause| not_reached(cause, &via, args);
        let node = builder.start().await.map_err(not_reached)?;
        let moment = Duration::from_millis(REFUSED_MS_MAX);
        let limit = match args.timeout >= BROKER_ATTEMPT {
            true if is_in_mesh(&via) => args.timeout.max(MESH_ATTEMPT),
            true if is_at_broker(&via) => args.timeout.max(BROKER_ATTEMPT + BROKER_LOGIN),
            _ => args.timeout,
        };
        let first = match waits {
            true => limit,
            false => limit.min(moment),
        };
        let via = match node.connected(first).await {
            // If several URLs are given, this error concerns only the first URL, so keep trying to connect.
            Err(cause) if first < limit && !(is_refused(&cause) && urls.len() == 1) => {
                if is_full(&cause) {
                    remark(
                        "node_full",
                        cause.message(),
                        "waiting for a free connection slot, until --timeout expires",
                        json,
                    );
                }
                node.connected(limit.saturating_sub(first)).await
            }
            reached => reached,
        };
        let via = via.map_err(not_reached)?;

        Ok(Self {
            node,
            via,
            timeout: args.timeout,
            begun,
        })
    }

    pub(crate) const fn node(&self) -> &Node {
        &self.node
    }

    /// The name of the node at `--via`.
    pub(crate) const fn via(&self) -> &NodeName {
        &self.via
    }

    pub(crate) const fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns the remaining part of `--timeout`, which started when the client began to connect.
    pub(crate) fn time_left(&self) -> Duration {
        self.timeout.saturating_sub(self.begun.elapsed())
    }

    /// Returns a handle to the store, with `//STORE` expanded to its full address.
    pub(crate) fn store(&self, target: &StoreTarget) -> StoreHandle {
        self.node.remote(&target.at(&self.via))
    }

    /// Returns a handle to the stores with a prefix, at the node of `target`.
    pub(crate) fn group(&self, target: &StoreTarget, prefix: &StorePrefix) -> StoreGroup {
        let node = target.at(&self.via).node().clone();
        NodeHandle::from(&self.node).group(node, prefix.clone(), None)
    }

    /// Rewrites a cluster's `//STORE` as `CLUSTER/any/STORE`, for commands that must survive the failure of one member.
    pub(crate) async fn at_any_member(&self, target: &StoreTarget) -> StoreTarget {
        let mut target = target.clone();
        let status = tokio::time::timeout(self.timeout, self.node.status_of(Some(&self.via)));
        if target.node.is_none()
            && let Ok(Ok(status)) = status.await
            && status
                .stores
                .iter()
                .any(|store| store.name == target.store.as_str() && store.authority == "strong")
            && let Ok(here) = self.node.status_of(None).await
        {
            let mut names = here.routes.into_iter().map(|route| route.node);
            let cluster = status
                .stores
                .iter()
                .filter(|store| store.authority == "strong")
                .map(|store| store.name.as_str())
                .min();
            target.node =
                names.find(|name| name.process() == "any" && Some(name.machine()) == cluster);
        }
        target
    }

    /// Returns the target's complete address, expanding `//STORE` with the name of the `--via` node.
    pub(crate) fn address(&self, target: &PathTarget) -> Address {
        target.store.at(&self.via).at(target.path.clone())
    }

    /// Sends an admin request to the `--via` node.
    pub(crate) async fn administer(&self, request: AdminRequest) -> Result<AdminReply, Failure> {
        let answer = NodeHandle::from(&self.node)
            .administer(&self.via, request, self.timeout)
            .await;
        answer.map_err(|cause| match cause.refusal() {
            _ if cause.outcome_unknown() => {
                Failure::from(cause).hint("run the command again: it is safe to retry")
            }
            Some(RefusalKind::Exists | RefusalKind::Missing | RefusalKind::Invalid) => {
                Failure::from(cause)
                    .hint("`dhlrs status` shows the stores and problems of the node, and its --access file lists the keys")
            }
            _ => cause.into(),
        })
    }

    /// Fetches the lines of the node's access file.
    pub(crate) async fn access_lines(&self) -> Result<Vec<KeyLine>, Failure> {
        match self.administer(AdminRequest::List).await? {
            AdminReply::Lines(lines) => Ok(lines),
            _ => Err(unexpected_reply()),
        }
    }

    /// Closes the connection gracefully. Acknowledged writes are safe even if closing fails.
    pub(crate) async fn close(self) {
        let limit = Duration::from_millis(GOODBYE_MS_MAX);
        let _ = tokio::time::timeout(limit, self.node.shutdown()).await;
    }
}

/// Returns `$DHLRS_SECRET`, unless it is empty or the user has specified an identity file.
fn cluster_secret(args: &ClientArgs) -> Option<String> {
    let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let is_named = args.identity.is_some() || is_set(identity_file::IDENTITY_VARIABLE);
    let secret = std::env::var(SECRET_VARIABLE).ok();
    secret.filter(|secret| !(is_named || secret.trim().is_empty()))
}

/// Returns the client's identity, which is derived from the cluster secret or read from a file.
fn identity(args: &ClientArgs, json: bool) -> Result<Identity, Failure> {
    if let Some(secret) = cluster_secret(args) {
        return identity_of_secret(&secret)
            .map_err(|cause| Failure::from(cause).at(format_args!("${SECRET_VARIABLE}")));
    }
    let key = identity_file::of_user(args.identity.as_deref(), json)?;
    Ok(Identity::from_seed(key.to_bytes()))
}

/// Whether the URL is a loopback listener, reachable only from this machine.
pub(crate) fn is_on_loopback(url: &TransportUrl) -> bool {
    let is_here = url.host() == "localhost"
        || url
            .host()
            .parse()
            .is_ok_and(|address: IpAddr| address.is_loopback());
    is_here && !is_broker(url) && url.scheme() != "rns"
}

/// Splits a list at each comma that is followed by a URL scheme. Other commas belong to a URL.
pub(crate) fn split_urls(mut list: &str) -> Vec<&str> {
    let begins_url = |rest: &str| {
        let scheme = rest
            .trim_start()
            .split_once("://")
            .map_or("", |(scheme, _)| scheme);
        !scheme.is_empty()
            && scheme
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || c == '+')
    };
    let mut urls = Vec::new();
    while let Some((at, _)) = list
        .match_indices(',')
        .find(|(at, _)| begins_url(&list[at + 1..]))
    {
        urls.push(list[..at].trim());
        list = &list[at + 1..];
    }
    urls.push(list.trim());
    urls
}

fn is_at_broker(via: &str) -> bool {
    split_urls(via)
        .iter()
        .any(|url| url.parse().is_ok_and(|url| is_broker(&url)))
}

fn is_in_mesh(via: &str) -> bool {
    split_urls(via).iter().any(|url| url.starts_with("rns://"))
}

fn is_full(cause: &NodeError) -> bool {
    cause
        .ending()
        .is_some_and(|ending| ending.kind == EndingKind::Busy)
}

// Whether the connection was refused because nothing listens on the port.
fn is_refused(cause: &NodeError) -> bool {
    let first: &(dyn Error + 'static) = cause;
    std::iter::successors(Some(first), |&error| error.source())
        .find_map(|error| error.downcast_ref::<io::Error>())
        .is_some_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

// Adds the URL to a connection error that does not mention it. Also says if the URL came from `$DHLRS_URL`.
fn not_reached(cause: NodeError, via: &str, args: &ClientArgs) -> Failure {
    let is_full = is_full(&cause);
    let is_unreachable = cause.kind() == NodeErrorKind::Unreachable && !is_full;
    let is_denied = cause.kind() == NodeErrorKind::Denied && cause.ending().is_some();
    let mut failure = Failure::from(cause);
    if is_denied && via.parse().is_ok_and(|url| is_on_loopback(&url)) {
        failure = failure.hint(
            "`dhlrs key` prints your key. Ask an admin to list it with `dhlrs access add`, or start the node with \
             `--allow KEY`. Without an access file, a listener on loopback also admits the user who runs the node, \
             on Linux and not through a proxy");
    }
    if is_denied && cluster_secret(args).is_some() {
        let hint = format!(
            "this command derives its key from ${SECRET_VARIABLE}, which must equal the cluster's secret. To connect \
             to a /link URL or to a node outside the cluster, unset the variable; {}",
            failure.hint_text().unwrap_or_default()
        );
        failure = failure.hint(hint);
    }
    if is_full {
        failure = failure.hint("try again later, or raise --links-max at that node; you can still read its status over HTTP, at /status");
    }
    if is_at_broker(via) && is_unreachable {
        failure = failure.hint(
            "check that the broker runs, and that a node was started with --listen and the same /REALM/NAME",
        );
    }
    if is_in_mesh(via) && is_unreachable {
        failure = failure.hint(
            "check that rnsd runs as a transport node, and that the node was started with --listen rns://…; over a \
             radio link, use --timeout 5m",
        );
    }
    // Never print a URL that contains `@`: it is invalid, and may include a password.
    if !failure.to_string().contains(via) && !via.contains('@') {
        failure = failure.at(via);
    }
    match named_url().is_some_and(|url| url == via) {
        true => failure.at(format_args!("${URL_VARIABLE}")),
        false => failure,
    }
}

/// Builds a WebSocket transport that trusts only the certificate authorities in this file.
pub(crate) fn trusting(file: &Path) -> Result<WebSocketTransport, Failure> {
    WebSocketTransport::builder()
        .tls_ca(Pem::file(file))
        .build()
        .map_err(tls_failure)
}

/// Converts a certificate or key error to a `Failure` with a hint.
pub(crate) fn tls_failure(cause: dhlrs::transport::TransportError) -> Failure {
    Failure::new(FailureKind::File, cause.to_string())
        .hint(
            "--tls-cert, --tls-key and --tls-ca need matching PEM files; `dhlrs serve --help` shows how to create \
             them",
        )
        .caused_by(cause)
}

// Generates a random node name, so that the names of clients on the same machine do not collide.
fn name() -> Result<NodeName, Failure> {
    let bytes = random_bytes("the client's name")?;
    let process = format!("cli-{:016x}", u64::from_be_bytes(bytes));
    node_name(&host_name(), &process)
}

pub(crate) fn random_bytes<const N: usize>(purpose: &str) -> Result<[u8; N], Failure> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|cause| {
        Failure::new(
            FailureKind::Identity,
            format!("cannot get random bytes from the system for {purpose}: {cause}"),
        )
        .hint("check that /dev/urandom exists")
    })?;
    Ok(bytes)
}

/// Builds and validates a node name.
pub(crate) fn node_name(machine: &str, process: &str) -> Result<NodeName, Failure> {
    NodeName::new(machine, process).map_err(|cause| {
        Failure::new(
            FailureKind::Usage,
            format!("{machine}/{process} is not a valid node name: {cause}"),
        )
        .hint(NODE_NAME_HINT)
        .caused_by(cause)
    })
}

/// The minimum time for which an interrupted transfer is retried, even if `--timeout` is shorter.
const PATIENCE_MS_MIN: u64 = 30_000;

/// Returns how long an attachment transfer may stall before the command fails.
pub(crate) fn patience(client: &Client) -> Duration {
    client.timeout().max(Duration::from_millis(PATIENCE_MS_MIN))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_comma_before_a_scheme_parts_urls() {
        let urls = super::split_urls("ws://proxy/a,b, tcp://b:1,nats+tls://u:p,w@c");
        assert_eq!(urls, ["ws://proxy/a,b", "tcp://b:1", "nats+tls://u:p,w@c"]);
    }
}
