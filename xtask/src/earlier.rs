//! Earlier commits, to compare with.

use std::{
    env::{self, consts::EXE_SUFFIX},
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use crate::{Workspace, XtaskError, program::PROGRAM, workspace::succeed};

/// The commit of the last release. Its examples must run, and its nodes must survive an upgrade.
pub(crate) const RELEASE: &str = "af13269";

/// The variable that names a directory with ready programs, each called `dhlrs-COMMIT`.
const RELEASES_FOLDER: &str = "DHLRS_RELEASES";

/// The path of a commit's ready program. `None`: no directory is named.
pub(crate) fn ready_program(commit: &str) -> Option<PathBuf> {
    let folder = env::var_os(RELEASES_FOLDER)?;
    Some(Path::new(&folder).join(format!("{PROGRAM}-{commit}{EXE_SUFFIX}")))
}

/// The files of a commit, in a directory of their own.
pub(crate) struct Earlier {
    pub(crate) source: PathBuf,
    /// The target directory of its builds.
    pub(crate) target: PathBuf,
}

impl Earlier {
    /// Takes the files from the Git history, into a directory below the target directory.
    pub(crate) fn extract(workspace: &Workspace, commit: &str) -> Result<Self, XtaskError> {
        let git = || {
            let mut git = Command::new("git");
            git.current_dir(&workspace.metadata().workspace_root);
            git
        };
        // A name such as `HEAD~1` means another commit tomorrow, and must not find today's build.
        let named = git()
            .args(["rev-parse", "--verify", "--end-of-options", commit])
            .output()
            .map_err(|error| XtaskError::new(format!("cannot run git: {error}")))?;
        if !named.status.success() {
            return Err(XtaskError::new(format!("Git knows no commit `{commit}`")));
        }
        let commit = String::from_utf8_lossy(named.stdout.trim_ascii());
        let folder = workspace.target().join("earlier").join(&*commit);
        let source = folder.join("source");
        fs::create_dir_all(&source)
            .map_err(|error| XtaskError::io("cannot make", &source, error))?;
        let archive = folder.join("source.tar");
        let file = File::create(&archive)
            .map_err(|error| XtaskError::io("cannot write", &archive, error))?;
        succeed(git().args(["archive", &commit]).stdout(file))?;
        let mut tar = Command::new("tar");
        succeed(tar.arg("xf").arg(&archive).arg("-C").arg(&source))?;
        let target = folder.join("target");
        Ok(Self { source, target })
    }

    /// Cargo, for these files.
    pub(crate) fn cargo(&self, workspace: &Workspace) -> Command {
        let mut cargo = workspace.cargo();
        cargo.current_dir(&self.source);
        cargo.env("CARGO_TARGET_DIR", &self.target);
        cargo
    }
}
