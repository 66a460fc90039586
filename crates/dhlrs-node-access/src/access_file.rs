//! The access file of a node outside a cluster, and its last valid content.

use std::path::Path;
use std::sync::Arc;

use dhlrs_engine::AccessList;
use dhlrs_node_core::internal::{text_file, wall_timestamp};
use dhlrs_storage::file_names::ACCESS_COPY;
use dhlrs_wire::{Refusal, RefusalKind};

use crate::access_copy::AccessCopy;
use crate::access_source::AccessSource;
use crate::access_text::{AccessText, log_changes};
use crate::file_watch::FileWatch;

/// The author that is logged for manual changes to the access file.
const BY_HAND: &str = "an edit of the access file";

#[derive(Debug)]
pub struct AccessFile {
    pub(crate) source: Arc<AccessSource>,
    pub(crate) text: AccessText,
    copy: AccessCopy,
    pub(crate) watch: FileWatch,
}

impl AccessFile {
    pub(crate) fn open(source: AccessSource, data_dir: Option<&Path>) -> Result<Self, String> {
        if source.is_missing() {
            source.check_creatable()?;
            let _lock = text_file::lock(&source.path);
            if source.is_missing() {
                source.write(&AccessText::of_admin(source.first_admin))?;
                source.announce_first();
            }
        }
        let watch = FileWatch::new(vec![source.path.clone()]);
        let text = source.read(None)?;
        let mut copy = AccessCopy::open(data_dir, ACCESS_COPY);
        copy.save_now(&text);
        Ok(Self {
            source: Arc::new(source),
            text,
            copy,
            watch,
        })
    }

    pub(crate) fn list(&self) -> AccessList {
        AccessList::new(self.text.lines_at(wall_timestamp()))
    }

    /// Reloads the file. Does not increment removal counts or write to the file, because another program may still be
    /// writing it.
    pub(crate) async fn reload(&mut self) -> Result<(), String> {
        let mut text = self.source.read(Some(&self.text))?;
        text.keep_notes(&self.text);
        self.take(text, BY_HAND).await;
        Ok(())
    }

    /// Edits the current content of the file, so that no manual edit is lost. Also returns whether the file changed.
    pub(crate) async fn edit<T: Send + 'static>(
        &mut self,
        author: &str,
        edit: impl FnOnce(&mut AccessText) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<(T, bool), Refusal> {
        let (source, known) = (self.source.clone(), self.text.clone());
        let invalid = |why| {
            Refusal::new(
                RefusalKind::Invalid,
                format_args!("nothing was changed: {why}"),
            )
        };
        let editing = tokio::task::spawn_blocking(move || {
            // Several nodes may share the file.
            let _lock = text_file::lock(&source.path);
            let mut text = source.read(Some(&known)).map_err(invalid)?;
            text.keep_notes(&known);
            let found = text.clone();
            text.drop_expired(wall_timestamp());
            let before = text.clone();
            let result = edit(&mut text)?;
            text.count_removed_keys(&found);
            let has_changed = text != before;
            if has_changed {
                source.write(&text).map_err(invalid)?;
            }
            Ok::<_, Refusal>((found, text, (result, has_changed)))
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
        self.text = text;
        self.copy.save(&self.text).await;
    }
}
