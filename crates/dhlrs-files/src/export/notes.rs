//! The notes on data that no export format can hold. The export is complete by then, so a failed request only costs its
//! note.

use std::time::Duration;

use dhlrs_node_core::StoreHandle;
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind};

pub(super) async fn conflicts(
    store: &StoreHandle,
    top: &Path<'static>,
    timeout: Duration,
) -> Option<Note> {
    let conflicts = store.conflicts(top).timeout(timeout).await.ok()?;
    let path = &conflicts.first()?.path;
    let message = format!(
        "the exported data has open conflicts ({}), the first at `{path}`",
        conflicts.len()
    );
    Some(Note::new(NoteKind::OpenConflicts, path, message))
}
