//! Reads and writes the file that `--access` names.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::path::PathBuf;

use dhlrs_identity::PublicKey;
use dhlrs_node_core::NodeHandle;
use dhlrs_node_core::internal::text_file;
use dhlrs_wire::access::KeyLine;

use crate::access_text::AccessText;
use crate::file_watch::FileChange;

/// The access file of a node, and the keys that need no line in it.
#[derive(Debug)]
pub struct AccessSource {
    /// The path of the file.
    pub path: PathBuf,
    /// The node's own key, and the keys passed to `--allow`.
    pub unlimited: BTreeSet<PublicKey>,
    /// The key of the node's user, which is the admin of the first rights. `None`: these rights are empty.
    pub first_admin: Option<PublicKey>,
}

impl AccessSource {
    /// If the path is unusable, a read reports the error.
    pub(crate) fn is_missing(&self) -> bool {
        matches!(self.path.try_exists(), Ok(false))
    }

    /// `known` is the last valid text. A file that differs from it may still be half-written. `None`: the node is starting.
    pub(crate) fn read(&self, known: Option<&AccessText>) -> Result<AccessText, String> {
        let content = text_file::read(&self.path)
            .map_err(|error| self.at(format_args!("cannot be read: {error}")))?;
        let content = content.ok_or_else(|| self.at("there is no such file"))?;
        let text = AccessText::parse(&content).map_err(|why| self.at(why))?;
        self.check(&text)?;
        if known.is_some_and(|known| !known.lines().eq(text.lines())) {
            FileChange::Seen
                .check_complete(&content)
                .map_err(|why| self.at(why))?;
        }
        Ok(text)
    }

    pub(crate) fn write(&self, text: &AccessText) -> Result<(), String> {
        self.check(text)?;
        text_file::replace(&self.path, &text.to_string()).map_err(|error| {
            self.at(format_args!(
                "cannot be written: {error}; the node replaces this file, so keep it in a directory that the node can write to"
            ))
        })
    }

    /// Checks that the node can create the missing file.
    pub(crate) fn check_creatable(&self) -> Result<(), String> {
        text_file::check_creatable(&self.path).map_err(|error| {
            self.at(format_args!(
                "there is no such file, and it cannot be written: {error}"
            ))
        })
    }

    pub(crate) fn check(&self, text: &AccessText) -> Result<(), String> {
        if let Some(line) = text.lines().find(|line| self.unlimited.contains(&line.key)) {
            return Err(self.at(format_args!("the key {} has all rights through --allow, or is this node's own key, so it cannot be listed in the access file", line.key)));
        }
        Ok(())
    }

    /// Logs that the first rights have been made.
    pub(crate) fn announce_first(&self) {
        let path = self.path.display();
        match self.first_admin {
            Some(admin) => tracing::warn!(
                "{path} is a new access file, and its first admin is the key {admin}"
            ),
            None => tracing::warn!(
                "{path} is a new access file: `dhlrs invite` and `dhlrs access add` add keys to it"
            ),
        }
    }

    pub(crate) fn at(&self, why: impl Display) -> String {
        format!("{}: {why}", self.path.display())
    }
}

pub(crate) fn warn_of_lacking_stores<'a>(
    node: &NodeHandle,
    lines: impl Iterator<Item = &'a KeyLine>,
) {
    for store in node.lacking_stores(lines.map(|line| &line.permit)) {
        tracing::warn!(
            "the access file refers to the store {store}, which does not exist on this node: correct the name, or add the store"
        );
    }
}
