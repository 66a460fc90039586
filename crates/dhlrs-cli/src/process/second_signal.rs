//! A second SIGTERM or Ctrl-C terminates a node whose shutdown hangs.

use crate::error::Failure;
use crate::output::notes::note;

/// Starts the thread that waits for the second signal. It lives as long as the process, and has a runtime of its own, because
/// the node may block all threads of the main runtime.
#[cfg(unix)]
#[expect(clippy::exit, reason = "a blocked node never returns to `main`")]
pub(crate) fn ends_the_process() -> Result<(), Failure> {
    use std::{thread, time::Duration};

    use tokio::signal::unix::{SignalKind, signal};

    use crate::error::{Exit, FailureKind};

    /// Signals within this time count as one: `timeout` and some supervisors signal both a process and its group.
    const SAME_SIGNAL: Duration = Duration::from_secs(1);
    /// How long to wait for the final message. Standard error itself may be blocked.
    const LAST_LINE: Duration = Duration::from_millis(200);

    let start = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_io()
            .build()?;
        let (mut interrupt, mut terminate) = {
            let _inside = runtime.enter();
            (
                signal(SignalKind::interrupt())?,
                signal(SignalKind::terminate())?,
            )
        };
        thread::Builder::new()
            .name("dhlrs-signals".to_owned())
            .spawn(move || {
                let mut next = || {
                    runtime.block_on(async {
                        tokio::select! {
                            _ = interrupt.recv() => {}
                            _ = terminate.recv() => {}
                        }
                    });
                    std::time::Instant::now()
                };
                let first = next();
                while next() - first < SAME_SIGNAL {}
                let line = "terminated by a second signal; acknowledged writes are on disk";
                let _ = thread::Builder::new().spawn(|| note(line));
                thread::sleep(LAST_LINE);
                std::process::exit(Exit::Interrupted as i32)
            })
    };
    start().map(drop).map_err(|cause: std::io::Error| {
        Failure::new(
            FailureKind::File,
            format!("cannot listen for signals: {cause}"),
        )
        .hint("check the limits on threads and open files with `ulimit -a`")
        .caused_by(cause)
    })
}

#[cfg(not(unix))]
pub(crate) fn ends_the_process() -> Result<(), Failure> {
    Ok(())
}
