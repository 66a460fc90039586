//! `transaction`: steps from standard input that apply together or not at all.

use std::io::{self, Read};

use dhlrs::Error;
use dhlrs_bag::formats::Utf8Reader;
use dhlrs_json::Transaction;
use dhlrs_wire::{EDITS_MAX, MESSAGE_BYTES_MAX};
use tokio::task::spawn_blocking;

use crate::client::Client;
use crate::command::TransactionArgs;
use crate::error::{Exit, Failure, FailureKind, broke_off};
use crate::output::Output;
use crate::render::written;

/// The most bytes of all steps: a message, in the longest spelling of JSON.
const INPUT_BYTES_MAX: usize = 8 * MESSAGE_BYTES_MAX;

const STEP_HINT: &str = r#"write one step a line to standard input: {"op":"set","path":"orders.o1","value":1,"if":"missing"}"#;

pub(crate) async fn transaction(
    client: &Client,
    args: TransactionArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let text = spawn_blocking(input).await;
    let text = text.map_err(|cause| broke_off("reading standard input", &cause))??;
    // The line of each step.
    let (mut steps, mut lines) = (Transaction::default(), Vec::new());
    for (number, line) in (1..)
        .zip(text.lines())
        .filter(|(_, line)| !line.trim().is_empty())
    {
        if lines.len() == EDITS_MAX {
            return Err(too_large(format!("more than {EDITS_MAX} steps")));
        }
        steps.push(&args.target.path, line).map_err(|cause| {
            // The parser sees one line, and calls it line 1.
            let why = cause
                .to_string()
                .replace(" at line 1 column ", " at column ");
            Failure::new(FailureKind::BadInput, format!("line {number}: {why}")).hint(STEP_HINT)
        })?;
        lines.push(number);
    }
    if lines.is_empty() {
        return Err(
            Failure::new(FailureKind::BadInput, "standard input has no step").hint(STEP_HINT),
        );
    }
    let store = client.store(&args.target.store);
    let mut write = store.transaction(std::mem::take(&mut steps.edits));
    for (path, revision) in steps.guards.drain(..) {
        write = write.guard(path, revision);
    }
    for (path, amount) in steps.adds.drain(..) {
        write = write.add(path, amount);
    }
    if let Some(reason) = args.reason {
        write = write.reason(reason);
    }
    if let Some(holder) = &args.locked.if_locked {
        write = write.if_locked(holder);
    }
    let done = write.timeout(client.timeout()).await;
    let done = done.map_err(|cause| refused(cause, &steps, &lines))?;
    let address = client.address(&args.target).to_string();
    out.line(&written(&address, done.revision, json))?;
    Ok(Exit::Done)
}

fn input() -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let mut text = Utf8Reader::new(io::stdin(), None).take(INPUT_BYTES_MAX as u64 + 1);
    let read = text.read_to_end(&mut bytes).map_err(|cause| {
        let message = format!("standard input cannot be read: {cause}");
        Failure::new(FailureKind::BadInput, message).hint("send JSON Lines in UTF-8")
    })?;
    match read > INPUT_BYTES_MAX {
        true => Err(too_large(format!("more than {INPUT_BYTES_MAX} bytes"))),
        false => Ok(String::from_utf8_lossy(&bytes).into_owned()),
    }
}

fn too_large(what: String) -> Failure {
    Failure::new(FailureKind::BadInput, format!("the transaction has {what}"))
        .hint("split it; `dhlrs import` and `dhlrs set --stdin` write any number of values")
}

/// The refusal, with the line of its step.
fn refused(cause: Error, steps: &Transaction, lines: &[u64]) -> Failure {
    let step = steps.refused_step(cause.message());
    let message =
        step.and_then(|(step, why)| Some(format!("line {}: {why}", lines.get(step - 1)?)));
    let failure = Failure::from(cause);
    match (message, failure.hint_text()) {
        (Some(message), Some(hint)) if !hint.starts_with("--") => {
            Failure::new(failure.kind(), message).hint(format!("no step was applied; {hint}"))
        }
        (Some(message), _) => Failure::new(failure.kind(), message).hint("no step was applied"),
        (None, _) => failure,
    }
}
