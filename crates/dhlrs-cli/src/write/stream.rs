//! `set --stdin`: many writes on their way at once, in order, each acknowledged by a line.

mod window;

use std::{
    collections::BTreeSet,
    future::{Future, poll_fn},
    pin::Pin,
    task::Poll,
    time::{Duration, Instant},
};

use dhlrs::Error;
use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_path::{PATH_BYTES_MAX, Path, StoreName};
use dhlrs_wire::{RefusalKind, Written};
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
use crate::write::set::{not_written, remark_dots, remark_replaced, remark_spelling, request};

/// The most bytes of a line: an address, and the longest spelling of the largest value.
const LINE_BYTES_MAX: usize = 8 * VALUE_BYTES_MAX + 2 * PATH_BYTES_MAX;

/// The bytes that are read at once. Each read goes through another thread.
const BLOCK_BYTES_MAX: usize = 256 << 10;

/// What some editors write at the start of a file.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The pause before the first line of a store is sent again to a node that is away.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The outcome of a line.
struct Outcome {
    line: u64,
    address: String,
    bytes: usize,
    sent_at: Instant,
    /// The store whose session the line was to open. `None`: it was open, or the store is at a node further away.
    opens: Option<StoreName>,
    result: Result<Written, Error>,
}

type Write<'a> = Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;

/// The sessions with the stores of the node at `--via`. An open session carries its writes through a restart. The line that
/// opens one has to be repeated here, and no other line may overtake it.
#[derive(Default)]
struct Sessions {
    open: BTreeSet<StoreName>,
    is_opening: bool,
}

pub(crate) async fn set_lines(
    client: &Client,
    args: &SetArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let mut lines = Lines::new();
    let mut on_the_way: FuturesUnordered<Write<'_>> = FuturesUnordered::new();
    let has_documents = args.value_type == Some(literal::ValueType::Json);
    // The write of a document may read first, so a later line could overtake it.
    let in_flight = if has_documents {
        Some(1)
    } else {
        args.in_flight
    };
    let mut report = Report {
        json,
        condition: args.condition(),
        worst: Exit::Done,
        was_cut_off: false,
        is_read: true,
        has_documents,
        sessions: Sessions::default(),
        window: Window::new(in_flight, client.timeout()),
    };
    let mut at_end = false;
    let mut told_of_dots = false;
    let mut told_of_spelling = args.value_type.is_some();
    loop {
        let has_room = report.window.has_room() && !report.sessions.is_opening;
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
                match write(client, args, &mut report.sessions, lines.number, &line) {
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
                        .hint("send the rest again when the node is back; --timeout 1h waits out a restart");
                    report.refused(failure);
                    at_end = true;
                }
                report.was_cut_off = false;
            }
        }
    }
}

fn write<'a>(
    client: &'a Client,
    args: &'a SetArgs,
    sessions: &mut Sessions,
    line: u64,
    text: &str,
) -> Result<(Path<'static>, Write<'a>), Failure> {
    let (address, value) = text.split_once('\t').ok_or_else(|| {
        Failure::new(
            FailureKind::BadInput,
            "there is no tab between address and value",
        )
        .hint("write ADDRESS, a tab, VALUE: printf '%s\\t%s\\n' ADDRESS VALUE")
    })?;
    let target: PathTarget = address.parse()?;
    let set = request(client, &target, value, args)?.into_future();
    let address = client.address(&target).to_string();
    let is_near = target
        .store
        .node
        .as_ref()
        .is_none_or(|node| node == client.via());
    sessions.is_opening = is_near && !sessions.open.contains(&target.store.store);
    let opening = sessions
        .is_opening
        .then(|| (target.clone(), value.to_owned()));
    let (bytes, sent_at) = (text.len(), Instant::now());
    let write = async move {
        let mut result = set.await;
        while let Some((target, value)) = &opening
            && result.as_ref().is_err_and(is_away)
            && sent_at.elapsed() < client.timeout()
            && let Ok(set) = request(client, target, value, args)
        {
            tokio::time::sleep(RETRY_PAUSE).await;
            result = set.await;
        }
        Outcome {
            line,
            address,
            bytes,
            sent_at,
            opens: opening.map(|(target, _)| target.store.store),
            result,
        }
    };
    Ok((target.path, Box::pin(write)))
}

fn is_away(error: &Error) -> bool {
    error.refusal() == Some(RefusalKind::NoRoute) && !error.outcome_unknown()
}

struct Report {
    json: bool,
    condition: Option<Condition>,
    worst: Exit,
    // A line was not answered in time: nothing more is sent until the node is there.
    was_cut_off: bool,
    // Somebody reads the acknowledgements.
    is_read: bool,
    has_documents: bool,
    sessions: Sessions,
    window: Window,
}

impl Report {
    fn outcome(&mut self, outcome: Outcome, out: &mut Output) -> Result<(), Failure> {
        let Outcome {
            line,
            address,
            bytes,
            sent_at,
            opens,
            result,
        } = outcome;
        if let Some(store) = opens {
            self.sessions.is_opening = false;
            if !result.as_ref().is_err_and(Error::is_outage) {
                self.sessions.open.insert(store);
            }
        }
        self.window.leave(bytes, sent_at.elapsed());
        match result {
            Ok(done) => {
                for bag in done.replaced().filter(|_| !self.has_documents) {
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
