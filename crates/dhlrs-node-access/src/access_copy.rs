//! The copies of an access file in the data directory, which let a backup include all keys' rights.

use std::path::{Path, PathBuf};
use std::{fs, io};

use dhlrs_node_core::internal::text_file;
use dhlrs_storage::file_names::{ACCESS_BACKUP, ACCESS_COPY, ACCESS_UNUSED};

use crate::access_text::AccessText;

#[derive(Debug)]
pub(crate) struct AccessCopy {
    /// `None`: the node has no data directory.
    path: Option<PathBuf>,
    /// `None`: the copy is missing, or cannot be read.
    text: Option<AccessText>,
    /// Whether the last attempt to save the text has failed.
    is_unsaved: bool,
}

impl AccessCopy {
    pub(crate) fn open(data_dir: Option<&Path>, name: &str) -> Self {
        let path = data_dir.map(|dir| dir.join(name));
        let saved = path.as_ref().and_then(|path| text_file::read(path).ok()?);
        let text = saved.and_then(|saved| AccessText::parse(&saved).ok());
        Self {
            path,
            text,
            is_unsaved: false,
        }
    }

    pub(crate) const fn text(&self) -> Option<&AccessText> {
        self.text.as_ref()
    }

    /// Saves the copy. A failure is only logged as a warning.
    pub(crate) async fn save(&mut self, text: &AccessText) {
        if let Some(path) = self.take(text) {
            let outcome = text_file::save(path.clone(), text.to_string()).await;
            self.note_outcome(&path, outcome);
        }
    }

    /// Like [`save`](Self::save), but blocks.
    pub(crate) fn save_now(&mut self, text: &AccessText) {
        if let Some(path) = self.take(text) {
            self.note_outcome(&path, text_file::replace(&path, &text.to_string()));
        }
    }

    pub(crate) fn forget(&mut self) {
        if let (Some(_), Some(path)) = (self.text.take(), self.path.clone()) {
            self.note_outcome(&path, fs::remove_file(&path));
        }
    }

    /// Returns the file that must be written. `None`: there is none, or it has this text.
    fn take(&mut self, text: &AccessText) -> Option<PathBuf> {
        if self.text() == Some(text) && !self.is_unsaved {
            return None;
        }
        self.text = Some(text.clone());
        self.path.clone()
    }

    fn note_outcome(&mut self, path: &Path, outcome: io::Result<()>) {
        self.is_unsaved = outcome.is_err();
        if let Err(error) = outcome {
            tracing::warn!("{} could not be saved: {error}", path.display());
        }
    }
}

/// Restores a missing access file when the node starts from a backup. A normal start does not restore a deleted file.
///
/// # Errors
///
/// A file cannot be read or written.
pub fn restore_access_file(
    data_dir: &Path,
    file: Option<&Path>,
    is_restored: bool,
) -> io::Result<()> {
    let mut backup = data_dir.join(ACCESS_BACKUP);
    if is_restored && !backup.exists() {
        backup = data_dir.join(ACCESS_COPY);
    }
    let Some(saved) = text_file::read(&backup)? else {
        return Ok(());
    };
    let Some(file) = file else {
        tracing::warn!(
            "the backup has an access file, which is not in effect: start the node with --access FILE"
        );
        return Ok(());
    };
    // The members of a cluster may share the file.
    let _lock = text_file::lock(file);
    if !file.try_exists()? {
        text_file::replace(file, &saved)?;
        tracing::warn!(
            "{} is restored from the backup: repeat any key removals made since the backup",
            file.display()
        );
    } else if text_file::read(file).ok().flatten() != Some(saved) {
        let unused = data_dir.join(ACCESS_UNUSED);
        tracing::warn!(
            "{} stays in effect, and differs from the access file of the backup, which is now {}",
            file.display(),
            unused.display()
        );
        return fs::rename(backup, unused);
    }
    fs::remove_file(backup)
}
