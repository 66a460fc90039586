//! Output that is collected while its process runs.

use std::io::BufRead;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

/// The lines of one or two pipes, in the order of their arrival. A thread drains each pipe until it closes.
#[derive(Debug, Default)]
pub struct Transcript {
    text: Arc<Mutex<String>>,
    readers: Vec<JoinHandle<()>>,
}

impl Transcript {
    /// The lines so far.
    #[must_use]
    pub fn text(&self) -> String {
        lock(&self.text).clone()
    }

    /// Waits until the pipes have closed, and returns all lines.
    #[must_use]
    pub fn finish(mut self) -> String {
        for reader in self.readers.drain(..) {
            let _ = reader.join();
        }
        self.text()
    }

    pub(crate) fn with(mut self, pipe: Option<impl BufRead + Send + 'static>) -> Self {
        let Some(mut pipe) = pipe else { return self };
        let text = Arc::clone(&self.text);
        self.readers.push(thread::spawn(move || {
            let mut line = Vec::new();
            while let Ok(1..) = pipe.read_until(b'\n', &mut line) {
                lock(&text).push_str(&String::from_utf8_lossy(&line));
                line.clear();
            }
        }));
        self
    }
}

fn lock(text: &Mutex<String>) -> MutexGuard<'_, String> {
    text.lock().unwrap_or_else(PoisonError::into_inner)
}
