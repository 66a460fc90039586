//! `set --stdin`: pipelines many writes in order, and prints a line for each acknowledgement.

mod batcher;
mod batches;
mod lines;
mod outage;
mod report;
mod window;

use std::{
    collections::BTreeSet,
    future::{Future, poll_fn},
    pin::Pin,
    task::Poll,
    time::Instant,
};

use dhlrs::Error;
use dhlrs_path::StoreName;
use dhlrs_wire::WriteOutcome;
use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};

use self::lines::Lines;
use self::outage::{RETRY_PAUSE, is_away, is_near};
use self::report::Report;
use self::window::Window;
use crate::client::Client;
use crate::command::SetArgs;
use crate::error::{Exit, Failure};
use crate::output::Output;
use crate::write::set::{remark_replaced, request};

/// The outcome of writing one input line.
struct Outcome {
    line: u64,
    address: String,
    bytes: usize,
    sent_at: Instant,
    /// The store with which this line's write opens a request session. `None` if the session was already open, or the
    /// store is not on the `--via` node.
    opens: Option<StoreName>,
    result: Result<WriteOutcome, Error>,
}

type Write<'a> = Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;

/// The request sessions with the stores on the `--via` node. An open session retries its writes across a node restart.
/// The first write has no session yet, so this command must retry that write itself, and no later write may overtake
/// it.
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
    let mut report = Report::new(args, json, out);
    if args.batch {
        return batches::set_batches(client, args, report).await;
    }
    let mut lines = Lines::new();
    let mut on_the_way: FuturesUnordered<Write<'_>> = FuturesUnordered::new();
    let mut flow = Flow {
        has_documents: has_documents(args),
        sessions: Sessions::default(),
        window: Window::new(args.in_flight, client.timeout()),
    };
    let mut at_end = false;
    loop {
        let has_room = flow.window.has_room() && !flow.sessions.is_opening;
        if at_end && on_the_way.is_empty() {
            return Ok(report.worst);
        }
        tokio::select! {
            // Print acknowledgements before sending more lines.
            biased;
            Some(outcome) = on_the_way.next() => {
                flow.outcome(outcome, &mut report)?;
                while let Some(Some(outcome)) = on_the_way.next().now_or_never() {
                    flow.outcome(outcome, &mut report)?;
                }
                report.flush()?;
            }
            line = lines.next(), if !at_end && has_room && !report.was_cut_off => {
                let line = match line {
                    Ok(Some(Ok(line))) => line,
                    Ok(Some(Err(failure))) => {
                        report.refused(failure);
                        continue;
                    }
                    // Keep waiting for the acknowledgements of lines in flight.
                    end => {
                        if let Err(failure) = end {
                            report.refused(failure);
                        }
                        at_end = true;
                        continue;
                    }
                };
                match write(client, args, &mut flow.sessions, &mut report, lines.number, &line) {
                    Ok(mut write) => {
                        flow.window.enter(line.len());
                        // Poll the future once now, because writes are sent in the order in which their futures are
                        // first polled.
                        match poll_fn(|context| Poll::Ready(write.as_mut().poll(context))).await {
                            Poll::Ready(outcome) => {
                                flow.outcome(outcome, &mut report)?;
                                report.flush()?;
                            }
                            Poll::Pending => on_the_way.push(write),
                        }
                    }
                    Err(failure) => report.refused(failure.at(format_args!("line {}", lines.number))),
                }
            }
            // A write has timed out.
            else => at_end |= !report.reconnects(client, lines.number).await,
        }
    }
}

fn write<'a>(
    client: &'a Client,
    args: &'a SetArgs,
    sessions: &mut Sessions,
    report: &mut Report<'_>,
    line: u64,
    text: &str,
) -> Result<Write<'a>, Failure> {
    let (target, value) = lines::split(text)?;
    let set = request(client, &target, value, args)?.outcome();
    report.remark(value);
    let address = client.address(&target).to_string();
    sessions.is_opening =
        is_near(client, &target.store) && !sessions.open.contains(&target.store.store);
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
            result = set.outcome().await;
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
    Ok(Box::pin(write))
}

fn has_documents(args: &SetArgs) -> bool {
    args.value_type == Some(crate::values::literal::ValueType::Json)
}

/// Flow control: decides whether another line may be sent.
struct Flow {
    has_documents: bool,
    sessions: Sessions,
    window: Window,
}

impl Flow {
    fn outcome(&mut self, outcome: Outcome, report: &mut Report<'_>) -> Result<(), Failure> {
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
                for bag in done.replaced.iter().filter(|_| !self.has_documents) {
                    remark_replaced(&format!("line {line}: {bag}"), report.json);
                }
                report.remark_new(&done.notes);
                report.acknowledged(&address, done.revision)?;
            }
            Err(cause) => report.failed(line, address, cause),
        }
        Ok(())
    }
}
