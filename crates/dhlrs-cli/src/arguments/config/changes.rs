//! Reports how the configuration file has changed since the node started.
//!
//! The warnings contain option names but no values, because URLs, invitations and function arguments can contain secrets.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};

use clap::{Arg, Command, error::ContextKind};
use toml::Table;

use super::{arguments_of, flags, is_on_command_line, read, texts};
use crate::command::grouped;

/// The configuration file as it was when the node started.
#[derive(Clone)]
pub(crate) struct StartupConfig {
    path: PathBuf,
    table: Table,
    command_line: Vec<OsString>,
}

impl StartupConfig {
    /// Returns `None` if the file cannot be read a second time, for example because it is a pipe.
    pub(crate) fn read(path: &Path, command_line: Vec<OsString>) -> Option<Self> {
        if !path.is_file() {
            return None;
        }
        Some(Self {
            path: path.to_owned(),
            table: read(path).ok()?,
            command_line,
        })
    }

    /// Reads the file again, and logs the changed options or the reason why the file is invalid. Applies nothing.
    pub(crate) fn log_changes(&self) {
        if let Err(cause) = self.compare(&grouped()) {
            tracing::warn!(
                "{cause}; the node keeps running with its current options, but a restart would fail"
            );
        }
    }

    fn compare(&self, command: &Command) -> Result<(), String> {
        let table = read(&self.path).map_err(|failure| failure.to_string())?;
        let parse = |command: Command, words: &[OsString]| {
            command
                .try_get_matches_from(words)
                .map_err(|error| self.without_values(&error))
        };
        let matches = parse(command.clone().ignore_errors(true), &self.command_line)?;
        let serve = command.find_subcommand("serve");
        let Some((serve, given)) = serve.zip(matches.subcommand_matches("serve")) else {
            return Ok(());
        };
        let added = arguments_of(&table, &self.path, serve, given)
            .map_err(|failure| failure.to_string())?;
        parse(
            command.clone(),
            &[self.command_line.clone(), added].concat(),
        )?;

        let (overridden, pending): (Vec<_>, Vec<_>) = flags(serve)
            .filter(|option| values(option, &table) != values(option, &self.table))
            .partition(|option| is_on_command_line(option, given));
        self.warn("restart the node to apply the changed options", &pending);
        self.warn(
            "the command line overrides the changed options",
            &overridden,
        );
        Ok(())
    }

    fn warn(&self, message: &str, options: &[&Arg]) {
        let names = Vec::from_iter(options.iter().filter_map(|option| option.get_long()));
        if !names.is_empty() {
            tracing::warn!("{}: {message}: {}", self.path.display(), names.join(", "));
        }
    }

    /// Describes an error by its kind and its option. Clap's own message quotes the value.
    fn without_values(&self, error: &clap::Error) -> String {
        let message = format!("{}: {}", self.path.display(), error.kind());
        match error.get(ContextKind::InvalidArg) {
            Some(option) => format!("{message}: {option}"),
            None => message,
        }
    }
}

/// The values of an option in normal form: `"a"` equals `["a"]`, and `false` equals a missing key.
fn values(option: &Arg, table: &Table) -> Vec<Option<String>> {
    let values = option
        .get_long()
        .and_then(|name| texts(option, table.get(name)?));
    values.unwrap_or_default()
}
