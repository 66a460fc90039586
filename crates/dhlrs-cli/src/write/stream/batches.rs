//! `set --stdin --batch`: sends the input lines read so far as one transaction.
//!
//! A refused transaction is split in half and retried, down to single lines. Each line therefore has the same effect or error as
//! if it were sent alone. Later lines must not overtake these retries, so only one write is in
//! flight at a time.

use std::pin::pin;
use std::time::Instant;

use dhlrs::Error;
use dhlrs::builders::WriteBuilder;
use dhlrs_bag::Edit;
use dhlrs_json::document::{Action, Document};
use dhlrs_wire::{FIRST_SKIPPED_MAX, RefusalKind, WriteOutcome};
use futures_util::FutureExt;

use super::batcher::{Gathering, Line};
use super::has_documents;
use super::lines::{self, Lines, NextLine};
use super::outage::{RETRY_PAUSE, is_away, is_near};
use super::report::Report;
use crate::client::Client;
use crate::command::SetArgs;
use crate::error::{Exit, Failure};
use crate::output::notes::remark;
use crate::values::literal;
use crate::values::target::StoreTarget;
use crate::write::set::remark_replaced;

/// Batches with fewer lines than this are slower than pipelined single writes.
const USEFUL_LINES_MIN: usize = 32;
/// The number of undersized batches after which a note is printed.
const SMALL_BATCHES_NOTED: u64 = 100;

pub(super) async fn set_batches(
    client: &Client,
    args: &SetArgs,
    report: Report<'_>,
) -> Result<Exit, Failure> {
    let mut batches = Batches {
        client,
        args,
        report,
        input: Lines::new(),
        at_end: false,
        next: Gathering::new(args.ttl.is_some()),
        small_batches: 0,
    };
    while let Some(batch) = batches.next_batch().await
        && batches.write(&batch).await?
    {}
    Ok(batches.report.worst)
}

struct Batches<'a> {
    client: &'a Client,
    args: &'a SetArgs,
    report: Report<'a>,
    input: Lines,
    at_end: bool,
    next: Gathering,
    /// The number of batches that ended with fewer than [`USEFUL_LINES_MIN`] lines because of overlapping paths.
    small_batches: u64,
}

impl Batches<'_> {
    /// Returns the input lines read so far. Waits for input only if no line is available.
    async fn next_batch(&mut self) -> Option<Vec<Line>> {
        loop {
            self.gather_ready();
            self.count_if_small();
            let batch = self.next.take();
            if !batch.is_empty() {
                return Some(batch);
            }
            if self.at_end {
                return None;
            }
            let line = self.input.next().await;
            self.gather(line);
        }
    }

    /// Writes a batch and reports each line, while gathering the next batch. Returns `false` if the node stays unreachable.
    async fn write(&mut self, batch: &[Line]) -> Result<bool, Failure> {
        let mut parts = vec![batch];
        while let Some(part @ [first, ..]) = parts.pop() {
            if self.report.was_cut_off
                && !self.report.reconnects(self.client, first.number - 1).await
            {
                return Ok(false);
            }
            let store = &first.target.store;
            let mut sending = pin!(send(self.client, self.args, store, part));
            let result = loop {
                tokio::select! {
                    biased;
                    result = &mut sending => break result,
                    line = self.input.next(), if self.wants_lines() => {
                        self.gather(line);
                        self.gather_ready();
                    }
                }
            };
            match result {
                Ok(done) => self.acknowledge(store, part, &done)?,
                Err(cause) if part.len() > 1 && may_concern_one_line(&cause) => {
                    let (earlier, later) = part.split_at(part.len() / 2);
                    parts.extend([later, earlier]);
                }
                Err(cause) => {
                    for line in part {
                        self.report.failed(
                            line.number,
                            self.client.address(&line.target),
                            cause.clone(),
                        );
                    }
                }
            }
        }
        Ok(true)
    }

    fn acknowledge(
        &mut self,
        store: &StoreTarget,
        lines: &[Line],
        done: &WriteOutcome,
    ) -> Result<(), Failure> {
        self.report.remark_new(&done.notes);
        for (index, bag) in done
            .replaced
            .iter()
            .filter(|_| !has_documents(self.args))
            .enumerate()
        {
            let more = match index + 1 == FIRST_SKIPPED_MAX {
                true => "; other bags replaced in this revision are not listed",
                false => "",
            };
            remark_replaced(
                &format!("revision {}: {bag}{more}", done.revision.number),
                self.report.json,
            );
        }
        let mut address = store.at(self.client.via()).to_string();
        let store_bytes = address.len();
        for line in lines {
            address.truncate(store_bytes);
            if line.target.path.depth() > 0 {
                address.push('/');
            }
            address.push_str(line.target.path.as_str());
            self.report.acknowledged(&address, done.revision)?;
        }
        self.report.flush()
    }

    const fn wants_lines(&self) -> bool {
        !self.at_end && self.next.has_room()
    }

    fn gather_ready(&mut self) {
        while self.wants_lines()
            && let Some(line) = self.input.next().now_or_never()
        {
            self.gather(line);
        }
    }

    fn gather(&mut self, line: NextLine) {
        self.at_end = !matches!(line, Ok(Some(_)));
        match line {
            Ok(Some(Ok(text))) => match self.parse(&text) {
                Ok(line) => self.next.push(line),
                Err(failure) => self
                    .report
                    .refused(failure.at(format_args!("line {}", self.input.number))),
            },
            Ok(Some(Err(failure))) | Err(failure) => self.report.refused(failure),
            Ok(None) => {}
        }
    }

    fn parse(&mut self, text: &str) -> Result<Line, Failure> {
        let (target, spelled) = lines::split(text)?;
        let value = if has_documents(self.args) {
            literal::document(spelled)?
        } else {
            Document::Scalar(literal::for_set(spelled, self.args.value_type)?)
        };
        self.report.remark(spelled);
        Ok(Line {
            number: self.input.number,
            bytes: text.len(),
            target,
            value,
        })
    }

    fn count_if_small(&mut self) {
        if self
            .next
            .cut_at()
            .is_none_or(|lines| lines >= USEFUL_LINES_MIN)
        {
            return;
        }
        self.small_batches += 1;
        if self.small_batches == SMALL_BATCHES_NOTED {
            remark(
                "small_batches",
                "many batches have only a few lines, because a repeated path, a `#` step or another store ends a batch",
                "such lines are written faster without --batch",
                self.report.json,
            );
        }
    }
}

/// Whether retrying part of the refused batch may succeed. It cannot after a failed precondition, because the only
/// precondition, `--if-locked`, applies to all lines.
fn may_concern_one_line(cause: &Error) -> bool {
    use RefusalKind::{NoStore, PreconditionFailed};
    let concerns_all =
        cause.is_outage() || matches!(cause.refusal(), Some(NoStore | PreconditionFailed));
    !concerns_all && !cause.outcome_unknown()
}

async fn send(
    client: &Client,
    args: &SetArgs,
    store: &StoreTarget,
    lines: &[Line],
) -> Result<WriteOutcome, Error> {
    let began = Instant::now();
    loop {
        match transaction(client, args, store, lines).outcome().await {
            Err(cause)
                if is_away(&cause)
                    && is_near(client, store)
                    && began.elapsed() < client.timeout() =>
            {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            result => return result,
        }
    }
}

fn transaction(
    client: &Client,
    args: &SetArgs,
    store: &StoreTarget,
    lines: &[Line],
) -> WriteBuilder {
    let store = client.store(store);
    let edits = lines.iter().map(|line| {
        let (path, value) = (line.target.path.clone(), line.value.clone());
        if has_documents(args) {
            return Edit::document(path, Action::set(value)).into();
        }
        Edit::set(path, value.into_value().unwrap_or_default()).into()
    });
    let write = store.transaction(edits.collect());
    let mut write = write
        .untyped(literal::is_untyped(args.value_type))
        .timeout(client.timeout());
    if let Some(ttl) = args.time_to_live() {
        for line in lines {
            write = write.with_ttl(&line.target.path, Some(ttl));
        }
    }
    if let Some(holder) = &args.locked.if_locked {
        write = write.if_locked(holder);
    }
    if args.confirm {
        write = write.confirm();
    }
    if args.stamp {
        write = lines
            .iter()
            .fold(write, |write, line| write.stamp(&line.target.path));
    }
    if let Some(reason) = &args.reason {
        write = write.reason(reason);
    }
    write
}

#[cfg(test)]
mod tests {
    use dhlrs_wire::Refusal;

    use super::*;

    #[test]
    fn a_batch_is_not_halved_for_a_missing_store_or_a_lost_lock() {
        let is_halved = |kind| may_concern_one_line(&Refusal::new(kind, "refused").into());
        assert!(!is_halved(RefusalKind::NoStore));
        assert!(!is_halved(RefusalKind::PreconditionFailed));
        assert!(is_halved(RefusalKind::Denied));
        assert!(is_halved(RefusalKind::TooLarge));
    }
}
