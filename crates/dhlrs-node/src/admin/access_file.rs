//! The access file of a node, and its last valid content.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;

use dhlrs_bag::Timestamp;
use dhlrs_engine::AccessList;
use dhlrs_identity::PublicKey;
use dhlrs_wire::access::KeyLine;
use dhlrs_wire::{Refusal, RefusalKind};

use super::access_text::AccessText;
use super::file_watch::{FileChange, FileWatch};
use crate::clock::Clock;
use crate::disk::text_file;

#[derive(Debug)]
pub(crate) struct AccessFile {
    source: Arc<Source>,
    pub(super) text: AccessText,
    pub(super) watch: FileWatch,
}

#[derive(Debug)]
struct Source {
    path: PathBuf,
    /// The node's own key, and those of `--allow`.
    unlimited: BTreeSet<PublicKey>,
}

pub(crate) fn wall_time() -> Timestamp {
    Timestamp::from_ms(Clock::new().now().wall_ms)
}

impl AccessFile {
    pub(crate) fn open(path: PathBuf, unlimited: BTreeSet<PublicKey>) -> Result<Self, String> {
        // Reading reports a path at which no file can be.
        if File::create_new(&path).is_ok() {
            tracing::warn!(
                "{} is a new access file: `dhlrs invite` and `dhlrs access add` fill it",
                path.display()
            );
        }
        let watch = FileWatch::new(vec![path.clone()]);
        let source = Arc::new(Source { path, unlimited });
        let text = source.read()?;
        Ok(Self {
            source,
            text,
            watch,
        })
    }

    pub(crate) fn list(&self) -> AccessList {
        AccessList::new(self.lines())
    }

    pub(super) fn admits(&self, key: PublicKey) -> bool {
        self.source.unlimited.contains(&key) || self.text.of_key(key).next().is_some()
    }

    /// All lines but those of expired invitations.
    pub(super) fn lines(&self) -> impl Iterator<Item = &KeyLine> {
        let now = wall_time();
        self.text
            .lines()
            .filter(move |line| line.invited_until.is_none_or(|until| now < until))
    }

    pub(super) fn reload(&mut self) -> Result<(), String> {
        self.text = self.source.read()?;
        Ok(())
    }

    /// Edits the present content of the file, so that no edit by hand is lost. Also returns whether that has changed it.
    pub(super) async fn edit<T: Send + 'static>(
        &mut self,
        edit: impl FnOnce(&mut AccessText) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<(T, bool), Refusal> {
        let source = self.source.clone();
        let invalid = |why| {
            Refusal::new(
                RefusalKind::Invalid,
                format_args!("nothing was changed: {why}"),
            )
        };
        let editing = tokio::task::spawn_blocking(move || {
            // The members of a cluster may share the file.
            let _lock = text_file::lock(&source.path);
            let mut text = source.read().map_err(invalid)?;
            text.drop_expired(wall_time());
            let before = text.to_string();
            let result = edit(&mut text)?;
            let after = text.to_string();
            if after != before {
                source.parse(&after).map_err(invalid)?;
                text_file::replace(&source.path, &after).map_err(|error| {
                    invalid(source.at(format_args!("cannot be written: {error}")))
                })?;
            }
            Ok((text, (result, after != before)))
        });
        let outcome;
        (self.text, outcome) = editing
            .await
            .map_err(|error| Refusal::new(RefusalKind::Unavailable, error))??;
        Ok(outcome)
    }
}

impl Source {
    fn read(&self) -> Result<AccessText, String> {
        let content = text_file::read(&self.path)
            .map_err(|error| self.at(format_args!("cannot be read: {error}")))?;
        let content = content.ok_or_else(|| self.at("there is no such file"))?;
        let text = self.parse(&content)?;
        FileChange::Seen
            .check_complete(&content)
            .map_err(|why| self.at(why))?;
        Ok(text)
    }

    fn parse(&self, content: &str) -> Result<AccessText, String> {
        let text = AccessText::parse(content).map_err(|why| self.at(why))?;
        if let Some(line) = text.lines().find(|line| self.unlimited.contains(&line.key)) {
            return Err(self.at(format_args!("the key {} has all rights by --allow, or is this node's own, so it can have no line", line.key)));
        }
        Ok(text)
    }

    fn at(&self, why: impl Display) -> String {
        format!("{}: {why}", self.path.display())
    }
}
