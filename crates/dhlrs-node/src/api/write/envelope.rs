//! The options common to all writes, and the submission of writes to the driver.

use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_bag::{Edit, GuardedEdit, Precondition, SubscriberId};
use dhlrs_engine::Input;
use dhlrs_engine::Write;
use dhlrs_json::document::WriteOptions;
use dhlrs_json::dots_note;
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Note, NoteKind, Reply, RevisionFrom, WriteOutcome};

use crate::api::store_handle::{DEFAULT_TIMEOUT_MS, StoreHandle};
use crate::api::write::part::Parts;
use crate::api::write::{Part, queued};
use crate::clock::ms;
use crate::error::Error;
use crate::mailbox::turns::Turn;

/// The options of the writes of Rust values.
pub(crate) const TYPED: WriteOptions = WriteOptions {
    files: false,
    parts: false,
    confirm: false,
    is_typed: true,
    unique_labels: false,
};

#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(super) handle: StoreHandle,
    pub(super) precondition: Option<Precondition>,
    /// Whether the caller has used `if_revision`.
    pub(super) has_revision: bool,
    /// The revision since which the bag nodes of all edits must be unchanged.
    pub(super) unchanged_since: Option<RevisionFrom>,
    /// The edits that follow all others, and take no part in planning.
    pub(super) stamps: Vec<GuardedEdit>,
    pub(crate) write: Write,
    /// The subscribers that caused the write.
    pub(super) cause: Vec<SubscriberId>,
    pub(crate) timeout: Duration,

    /// The note on the path of a `set`. The edits of a transaction get none, because programs build their paths.
    pub(super) dots: Option<Box<Note>>,
    pub(super) options: WriteOptions,
}

impl Envelope {
    pub(crate) fn new(handle: StoreHandle) -> Self {
        Self {
            handle,
            precondition: None,
            has_revision: false,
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

            dots: None,
            options: TYPED,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
        }
    }

    /// Adds the caller's preconditions to these edits only, not to later ones.
    pub(super) fn condition(&mut self, edits: &mut [Part]) {
        if let Some(precondition) = self.precondition.take() {
            for edit in &mut *edits {
                edit.require(Some(precondition));
            }
        }
        if let Some(revision) = self.unchanged_since.take() {
            let paths = edits
                .iter()
                .map(|edit| edit.path().without_query().into_owned());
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
        mut edits: Vec<Part>,
        atomic: bool,
    ) -> Result<WriteOutcome, Error> {
        if !atomic
            && self.precondition.is_some()
            && Extra::adds(&self.write.extras).next().is_some()
        {
            let message = "a batch cannot skip an add whose condition fails: use a transaction";
            return Err(dhlrs_wire::Refusal::new(dhlrs_wire::RefusalKind::Invalid, message).into());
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
        let has_revision = self.has_revision;
        let parts = Parts::of(edits);
        let added = Extra::adds(&self.write.extras).find_map(|(path, _)| dots_note(path));
        let dots = self.dots.take().map(|note| *note).or(added);
        let handle = &self.handle;
        let is_ready = matches!(parts, Parts::Edits(_)) && handle.shared.has_room();
        let mut outcome = match (handle.shared.turns.take(&handle.address, is_ready), parts) {
            (Some(turn), parts) => queued::send(self, parts, atomic, turn).await?,
            (None, Parts::Edits(edits)) => self.send_now(edits, atomic, None).await?,
            // A planned write always gets a turn.
            (None, Parts::Steps(_)) => return Err(Error::unexpected()),
        };
        // Plans, restores and the cluster's primitives put revisions on single edits, and mean only the bag.
        outcome
            .notes
            .retain(|note| note.kind != NoteKind::FieldsUnchecked || has_revision);
        Note::merge(&mut outcome.notes, dots);
        Ok(outcome)
    }

    /// The write's turn in the queue ends once the driver has received the write.
    pub(super) async fn send_now(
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

fn keeping(path: Path<'static>) -> Part {
    Part::from(Edit::Set {
        path,
        content: None,
        attributes: None,
        position: None,
        overwrite: false,
    })
}
