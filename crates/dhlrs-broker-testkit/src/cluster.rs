//! Three servers of one broker that form a cluster.

use std::path::{Path, PathBuf};

use crate::server::write;
use crate::{BrokerError, Endpoint, Home, Kind, free_ports, kafka, nats};

/// Writes the configuration of each server into its directory, with free ports.
pub(crate) fn configure(
    kind: Kind,
    folders: &[PathBuf; 3],
    home: &Home,
) -> Result<[Endpoint; 3], BrokerError> {
    let (clients, inner): ([u16; 3], [u16; 3]) = (free_ports()?, free_ports()?);
    for (at, (folder, ports)) in folders
        .iter()
        .zip(clients.into_iter().zip(inner))
        .enumerate()
    {
        match kind {
            Kind::Nats => of_nats(folder, ports, inner)?,
            Kind::Kafka => of_kafka(folder, (at, ports), inner, home)?,
            Kind::Redis => {
                return Err(BrokerError::new(
                    "topics do not work on Redis Cluster".to_owned(),
                ));
            }
        }
    }
    Ok(clients.map(|port| Endpoint::open(kind, port)))
}

fn of_nats(
    folder: &Path,
    (client, route): (u16, u16),
    routes: [u16; 3],
) -> Result<(), BrokerError> {
    let routes = routes
        .map(|port| format!("\"nats://127.0.0.1:{port}\""))
        .join(", ");
    let config = format!(
        "server_name: n{client}\n\
         listen: 127.0.0.1:{client}\n\
         jetstream {{ store_dir: data }}\n\
         cluster {{ name: c, listen: 127.0.0.1:{route}, routes: [{routes}] }}\n"
    );
    write(&folder.join(nats::CONFIG_FILE), &config)
}

fn of_kafka(
    folder: &Path,
    (id, (client, controller)): (usize, (u16, u16)),
    controllers: [u16; 3],
    home: &Home,
) -> Result<(), BrokerError> {
    let voters: Vec<String> = (0..)
        .zip(controllers)
        .map(|(id, port)| format!("{id}@127.0.0.1:{port}"))
        .collect();
    let config = format!(
        "process.roles=broker,controller\n\
         node.id={id}\n\
         controller.quorum.voters={}\n\
         controller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}\n\
         log.dirs=data\n\
         offsets.topic.num.partitions=1\n",
        voters.join(",")
    );
    kafka::prepare(folder, &config, home)
}
