//! The log of a long-running command, on standard error. Each event is one line, and a line that cannot be written is
//! dropped.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt;
use std::io::{self, Write};
use std::sync::{Mutex, OnceLock, PoisonError};

use tracing::field::Field;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::fmt::format::{Writer, debug_fn};

use crate::output::terminal::{has_colours, one_line};

/// The longest write that a writable pipe accepts without blocking, on every Unix system.
const PIECE_BYTES_MAX: usize = 512;

/// Unset: the command is not a server, so standard error may block it.
static SERVER_LOG: OnceLock<Mutex<Stream>> = OnceLock::new();

/// Sends the events of `tracing` to standard error. A server also stops waiting for a reader that has stalled.
pub(crate) fn install(filter: EnvFilter, is_server: bool) {
    if is_server {
        SERVER_LOG.get_or_init(Mutex::default);
        // The message of a panic may quote the data of users.
        std::panic::set_hook(Box::new(|panic| {
            line(&panic.to_string());
            let trace = Backtrace::capture();
            if trace.status() == BacktraceStatus::Captured {
                write(trace.to_string().as_bytes());
            }
        }));
    }
    // Initialisation fails only if a `tracing` subscriber is already installed. That subscriber then receives the log.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .fmt_fields(debug_fn(field).delimited(" "))
        .with_writer(|| Lossy)
        .with_ansi(has_colours())
        // The subscriber would report them with `eprintln!`, which panics if it cannot write.
        .log_internal_errors(false)
        .try_init();
}

/// Logs a text as one line, without a time or a level.
pub(crate) fn line(text: &str) {
    write(format!("{}\n", one_line(text)).as_bytes());
}

/// Writes whole lines to standard error, or drops them.
pub(crate) fn write(lines: &[u8]) {
    match SERVER_LOG.get() {
        Some(stream) => {
            let mut stream = stream.lock().unwrap_or_else(PoisonError::into_inner);
            stream.write(lines);
        }
        None => drop(io::stderr().write_all(lines)),
    }
}

/// All text of events and spans passes through here, so no caller has to escape it.
fn field(out: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    if field.name() != "message" {
        write!(out, "{field}=")?;
    }
    out.write_str(&one_line(&format!("{value:?}")))
}

struct Lossy;

impl Write for Lossy {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        write(lines);
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Default)]
struct Stream {
    /// Whether the last line was dropped, as a whole or in part.
    is_failing: bool,
    /// Whether the last byte that was written is not a line break.
    is_in_line: bool,
}

impl Stream {
    fn write(&mut self, lines: &[u8]) {
        // The next line must not continue a line that was cut.
        let is_ready = !self.is_in_line || self.write_all(b"\n").is_some();
        self.is_failing = !is_ready || self.write_all(lines).is_none();
    }

    fn write_all(&mut self, mut bytes: &[u8]) -> Option<()> {
        while !bytes.is_empty() {
            has_room(!self.is_failing).then_some(())?;
            let piece = &bytes[..bytes.len().min(PIECE_BYTES_MAX)];
            let (written, rest) = bytes.split_at_checked(io::stderr().write(piece).ok()?)?;
            self.is_in_line = *written.last()? != b'\n';
            bytes = rest;
        }
        Some(())
    }
}

/// Whether a write to standard error would return at once. With `waits`, a reader gets a moment to make room.
#[cfg(unix)]
fn has_room(waits: bool) -> bool {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};

    /// Well below the election timeout of a cluster.
    const WAIT_NS_MAX: i32 = 100_000_000;
    let timeout = Timespec {
        tv_sec: 0,
        tv_nsec: if waits { WAIT_NS_MAX.into() } else { 0 },
    };
    let stderr = io::stderr();
    let mut streams = [PollFd::new(&stderr, PollFlags::OUT)];
    rustix::io::retry_on_intr(|| poll(&mut streams, Some(&timeout))) != Ok(0)
}

#[cfg(not(unix))]
const fn has_room(_waits: bool) -> bool {
    true
}
