//! Packages of Debian, Python, npm and Rust, for tests that need programs of others.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::{Mutex, PoisonError},
};

use dhlrs_broker_testkit::find_program;

use crate::{Workspace, XtaskError, report, workspace::output};

/// Held while `apt-get` runs. A second `apt-get` would fail instead of waiting.
static APT: Mutex<()> = Mutex::new(());

/// Whether this is root on Debian.
pub(crate) fn can_install() -> bool {
    let is_root = || output(Command::new("id").arg("-u")).is_ok_and(|id| id.trim() == "0");
    find_program("apt-get").is_some() && is_root()
}

/// Installs Debian's packages.
pub(crate) fn packages(names: &[&str]) -> Result<(), XtaskError> {
    let _alone = APT.lock().unwrap_or_else(PoisonError::into_inner);
    report(&format!("installing {}", names.join(" ")));
    let apt_get = || {
        let mut command = Command::new("apt-get");
        command.env("DEBIAN_FRONTEND", "noninteractive");
        command
    };
    let mut install = apt_get();
    install.args(["install", "-y", "-qq", "--no-install-recommends"]);
    install.args(names);
    // A new machine has no list of packages yet.
    if output(&mut install).is_err() {
        output(apt_get().args(["update", "-qq"]))?;
        output(&mut install)?;
    }
    Ok(())
}

/// Puts the program of a server's package into `/usr/local/sbin`. An installation of the package would start its service.
pub(crate) fn server(package: &str, name: &str) -> Result<(), XtaskError> {
    let _alone = APT.lock().unwrap_or_else(PoisonError::into_inner);
    report(&format!("unpacking {name}"));
    let folder = crate::workspace::new_folder("dhlrs-server-")?;
    let script = r#"
        apt-get download -qq "$0" || { apt-get update -qq; apt-get download -qq "$0"; }
        dpkg-deb --extract ./*.deb .
        install -D usr/*bin/"$1" "/usr/local/sbin/$1""#;
    output(
        Command::new("sh")
            .args(["-ec", script, package, name])
            .current_dir(&folder),
    )
    .map(drop)
}

/// The interpreter of the Python environment `NAME-venv` in the target directory. The first call installs the requirements.
pub(crate) fn python(
    workspace: &Workspace,
    name: &str,
    requirements: &[&str],
) -> Result<PathBuf, XtaskError> {
    let folder = workspace.target().join(format!("{name}-venv"));
    let python = folder.join("bin/python");
    // Written last, so that an incomplete installation is redone.
    let stamp = folder.join(requirements.join("+"));
    if !stamp.is_file() {
        output(
            Command::new("python3")
                .args(["-m", "venv", "--clear"])
                .arg(&folder),
        )?;
        let install = ["-m", "pip", "install", "--quiet"];
        output(Command::new(&python).args(install).args(requirements))?;
        fs::write(&stamp, "").map_err(|error| XtaskError::io("cannot write", &stamp, error))?;
    }
    Ok(python)
}

/// The directory `NAME-node/node_modules` in the target directory. The first call installs the packages.
pub(crate) fn node(
    workspace: &Workspace,
    name: &str,
    packages: &[&str],
) -> Result<PathBuf, XtaskError> {
    let folder = workspace.target().join(format!("{name}-node"));
    // Written last, so that an incomplete installation is redone.
    let stamp = folder.join(packages.join("+").replace('/', "-"));
    if !stamp.is_file() {
        let mut npm = Command::new("npm");
        npm.args(["install", "--ignore-scripts", "--no-audit", "--no-fund"]);
        output(npm.arg("--prefix").arg(&folder).args(packages))?;
        fs::write(&stamp, "").map_err(|error| XtaskError::io("cannot write", &stamp, error))?;
    }
    Ok(folder.join("node_modules"))
}

/// Installs packages into the new environment `prefix`, with micromamba.
pub(crate) fn from_conda_forge(prefix: &Path, packages: &[&str]) -> Result<(), XtaskError> {
    let mut micromamba = Command::new("micromamba");
    micromamba.args(["create", "--yes", "--channel", "conda-forge", "--prefix"]);
    output(micromamba.arg(prefix).args(packages)).map(drop)
}

/// Cargo, for a build for this target. The first call installs the target with rustup.
pub(crate) fn cargo_for(workspace: &Workspace, target: &str) -> Result<Command, XtaskError> {
    let libraries =
        output(Command::new("rustc").args(["--print", "target-libdir", "--target", target]))?;
    if !Path::new(libraries.trim()).is_dir() {
        report(&format!("installing Rust's target {target}"));
        output(Command::new("rustup").args(["target", "add", target]))?;
    }
    Ok(workspace.cargo())
}
