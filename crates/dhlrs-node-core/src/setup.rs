//! The set-up that a data directory saves, so that a start without an option loses nothing.
//!
//! The set-up is a file, because the name and the retention are needed before any log is read, and because a saved
//! option can keep a node from starting. An omitted forward pauses, because an admin may omit it to cut a partner off.

#[expect(clippy::missing_errors_doc, reason = "internal to the node")]
pub(crate) mod merging;
pub(crate) mod part;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use dhlrs_path::{NodeName, StoreName};
use dhlrs_storage::file_names::{FORMAT, NODE_FOLDER, SETUP};
use serde::{Deserialize, Serialize};

use crate::disk::text_file;
use crate::error::{NodeError, NodeErrorKind};
use crate::migrate;
use crate::setup::part::{Part, SetupKind, SetupPart};

/// The saved set-up of a node: its name, and the checks, forwards, topics and retention of its stores.
///
/// A node saves these options at each start. If a later start omits one, checks, retention and the limit of backlogs
/// stay, and a forward or a topic pauses. Only [`remove`](Self::remove) ends them.
///
/// ```no_run
/// # use dhlrs_node as dhlrs;
/// use dhlrs::{Setup, SetupKind};
///
/// // This version of the program no longer needs the check.
/// Setup::remove("data", SetupKind::Check, Some("shop/stock.*"))?;
/// # Ok::<(), dhlrs::NodeError>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setup {
    pub(crate) parts: Vec<SetupPart>,
    /// Whether a forward or a publication was removed since the last start, so that the next start drops its backlog.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_removed_outlet: bool,
}

impl Setup {
    /// Reads the set-up of a data directory, or of the directory of a cluster member. It is empty if no node has started
    /// there. This function blocks.
    ///
    /// # Errors
    ///
    /// [`Corrupt`](NodeErrorKind::Corrupt) if the file is damaged, and [`NotWritable`](NodeErrorKind::NotWritable) if it
    /// cannot be read.
    pub fn read(dir: impl AsRef<Path>) -> Result<Self, NodeError> {
        let path = file_in(dir.as_ref());
        let Some(text) = text_file::read(&path).map_err(|error| unusable(&path, "read", error))?
        else {
            let parts = migrate::store_options(&path);
            return Ok(Self {
                parts: parts.map_err(|error| unusable(&path, "read", error))?,
                has_removed_outlet: false,
            });
        };
        serde_json::from_str(&text).map_err(|error| {
            let message = format!(
                "{} is damaged: {error}. Put it back from a backup, or delete it and start with all options",
                path.display()
            );
            NodeError::caused_by(NodeErrorKind::Corrupt, message, error)
        })
    }

    /// Removes the saved parts of one kind, and returns them. `value` is a [`SetupPart::value`], or its beginning without a
    /// mode and a formula, such as `shop/stock.*` for all checks of that pattern. `None` selects the only part of the kind.
    ///
    /// The node may be running. The removal takes effect at its next start without the option, which also drops the backlog of
    /// a forward or a publication. This function blocks.
    ///
    /// # Errors
    ///
    /// [`Config`](NodeErrorKind::Config) if `value` is `None` and there are several parts of the kind; the errors of
    /// [`read`](Self::read).
    pub fn remove(
        dir: impl AsRef<Path>,
        kind: SetupKind,
        value: Option<&str>,
    ) -> Result<Vec<SetupPart>, NodeError> {
        Self::update(dir.as_ref(), |setup| {
            let is_meant = |part: &mut SetupPart| {
                part.kind() == kind && value.is_none_or(|value| part.answers_to(value))
            };
            let removed = Vec::from_iter(setup.parts.extract_if(.., is_meant));
            if value.is_none() && removed.len() > 1 {
                let values = Vec::from_iter(removed.iter().map(SetupPart::value));
                let message = format!("specify which {kind} to drop: {}", values.join("; "));
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
            setup.has_removed_outlet |=
                !removed.is_empty() && matches!(kind, SetupKind::Forward | SetupKind::Publish);
            Ok(removed)
        })
    }

    /// The saved parts, ordered by kind.
    #[must_use]
    pub fn parts(&self) -> &[SetupPart] {
        &self.parts
    }

    /// The name of the node at its last start.
    #[must_use]
    pub fn name(&self) -> Option<NodeName> {
        self.parts.iter().find_map(|part| match &part.0 {
            Part::Name { name } => name.parse().ok(),
            _ => None,
        })
    }

    /// The time of `NodeBuilder::keep_history`. `None`: the node keeps no history.
    #[must_use]
    pub fn history(&self) -> Option<Duration> {
        self.parts.iter().find_map(|part| match part.0 {
            Part::KeepHistory { ms } => Some(Duration::from_millis(ms)),
            _ => None,
        })
    }

    pub(crate) fn forget_store(&mut self, store: &StoreName) {
        self.parts
            .retain(|part| part.store() != Some(store.as_str()));
    }

    /// Changes the file under a lock, because a command may remove a part while the node adds one. Blocks.
    pub(crate) fn update<T>(
        dir: &Path,
        change: impl FnOnce(&mut Self) -> Result<T, NodeError>,
    ) -> Result<T, NodeError> {
        let path = file_in(dir);
        let _lock = text_file::lock(&path);
        let before = Self::read(dir)?;
        let mut setup = before.clone();
        let result = change(&mut setup)?;
        setup.parts.sort_by_cached_key(SetupPart::key);
        if setup != before {
            let text = serde_json::to_string_pretty(&setup).map_err(io::Error::from);
            text.and_then(|text| text_file::replace(&path, &format!("{text}\n")))
                .map_err(|error| unusable(&path, "write", error))?;
            migrate::remove_store_options(&path);
        }
        Ok(result)
    }
}

fn file_in(dir: &Path) -> PathBuf {
    let of_member = dir.join(NODE_FOLDER);
    let is_member = of_member.join(FORMAT).is_file();
    (if is_member { &of_member } else { dir }).join(SETUP)
}

fn unusable(path: &Path, verb: &str, error: io::Error) -> NodeError {
    let kind = match error.kind() {
        io::ErrorKind::StorageFull => NodeErrorKind::DiskFull,
        io::ErrorKind::Other => NodeErrorKind::Corrupt,
        _ => NodeErrorKind::NotWritable,
    };
    let message = format!("cannot {verb} {}: {error}", path.display());
    NodeError::caused_by(kind, message, error)
}
