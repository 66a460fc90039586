//! Writes that need planning, or are queued behind such a write.

use dhlrs_bag::GuardedEdit;
use dhlrs_json::document::{DocumentDriver, Pending, PlannedWrite, WriteStep, WriteTarget};
use dhlrs_wire::{Extra, Refusal, RefusalKind, WriteOutcome};
use tokio::sync::{Mutex, oneshot};
use tokio::time::timeout;

use crate::api::write::Envelope;
use crate::api::write::part::Parts;
use crate::error::Error;
use crate::mailbox::turns::Turn;

/// A separate task sends the write, so that a caller that drops or stops polling the future does not block later
/// writes.
pub(super) fn send(
    envelope: Envelope,
    parts: Parts,
    atomic: bool,
    turn: Turn,
) -> impl Future<Output = Result<WriteOutcome, Error>> {
    let (sender, answer) = oneshot::channel();
    envelope.handle.shared.runtime.clone().spawn(async move {
        let queued = Queued {
            envelope,
            turn: Mutex::new(Some(turn)),
        };
        let result = match parts {
            Parts::Edits(edits) => {
                queued
                    .send_in_turn(queued.envelope.clone(), edits, atomic, true)
                    .await
            }
            Parts::Steps(steps) => queued.plan(&steps).await,
        };
        // The caller may be gone.
        let _ = sender.send(result);
        if let Some(mut turn) = queued.turn.into_inner() {
            turn.wait().await;
        }
    });
    async {
        answer
            .await
            .unwrap_or_else(|_| Err(Error::closed().with_unknown_outcome()))
    }
}

struct Queued {
    envelope: Envelope,
    /// `None`: the last attempt was sent.
    turn: Mutex<Option<Turn>>,
}

impl Queued {
    async fn plan(&self, steps: &[WriteStep]) -> Result<WriteOutcome, Error> {
        let Envelope {
            handle,
            timeout,
            options,
            write,
            ..
        } = &self.envelope;
        let driver = DocumentDriver {
            store: &handle.documents(*timeout),
            target: self,
            options: *options,
        };
        let has_several = steps.len() + Extra::adds(&write.extras).count() > 1;
        match driver.run(steps).await {
            Ok(outcome) => Ok(outcome.written),
            Err((Some(step), error)) if has_several && let Some(kind) = error.refusal() => {
                Err(Refusal::new(kind, error.message())
                    .with_cause(error.refusal_cause())
                    .of_edit(step)
                    .into())
            }
            Err((_, error)) => Err(error),
        }
    }

    async fn send_in_turn(
        &self,
        envelope: Envelope,
        edits: Vec<GuardedEdit>,
        atomic: bool,
        is_last: bool,
    ) -> Result<WriteOutcome, Error> {
        let mut turn = self.turn.lock().await;
        if let Some(turn) = turn.as_mut() {
            let late = |_| {
                Refusal::new(
                    RefusalKind::Timeout,
                    "earlier writes to this store are still pending, so this write was not sent",
                )
            };
            timeout(envelope.timeout, turn.wait()).await.map_err(late)?;
        }
        envelope
            .send_now(edits, atomic, turn.take_if(|_| is_last))
            .await
    }
}

impl WriteTarget<Error> for Queued {
    fn send(&self, write: PlannedWrite) -> Pending<'_, WriteOutcome, Error> {
        let mut envelope = self.envelope.clone();
        // The later parts of a large document only add content, so they omit the caller's extras.
        envelope.write.extras.retain(|_| !write.is_batch);
        envelope.write.extras.extend(write.extras);
        Box::pin(self.send_in_turn(envelope, write.edits, !write.is_batch, write.is_last))
    }
}
