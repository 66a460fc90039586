//! The access file of a node, and its last valid content.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use dhlrs_bag::Timestamp;
use dhlrs_engine::AccessList;
use dhlrs_identity::PublicKey;
use dhlrs_wire::access::{KeyLine, KeyRights, Permit};
use dhlrs_wire::{Refusal, RefusalKind};

use super::access_copy::AccessCopy;
use super::access_text::AccessText;
use super::file_watch::{FileChange, FileWatch};
use crate::clock::Clock;
use crate::disk::text_file;

/// The author that is logged for manual changes to the access file.
pub(super) const BY_HAND: &str = "an edit of the access file";

#[derive(Debug)]
pub(crate) struct AccessFile {
    source: Arc<Source>,
    pub(super) text: AccessText,
    /// The digest of the rights in `text`.
    pub(super) digest: [u8; 32],
    /// The effective rights, if removals from other members could not be written to the file.
    /// `None`: the file is up to date.
    unwritten: Option<KeyRights>,
    /// `None`: the node has no data directory.
    copy: Option<AccessCopy>,
    pub(super) watch: FileWatch,
    /// Whether the node is a member of a cluster.
    pub(super) is_member: bool,
    /// Whether the file does not exist yet, because the member has yet to get the cluster's rights.
    pub(crate) is_awaited: bool,
    /// The key of the node's user, which is the admin of a file that is not copied from another member. `None`: such a
    /// file is empty.
    pub(super) first_admin: Option<PublicKey>,
}

#[derive(Debug)]
struct Source {
    path: PathBuf,
    /// The node's own key, and the keys passed to `--allow`.
    unlimited: BTreeSet<PublicKey>,
}

pub(crate) fn wall_time() -> Timestamp {
    Timestamp::from_ms(Clock::new().now().wall_ms)
}

impl AccessFile {
    pub(crate) fn open(
        path: PathBuf,
        unlimited: BTreeSet<PublicKey>,
        data_dir: Option<&Path>,
        first_admin: Option<PublicKey>,
        is_member: bool,
    ) -> Result<Self, String> {
        let source = Arc::new(Source { path, unlimited });
        let is_awaited = is_member && source.is_missing();
        if is_awaited {
            text_file::check_creatable(&source.path).map_err(|error| source.unwritable(&error))?;
        } else if source.is_missing() {
            source.create_first(first_admin)?;
        }
        let watch = FileWatch::new(vec![source.path.clone()]);
        let text = if is_awaited {
            AccessText::default()
        } else {
            source.read(None)?
        };
        Ok(Self {
            source,
            copy: data_dir
                .map(|dir| AccessCopy::open(dir, (!is_awaited).then(|| text.to_string()))),
            digest: text.rights().digest(),
            text,
            unwritten: None,
            watch,
            is_member,
            is_awaited,
            first_admin,
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.source.path
    }

    /// Creates the awaited file with these rights, or as the cluster's first file if `rights` is `None`. A file that has
    /// appeared in the meantime is loaded as it is.
    pub(super) async fn install(
        &mut self,
        author: &str,
        rights: Option<KeyRights>,
    ) -> Result<(), String> {
        let (source, first_admin) = (self.source.clone(), self.first_admin);
        let installing = tokio::task::spawn_blocking(move || {
            match rights {
                Some(rights) => _ = source.create(&rights)?,
                None => source.create_first(first_admin)?,
            }
            Ok::<_, String>((
                FileWatch::new(vec![source.path.clone()]),
                source.read(None)?,
            ))
        });
        let (watch, text) = installing.await.map_err(|error| error.to_string())??;
        (self.watch, self.is_awaited) = (watch, false);
        self.take(text, author).await;
        Ok(())
    }

    pub(crate) fn list(&self) -> AccessList {
        AccessList::new(self.text_in_force().lines_at(wall_time())).provisional(self.is_awaited)
    }

    pub(super) fn admits(&self, key: PublicKey) -> bool {
        self.is_unlimited(key) || self.text.of_key(key).next().is_some()
    }

    /// Whether the key has its rights from outside the file.
    pub(super) fn is_unlimited(&self, key: PublicKey) -> bool {
        self.source.unlimited.contains(&key)
    }

    /// Returns all lines except the lines of expired invitations.
    pub(super) fn lines(&self) -> impl Iterator<Item = &KeyLine> {
        self.text.lines_at(wall_time())
    }

    /// Reloads the file. Does not increment removal counts or write to the file, because another program may still be
    /// writing it.
    pub(super) async fn reload(&mut self) -> Result<(), String> {
        let mut text = self.source.read(Some(&self.text))?;
        text.keep_notes(&self.text);
        self.take(text, BY_HAND).await;
        Ok(())
    }

    /// Applies the removals of another member. If the file cannot be written, this returns an
    /// error, but the removals still take effect.
    pub(super) async fn take_removals(
        &mut self,
        author: &str,
        member: &KeyRights,
    ) -> Result<(), Refusal> {
        // Most differences require no disk write.
        let mut trial = self.text.clone();
        trial.take_removals(member);
        if trial == self.text {
            return Ok(());
        }
        let theirs = member.clone();
        let editing = self.edit(author, move |text| {
            text.take_removals(&theirs);
            Ok(())
        });
        let Err(refusal) = editing.await else {
            return Ok(());
        };
        if trial.lines().eq(self.text.lines()) {
            self.take(trial, author).await;
            return Ok(());
        }
        // The removal counts in `text` are not raised, so that neither a reload nor a push brings the rights back.
        let before = self.text_in_force();
        let mut after = before.clone();
        after.take_removals(member);
        log_changes(&before, &after, author);
        self.unwritten = Some(after.rights());
        Err(refusal)
    }

    /// Returns the digest of the effective rights. The digest changes whenever [`take_removals`](Self::take_removals)
    /// has an effect.
    pub(super) fn digest_in_force(&self) -> [u8; 32] {
        match self.unwritten {
            Some(_) => self.text_in_force().rights().digest(),
            None => self.digest,
        }
    }

    /// Edits the current content of the file, so that no manual edit is lost. Also returns whether the file changed.
    pub(super) async fn edit<T: Send + 'static>(
        &mut self,
        author: &str,
        edit: impl FnOnce(&mut AccessText) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<(T, bool), Refusal> {
        let source = self.source.clone();
        let (known, is_member) = (self.text.clone(), self.is_member);
        let invalid = |why| {
            Refusal::new(
                RefusalKind::Invalid,
                format_args!("nothing was changed: {why}"),
            )
        };
        let editing = tokio::task::spawn_blocking(move || {
            // The members of a cluster may share the file.
            let _lock = text_file::lock(&source.path);
            let mut text = source.read(Some(&known)).map_err(invalid)?;
            text.keep_notes(&known);
            let found = text.clone();
            text.drop_expired(wall_time());
            let before = text.to_string();
            let result = edit(&mut text)?;
            text.count_removals(&found, is_member);
            let after = text.to_string();
            if after != before {
                source.parse(&after).map_err(invalid)?;
                text_file::replace(&source.path, &after).map_err(|error| {
                    invalid(source.at(format_args!(
                        "cannot be written: {error}; the node replaces this file, so keep it in \
                         a directory that the node can write to"
                    )))
                })?;
            }
            Ok::<_, Refusal>((found, text, (result, after != before)))
        });
        let (found, edited, outcome) = editing
            .await
            .map_err(|error| Refusal::new(RefusalKind::Unavailable, error))??;
        self.take(found, BY_HAND).await;
        self.take(edited, author).await;
        Ok(outcome)
    }

    /// Activates a new version of the access file, and logs each changed line.
    async fn take(&mut self, text: AccessText, author: &str) {
        log_changes(&self.text, &text, author);
        self.digest = text.rights().digest();
        self.text = text;
        if self.unwritten.is_some() && self.text_in_force() == self.text {
            self.unwritten = None;
        }
        if let Some(copy) = &mut self.copy {
            copy.save(self.text.to_string()).await;
        }
    }

    fn text_in_force(&self) -> AccessText {
        let mut text = self.text.clone();
        if let Some(rights) = &self.unwritten {
            text.take_removals(rights);
        }
        text
    }
}

fn log_changes(before: &AccessText, after: &AccessText, author: &str) {
    let now = wall_time();
    let [old, new] = [before, after]
        .map(|text| BTreeSet::from_iter(text.lines_at(now).map(ToString::to_string)));
    for line in old.difference(&new) {
        tracing::info!(target: "dhlrs::access", "{author} has removed: {line}");
    }
    for line in new.difference(&old) {
        tracing::info!(target: "dhlrs::access", "{author} has added: {line}");
    }
}

impl Source {
    /// If the path is unusable, a read reports the error.
    fn is_missing(&self) -> bool {
        matches!(self.path.try_exists(), Ok(false))
    }

    fn create_first(&self, admin: Option<PublicKey>) -> Result<(), String> {
        let line = admin.map(|key| KeyLine {
            key,
            name: None,
            invited_until: None,
            permit: Permit::ADMIN,
        });
        if !self.create(&KeyRights::new(line, Vec::new()))? {
            return Ok(());
        }
        let path = self.path.display();
        match admin {
            Some(admin) => tracing::warn!(
                "{path} is a new access file, and its first admin is the key {admin}"
            ),
            None => tracing::warn!(
                "{path} is a new access file: `dhlrs invite` and `dhlrs access add` add keys to it"
            ),
        }
        Ok(())
    }

    /// Returns `false` if the file exists already.
    fn create(&self, rights: &KeyRights) -> Result<bool, String> {
        // The members of a cluster may share the file.
        let _lock = text_file::lock(&self.path);
        if !self.is_missing() {
            return Ok(false);
        }
        let mut text = AccessText::default();
        text.replace(rights);
        let content = text.to_string();
        self.parse(&content)?;
        text_file::replace(&self.path, &content).map_err(|error| self.unwritable(&error))?;
        Ok(true)
    }

    fn unwritable(&self, error: &std::io::Error) -> String {
        self.at(format_args!(
            "there is no such file, and it cannot be written: {error}"
        ))
    }

    /// `known` is the text in force. A file that differs from it may still be half-written. `None`: the node is starting.
    fn read(&self, known: Option<&AccessText>) -> Result<AccessText, String> {
        let content = text_file::read(&self.path)
            .map_err(|error| self.at(format_args!("cannot be read: {error}")))?;
        let content = content.ok_or_else(|| self.at("there is no such file"))?;
        let text = self.parse(&content)?;
        if known.is_some_and(|known| !known.lines().eq(text.lines())) {
            FileChange::Seen
                .check_complete(&content)
                .map_err(|why| self.at(why))?;
        }
        Ok(text)
    }

    fn parse(&self, content: &str) -> Result<AccessText, String> {
        let text = AccessText::parse(content).map_err(|why| self.at(why))?;
        if let Some(line) = text.lines().find(|line| self.unlimited.contains(&line.key)) {
            return Err(self.at(format_args!("the key {} has all rights through --allow, or is this node's own key, so it cannot be listed in the access file", line.key)));
        }
        Ok(text)
    }

    fn at(&self, why: impl Display) -> String {
        format!("{}: {why}", self.path.display())
    }
}
