//! The options common to all writes, and the submission of writes to the driver.

use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_bag::{Edit, GuardedEdit, Precondition, SubscriberId};
use dhlrs_engine::Input;
use dhlrs_engine::Write;
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Refusal, RefusalKind, Reply, RevisionFrom, WriteOutcome};
use tokio::sync::oneshot;

use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::api::write::rewrite::{can_plan_here, write_large};
use crate::clock::ms;
use crate::error::Error;
use crate::mailbox::turns::Turn;

#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(crate) handle: StoreHandle,
    pub(super) precondition: Option<Precondition>,
    /// The revision since which the bag nodes of all edits must be unchanged.
    pub(super) unchanged_since: Option<RevisionFrom>,
    /// The edits that follow all others.
    pub(super) stamps: Vec<GuardedEdit>,
    pub(crate) write: Write,
    /// The subscribers that caused the write.
    pub(super) cause: Vec<SubscriberId>,
    pub(crate) timeout: Duration,
    /// Whether a `set` that is too large for one transaction may be split into several.
    pub(super) may_split: bool,
}

impl Envelope {
    pub(crate) fn new(handle: StoreHandle) -> Self {
        Self {
            handle,
            precondition: None,
            unchanged_since: None,

            stamps: Vec::new(),
            write: Write {
                edits: Vec::new(),
                atomic: true,
                incarnation: None,
                reason: None,
                emitted: Vec::new(),
                extras: Vec::new(),
            },
            cause: Vec::new(),
            may_split: false,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
        }
    }

    /// Adds the caller's preconditions to these edits only, not to later ones.
    pub(super) fn condition(&mut self, edits: &mut [GuardedEdit]) {
        if let Some(precondition) = self.precondition.take() {
            for edit in &mut *edits {
                edit.precondition = Some(precondition);
            }
        }
        if let Some(revision) = self.unchanged_since.take() {
            let paths = edits
                .iter()
                .map(|edit| edit.edit.path().without_query().into_owned());
            self.write
                .extras
                .extend(paths.map(|path| Extra::Unchanged { path, revision }));
            self.write
                .extras
                .dedup_by(|a, b| a == b && !matches!(a, Extra::Add { .. }));
        }
    }

    pub(crate) async fn send(
        mut self,
        mut edits: Vec<GuardedEdit>,
        atomic: bool,
    ) -> Result<WriteOutcome, Error> {
        if !atomic
            && self.precondition.is_some()
            && Extra::adds(&self.write.extras).next().is_some()
        {
            let message = "a batch cannot skip an add whose condition fails: use a transaction";
            return Err(Refusal::new(RefusalKind::Invalid, message).into());
        }
        if self.precondition.is_some() || self.unchanged_since.is_some() {
            // An add cannot carry a precondition, so the precondition goes on an extra edit that keeps the value.
            edits.extend(Extra::adds(&self.write.extras).map(|(path, _)| keeping(path.clone())));
            if edits.is_empty() {
                edits
                    .extend(Extra::ttls(&self.write.extras).map(|(path, _)| keeping(path.clone())));
            }
        }
        self.condition(&mut edits);
        let large = match &edits[..] {
            [step] if atomic && can_plan_here(step) => Some((self.clone(), step.clone())),
            _ => None,
        };
        match (self.send_in_turn(edits, atomic).await, large) {
            (Err(error), Some((envelope, step)))
                if error.refusal() == Some(RefusalKind::TooLarge) =>
            {
                Box::pin(write_large(envelope, step)).await
            }
            (written, _) => written,
        }
    }

    /// Sends the write after the earlier writes to its store, even if they wait for room in the driver's queue.
    pub(super) async fn send_in_turn(
        self,
        edits: Vec<GuardedEdit>,
        atomic: bool,
    ) -> Result<WriteOutcome, Error> {
        let shared = &self.handle.shared;
        let Some(mut turn) = shared.turns.take(&self.handle.address, shared.has_room()) else {
            return self.send_now(edits, atomic, None).await;
        };
        // A caller that stops polling its future must not block later writes. Sending fails if the caller is gone.
        let (sender, answer) = oneshot::channel();
        shared.runtime.clone().spawn(async move {
            if tokio::time::timeout(self.timeout, turn.wait())
                .await
                .is_ok()
            {
                let _ = sender.send(self.send_now(edits, atomic, Some(turn)).await);
                return;
            }
            let message =
                "earlier writes to this store are still pending, so this write was not sent";
            let _ = sender.send(Err(Refusal::new(RefusalKind::Timeout, message).into()));
            turn.wait().await;
        });
        answer
            .await
            .unwrap_or_else(|_| Err(Error::closed().with_unknown_outcome()))
    }

    /// The write's turn in the queue ends once the driver has received the write.
    async fn send_now(
        self,
        mut edits: Vec<GuardedEdit>,
        atomic: bool,
        turn: Option<Turn>,
    ) -> Result<WriteOutcome, Error> {
        edits.extend(self.stamps);
        let write = Write {
            edits,
            atomic,
            ..self.write
        };
        let target = self.handle.address.clone();
        let timeout_ms = ms(self.timeout);
        let cause = self.cause;
        let input = |call| Input::Write {
            call,
            target,
            write,
            cause,
            timeout_ms,
            principal: self.handle.principal.clone(),
        };
        let mut call = self.handle.shared.begin(true, input).await?;
        drop(turn);
        match call.answer().await? {
            Reply::Written(written) => {
                if let Some(newest) = self.handle.acknowledged_revision() {
                    newest.fetch_max(written.revision.number, Ordering::Relaxed);
                }
                Ok(written)
            }
            // The request session has retained the answer, but not its details.
            _ => Err(Error::unexpected()),
        }
    }
}

fn keeping(path: Path<'static>) -> GuardedEdit {
    GuardedEdit::from(Edit::Set {
        path,
        content: None,
        attributes: None,
        position: None,
        overwrite: false,
    })
}
