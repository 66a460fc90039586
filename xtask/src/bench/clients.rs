//! The clients: the rows of `bench http` for Python, and `bench javascript`.

use std::process::Command;

use super::PROFILE;
use crate::program::build_with;
use crate::{Workspace, XtaskError, install};

/// The argument that leaves out the other rows. After it, a number of seconds asks for steady writes instead.
pub(super) const ALONE: &str = "--clients";
const PYTHON_PACKAGES: &[&str] = &[
    "redis==8.2.1",
    "httpx==0.29.0",
    "httpx-sse==0.4.3",
    "httptools==0.9.0",
];
const NODE_PACKAGES: &[&str] = &[
    "@nats-io/kv@3.4.0",
    "@nats-io/transport-node@3.5.0",
    "etcd3@1.1.2",
    "redis@6.4.0",
];

pub(super) fn run(workspace: &Workspace, seconds: &[String]) -> Result<bool, XtaskError> {
    if dhlrs_broker_testkit::find_program("redis-server").is_none() {
        return Err(XtaskError::new(
            "this benchmark needs `redis-server`: install Debian's package of that name",
        ));
    }
    let status = python(workspace, "http_clients.py")?
        .arg(build_with(workspace, PROFILE, &[])?)
        .args(seconds)
        .status()
        .map_err(|error| XtaskError::new(format!("cannot run python: {error}")))?;
    Ok(status.success())
}

/// The command for a script of `bench/scripts` that imports the Python client.
pub(super) fn python(workspace: &Workspace, script: &str) -> Result<Command, XtaskError> {
    let root = workspace.root();
    let mut python = Command::new(install::python(workspace, "redis", PYTHON_PACKAGES)?);
    python
        .arg("-B")
        .arg(root.join("bench/scripts").join(script));
    python.env("PYTHONPATH", root.join("clients/python/src"));
    Ok(python)
}

pub(super) fn javascript(workspace: &Workspace, arguments: &[String]) -> Result<bool, XtaskError> {
    let status = Command::new("python3")
        .arg("-B")
        .arg(workspace.root().join("bench/scripts/javascript.py"))
        .arg(build_with(workspace, PROFILE, &[])?)
        .arg(install::node(workspace, "peers", NODE_PACKAGES)?)
        .args(arguments)
        .status()
        .map_err(|error| XtaskError::new(format!("cannot run python3: {error}")))?;
    Ok(status.success())
}
