//! `set --stdin`: many writes on their way at once, in order, each acknowledged by a line.

mod window;

use std::{
    future::{Future, poll_fn},
    pin::Pin,
    task::Poll,
    time::Instant,
};

use dhlrs::Error;
use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_path::{PATH_BYTES_MAX, Path};
use dhlrs_wire::Written;
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, Stdin};

use self::window::Window;
use crate::client::Client;
use crate::command::{Condition, SetArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::tell;
use crate::render::written;
use crate::values::literal;
use crate::values::target::PathTarget;
use crate::write::set::{not_written, remark_dots, remark_replaced, remark_spelling};

/// The most bytes of a line: an address, and the longest spelling of the largest value.
const LINE_BYTES_MAX: usize = 8 * VALUE_BYTES_MAX + 2 * PATH_BYTES_MAX;

/// The bytes that are read at once. Each read goes through another thread.
const BLOCK_BYTES_MAX: usize = 256 << 10;

/// What some editors write at the start of a file.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The outcome of a line.
struct Outcome {
    line: u64,
    address: String,
    bytes: usize,
    sent_at: Instant,
    result: Result<Written, Error>,
}

type Write = Pin<Box<dyn Future<Output = Outcome> + Send>>;

pub(crate) async fn set_lines(
    client: &Client,
    args: &SetArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let mut lines = Lines::new();
    let mut on_the_way: FuturesUnordered<Write> = FuturesUnordered::new();
    let mut report = Report {
        json,
        condition: args.condition(),
        worst: Exit::Done,
        was_cut_off: false,
        is_read: true,
        window: Window::new(args.in_flight, client.timeout()),
    };
    let mut at_end = false;
    let mut told_of_dots = false;
    let mut told_of_spelling = args.value_type.is_some();
    loop {
        let has_room = report.window.has_room();
        if at_end && on_the_way.is_empty() {
            return Ok(report.worst);
        }
        tokio::select! {
            // What was acknowledged is told before more is sent.
            biased;
            Some(outcome) = on_the_way.next() => {
                report.outcome(outcome, out)?;
                while let Some(Some(outcome)) = on_the_way.next().now_or_never() {
                    report.outcome(outcome, out)?;
                }
                report.print(out, Output::flush)?;
            }
            line = lines.next(), if !at_end && has_room && !report.was_cut_off => {
                let line = match line {
                    Ok(Some(Ok(line))) => line,
                    Ok(Some(Err(failure))) => {
                        report.refused(failure);
                        continue;
                    }
                    // The lines that are on their way are still acknowledged.
                    end => {
                        if let Err(failure) = end {
                            report.refused(failure);
                        }
                        at_end = true;
                        continue;
                    }
                };
                match write(client, args, lines.number, &line) {
                    Ok((path, mut write)) => {
                        report.window.enter(line.len());
                        // Once is enough for all lines of a kind.
                        told_of_dots = told_of_dots || remark_dots(&path, json);
                        told_of_spelling = told_of_spelling
                            || line.split_once('\t').is_some_and(|(_, value)| remark_spelling(value, json));
                        // Its place in the order is that of its first poll.
                        match poll_fn(|context| Poll::Ready(write.as_mut().poll(context))).await {
                            Poll::Ready(outcome) => {
                                report.outcome(outcome, out)?;
                                report.print(out, Output::flush)?;
                            }
                            Poll::Pending => on_the_way.push(write),
                        }
                    }
                    Err(failure) => report.refused(failure.at(format_args!("line {}", lines.number))),
                }
            }
            else => {
                // No answer came in time. Go on only if there is still somebody to ask.
                if let Err(cause) = client.node().connected(client.timeout()).await {
                    let failure = Failure::from(cause)
                        .at(format_args!("the lines after {} were not sent", lines.number))
                        .hint("send the rest again when the node is back");
                    report.refused(failure);
                    at_end = true;
                }
                report.was_cut_off = false;
            }
        }
    }
}

fn write(
    client: &Client,
    args: &SetArgs,
    line: u64,
    text: &str,
) -> Result<(Path<'static>, Write), Failure> {
    let (address, value) = text.split_once('\t').ok_or_else(|| {
        Failure::new(
            FailureKind::BadInput,
            "there is no tab between address and value",
        )
        .hint("write ADDRESS, a tab, VALUE: printf '%s\\t%s\\n' ADDRESS VALUE")
    })?;
    let target: PathTarget = address.parse()?;
    let value = literal::parse(value, args.value_type)?;
    let address = client.address(&target).to_string();
    let mut set = client
        .store(&target.store)
        .set(target.path.clone(), value)
        .timeout(client.timeout());
    if let Some(reason) = &args.reason {
        set = set.reason(reason.as_str());
    }
    if let Some(ttl) = args.time_to_live() {
        set = set.with_ttl(ttl);
    }
    if let Some(holder) = &args.locked.if_locked {
        set = set.if_locked(holder);
    }
    if args.confirm {
        set = set.confirm();
    }
    if args.condition.keep_branch {
        set = set.keep_branch();
    }
    let (set, bytes, sent_at) = (set.into_future(), text.len(), Instant::now());
    let write = async move {
        Outcome {
            line,
            address,
            bytes,
            sent_at,
            result: set.await,
        }
    };
    Ok((target.path, Box::pin(write)))
}

struct Report {
    json: bool,
    condition: Option<Condition>,
    worst: Exit,
    // A line was not answered in time: nothing more is sent until the node is there.
    was_cut_off: bool,
    // Somebody reads the acknowledgements.
    is_read: bool,
    window: Window,
}

impl Report {
    fn outcome(&mut self, outcome: Outcome, out: &mut Output) -> Result<(), Failure> {
        let Outcome {
            line,
            address,
            bytes,
            sent_at,
            result,
        } = outcome;
        self.window.leave(bytes, sent_at.elapsed());
        match result {
            Ok(done) => {
                for bag in done.replaced() {
                    remark_replaced(&format!("line {line}: {bag}"), self.json);
                }
                let line = if self.json {
                    written(&address, done.revision, true)
                } else {
                    format!("{}\t{address}", done.revision.number)
                };
                self.print(out, |out| out.line(&line))?;
            }
            Err(cause) => {
                let failure =
                    not_written(cause, self.condition).at(format_args!("line {line}: {address}"));
                self.was_cut_off |= failure.kind().exit() >= Exit::Unreachable;
                self.refused(failure);
            }
        }
        Ok(())
    }

    /// A closed output does not stop the writes: `| head` must not cut an import short.
    fn print(
        &mut self,
        out: &mut Output,
        print: impl FnOnce(&mut Output) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if !self.is_read {
            return Ok(());
        }
        match print(out) {
            Err(failure) if failure.kind() == FailureKind::OutputClosed => {
                self.is_read = false;
                Ok(())
            }
            result => result,
        }
    }

    fn refused(&mut self, failure: Failure) {
        self.worst = self.worst.max(failure.kind().exit());
        tell(&failure, self.json);
    }
}

struct Lines {
    input: BufReader<Stdin>,
    line: Vec<u8>,
    number: u64,
}

impl Lines {
    fn new() -> Self {
        Self {
            input: BufReader::with_capacity(BLOCK_BYTES_MAX, tokio::io::stdin()),
            line: Vec::new(),
            number: 0,
        }
    }

    /// The next line, or why it is no text. After the outer failure, nothing more can be read. Dropping the future loses
    /// nothing: what was read of a line stays.
    async fn next(&mut self) -> Result<Option<Result<String, Failure>>, Failure> {
        let room = (LINE_BYTES_MAX + 1).saturating_sub(self.line.len());
        (&mut self.input)
            .take(room as u64)
            .read_until(b'\n', &mut self.line)
            .await
            .map_err(|cause| {
                Failure::new(
                    FailureKind::File,
                    format!("standard input cannot be read: {cause}"),
                )
                .hint("send the lines after the last acknowledged one again")
                .caused_by(cause)
            })?;
        if self.line.is_empty() {
            return Ok(None);
        }
        self.number += 1;
        let mut line = std::mem::take(&mut self.line);
        if line.last() == Some(&b'\n') {
            line.pop();
            line.pop_if(|last| *last == b'\r');
        } else if line.len() > LINE_BYTES_MAX {
            return Err(Failure::new(
                FailureKind::BadInput,
                format!(
                    "line {} is over {LINE_BYTES_MAX} bytes; the lines from there on were not sent",
                    self.number
                ),
            )
            .hint("put a large document below a bag with `dhlrs import ADDRESS FILE`"));
        }
        if self.number == 1 && line.starts_with(BYTE_ORDER_MARK) {
            line.drain(..BYTE_ORDER_MARK.len());
        }
        Ok(Some(String::from_utf8(line).map_err(|cause| {
            Failure::new(
                FailureKind::BadInput,
                format!("line {} is not UTF-8", self.number),
            )
            .hint("write bytes as base64, with --type bytes")
            .caused_by(cause)
        })))
    }
}
