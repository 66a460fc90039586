//! Redeems an invitation.
//!
//! The new key is on disk before the inviter learns it. If an answer is lost, the invitation is
//! used up, but that key is listed and can authenticate by itself. So a retry recovers from a crash
//! on either side.

use std::path::Path;
use std::time::Duration;

use dhlrs_node_core::internal::wall_timestamp;
use dhlrs_node_core::{Identity, NodeError, NodeErrorKind, NodeHandle};
use dhlrs_path::NodeName;
use dhlrs_storage::{DataDir, OsVfs};
use dhlrs_transport::TransportUrl;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{AdminReply, AdminRequest, Invitation, Welcome};

use crate::admin::joined::Joined;
use crate::admin::old_replicas::on_thread;
use crate::admin::old_replicas::replacement::{self, Replicas};
use crate::node::Node;
use crate::node::builder::NodeBuilder;

/// The timeout for connecting to one URL, and for the answer.
const TIMEOUT: Duration = Duration::from_secs(8);
const RADIO_TIMEOUT: Duration = Duration::from_secs(300);

/// Enrols a data directory's key using the output of `dhlrs invite`, and returns the name assigned
/// to its node. From then on, a node on this directory connects to the inviter, and has a replica
/// of each replicated store that it may read.
///
/// A second call with the same invitation needs no network.
///
/// A new invitation, even from another inviter, lets a directory rejoin after it was cut off. If
/// the directory has a store with a root key, it gets a new key, and its replicas move to `old`.
/// The node then receives the inviter's state, and reapplies its own differences as writes or
/// drafts.
///
/// ```no_run
/// # use dhlrs_node as dhlrs;
/// # async fn run(invitation: &str) -> Result<(), dhlrs::NodeError> {
/// let name = dhlrs::join("data", invitation).await?;
/// let node = dhlrs::Node::builder(name).data_dir("data").start().await?;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// [`Invitation`](NodeErrorKind::Invitation), the errors of a data directory, and the errors of [`Node::connected`].
pub async fn join(data_dir: impl AsRef<Path>, invitation: &str) -> Result<NodeName, NodeError> {
    join_with(data_dir.as_ref(), invitation, Ok).await
}

/// Like [`join`], but `equip` can add transports to the client that connects to the inviter.
///
/// # Errors
///
/// The errors of [`join`] and of `equip`.
#[doc(hidden)]
pub async fn join_with<E: From<NodeError>>(
    dir: &Path,
    invitation: &str,
    equip: impl Fn(NodeBuilder) -> Result<NodeBuilder, E>,
) -> Result<NodeName, E> {
    let invitation: Invitation = invitation.parse().map_err(unusable)?;
    let guest = Identity::from_seed(invitation.seed);
    replacement::resume(dir)?;
    let data = DataDir::open(OsVfs::new(), dir).map_err(NodeError::from)?;
    let earlier = match Joined::load(dir)? {
        Some(joined) if joined.invitation == guest.key() => return Ok(joined.name),
        earlier => earlier,
    };
    let identity = Identity::load_or_create(data.identity_path())?;
    let path = dir.to_owned();
    let replicas = on_thread(move || Replicas::of(&path)).await?;
    let next = replicas.next_identity(dir)?;
    let enrolment = match &next {
        Some(next) => AdminRequest::enrol_again(&next.signer(), &identity.signer(), &guest.key()),
        None => AdminRequest::enrol(&identity.signer(), &guest.key()),
    };
    let mut first_failure = None;
    for url in &invitation.urls {
        let separator = if url.contains('?') { '&' } else { '?' };
        let url: TransportUrl = format!("{url}{separator}key={}", invitation.inviter)
            .parse()
            .map_err(NodeError::connecting)?;
        let client =
            |identity: &Identity| equip(Node::client(url.to_string())?.identity(identity.clone()));
        let as_guest = client(&guest)?;
        let as_enrolled = client(next.as_ref().unwrap_or(&identity))?;
        let as_before = client(&identity)?;
        let mut answer = ask(as_guest, &url, enrolment.clone()).await;
        if let Ok(None) = answer {
            answer = ask(as_enrolled, &url, AdminRequest::Welcome).await;
        }
        // If only the file `joined` was lost, the directory has already redeemed this invitation
        // with its current key.
        let is_retry = matches!(answer, Ok(None)) && next.is_some() && earlier.is_none();
        if is_retry {
            answer = ask(as_before, &url, AdminRequest::Welcome).await;
        }
        match answer {
            Ok(Some(welcome)) => {
                let name = welcome.name.ok_or_else(|| {
                    unusable(
                        "the key of this data directory is listed at the inviting node, but has no name",
                    )
                })?;
                let mut joined = Joined {
                    dir: dir.to_owned(),
                    invitation: guest.key(),
                    url,
                    name,
                    stores: earlier.map(|joined| joined.stores).unwrap_or_default(),
                };
                // A replaced replica that the inviter does not offer has no successor.
                joined
                    .stores
                    .retain(|store| store.root.is_none() || next.is_none());
                joined.take_stores(welcome.stores);
                if is_retry {
                    replacement::discard_next_identity(dir);
                    joined.save().await?;
                } else {
                    replicas.replace(joined.clone()).await?;
                }
                return Ok(joined.name);
            }
            Ok(None) if wall_timestamp() >= invitation.until => {
                return Err(unusable(format!(
                    "the invitation has expired at {}",
                    invitation.until
                ))
                .into());
            }
            Ok(None) => return Err(unusable(format!(
                "the invitation was used by another key, or was withdrawn; it was valid until {}",
                invitation.until
            ))
            .into()),
            Err(error) if error.kind() == NodeErrorKind::Invitation => {
                replacement::discard_next_identity(dir);
                return Err(error.into());
            }
            Err(error) => _ = first_failure.get_or_insert(error),
        }
    }
    Err(first_failure
        .unwrap_or_else(|| {
            unusable("the invitation is for a browser: create an invitation without --app")
        })
        .into())
}

/// Returns the node name that a data directory received with its invitation.
///
/// # Errors
///
/// Fails if the record of the invitation cannot be read.
#[doc(hidden)]
pub fn joined_name(dir: &Path) -> Result<Option<NodeName>, NodeError> {
    replacement::resume(dir)?;
    Ok(Joined::load(dir)?.map(|joined| joined.name))
}

/// `None`: the inviter does not know the key of the client.
async fn ask(
    client: NodeBuilder,
    url: &TransportUrl,
    request: AdminRequest,
) -> Result<Option<Welcome>, NodeError> {
    let timeout = if url.scheme() == "rns" {
        RADIO_TIMEOUT
    } else {
        TIMEOUT
    };
    let node = client.quiet().start().await?;
    let inviter = match node.connected(timeout).await {
        Err(error) if error.kind() == NodeErrorKind::Denied && error.ending().is_some() => {
            return Ok(None);
        }
        inviter => inviter?,
    };
    let handle = NodeHandle::from(&node);
    let answer = handle.administer(&inviter, request, timeout).await;
    node.shutdown().await;
    match answer {
        Ok(AdminReply::Welcome(welcome)) => Ok(Some(welcome)),
        Err(error) if error.is_outage() => Err(NodeError::new(
            NodeErrorKind::Unreachable,
            format!("the enrolment was interrupted: {error}"),
        )),
        Err(error) if error.refusal() != Some(RefusalKind::Denied) => Err(unusable(format!(
            "{inviter} refuses the enrolment: {error}"
        ))),
        _ => Ok(None),
    }
}

fn unusable(why: impl Into<String>) -> NodeError {
    NodeError::new(NodeErrorKind::Invitation, why)
}
