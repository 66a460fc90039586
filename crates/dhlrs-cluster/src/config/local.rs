//! Confines the cluster `default` to the programs of one data directory, because unrelated programs share that name.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The file that marks the members in its directory as confined. The members of 0.1 were not, and their group may span
/// several directories.
const CONFINED: &str = "confined";

/// Returns the absolute path of `parent`, the directory of a cluster's members. `None`: its members are not confined.
/// With `may_write`, a new directory gets its mark. This function blocks.
pub(crate) fn confinement(parent: &Path, may_write: bool) -> io::Result<Option<PathBuf>> {
    let mark = parent.join(CONFINED);
    // Members that start together write the mark before any data, so the data must be looked for first.
    let has_members = has_members(parent);
    if !mark.exists() {
        if has_members {
            return Ok(None);
        }
        if may_write {
            fs::create_dir_all(parent)?;
            fs::File::create(mark)?.sync_all()?;
        }
    }
    // One directory can have several spellings, and a member in memory does not create it.
    let parent = std::path::absolute(parent)?;
    let real = parent.ancestors().find_map(|known| {
        let rest = parent.strip_prefix(known).ok()?.components();
        Some(
            known
                .canonicalize()
                .ok()?
                .components()
                .chain(rest)
                .collect(),
        )
    });
    Ok(Some(real.unwrap_or(parent)))
}

fn has_members(parent: &Path) -> bool {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
    entries(parent).any(|member| entries(&member.path()).next().is_some())
}
