//! The bodies of writes below `/v2`, which are documents.

use std::time::Duration;

use dhlrs_bag::GuardedEdit;
use dhlrs_json::Transaction;
use dhlrs_json::document::{Document, split};
use dhlrs_node::{DEFAULT_TIMEOUT_MS, Documents, Error, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::{Receipt, RefusalKind, Revision, Written};

use crate::access::check_place;
use crate::response::failure::Failure;
use crate::write::{PATCH_ATTEMPTS_MAX, Writer, of_edits};

pub(crate) const fn documents_of(store: &StoreHandle) -> Documents<'_> {
    store.documents(Duration::from_millis(DEFAULT_TIMEOUT_MS))
}

pub(crate) struct DocumentWriter<'a> {
    writer: &'a Writer<'a>,
    documents: Documents<'a>,
}

impl<'a> DocumentWriter<'a> {
    /// `None`: the body has another form.
    pub(crate) fn of(writer: &'a Writer<'a>) -> Result<Option<Self>, Failure> {
        let documents = documents_of(&writer.store);
        Ok((writer.target.is_v2 && !writer.parameters.flag("typed")?)
            .then_some(Self { writer, documents }))
    }

    pub(crate) async fn put(&self) -> Result<Revision, Failure> {
        let Writer {
            parameters,
            target,
            body,
            ..
        } = self.writer;
        parameters.only(&[
            "typed",
            "reason",
            "attachment",
            "update",
            "parts",
            "ttl",
            "held",
            "lock",
        ])?;
        let (path, is_update, may_split) = (
            target.path()?,
            parameters.flag("update")?,
            parameters.flag("parts")?,
        );
        if may_split {
            // A repetition begins again, and would find the condition false.
            self.writer
                .refuse_conditions("a write in parts is no transaction")?;
            parameters.only(&["reason", "parts"])?;
        }
        let mut edits = self
            .documents
            .plan()
            .set(path, &Document::parse(body)?, is_update)
            .await?;
        match self.writer.write(of_edits(edits.clone())).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) && may_split => {
                let parts = split(&mut edits).map_err(Error::from)?;
                let emptied = self.writer.write_with(of_edits(edits), None).await?.revision;
                Ok(self.documents.fill(path, parts, emptied, parameters.text("reason")).await?)
            }
            Err(failure) if failure.is(RefusalKind::TooLarge) => Err(failure.hint(
                "PUT ?parts, or `set` with the option `parts`, writes a large document in several transactions; one value has at most 256 KiB",
            )),
            result => result,
        }
    }

    pub(crate) async fn delete(&self, path: &Path<'static>) -> Result<Revision, Failure> {
        self.writer.write(of_edits(self.removal(path).await?)).await
    }

    pub(crate) async fn patch(&self) -> Result<Revision, Failure> {
        let (path, patch) = (
            self.writer.target.bag_node()?,
            Document::parse(&self.writer.body)?,
        );
        Ok(self
            .planned(Receipt::Nothing, || {
                self.documents.plan().patch(path, &patch)
            })
            .await?
            .1
            .revision)
    }

    pub(crate) async fn append(
        &self,
        bag: &Path<'static>,
    ) -> Result<(Path<'static>, Written), Failure> {
        let document = Document::parse(&self.writer.body)?;
        self.planned(Receipt::Label, || {
            self.documents.plan().append(bag, &document)
        })
        .await
    }

    pub(crate) async fn push(
        &self,
        transaction: &mut Transaction,
        step: &str,
    ) -> Result<(), Failure> {
        if let Some((path, value)) = transaction
            .push_document(step)
            .map_err(Failure::bad_input)?
        {
            // Before the plan reads there.
            self.check_place(&path)?;
            let path = self
                .documents
                .plan()
                .step_path(&path, &transaction.edits)
                .await?;
            transaction.replace_last(match value {
                Some(document) => self.documents.plan().set(&path, &document, false).await?,
                None => self.removal(&path).await?,
            });
        }
        Ok(())
    }

    pub(crate) async fn check_adds(&self, transaction: &mut Transaction) -> Result<(), Failure> {
        for (path, _) in &transaction.adds {
            self.check_place(path)?;
        }
        self.documents.plan().place_adds(transaction).await?;
        Ok(())
    }

    /// A token for one item does not mark the list around it.
    async fn removal(&self, path: &Path<'static>) -> Result<Vec<GuardedEdit>, Failure> {
        let mut edits = self.documents.plan().remove(path).await?;
        edits.retain(|edit| self.check_place(edit.edit.path()).is_ok());
        Ok(edits)
    }

    fn check_place(&self, path: &Path<'_>) -> Result<(), Failure> {
        check_place(self.writer.permit, &self.writer.target.store, path)
    }

    /// Plans again if another writer has changed what the plan had read. Also returns the path of the last edit.
    async fn planned<F>(
        &self,
        receipt: Receipt,
        plan: impl Fn() -> F,
    ) -> Result<(Path<'static>, Written), Failure>
    where
        F: Future<Output = Result<Vec<GuardedEdit>, Error>>,
    {
        let mut attempts = 1..PATCH_ATTEMPTS_MAX;
        loop {
            let edits = plan().await?;
            let is_guarded = edits.iter().any(|edit| edit.precondition.is_some());
            let last = edits
                .last()
                .map(|last| last.edit.path().clone())
                .unwrap_or_default();
            match self.writer.write_with(of_edits(edits), Some(receipt)).await {
                Err(failure)
                    if is_guarded
                        && failure.is(RefusalKind::PreconditionFailed)
                        && attempts.next().is_some() => {}
                result => return Ok((last, result?)),
            }
        }
    }
}
