//! `restore`: writes the difference between a branch and an earlier state of it.

mod wanted;

use std::{collections::BTreeMap, path::PathBuf};

use dhlrs::{BlobHash, BlobId, StoreHandle};
use dhlrs_bag::{Edit, GuardedEdit, Label, Position, Precondition};
use dhlrs_path::Path;
use dhlrs_store::PastStore;
use dhlrs_wire::{EXTRAS_MAX, RefusalKind, Revision, View};
use serde_json::json;

use self::wanted::{NEIGHBOURS_MAX, Wanted};
use super::{
    difference::{in_one, in_parts},
    import::comparing::stored,
};
use crate::{
    Exit, Failure, FailureKind,
    client::Client,
    command::RestoreArgs,
    output::Output,
    past::{StoreFiles, data_dir},
    program::{broke_off, remark},
    render::counted,
};

const REASON: &str = "restored";

pub(super) async fn restore(
    client: &Client,
    args: RestoreArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (address, dry_run) = (client.address(&args.target), args.dry_run);
    let restoring = Restoring {
        store: client.store(&args.target.store),
        path: address.path(),
        client,
        json,
    };
    let name = address.store().store().clone();
    let read = tokio::task::spawn_blocking(move || {
        let files = StoreFiles::open(&data_dir(&args.from)?, &name, &args.target.path)?;
        Ok::<_, Failure>((
            files.state(args.at)?,
            files.history.blobs()?,
            files.is_strong,
        ))
    });
    let (past, blobs, is_strong) = read
        .await
        .map_err(|cause| broke_off("reading the log", &cause))??;
    let from = past.revision().number;
    let (wanted, compared) = restoring.compare(&past, is_strong).await?;
    if !past.is_replica() && past.revision().incarnation != compared.incarnation {
        remark(
            "other_incarnation",
            "this state is from another node, or from before a restored backup",
            &format!(
                "the store was at revision {} before this command",
                compared.number
            ),
            json,
        );
    }
    let mut difference = wanted.difference(dry_run)?;
    if let Some(changes) = &difference.changes {
        changes
            .iter()
            .try_for_each(|change| out.line(&change.line(json)))?;
        out.flush()?;
        remark(
            "dry_run",
            &format!(
                "restoring revision {from} would make {}, and set or end {}",
                counted(changes.len() as u64, "change"),
                counted(wanted.deadlines.len() as u64, "deadline")
            ),
            "nothing was written",
            json,
        );
        return Ok(Exit::Done);
    }
    if let Some(neighbours) = wanted.former_neighbours()
        && let Some((
            GuardedEdit {
                edit: Edit::Set { position, .. } | Edit::SetResolver { position, .. },
                ..
            },
            _,
        )) = difference.edits.first_mut()
    {
        *position = restoring.place(&neighbours).await;
    }
    let edits = (difference.edits.len() + wanted.deadlines.len()) as u64;
    restoring.upload(&wanted, &blobs).await?;
    let revision = restoring
        .write(difference.edits, compared)
        .await
        .map_err(|failure| match failure.kind() {
            FailureKind::Refused(RefusalKind::Denied | RefusalKind::Invalid) => failure,
            _ => failure.hint(format!(
                "run it again with --at {from}: it writes only the difference"
            )),
        })?;
    for deadlines in wanted.deadlines.chunks(EXTRAS_MAX.min(256)) {
        let write = deadlines.iter().fold(
            restoring.store.transaction(Vec::new()),
            |write, (path, left)| write.expire(path, *left),
        );
        write.timeout(client.timeout()).await.map_err(|cause| {
            Failure::from(cause).at("the branch is restored, but lacks deadlines")
        })?;
    }
    restoring.check_policies(&past).await?;
    let (inserted, removed) = (difference.inserted, difference.removed);
    out.line(&match (json, edits == 0) {
        (true, _) => json!({
            "address": address.to_string(),
            "from_revision": from,
            "edits": edits,
            "inserted": inserted,
            "removed": removed,
            "revision": revision.number,
            "incarnation": revision.incarnation.to_string(),
        })
        .to_string(),
        (false, true) => format!("no difference from revision {from}; --at names an earlier state"),
        (false, false) => format!(
            "restored from revision {from} by {}: {} inserted, {removed} removed, revision {}",
            counted(edits, "edit"),
            counted(inserted, "node"),
            revision.number
        ),
    })?;
    Ok(Exit::Done)
}

struct Restoring<'a> {
    client: &'a Client,
    store: StoreHandle,
    path: &'a Path<'static>,
    json: bool,
}

impl Restoring<'_> {
    /// Returns both states, and the revision of the present one.
    async fn compare(
        &self,
        past: &PastStore,
        is_strong: bool,
    ) -> Result<(Wanted, Revision), Failure> {
        Wanted::check(past, self.path)?;
        // A lock may be taken or released while the branch is read.
        let mut held = self.expiring_paths(true).await?;
        let (present, revision) = stored(&self.store, self.path, self.client.timeout(), self.path)
            .await
            .map_err(|failure| match failure.kind() {
                FailureKind::BadInput => failure.hint("restore its children one by one"),
                _ => failure,
            })?;
        held.extend(self.expiring_paths(true).await?);
        let mut wanted = Wanted::new(past, present, self.path);
        wanted.leave_alone(past, held, is_strong, self.json)?;
        let expiring = self.expiring_paths(false).await?.into_iter().collect();
        wanted.take_deadlines(past, &expiring, is_strong, self.json)?;
        if past.is_replica() {
            wanted.relabel_displaced(self.json)?;
        }
        Ok((wanted, revision))
    }

    async fn expiring_paths(&self, only_held: bool) -> Result<Vec<Path<'static>>, Failure> {
        match self
            .store
            .expiring_paths(self.path.clone(), only_held, self.client.timeout())
            .await
        {
            Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => Ok(Vec::new()),
            Err(cause) if cause.refusal() == Some(RefusalKind::TooLarge) && !only_held => {
                remark(
                    "deadlines_kept",
                    "the present deadlines are too many to be compared",
                    "those that the past state lacks stay",
                    self.json,
                );
                Ok(Vec::new())
            }
            paths => Ok(paths?),
        }
    }

    /// The place behind the nearest of these that still exists. `None`: the last one, also for a key without rights beside the branch.
    async fn place(&self, neighbours: &[Path<'static>]) -> Option<Position> {
        let get = |path: &Path<'_>| {
            self.store
                .get(path)
                .view(View::Stored)
                .timeout(self.client.timeout())
        };
        get(&self.path.parent()?).await.ok()??;
        for path in neighbours {
            if get(path).await.ok()?.is_some() {
                return Label::new(path.last()?.label()?)
                    .ok()
                    .map(Position::AfterLabel);
            }
        }
        (neighbours.len() < NEIGHBOURS_MAX).then_some(Position::First)
    }

    /// Gives the node the attachments that it lacks.
    async fn upload(
        &self,
        wanted: &Wanted,
        files: &BTreeMap<BlobHash, PathBuf>,
    ) -> Result<(), Failure> {
        let (mut lacking, timeout) = (Vec::new(), self.client.timeout());
        for (path, blob) in wanted.attachments() {
            if !self.store.has_attachment(blob).timeout(timeout).await?
                && !self.send(blob, files.get(&blob.hash)).await?
            {
                lacking.push(path);
            }
        }
        if let Some(first) = lacking.first() {
            let message = format!(
                "neither the directory nor the node has the content of {}, first {first}",
                counted(lacking.len() as u64, "attachment")
            );
            remark(
                "attachments_missing",
                &message,
                "another replica or an older backup may have it",
                self.json,
            );
        }
        Ok(())
    }

    /// Returns whether the file has the blob.
    async fn send(&self, blob: BlobId, file: Option<&PathBuf>) -> Result<bool, Failure> {
        let Some(file) = file else { return Ok(false) };
        let content = tokio::fs::File::open(file).await.map_err(|cause| {
            Failure::new(FailureKind::File, format!("cannot be read: {cause}")).at(file.display())
        })?;
        Ok(self
            .store
            .attach(self.path, content)
            .patience(self.client.timeout())
            .upload()
            .await?
            .id()
            == blob)
    }

    async fn write(
        &self,
        mut edits: Vec<(GuardedEdit, usize)>,
        mut revision: Revision,
    ) -> Result<Revision, Failure> {
        for (guarded, _) in edits
            .iter_mut()
            .filter(|(guarded, _)| matches!(guarded.edit, Edit::Remove { .. }))
        {
            // A new lock may stand there by now.
            guarded.precondition = Some(Precondition::Revision(revision.number));
        }
        if edits.is_empty() {
            return Ok(revision);
        }
        if let Some(whole) = in_one(&edits) {
            match self
                .store
                .transaction(whole)
                .reason(REASON)
                .timeout(self.client.timeout())
                .await
            {
                Err(cause) if cause.refusal() == Some(RefusalKind::TooLarge) => {}
                written => return Ok(written?.revision),
            }
        }
        for part in in_parts(edits, self.json) {
            let partly =
                |cause: dhlrs::Error| Failure::from(cause).at("the branch may be restored in part");
            let written = self
                .store
                .batch(part)
                .reason(REASON)
                .timeout(self.client.timeout())
                .await
                .map_err(partly)?;
            if let Some(refusal) = written.refusals().next() {
                return Err(partly(refusal.clone().into()));
            }
            revision = written.revision;
        }
        Ok(revision)
    }

    /// Fails if a merge policy has kept a newer value.
    async fn check_policies(&self, past: &PastStore) -> Result<(), Failure> {
        let policies = self.store.policies().timeout(self.client.timeout()).await;
        if !policies.is_ok_and(|policies| !policies.is_empty()) {
            return Ok(());
        }
        let (wanted, _) = self.compare(past, false).await?;
        let Some((first, _)) = wanted.difference(false)?.edits.into_iter().next() else {
            return Ok(());
        };
        Err(Failure::new(
            FailureKind::CheckFailed,
            format!(
                "the branch is written, but {} still differs",
                first.edit.path()
            ),
        )
        .hint("a merge policy keeps another value there: `dhlrs rm` it, and restore again"))
    }
}
