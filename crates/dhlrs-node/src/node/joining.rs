//! Redeems an invitation.
//!
//! The new key is on disk before the inviter learns it. If an answer is lost, the invitation is used up, but that key is
//! listed and asks in its own name. So a repetition heals a crash of either side.

use std::path::Path;
use std::time::Duration;

use dhlrs_path::NodeName;
use dhlrs_storage::{DataDir, OsVfs};
use dhlrs_transport::TransportUrl;
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{AdminReply, AdminRequest, Invitation, Welcome};

use crate::admin::access_file::wall_time;
use crate::admin::joined::Joined;
use crate::api::node_handle::NodeHandle;
use crate::config::identity::Identity;
use crate::error::{NodeError, NodeErrorKind};
use crate::node::Node;
use crate::node::builder::NodeBuilder;

/// The time for a link to one URL, and for the answer.
const TIMEOUT: Duration = Duration::from_secs(8);
const RADIO_TIMEOUT: Duration = Duration::from_secs(300);

/// Enrols the key of a data directory by the text of `dhlrs invite`, and returns the name that its node has got. From then on,
/// a node on this directory connects to the inviter, and has a copy of each replicated store that it may read.
///
/// A second call with the same invitation needs no network.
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
/// [`Invitation`](NodeErrorKind::Invitation), those of a data directory, and those of [`Node::connected`].
pub async fn join(data_dir: impl AsRef<Path>, invitation: &str) -> Result<NodeName, NodeError> {
    join_with(data_dir.as_ref(), invitation, Ok).await
}

/// Like [`join`]. `equip` adds transports to the client that talks to the inviter.
///
/// # Errors
///
/// Those of [`join`] and of `equip`.
#[doc(hidden)]
pub async fn join_with<E: From<NodeError>>(
    dir: &Path,
    invitation: &str,
    equip: impl Fn(NodeBuilder) -> Result<NodeBuilder, E>,
) -> Result<NodeName, E> {
    let invitation: Invitation = invitation.parse().map_err(unusable)?;
    let guest = Identity::from_seed(invitation.seed);
    let data = DataDir::open(OsVfs::new(), dir).map_err(NodeError::from)?;
    let stores = match Joined::load(dir)? {
        Some(joined) if joined.invitation == guest.key() => return Ok(joined.name),
        Some(joined) if joined.url.key() != Some(invitation.inviter) => {
            return Err(unusable(format!(
                "{} has joined another node, at {}: use a new data directory",
                dir.display(),
                joined.url.without_key()
            ))
            .into());
        }
        joined => joined.map(|joined| joined.stores).unwrap_or_default(),
    };
    let identity = Identity::load_or_create(data.identity_path())?;
    let mut first_failure = None;
    for url in &invitation.urls {
        let separator = if url.contains('?') { '&' } else { '?' };
        let url: TransportUrl = format!("{url}{separator}key={}", invitation.inviter)
            .parse()
            .map_err(NodeError::connecting)?;
        let client = |identity: &Identity| {
            equip(
                Node::client(url.to_string())?
                    .relay(false)
                    .identity(identity.clone()),
            )
        };
        let (as_guest, as_itself) = (client(&guest)?, client(&identity)?);
        let answer = match ask(
            as_guest,
            &url,
            AdminRequest::enrol(&identity.signer(), &guest.key()),
        )
        .await
        {
            Ok(None) => ask(as_itself, &url, AdminRequest::Welcome).await,
            answer => answer,
        };
        match answer {
            Ok(Some(welcome)) => {
                let name = welcome.name.ok_or_else(|| {
                    unusable("the key of this directory is listed at the inviter, and has no name")
                })?;
                let mut joined = Joined {
                    dir: dir.to_owned(),
                    invitation: guest.key(),
                    url,
                    name,
                    stores,
                };
                joined.take_stores(welcome.stores);
                joined.save().await?;
                return Ok(joined.name);
            }
            Ok(None) if wall_time() >= invitation.until => {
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
            Err(error) if error.kind() == NodeErrorKind::Invitation => return Err(error.into()),
            Err(error) => _ = first_failure.get_or_insert(error),
        }
    }
    Err(first_failure
        .unwrap_or_else(|| unusable("the invitation is for a browser: make one without --app"))
        .into())
}

/// The name that the node of a data directory has got by an invitation.
///
/// # Errors
///
/// The record of the invitation cannot be read.
#[doc(hidden)]
pub fn joined_name(dir: &Path) -> Result<Option<NodeName>, NodeError> {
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
    let answer = NodeHandle::from(&node)
        .administer(&inviter, request, timeout)
        .await;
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
