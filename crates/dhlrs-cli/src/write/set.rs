//! `set`: writes one value, and warns about likely mistakes.

use dhlrs::Error;
use dhlrs::builders::SetBuilder;
use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_bag::formats::{TextEncoding, read_text};
use dhlrs_json::document::Action;
use dhlrs_wire::{RefusalCause, WriteOutcome};
use tokio::io::AsyncReadExt;

use crate::client::Client;
use crate::command::{Condition, SetArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{remark, remark_all};
use crate::process::signals::Stop;
use crate::values::literal;
use crate::values::target::PathTarget;
use crate::write::expiry::KeptEntry;
use crate::write::outcome;

/// The maximum input size: enough for the largest value in its most verbose encoding.
const SPELLED_BYTES_MAX: u64 = 8 * VALUE_BYTES_MAX as u64;

/// Validates VALUE and the combination of options.
pub(crate) fn check(args: &SetArgs) -> Result<(), Failure> {
    // Clap skips `requires = "stdin"` if a conflicting argument, such as ADDRESS, is present.
    if args.in_flight.is_some() && !args.stdin {
        return Err(Failure::new(
            FailureKind::Usage,
            "--in-flight needs --stdin",
        )
        .hint(
            "omit the option, or write many values from standard input: dhlrs set --stdin --in-flight 64",
        ));
    }
    if args.batch && !args.stdin {
        return Err(
            Failure::new(FailureKind::Usage, "--batch needs --stdin").hint(
                "omit the option, or write many values from standard input: dhlrs set --stdin --batch",
            ),
        );
    }
    if args.keep_alive && args.ttl.is_some_and(|ttl| ttl.as_secs() == 0) {
        return Err(
            Failure::new(FailureKind::Usage, "this TTL is too short to be renewed")
                .hint("--keep-alive needs a --ttl of at least 1s"),
        );
    }
    let is_document = args.value_type == Some(literal::ValueType::Json);
    if is_document && args.condition.keep_branch {
        return Err(Failure::new(
            FailureKind::Usage,
            "--type json cannot be combined with --keep-branch",
        )
        .hint("to avoid replacing existing data, use --if-missing"));
    }
    if args.base.is_some() && !is_document {
        return Err(Failure::new(FailureKind::Usage, "--base needs --type json")
            .hint("write both values as JSON"));
    }
    if args.update && !is_document {
        return Err(
            Failure::new(FailureKind::Usage, "--update needs --type json")
                .hint("omit the option: a single value has no parts to keep"),
        );
    }
    match args.value.as_deref() {
        None | Some("-") => Ok(()),
        Some(text) if is_document => literal::document(text).map(drop),
        Some(text) => literal::parse(text, args.value_type).map(drop),
    }
}

pub(crate) async fn set(
    client: &Client,
    args: SetArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (Some(target), Some(text)) = (&args.target, args.value.clone()) else {
        return Ok(Exit::Done);
    };
    let text = match text.as_str() {
        "-" => tokio::select! {
            text = stdin(args.value_type, args.keep_newline) => text?,
            Ok(()) = tokio::signal::ctrl_c(), if args.keep_alive => return Ok(Exit::Interrupted),
        },
        _ => text,
    };
    if let Some(ttl) = args.ttl.filter(|_| args.keep_alive) {
        let stop = Stop::new()?;
        let target = &PathTarget {
            store: client.at_any_member(&target.store).await,
            path: target.path.clone(),
        };
        let kept = KeptEntry {
            client,
            target,
            ttl,
            json,
            write: || async { Ok(write(client, target, &text, &args, json).await?.revision) },
        };
        return kept.keep(stop, out).await;
    }
    let done = write(client, target, &text, &args, json).await?;
    out.line(&outcome::line(
        &client.address(target).to_string(),
        &done,
        "",
        json,
    ))?;
    if args.value_type.is_none() {
        remark_spelling(&text, json);
    }
    Ok(Exit::Done)
}

async fn write(
    client: &Client,
    target: &PathTarget,
    text: &str,
    args: &SetArgs,
    json: bool,
) -> Result<WriteOutcome, Failure> {
    let is_document = args.value_type == Some(literal::ValueType::Json);
    let condition = args.condition();
    let set = request(client, target, text, args)?;
    let done = set.outcome().await.map_err(|cause| match cause.refusal() {
        Some(dhlrs::RefusalKind::TooLarge) if is_document && !args.parts => Failure::from(cause)
            .hint("--parts writes a large document in several transactions; one value is limited to 500 KiB"),
        _ => not_written(cause, condition),
    })?;
    for bag in done.replaced.iter().filter(|_| !is_document) {
        remark_replaced(&bag.to_string(), json);
    }
    remark_all(&done.notes, json);
    Ok(done)
}

/// Builds the write request for one VALUE, with all the command's options.
pub(crate) fn request(
    client: &Client,
    target: &PathTarget,
    text: &str,
    args: &SetArgs,
) -> Result<SetBuilder, Failure> {
    let is_document = args.value_type == Some(literal::ValueType::Json);
    let store = client.store(&target.store);
    let path = target.path.clone();
    let set = if is_document {
        let document = literal::document(text)?;
        let action = match &args.base {
            Some(base) => Action::Save {
                base: literal::document(base).map_err(|failure| failure.at("--base"))?,
                value: document,
            },
            None if args.update => Action::Update(document),
            None => Action::set(document),
        };
        store.set_document(path, action).parts(args.parts)
    } else {
        store.set(path, literal::for_set(text, args.value_type)?)
    };
    let mut set = set
        .untyped(literal::is_untyped(args.value_type))
        .timeout(client.timeout());
    if let Some(position) = args.position.clone() {
        set = set.position(position);
    }
    if args.overwrite {
        set = set.overwrite();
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
    if args.stamp {
        set = set.stamp();
    }
    if let Some(reason) = &args.reason {
        set = set.reason(reason);
    }
    if let Some(revision) = args.unchanged.if_unchanged_since {
        set = set.if_unchanged_since(revision);
    }
    Ok(match args.condition() {
        Some(Condition::Missing) => set.if_missing(),
        Some(Condition::Present) => set.if_present(),
        Some(Condition::Revision(revision)) => set.if_revision(revision),
        Some(Condition::NoBranch) => set.keep_branch(),
        None => set,
    })
}

/// Converts the error of a failed write, adding a hint for `--keep-branch`.
pub(crate) fn not_written(cause: Error, condition: Option<Condition>) -> Failure {
    let keeps = condition == Some(Condition::NoBranch)
        && cause.refusal_cause() == Some(RefusalCause::BagWithNodes);
    match keeps {
        true => Failure::from(cause)
            .hint("--keep-branch protects this bag: write below it, or leave out --keep-branch to replace it"),
        false => Failure::from(cause),
    }
}

/// Prints a note if a VALUE without `--type` is stored in an unexpected form, such as `1.10` as 1.1. Returns whether a
/// note was printed.
pub(crate) fn remark_spelling(text: &str, json: bool) -> bool {
    let Some(message) = literal::surprise(text) else {
        return false;
    };
    let hint = match text.trim_start().starts_with(['[', '{', '"']) {
        true => {
            r#"a list is written as '["a","b"]'; --type text stores a text as it is typed, without this note"#
        }
        false => {
            "--type text stores the value as it is typed, and --type decimal keeps the zeros of a number"
        }
    };
    remark("spelling", &message, hint, json);
    true
}

pub(crate) fn remark_replaced(bag: &str, json: bool) {
    remark(
        "branch_replaced",
        bag,
        "--keep-branch refuses such a write",
        json,
    );
}

/// Reads all of standard input. A text of several lines is a file, and stays whole. Other input loses the line
/// break that `echo` adds, unless `keeps_newline` is set.
pub(crate) async fn stdin(
    value_type: Option<literal::ValueType>,
    keeps_newline: bool,
) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    tokio::io::stdin()
        .take(SPELLED_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .await
        .map_err(|cause| {
            Failure::new(
                FailureKind::File,
                format!("standard input cannot be read: {cause}"),
            )
            .hint("give the value on the command line, or from a file: dhlrs set ADDRESS - < FILE")
            .caused_by(cause)
        })?;
    if bytes.len() as u64 > SPELLED_BYTES_MAX {
        return Err(Failure::new(
            FailureKind::BadValue,
            format!("standard input is over {SPELLED_BYTES_MAX} bytes; a value is limited to {VALUE_BYTES_MAX}"),
        )
        .hint("put a large document below a bag with `dhlrs import ADDRESS FILE`"));
    }
    let mut text =
        read_text(&bytes[..], Some(TextEncoding::UTF_8), usize::MAX).map_err(|cause| {
            Failure::new(FailureKind::BadValue, format!("standard input, {cause}"))
                .hint("store bytes as base64: base64 -w0 FILE | dhlrs set ADDRESS - --type bytes")
                .caused_by(cause)
        })?;
    let is_text = value_type.is_none_or(|given| given == literal::ValueType::Text);
    if let Some(rest) = text.strip_suffix('\n')
        && !keeps_newline
        && !(is_text && rest.contains('\n'))
    {
        text.truncate(rest.strip_suffix('\r').unwrap_or(rest).len());
    }
    Ok(text)
}
