//! `lock`: runs a command while holding a lock.

#[cfg(unix)]
mod family;
mod job;
#[cfg(unix)]
mod watchdog;

use dhlrs::StoreLock;
use dhlrs_wire::RefusalKind;
use tokio::{process::Command, signal::ctrl_c};

use self::job::Job;
use crate::client::Client;
use crate::command::LockArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::remark;

#[expect(clippy::exit, reason = "the code of the command is none of `Exit`")]
pub(crate) async fn lock(client: Client, args: &LockArgs, json: bool) -> Result<Exit, Failure> {
    let code = hold(&client, args, json).await;
    client.close().await;
    std::process::exit(code?)
}

async fn hold(client: &Client, args: &LockArgs, json: bool) -> Result<i32, Failure> {
    let request = client
        .store(&client.at_any_member(&args.target.store).await)
        .lock(&args.target.path)
        .ttl(args.ttl)
        .timeout(client.timeout());
    let request = match args.wait {
        Some(wait) => request.wait_at_most(wait),
        None if args.no_wait => request.no_wait(),
        None => request,
    };
    let taken = tokio::select! {
        taken = request => taken,
        Ok(()) = ctrl_c() => return Err(Failure::new(FailureKind::Interrupted, "interrupted")),
    };
    let lock = taken.map_err(|cause| match cause.refusal() {
        Some(RefusalKind::NoStore | RefusalKind::Denied) => cause.into(),
        _ => Failure::from(cause).hint("the command has not run"),
    })?;
    let code = run(&lock, args).await;
    if let (Err(cause), Ok(_)) = (lock.release().await, &code) {
        remark(
            "not_released",
            &cause.to_string(),
            "a lock that is not released expires after its TTL",
            json,
        );
    }
    code
}

async fn run(lock: &StoreLock, args: &LockArgs) -> Result<i32, Failure> {
    let program = args.command.first().cloned().unwrap_or_default();
    let not_run = |cause| {
        Failure::new(
            FailureKind::File,
            format!("cannot run {}: {cause}", program.display()),
        )
        .hint(
            "specify a program and its arguments; for a shell command line, write: -- sh -c 'LINE'",
        )
    };
    let mut command = Command::new(&program);
    command
        .args(args.command.iter().skip(1))
        .env("DHLRS_LOCK", lock.holder().as_str())
        .env("DHLRS_LOCK_TOKEN", lock.token().to_string());
    // The last label is random. The others come from the user, and may contain line breaks.
    let holder = lock.holder().as_str();
    let mark = holder.rsplit_once('.').map_or(holder, |(_, label)| label);
    let mut job = Job::start(command, mark.to_owned()).map_err(not_run)?;
    let cause = tokio::select! {
        biased;
        code = job.wait() => return code.map_err(not_run),
        cause = lock.lost() => cause,
    };
    // The lock could not be renewed, and a fifth of its TTL remains. Allow half of that time for a graceful exit.
    job.end(args.ttl / 10).await;
    let hint = match cause.refusal() {
        _ if cause.is_outage() => {
            "the command was terminated; a longer --ttl tolerates longer outages"
        }
        Some(RefusalKind::PreconditionFailed) => {
            "the command was terminated; check whether another writer has removed or replaced the lock"
        }
        _ => "the command was terminated",
    };
    Err(Failure::from(cause).hint(hint))
}
