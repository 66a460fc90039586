//! The file that lists the running servers.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::server::{delete, write};
use crate::{BrokerError, Endpoint, Home, Kind, Process, Setup, Signal};

/// The running servers. A minimal hand-written state file is
/// `{"servers": [{"endpoints": [{"url": "nats://127.0.0.1:4222"}]}]}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct State {
    /// One entry for each server.
    pub servers: Vec<Entry>,
}

/// A server in a state file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The endpoints that clients connect to.
    pub endpoints: Vec<Endpoint>,
    /// The process, if `cargo xtask brokers up` started one. `None`: the server is managed externally.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<Started>,
}

/// A server's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Started {
    /// The server's configuration.
    pub setup: Setup,
    /// The process that runs the server.
    pub process: Process,
    /// Whether `cargo xtask test` started the server, and therefore stops it after the tests.
    pub for_tests: bool,
}

impl State {
    pub(crate) fn read(path: &Path) -> Result<Self, BrokerError> {
        let text = match fs::read_to_string(path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                return Ok(Self::default());
            }
            Err(error) => return Err(BrokerError::io("cannot read", path, error)),
        };
        serde_json::from_str(&text)
            .map_err(|error| BrokerError::new(format!("{}: {error}", path.display())))
    }

    /// Replaces the state file of `home`. A reader sees the old file or the new one.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub fn write(&self, home: &Home) -> Result<(), BrokerError> {
        let path = home.state_file();
        let text = serde_json::to_string_pretty(self)
            .map_err(|error| BrokerError::new(format!("{}: {error}", path.display())))?;
        let new = path.with_extension("new");
        write(&new, &(text + "\n"))?;
        fs::rename(&new, path).map_err(|error| BrokerError::io("cannot replace", path, error))
    }

    /// Returns the address of a running broker.
    #[must_use]
    pub fn endpoint(&self, kind: Kind, tls: bool) -> Option<&Endpoint> {
        self.servers
            .iter()
            .filter(|server| server.runs())
            .flat_map(|server| &server.endpoints)
            .find(|endpoint| endpoint.serves(kind, tls))
    }

    /// Returns the server that was started with `setup`, whether it still runs or not.
    #[must_use]
    pub fn started(&self, setup: Setup) -> Option<&Started> {
        let mut started = self
            .servers
            .iter()
            .filter_map(|server| server.started.as_ref());
        started.find(|started| started.setup == setup)
    }
}

impl Entry {
    /// Returns whether the server's process is running. An externally managed server is assumed to be running.
    #[must_use]
    pub fn runs(&self) -> bool {
        self.started
            .as_ref()
            .is_none_or(|started| started.process.is_alive())
    }
}

impl Started {
    /// Stops the process, if it runs, and deletes the server's directory below `home`.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be stopped, or the directory cannot be deleted.
    pub fn end(&self, home: &Home) -> Result<(), BrokerError> {
        for signal in [Signal::Cont, Signal::Term, Signal::Kill] {
            if !self.process.is_alive() {
                break;
            }
            // The process may exit on its own in the meantime.
            let sent = self.process.signal(signal);
            if sent.is_err() && self.process.is_alive() {
                return sent;
            }
            if signal != Signal::Cont {
                self.process.wait();
            }
        }
        delete(&home.folder().join(self.setup.name()))
    }
}
