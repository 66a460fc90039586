//! The options for connecting to a node.

use std::{env, path::PathBuf, time::Duration};

use dhlrs_wire::{ParseTokenError, Token};

use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;

/// The default URL at which a node listens, and to which a client connects.
pub const DEFAULT_URL: &str = "ws://127.0.0.1:7411";

/// The environment variable with the URL of the node, for commands without `--via`.
pub const URL_VARIABLE: &str = "DHLRS_URL";

/// The URL in `$DHLRS_URL`; `None` if it is missing or empty. Bytes that are not UTF-8 become `U+FFFD`, so that the URL is
/// refused as invalid.
pub(crate) fn named_url() -> Option<String> {
    let named = env::var_os(URL_VARIABLE).filter(|url| !url.is_empty())?;
    Some(named.to_string_lossy().into_owned())
}

fn default_url() -> String {
    named_url().unwrap_or_else(|| DEFAULT_URL.to_owned())
}

/// Arguments of every command that connects to a node.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub struct ClientArgs {
    /// Connects to the node at this URL, which routes requests to other nodes; $DHLRS_URL sets the default
    ///
    /// For a cluster, list several members: separate their URLs with commas, or repeat the option.
    #[arg(long, aliases = ["url", "connect"], value_name = "URL", default_values_t = [default_url()])]
    pub via: Vec<String>,
    /// Gives up if the node is silent for this time, e.g. 500ms, 5s, 2m
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = parse_duration, allow_hyphen_values = true)]
    pub timeout: Duration,
    /// Delays the command until the replica has received all changes covered by this token from `dhlrs token`
    #[arg(long, value_name = "TOKEN", value_parser = parse_token)]
    pub after: Option<Token>,
    /// Uses this identity file instead of $DHLRS_IDENTITY or $XDG_CONFIG_HOME/dhlrs/identity
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// Trusts only the certificate authorities in this PEM file, for wss:// and brokers
    #[arg(long, value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
    /// Reads the credentials for the broker in --via from this TOML file
    #[arg(long, value_name = "FILE")]
    pub credentials: Option<PathBuf>,
    /// Changes nothing: a link between machines is always encrypted
    #[arg(long, hide = true)]
    pub require_encryption: bool,
}

fn parse_token(text: &str) -> Result<Token, Failure> {
    text.parse().map_err(|cause: ParseTokenError| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("pass the whole line that `dhlrs token '//STORE'` prints")
    })
}
