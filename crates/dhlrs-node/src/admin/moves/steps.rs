//! The reads and writes of one move.

use std::sync::Arc;

use dhlrs_bag::document::{Action, NewItem, Placement};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Attributes, Content, Edit, GuardedEdit, Label, Precondition};
use dhlrs_document::{blob_of, check_edit};
use dhlrs_json::document::last_label;
use dhlrs_node_core::internal::{DEFAULT_TIMEOUT, fetch_and_copy_blob};
use dhlrs_node_core::{Error, NodeHandle, StoreHandle, WriteBuilder};
use dhlrs_path::{Path, StoreName};
use dhlrs_policy::PolicyBindings;
use dhlrs_store::Store;
use dhlrs_wire::access::Right;
use dhlrs_wire::{
    Note, NoteKind, Once, RecordMove, Refusal, RefusalKind, Revision, View, WriteOutcome,
};

use super::may_pass;

pub(super) struct Steps<'a> {
    pub(super) request: &'a RecordMove,
    path: &'a Path<'static>,
    from: StoreHandle,
    to: StoreHandle,
}

pub(super) struct Record {
    content: Content,
    /// The path and the attributes of each bag node, the record's own first.
    nodes: Vec<(Path<'static>, Attributes)>,
}

impl<'a> Steps<'a> {
    pub(super) fn new(node: &NodeHandle, request: &'a RecordMove) -> Self {
        let handle = |store: &StoreName| match &request.principal {
            Some(principal) => node.local(store).attributed_to(Arc::new(principal.clone())),
            None => node.local(store),
        };
        Self {
            request,
            path: &request.path,
            from: handle(&request.from),
            to: handle(&request.to),
        }
    }

    /// Reads the source. `None`: it has no such record.
    pub(super) async fn read(&self) -> Result<(Revision, Option<Record>), Error> {
        let path = self.path;
        if path.is_root() || !path.labels_only() || path.query().is_some() {
            return Err(self.unmovable("its path must consist of labels"));
        }
        if self.request.from == self.request.to {
            return Err(self.unmovable("the target is its own store"));
        }
        let mut rows = self.from.read(path).view(View::Stored).await?;
        let revision = rows.revision();
        let Some(top) = rows.next().await? else {
            return Ok((revision, None));
        };
        let branch = rows.into_branch().await?;
        if top.name != path.as_str() {
            return Err(self.unmovable("a number in its path is a position: give the label"));
        }
        if top.resolver.is_some() || branch.rows().iter().any(|row| row.resolver.is_some()) {
            return Err(self.unmovable("it has a resolver"));
        }
        let mut nodes = vec![(path.clone(), top.attributes)];
        let mut way = vec![path.clone()];
        for row in branch.rows() {
            way.truncate(usize::from(row.depth) + 1);
            let own = way.last().unwrap_or(path).child(&row.label)?;
            nodes.push((own.clone(), row.attributes.clone()));
            way.push(own);
        }
        let content = top.value.map_or_else(|| branch.into(), Content::Value);
        Ok((revision, Some(Record { content, nodes })))
    }

    /// Returns the outcome of this move, if it has removed the original. Only a write can look up an idempotency key, so
    /// this sends one that cannot be applied.
    pub(super) async fn earlier_outcome(&self) -> Result<Option<WriteOutcome>, Error> {
        let checks = [Precondition::Missing, Precondition::Present];
        let checks = checks.map(|condition| check_edit(self.path, condition));
        let probe = self.from.transaction(checks.into()).literal();
        match probe.once(Some(self.request.once)).outcome().await {
            Err(error) if error.refusal() == Some(RefusalKind::PreconditionFailed) => Ok(None),
            outcome => outcome.map(Some).map_err(Error::without_edit),
        }
    }

    /// Answers the move of a record that the source lacks.
    pub(super) async fn without_record(&self, revision: Revision) -> Result<WriteOutcome, Error> {
        self.check_condition().await?;
        if self.at_target(self.path).await?.is_none() {
            let message = format!("{}/{}: there is nothing", self.request.from, self.path);
            return Err(Refusal::new(RefusalKind::Missing, message).into());
        }
        let mut outcome = WriteOutcome::at(revision);
        outcome.changed = Some(false);
        Ok(outcome)
    }

    /// Refuses a move that cannot succeed, and gives the target the files.
    pub(super) async fn prepare(&self, record: &Record) -> Result<(), Error> {
        self.check_condition().await?;
        if self.at_target(self.path).await?.is_some() {
            return Err(self.exists());
        }
        let stores = [self.request.from.clone(), self.request.to.clone()];
        let node = self.from.node();
        let defers_syncs = node.shared().with_engine(move |engine| {
            let mut stores = stores.iter().filter_map(|name| engine.store(name));
            stores.any(Store::defers_syncs)
        });
        if defers_syncs.await? {
            return Err(self.unmovable("a store with `sync=` could lose its half of the move"));
        }
        let expiring = self
            .from
            .expiring_paths(self.path.clone(), false, DEFAULT_TIMEOUT);
        match expiring.await {
            Ok(paths) if !paths.is_empty() => return Err(self.unmovable("it has a TTL")),
            Err(error) if may_pass(&error) => return Err(error),
            _ => {}
        }
        self.copy_files(record).await
    }

    /// Returns the edits that create the record at the target.
    pub(super) async fn edits(&self, record: &Record) -> Result<Vec<GuardedEdit>, Error> {
        let mut edits = vec![check_edit(self.path, Precondition::Missing)];
        let bindings = self.lacking_text_bindings(record).await?;
        if !bindings.is_empty() {
            edits.push(GuardedEdit::from(Edit::SetAttributes {
                path: Path::ROOT,
                attributes: bindings,
            }));
        }
        let bag = self.path.parent().unwrap_or_default().into_owned();
        let parent = self.from.get(&bag).view(View::Stored).await?;
        let is_item = parent.is_some_and(|bag| Shape::of(bag.attributes()) == Some(Shape::List));
        let own = record.nodes.first().map(|(_, own)| own.clone());
        let (content, mut attributes) = (record.content.clone(), own.unwrap_or_default());
        if !is_item {
            edits.push(GuardedEdit::from(Edit::Set {
                path: self.path.clone(),
                content: Some(content),
                attributes: Some(attributes),
                position: None,
                overwrite: false,
            }));
            return Ok(edits);
        }
        let label = last_label(self.path);
        if marks::is_number(&label) {
            return Err(self.unmovable("its label would be a position in the target's list"));
        }
        attributes.remove(marks::POSITION);
        let append = Action::Insert {
            item: NewItem::Content(content),
            label: Some(Label::new(&label)?),
            placement: Placement {
                attributes: Some(attributes),
                ..Placement::default()
            },
            shape: None,
        };
        edits.push(Edit::document(bag, append).into());
        Ok(edits)
    }

    /// The removal of the original closes its conflicts, and only their winners move.
    #[cfg(feature = "replicated")]
    pub(super) async fn note_on_conflicts(&self) -> Option<Note> {
        let conflicts = self.from.conflicts(self.path).await.ok()?;
        let closed = conflicts.iter().find(|own| own.record.is_none())?;
        let message = format!(
            "`{}` had concurrent values, and only the winner has moved",
            closed.path
        );
        Some(Note::new(NoteKind::EditsDismissed, &closed.path, message))
    }

    pub(super) async fn copy(&self, edits: Vec<GuardedEdit>, key: Once) -> Result<Revision, Error> {
        match self.write(self.to.transaction(edits).once(Some(key))).await {
            Err(error) if error.refusal() == Some(RefusalKind::PreconditionFailed) => {
                Err(self.exists())
            }
            outcome => Ok(outcome?.revision),
        }
    }

    /// The copy is missing if it was taken back before a crash, or if the target has saved it as a draft.
    pub(super) async fn check_copy(&self) -> Result<(), Error> {
        if self.at_target(self.path).await?.is_none() {
            return Err(self.unmovable("the target has not kept the copy"));
        }
        Ok(())
    }

    pub(super) async fn remove_source(
        &self,
        record: &Record,
        read: Revision,
    ) -> Result<WriteOutcome, Error> {
        // The target may have pruned a file before the copy referred to it.
        self.copy_files(record).await?;
        let removal = self.from.remove(self.path).if_unchanged_since(read);
        self.write(removal.once(Some(self.request.once))).await
    }

    pub(super) async fn remove_copy(&self, copied: Revision) -> Result<(), Error> {
        let removal = self.to.remove(self.path).if_unchanged_since(copied);
        match self.write(removal).await {
            Err(error) if !may_pass(&error) => {
                let RecordMove { from, to, path, .. } = self.request;
                let message = format!(
                    "{path} could not be removed from {from}, nor its copy from {to}, so both stores have it: compare \
                     them, and remove one. {error}"
                );
                Err(Refusal::new(RefusalKind::Exists, message).into())
            }
            outcome => outcome.map(drop),
        }
    }

    async fn check_condition(&self) -> Result<(), Error> {
        let Some(since) = self.request.unchanged_since else {
            return Ok(());
        };
        let check = self
            .from
            .transaction(vec![check_edit(self.path, Precondition::Present)]);
        self.write(check.guard(self.path, since)).await.map(drop)
    }

    async fn copy_files(&self, record: &Record) -> Result<(), Error> {
        for (path, attributes) in &record.nodes {
            let Some(blob) = blob_of(attributes) else {
                continue;
            };
            match fetch_and_copy_blob(&self.from, &self.to, blob).await {
                Err(error) if error.refusal() == Some(RefusalKind::NoBlob) => {
                    let message = format!(
                        "the file at {path} has not reached this node: move the record once its writer has sent the \
                         file, or remove the file"
                    );
                    return Err(Refusal::new(RefusalKind::NoBlob, message).into());
                }
                copied => copied?,
            }
        }
        Ok(())
    }

    /// Returns the source's bindings of the policy `text` for the bag nodes that have no policy at the target. A binding
    /// must stay within the rights of the caller.
    async fn lacking_text_bindings(&self, record: &Record) -> Result<Attributes, Error> {
        let mut lacking = Attributes::new();
        let root = self.from.get(Path::ROOT).view(View::Stored).await?;
        let root = root.ok_or_else(Error::unexpected)?;
        let source = PolicyBindings::of_root(root.attributes());
        let target = self.at_target(&Path::ROOT).await?.unwrap_or_default();
        let target = PolicyBindings::of_root(&target);
        for (pattern, policy) in source.iter().filter(|(_, own)| own.as_str() == "text") {
            let is_needed = record.nodes.iter().any(|(path, _)| {
                pattern.matches_path(path) && target.iter().all(|(own, _)| !own.matches_path(path))
            });
            let is_allowed = self.request.principal.as_ref().is_none_or(|caller| {
                let writable = caller.scope(Right::Write, true);
                writable.covers(&self.request.to, &pattern.literal_prefix())
            });
            if is_needed
                && is_allowed
                && let Ok(name) = PolicyBindings::attribute(pattern)
            {
                lacking.insert(name, policy.as_str().into());
            }
        }
        if !lacking.is_empty() && self.to.has_change_log(None).await.unwrap_or(false) {
            return Ok(Attributes::new());
        }
        Ok(lacking)
    }

    /// Returns the attributes of a bag node of the target. A store that its first write will create counts as empty.
    async fn at_target(&self, path: &Path<'static>) -> Result<Option<Attributes>, Error> {
        match self.to.get(path).view(View::Stored).await {
            Err(error) if error.refusal() == Some(RefusalKind::NoStore) => Ok(None),
            reading => Ok(reading?.map(|reading| reading.row.attributes)),
        }
    }

    async fn write(&self, write: WriteBuilder) -> Result<WriteOutcome, Error> {
        let write = self.request.reason.iter().fold(write, WriteBuilder::reason);
        write.outcome().await.map_err(Error::without_edit)
    }

    fn exists(&self) -> Error {
        let message = format!("{}/{} exists already", self.request.to, self.path);
        Refusal::new(RefusalKind::Exists, message).into()
    }

    fn unmovable(&self, why: &str) -> Error {
        let message = format!("cannot move `{}` to {}: {why}", self.path, self.request.to);
        Refusal::new(RefusalKind::Invalid, message).into()
    }
}
