//! The programs that the brokers need.

use std::{path::Path, process::Command};

use dhlrs_broker_testkit::{Home, Kind, Setup, find_program};

use crate::{Workspace, XtaskError, install, report, workspace::output};

const COMPOSE_FILE: &str = "xtask/brokers/docker-compose.yml";
const STATE_FILE: &str = "xtask/brokers/docker.json";

/// A program and the Debian package that has it.
type Program = (&'static str, &'static str);

/// Makes sure that all programs of a server are there.
pub(super) fn programs(workspace: &Workspace, home: &Home, setup: Setup) -> Result<(), XtaskError> {
    let missing = missing(home, setup.kind());
    if !missing.is_empty() {
        packages(workspace, &missing)?;
    }
    if lacks_jars(home, setup.kind()) {
        kafka_jars(workspace, &home.kafka_jars())?;
    }
    Ok(())
}

fn missing(home: &Home, kind: Kind) -> Vec<Program> {
    let needed: &[Program] = match kind {
        Kind::Nats => &[("nats-server", "nats-server")],
        Kind::Redis => &[("redis-server", "redis-server")],
        Kind::Kafka if home.kafka_jars().is_dir() => &[("java", "default-jre-headless")],
        Kind::Kafka => &[("java", "default-jre-headless"), ("mvn", "maven")],
    };
    let is_missing = |(program, _): &Program| find_program(program).is_none();
    needed.iter().copied().filter(is_missing).collect()
}

fn lacks_jars(home: &Home, kind: Kind) -> bool {
    kind == Kind::Kafka && !home.kafka_jars().is_dir()
}

fn packages(workspace: &Workspace, missing: &[Program]) -> Result<(), XtaskError> {
    let names: Vec<&str> = missing.iter().map(|(_, package)| *package).collect();
    if !install::can_install() {
        let programs: Vec<&str> = missing.iter().map(|(program, _)| *program).collect();
        let root = workspace.root();
        return Err(XtaskError::new(format!(
            "not installed: {}. Install them (Debian's packages: {}), or run the brokers with `docker compose --file {} \
             up --detach` and set DHLRS_BROKERS={}",
            programs.join(", "),
            names.join(" "),
            root.join(COMPOSE_FILE).display(),
            root.join(STATE_FILE).display(),
        )));
    }
    install::packages(&names)
}

/// Copies Kafka's jars with Maven, all or none.
fn kafka_jars(workspace: &Workspace, jars: &Path) -> Result<(), XtaskError> {
    report("fetching Apache Kafka with Maven");
    let part = jars.with_extension("part");
    let mut maven = Command::new("mvn");
    maven
        .args(["--quiet", "--batch-mode", "--file"])
        .arg(workspace.root().join("xtask/brokers/kafka.xml"))
        .args(["dependency:copy-dependencies", "-DincludeScope=runtime"])
        .arg(format!("-DoutputDirectory={}", part.display()));
    output(&mut maven)?;
    std::fs::rename(&part, jars).map_err(|error| XtaskError::io("cannot make", jars, error))
}
