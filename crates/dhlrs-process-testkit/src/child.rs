//! A child process that ends with its owner.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::ops::{Deref, DerefMut};
use std::process::{Child, ChildStderr, ChildStdout, Command, Output, Stdio};
use std::thread;

use crate::{Transcript, logs, system};

/// A guard around a [`Child`]. Dropping it sends SIGKILL, and waits for the exit.
///
/// It holds the output pipes open, and reads them only on demand. A process that logs much needs a [`Transcript`] or a
/// file, or it blocks on the full pipe.
#[derive(Debug)]
pub struct ChildProcess {
    child: Child,
    out: Option<BufReader<ChildStdout>>,
    err: Option<BufReader<ChildStderr>>,
    /// Whether signals go to the whole process group of the child.
    leads_group: bool,
}

#[expect(clippy::missing_errors_doc, reason = "errors are those of the system")]
impl ChildProcess {
    /// Starts a command, with the standard streams that the command sets.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        command.spawn().map(Self::from)
    }

    /// Starts a command in a new process group. All signals also reach its descendants, including the final SIGKILL.
    #[cfg(unix)]
    pub fn spawn_group(command: &mut Command) -> io::Result<Self> {
        use std::os::unix::process::CommandExt;

        let mut process = Self::spawn(command.process_group(0))?;
        process.leads_group = true;
        Ok(process)
    }

    /// Waits for the next line of standard output. Empty at the end of the output.
    pub fn line(&mut self) -> io::Result<String> {
        read_line(self.out.as_mut())
    }

    /// Waits for the next line of standard error. Empty at the end of the output.
    pub fn error_line(&mut self) -> io::Result<String> {
        read_line(self.err.as_mut())
    }

    /// Drains standard error in the background from now on. The runner of the tests gets a copy.
    pub fn record_errors(&mut self) -> Transcript {
        let copy = self.err.as_ref().and_then(|_| logs::create(self.id()));
        Transcript::of(self.err.take(), copy)
    }

    /// Drains standard output in the background from now on.
    pub fn record_output(&mut self) -> Transcript {
        Transcript::of(self.out.take(), None)
    }

    /// Sends a signal, named as for `kill`: `-TERM`.
    pub fn signal(&self, name: &str) -> io::Result<()> {
        let sign = if self.leads_group { "-" } else { "" };
        system::signal(format!("{sign}{}", self.id()), name)
    }

    /// Sends SIGSTOP. On Linux, it also waits until every thread of the child has stopped.
    pub fn pause(&self) -> io::Result<()> {
        self.signal("-STOP")?;
        // One thread receives the signal. The others run until that thread stops them.
        while system::has_running_thread(self.id()) {
            thread::yield_now();
        }
        Ok(())
    }

    /// Waits for the exit. Returns the output that was neither read nor recorded.
    pub fn finish(mut self) -> io::Result<Output> {
        let errors = self.record_errors();
        let mut stdout = Vec::new();
        if let Some(out) = &mut self.out {
            out.read_to_end(&mut stdout)?;
        }
        Ok(Output {
            stdout,
            stderr: errors.finish().into_bytes(),
            status: self.wait()?,
        })
    }
}

impl From<Child> for ChildProcess {
    fn from(mut child: Child) -> Self {
        Self {
            out: child.stdout.take().map(BufReader::new),
            err: child.stderr.take().map(BufReader::new),
            child,
            leads_group: false,
        }
    }
}

impl Deref for ChildProcess {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.child
    }
}

impl DerefMut for ChildProcess {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.child
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        // The processes may have exited already.
        if self.leads_group {
            let _ = self.signal("-KILL");
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a command to its end with this standard input, of which it may leave a part unread.
///
/// # Errors
///
/// When the command cannot be started, or its output cannot be read.
pub fn output_with_input(command: &mut Command, input: &[u8]) -> io::Result<Output> {
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let stdin = child.stdin.take();
    thread::scope(|scope| {
        scope.spawn(move || stdin.map(|mut stdin| stdin.write_all(input)));
        child.wait_with_output()
    })
}

fn read_line(pipe: Option<impl BufRead>) -> io::Result<String> {
    let mut pipe = pipe.ok_or_else(|| io::Error::other("the stream is recorded, or not piped"))?;
    let mut line = String::new();
    pipe.read_line(&mut line)?;
    Ok(line.trim_end_matches('\n').to_owned())
}
