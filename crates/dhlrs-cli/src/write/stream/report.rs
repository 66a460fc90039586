//! Prints acknowledgements, errors and notes for the input lines.

use std::fmt::Display;

use dhlrs::Error;
use dhlrs_wire::{Note, RefusalKind, Revision};

use crate::client::Client;
use crate::command::{Condition, SetArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{remark_all, tell};
use crate::render::written;
use crate::write::set::{not_written, remark_spelling};

pub(super) struct Report<'a> {
    /// Standard output, or `None` once it is closed. The writes continue even then, because `| head` must not cut an
    /// import short.
    out: Option<&'a mut Output>,
    pub(super) json: bool,
    condition: Option<Condition>,
    pub(super) worst: Exit,
    /// Whether a write has timed out. Sending pauses until the node is connected again.
    pub(super) was_cut_off: bool,
    /// The notes that were printed, one of each kind.
    notes: Vec<Note>,
    has_noted_spelling: bool,
}

impl<'a> Report<'a> {
    pub(super) fn new(args: &SetArgs, json: bool, out: &'a mut Output) -> Self {
        Self {
            out: Some(out),
            json,
            condition: args.condition(),
            worst: Exit::Done,
            was_cut_off: false,
            notes: Vec::new(),
            has_noted_spelling: args.value_type.is_some(),
        }
    }

    /// Prints a note if a path or a value is probably not interpreted as the user intended. Each kind of note is
    /// printed once.
    pub(super) fn remark(&mut self, value: &str) {
        self.has_noted_spelling = self.has_noted_spelling || remark_spelling(value, self.json);
    }

    /// Prints the first note of each kind.
    pub(super) fn remark_new(&mut self, notes: &[Note]) {
        let known = self.notes.len();
        Note::merge(&mut self.notes, notes.iter().cloned());
        remark_all(&self.notes[known..], self.json);
    }

    pub(super) fn acknowledged(
        &mut self,
        address: &str,
        revision: Revision,
    ) -> Result<(), Failure> {
        let line = match self.json {
            true => written(address, revision, true),
            false => [&revision.number.to_string(), "\t", address].concat(),
        };
        self.print(|out| out.line(&line))
    }

    pub(super) fn failed(&mut self, line: u64, address: impl Display, cause: Error) {
        let mut failure =
            not_written(cause, self.condition).at(format_args!("line {line}: {address}"));
        if failure.kind() == FailureKind::Refused(RefusalKind::ThroughScalar) {
            failure = failure.hint("remove that value with `dhlrs rm`, then send the line again");
        }
        self.was_cut_off |= failure.kind().exit() >= Exit::Unreachable;
        self.refused(failure);
    }

    pub(super) fn refused(&mut self, failure: Failure) {
        self.worst = self.worst.max(failure.kind().exit());
        tell(&failure, self.json);
    }

    /// Waits to reconnect after a timeout. If the node stays unreachable, reports the lines after `last_sent` as unsent
    /// and returns `false`.
    pub(super) async fn reconnects(&mut self, client: &Client, last_sent: u64) -> bool {
        self.was_cut_off = false;
        let Err(cause) = client.node().connected(client.timeout()).await else {
            return true;
        };
        let failure = Failure::from(cause)
            .at(format_args!("the lines after {last_sent} were not sent"))
            .hint("send the rest again when the node is back; to keep going across a restart, use --timeout 1h");
        self.refused(failure);
        false
    }

    pub(super) fn flush(&mut self) -> Result<(), Failure> {
        self.print(Output::flush)
    }

    fn print(
        &mut self,
        print: impl FnOnce(&mut Output) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        match self.out.as_deref_mut().map_or(Ok(()), print) {
            Err(failure) if failure.kind() == FailureKind::OutputClosed => {
                self.out = None;
                Ok(())
            }
            result => result,
        }
    }
}
