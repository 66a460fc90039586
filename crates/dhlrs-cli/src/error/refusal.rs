//! Exit codes and hints for the refusals and errors of a node.

use dhlrs::transport::{TransportError, TransportErrorKind, TransportUrl};
use dhlrs::{Error, ErrorKind, NodeError, NodeErrorKind};
use dhlrs_link::EndingKind;
use dhlrs_wire::{Refusal, RefusalCause, RefusalKind};

use crate::error::{Exit, Failure, FailureKind};

/// The hint for a write whose outcome is unknown.
pub(crate) const OUTCOME_UNKNOWN_HINT: &str =
    "the write may or may not have been applied: read the address before you retry the write";

/// The hint for a node's response that this program does not understand.
pub(crate) const OTHER_VERSION_HINT: &str =
    "the node may have another version: compare `dhlrs status` with `dhlrs version`";

/// Converts an error from `log` or from a read with `--at`. The hint suggests a longer timeout, because a plain retry would queue
/// behind the read that timed out.
pub(crate) fn history_failure(error: Error) -> Failure {
    if error.refusal() != Some(RefusalKind::Timeout) {
        return error.into();
    }
    Failure::from(error)
        .hint("a node can need minutes to replay a long history: run the command again with --timeout 10m")
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Error::from(refusal).into()
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let message = error.message().to_owned();
        let failure = match error.kind() {
            _ if error.outcome_unknown() => {
                Self::new(FailureKind::OutcomeUnknown, message).hint(OUTCOME_UNKNOWN_HINT)
            }
            ErrorKind::Refused(kind) => {
                let failure = Self::new(FailureKind::Refused(kind), message);
                match hint(kind, error.refusal_cause()) {
                    Some(hint) => failure.hint(hint),
                    None => failure,
                }
            }
            ErrorKind::BadPath => Self::new(FailureKind::BadAddress, message).hint(ESCAPE_HINT),
            ErrorKind::BadEvent => Self::new(FailureKind::Usage, message)
                .hint("choose your own event kind, such as till.count, or send a smaller payload"),
            ErrorKind::Io => Self::new(FailureKind::File, message)
                .hint("check that the disk has space and that no other program is changing the file, then run the command again"),
            ErrorKind::Closed => Self::new(FailureKind::Unreachable, message).hint("try again"),
            _ => Self::new(FailureKind::Bug, message).hint(OTHER_VERSION_HINT),
        };
        failure.caused_by(error)
    }
}

impl From<NodeError> for Failure {
    fn from(error: NodeError) -> Self {
        let failure = Self::new(FailureKind::Node(error.kind()), error.message());
        let failure = match node_hint(error.kind()) {
            _ if is_refused_by_broker(&error) => failure.hint(
                "check --credentials FILE, --tls-ca FILE, and the rights and settings that docs/guides/transports.md lists for the broker",
            ),
            _ if error.ending().is_some_and(|ending| ending.kind == EndingKind::Version) => {
failure.hint("use the same version of dhlrs at both ends; CHANGELOG.md has the steps of an upgrade")
}
// This process rejected the server's TLS certificate before sending its own key.
            _ if is_of_certificate(&error) => {
                failure.hint(
                    "trust the node's certificate authority with --tls-ca FILE, or replace its certificate; \
                     `dhlrs serve --help` shows how to make one",
                )
            }
            Some(hint) => failure.hint(hint),
            None => failure,
        };
        failure.caused_by(error)
    }
}

fn is_refused_by_broker(error: &NodeError) -> bool {
    use TransportErrorKind::{Denied, Unsupported};
    let source = error.get_ref().and_then(|source| source.downcast_ref());
    let is_refusal =
        source.is_some_and(|cause: &TransportError| matches!(cause.kind(), Denied | Unsupported));
    is_refusal && error.url().is_some_and(is_broker)
}

fn is_of_certificate(error: &NodeError) -> bool {
    let source = error.get_ref();
    let is_of_transport = source.is_some_and(|source| source.is::<TransportError>());
    error.kind() == NodeErrorKind::Denied && is_of_transport
}

/// Returns the exit code when a node cannot start or cannot reach any peer.
pub(crate) const fn node_exit(kind: NodeErrorKind) -> Exit {
    match kind {
        NodeErrorKind::BadUrl
        | NodeErrorKind::UnknownScheme
        | NodeErrorKind::Transport
        | NodeErrorKind::Config
        | NodeErrorKind::Access
        | NodeErrorKind::Identity => Exit::Usage,
        NodeErrorKind::Unreachable | NodeErrorKind::WrongProtocol | NodeErrorKind::Closed => {
            Exit::Unreachable
        }
        _ => Exit::Refused,
    }
}

const fn node_hint(kind: NodeErrorKind) -> Option<&'static str> {
    Some(match kind {
        NodeErrorKind::PortTaken => {
            "choose another address with --listen (port 0 picks a free port); in a broker URL, choose another NAME"
        }
        NodeErrorKind::Listen => "choose an address of this machine with --listen URL",
        NodeErrorKind::BadUrl => {
            "write ws://HOST:PORT, tcp://HOST:PORT, nats://HOST/REALM/NAME or rns://HOST:PORT/ADDRESS, and ?key=KEY if you know the key; --listen needs an address of this machine"
        }
        NodeErrorKind::UnknownScheme => {
            "write a URL such as ws://127.0.0.1:7411, as in a node's first `ready` line; HTTP is served by `serve --http HOST:PORT`"
        }
        NodeErrorKind::NotLoopbackWithoutAllow => {
            "add --allow KEY for each node and user that may connect; `dhlrs key` prints the key of a user"
        }
        NodeErrorKind::Transport => "check --tls-cert, --tls-key and --tls-ca",
        NodeErrorKind::Locked => {
            "stop that process; a second `serve` needs its own --name or --data, or --memory"
        }
        NodeErrorKind::NotWritable => {
            "give this user write permission for the directory; `serve` can also use another directory with --data, or none with --memory"
        }
        NodeErrorKind::DiskFull => "free some space on that disk, then start again",
        NodeErrorKind::VersionTooNew => {
            "start the node with the newer version of dhlrs that wrote the directory"
        }
        NodeErrorKind::Corrupt => {
            "`dhlrs verify DIR` shows the damage. If a power cut has damaged the end of a log, `dhlrs verify --cut \
             DIR` removes that part. Otherwise, restore the whole directory from a backup, and start with --restored"
        }
        NodeErrorKind::Storage => {
            "check the disk and that path; `serve` can also use another directory with --data"
        }
        NodeErrorKind::Identity => {
            "the file `identity` is in the --data directory. If it is damaged, restore it from a backup. Without it, the \
             node generates a new key, and cannot open the replicated stores that it has written to"
        }
        NodeErrorKind::Config => {
            "check --store, --check, --resolve, --forward, --publish and --consume"
        }
        NodeErrorKind::Access => {
            "each line of --access FILE must be `KEY[=NAME] read|write|admin [nodes] [STORE[/PATH]]...`"
        }
        NodeErrorKind::Invitation => {
            "`dhlrs invite` at the inviting node prints a new invitation, and `dhlrs access list` shows the keys listed there"
        }
        NodeErrorKind::Unreachable => {
            "is a node running there? Start one with `dhlrs serve`, or specify another with --via URL"
        }
        NodeErrorKind::Denied => {
            "run `dhlrs access add` at that node, or start it with `dhlrs serve --allow KEY` for all stores; `dhlrs key` prints your key"
        }
        NodeErrorKind::WrongPeer => {
            "compare the key in the URL with the key in the node's `ready` line"
        }
        NodeErrorKind::WrongProtocol => {
            "check that the URL belongs to a dhlrs node; a node prints its URL in its `ready` line"
        }
        _ => return None,
    })
}

/// Returns the exit code for a refusal of a request that is known not to have been applied.
pub(crate) const fn exit(kind: RefusalKind) -> Exit {
    match kind {
        RefusalKind::Missing => Exit::Missing,
        RefusalKind::NoRoute
        | RefusalKind::Timeout
        | RefusalKind::Unavailable
        | RefusalKind::Overloaded
        | RefusalKind::NoBlob
        | RefusalKind::SnapshotExpired => Exit::Unreachable,
        _ => Exit::Refused,
    }
}

fn hint(kind: RefusalKind, cause: Option<RefusalCause>) -> Option<&'static str> {
    Some(match kind {
        _ if cause == Some(RefusalCause::NotReplicated) => {
            "`dhlrs serve --store NAME=replicated` creates a replicated store"
        }
        _ if cause == Some(RefusalCause::FailedCheck) => {
            "nothing was written: change the record so that it passes the node's --check formula"
        }
        RefusalKind::NoRoute => {
            "check that the node is running and connected; `dhlrs status` lists the reachable nodes"
        }
        RefusalKind::NoStore => {
            "`dhlrs store add NAME` or `dhlrs serve --store NAME` creates a store"
        }
        RefusalKind::Timeout | RefusalKind::Unavailable
            if cause == Some(RefusalCause::AwaitsAdoption) =>
        {
            "waiting does not help: let the replicas connect, then run `dhlrs control adopt '//STORE'`"
        }
        RefusalKind::Timeout => "try again, or wait longer with --timeout",
        RefusalKind::Denied => {
            "at that node, `dhlrs access list` shows the rights of each key, and `dhlrs access add` adds rights; without --access, start the node with --allow KEY"
        }
        RefusalKind::TooLarge => {
            "send less at once: a value is limited to 500 KiB, and `dhlrs serve --blob-max` sets the limit for an attachment"
        }
        RefusalKind::PreconditionFailed => "read the current value, then decide whether to retry",
        RefusalKind::Missing => "`dhlrs ls` lists the existing bag nodes",
        RefusalKind::Exists => "remove the existing bag node, or choose another path",
        RefusalKind::Cycle => "a bag cannot be moved into itself",
        RefusalKind::ThroughScalar => {
            "remove the value above ADDRESS, or let `set --overwrite` turn it into a bag"
        }
        RefusalKind::BadPosition => "`dhlrs ls` lists the existing labels",
        RefusalKind::ResolverGuard => {
            "a resolver computes this value: write to the address that it reads, or remove the resolver"
        }
        RefusalKind::UnderOverlay => {
            "`dhlrs materialise ADDRESS` turns the resolved value into ordinary bag nodes"
        }
        RefusalKind::Resolver => {
            "check that the node that the resolver reads from is running; `dhlrs get --static` shows the stored value"
        }
        RefusalKind::Unavailable | RefusalKind::Overloaded => {
            "try again in a moment; the node's log has the reason, `dhlrs status` shows the reachable nodes"
        }
        RefusalKind::SnapshotExpired => "repeat the read",
        RefusalKind::Compacted { .. } => {
            "read the present state, and watch from there. With --from, begin with the oldest revision that the store keeps. With --at, specify \
             a later time, or use a node that runs with --keep-history"
        }
        RefusalKind::Invalid => "correct the request; `dhlrs COMMAND --help` shows the syntax",
        RefusalKind::HopLimit | RefusalKind::Loop => {
            "check --connect and --forward of the nodes along the route: they form a loop"
        }
        RefusalKind::StoreFull => "`dhlrs status` lists the problem with its remedy",
        RefusalKind::NoBlob => {
            "connect this node to a node that has the file (`dhlrs serve --connect URL`), or fetch it later through a \
             node that has such a connection; `dhlrs status` shows the reachable nodes"
        }
        RefusalKind::BlobsFull => {
            "delete unused files (`dhlrs attachments prune '//STORE' --dry-run` lists them), or start the node with a larger --blob-quota"
        }
        RefusalKind::NotGranted if cause == Some(RefusalCause::ReadOnlyCopy) => {
            "write at the node that invited this node, or run `dhlrs access add NAME write STORE` there"
        }
        RefusalKind::NotGranted => {
            "`dhlrs control show '//STORE'` lists the grants; the node with the root key can grant more"
        }
        RefusalKind::ClockAhead { .. } => "correct this machine's clock, or wait",
        RefusalKind::Unsupported if cause == Some(RefusalCause::CannotDecode) => {
            "a value may exceed a limit of size or depth; if none does, run the same build of dhlrs on all nodes"
        }
        RefusalKind::Unsupported if cause == Some(RefusalCause::NoRoot) => {
            "no grant is needed here. For a store with grants, run `dhlrs key --identity root.key`, then \
             `dhlrs serve --data DIR --root-key root.key --store NEW=replicated`"
        }
        RefusalKind::Unsupported => {
            "only replicated stores support this: `dhlrs export` the store, and import it into a new store created with \
             `--store NAME=replicated`"
        }
        _ => return None,
    })
}

pub(crate) fn unexpected_reply() -> Failure {
    Failure::new(
        FailureKind::Bug,
        "the answer of the node does not match the request",
    )
    .hint(OTHER_VERSION_HINT)
}

/// Whether the URL has a broker scheme, regardless of the features enabled in this build.
pub(crate) fn is_broker(url: &TransportUrl) -> bool {
    let scheme = url.scheme();
    ["nats", "redis", "kafka"].contains(&scheme.strip_suffix("+tls").unwrap_or(scheme))
}

/// The hint for a label with a special character that is not escaped.
pub(crate) const ESCAPE_HINT: &str =
    "write \\ before a dot, slash, # or other special character that belongs to a label";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_timeout_of_a_history_asks_for_minutes() {
        for (kind, asks) in [(RefusalKind::Timeout, true), (RefusalKind::Denied, false)] {
            let failure = history_failure(Refusal::new(kind, "").into());
            assert_eq!(failure.hint_text().unwrap().contains("--timeout 10m"), asks);
        }
    }
}
