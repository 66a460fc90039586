//! Exit codes and hints for the refusals and errors of a node.

use dhlrs::transport::{TransportError, TransportErrorKind, TransportUrl};
use dhlrs::{Error, ErrorKind, NodeError, NodeErrorKind};
use dhlrs_wire::{Refusal, RefusalCause, RefusalKind};

use crate::error::{Exit, Failure, FailureKind};

/// The hint for a write whose outcome is unknown.
pub(crate) const OUTCOME_UNKNOWN_HINT: &str =
    "the write may or may not have been applied: read the address before you repeat the write";

/// The hint for an answer that this program does not understand.
pub(crate) const OTHER_VERSION_HINT: &str =
    "the node may have another version: compare `dhlrs status` with `dhlrs version`";

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let failure = if refusal.outcome_unknown() {
            Self::new(FailureKind::OutcomeUnknown, refusal.message()).hint(OUTCOME_UNKNOWN_HINT)
        } else {
            let failure = Self::new(FailureKind::Refused(refusal.kind()), refusal.message());
            match hint(refusal.kind(), refusal.message()) {
                Some(hint) => failure.hint(hint),
                None => failure,
            }
        };
        failure.caused_by(refusal)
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
                match hint(kind, error.message()) {
                    Some(hint) => failure.hint(hint),
                    None => failure,
                }
            }
            ErrorKind::BadPath => Self::new(FailureKind::BadAddress, message).hint(ESCAPE_HINT),
            ErrorKind::BadEvent => Self::new(FailureKind::Usage, message)
                .hint("choose a kind of your own, such as till.count, or send a smaller payload"),
            ErrorKind::Io => Self::new(FailureKind::File, message)
                .hint("check that the disk has space and that nothing changes the file, then run the command again"),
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
            // This side has refused the certificate, before any key was sent.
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
    let source = std::error::Error::source(error).and_then(|source| source.downcast_ref());
    let is_refusal =
        source.is_some_and(|cause: &TransportError| matches!(cause.kind(), Denied | Unsupported));
    is_refusal && error.url().is_some_and(is_broker)
}

fn is_of_certificate(error: &NodeError) -> bool {
    let source = std::error::Error::source(error);
    let is_of_transport = source.is_some_and(|source| source.is::<TransportError>());
    error.kind() == NodeErrorKind::Denied && is_of_transport
}

/// The exit code of a node that does not start, or reaches no other node.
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
            "listen elsewhere with --listen: at a port, 0 takes a free one; at a broker, choose another NAME"
        }
        NodeErrorKind::Listen => "choose an address of this machine with --listen URL",
        NodeErrorKind::BadUrl => {
            "write ws://HOST:PORT, tcp://HOST:PORT, nats://HOST/REALM/NAME or rns://HOST:PORT/ADDRESS, and ?key=KEY if you know the key; --listen wants an address of this machine"
        }
        NodeErrorKind::UnknownScheme => {
            "write a URL such as ws://127.0.0.1:7411, as in a node's first `ready` line; HTTP is served by `serve --http HOST:PORT`"
        }
        NodeErrorKind::NotLoopbackWithoutAllow => {
            "add --allow KEY for each node and user that may connect; `dhlrs key` prints the key of a user"
        }
        NodeErrorKind::Transport => "look at --tls-cert, --tls-key and --tls-ca",
        NodeErrorKind::Locked => {
            "stop that process; `serve` can also use another directory with --data"
        }
        NodeErrorKind::NotWritable => {
            "give this user the right to write there; `serve` can also use another directory with --data"
        }
        NodeErrorKind::DiskFull => "make room on that disk, then start again",
        NodeErrorKind::VersionTooNew => {
            "start the node with the newer version of dhlrs that wrote the directory"
        }
        NodeErrorKind::Corrupt => {
            "`dhlrs verify DIR` shows the damage. If a power cut has left an unreadable end of a log, \
             `dhlrs verify --cut DIR` removes it. Otherwise, restore the directory from a backup, every file of it, and \
             start with --restored"
        }
        NodeErrorKind::Storage => {
            "look at the disk and at that path; `serve` can also use another directory with --data"
        }
        NodeErrorKind::Identity => {
            "the identity file is in the --data directory; if you remove it, the node makes a new key, which other nodes must allow"
        }
        NodeErrorKind::Config => "look at --store, --resolve, --forward, --publish and --consume",
        NodeErrorKind::Access => {
            "each line of --access FILE is `KEY[=NAME] read|write|admin [nodes] [STORE[/PATH]]...`"
        }
        NodeErrorKind::Invitation => {
            "`dhlrs invite` at the inviting node prints a new one, and `dhlrs access list` shows its keys"
        }
        NodeErrorKind::Unreachable => {
            "is a node running there? Start one with `dhlrs serve`, or name another with --via URL"
        }
        NodeErrorKind::Denied => {
            "run `dhlrs access add` at that node, or start it with `dhlrs serve --allow KEY` for all stores; `dhlrs key` prints your key"
        }
        NodeErrorKind::WrongPeer => {
            "compare the key in the URL with the key in the node's `ready` line"
        }
        NodeErrorKind::WrongProtocol => {
            "check that the URL is that of a dhlrs node, which prints it in its `ready` line"
        }
        _ => return None,
    })
}

/// The exit code of a refusal whose outcome is known.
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

fn hint(kind: RefusalKind, message: &str) -> Option<&'static str> {
    let cause = RefusalCause::of(kind, message);
    Some(match kind {
        RefusalKind::NoRoute => {
            "check that the node is running and connected; `dhlrs status` lists the reachable nodes"
        }
        RefusalKind::NoStore => {
            "`dhlrs store add NAME` or `dhlrs serve --store NAME` makes a store"
        }
        RefusalKind::Timeout => "try again, or wait longer with --timeout",
        RefusalKind::Denied => {
            "at that node, `dhlrs access list` shows the rights of each key, and `dhlrs access add` gives more; without --access, start it with --allow KEY"
        }
        RefusalKind::TooLarge => {
            "send less at once: a value has at most 256 KiB, and `dhlrs serve --blob-max` sets the limit for an attachment"
        }
        RefusalKind::PreconditionFailed => "read it again, then decide",
        RefusalKind::Missing => "`dhlrs ls` shows what is there",
        RefusalKind::Exists => "remove what is there, or choose another path",
        RefusalKind::Cycle => "a bag cannot be moved into itself",
        RefusalKind::ThroughScalar => "--overwrite turns the value above ADDRESS into a bag",
        RefusalKind::BadPosition => "`dhlrs ls` shows the labels that are there",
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
        RefusalKind::SnapshotExpired => "read again",
        RefusalKind::Compacted { .. } => {
            "begin with the oldest revision that the store keeps, or leave out --from; with --at, name a later time"
        }
        RefusalKind::Invalid => "correct the request; `dhlrs COMMAND --help` shows its form",
        RefusalKind::HopLimit | RefusalKind::Loop => {
            "check --connect and --forward of the nodes on the way: they form a loop"
        }
        RefusalKind::StoreFull => {
            "`dhlrs status` lists the problem. For a replicated store, start the node with a larger --authors-max, or write at a \
             node that has written to it before"
        }
        RefusalKind::NoBlob => {
            "connect this node to one that has the file (`dhlrs serve --connect URL`), or fetch it later, at a node that is \
             connected to one; `dhlrs status` shows the reachable nodes"
        }
        RefusalKind::BlobsFull => {
            "`dhlrs attachments prune '//STORE' --dry-run` lists the unused files; or start the node with a larger --blob-quota"
        }
        RefusalKind::NotGranted if cause == Some(RefusalCause::ReadOnlyCopy) => {
            "write at the node that has invited this one, or run `dhlrs access add NAME write STORE` there"
        }
        RefusalKind::NotGranted => {
            "`dhlrs control show '//STORE'` lists the grants; the node with the root key can grant more"
        }
        RefusalKind::ClockAhead { .. } => "set this machine's clock right, or wait",
        RefusalKind::Unsupported if cause == Some(RefusalCause::CannotDecode) => {
            "that node has an older version of dhlrs: restart it with this one, on the same data directory"
        }
        RefusalKind::Unsupported if cause == Some(RefusalCause::NoRoot) => {
            "no grant is needed here. For a store with grants, run `dhlrs key --identity root.key`, then \
             `dhlrs serve --data DIR --root-key root.key --store NEW=replicated`"
        }
        RefusalKind::Unsupported => {
            "only replicated stores support this: `dhlrs export` the store, and import it into a new one of \
             `--store NAME=replicated`. If it is replicated already, a node has an older version of dhlrs: update that node"
        }
        _ => return None,
    })
}

pub(crate) fn unexpected_reply() -> Failure {
    Failure::new(
        FailureKind::Bug,
        "the answer of the node does not fit the request",
    )
    .hint(OTHER_VERSION_HINT)
}

/// Whether a URL names a broker, whichever features this build has.
pub(crate) fn is_broker(url: &TransportUrl) -> bool {
    let scheme = url.scheme();
    ["nats", "redis", "kafka"].contains(&scheme.strip_suffix("+tls").unwrap_or(scheme))
}

/// The hint for a label with a special character that is not escaped.
pub(crate) const ESCAPE_HINT: &str =
    "write \\ before a dot, slash, # or other special character that belongs to a label";
