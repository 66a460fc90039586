//! The calls that write a store.

use dhlrs_bag::{Attributes, Edit, GuardedEdit, Label, Position, Precondition};
use dhlrs_document::LabelSeed;
use dhlrs_engine::Write;
use dhlrs_json::document::{
    Action, Document, Part, Settlement, Steps, position_of, set_in_parts, write_in_parts,
};
use dhlrs_json::{
    FoundConflict, amount_from_json, check_edit, parse_path, parse_save, placed_members, sum_member,
};
use dhlrs_path::Path;
use dhlrs_wire::{
    Drafts, DraftsRequest, Extra, Note, Once, Receipt, RefusalKind, Reply, Request, WriteOutcome,
};
use serde_json::value::RawValue;

use crate::call::Call;
use crate::failure::{Failure, Result};
use crate::handle::{Handle, contents, read_of};
use crate::instruction::Instruction;
use crate::process::Process;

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
        let path = self.call.target::<Path<'static>>()?;
        let action = if self.call.base {
            parse_save(&self.call.body)?
        } else if self.call.update && !self.call.parts {
            Action::Update(Document::parse(&self.call.body)?)
        } else {
            Action::set(Document::parse(&self.call.body)?)
        };
        let edit = Edit::document(path, action);
        let written = match self.write(edit.clone(), Receipt::Nothing).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) && self.call.parts => {
                self.set_in_parts(&edit).await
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

    async fn set_in_parts(self, edit: &Edit) -> Result<WriteOutcome> {
        let Edit::Document { path, action } = edit else {
            return Err(Failure::unexpected());
        };
        let read = || async {
            let rows = self.store.read(read_of(path, u16::MAX)).await?.rows;
            Ok(match contents(rows)?.pop() {
                Some((top, content)) => (top.name.parse()?, Some(content), top.attributes),
                None => (path.clone(), None, Attributes::new()),
            })
        };
        let seed = self.store.shared.with(|process| LabelSeed {
            write: process.new_label().into_bytes(),
            wall_ms: process.now.wall_ms,
            process: "",
        });
        let send = |part| self.send_part(part);
        set_in_parts((path, action), None, seed, read, send).await
    }

    pub(crate) async fn patch(self) -> Result<Instruction> {
        let patch = Action::Patch(Document::parse(&self.call.body)?);
        let written = self.write(
            Edit::document(self.call.bag_node()?, patch),
            Receipt::Nothing,
        );
        Ok(answer(&written.await?, ""))
    }

    pub(crate) async fn append(self) -> Result<Instruction> {
        let bag = self.call.bag_node()?;
        let mut action = Action::insert(Document::parse(&self.call.body)?, self.position()?)
            .into_shape(self.call.list, self.call.keyed);
        // The keys of an object must ascend with the calls, also within one millisecond.
        if let Action::Insert { label, .. } = &mut action {
            *label = Label::new(&self.store.shared.with(Process::new_label).to_string()).ok();
        }
        self.place(&bag, Edit::document(bag.clone(), action)).await
    }

    pub(crate) async fn shift(self) -> Result<Instruction> {
        let item = self.call.target::<Path<'static>>()?;
        let list = self.call.to.as_deref().map(parse_path).transpose()?;
        let destination = list
            .clone()
            .unwrap_or_else(|| item.parent().unwrap_or_default().into_owned());
        let position = self.position()?.unwrap_or(Position::Last);
        self.place(
            &destination,
            Edit::document(item, Action::Move { list, position }),
        )
        .await
    }

    /// Writes a step that puts an item into `list`.
    async fn place(self, list: &Path<'_>, edit: Edit) -> Result<Instruction> {
        let written = self.write(edit, Receipt::Label).await?;
        let label = written.receipt.as_deref().unwrap_or_default();
        Ok(answer(&written, &placed_members(list, label)))
    }

    pub(crate) async fn add(self) -> Result<Instruction> {
        let path = self.call.bag_node()?;
        let amount = amount_from_json(&self.call.body).map_err(Failure::bad_input)?;
        let written = self
            .write(Edit::document(path, Action::Add(amount)), Receipt::Sum)
            .await?;
        Ok(answer(&written, &sum_member(&written)))
    }

    pub(crate) async fn remove(self) -> Result<Instruction> {
        let path = self.call.target()?;
        Ok(answer(
            &self.write(Edit::Remove { path }, Receipt::Nothing).await?,
            "",
        ))
    }

    pub(crate) async fn transaction(self) -> Result<Instruction> {
        self.refuse_condition("put an `if` on the individual steps instead")?;
        let steps: Vec<&RawValue> =
            serde_json::from_str(&self.call.body).map_err(Failure::bad_input)?;
        let steps = Steps::parse(&steps).map_err(Failure::bad_input)?;
        let only = (steps.edits.len() == 1 && steps.guards.is_empty()).then_some(0);
        let written = self
            .send(steps, Receipt::Nothing)
            .await
            .map_err(|mut failure| {
                if let Some(step) = failure.take_edit().or(only) {
                    failure
                        .message
                        .insert_str(0, &format!("step {}: ", step + 1));
                }
                failure
            });
        Ok(answer(&written?, ""))
    }

    /// Restores or dismisses a removed record.
    pub(crate) async fn settle(
        self,
        settle: fn(&Path<'static>, &[FoundConflict]) -> Settlement,
    ) -> Result<Instruction> {
        self.refuse_condition("the conflict itself is the condition")?;
        let path = self.call.bag_node()?;
        self.refuse_drafted(&path)?;
        let conflicts = match self.store.conflicts(&path).await {
            Err(failure) if failure.is(RefusalKind::Missing) => Vec::new(),
            conflicts => conflicts?,
        };
        let settlement = settle(&path, &conflicts);
        let (edits, extras) = (settlement.edits.clone(), settlement.extras.clone());
        let steps = Steps {
            edits: edits.clone(),
            guards: extras.clone(),
        };
        let written = match self.send(steps, Receipt::Nothing).await {
            Err(failure) if failure.is(RefusalKind::TooLarge) => {
                write_in_parts(&path, edits, extras, |part| self.send_part(part)).await
            }
            written => written,
        };
        let mut written = written.map_err(|mut failure| {
            let edit = failure
                .take_edit()
                .filter(|_| failure.is(RefusalKind::PreconditionFailed));
            settlement.explain(edit).map_or(failure, Failure::from)
        })?;
        Note::merge(&mut written.notes, settlement.note);
        Ok(answer(&written, ""))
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
        let (precondition, since) = self.condition()?;
        let mut steps = Steps::default();
        if let Some(condition) = precondition.or(since.map(|_| Precondition::Present)) {
            steps.push(check_edit(path, condition).edit, Some(condition), since);
        }
        steps.edits.extend(edits);
        self.send(steps, Receipt::Nothing)
            .await
            .map_err(|mut failure| {
                failure.take_edit();
                failure
            })
    }

    /// Writes one step with the call's precondition.
    async fn write(self, edit: Edit, receipt: Receipt) -> Result<WriteOutcome> {
        if self.needs_present_content(&edit) {
            self.refuse_drafted(edit.path())?;
        }
        let (precondition, since) = self.condition()?;
        let mut steps = Steps::default();
        steps.push(edit, precondition, since);
        self.send(steps, receipt).await
    }

    /// Sends the steps with the call's idempotency key: a tab retries its call when another tab takes over the replica.
    async fn send(self, steps: Steps, receipt: Receipt) -> Result<WriteOutcome> {
        let mut key = [0; 16];
        blake3::Hasher::new()
            .update(self.call.key.as_bytes())
            .finalize_xof()
            .fill(&mut key);
        let mut extras = steps.guards;
        extras.push(Extra::Once(Once {
            key,
            request: key,
            receipt,
        }));
        let whole = Part {
            edits: steps.edits,
            extras,
            is_atomic: true,
            is_first: true,
        };
        self.send_part(whole).await
    }

    async fn send_part(self, mut part: Part) -> Result<WriteOutcome> {
        part.extras
            .extend((part.is_first && self.confirms()).then_some(Extra::Confirm));
        let write = Write {
            edits: part.edits,
            atomic: part.is_atomic,
            incarnation: None,
            reason: self.call.reason.clone(),
            emitted: Vec::new(),
            extras: part.extras,
        };
        self.store.write(write).await
    }

    fn refuse_drafted(self, path: &Path<'_>) -> Result<()> {
        if !self.is_drafted(path.as_str()) {
            return Ok(());
        }
        let message = format!(
            "`{path}` has drafts (withdrawn local writes), which this call cannot see: retry after the server has \
             given this replica a new feed"
        );
        Err(Failure::refused(RefusalKind::Unavailable, message))
    }

    fn needs_present_content(self, edit: &Edit) -> bool {
        let Edit::Document { action, .. } = edit else {
            return true;
        };
        let removes_fields = |patch: &Document| patch.has(|part| *part == Document::NULL);
        self.call.condition.is_some()
            || matches!(
                **action,
                Action::Move { .. } | Action::Update(_) | Action::Save { .. }
            )
            || matches!(&**action, Action::Patch(patch) if self.is_drafted("") && removes_fields(patch))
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
                store.replica().awaits_feed()
                    && store
                        .replica()
                        .draft_events()
                        .filter_map(|event| store.replica().changed_path(event))
                        .any(is_within)
            })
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

    /// Returns the call's precondition, and the revision since which its bag node must be unchanged.
    fn condition(self) -> Result<(Option<Precondition>, Option<dhlrs_wire::RevisionFrom>)> {
        let wrong = |_| Failure::usage("`if` must be `missing`, `present` or a revision");
        Ok(match self.call.condition.as_deref() {
            None => (None, None),
            Some("missing") => (Some(Precondition::Missing), None),
            Some("present") => (Some(Precondition::Present), None),
            Some(revision) => (None, Some(revision.parse().map_err(wrong)?)),
        })
    }
}

/// Builds the response to a write. `more` contains additional JSON members, each preceded by a comma.
pub(crate) fn answer(written: &WriteOutcome, more: &str) -> Instruction {
    Instruction::answer(dhlrs_json::outcome_json(written, more))
}
