//! Parses and executes a command line, and turns the result into an exit code.

pub(crate) mod dispatch;
pub(crate) mod misread;

use std::ffi::OsString;
use std::io;
use std::process::ExitCode;

use tokio::runtime::{Builder, Runtime};
use tokio::signal::ctrl_c;
use tokio::task::JoinError;
use tokio::time::{Duration, timeout};
use tracing_subscriber::EnvFilter;

use crate::arguments::{Parsed, home, parse};
use crate::client::GOODBYE_MS_MAX;
use crate::command::{Cli, Command};
use crate::error::{Exit, Failure, FailureKind, broke_off};
use crate::output::notes::{note, tell};
use crate::output::{Output, log};
use crate::program::dispatch::interrupted;

/// Runs a command line, including the program name, and returns the exit code.
///
/// Results go to standard output. Each error is printed once, to standard error.
pub fn run(words: Vec<OsString>) -> ExitCode {
    // Detect `--json` before parsing the arguments, because parse errors are printed as JSON too.
    let json = words
        .iter()
        .take_while(|word| *word != "--")
        .any(|word| word == "--json");
    let result = match parse(words.clone()) {
        Ok(Parsed::Cli(cli)) => carry_out(*cli),
        Ok(Parsed::Text(text)) => show(&text),
        Ok(Parsed::Help(text)) => {
            note(text.trim_end());
            Ok(Exit::Usage)
        }
        Err(failure) => Err(failure),
    };
    let exit = result.unwrap_or_else(|failure| {
        let failure = home::explain(failure, &words);
        tell(&failure, json);
        failure.kind().exit()
    });
    ExitCode::from(exit as u8)
}

fn show(text: &str) -> Result<Exit, Failure> {
    let mut output = Output::new();
    output.text(text)?;
    output.flush()?;
    Ok(Exit::Done)
}

fn carry_out(cli: Cli) -> Result<Exit, Failure> {
    log_to_stderr(&cli.command)?;
    let runtime = runtime(&cli.command).map_err(|cause| {
        Failure::new(
            FailureKind::File,
            format!("the async runtime cannot start: {cause}"),
        )
        .hint("check the limits on threads and open files with `ulimit -a`")
        .caused_by(cause)
    })?;
    let result = runtime.block_on(with_ctrl_c(cli));
    // Do not wait for the runtime's threads: one may still be blocked on standard input or output.
    runtime.shutdown_background();
    result
}

fn runtime(command: &Command) -> io::Result<Runtime> {
    // One thread is enough for single-write commands: they print only at the end, so blocked output cannot stall the
    // connection. Worker threads would account for a fifth of such a command's run time.
    let is_one_write = match command {
        Command::Set(args) => !args.stdin,
        Command::Rm(args) => !args.dry_run,
        Command::Mv(_) | Command::Rename(_) => true,
        _ => false,
    };
    match is_one_write {
        true => Builder::new_current_thread().enable_all().build(),
        false => Runtime::new(),
    }
}

async fn with_ctrl_c(cli: Cli) -> Result<Exit, Failure> {
    // These commands handle Ctrl-C themselves.
    let by_itself = cli.command.handles_signals();
    let stopped = interrupted(&cli.command);
    outlive_file_limits();
    // Use a separate task, because the command may block on a full stdout pipe.
    let mut task = tokio::spawn(dispatch::act(cli));
    tokio::select! {
        result = &mut task => return ended(result),
        Ok(()) = ctrl_c(), if !by_itself => {}
    }
    // Give the command time to close its connection. Use a timeout, because the command may be blocked.
    let goodbye = Duration::from_millis(GOODBYE_MS_MAX);
    match timeout(goodbye, &mut task).await {
        Ok(result) => ended(result),
        Err(_) => Err(stopped),
    }
}

fn ended(result: Result<Result<Exit, Failure>, JoinError>) -> Result<Exit, Failure> {
    result.unwrap_or_else(|cause| Err(broke_off("the command", &cause)))
}

// If a file exceeds the size limit (`ulimit -f`), SIGXFSZ ends the process without a message. With a handler for the
// signal, the write fails instead, and the failure is reported.
fn outlive_file_limits() {
    #[cfg(unix)]
    {
        use tokio::signal::unix::{SignalKind, signal};

        // The handler stays installed after the signal stream is dropped. If installing the handler fails, the signal
        // still kills the process.
        let _ = signal(SignalKind::from_raw(libc::SIGXFSZ));
    }
}

fn log_to_stderr(command: &Command) -> Result<(), Failure> {
    // Client commands do not log by default, so that each failure is reported only once.
    let level = match command {
        // The NATS client and openraft log every lost connection as an error. Silence those logs, because the node
        // itself reports each loss once.
        Command::Serve(_) => {
            "warn,async_nats=off,openraft=off,dhlrs::rules=info,dhlrs::access=info"
        }
        Command::Meshlog(_) => "warn,async_nats=off",
        _ => "off",
    };
    let filter = match std::env::var("RUST_LOG") {
        Ok(text) if !text.is_empty() => EnvFilter::try_new(&text).map_err(|cause| {
            Failure::new(
                FailureKind::Usage,
                format!("RUST_LOG=`{text}` is not a valid filter: {cause}"),
            )
            .hint("write RUST_LOG=info, or RUST_LOG=dhlrs_node=debug")
        })?,
        _ => EnvFilter::new(level),
    };
    log::install(
        filter,
        matches!(command, Command::Serve(_) | Command::Meshlog(_)),
    );
    Ok(())
}
