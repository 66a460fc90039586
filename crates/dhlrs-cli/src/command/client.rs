//! How a command reaches a node.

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
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub struct ClientArgs {
    /// Connects to this node, which passes requests on to others; $DHLRS_URL sets the default
    ///
    /// For a cluster, name several members, with commas or by repeating the option.
    #[arg(long, value_name = "URL", default_values_t = [default_url()])]
    pub via: Vec<String>,
    /// Waits this long for an answer: 500ms, 5s, 2m
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = parse_duration, allow_hyphen_values = true)]
    pub timeout: Duration,
    /// First waits until the replica has all events of this token; see `dhlrs token`
    #[arg(long, value_name = "TOKEN", value_parser = parse_token)]
    pub after: Option<Token>,
    /// Uses this identity file instead of $DHLRS_IDENTITY or $XDG_CONFIG_HOME/dhlrs/identity
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// Trusts the certificate authorities in this PEM file for wss:// and brokers, and no others
    #[arg(long, value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
    /// Logs in at the broker of --via with the secrets in this TOML file
    #[arg(long, value_name = "FILE")]
    pub credentials: Option<PathBuf>,
    /// Refuses a link to another machine that would not be encrypted
    #[arg(long)]
    pub require_encryption: bool,
}

fn parse_token(text: &str) -> Result<Token, Failure> {
    text.parse().map_err(|cause: ParseTokenError| {
        Failure::new(FailureKind::Usage, cause.to_string())
            .hint("pass the whole line that `dhlrs token '//STORE'` prints")
    })
}
