//! The calls that write a store.

use dhlrs_bag::{GuardedEdit, Position, Precondition};
use dhlrs_engine::Write;
use dhlrs_json::amount_from_json;
use dhlrs_json::document::{
    Action, Document, DocumentDriver, Pending, PlannedWrite, WriteOptions, WriteStep, WriteTarget,
    check_items, parse_steps, position_of,
};
use dhlrs_path::Path;
use dhlrs_wire::{
    AnyReply, AnyRequest, Drafts, DraftsRequest, Extra, Once, RefusalKind, Revision, Written,
};
use serde_json::value::RawValue;

use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::handle::Handle;
use crate::instruction::Instruction;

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
        let document = Document::parse(&self.call.body)?;
        let action = match self.call.update && !self.call.parts {
            true => Action::Update(document, None),
            false => Action::set(document),
        };
        match self.write(self.call.path.parse()?, action).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) && !self.call.parts => {
                Err(Failure::new(
                    failure.kind,
                    failure.message
                        + "; the option `parts` writes a large document in several transactions",
                ))
            }
            written => written,
        }
    }

    pub(crate) async fn patch(self) -> Result<Instruction> {
        self.write(
            self.call.bag_node(self.store).await?,
            Action::Patch(Document::parse(&self.call.body)?),
        )
        .await
    }

    pub(crate) async fn append(self) -> Result<Instruction> {
        let bag = self.call.bag_node(self.store).await?;
        self.write(
            bag,
            Action::insert(Document::parse(&self.call.body)?, self.position()?),
        )
        .await
    }

    pub(crate) async fn shift(self) -> Result<Instruction> {
        let to = self.call.to.as_deref().map(str::parse).transpose()?;
        self.write(
            self.call.path.parse()?,
            Action::Move(to, self.position()?.unwrap_or(Position::Last)),
        )
        .await
    }

    pub(crate) async fn add(self) -> Result<Instruction> {
        let path = self.call.bag_node(self.store).await?;
        let amount = amount_from_json(&self.call.body).map_err(Failure::bad_input)?;
        self.write(path, Action::Add(amount)).await
    }

    pub(crate) async fn remove(self) -> Result<Instruction> {
        self.write(self.call.path.parse()?, Action::Remove).await
    }

    pub(crate) async fn transaction(self) -> Result<Instruction> {
        self.refuse_condition("each step has its own")?;
        let steps: Vec<&RawValue> =
            serde_json::from_str(&self.call.body).map_err(Failure::bad_input)?;
        let steps = parse_steps(&steps).map_err(Failure::bad_input)?;
        Ok(answer(&self.driver().transaction(&steps).await?, ""))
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
    ) -> Result<Written> {
        check_items(self.store, path).await?;
        let mut steps = vec![self.step(path.clone(), Action::Check)?];
        steps.extend(
            edits
                .into_iter()
                .map(|guarded| WriteStep::new(path.clone(), Action::Edit(guarded.edit))),
        );
        let outcome = self.driver().run(&steps).await;
        Ok(outcome.map_err(|(_, failure)| failure)?.written)
    }

    async fn write(self, path: Path<'static>, action: Action) -> Result<Instruction> {
        let outcome = self.driver().write(self.step(path, action)?).await?;
        Ok(answer(&outcome.written, &outcome.json_members()))
    }

    fn driver(&self) -> DocumentDriver<'_, Failure> {
        let Call {
            files,
            parts,
            confirm,
            ..
        } = *self.call;
        DocumentDriver {
            store: self.store,
            target: self,
            options: WriteOptions {
                files,
                parts,
                confirm,
                is_typed: false,
            },
        }
    }

    fn position(self) -> Result<Option<Position>> {
        let Call {
            index,
            before,
            after,
            ..
        } = self.call;
        position_of(*index, before.as_deref(), after.as_deref()).map_err(Failure::usage)
    }

    fn refuse_condition(self, why: &str) -> Result<()> {
        match self.call.condition {
            Some(_) => Err(Failure::usage(format!("this call takes no `if`: {why}"))),
            None => Ok(()),
        }
    }

    /// The step with the condition of the call.
    fn step(self, path: Path<'static>, action: Action) -> Result<WriteStep> {
        let mut step = WriteStep::new(path, action);
        match self.call.condition.as_deref() {
            None => {}
            Some("missing") => step.precondition = Some(Precondition::Missing),
            Some("present") => step.precondition = Some(Precondition::Present),
            Some(revision) => {
                let wrong = |_| Failure::usage("`if` is `missing`, `present` or a revision");
                step.unchanged_since = Some(revision.parse().map_err(wrong)?);
            }
        }
        Ok(step)
    }
}

impl WriteTarget<Failure> for Writer<'_> {
    fn send(&self, planned: PlannedWrite) -> Pending<'_, Written, Failure> {
        let mut key = [0; 16];
        blake3::Hasher::new()
            .update(self.call.key.as_bytes())
            .finalize_xof()
            .fill(&mut key);
        let mut extras = planned.extras;
        extras.extend((self.call.confirm && !planned.is_batch).then_some(Extra::Confirm));
        extras.extend(planned.receipt.map(|receipt| {
            Extra::Once(Once {
                key,
                request: key,
                receipt,
            })
        }));
        let write = Write {
            edits: planned.edits,
            atomic: !planned.is_batch,
            incarnation: None,
            reason: self.call.reason.clone(),
            emitted: Vec::new(),
        };
        Box::pin(self.store.write(write, extras))
    }

    /// A tab repeats its call for the next holder of the replica.
    fn has_key(&self) -> bool {
        true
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
