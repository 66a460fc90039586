//! NATS with JetStream.

use std::path::Path;
use std::process::Command;

use crate::certificate::{self, CA_FILE, CERT_FILE, KEY_FILE};
use crate::endpoint::{PASSWORD, USER};
use crate::server::write;
use crate::{BrokerError, Endpoint, Kind, free_ports, program};

pub(crate) const CONFIG_FILE: &str = "nats.conf";

pub(crate) fn configure(folder: &Path, tls: bool) -> Result<Vec<Endpoint>, BrokerError> {
    let [port] = free_ports()?;
    let mut config = format!(
        "host: 127.0.0.1\n\
         port: {port}\n\
         jetstream {{ store_dir: data }}\n"
    );
    let endpoint = if tls {
        certificate::write(folder)?;
        config += &format!(
            "tls {{ cert_file: {CERT_FILE}, key_file: {KEY_FILE} }}\n\
             authorization {{ user: {USER}, password: {PASSWORD} }}\n"
        );
        Endpoint::secured(Kind::Nats, port, folder.join(CA_FILE))
    } else {
        Endpoint::open(Kind::Nats, port)
    };
    write(&folder.join(CONFIG_FILE), &config)?;
    Ok(vec![endpoint])
}

pub(crate) fn command() -> Result<Command, BrokerError> {
    let mut command = program::command("nats-server")?;
    command.args(["--config", CONFIG_FILE]);
    Ok(command)
}
