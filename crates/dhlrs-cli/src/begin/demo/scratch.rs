//! A temporary directory that is deleted when the demo ends.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use crate::error::{Failure, FailureKind};

/// A new directory inside the system's temporary directory. Dropping it deletes its content.
#[derive(Debug)]
pub(super) struct Scratch {
    path: PathBuf,
}

impl Scratch {
    pub(super) fn new() -> Result<Self, Failure> {
        let mut random = [0; 8];
        getrandom::fill(&mut random).map_err(|cause| {
            Failure::new(
                FailureKind::File,
                format!(
                    "cannot get random bytes from the system to name a temporary directory: {cause}"
                ),
            )
            .hint("check that /dev/urandom exists")
        })?;
        let name = format!("dhlrs-demo-{:016x}", u64::from_le_bytes(random));
        let path = env::temp_dir().join(name);
        let mut builder = fs::DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.create(&path).map_err(|cause| {
            Failure::new(FailureKind::File, format!("cannot be created: {cause}"))
                .at(path.display())
                .hint("set TMPDIR to choose where temporary directories are created")
                .caused_by(cause)
        })?;
        Ok(Self { path })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // On failure, leave the files to the system's clean-up of temporary files.
        let _ = fs::remove_dir_all(&self.path);
    }
}
