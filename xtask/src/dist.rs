//! `cargo xtask dist`: an archive and a Debian package of the program, for this machine's processor and system.

pub(crate) mod debian;
mod licences;

use std::{
    env::consts::{ARCH, EXE_SUFFIX, OS},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    Workspace, XtaskError,
    program::{self, PROGRAM},
    report,
    workspace::{make_parent, output},
};

/// All transports. Kerberos is left out, because each user would need Cyrus SASL.
const FEATURES: [&str; 5] = ["nats", "redis", "kafka-tls", "mqtt", "meshlog"];
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Each shell, and the file name of its completion script.
const COMPLETIONS: [(&str, &str); 4] = [
    ("bash", "dhlrs"),
    ("zsh", "_dhlrs"),
    ("fish", "dhlrs.fish"),
    ("powershell", "dhlrs.ps1"),
];
/// The shipped paths of the repository: the licences, the deployment files, the manual, and the targets of its links.
const SHIPPED: &[&str] = &[
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "Dockerfile",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "bench/README.md",
    "clients/js",
    "clients/python",
    "conformance/README.md",
    "crates/dhlrs-cli/tests/released/README.md",
    "crates/dhlrs-merge-testkit/examples",
    "crates/dhlrs-reducer/examples",
    "crates/dhlrs-store/tests/released/README.md",
    "crates/dhlrs-tree/examples",
    "crates/dhlrs/examples",
    "docs",
    "examples",
    "packaging",
    "xtask/README.md",
];

/// The paths of the built packages.
pub(crate) struct Packages {
    pub(crate) archive: PathBuf,
    /// `None`: this machine lacks Debian's tools.
    pub(crate) debian: Option<PathBuf>,
}

/// Builds the program, and writes the packages to `packages` in the target directory.
///
/// # Errors
///
/// The build or a tool fails.
pub fn run(workspace: &Workspace) -> Result<(), XtaskError> {
    let Packages { archive, debian } = pack(
        workspace,
        &build(workspace)?,
        &workspace.target().join("packages"),
    )?;
    report(&archive.display().to_string());
    report(
        &debian.map_or("a Debian package needs dpkg-dev".to_owned(), |file| {
            file.display().to_string()
        }),
    );
    Ok(())
}

pub(crate) fn build(workspace: &Workspace) -> Result<PathBuf, XtaskError> {
    program::build_with(workspace, "dist", &FEATURES)
}

/// Packages a stripped copy of `program` into the directory `out`.
pub(crate) fn pack(
    workspace: &Workspace,
    program: &Path,
    out: &Path,
) -> Result<Packages, XtaskError> {
    let (scratch, name) = (
        crate::workspace::new_folder("dhlrs-dist-")?,
        format!("{PROGRAM}-{VERSION}-{OS}-{ARCH}"),
    );
    let content = scratch.path().join(&name);
    let stripped = content.join(format!("{PROGRAM}{EXE_SUFFIX}"));
    copy(program, &stripped)?;
    output(Command::new("strip").arg(&stripped))?;
    let pages = content.join("man/man1");
    output(
        Command::new(program)
            .args(["completions", "--man"])
            .arg(pages),
    )?;
    for file in shipped(workspace) {
        copy(&workspace.root().join(file), &content.join(file))?;
    }
    for (shell, file) in COMPLETIONS {
        let script = output(Command::new(program).args(["completions", shell]))?;
        workspace.write(&content.join("completions").join(file), &script)?;
    }
    workspace.write(
        &content.join("LICENSE-THIRD-PARTY"),
        &licences::of_dependencies(workspace)?,
    )?;
    open_to_all(&content)?;

    let archive = out.join(format!("{name}.tar.gz"));
    make_parent(&archive)?;
    let mut tar = Command::new("tar");
    if OS == "linux" {
        tar.args(["--owner=0", "--group=0", "--sort=name"]);
    }
    output(
        tar.arg("-czf")
            .arg(&archive)
            .arg(&name)
            .current_dir(&scratch),
    )?;
    let debian = debian::has_tools()
        .then(|| debian::pack(workspace, &content, scratch.path(), out))
        .transpose()?;
    Ok(Packages { archive, debian })
}

/// The repository files that both packages contain. Symbolic links to directories are skipped.
pub(crate) fn shipped(workspace: &Workspace) -> impl Iterator<Item = &PathBuf> {
    workspace.files().iter().filter(|file| {
        SHIPPED.iter().any(|shipped| file.starts_with(shipped))
            && !file.starts_with(debian::SOURCES)
            && workspace.root().join(file).is_file()
    })
}

/// Makes the files world-readable, regardless of the umask.
fn open_to_all(folder: &Path) -> Result<(), XtaskError> {
    output(
        Command::new("chmod")
            .args(["-R", "u=rwX,go=rX"])
            .arg(folder),
    )
    .map(drop)
}

fn copy(from: &Path, to: &Path) -> Result<(), XtaskError> {
    make_parent(to)?;
    fs::copy(from, to)
        .map(drop)
        .map_err(|error| XtaskError::io("cannot copy", from, error))
}
