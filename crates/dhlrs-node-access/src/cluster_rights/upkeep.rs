//! The task that proposes the edits of a member's access file to the log, and copies the cluster's rights to that file.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use dhlrs_engine::{AccessList, Input};
use dhlrs_node_core::Error;
use dhlrs_node_core::internal::{text_file, wall_timestamp};
use dhlrs_storage::file_names::{ACCESS_COPY, ACCESS_SEEN};
use dhlrs_wire::access::ClusterRights;
use dhlrs_wire::{ProblemKind, RefusalKind};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::file_edits::FileEdits;
use super::founding::{Files, Obstacle};
use super::log::RightsLog;
use super::members;
use crate::access_copy::AccessCopy;
use crate::access_source::{AccessSource, warn_of_lacking_stores};
use crate::access_text::{AccessText, log_changes};
use crate::file_watch::FileWatch;

/// The pause after an attempt that has not brought the file and the log into step.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// How long a voter must be silent before the first rights are made without it, or their absence is a problem.
const SILENCE_TIME: Duration = Duration::from_secs(2);
/// The maximum number of lines that the problem `rights_not_adopted` shows.
const SHOWN_LINES_MAX: usize = 20;

/// The state of the upkeep that admin requests need.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The last valid content of the file. `None`: the file does not exist.
    pub(super) file: Option<AccessText>,
    /// The version of the rights that the member has last handled. 0: it has not caught up.
    pub(super) version: u64,
}

#[derive(Debug)]
pub(super) struct MemberFile {
    source: Arc<AccessSource>,
    watch: FileWatch,
    progress: watch::Sender<Progress>,
    /// The content whose edits are in the log.
    seen: AccessCopy,
    /// The rights of the cluster at the time of `seen`.
    known: AccessCopy,
    /// Why the present content of the file is invalid. `None`: it is valid.
    defect: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Upkeep {
    file: MemberFile,
    log: RightsLog,
    /// The rights that the audit log has last shown.
    logged: AccessText,
    /// Whether the status names a voter whose file the rights still await.
    awaits_voter: bool,
    /// Since when a voter has kept this member from founding the rights. `None`: no voter does.
    silent_since: Option<Instant>,
    /// Whether the last write of the file has failed.
    is_unwritable: bool,
}

impl MemberFile {
    pub(super) fn open(source: Arc<AccessSource>, data_dir: Option<&Path>) -> Result<Self, String> {
        let is_missing = source.is_missing();
        let watch = FileWatch::expecting(source.path.clone());
        let file = if is_missing {
            source.check_creatable()?;
            None
        } else {
            Some(source.read(None)?)
        };
        Ok(Self {
            source,
            watch,
            progress: watch::Sender::new(Progress { file, version: 0 }),
            seen: AccessCopy::open(data_dir, ACCESS_SEEN),
            known: AccessCopy::open(data_dir, ACCESS_COPY),
            defect: None,
        })
    }

    pub(super) fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.subscribe()
    }

    fn text(&self) -> Option<AccessText> {
        self.progress.borrow().file.clone()
    }

    fn reload(&mut self) {
        let known = self.text().unwrap_or_default();
        let read = (!self.source.is_missing()).then(|| self.source.read(Some(&known)));
        self.defect = match read.transpose() {
            Ok(file) => {
                self.progress.send_modify(|progress| progress.file = file);
                None
            }
            Err(why) => Some(why),
        };
    }

    /// Replaces the file, unless its content is no longer `expected`. The watcher then reports that content. Returns
    /// whether the file was replaced.
    async fn write(
        &mut self,
        expected: Option<AccessText>,
        text: AccessText,
    ) -> Result<bool, String> {
        let source = self.source.clone();
        let writing = tokio::task::spawn_blocking(move || {
            let _lock = text_file::lock(&source.path);
            let is_unchanged = match expected {
                Some(expected) => source.path.is_file() && source.read(None) == Ok(expected),
                None => source.is_missing(),
            };
            is_unchanged
                .then(|| source.write(&text).map(|()| text))
                .transpose()
        });
        let Some(text) = writing.await.map_err(|error| error.to_string())?? else {
            return Ok(false);
        };
        self.seen.save(&text).await;
        self.progress
            .send_modify(|progress| progress.file = Some(text));
        Ok(true)
    }
}

impl Upkeep {
    pub(super) fn new(file: MemberFile, log: RightsLog) -> Self {
        Self {
            logged: file.known.text().cloned().unwrap_or_default(),
            awaits_voter: false,
            file,
            log,
            silent_since: None,
            is_unwritable: false,
        }
    }

    pub(crate) async fn run(mut self) -> Infallible {
        let mut reloads = self.log.node.shared().reloads.subscribe();
        self.log.subscribe().await;
        loop {
            let pause = if !self.log.is_current() {
                Duration::MAX
            } else if self.step().await.is_none() {
                RETRY_PAUSE
            } else if self.awaits_voter {
                SILENCE_TIME
            } else {
                self.logged.time_to_expiry()
            };
            tokio::select! {
                _ = self.file.watch.next(&mut reloads) => self.reload().await,
                () = self.log.changed() => {}
                () = sleep(pause) => {}
            }
        }
    }

    async fn reload(&mut self) {
        self.file.reload();
        let (node, text) = (&self.log.node, self.file.text().unwrap_or_default());
        node.shared()
            .send_inputs(vec![Input::Access(AccessList::stand_in(text.lines()))])
            .await;
        if let Some(why) = &self.file.defect {
            self.file.watch.report(node, Err(why.clone())).await;
        }
    }

    /// Brings the log and the file into step. `None`: the attempt must be repeated.
    async fn step(&mut self) -> Option<()> {
        // The file is read before the rights, so that these are at least as new as a copy that another member has written.
        let file = self.file.text();
        let mut rights = self.log.read().await.ok()?;
        if !rights.is_founded {
            rights = self.found(&rights, file.as_ref()).await?;
        }
        let proposed = self.propose_edits(&rights, file.as_ref()).await.ok()?;
        let refusal = proposed.map(|newest| rights = newest).err();
        let text = AccessText::of_cluster(&rights);
        if refusal.is_none() {
            self.copy_to_file(file, &text, rights.version).await;
        }
        let outcome = self.file.defect.clone().or(refusal).map_or(Ok(()), Err);
        self.file.watch.report(&self.log.node, outcome).await;
        self.report_doubts(&text).await;
        self.conclude(&rights, text);
        Some(())
    }

    async fn found(
        &mut self,
        rights: &Arc<ClusterRights>,
        file: Option<&AccessText>,
    ) -> Option<Arc<ClusterRights>> {
        self.file.seen.forget();
        let files = Files::gather(&self.log.node, file).await;
        let lacks_voter = files.as_ref().map_or_else(
            |obstacle| matches!(obstacle, Obstacle::Silent(_)),
            |files| !files.unheard.is_empty(),
        );
        self.silent_since = lacks_voter.then(|| self.silent_since.unwrap_or_else(Instant::now));
        if self
            .silent_since
            .is_some_and(|since| since.elapsed() < SILENCE_TIME)
        {
            return None;
        }
        if let Err(Obstacle::Silent(voter)) = &files {
            let path = self.file.source.path.display();
            self.report(Some(format!(
                "the cluster has no rights yet, because the member {voter} may have an access file, but does not answer: start it, or create {path}"
            )))
            .await;
        }
        let files = files.ok()?;
        let recovered = (rights.version > 0).then(|| AccessText::of_cluster(rights));
        let text = files.found(recovered.as_ref(), self.file.source.first_admin);
        let founded = self
            .log
            .replace(rights, &text, "the start of the cluster")
            .await;
        if let Err(error) = &founded
            && error.refusal() == Some(RefusalKind::TooLarge)
        {
            self.report(Some(format!("the cluster has no rights yet: {error}")))
                .await;
        } else if founded.is_ok() && files.texts.is_empty() && recovered.is_none() {
            self.file.source.announce_first();
        }
        founded.ok()
    }

    /// Returns the rights with the edits of the file, or else why these edits are refused.
    async fn propose_edits(
        &mut self,
        rights: &Arc<ClusterRights>,
        file: Option<&AccessText>,
    ) -> Result<Result<Arc<ClusterRights>, String>, Error> {
        let node = &self.log.node;
        let mut text = AccessText::of_cluster(rights);
        text.drop_expired(wall_timestamp());
        let before = text.clone();
        if text.unheard_voters().next().is_some() {
            let roster = members::group(node).await.map(|group| group.roster);
            let mut rows = roster.iter().flatten();
            let own = rows.find(|row| members::is_own(node, row));
            text.hear_voter(&own.ok_or_else(Error::closed)?.id, file);
        }
        if let Some(file) = file {
            let unknown = AccessText::default();
            let edits = FileEdits {
                file,
                seen: self.file.seen.text(),
                known: self.file.known.text().unwrap_or(&unknown),
            };
            if let Err(why) = edits.apply(&mut text, rights.version) {
                return Ok(Err(self.file.source.at(why)));
            }
        }
        text.conclude_change(&before);
        let author = format!("an edit of the access file of {}", node.name());
        match self.log.replace(rights, &text, &author).await {
            Err(error) if error.refusal() == Some(RefusalKind::TooLarge) => {
                Ok(Err(self.file.source.at(error)))
            }
            committed => committed.map(Ok),
        }
    }

    /// A file that cannot be written is no problem, because the rights are in force without it.
    async fn copy_to_file(&mut self, file: Option<AccessText>, rights: &AccessText, version: u64) {
        if let Some(file) = &file {
            self.file.seen.save(file).await;
            if file.has_lines_of(rights) && file.written_version() <= Some(version) {
                return self.file.known.save(rights).await;
            }
        }
        let copy = file.clone().unwrap_or_default().mirroring(rights, version);
        let written = self.file.write(file, copy).await;
        // An edit that the watcher has yet to report was made without knowing of these rights.
        if written != Ok(false) {
            self.file.known.save(rights).await;
        }
        let failure = written.err();
        if let Some(why) = failure.as_ref().filter(|_| !self.is_unwritable) {
            tracing::warn!("the rights of the cluster are in force, but {why}");
        }
        self.is_unwritable = failure.is_some();
    }

    /// Logs the rights, and tells the waiting requests about them.
    fn conclude(&mut self, rights: &ClusterRights, text: AccessText) {
        let handled = self.file.progress.borrow().version;
        if handled == rights.version {
            return;
        }
        let is_one_change = rights.version == handled + 1 && !rights.author.is_empty();
        let author = if is_one_change {
            &rights.author
        } else {
            "the cluster"
        };
        log_changes(&self.logged, &text, author);
        if handled == 0 {
            warn_of_lacking_stores(&self.log.node, text.lines());
        }
        self.logged = text;
        let shared = &self.log.node.shared();
        shared.awaits_rights.store(false, Ordering::Relaxed);
        self.file
            .progress
            .send_modify(|progress| progress.version = rights.version);
    }

    /// Reports the lines that are not adopted, and the voters whose files may still take rights away.
    async fn report_doubts(&mut self, rights: &AccessText) {
        let mut doubts = Vec::from_iter(unadopted_lines(rights));
        self.awaits_voter = false;
        if rights.unheard_voters().next().is_some() {
            let roster = members::group(&self.log.node)
                .await
                .map(|group| group.roster);
            for row in roster
                .iter()
                .flatten()
                .filter(|row| rights.unheard_voters().any(|id| id == row.id))
            {
                self.awaits_voter = true;
                doubts.push(format!(
                    "the first rights were made without the access file of {}, which may lack some: start or upgrade that member, or check `dhlrs access list` before you replace it",
                    members::name_of(row)
                ));
            }
        }
        self.report((!doubts.is_empty()).then(|| doubts.join("; ")))
            .await;
    }

    async fn report(&self, message: Option<String>) {
        let shared = &self.log.node.shared();
        shared
            .report_problem(ProblemKind::RightsNotAdopted, String::new(), message)
            .await;
    }
}

fn unadopted_lines(rights: &AccessText) -> Option<String> {
    let shown = rights.unadopted.iter().take(SHOWN_LINES_MAX);
    let shown = Vec::from_iter(shown.map(|line| format!("`{line}`"))).join(", ");
    let rest = match rights.unadopted.len().saturating_sub(SHOWN_LINES_MAX) {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    (!shown.is_empty())
        .then(|| format!("these lines of access files are no rights of the cluster: {shown}{rest}"))
}
