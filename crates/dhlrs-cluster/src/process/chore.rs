//! The writes that clean up after the primitives.

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use futures_util::StreamExt;

use crate::error::{ClusterError, ClusterErrorKind};
use crate::process::Process;
use crate::process::shard::Shard;

/// The most writes of one round that are in flight. They share the outbox with those of the program.
pub(crate) const WRITES_IN_FLIGHT_MAX: usize = 128;

/// One write of housekeeping. Its conditions make it harmless if the local copy is outdated.
#[derive(Clone, Debug)]
pub(crate) struct Chore {
    edits: Vec<GuardedEdit>,
    /// The bag node that must be unchanged since a revision. `None`: the edits have the conditions.
    unchanged: Option<(Path<'static>, Revision)>,
    /// The line for the log, once the write is applied. `None`: it needs none.
    warning: Option<String>,
}

impl Chore {
    /// Removes a bag node, unless it has changed since the revision.
    pub(crate) fn removal(path: Path<'static>, revision: Revision) -> Self {
        Self {
            edits: vec![Edit::Remove { path: path.clone() }.into()],
            unchanged: Some((path, revision)),
            warning: None,
        }
    }

    pub(crate) fn with_warning(self, warning: Option<String>) -> Self {
        Self { warning, ..self }
    }

    /// Writes it for the program.
    pub(crate) async fn write(self, process: &Process, shard: &Shard) -> Result<(), ClusterError> {
        self.write_for(None, process, shard).await
    }

    async fn write_for(
        self,
        reason: Option<&str>,
        process: &Process,
        shard: &Shard,
    ) -> Result<(), ClusterError> {
        let mut write = shard.store.transaction(self.edits);
        if let Some(reason) = reason {
            write = write.reason(reason);
        }
        if let Some((path, revision)) = self.unchanged {
            write = write.guard(path, revision);
        }
        write.await?;
        if let Some(warning) = self.warning {
            process.warn(&warning);
        }
        Ok(())
    }
}

impl From<Vec<GuardedEdit>> for Chore {
    fn from(edits: Vec<GuardedEdit>) -> Self {
        Self {
            edits,
            unchanged: None,
            warning: None,
        }
    }
}

/// Makes the writes, and gives up the rest when one reaches no leader. The next round finds what is left.
pub(crate) async fn do_all(process: &Process, shard: &Shard, chores: Vec<Chore>) {
    let writes = futures_util::stream::iter(chores)
        .map(|chore| chore.write_for(Some("housekeeping"), process, shard));
    let mut results = writes.buffer_unordered(WRITES_IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        match result {
            Err(error)
                if matches!(
                    error.kind(),
                    ClusterErrorKind::BadValue | ClusterErrorKind::TooLarge
                ) =>
            {
                tracing::warn!(cluster = %process.name, %error, "a write of housekeeping was refused");
            }
            Err(error) if error.kind() != ClusterErrorKind::Conflict => return,
            _ => {}
        }
    }
}
