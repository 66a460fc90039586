//! Checks that the use of a topic matches its content.

use crate::{Keeps, Look, Topic, TransportError, TransportErrorKind, TransportUrl};

const REPLICA: &str = "dhlrs.replica";
const PUBLISHED: [&str; 2] = ["dhlrs.set", "dhlrs.remove"];

impl Keeps {
    /// Returns the purpose that determines the retention of the topic at `url`. With `?history`, the topic retains
    /// every record, as for replicas.
    #[doc(hidden)]
    #[must_use]
    pub fn retention_at(self, url: &TransportUrl) -> Self {
        if url.history() { Self::Replicas } else { self }
    }
}

/// Checks the newest record of the topic at `url` against the purpose `keeps`. Every
/// [`Transport::topic`](crate::Transport::topic) runs this check before it returns.
///
/// A replicated store's log and published changes must not share a topic. Published changes may be read as commands.
/// Records without a known `type` are compatible with every purpose except links, which require records with no `type`
/// at all.
///
/// # Errors
///
/// Returns `BadOptions` if the topic is used for an incompatible purpose. Can also fail with `Unavailable` or `Denied`.
pub async fn check_use(
    topic: &dyn Topic,
    url: &TransportUrl,
    keeps: Keeps,
) -> Result<(), TransportError> {
    let Look::Stands(records) = topic.look(&topic.newest().await?).await? else {
        // The broker was rolled back between the two calls. The caller detects rollbacks by checking its own saved
        // position.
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
