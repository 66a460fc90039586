//! The content of the archive as a Debian package.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use dhlrs_broker_testkit::find_program;

use super::{VERSION, copy, open_to_all};
use crate::{
    Workspace, XtaskError,
    workspace::{make_parent, output},
};

/// The templates and maintainer scripts in the repository.
pub(super) const SOURCES: &str = "packaging/debian";
const MAN: &str = "usr/share/man";
const DOCS: &str = "usr/share/doc/dhlrs";
const PROGRAM: &str = "usr/bin/dhlrs";
/// The files of the archive that are also installed outside of [`DOCS`].
const PLACES: [(&str, &str); 5] = [
    (
        "packaging/dhlrs.service",
        "lib/systemd/system/dhlrs.service",
    ),
    ("packaging/node.toml", "etc/dhlrs/node.toml"),
    (
        "completions/dhlrs",
        "usr/share/bash-completion/completions/dhlrs",
    ),
    (
        "completions/_dhlrs",
        "usr/share/zsh/vendor-completions/_dhlrs",
    ),
    (
        "completions/dhlrs.fish",
        "usr/share/fish/vendor_completions.d/dhlrs.fish",
    ),
];

pub(crate) fn has_tools() -> bool {
    find_program("dpkg-shlibdeps").is_some()
}

/// Moves `content` into a package in the directory `out`.
pub(super) fn pack(
    workspace: &Workspace,
    content: &Path,
    scratch: &Path,
    out: &Path,
) -> Result<PathBuf, XtaskError> {
    let root = scratch.join("root");
    let sources = workspace.root().join(SOURCES);
    for (file, place) in PLACES {
        copy(&content.join(file), &root.join(place))?;
    }
    copy(&sources.join("copyright"), &content.join("copyright"))?;
    rename(&content.join("dhlrs"), &root.join(PROGRAM))?;
    rename(&content.join("man"), &root.join(MAN))?;
    rename(content, &root.join(DOCS))?;
    let maintainer = maintainer();
    let changelog = workspace
        .read(&sources.join("changelog"))?
        .replace("@VERSION@", VERSION)
        .replace("@MAINTAINER@", &maintainer)
        .replace("@DATE@", output(Command::new("date").arg("-uR"))?.trim());
    let changelog_file = root.join(DOCS).join("changelog");
    workspace.write(&changelog_file, &changelog)?;
    output(
        Command::new("gzip")
            .arg("-9nr")
            .args([changelog_file, root.join(MAN)]),
    )?;
    for file in ["conffiles", "postinst", "prerm", "postrm"] {
        copy(&sources.join(file), &root.join("DEBIAN").join(file))?;
    }

    // `dpkg-shlibdeps` requires this file to exist.
    workspace.write(&scratch.join("debian/control"), "")?;
    // A compiler from outside Debian may put its own `libgcc_s` first, which is in no package.
    let multiarch = output(Command::new("dpkg-architecture").arg("-qDEB_HOST_MULTIARCH"))?;
    let libraries = output(
        Command::new("dpkg-shlibdeps")
            .arg(format!("-l/lib/{}", multiarch.trim()))
            .arg("-O")
            .arg(root.join(PROGRAM))
            .current_dir(scratch),
    )?;
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
    let size = output(Command::new("du").arg("-sk").arg(&root))?;
    let control = workspace
        .read(&sources.join("control"))?
        .replace("@VERSION@", VERSION)
        .replace("@MAINTAINER@", maintainer.trim_end_matches(" <>"))
        .replace("@ARCHITECTURE@", architecture.trim())
        .replace("@KIB@", size.split_whitespace().next().unwrap_or_default())
        .replace(
            "@LIBRARIES@",
            libraries.trim().trim_start_matches("shlibs:Depends="),
        );
    workspace.write(&root.join("DEBIAN/control"), &control)?;
    open_to_all(&root)?;

    let package = out.join(format!("dhlrs_{VERSION}_{}.deb", architecture.trim()));
    output(
        Command::new("dpkg-deb")
            .args(["--root-owner-group", "-Zgzip", "-z6", "--build"])
            .args([&root, &package]),
    )?;
    Ok(package)
}

/// `NAME <ADDRESS>`, from the variables that Debian's tools use. The project has no address, so the default is empty.
fn maintainer() -> String {
    let name = env::var("DEBFULLNAME").unwrap_or_else(|_| "The dhlrs contributors".to_owned());
    match env::var("DEBEMAIL").unwrap_or_default() {
        with_name if with_name.contains('<') => with_name,
        address => format!("{name} <{address}>"),
    }
}

fn rename(from: &Path, to: &Path) -> Result<(), XtaskError> {
    make_parent(to)?;
    fs::rename(from, to).map_err(|error| XtaskError::io("cannot move", from, error))
}
