//! Recognises the backups of earlier releases.

use std::path::Path;

use crate::manifest::MANIFEST;

/// Whether a directory has no list of its files, like a backup of 0.1.1 or earlier. Such a backup is valid, but a missing
/// file cannot be detected.
pub(crate) fn lacks_manifest(dir: &Path) -> bool {
    !dir.join(MANIFEST).exists()
}
