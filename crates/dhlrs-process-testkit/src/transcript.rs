//! Output that is collected while its process runs.

use std::fs::File;
use std::io::{self, BufRead, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

/// The lines of a pipe. A thread drains the pipe until it closes.
#[derive(Debug)]
pub struct Transcript(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    text: String,
    is_open: bool,
}

impl Transcript {
    /// The lines so far.
    #[must_use]
    pub fn text(&self) -> String {
        self.0.lock().text.clone()
    }

    /// Waits until the pipe has closed, and returns all lines.
    #[must_use]
    pub fn finish(self) -> String {
        self.await_end(Duration::MAX);
        self.text()
    }

    /// Each line is also appended to `copy`.
    pub(crate) fn of(pipe: Option<impl BufRead + Send + 'static>, mut copy: Option<File>) -> Self {
        let shared = Arc::new(Shared::default());
        let transcript = Self(Arc::clone(&shared));
        let Some(mut pipe) = pipe else {
            return transcript;
        };
        shared.lock().is_open = true;
        thread::spawn(move || {
            let mut line = Vec::new();
            while let Ok(1..) = pipe.read_until(b'\n', &mut line) {
                let _ = copy.as_mut().map(|file| file.write_all(&line));
                shared.lock().text.push_str(&String::from_utf8_lossy(&line));
                shared.changed.notify_all();
                line.clear();
            }
            shared.lock().is_open = false;
            shared.changed.notify_all();
        });
        transcript
    }

    /// Waits for the line with this index.
    pub(crate) fn line(&self, index: usize, timeout: Duration) -> io::Result<String> {
        let state = self.wait(timeout, |text| text.lines().nth(index).is_some());
        match state.text.lines().nth(index) {
            Some(line) => Ok(line.to_owned()),
            None if state.is_open => Err(io::Error::other(format!("no line within {timeout:?}"))),
            None => Err(io::Error::other("its output has ended")),
        }
    }

    pub(crate) fn await_end(&self, timeout: Duration) {
        drop(self.wait(timeout, |_| false));
    }

    /// Waits until the text suffices, the pipe has closed, or the timeout has passed.
    fn wait(&self, timeout: Duration, suffices: impl Fn(&str) -> bool) -> MutexGuard<'_, State> {
        let is_pending = |state: &mut State| state.is_open && !suffices(&state.text);
        let waited = self
            .0
            .changed
            .wait_timeout_while(self.0.lock(), timeout, is_pending);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
