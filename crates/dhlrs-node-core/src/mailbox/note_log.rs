//! Logs the notes that a call does not return.

use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};

use dhlrs_wire::{Note, NoteKind};
use tracing::warn;

/// The number of notes of each kind so far.
#[derive(Debug, Default)]
pub(crate) struct NoteLog([AtomicU64; NoteKind::ALL.len()]);

impl NoteLog {
    /// Logs the 1st, 10th, 100th … note of each kind, so that a loop does not flood the log.
    pub(crate) fn log(&self, notes: &[Note]) {
        for note in notes {
            let count = self.0[note.kind as usize].fetch_add(1, Ordering::Relaxed) + 1;
            if count == 10_u64.pow(count.ilog10()) {
                warn!(kind = note.kind.name(), count, "note: {note}");
                // A new program often has no logging yet.
                if cfg!(debug_assertions) && !tracing::dispatcher::has_been_set() {
                    let _ = writeln!(
                        io::stderr(),
                        "dhlrs: note: {}",
                        note.to_string().replace(char::is_control, " ")
                    );
                }
            }
        }
    }
}
