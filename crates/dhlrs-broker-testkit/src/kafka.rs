//! Runs Apache Kafka as a single node that is both broker and controller (KRaft).

use std::path::Path;
use std::process::Command;

use crate::certificate::{self, CA_FILE, KEY_AND_CERT_FILE};
use crate::endpoint::{PASSWORD, USER};
use crate::server::write;
use crate::{BrokerError, Endpoint, Home, Kind, free_ports, program};

const CONFIG_FILE: &str = "server.properties";
const LOGGING_FILE: &str = "log4j2.properties";
/// 16 bytes in Base64, as Kafka requires. Unrelated servers may share a cluster id.
const CLUSTER_ID: &str = "ZGhscnMtdGVzdC1rYWZrYQ";

const LOGGING: &str = "\
appender.out.type=Console
appender.out.name=out
appender.out.layout.type=PatternLayout
appender.out.layout.pattern=%d %p %c{1} %m%n
rootLogger.level=INFO
rootLogger.appenderRef.out.ref=out
";

pub(crate) fn configure(folder: &Path, home: &Home) -> Result<Vec<Endpoint>, BrokerError> {
    let [open, secured, controller] = free_ports()?;
    certificate::write(folder)?;
    prepare(folder, &config(open, secured, controller), home)?;
    Ok(vec![
        Endpoint::open(Kind::Kafka, open),
        Endpoint::secured(Kind::Kafka, secured, folder.join(CA_FILE)),
    ])
}

/// Writes this configuration, and formats the data directory.
pub(crate) fn prepare(folder: &Path, config: &str, home: &Home) -> Result<(), BrokerError> {
    write(&folder.join(LOGGING_FILE), LOGGING)?;
    write(&folder.join(CONFIG_FILE), config)?;
    format_storage(folder, home)
}

/// Makes the broker advertise the port `relay` instead of its own.
pub(crate) fn advertise(folder: &Path, own: u16, relay: u16) -> Result<(), BrokerError> {
    let file = folder.join(CONFIG_FILE);
    let config = std::fs::read_to_string(&file)
        .map_err(|error| BrokerError::io("cannot read", &file, error))?;
    let [own, relay] =
        [own, relay].map(|port| format!("advertised.listeners=PLAINTEXT://127.0.0.1:{port}"));
    write(&file, &config.replace(&own, &relay))
}

pub(crate) fn command(home: &Home) -> Result<Command, BrokerError> {
    let mut java = java(home)?;
    java.args(["kafka.Kafka", CONFIG_FILE]);
    Ok(java)
}

// Returns the configuration. Automatic topic creation is off: a client that forgets to create a topic should fail in
// tests, as it does in production.
fn config(open: u16, secured: u16, controller: u16) -> String {
    let clients = format!("PLAINTEXT://127.0.0.1:{open},SASL_SSL://127.0.0.1:{secured}");
    format!(
        "process.roles=broker,controller\n\
         node.id=1\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\n\
         controller.listener.names=CONTROLLER\n\
         listeners={clients},CONTROLLER://127.0.0.1:{controller}\n\
         advertised.listeners={clients}\n\
         inter.broker.listener.name=PLAINTEXT\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT\n\
         ssl.keystore.type=PEM\n\
         ssl.keystore.location={KEY_AND_CERT_FILE}\n\
         sasl.enabled.mechanisms=SCRAM-SHA-512\n\
         listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=\
         org.apache.kafka.common.security.scram.ScramLoginModule required;\n\
         log.dirs=data\n\
         num.partitions=4\n\
         auto.create.topics.enable=false\n\
         offsets.topic.num.partitions=1\n\
         offsets.topic.replication.factor=1\n\
         transaction.state.log.num.partitions=1\n\
         transaction.state.log.replication.factor=1\n\
         transaction.state.log.min.isr=1\n\
         group.initial.rebalance.delay.ms=0\n"
    )
}

fn format_storage(folder: &Path, home: &Home) -> Result<(), BrokerError> {
    let mut format = java(home)?;
    format.args(["kafka.tools.StorageTool", "format"]);
    format.args(["--cluster-id", CLUSTER_ID, "--config", CONFIG_FILE]);
    let password = format!("SCRAM-SHA-512=[name={USER},password={PASSWORD}]");
    format.args(["--add-scram", &password]);
    let output = format
        .current_dir(folder)
        .output()
        .map_err(|error| BrokerError::new(format!("cannot run java: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let (out, err) = (output.stdout, output.stderr);
    let said = String::from_utf8_lossy(if err.is_empty() { &out } else { &err }).into_owned();
    Err(BrokerError::new(format!(
        "Kafka cannot format its storage (it needs Java 17 or newer): {}",
        said.trim()
    )))
}

fn java(home: &Home) -> Result<Command, BrokerError> {
    let jars = home.kafka_jars();
    if !jars.is_dir() {
        return Err(BrokerError::new(format!(
            "Apache Kafka is not in {}: run `cargo xtask brokers up`",
            jars.display()
        )));
    }
    let mut java = program::command("java")?;
    java.args(["-Xms256m", "-Xmx512m", "-XX:+UseSerialGC"]);
    // These flags halve the start-up time. Tests restart brokers often, and never run them for long.
    java.args([
        "-XX:TieredStopAtLevel=1",
        "-XX:+UnlockDiagnosticVMOptions",
        "-XX:-BytecodeVerificationRemote",
    ]);
    java.arg(format!("-Dlog4j2.configurationFile={LOGGING_FILE}"));
    java.arg("-cp").arg(jars.join("*"));
    Ok(java)
}
