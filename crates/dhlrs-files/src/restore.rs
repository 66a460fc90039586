//! Writes the difference between a branch and an earlier state of it.

pub(crate) mod earlier;
mod rules;
mod source;
mod target_state;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_bag::{Edit, GuardedEdit, Label, Position, Precondition, Timestamp};
use dhlrs_node_core::{BlobHash, BlobId, DEFAULT_TIMEOUT_MS, IntoPath, StoreHandle};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_store::{BranchChange, NEIGHBOURS_MAX, RESTORED_WITH_REACTIONS};
use dhlrs_wire::{EXTRAS_MAX, PastPoint, RESTORED_WITHOUT_REACTIONS, RefusalKind, Revision, View};

use self::earlier::Earlier;
use self::rules::DependentRules;
use self::source::{REPLAY_TIMEOUT_MIN, Source};
use self::target_state::Wanted;
use crate::error::{FileError, FileErrorKind};
use crate::note::{FileNote, Notes};
use crate::progress::Progress;
use crate::stored::stored;
use dhlrs_json::difference::PlannedChange;
use dhlrs_json::difference::{in_one, in_parts};

/// Restores an earlier state of one branch in a running store, with its attachments and deadlines.
///
/// Only the difference is written, as ordinary changes, and in one revision if it fits a transaction. The process that reads the
/// history holds the earlier state of the whole store in memory.
///
/// By default, rules on the store's node or cluster do not react to restored data: they treat the resulting matches as
/// already handled. See [`react`](Self::react).
#[derive(Debug)]
#[must_use = "nothing is restored without `run`"]
pub struct Restore {
    store: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    /// The directory with the history. `None`: the store's node reads its own history.
    dir: Option<PathBuf>,
    at: Option<PastPoint>,
    /// The target path. `None`: the branch is restored at `path`.
    to: Option<Result<Path<'static>, ParsePathError>>,
    reacts: bool,
    dry_run: bool,
    timeout: Duration,
    progress: Progress,
    notes: Notes,
}

/// The result of a restore. After a dry run, the numbers describe what a real restore would do.
#[derive(Debug)]
#[non_exhaustive]
pub struct RestoreReport {
    /// The revision of the earlier state.
    pub from: Revision,
    /// The time of the earlier state, by the clock of its writer. `None`: the log does not record the time.
    pub from_time: Option<Timestamp>,
    /// Whether the restore replaced existing content at the target path.
    pub has_replaced: bool,
    /// The revision of the last edit of the tree, or of the comparison if there was no edit.
    pub revision: Revision,
    /// The number of edits of the tree.
    pub edits: u64,
    /// The number of deadlines that were set or cleared.
    pub deadlines: u64,
    /// The number of inserted bag nodes.
    pub inserted: u64,
    /// The number of removed bag nodes.
    pub removed: u64,
    /// The changes of a dry run. `None`: this is not a dry run.
    pub planned: Option<Vec<PlannedChange>>,
    /// The reacting rules of the store's node that depend on the written branch, each as `STORE/RULE`. Empty if there
    /// are no edits.
    pub rules: Vec<String>,
    /// The last revisions in the history that changed the branch: at most five, newest first. Filled only if the
    /// restore found no difference.
    pub last_changes: Vec<BranchChange>,
    /// Results that the caller may not expect.
    pub notes: Vec<FileNote>,
}

impl Restore {
    /// Describes a restore of the branch at `path`. `dir` is a backup, or the data directory of the running node.
    pub fn new(store: &StoreHandle, path: impl IntoPath, dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: Some(dir.into()),
            ..Self::from_history(store, path)
        }
    }

    /// Describes a restore of the branch at `path` from the history that the store's node keeps. The store may be remote.
    /// The caller needs the right to read the whole store.
    pub fn from_history(store: &StoreHandle, path: impl IntoPath) -> Self {
        Self {
            store: store.clone(),
            path: path.into_path(),
            dir: None,
            at: None,
            to: None,
            reacts: false,
            dry_run: false,
            timeout: Duration::from_millis(DEFAULT_TIMEOUT_MS),
            progress: Progress::default(),
            notes: Notes::default(),
        }
    }

    /// Chooses the earlier state. The default is the last state that contains the branch.
    pub fn at(mut self, point: PastPoint) -> Self {
        self.at = Some(point);
        self
    }

    /// Writes the earlier state to another path of the store, and replaces the content at that path.
    pub fn to(mut self, path: impl IntoPath) -> Self {
        self.to = Some(path.into_path());
        self
    }

    /// Lets rules react to restored matches, as after any other write. By default, reactions are suppressed. If the
    /// node has rule stores, suppressing reactions requires write access to the whole store and all rule stores.
    pub fn react(mut self) -> Self {
        self.reacts = true;
        self
    }

    /// Writes nothing, and lists the changes in [`RestoreReport::planned`].
    pub fn dry_run(mut self) -> Self {
        self.dry_run = true;
        self
    }

    /// How long to wait for each answer of the store. The default is 5 s.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets a callback that receives the number of finished writes to the tree, and the total number of writes.
    pub fn progress(mut self, callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        self.progress = Progress::new(callback);
        self
    }

    /// Sets a callback that receives each note as it arises, even if the call later fails.
    pub fn on_note(mut self, callback: impl FnMut(&FileNote) + Send + 'static) -> Self {
        self.notes = Notes::new(callback);
        self
    }

    /// Reads the earlier state, and writes the difference.
    ///
    /// # Errors
    ///
    /// If the history has no data for the requested revision or time, or the branch cannot be restored, the error
    /// kind gives the reason. After `RestoreWrite`, the branch may be partially restored.
    pub async fn run(self) -> Result<RestoreReport, FileError> {
        let path = self.path?;
        let to = self.to.transpose()?.unwrap_or_else(|| path.clone());
        let source = Source::open(&self.store, &path, self.dir, self.timeout).await?;
        let past = source.earlier(self.at, to.clone()).await?;
        let mut restoring = Restoring {
            store: self.store,
            path: &to,
            is_in_place: to == path,
            reason: if self.reacts {
                RESTORED_WITH_REACTIONS
            } else {
                RESTORED_WITHOUT_REACTIONS
            },
            timeout: self.timeout,
            progress: self.progress,
            notes: self.notes,
        };
        let (wanted, compared) = restoring.compare(&past).await?;
        if !past.is_replica && !compared.incarnation.continues(past.revision.incarnation) {
            restoring
                .notes
                .add(FileNote::OtherIncarnation { present: compared });
        }
        let difference = wanted.difference(self.dry_run)?;
        let edits = difference.edits.len() as u64;
        let rules = match edits {
            0 => DependentRules::default(),
            _ => {
                DependentRules::ask(
                    &restoring.store,
                    restoring.path,
                    self.timeout,
                    &mut restoring.notes,
                )
                .await
            }
        };
        if let Some(obstacle) = rules.obstacle.filter(|_| !self.reacts) {
            return Err(FileError::new(FileErrorKind::RulesWouldReact, obstacle));
        }
        let last_changes = match edits == 0 && wanted.deadlines.is_empty() {
            true => source.last_changes().await?,
            false => Vec::new(),
        };
        let revision = match self.dry_run {
            true => compared,
            false => {
                restoring
                    .apply(&past, &wanted, difference.edits, compared)
                    .await?
            }
        };
        Ok(RestoreReport {
            from: past.revision,
            from_time: past.time,
            has_replaced: edits > 0 && wanted.is_occupied(),
            revision,
            edits,
            deadlines: wanted.deadlines.len() as u64,
            inserted: difference.inserted,
            removed: difference.removed,
            planned: difference.changes,
            rules: rules.names,
            last_changes,
            notes: restoring.notes.all,
        })
    }
}

struct Restoring<'a> {
    store: StoreHandle,
    /// The path that is written.
    path: &'a Path<'static>,
    /// Whether the branch had this path in the earlier state.
    is_in_place: bool,
    reason: &'static str,
    timeout: Duration,
    progress: Progress,
    notes: Notes,
}

impl Restoring<'_> {
    /// Writes the attachments, the edits and the deadlines. Returns the revision of the last edit.
    async fn apply(
        &mut self,
        past: &Earlier,
        wanted: &Wanted,
        mut edits: Vec<(GuardedEdit, usize)>,
        compared: Revision,
    ) -> Result<Revision, FileError> {
        if self.is_in_place
            && let Some(neighbours) = wanted.former_neighbours()
            && let Some((
                GuardedEdit {
                    edit: Edit::Set { position, .. } | Edit::SetResolver { position, .. },
                    ..
                },
                _,
            )) = edits.first_mut()
        {
            *position = self.place(&neighbours).await;
        }
        self.upload(wanted, &past.blobs).await?;
        let revision = self.write(edits, compared).await.map_err(|error| {
            error.with_kind(FileErrorKind::RestoreWrite {
                from: past.revision,
            })
        })?;
        for deadlines in wanted.deadlines.chunks(EXTRAS_MAX.min(256)) {
            let write = deadlines
                .iter()
                .fold(self.store.transaction(Vec::new()), |write, (path, left)| {
                    write.expire(path, *left)
                });
            write.timeout(self.timeout).await.map_err(|cause| {
                FileError::from(cause).at("the branch is restored, but without its deadlines")
            })?;
        }
        self.check_policies(past).await?;
        Ok(revision)
    }

    /// Returns the earlier and the current state, and the revision of the current state.
    async fn compare(&mut self, past: &Earlier) -> Result<(Wanted, Revision), FileError> {
        // A lock may be taken or released while the branch is read.
        let mut held = self.expiring_paths(true).await?;
        let (present, revision) = stored(&self.store, self.path, self.timeout, self.path)
            .await
            .map_err(|error| match error.kind() {
                FileErrorKind::TooLargeToCompare | FileErrorKind::Unfit => {
                    error.with_kind(FileErrorKind::Unrestorable)
                }
                _ => error,
            })?;
        held.extend(self.expiring_paths(true).await?);
        let mut wanted = Wanted::new(past, present, self.path);
        wanted.leave_alone(past, held, &mut self.notes)?;
        let expiring = self.expiring_paths(false).await?.into_iter().collect();
        wanted.take_deadlines(past, &expiring, &mut self.notes)?;
        if past.is_replica {
            wanted.relabel_displaced(&mut self.notes)?;
        }
        Ok((wanted, revision))
    }

    async fn expiring_paths(&mut self, only_held: bool) -> Result<Vec<Path<'static>>, FileError> {
        let paths = self
            .store
            .expiring_paths(self.path.clone(), only_held, self.timeout);
        Ok(paths.await?.into_keys().collect())
    }

    /// Returns the position after the nearest of these siblings that still exists. `None` means the last position. The
    /// result is also `None` if the caller has no rights outside the branch.
    async fn place(&mut self, neighbours: &[Path<'static>]) -> Option<Position> {
        let get = |path: &Path<'_>| {
            self.store
                .get(path)
                .view(View::Stored)
                .timeout(self.timeout)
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

    /// Uploads the attachments that the node lacks.
    async fn upload(
        &mut self,
        wanted: &Wanted,
        files: &BTreeMap<BlobHash, PathBuf>,
    ) -> Result<(), FileError> {
        let (mut lacking, timeout) = (Vec::new(), self.timeout);
        for (path, blob) in wanted.attachments() {
            if !self.store.has_attachment(blob).timeout(timeout).await?
                && !self.send(blob, files.get(&blob.hash)).await?
            {
                lacking.push(path);
            }
        }
        if !lacking.is_empty() {
            self.notes.add(FileNote::AttachmentsMissing(lacking));
        }
        Ok(())
    }

    /// Uploads a blob from a file. Without a file, the node looks in its own history. Returns whether the blob was found.
    async fn send(&mut self, blob: BlobId, file: Option<&PathBuf>) -> Result<bool, FileError> {
        let Some(file) = file else {
            let revived = self
                .store
                .revive_attachment(blob)
                .timeout(REPLAY_TIMEOUT_MIN);
            return Ok(revived.await?);
        };
        let content = tokio::fs::File::open(file)
            .await
            .map_err(|cause| FileError::unreadable(file, cause))?;
        Ok(self
            .store
            .upload(content)
            .patience(self.timeout)
            .await?
            .blob
            == blob)
    }

    async fn write(
        &mut self,
        mut edits: Vec<(GuardedEdit, usize)>,
        mut revision: Revision,
    ) -> Result<Revision, FileError> {
        for (guarded, _) in edits
            .iter_mut()
            .filter(|(guarded, _)| matches!(guarded.edit, Edit::Remove { .. }))
        {
            // A new lock may exist at this path by now. A busy writer further down must not stop the restore.
            guarded.precondition = Some(Precondition::OwnRevision(revision.number));
        }
        if edits.is_empty() {
            return Ok(revision);
        }
        if let Some(whole) = in_one(&edits) {
            match self
                .store
                .transaction(whole)
                .literal()
                .reason(self.reason)
                .timeout(self.timeout)
                .outcome()
                .await
            {
                Err(cause) if cause.refusal() == Some(RefusalKind::TooLarge) => {}
                written => {
                    let revision = written?.revision;
                    self.progress.total = Some(1);
                    self.progress.advance(1);
                    return Ok(revision);
                }
            }
        }
        self.notes.add(FileNote::SeveralRevisions);
        let parts = in_parts(edits);
        self.progress.total = Some(parts.len() as u64);
        for part in parts {
            let partly = |cause: dhlrs_node_core::Error| {
                FileError::from(cause).at("the branch may have been restored only in part")
            };
            let written = self
                .store
                .batch(part)
                .literal()
                .reason(self.reason)
                .timeout(self.timeout)
                .outcome()
                .await
                .map_err(partly)?;
            if let Some(refusal) = written.refusals.first() {
                return Err(partly(refusal.clone().into()));
            }
            revision = written.revision;
            self.progress.advance(1);
        }
        Ok(revision)
    }

    /// Fails if a merge policy has kept a newer value.
    async fn check_policies(&mut self, past: &Earlier) -> Result<(), FileError> {
        let policies = self.store.policies().timeout(self.timeout).await;
        if !policies.is_ok_and(|policies| !policies.is_empty()) {
            return Ok(());
        }
        let (wanted, _) = self.compare(past).await?;
        let Some((first, _)) = wanted.difference(false)?.edits.into_iter().next() else {
            return Ok(());
        };
        Err(FileError::new(
            FileErrorKind::RestoreOverruled,
            format!(
                "the branch was written, but {} still differs from the earlier state",
                first.edit.path()
            ),
        ))
    }
}
