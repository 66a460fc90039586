//! The start of RabbitMQ with its MQTT plugin, on loopback only.

use std::path::PathBuf;
use std::process::Command;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::ChildProcess;

use crate::world::World;

pub(super) struct RabbitMq {
    prefix: PathBuf,
    /// The ports of Erlang's name server and of its distribution.
    ports: [u16; 2],
    /// RabbitMQ would start this name server as a daemon that outlives the test.
    _epmd: ChildProcess,
}

impl RabbitMq {
    /// The directory of its state.
    pub(super) const DATA: &str = "rabbit-data";

    pub(super) fn new(prefix: PathBuf, world: &World, port: u16) -> Self {
        let ports = free_ports().unwrap();
        world.file("plugins", "[rabbitmq_mqtt].");
        world.file(
            "rabbitmq.conf",
            format!(
                "listeners.tcp = none\ndistribution.listener.interface = 127.0.0.1\nmqtt.listeners.tcp.1 = 127.0.0.1:{port}\n\
                 mqtt.allow_anonymous = true\n"
            ),
        );
        let mut epmd = world.program(prefix.join("bin/epmd").to_str().unwrap());
        epmd.args(["-address", "127.0.0.1", "-port", &ports[0].to_string()]);
        Self {
            prefix,
            ports,
            _epmd: ChildProcess::spawn(&mut epmd).unwrap(),
        }
    }

    pub(super) fn command(&self, world: &World) -> Command {
        let mut command = world.program(
            self.prefix
                .join("lib/rabbitmq/sbin/rabbitmq-server")
                .to_str()
                .unwrap(),
        );
        let path = format!(
            "{}:{}",
            self.prefix.join("bin").display(),
            std::env::var("PATH").unwrap()
        );
        command
            .env("PATH", path)
            .env("ERL_EPMD_PORT", self.ports[0].to_string())
            .env("RABBITMQ_DIST_PORT", self.ports[1].to_string())
            .env("RABBITMQ_NODENAME", "rabbit@localhost")
            .env("RABBITMQ_CONFIG_FILE", world.path("rabbitmq.conf"))
            .env("RABBITMQ_ENABLED_PLUGINS_FILE", world.path("plugins"))
            .env("RABBITMQ_MNESIA_BASE", world.path(Self::DATA))
            .env("RABBITMQ_LOG_BASE", world.path("logs"))
            .env("RABBITMQ_LOGS", "-")
            // With this, the script becomes the server instead of its parent.
            .env("RUNNING_UNDER_SYSTEMD", "true");
        command
    }
}
