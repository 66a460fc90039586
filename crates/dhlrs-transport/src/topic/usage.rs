//! Whether a topic is used for what it holds.

use crate::{Keeps, Look, Topic, TransportError, TransportErrorKind, TransportUrl};

const REPLICA: &str = "dhlrs.replica";
const PUBLISHED: [&str; 2] = ["dhlrs.set", "dhlrs.remove"];

impl Keeps {
    /// The use whose retention the topic at `url` needs. With `?history` it keeps every record, as for replicas.
    #[doc(hidden)]
    #[must_use]
    pub fn retention_at(self, url: &TransportUrl) -> Self {
        if url.history() { Self::Replicas } else { self }
    }
}

/// Checks the newest record of the topic at `url` against the use that `keeps` names. Every
/// [`Transport::topic`](crate::Transport::topic) does so before it returns.
///
/// Replicas do not share a topic with published changes. Published changes may be taken as
/// commands, and records without a known `type` fit every use but links, whose records have no `type`.
///
/// # Errors
///
/// `BadOptions` if the topic has another use; `Unavailable` or `Denied`.
pub async fn check_use(
    topic: &dyn Topic,
    url: &TransportUrl,
    keeps: Keeps,
) -> Result<(), TransportError> {
    let Look::Stands(records) = topic.look(&topic.newest().await?).await? else {
        // Rolled back between the two calls. The caller looks at a position of its own.
        return Ok(());
    };
    let mut types = records.iter().filter_map(|record| record.header("type"));
    let (other, wanted) = match keeps {
        Keeps::Replicas => (
            types.find(|kind| PUBLISHED.contains(kind)),
            "the log of a replicated store",
        ),
        Keeps::Publication => (types.find(|kind| *kind == REPLICA), "published changes"),
        Keeps::Commands => (types.find(|kind| *kind == REPLICA), "commands"),
        Keeps::Links => (types.next(), "the datagrams of links"),
    };
    let Some(other) = other else {
        return Ok(());
    };
    Err(TransportError::new(
        TransportErrorKind::BadOptions,
        format!("{url}: the topic has records of type {other}, not {wanted}: choose another topic"),
    ))
}
