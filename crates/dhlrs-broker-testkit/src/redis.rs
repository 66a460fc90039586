//! Redis with an append-only file.

use std::path::Path;
use std::process::Command;

use crate::certificate::{self, CA_FILE, CERT_FILE, KEY_FILE};
use crate::endpoint::{PASSWORD, USER};
use crate::server::write;
use crate::{BrokerError, Endpoint, Kind, free_ports, program};

const CONFIG_FILE: &str = "redis.conf";

pub(crate) fn configure(folder: &Path, tls: bool) -> Result<Vec<Endpoint>, BrokerError> {
    let [port] = free_ports()?;
    let mut config = "bind 127.0.0.1\n\
                      dir data\n\
                      appendonly yes\n\
                      save \"\"\n"
        .to_owned();
    let endpoint = if tls {
        certificate::write(folder)?;
        // Redis changes into `dir` before it reads the certificates.
        config += &format!(
            "port 0\n\
             tls-port {port}\n\
             tls-auth-clients no\n\
             tls-cert-file ../{CERT_FILE}\n\
             tls-key-file ../{KEY_FILE}\n\
             user default off\n\
             user {USER} on >{PASSWORD} ~* &* +@all\n"
        );
        Endpoint::secured(Kind::Redis, port, folder.join(CA_FILE))
    } else {
        config += &format!("port {port}\n");
        Endpoint::open(Kind::Redis, port)
    };
    write(&folder.join(CONFIG_FILE), &config)?;
    Ok(vec![endpoint])
}

pub(crate) fn command() -> Result<Command, BrokerError> {
    let mut command = program::command("redis-server")?;
    command.arg(CONFIG_FILE);
    Ok(command)
}
