//! The notes on data that no export format can hold. The export is complete by then, so a failed request only costs its
//! note.

use std::time::Duration;

use dhlrs_node::StoreHandle;
use dhlrs_path::Path;
use dhlrs_wire::{Note, NoteKind, RefusalKind};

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

pub(super) async fn ttls(
    store: &StoreHandle,
    top: &Path<'static>,
    timeout: Duration,
) -> Option<Note> {
    let has_ttls = match store.expiring_paths(top.clone(), false, timeout).await {
        Ok(paths) => paths.iter().any(|path| path.starts_with(top)),
        Err(error) => error.refusal() == Some(RefusalKind::TooLarge),
    };
    let message = "the export has no TTLs, so its entries never expire after an import";
    has_ttls.then(|| Note::new(NoteKind::TtlLeftOut, top, message))
}
