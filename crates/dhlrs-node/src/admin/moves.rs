//! Moves records between stores, one at a time.
//!
//! A move copies the record, and then removes it from the source unless it has changed there. Both writes have idempotency
//! keys, and the file [`MOVE`] holds these keys before the first write. So after a crash the same steps can run again.
//!
//! If a move removed first, a refusal of the target would have to recreate the original, which would overrule its offline
//! edits.
//!
//! A restored node does not repeat a move whose removal comes back from a replica. The copy may still come back from a
//! replica of the target, and a second copy would overrule the edits that were made there.

mod steps;

use std::sync::{Arc, Weak};
use std::time::Duration;

use dhlrs_node_core::internal::{ADMIN_CALLS_MAX, DataDirectory, admin_answer, new_key};
use dhlrs_node_core::{Error, ErrorKind, NodeHandle};
use dhlrs_storage::file_names::{MOVE, MOVE_LOCK};
use dhlrs_storage::{LockAttempt, OsLock, OsVfs, Vfs};
use dhlrs_wire::access::AdminReply;
use dhlrs_wire::{Once, RecordMove, Refusal, RefusalKind, Revision, WriteOutcome};
use serde::{Deserialize, Serialize};
use steps::Steps;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::warn;

/// How often a move starts if its record keeps changing.
const ATTEMPTS_MAX: u32 = 16;
/// The pause before an unfinished move is resumed.
const RESUME_PAUSE: Duration = Duration::from_secs(2);

/// The requested moves, each with the id of its request.
pub(crate) struct MoveQueue(mpsc::Sender<(u64, RecordMove)>);

pub(crate) struct Mover {
    node: NodeHandle,
    /// `None`: the node has no data directory.
    data: Option<Weak<dyn DataDirectory>>,
    queue: mpsc::Receiver<(u64, RecordMove)>,
    /// The attempt that has begun, and whose end is not saved.
    unfinished: Option<Attempt>,
}

/// The content of the file [`MOVE`], as JSON.
#[derive(Clone, Serialize, Deserialize)]
struct Attempt {
    request: RecordMove,
    /// The revision at which the source was read.
    read: Revision,
    /// The idempotency key of the write to the target.
    copy_key: Once,
    /// The revision of that write. A running target forgets its key after an hour. `None`: the outcome is not known.
    #[serde(skip)]
    copied: Option<Revision>,
}

impl MoveQueue {
    pub(super) async fn push(&self, node: &NodeHandle, id: u64, request: RecordMove) {
        if self.0.try_send((id, request)).is_err() {
            let refusal = Refusal::new(RefusalKind::Overloaded, "too many moves are waiting");
            node.shared()
                .send_inputs(vec![admin_answer(id, Err(refusal.into()))])
                .await;
        }
    }
}

impl Mover {
    pub(crate) fn new(node: NodeHandle, data: Option<Arc<dyn DataDirectory>>) -> (Self, MoveQueue) {
        let (sender, queue) = mpsc::channel(ADMIN_CALLS_MAX);
        let mover = Self {
            node,
            unfinished: data.as_deref().and_then(load),
            data: data.map(|data| Arc::downgrade(&data)),
            queue,
        };
        (mover, MoveQueue(sender))
    }

    pub(crate) async fn run(mut self) {
        loop {
            tokio::select! {
                call = self.queue.recv() => {
                    let Some((id, request)) = call else { return };
                    let result = self.serve(&request).await.map(AdminReply::Moved);
                    self.node.shared().send_inputs(vec![admin_answer(id, result)]).await;
                }
                () = sleep(RESUME_PAUSE), if self.unfinished.is_some() => self.resume().await,
            }
        }
    }

    /// Continues the unfinished move, if there is one. It stays unfinished while one of its stores is unavailable.
    pub(crate) async fn resume(&mut self) {
        let Some(Attempt { request, .. }) = self.unfinished.clone() else {
            return;
        };
        if let Err(error) = self.execute(&request).await
            && self.unfinished.is_none()
        {
            let RecordMove { from, to, path, .. } = request;
            warn!("the interrupted move of {from}/{path} to {to} has failed: {error}");
        }
    }

    async fn serve(&mut self, request: &RecordMove) -> Result<WriteOutcome, Error> {
        self.resume().await;
        if let Some(Attempt { request, .. }) = &self.unfinished {
            let RecordMove { from, to, .. } = request;
            warn!("moves wait for an unfinished move from {from} to {to}");
            let message = "an earlier move waits for a store that is unavailable";
            return Err(Refusal::new(RefusalKind::Unavailable, message).into());
        }
        let RecordMove { from, to, .. } = request;
        self.execute(request)
            .await
            .map_err(|error| match error.refusal() {
                // The node's own message lists all stores.
                Some(kind @ RefusalKind::NoStore) => Refusal::new(
                    kind,
                    format!("the node has no store {from}, or no store {to}"),
                )
                .into(),
                _ => error,
            })
    }

    async fn execute(&mut self, request: &RecordMove) -> Result<WriteOutcome, Error> {
        let _no_backup = self.exclude_backups().await?;
        let steps = Steps::new(&self.node, request);
        let mut result = Ok(None);
        for _ in 0..ATTEMPTS_MAX {
            result = self.attempt(&steps).await;
            if self.unfinished.is_some() {
                match result {
                    Err(error) if may_pass(&error) => return Err(error.with_unknown_outcome()),
                    _ => self.save(None).await.map_err(Error::with_unknown_outcome)?,
                }
            }
            if !matches!(result, Ok(None)) {
                break;
            }
        }
        result?.ok_or_else(|| {
            let message = format!("{} keeps changing, so it was not moved", request.path);
            Refusal::new(RefusalKind::Overloaded, message).into()
        })
    }

    /// Takes the lock that backups share. `None`: the node has no data directory on a disk.
    async fn exclude_backups(&self) -> Result<Option<OsLock>, Error> {
        let Some(usage) = &self.node.shared().disk_usage else {
            return Ok(None);
        };
        let path = usage.dir().join(MOVE_LOCK);
        let attempt = tokio::task::spawn_blocking(move || OsVfs::new().lock(&path)).await;
        let (kind, why) = match attempt.map_err(|_| Error::closed())? {
            Ok(LockAttempt::Held(lock)) => return Ok(Some(lock)),
            Ok(LockAttempt::Busy { .. }) => (RefusalKind::Overloaded, "a backup runs".into()),
            Err(error) => (RefusalKind::Unavailable, error.to_string()),
        };
        Err(Refusal::new(kind, format!("cannot move the record now: {why}")).into())
    }

    /// `None`: the record has changed meanwhile, and is only at the source.
    async fn attempt(&mut self, steps: &Steps<'_>) -> Result<Option<WriteOutcome>, Error> {
        let (read, record) = steps.read().await?;
        if let Some(outcome) = steps.earlier_outcome().await? {
            return Ok(Some(outcome));
        }
        let Some(record) = record else {
            return steps.without_record(read).await.map(Some);
        };
        let is_resumed = self.unfinished.is_some();
        let mut attempt = self.unfinished.clone().unwrap_or_else(|| Attempt {
            request: steps.request.clone(),
            read,
            copy_key: new_key(),
            copied: None,
        });
        if !is_resumed {
            steps.prepare(&record).await?;
        }
        let edits = steps.edits(&record).await?;
        #[cfg(feature = "replicated")]
        let note = steps.note_on_conflicts().await;
        #[cfg(not(feature = "replicated"))]
        let note = None;
        if !is_resumed {
            self.save(Some(attempt.clone())).await?;
        }
        let shared = self.node.shared().clone();
        let _moving = shared.moving.write().await;
        let copied = match attempt.copied {
            Some(copied) => copied,
            None => match steps.copy(edits, attempt.copy_key).await {
                Err(error) if !is_resumed && !error.outcome_unknown() => {
                    self.save(None).await?;
                    return Err(error);
                }
                copied => copied?,
            },
        };
        let read = attempt.read;
        attempt.copied = Some(copied);
        self.unfinished = Some(attempt);
        steps.check_copy().await?;
        match steps.remove_source(&record, read).await {
            Ok(mut outcome) => {
                outcome.notes = Vec::from_iter(note);
                Ok(Some(outcome))
            }
            Err(error) if may_pass(&error) => Err(error),
            Err(error) => {
                steps.remove_copy(copied).await?;
                let has_changed = error.refusal() == Some(RefusalKind::PreconditionFailed);
                if has_changed { Ok(None) } else { Err(error) }
            }
        }
    }

    async fn save(&mut self, attempt: Option<Attempt>) -> Result<(), Error> {
        let failed = |why: String| {
            let message = format!("cannot save the move: {why}");
            Refusal::new(RefusalKind::Unavailable, message)
        };
        if let Some(data) = &self.data {
            let data = data.upgrade().ok_or_else(Error::closed)?;
            let json = serde_json::to_vec(&attempt).map_err(|error| failed(error.to_string()))?;
            let written = tokio::task::spawn_blocking(move || data.write_list(MOVE, &json)).await;
            let written = written.map_err(|_| Error::closed())?;
            written.map_err(|error| failed(error.to_string()))?;
        }
        self.unfinished = attempt;
        Ok(())
    }
}

fn load(data: &dyn DataDirectory) -> Option<Attempt> {
    let attempt = match data.read_list(MOVE) {
        Ok(json) if json.is_empty() => return None,
        // A path borrows its text, and JSON with escapes can lend it only from a parsed value.
        Ok(json) => serde_json::from_slice::<serde_json::Value>(&json)
            .and_then(|json| Option::<Attempt>::deserialize(&json))
            .map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    attempt.unwrap_or_else(|error| {
        warn!(
            "cannot read the file `{MOVE}`, so the last moved record may be in two stores: {error}"
        );
        None
    })
}

/// Whether the step may have succeeded, or may succeed later.
fn may_pass(error: &Error) -> bool {
    error.outcome_unknown() || error.is_outage() || error.kind() == ErrorKind::Closed
}
