//! The servers that can be started.

use std::fmt;
use std::path::Path;
use std::process::Command;

use serde::{Deserialize, Serialize};

use crate::{BrokerError, Endpoint, Home, Kind, kafka, nats, redis};

/// A broker configuration that tests can start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setup {
    /// NATS without authentication.
    Nats,
    /// NATS with TLS and a password.
    NatsTls,
    /// Redis without authentication.
    Redis,
    /// Redis with TLS and a password.
    RedisTls,
    /// Kafka with one unauthenticated listener, and one with TLS and a password.
    Kafka,
}

impl Setup {
    /// All servers that `cargo xtask brokers up` starts.
    pub const ALL: [Self; 5] = [
        Self::Nats,
        Self::NatsTls,
        Self::Redis,
        Self::RedisTls,
        Self::Kafka,
    ];

    /// Returns the name of the setup, which is also the name of the server's directory.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Nats => "nats",
            Self::NatsTls => "nats-tls",
            Self::Redis => "redis",
            Self::RedisTls => "redis-tls",
            Self::Kafka => "kafka",
        }
    }

    /// Returns the kind of broker.
    #[must_use]
    pub fn kind(self) -> Kind {
        match self {
            Self::Nats | Self::NatsTls => Kind::Nats,
            Self::Redis | Self::RedisTls => Kind::Redis,
            Self::Kafka => Kind::Kafka,
        }
    }

    /// Returns the program that runs the broker.
    #[must_use]
    pub fn program(self) -> &'static str {
        match self.kind() {
            Kind::Nats => "nats-server",
            Kind::Redis => "redis-server",
            Kind::Kafka => "java",
        }
    }

    /// Writes the configuration and an empty data directory, with free ports.
    pub(crate) fn configure(
        self,
        folder: &Path,
        home: &Home,
    ) -> Result<Vec<Endpoint>, BrokerError> {
        match self {
            Self::Nats => nats::configure(folder, false),
            Self::NatsTls => nats::configure(folder, true),
            Self::Redis => redis::configure(folder, false),
            Self::RedisTls => redis::configure(folder, true),
            Self::Kafka => kafka::configure(folder, home),
        }
    }

    /// Returns the command that runs the server with the configuration in the current directory.
    pub(crate) fn command(self, home: &Home) -> Result<Command, BrokerError> {
        match self.kind() {
            Kind::Nats => nats::command(),
            Kind::Redis => redis::command(),
            Kind::Kafka => kafka::command(home),
        }
    }

    /// Returns a part of the line that the server logs when it is ready to accept connections.
    pub(crate) fn ready_line(self) -> &'static str {
        match self.kind() {
            Kind::Nats => "Server is ready",
            Kind::Redis => "Ready to accept connections",
            Kind::Kafka => "Kafka Server started",
        }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
