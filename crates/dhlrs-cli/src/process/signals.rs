//! The signals that ask the program to stop.

use crate::error::{Failure, FailureKind};

/// The signals that ask a process to stop.
pub(crate) struct Stop {
    #[cfg(unix)]
    interrupt: tokio::signal::unix::Signal,
    #[cfg(unix)]
    terminate: tokio::signal::unix::Signal,
}

impl Stop {
    /// Waits for a stop signal or, if `watches_stdin` is set, for the end of standard input.
    pub(crate) async fn asked_or_let_go(self, watches_stdin: bool) {
        tokio::select! {
            () = self.asked() => {}
            () = stdin_ends(), if watches_stdin => {}
        }
    }

    #[cfg(unix)]
    pub(crate) fn new() -> Result<Self, Failure> {
        use tokio::signal::unix::SignalKind;

        Ok(Self {
            interrupt: listen_for(SignalKind::interrupt())?,
            terminate: listen_for(SignalKind::terminate())?,
        })
    }

    #[cfg(unix)]
    pub(crate) async fn asked(mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
        }
    }

    #[cfg(not(unix))]
    pub(crate) fn new() -> Result<Self, Failure> {
        Ok(Self {})
    }

    #[cfg(not(unix))]
    pub(crate) async fn asked(self) {
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

#[cfg(unix)]
pub(crate) fn listen_for(
    kind: tokio::signal::unix::SignalKind,
) -> Result<tokio::signal::unix::Signal, Failure> {
    tokio::signal::unix::signal(kind).map_err(|cause| {
        Failure::new(
            FailureKind::File,
            format!("cannot listen for signals: {cause}"),
        )
        .hint("check the limit on open files with `ulimit -n`")
        .caused_by(cause)
    })
}

// Returns when the parent process exits or closes the pipe.
async fn stdin_ends() {
    // The input is discarded, and a read error is treated as its end.
    let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await;
}
