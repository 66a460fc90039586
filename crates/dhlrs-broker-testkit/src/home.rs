//! The directory of the servers that `cargo xtask brokers up` starts.

use std::env;
use std::path::{Path, PathBuf};

use crate::{BrokerError, State};

/// The environment variable with the absolute path of a [`State`] file, which overrides the file written by
/// `cargo xtask brokers up`. Use it for brokers that were started in another way.
pub const BROKERS_VARIABLE: &str = "DHLRS_BROKERS";

const KAFKA_JARS: &str = "kafka-4.1.0";

/// The directory that holds the state file, the servers' data and Kafka's jars: `brokers` in Cargo's target directory.
#[derive(Clone, Debug)]
pub struct Home {
    folder: PathBuf,
    state: PathBuf,
}

impl Home {
    /// Uses `folder` as the brokers' directory. The directory need not exist.
    #[must_use]
    pub fn at(folder: impl Into<PathBuf>) -> Self {
        let folder = folder.into();
        let state = folder.join("state.json");
        Self { folder, state }
    }

    /// Finds the brokers' directory in the target directory of the running program. If [`BROKERS_VARIABLE`] is set, it
    /// specifies the state file. Returns `None` if there is no state file.
    ///
    /// # Errors
    ///
    /// Fails if [`BROKERS_VARIABLE`] is not the absolute path of an existing file.
    pub fn find() -> Result<Option<Self>, BrokerError> {
        let program =
            env::current_exe().map_err(|error| BrokerError::new(format!("own path: {error}")))?;
        let homes = program
            .ancestors()
            .map(|above| Self::at(above.join("brokers")));
        let built = homes.into_iter().find(|home| home.state.is_file());
        let Some(state) = named_state()? else {
            return Ok(built);
        };
        let folder = match (built, state.parent()) {
            (Some(built), _) => built.folder,
            (None, parent) => parent.unwrap_or(&state).to_path_buf(),
        };
        Ok(Some(Self { folder, state }))
    }

    /// Returns the path of the directory.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the path of the state file.
    #[must_use]
    pub fn state_file(&self) -> &Path {
        &self.state
    }

    /// Returns the directory in which the jars of Apache Kafka are expected.
    #[must_use]
    pub fn kafka_jars(&self) -> PathBuf {
        self.folder.join(KAFKA_JARS)
    }

    /// Returns the servers that the state file lists. The list is empty if the file does not exist.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read or parsed.
    pub fn state(&self) -> Result<State, BrokerError> {
        State::read(&self.state)
    }
}

fn named_state() -> Result<Option<PathBuf>, BrokerError> {
    let Some(path) = env::var_os(BROKERS_VARIABLE).map(PathBuf::from) else {
        return Ok(None);
    };
    // Cargo runs each test in the directory of its crate, so a relative path would resolve differently for each crate.
    if !path.is_absolute() || !path.is_file() {
        let message = format!(
            "{BROKERS_VARIABLE}={}: write the absolute path of a file that lists the brokers",
            path.display()
        );
        return Err(BrokerError::new(message));
    }
    Ok(Some(path))
}
