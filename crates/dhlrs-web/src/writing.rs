//! The calls that write a store.

use dhlrs_bag::formats::text_to_json;
use dhlrs_bag::{Edit, GuardedEdit, Precondition};
use dhlrs_engine::Write;
use dhlrs_json::document::{Document, Planner, last_label, split};
use dhlrs_json::{Transaction, amount_from_json, check_edit};
use dhlrs_path::Path;
use dhlrs_wire::{
    AnyReply, AnyRequest, Drafts, DraftsRequest, Extra, Once, Receipt, RefusalKind, Revision,
    Written,
};
use serde_json::value::RawValue;

use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;

/// The most plans of one write whose bag node other writes keep changing.
const PLANS_MAX: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Writer<'a> {
    pub(crate) store: &'a Handle,
    pub(crate) call: &'a Call,
}

impl Writer<'_> {
    pub(crate) async fn set(self) -> Result<Instruction> {
        if self.call.parts {
            self.refuse_condition("a write in parts is no transaction")?;
        }
        let path = self.call.path(self.store).await?;
        let edits = Planner(self.store)
            .set(&path, &Document::parse(&self.call.body)?, self.call.update)
            .await?;
        let written = match self.edit(&path, edits.clone(), Receipt::Nothing).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) && self.call.parts => {
                self.in_parts(&path, edits).await
            }
            Err(failure) if failure.is(RefusalKind::TooLarge) => Err(Failure::new(
                failure.kind,
                failure.message
                    + "; the option `parts` writes a large document in several transactions",
            )),
            written => written,
        };
        Ok(answer(&written?, ""))
    }

    pub(crate) async fn patch(self) -> Result<Instruction> {
        let (path, patch) = (
            self.call.bag_node(self.store).await?,
            Document::parse(&self.call.body)?,
        );
        Ok(answer(
            &self
                .planned(&path, Receipt::Nothing, async || {
                    Planner(self.store).patch(&path, &patch).await
                })
                .await?,
            "",
        ))
    }

    pub(crate) async fn append(self) -> Result<Instruction> {
        let (bag, item) = (
            self.call.bag_node(self.store).await?,
            Document::parse(&self.call.body)?,
        );
        let written = self
            .planned(&bag, Receipt::Label, async || {
                Planner(self.store).append(&bag, &item).await
            })
            .await?;
        let path = bag.child(written.receipt().ok_or_else(Failure::unexpected)?)?;
        Ok(answer(
            &written,
            &format!(
                r#","label":{},"path":{}"#,
                text_to_json(&last_label(&path)),
                text_to_json(path.as_str())
            ),
        ))
    }

    pub(crate) async fn add(self) -> Result<Instruction> {
        let path = self.call.bag_node(self.store).await?;
        let mut transaction = self.conditional(&path)?;
        Planner(self.store).check_numbers(&path).await?;
        transaction.adds.push((
            path,
            amount_from_json(&self.call.body).map_err(Failure::bad_input)?,
        ));
        let written = self.send(&mut transaction, Some(Receipt::Sum)).await?;
        Ok(answer(
            &written,
            &format!(
                r#","value":{}"#,
                written
                    .receipt()
                    .filter(|sum| !sum.is_empty())
                    .unwrap_or("null")
            ),
        ))
    }

    pub(crate) async fn remove(self) -> Result<Instruction> {
        let path = self.call.path(self.store).await?;
        Ok(answer(
            &self
                .edit(
                    &path,
                    Planner(self.store).remove(&path).await?,
                    Receipt::Nothing,
                )
                .await?,
            "",
        ))
    }

    pub(crate) async fn transaction(self) -> Result<Instruction> {
        self.refuse_condition("each step has its own")?;
        let steps: Vec<&RawValue> =
            serde_json::from_str(&self.call.body).map_err(Failure::bad_input)?;
        let mut transaction = Transaction::default();
        for (number, step) in (1..).zip(steps) {
            self.push(&mut transaction, step.get())
                .await
                .map_err(|failure| {
                    Failure::new(failure.kind, format!("step {number}: {}", failure.message))
                })?;
        }
        Planner(self.store).place_adds(&mut transaction).await?;
        if transaction.edits.is_empty() && transaction.adds.is_empty() {
            return Err(Failure::bad_input(
                "the transaction has no step that writes",
            ));
        }
        Ok(answer(
            &self.send(&mut transaction, Some(Receipt::Nothing)).await?,
            "",
        ))
    }

    /// Applies or drops the drafts.
    pub(crate) async fn decide(self, request: DraftsRequest) -> Result<Instruction> {
        if let AnyReply::Drafts(drafts) = self.store.ask(AnyRequest::Drafts(request)).await?
            && let Drafts::Applied(applied) = *drafts
            && let Some(refusal) = applied.first_left_out.into_iter().next()
        {
            return Err(refusal.into());
        }
        Ok(Instruction::answer("null".to_owned()))
    }

    /// Writes under the condition of the call, which is about `path`.
    pub(crate) async fn edit(
        self,
        path: &Path<'static>,
        edits: Vec<GuardedEdit>,
        receipt: Receipt,
    ) -> Result<Written> {
        let mut transaction = self.conditional(path)?;
        transaction.edits.extend(edits);
        self.send(&mut transaction, Some(receipt)).await
    }

    async fn planned(
        self,
        path: &Path<'static>,
        receipt: Receipt,
        plan: impl AsyncFn() -> Result<Vec<GuardedEdit>>,
    ) -> Result<Written> {
        let mut plans = 1..PLANS_MAX;
        loop {
            match self.edit(path, plan().await?, receipt).await {
                Err(failure)
                    if failure.is(RefusalKind::PreconditionFailed) && plans.next().is_some() => {}
                written => return written,
            }
        }
    }

    async fn in_parts(self, path: &Path<'static>, mut edits: Vec<GuardedEdit>) -> Result<Written> {
        let (parts, mut transaction) = (split(&mut edits)?, Transaction::default());
        transaction.edits = edits;
        let mut written = self.send(&mut transaction, None).await?;
        for branch in parts {
            let write = self.write_of(
                vec![
                    Edit::Merge {
                        path: path.clone(),
                        branch,
                    }
                    .into(),
                ],
                false,
            );
            let part = self
                .store
                .write(
                    write,
                    vec![Extra::Unchanged {
                        path: path.clone(),
                        revision: written.revision.into(),
                    }],
                )
                .await;
            let part = part.and_then(|part| match part.first_skipped.first() {
                Some(refusal) => Err(refusal.clone().into()),
                None => Ok(part),
            });
            written = part.map_err(|failure| {
                Failure::new(
                    "outcome_unknown",
                    format!(
                        "`{path}` has only a part of the document, so write it again: {}",
                        failure.message
                    ),
                )
            })?;
        }
        Ok(written)
    }

    async fn push(self, transaction: &mut Transaction, step: &str) -> Result<()> {
        let Some((path, value)) = transaction
            .push_document(step)
            .map_err(Failure::bad_input)?
        else {
            return Ok(());
        };
        let planner = Planner(self.store);
        let path = planner.step_path(&path, &transaction.edits).await?;
        transaction.replace_last(match value {
            Some(document) => planner.set(&path, &document, false).await?,
            None => planner.remove(&path).await?,
        });
        Ok(())
    }

    fn refuse_condition(self, why: &str) -> Result<()> {
        match self.call.condition {
            Some(_) => Err(Failure::usage(format!("this call takes no `if`: {why}"))),
            None => Ok(()),
        }
    }

    /// A transaction that has only the condition of the call.
    fn conditional(self, path: &Path<'static>) -> Result<Transaction> {
        let mut transaction = Transaction::default();
        match self.call.condition.as_deref() {
            None => {}
            Some("missing") => transaction
                .edits
                .push(check_edit(path, Precondition::Missing)),
            Some("present") => transaction
                .edits
                .push(check_edit(path, Precondition::Present)),
            Some(revision) => {
                let revision = revision
                    .parse()
                    .map_err(|_| Failure::usage("`if` is `missing`, `present` or a revision"))?;
                transaction
                    .guards
                    .push((path.without_query().into_owned(), revision));
            }
        }
        Ok(transaction)
    }

    /// With a `receipt`, the store applies the call once, although a tab repeats it for the next holder of the copy.
    async fn send(
        self,
        transaction: &mut Transaction,
        receipt: Option<Receipt>,
    ) -> Result<Written> {
        let mut key = [0; 16];
        blake3::Hasher::new()
            .update(self.call.key.as_bytes())
            .finalize_xof()
            .fill(&mut key);
        let guards = transaction
            .guards
            .drain(..)
            .map(|(path, revision)| Extra::Unchanged { path, revision });
        let adds = transaction
            .adds
            .drain(..)
            .map(|(path, amount)| Extra::Add { path, amount });
        let extras = guards
            .chain(adds)
            .chain(self.call.confirm.then_some(Extra::Confirm))
            .chain(receipt.map(|receipt| {
                Extra::Once(Once {
                    key,
                    request: key,
                    receipt,
                })
            }))
            .collect();
        let written = self
            .store
            .write(
                self.write_of(std::mem::take(&mut transaction.edits), true),
                extras,
            )
            .await;
        written.map_err(|failure| {
            match (
                transaction.refused_step(&failure.message),
                dhlrs_wire::refused_edit(&failure.message),
            ) {
                (Some((number, why)), _) => {
                    Failure::new(failure.kind, format!("step {number}: {why}"))
                }
                (None, Some((_, why))) => Failure::new(failure.kind, why),
                (None, None) => failure,
            }
        })
    }

    fn write_of(self, edits: Vec<GuardedEdit>, atomic: bool) -> Write {
        Write {
            edits,
            atomic,
            incarnation: None,
            reason: self.call.reason.clone(),
            emitted: Vec::new(),
        }
    }
}

/// `more` are further members, each behind a comma.
pub(crate) fn answer(written: &Written, more: &str) -> Instruction {
    let Revision {
        incarnation,
        number,
    } = written.revision;
    Instruction::answer(format!(
        r#"{{"revision":{number},"incarnation":"{incarnation}"{more}}}"#
    ))
}
