//! The three brokers.

use std::{env, fmt};

use crate::BrokerError;

/// The environment variable that lists the brokers whose absence fails their tests, as in
/// `nats,redis,kafka`. The tests of other absent brokers are skipped.
pub const REQUIRE_VARIABLE: &str = "DHLRS_REQUIRE";

/// A broker's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// NATS with JetStream.
    Nats,
    /// Redis.
    Redis,
    /// Apache Kafka.
    Kafka,
}

impl Kind {
    /// All brokers.
    pub const ALL: [Self; 3] = [Self::Nats, Self::Redis, Self::Kafka];

    /// Returns the name in [`REQUIRE_VARIABLE`], which is also the URL scheme without TLS.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Nats => "nats",
            Self::Redis => "redis",
            Self::Kafka => "kafka",
        }
    }

    /// Returns whether [`REQUIRE_VARIABLE`] lists this broker.
    ///
    /// # Errors
    ///
    /// Fails if the variable lists a broker that does not exist.
    pub fn is_required(self) -> Result<bool, BrokerError> {
        match env::var(REQUIRE_VARIABLE) {
            Ok(list) => Ok(parse(&list)?.contains(&self)),
            Err(env::VarError::NotPresent) => Ok(false),
            Err(error) => Err(BrokerError::new(format!("{REQUIRE_VARIABLE}: {error}"))),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

fn parse(list: &str) -> Result<Vec<Kind>, BrokerError> {
    list.split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(|name| {
            let known = Kind::ALL.into_iter().find(|kind| kind.name() == name);
            known.ok_or_else(|| {
                let message = format!(
                    "{REQUIRE_VARIABLE}={list}: no broker `{name}`; write nats, redis or kafka"
                );
                BrokerError::new(message)
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_a_list_and_names_an_unknown_broker() {
        assert_eq!(parse("").unwrap(), []);
        assert_eq!(parse("kafka, nats").unwrap(), [Kind::Kafka, Kind::Nats]);
        let error = parse("nats,rabbit").unwrap_err().to_string();
        assert!(error.contains("no broker `rabbit`"), "{error}");
    }
}
