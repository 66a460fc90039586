//! `expire` and `lock`, and their options in other commands.

use std::{ffi::OsString, time::Duration};

use dhlrs_path::Path;

use super::ClientArgs;
use crate::error::{Failure, FailureKind};
use crate::values::duration::parse_duration;
use crate::values::target::PathTarget;

/// A TTL. `None`: never expires. The alias keeps clap from treating the value as optional.
type Lifetime = Option<Duration>;

/// Arguments of `expire`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct ExpireArgs {
    /// MACHINE/PROCESS/STORE/PATH or '//STORE/PATH'
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// The new TTL, e.g. 30s, 2h, 7d or never; if omitted, the remaining TTL is printed
    #[arg(value_name = "DURATION", value_parser = parse_lifetime)]
    pub ttl: Option<Lifetime>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// Arguments of `lock`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct LockArgs {
    /// The address of the lock: a path used for no other data, in an owned (single-node) or strong (cluster) store
    #[arg(value_name = "ADDRESS")]
    pub target: PathTarget,
    /// Exits with 3 instead of waiting if the lock is already held
    #[arg(long)]
    pub no_wait: bool,
    /// Exits with 3 if the lock is still held after this time; by default the command waits indefinitely
    #[arg(long, value_name = "DURATION", value_parser = parse_wait, conflicts_with = "no_wait")]
    pub wait: Option<Duration>,
    /// The lock's TTL: if the holder dies, the lock is released after this time; at least 1s
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = parse_duration)]
    pub ttl: Duration,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    pub command: Vec<OsString>,
    /// The connection options.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// The option that makes a write conditional on holding a lock.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct LockedArgs {
    /// Writes only if HOLDER still holds its lock in this store; pass "$DHLRS_LOCK", which `dhlrs lock` sets
    #[arg(long, value_name = "HOLDER", value_parser = parse_holder)]
    pub if_locked: Option<Path<'static>>,
}

fn parse_wait(text: &str) -> Result<Duration, Failure> {
    match text {
        "0" | "0ms" | "0s" => Ok(Duration::ZERO),
        _ => parse_duration(text),
    }
}

fn parse_lifetime(text: &str) -> Result<Lifetime, Failure> {
    (text != "never").then(|| parse_duration(text)).transpose()
}

fn parse_holder(text: &str) -> Result<Path<'static>, Failure> {
    // Require a holder's path. With only the lock's path, the precondition would be true whoever held the lock.
    text.parse()
        .ok()
        .filter(|_| text.contains(".holder-"))
        .ok_or_else(|| {
            Failure::new(FailureKind::Usage, "invalid lock holder")
                .hint("use the value of $DHLRS_LOCK, which `dhlrs lock` sets for its command; with `sh -c`, put the \
                 script in single quotes")
        })
}
