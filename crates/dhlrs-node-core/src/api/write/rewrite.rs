//! Writes that this process computes from a read: the update of a Rust value, a document that is too large for the store
//! to plan, and the restore of a removed record.

use std::time::{Duration, UNIX_EPOCH};

use dhlrs_bag::document::Action;
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_document::{LabelSeed, check_edit};
use dhlrs_json::document::{Part, set_in_parts};
#[cfg(feature = "replicated")]
use dhlrs_json::document::{Settlement, write_in_parts};
use dhlrs_path::Path;
use dhlrs_wire::{Extra, RefusalKind, View, WriteOutcome};
use tokio::time::Instant;

use crate::api::typed::structs::Found;
use crate::api::write::Envelope;
use crate::api::write::append::new_label;
use crate::error::Error;

/// The default time in ms for which an update retries after conflicts.
pub const UPDATE_RETRY_MS: u64 = 60_000;

/// A compare-and-swap of one bag node, which is retried after conflicts.
pub(crate) struct Rewrite<'a> {
    pub(crate) envelope: Envelope,
    pub(crate) path: &'a Path<'static>,
    pub(crate) view: View,
    pub(crate) retry_for: Duration,
}

impl<'a> Rewrite<'a> {
    pub(crate) fn new(envelope: Envelope, path: &'a Path<'static>, view: View) -> Self {
        // A change that causes a conflict has broken the caller's own precondition too.
        let is_guarded = envelope.unchanged_since.is_some()
            || envelope
                .precondition
                .is_some_and(|own| own != Precondition::Present)
            || envelope
                .write
                .extras
                .iter()
                .any(|extra| matches!(extra, Extra::Unchanged { .. }));
        Self {
            envelope,
            path,
            view,
            retry_for: Duration::from_millis(if is_guarded { 0 } else { UPDATE_RETRY_MS }),
        }
    }

    /// Writes the edits that `plan` computes from the stored content. If it returns `None`, nothing is written.
    pub(crate) async fn run(
        self,
        mut plan: impl FnMut(&Found, LabelSeed<'_>) -> Result<Option<Vec<GuardedEdit>>, Error>,
    ) -> Result<Option<WriteOutcome>, Error> {
        let Envelope {
            handle, timeout, ..
        } = &self.envelope;
        let began = Instant::now();
        let turn = handle
            .shared
            .updates
            .wait(format!("{}/{}", handle.address, self.path), *timeout);
        let turn = tokio::time::timeout(self.retry_for, turn).await;
        let mut refused = None;
        loop {
            let found = self.read().await?;
            if let Ok(turn) = &turn {
                turn.note_progress();
            }
            // If the store has not changed since the refused attempt, the cause was not a conflict.
            if let Some((_, error)) = refused.take_if(|(at, _)| *at == found.revision) {
                return Err(error);
            }
            let Some(edits) = plan(&found, label_seed())? else {
                return Ok(None);
            };
            let error = match self.write(&found, edits).await {
                Ok(outcome) => return Ok(Some(outcome)),
                Err(error) => error.without_edit(),
            };
            let is_conflict = error.refusal() == Some(RefusalKind::PreconditionFailed);
            if !is_conflict || began.elapsed() >= self.retry_for || self.has_lost_lock().await {
                return Err(error);
            }
            refused = Some((found.revision, error));
        }
    }

    async fn read(&self) -> Result<Found, Error> {
        let read = self
            .envelope
            .handle
            .read_whole(self.path, self.envelope.timeout);
        Found::from_rows(read.view(self.view).await?, self.path).await
    }

    async fn write(&self, found: &Found, edits: Vec<GuardedEdit>) -> Result<WriteOutcome, Error> {
        let mut envelope = self.envelope.clone();
        let path = found.path.without_query().into_owned();
        let mut checks = Vec::from_iter(
            envelope
                .precondition
                .take()
                .map(|own| check_edit(&path, own)),
        );
        let mut guards = Vec::from_iter(envelope.unchanged_since.take());
        if found.content.is_some() {
            guards.push(found.revision.into());
            checks.extend(
                edits
                    .is_empty()
                    .then(|| check_edit(&path, Precondition::Present)),
            );
            envelope.write.extras.push(Extra::Literal);
        } else {
            checks.push(check_edit(&path, Precondition::Missing));
        }
        let guards = guards.into_iter().map(|revision| Extra::Unchanged {
            path: path.clone(),
            revision,
        });
        envelope.write.extras.extend(guards);
        checks.extend(edits);
        envelope.send_in_turn(checks, true).await
    }

    /// A write under a lost lock is refused with the same kind as a conflict.
    async fn has_lost_lock(&self) -> bool {
        let Envelope {
            handle,
            timeout,
            write,
            ..
        } = &self.envelope;
        for extra in &write.extras {
            if let Extra::Locked(holder) = extra
                && let Ok(None) = handle.get(holder).timeout(*timeout).await
            {
                return true;
            }
        }
        false
    }
}

fn label_seed() -> LabelSeed<'static> {
    LabelSeed {
        wall_ms: crate::clock::ms(UNIX_EPOCH.elapsed().unwrap_or_default()),
        process: "",
        write: new_label().into_bytes(),
    }
}

/// Whether a step that was refused as too large may still succeed if this process plans it.
pub(super) fn can_plan_here(step: &GuardedEdit) -> bool {
    matches!(&step.edit, Edit::Document { path, action } if path.query().is_none()
        && matches!(**action, Action::Set(..) | Action::Update(_) | Action::Save { .. }))
}

/// Plans a step on a copy. Its difference may be small, or the caller may allow several transactions.
pub(super) async fn write_large(
    mut envelope: Envelope,
    step: GuardedEdit,
) -> Result<WriteOutcome, Error> {
    let Edit::Document { path, action } = &step.edit else {
        return Err(Error::unexpected());
    };
    envelope.precondition = step.precondition;
    let rewrite = Rewrite::new(envelope, path, View::Stored);
    if rewrite.envelope.may_split && matches!(**action, Action::Set(..)) {
        let read = || async {
            let found = rewrite.read().await?;
            Ok((found.path, found.content, found.attributes))
        };
        let send = |part| send_part(&rewrite.envelope, part);
        return set_in_parts((path, action), step.precondition, label_seed(), read, send).await;
    }
    let written = rewrite.run(|found, seed| Ok(Some(found.copy()?.plan(path, action, seed)?)));
    written.await?.ok_or_else(Error::unexpected)
}

/// Restores the removed record at `path`, or dismisses those at and below it.
#[cfg(feature = "replicated")]
pub(super) async fn settle(
    envelope: Envelope,
    path: &Path<'static>,
    restores: bool,
) -> Result<WriteOutcome, Error> {
    let conflicts = envelope
        .handle
        .conflicts(path.without_query())
        .timeout(envelope.timeout);
    let conflicts = match conflicts.await {
        Err(error) if error.refusal() == Some(RefusalKind::Missing) => Vec::new(),
        conflicts => conflicts?,
    };
    let settle = if restores {
        Settlement::restore
    } else {
        Settlement::dismiss
    };
    let settlement = settle(path, &conflicts);
    let (edits, extras) = (settlement.edits.clone(), settlement.extras.clone());
    let mut whole = envelope.clone();
    whole.write.extras.extend(extras.clone());
    let written = match whole.send_in_turn(edits.clone(), true).await {
        Err(error) if error.refusal() == Some(RefusalKind::TooLarge) => {
            write_in_parts(path, edits, extras, |part| send_part(&envelope, part)).await
        }
        written => written,
    };
    let mut outcome = written.map_err(|error| {
        let is_failed = error.refusal() == Some(RefusalKind::PreconditionFailed);
        let explained = settlement.explain(error.edit().filter(|_| is_failed));
        explained.map_or_else(|| error.without_edit(), Error::from)
    })?;
    dhlrs_wire::Note::merge(&mut outcome.notes, settlement.note);
    Ok(outcome)
}

async fn send_part(envelope: &Envelope, part: Part) -> Result<WriteOutcome, Error> {
    let mut envelope = envelope.clone();
    // A retry must write all parts again, so no part may use an idempotency key.
    let is_kept =
        |extra: &Extra| part.is_first && !matches!(extra, Extra::Once(_) | Extra::Series(_));
    envelope.write.extras.retain(is_kept);
    envelope.write.extras.extend(part.extras);
    envelope.send_in_turn(part.edits, part.is_atomic).await
}
