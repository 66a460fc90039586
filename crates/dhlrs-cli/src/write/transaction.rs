//! `transaction`: applies the steps from standard input atomically.

use std::io;

use dhlrs::{Error, StoreHandle};
use dhlrs_bag::formats::{FormatErrorKind, read_text};
use dhlrs_json::Attachment;
use dhlrs_json::document::Steps;
use dhlrs_wire::{EDITS_MAX, MESSAGE_BYTES_MAX};
use serde_json::{Map, Value};
use tokio::task::spawn_blocking;

use crate::client::Client;
use crate::command::TransactionArgs;
use crate::error::{Exit, Failure, FailureKind, broke_off};
use crate::output::Output;
use crate::write::{attach, outcome};

/// The maximum input size: the largest message in its most verbose JSON encoding.
const INPUT_BYTES_MAX: usize = 8 * MESSAGE_BYTES_MAX;

const STEP_HINT: &str = r#"write one step per line to standard input: {"op":"set","path":"orders.o1","value":1,"if":"missing"}"#;

pub(crate) async fn transaction(
    client: &Client,
    args: TransactionArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let text = spawn_blocking(input).await;
    let text = text.map_err(|cause| broke_off("reading standard input", &cause))??;
    let store = client.store(&args.target.store);
    let mut steps = Steps::default();
    // The input line number of each edit.
    let mut lines: Vec<u64> = Vec::new();
    for (number, line) in (1..)
        .zip(text.lines())
        .filter(|(_, line)| !line.trim().is_empty())
    {
        if lines.len() >= EDITS_MAX {
            return Err(too_large(format!("more than {EDITS_MAX} steps")));
        }
        let uploaded = upload(client, &store, line, number).await?;
        let json = uploaded.as_ref().map_or(line, |(removal, _)| removal);
        steps.push_json(&args.target.path, json).map_err(|cause| {
            // Each line is parsed separately, so the parser always reports line 1.
            let why = cause
                .to_string()
                .replace(" at line 1 column ", " at column ");
            Failure::new(FailureKind::BadInput, format!("line {number}: {why}")).hint(STEP_HINT)
        })?;
        if let Some((_, attachment)) = uploaded {
            steps.attach_instead(&attachment);
        }
        lines.resize(steps.edits.len(), number);
    }
    if lines.is_empty() {
        return Err(Failure::new(
            FailureKind::BadInput,
            "standard input contains no transaction steps",
        )
        .hint(STEP_HINT));
    }
    let only = (lines.len() == 1 && steps.guards.is_empty()).then_some(0);
    let mut write = store.write_steps(steps, false);
    if let Some(reason) = &args.reason {
        write = write.reason(reason);
    }
    if let Some(holder) = &args.locked.if_locked {
        write = write.if_locked(holder);
    }
    let done = write
        .timeout(client.timeout())
        .outcome()
        .await
        .map_err(|cause| {
            let is_of_step =
                cause.refusal().is_some() && !cause.is_outage() && !cause.is_failed_check();
            let line = cause
                .edit()
                .or(only.filter(|_| is_of_step))
                .and_then(|step| lines.get(step));
            refused(cause.without_edit(), line)
        })?;
    let address = client.address(&args.target).to_string();
    outcome::print(&address, &done, json, out)
}

/// Uploads the file of an `attach` step, and returns it with a removal that has the step's path and condition. `None`: the line is another step.
async fn upload(
    client: &Client,
    store: &StoreHandle,
    line: &str,
    number: u64,
) -> Result<Option<(String, Attachment)>, Failure> {
    let Some(mut step) = serde_json::from_str::<Map<_, _>>(line)
        .ok()
        .filter(|step| step.get("op") == Some(&"attach".into()))
    else {
        return Ok(None);
    };
    let mime = step.remove("type").unwrap_or_else(|| "".into());
    let (Some(Value::String(file)), Value::String(mime), None) =
        (step.remove("file"), mime, step.get("value"))
    else {
        let message = format!(
            "line {number}: `attach` takes `file`, `type` and `if` as strings, and no `value`"
        );
        return Err(Failure::new(FailureKind::BadInput, message)
            .hint(r#"write {"op":"attach","path":"w1.photo","file":"w1.jpg"}"#));
    };
    let attachment = attach::upload(client, store, file.as_ref(), &mime).await?;
    step.insert("op".to_owned(), "remove".into());
    Ok(Some((Value::Object(step).to_string(), attachment)))
}

fn input() -> Result<String, Failure> {
    read_text(io::stdin(), None, INPUT_BYTES_MAX).map_err(|cause| {
        if cause.kind() == FormatErrorKind::TooLarge {
            return too_large(format!("more than {INPUT_BYTES_MAX} bytes"));
        }
        Failure::new(FailureKind::BadInput, format!("standard input: {cause}"))
            .hint("send JSON Lines in UTF-8")
    })
}

fn too_large(what: String) -> Failure {
    Failure::new(FailureKind::BadInput, format!("the transaction has {what}")).hint(
        "split the transaction; `dhlrs import` and `dhlrs set --stdin` write any number of values",
    )
}

/// Converts a refusal to a `Failure`, adding the input line number of the refused step.
fn refused(cause: Error, line: Option<&u64>) -> Failure {
    let message = line.map(|line| format!("line {line}: {}", cause.message()));
    let failure = Failure::from(cause);
    match (message, failure.hint_text()) {
        (Some(message), Some(hint)) if !hint.starts_with("--") => {
            Failure::new(failure.kind(), message).hint(format!("no step was applied; {hint}"))
        }
        (Some(message), _) => Failure::new(failure.kind(), message).hint("no step was applied"),
        (None, _) => failure,
    }
}
