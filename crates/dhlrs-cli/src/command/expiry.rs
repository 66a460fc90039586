//! `expire` and `lock`, and their options in other commands.

use std::{ffi::OsString, time::Duration};

use dhlrs_path::Path;

use super::ClientArgs;
use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;
use crate::values::target::PathTarget;

/// `None`: never. The alias keeps clap from reading it as an optional value.
type Lifetime = Option<Duration>;

/// Arguments of `expire`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct ExpireArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The new time to live: 30s, 2h, 7d, never; without it, prints the time that is left
    #[arg(value_name = "DURATION", value_parser = parse_lifetime)]
    pub ttl: Option<Lifetime>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `lock`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct LockArgs {
    /// The lock: a path without other data, in an owned or a strong store
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// Ends with 3 if another holder has the lock
    #[arg(long)]
    pub no_wait: bool,
    /// The time for which the lock outlives a holder that has died; at least 1s
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = parse_duration)]
    pub ttl: Duration,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    pub command: Vec<OsString>,
    /// The connection.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The condition of a write on a lock.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct LockedArgs {
    /// Writes only while a lock of this store is held: give "$DHLRS_LOCK" of `dhlrs lock`
    #[arg(long, value_name = "HOLDER", value_parser = parse_holder)]
    pub if_locked: Option<Path<'static>>,
}

fn parse_lifetime(text: &str) -> Result<Lifetime, Failure> {
    (text != "never").then(|| parse_duration(text)).transpose()
}

fn parse_holder(text: &str) -> Result<Path<'static>, Failure> {
    // The path of the lock itself would hold for every holder.
    text.parse()
        .ok()
        .filter(|_| text.contains(".holder-"))
        .ok_or_else(|| {
            Failure::new(FailureKind::Usage, "not the holder of a lock")
                .hint("the command of `dhlrs lock` gets it in $DHLRS_LOCK; put the text of `sh -c` in single quotes")
        })
}
