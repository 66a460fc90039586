//! Checks each shipped configuration file with the tool that reads it.

use std::{path::PathBuf, process::Command};

use dhlrs_broker_testkit::find_program;

use super::{Run, tally::Tally};
use crate::{XtaskError, install, report, workspace::new_folder};

/// The program is not installed, and a mistyped directive is only a warning. So the script substitutes the program, and
/// fails on any message about the unit.
const SYSTEMD: &str = r#"
    sed 's|/usr/bin/dhlrs|/bin/true|' "$ROOT/packaging/dhlrs.service" > dhlrs.service
    mkdir dhlrs.service.d
    cp "$ROOT/packaging/hardening.conf" dhlrs.service.d
    "$TOOL" verify --man=no ./dhlrs.service > messages 2>&1 || { cat messages; exit 1; }
    if grep dhlrs messages; then exit 1; fi
    "$TOOL" security --offline=true --threshold=20 ./dhlrs.service"#;

/// `nginx -t` binds the ports, so the script substitutes a socket file.
const NGINX: &str = r#"
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout dhlrs-key.pem -out dhlrs-cert.pem
    sed "s|listen 443|listen unix:$PWD/socket|" "$ROOT/packaging/nginx.conf" > site.conf
    printf '%s_temp_path temp;\n' client_body proxy fastcgi uwsgi scgi > paths.conf
    echo 'pid pid; error_log stderr; events {} http { access_log off; include paths.conf; include site.conf; }' > nginx.conf
    "$TOOL" -t -p "$PWD" -c "$PWD/nginx.conf""#;

const PROMETHEUS: &str = r#"
    cp "$ROOT"/packaging/prometheus* .
    touch dhlrs-token
    "$TOOL" check config prometheus.yml
    "$TOOL" test rules prometheus-alerts.test.yml"#;

const WORKFLOWS: &str = r#"cd "$ROOT"; "$TOOL""#;

pub(super) fn check(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let checks = [
        ("systemd-analyze", find_program("systemd-analyze"), SYSTEMD),
        ("nginx", find_program("nginx"), NGINX),
        ("promtool", find_program("promtool"), PROMETHEUS),
        ("actionlint", actionlint(run)?, WORKFLOWS),
    ];
    let mut tally = Tally::default();
    for (name, tool, script) in checks {
        let Some(tool) = tool else {
            tally += Tally::skip(name, &format!("install {name}"));
            continue;
        };
        let directory = new_folder("dhlrs-configuration-")?;
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&directory);
        shell.env("TOOL", tool).env("ROOT", run.workspace.root());
        tally += run.part(name, &mut shell)?;
    }
    Ok(tally)
}

/// Debian lacks actionlint. If it is missing, micromamba installs it into the target directory.
fn actionlint(run: &Run<'_>) -> Result<Option<PathBuf>, XtaskError> {
    if let Some(program) = find_program("actionlint") {
        return Ok(Some(program));
    }
    if find_program("micromamba").is_none() {
        return Ok(None);
    }
    let prefix = run.workspace.target().join("actionlint-conda");
    let program = prefix.join("bin/actionlint");
    if !program.is_file() {
        report("installing actionlint");
        install::from_conda_forge(&prefix, &["actionlint"])?;
    }
    Ok(Some(program))
}
