//! A network namespace for one test. It has only loopback, so no other test can take a port in it.

use std::{process::Command, sync::OnceLock};

use dhlrs_broker_testkit::find_program;

use crate::{pipeline::run::wrapped, workspace::output};

/// The words before a command that give it a network namespace. `None`: this machine does not allow one.
pub(in crate::pipeline) fn prefix() -> Option<&'static [String]> {
    static PREFIX: OnceLock<Option<Vec<String>>> = OnceLock::new();
    PREFIX.get_or_init(find).as_deref()
}

fn find() -> Option<Vec<String>> {
    let ip = find_program("ip")?;
    let script = r#""$0" link set lo up && exec "$@""#;
    let shell = ["sh", "-c", script, ip.to_str()?];
    let as_root = [&["unshare", "--net"], &shell[..]].concat();
    // The test keeps the id of its user, and gets no capabilities: some tests expect a denied access.
    let as_user = [
        &["unshare", "--net", "--map-current-user", "--keep-caps"],
        &shell[..],
        &["setpriv", "--inh-caps=-all", "--ambient-caps=-all"],
    ];
    let works = |prefix: &Vec<String>| output(&mut wrapped(prefix, &Command::new("true"))).is_ok();
    [as_root, as_user.concat()]
        .into_iter()
        .map(|words| words.into_iter().map(str::to_owned).collect())
        .find(works)
}
