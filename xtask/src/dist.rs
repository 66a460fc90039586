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
    Workspace, XtaskError, report,
    smoke::{self, PROGRAM},
    workspace::{make_parent, output},
};

/// All transports. Kerberos is left out, because each user would need Cyrus SASL.
const FEATURES: [&str; 4] = ["nats", "redis", "kafka-tls", "meshlog"];
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Each shell, and the name under which it looks for its completions.
const COMPLETIONS: [(&str, &str); 4] = [
    ("bash", "dhlrs"),
    ("zsh", "_dhlrs"),
    ("fish", "dhlrs.fish"),
    ("powershell", "dhlrs.ps1"),
];
/// The files and folders of the repository that are shipped: the licences, the manual, and all that it links to.
const SHIPPED: &[&str] = &[
    "README.md",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "Dockerfile",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "clients/js",
    "clients/python",
    "crates/dhlrs-cli/tests/released/README.md",
    "crates/dhlrs-reducer/examples",
    "docs",
    "examples",
    "packaging/dhlrs.service",
    "packaging/node.toml",
];

/// The files for users.
pub(crate) struct Packages {
    pub(crate) archive: PathBuf,
    /// `None`: this machine lacks Debian's tools.
    pub(crate) debian: Option<PathBuf>,
}

/// Builds the program, and packs it into the folder `packages` of the target directory.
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
    smoke::build_with(workspace, "dist", &FEATURES)
}

/// Packs a program into the folder `out`.
pub(crate) fn pack(
    workspace: &Workspace,
    program: &Path,
    out: &Path,
) -> Result<Packages, XtaskError> {
    let (scratch, name) = (
        smoke::new_folder("dhlrs-dist-")?,
        format!("{PROGRAM}-{VERSION}-{OS}-{ARCH}"),
    );
    let content = scratch.path().join(&name);
    copy(program, &content.join(format!("{PROGRAM}{EXE_SUFFIX}")))?;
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

/// The files of the repository that both packages have. A symbolic link to a folder is left out.
pub(crate) fn shipped(workspace: &Workspace) -> impl Iterator<Item = &PathBuf> {
    workspace.files().iter().filter(|file| {
        SHIPPED.iter().any(|shipped| file.starts_with(shipped))
            && workspace.root().join(file).is_file()
    })
}

/// Gives the files the usual modes, whatever the umask is.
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
