//! The calls that write a store.

use dhlrs_bag::{GuardedEdit, Position, Precondition};
use dhlrs_engine::Write;
use dhlrs_json::document::{
    Action, Document, DocumentDriver, Pending, PlannedWrite, WriteOptions, WriteStep, WriteTarget,
    check_items, parse_steps, position_of,
};
use dhlrs_json::{amount_from_json, check_edit};
use dhlrs_path::Path;
use dhlrs_wire::{Drafts, DraftsRequest, Extra, Once, RefusalKind, Reply, Request, WriteOutcome};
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
            self.refuse_condition("a write with `parts` is not atomic")?;
        }
        if self.call.base {
            return self
                .write(
                    self.call.path.parse()?,
                    Action::parse_save(&self.call.body)?,
                )
                .await;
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
            Action::insert(Document::parse(&self.call.body)?, self.position()?)
                .into_shape(self.call.list, self.call.keyed),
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
        self.refuse_condition("put an `if` on the individual steps instead")?;
        let steps: Vec<&RawValue> =
            serde_json::from_str(&self.call.body).map_err(Failure::bad_input)?;
        let steps = parse_steps(&steps).map_err(Failure::bad_input)?;
        Ok(answer(&self.driver().transaction(&steps).await?, ""))
    }

    /// Applies or drops the drafts.
    pub(crate) async fn decide(self, request: DraftsRequest) -> Result<Instruction> {
        if let Reply::Drafts(drafts) = self.store.ask(Request::Drafts(request)).await?
            && let Drafts::Applied(applied) = *drafts
            && let Some(refusal) = applied.first_left_out.into_iter().next()
        {
            return Err(refusal.into());
        }
        Ok(Instruction::answer("null".to_owned()))
    }

    /// Writes the edits. The call's precondition applies to `path`.
    pub(crate) async fn edit(
        self,
        path: &Path<'static>,
        edits: Vec<GuardedEdit>,
    ) -> Result<WriteOutcome> {
        if !self.is_drafted(path.parent().unwrap_or_default().as_str()) {
            check_items(self.store, path).await?;
        }
        let mut steps = vec![self.step(path.clone(), Action::Check)?];
        steps.extend(
            edits
                .into_iter()
                .map(|guarded| WriteStep::new(path.clone(), Action::Edit(guarded.edit))),
        );
        let outcome = self.driver().run(&steps).await;
        Ok(outcome.map_err(|(_, failure)| failure)?.written)
    }

    pub(crate) async fn write(self, path: Path<'static>, action: Action) -> Result<Instruction> {
        if self.needs_present_content(&action) && self.is_drafted(path.as_str()) {
            let message = format!(
                "`{path}` has drafts (withdrawn local writes), which this call cannot see: retry after the server \
                 has given this replica a new feed"
            );
            return Err(Failure::refused(RefusalKind::Unavailable, message));
        }
        let outcome = self.driver().write(self.step(path, action)?).await?;
        Ok(answer(&outcome.written, &outcome.json_members()))
    }

    fn driver(&self) -> DocumentDriver<'_, Failure> {
        let Call { files, parts, .. } = *self.call;
        let confirm = self.confirms();
        DocumentDriver {
            store: self.store,
            target: self,
            options: WriteOptions {
                files,
                parts,
                confirm,
                ..WriteOptions::default()
            },
        }
    }

    fn needs_present_content(self, action: &Action) -> bool {
        let removes_fields =
            || serde_json::from_str(&self.call.body).is_ok_and(|patch| has_null(&patch));
        self.call.condition.is_some()
            || matches!(
                action,
                Action::Remove
                    | Action::Move(..)
                    | Action::Update(..)
                    | Action::Save(..)
                    | Action::Restore
            )
            || matches!(action, Action::Patch(_)) && self.is_drafted("") && removes_fields()
    }

    /// Returns whether unchanged values are written too. Otherwise a draft would override a later write of the current
    /// value.
    fn confirms(self) -> bool {
        self.call.confirm
            || matches!(self.call.op.as_str(), "set" | "patch" | "transaction")
                && self.is_drafted(&self.call.path)
    }

    /// Returns whether the replica waits for a feed, and has a draft at or below this path. The tree does not include
    /// drafted writes.
    fn is_drafted(self, path: &str) -> bool {
        let is_within = |changed: String| {
            changed
                .strip_prefix(path)
                .is_some_and(|rest| path.is_empty() || rest.is_empty() || rest.starts_with('.'))
        };
        self.store.shared.with(|process| {
            let store = process.engine.store(self.store.name());
            store.is_some_and(|store| {
                store.awaits_feed()
                    && store
                        .draft_events()
                        .filter_map(|event| store.changed_path(event))
                        .any(is_within)
            })
        })
    }

    fn is_only_drafted(self, path: &Path<'_>) -> bool {
        self.is_drafted(path.as_str())
            && self.store.shared.with(|process| {
                let store = process.engine.store(self.store.name());
                store.is_some_and(|store| store.published().node(path).is_none())
            })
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
            Some(_) => Err(Failure::usage(format!(
                "this call does not accept `if`: {why}"
            ))),
            None => Ok(()),
        }
    }

    /// Builds a write step with the call's precondition.
    fn step(self, path: Path<'static>, action: Action) -> Result<WriteStep> {
        let mut step = WriteStep::new(path, action);
        match self.call.condition.as_deref() {
            None => {}
            Some("missing") => step.precondition = Some(Precondition::Missing),
            Some("present") => step.precondition = Some(Precondition::Present),
            Some(revision) => {
                let wrong = |_| Failure::usage("`if` must be `missing`, `present` or a revision");
                step.unchanged_since = Some(revision.parse().map_err(wrong)?);
            }
        }
        Ok(step)
    }
}

impl WriteTarget<Failure> for Writer<'_> {
    fn send(&self, mut planned: PlannedWrite) -> Pending<'_, WriteOutcome, Failure> {
        let mut key = [0; 16];
        blake3::Hasher::new()
            .update(self.call.key.as_bytes())
            .finalize_xof()
            .fill(&mut key);
        // An item that a draft adds to a list exists for the writes that follow the draft.
        for guarded in &mut planned.edits {
            let path = guarded.edit.path();
            if guarded.precondition == Some(Precondition::Present)
                && *guarded == check_edit(path, Precondition::Present)
                && self.is_only_drafted(path)
            {
                *guarded = check_edit(path, Precondition::Missing);
            }
        }
        let mut extras = planned.extras;
        extras.extend((self.confirms() && !planned.is_batch).then_some(Extra::Confirm));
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
            extras,
        };
        Box::pin(self.store.write(write))
    }

    /// Always true: a tab retries its call when another tab takes over the replica.
    fn has_key(&self) -> bool {
        true
    }
}

/// Returns whether the patch contains a null. The parser's depth limit bounds the recursion.
fn has_null(patch: &serde_json::Value) -> bool {
    patch.is_null()
        || patch
            .as_object()
            .is_some_and(|fields| fields.values().any(has_null))
}

/// Builds the response to a write. `more` contains additional JSON members, each preceded by a comma.
pub(crate) fn answer(written: &WriteOutcome, more: &str) -> Instruction {
    Instruction::answer(dhlrs_json::outcome_json(written, more))
}
