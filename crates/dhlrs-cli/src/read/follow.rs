//! `get --follow` and `export --follow`: pass on a value, now and after each change.

use std::{ffi::OsString, io, io::Write, path::PathBuf, process::ExitStatus};

use dhlrs::files::Export;
use dhlrs::{Follower, RowStream};
use dhlrs_bag::formats::value_to_json;
use dhlrs_path::Path;
use tokio::{process::Command, task::spawn_blocking};

use crate::client::Client;
use crate::command::{ExportArgs, GetArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::{note, remark, tell};
use crate::output::{Output, WholeFile, file_failure, is_stdout, stdout_failure};
use crate::process::children::{find_program, input_file};
use crate::read::export::{format, loss_lines, with_options};
use crate::read::rows::{bag_json, default_json};
use crate::read::watch::tell_losses;
use crate::render::query_value;

/// Checks up front that the `--exec` program exists.
pub(crate) fn check(exec: &[OsString]) -> Result<(), Failure> {
    exec.first().map(program).transpose().map(drop)
}

pub(crate) async fn follow(
    client: &Client,
    args: &GetArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let target = &args.read.target;
    let store = client.store(&target.store);
    let follower = Follower::begin(store, target.path.clone(), client.timeout()).await?;
    tokio::select! {
        result = pass_on(follower, args, json, out) => result,
        never = tell_losses(client, json) => match never {},
    }
}

pub(crate) async fn export(
    client: &Client,
    args: &ExportArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    tokio::select! {
        result = export_each(client, args, json, out) => result,
        never = tell_losses(client, json) => match never {},
    }
}

/// While the bag is missing or unreadable, the last document stays in place.
async fn export_each(
    client: &Client,
    args: &ExportArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target.store);
    let mut follower =
        Follower::begin(store.clone(), args.target.path.clone(), client.timeout()).await?;
    let format = format(args)?;
    let render = async |rows| {
        drop(rows);
        let mut document = Vec::new();
        let export = with_options(
            Export::new(&store, &args.target.path).timeout(client.timeout()),
            args,
            format,
        );
        match export.write(&mut document).await {
            // The follower retries a failed request.
            Err(error) => error.request().cloned().map_or(Ok(Err(error)), Err),
            Ok(report) => Ok(Ok((document, report.losses))),
        }
    };
    let mut last_document = None;
    let mut last_failure = None;
    while let Some(read) = follower.next(&render).await {
        let (document, losses) = match read
            .map_err(Failure::from)
            .and_then(|rendered| Ok(rendered?))
        {
            Ok(rendered) => rendered,
            Err(failure) => {
                if last_failure.replace(failure.to_string()) != last_failure {
                    tell(&failure, json);
                }
                continue;
            }
        };
        last_failure = None;
        match last_document.replace(document.clone()) {
            Some(last) if last == document => continue,
            Some(_) => {}
            None => loss_lines(&losses, json).iter().for_each(|line| note(line)),
        }
        if let Some(path) = args.output.as_ref().filter(|path| !is_stdout(path)) {
            let mut file = WholeFile::create(path)?;
            file.out()
                .write_all(&document)
                .map_err(|cause| file_failure(file.draft(), cause))?;
            file.finish()?;
        } else if args.exec.is_empty() {
            out.write_all(&document).map_err(stdout_failure)?;
            out.flush()?;
        }
        if let Some((name, arguments)) = args.exec.split_first() {
            run(
                name,
                arguments,
                String::from_utf8_lossy(&document).into_owned(),
                json,
            )
            .await;
        }
    }
    Ok(Exit::Done)
}

async fn pass_on(
    mut follower: Follower,
    args: &GetArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let path = &args.read.target.path;
    let missing = default_json(args.default.as_deref().unwrap_or("null")).1;
    let (mut last_line, mut last_failure) = (None, None);
    while let Some(read) = follower.next(|rows| line(rows, path, &missing)).await {
        let line = match read {
            Ok(line) => line?,
            Err(error) => {
                let message = Some(error.to_string());
                if last_failure != message {
                    tell(&error.into(), json);
                }
                last_failure = message;
                continue;
            }
        };
        last_failure = None;
        if last_line.as_ref() == Some(&line) {
            continue;
        }
        match args.exec.split_first() {
            Some((name, arguments)) => run(name, arguments, format!("{line}\n"), json).await,
            None => {
                out.line(&line)?;
                out.flush()?;
            }
        }
        last_line = Some(line);
    }
    Ok(Exit::Done)
}

/// Returns the value as JSON, or `missing` if no value exists. An error in the outer `Result` means that the read
/// failed, and the caller retries it.
async fn line(
    mut rows: RowStream,
    path: &Path<'_>,
    missing: &str,
) -> Result<Result<String, Failure>, dhlrs::Error> {
    let line = match rows.next().await? {
        None => None,
        Some(top) if path.query().is_some() => query_value(&top, path.query()),
        Some(top) => match &top.value {
            Some(value) => Some(value_to_json(value)),
            None => return bag_json(&mut rows, &top).await,
        },
    };
    Ok(Ok(line.unwrap_or_else(|| missing.to_owned())))
}

fn program(name: &OsString) -> Result<PathBuf, Failure> {
    find_program(name.as_ref()).ok_or_else(|| {
        Failure::new(FailureKind::File, "there is no such program")
            .at(name.display())
            .hint("--exec needs a program in PATH, or a path with a slash; for a shell, write --exec sh -c 'COMMANDS'")
    })
}

/// Runs the program to completion. A failure only prints a note, and the program runs again for the next value.
async fn run(name: &OsString, arguments: &[OsString], line: String, json: bool) {
    let message = match status(name, arguments, line).await {
        Ok(status) if status.success() => return,
        Ok(status) => format!("{} failed with {status}", name.display()),
        Err(cause) => format!("{} cannot be run: {cause}", name.display()),
    };
    remark(
        "program_failed",
        &message,
        "the program runs again at the next change",
        json,
    );
}

async fn status(name: &OsString, arguments: &[OsString], line: String) -> io::Result<ExitStatus> {
    let input = spawn_blocking(move || input_file(&line)).await??;
    let mut command = Command::new(name);
    command
        .args(arguments)
        .stdin(input)
        .kill_on_drop(true)
        .status()
        .await
}
