//! Tests dhlrs as users install it: from Git, the packed crates, the archive and the Debian package.

use std::{
    env::consts::EXE_SUFFIX,
    fs,
    io::{self, Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use dhlrs_process_testkit::{PATIENCE, TestNode};

use super::{Run, build::plain_target, run::in_background, tally::Tally};
use crate::{
    Workspace, XtaskError, dist,
    program::{self, PACKAGE, PROGRAM},
    report,
    workspace::{new_folder, output},
};

/// The files of the inspector. Some are symbolic links, which a packed crate must contain as regular files.
const PAGE: &str = "crates/dhlrs-http/page";

/// Files of the archive and, under `root`, of the Debian package, each with a string that it must contain.
const PACKED_TEXTS: &[(&str, &str)] = &[
    ("LICENSE-MIT", "Permission"),
    ("LICENSE-THIRD-PARTY", "librdkafka"),
    ("completions/_dhlrs", "#compdef dhlrs"),
    (
        "root/lib/systemd/system/dhlrs.service",
        "/usr/bin/dhlrs serve",
    ),
    ("root/etc/dhlrs/node.toml", "data = "),
    ("root/lib/systemd/system/dhlrs.service", "\nType=notify\n"),
    (
        "root/lib/systemd/system/dhlrs.service",
        "\nEnvironmentFile=-/etc/default/dhlrs\n",
    ),
    ("packaging/compose.yaml", "services:"),
    (
        "root/usr/share/doc/dhlrs/packaging/kubernetes.yaml",
        "StatefulSet",
    ),
    ("packaging/hardening.conf", "ProtectSystem=strict"),
    ("man/man1/dhlrs.1", r"dhlrs\-serve(1)"),
    ("man/man1/dhlrs-cluster-drain.1", r"\fB\-\-undo\fR"),
    (
        "root/usr/share/man/man1/dhlrs-serve.1.gz",
        r"\fB\-\-config\fR",
    ),
    (
        "root/usr/share/doc/dhlrs/changelog.gz",
        concat!("dhlrs (", env!("CARGO_PKG_VERSION"), ")"),
    ),
    ("root/DEBIAN/prerm", "deb-systemd-invoke stop"),
];

/// Installs the last commit without its lock file, and then the crates of the step `package`. Tries each program.
pub(super) fn check(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let folder = new_folder("dhlrs-installed-")?;
    // Cargo assumes that Git sources never change, and would reuse crates built from another commit.
    let mut clean = run.workspace.cargo();
    clean.args(["clean", "--workspace", "--target-dir"]);
    output(clean.arg(plain_target(run)))?;
    let repository = format!("file://{}", run.workspace.root().display());
    let from_git = ["--git", &repository, PACKAGE];
    let mut tally = install_and_try(run, &folder.path().join("git"), &from_git)?;

    let package = unpack(run.workspace, &folder.path().join("crates"))?;
    let from_packages = ["--locked", "--path", &package.to_string_lossy()];
    tally += install_and_try(run, &folder.path().join("packages"), &from_packages)?;
    Ok(tally)
}

/// Packs a program as `cargo xtask dist` does, unpacks both files, and tries each.
pub(super) fn packages(
    run: &Run<'_>,
    program: &Path,
    runs_demo: bool,
) -> Result<Tally, XtaskError> {
    let folder = new_folder("dhlrs-packages-")?;
    let dist::Packages { archive, debian } = dist::pack(run.workspace, program, folder.path())?;
    output(
        Command::new("tar")
            .args(["--strip-components=1", "-xzf"])
            .arg(archive)
            .current_dir(&folder),
    )?;
    output(
        Command::new("dpkg-deb")
            .arg("--raw-extract")
            .args(debian)
            .arg("root")
            .current_dir(&folder),
    )?;
    for (file, text) in PACKED_TEXTS {
        // With `-f`, gzip passes an uncompressed file through.
        let content = output(
            Command::new("gzip")
                .args(["-cdf", file])
                .current_dir(&folder),
        )?;
        if !content.contains(text) {
            return Err(XtaskError::new(format!("{file} lacks `{text}`")));
        }
    }
    let mut tally = Tally::default();
    for home in [folder.path(), &folder.path().join("root/usr/bin")] {
        let program = home.join(PROGRAM);
        if output(Command::new("readelf").arg("--sections").arg(&program))?.contains(".symtab") {
            return Err(XtaskError::new(format!(
                "{} is not stripped",
                program.display()
            )));
        }
        tally += Tally::of(
            serves_inspector(run.workspace, &program, home)?
                && (!runs_demo || program::demo(&program)?),
        );
    }
    Ok(tally)
}

/// Installs the program into the new directory `root`, and tests it. `source` is passed to `cargo install`.
fn install_and_try(run: &Run<'_>, root: &Path, source: &[&str]) -> Result<Tally, XtaskError> {
    make_folder(root)?;
    let mut cargo = run.workspace.cargo();
    cargo.args(["install", "--debug"]).args(source);
    cargo.arg("--root").arg(root).current_dir(root);
    // Both installs and the step `plain` share the compiled dependencies.
    cargo.arg("--target-dir").arg(plain_target(run));
    let name = format!("cargo install {}", source.join(" "));
    let mut tally = run.part(&name, &mut in_background(&cargo))?;
    if tally.failed == 0 {
        let program = root.join(format!("bin/{PROGRAM}{EXE_SUFFIX}"));
        tally += Tally::of(program::demo(&program)?);
        tally += Tally::of(serves_inspector(run.workspace, &program, root)?);
    }
    Ok(tally)
}

/// Unpacks all crates into a new workspace, where they replace the registry. Returns the directory of the program's crate.
fn unpack(workspace: &Workspace, folder: &Path) -> Result<PathBuf, XtaskError> {
    make_folder(folder)?;
    let mut patches = Vec::new();
    for member in workspace.members() {
        let package = member.package;
        let archive = format!("package/{}-{}.crate", package.name, package.version);
        let unpacked = folder.join(package.name.as_str());
        make_folder(&unpacked)?;
        // Without `-m`, the files have a fixed old time, and Cargo would keep the build of an earlier run.
        let mut tar = Command::new("tar");
        tar.arg("-xmzf").arg(workspace.target().join(archive));
        output(tar.arg("--strip-components=1").current_dir(unpacked))?;
        patches.push(format!("{0} = {{ path = \"{0}\" }}", package.name));
    }
    let manifest = format!(
        "[workspace]\nresolver = \"3\"\nmembers = [\"dhlrs*\"]\n\n[patch.crates-io]\n{}\n\n{}",
        patches.join("\n"),
        profiles(workspace)?
    );
    workspace.write(&folder.join("Cargo.toml"), &manifest)?;
    let versions = workspace.read(Path::new("Cargo.lock"))?;
    workspace.write(&folder.join("Cargo.lock"), &versions)?;
    // This drops the packages that only `xtask` needs, and keeps the versions of all others.
    let mut cargo = workspace.cargo();
    output(cargo.args(["update", "--workspace"]).current_dir(folder))?;
    Ok(folder.join(PACKAGE))
}

/// The profiles of the top `Cargo.toml`. With other profiles, Cargo would compile all dependencies again.
fn profiles(workspace: &Workspace) -> Result<String, XtaskError> {
    let text = workspace.read(Path::new("Cargo.toml"))?;
    match text.find("\n[profile.") {
        Some(start) => Ok(text[start..].to_owned()),
        None => Err(XtaskError::new("Cargo.toml does not end with its profiles")),
    }
}

/// Whether every inspector file that the program serves matches the checkout.
fn serves_inspector(
    workspace: &Workspace,
    program: &Path,
    folder: &Path,
) -> Result<bool, XtaskError> {
    let mut serve = Command::new(program);
    serve.args([
        "serve",
        "--listen",
        "ws://127.0.0.1:0",
        "--http",
        "127.0.0.1:0",
    ]);
    serve.current_dir(folder).stdin(Stdio::null());
    let failed = |error| XtaskError::io("cannot get the inspector from", program, error);
    let node = TestNode::spawn(&mut serve).map_err(failed)?;
    let url = node.listener(1).map_err(failed)?.url;
    let address = url.trim_start_matches("http://");

    let mut pages = vec![("/".to_owned(), Path::new(PAGE).join("index.html"))];
    for file in workspace.files() {
        if let Ok(name) = file.strip_prefix(PAGE) {
            pages.push((format!("/page/{}", name.display()), file.clone()));
        }
    }
    let mut is_served = true;
    for (path, file) in pages {
        let response = get(address, &path).map_err(failed)?;
        let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
        if body != workspace.read(&file)? {
            let status = head.lines().next().unwrap_or_default();
            report(&format!("{path} differs from {}: {status}", file.display()));
            is_served = false;
        }
    }
    Ok(is_served)
}

/// Returns the whole response. HTTP/1.0 avoids chunked encoding, and closes the connection at the end.
fn get(address: &str, path: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n").as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response)
}

fn make_folder(folder: &Path) -> Result<(), XtaskError> {
    fs::create_dir(folder).map_err(|error| XtaskError::io("cannot make", folder, error))
}
