//! `record`: manages reports, which are forms that several nodes fill in. Reports are stored as events in a replicated
//! store.

use std::collections::BTreeMap;

use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_bag::{Bag, Label};
use dhlrs_path::Path;
use dhlrs_reducer::{FieldRecord, FieldRecords};
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::command::{RecordAction, RecordArgs};
use crate::error::refusal::OTHER_VERSION_HINT;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark;
use crate::render::{counted, record_json, record_text, written};
use crate::values::literal;

/// The `record` request, parsed from the arguments that follow the store address.
enum Asked {
    Write { kind: &'static str, json: String },
    Show { id: Option<String> },
}

/// Validates the arguments before connecting to a node.
pub(crate) fn check(args: &RecordArgs) -> Result<(), Failure> {
    asked(args).map(drop)
}

fn asked(args: &RecordArgs) -> Result<Asked, Failure> {
    let words: Vec<&str> = args.words.iter().map(String::as_str).collect();
    let write = |kind, id: &str, rest: String| {
        // A report's id is used as a label, so it must be a valid label.
        Label::new(id).map_err(|error| {
            Failure::new(
                FailureKind::Usage,
                format!("`{id}` is not a valid record id: {error}"),
            )
        })?;
        let id = text_to_json(id);
        let json = format!(r#"{{"record_id":{id},{rest}}}"#);
        Ok(Asked::Write { kind, json })
    };
    let text = text_to_json;
    match (args.action, words.as_slice()) {
        (RecordAction::Create, [id, form]) => {
            write("record.create", id, format!(r#""form":{}"#, text(form)))
        }
        (RecordAction::Set, [id, field, value]) => {
            let value = value_to_json(&literal::parse(value, None)?);
            let rest = format!(r#""field":{},"value":{value}"#, text(field));
            write("field.set", id, rest)
        }
        (RecordAction::Note, [id, note]) => {
            write("note.add", id, format!(r#""text":{}"#, text(note)))
        }
        (RecordAction::Show | RecordAction::Export, []) => Ok(Asked::Show { id: None }),
        (RecordAction::Show | RecordAction::Export, [id]) => Ok(Asked::Show {
            id: Some((*id).to_owned()),
        }),
        (action, _) => {
            let form = match action {
                RecordAction::Create => "create '//STORE' ID FORM",
                RecordAction::Set => "set '//STORE' ID FIELD VALUE",
                RecordAction::Note => "note '//STORE' ID TEXT",
                RecordAction::Show => "show '//STORE' [ID]",
                RecordAction::Export => "export '//STORE' [ID]",
            };
            let why = format!("wrong number of arguments after the store: {}", words.len());
            Err(Failure::new(FailureKind::Usage, why).hint(format!("write: dhlrs record {form}")))
        }
    }
}

pub(crate) async fn record(
    client: &Client,
    args: RecordArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target);
    let id = match asked(&args)? {
        Asked::Write {
            kind,
            json: payload,
        } => {
            let emit = store.emit(kind, payload).timeout(client.timeout());
            let done = emit.await?;
            out.line(&written(&store.address().to_string(), done.revision, json))?;
            return Ok(Exit::Done);
        }
        Asked::Show { id } => id,
    };
    let read = |path| {
        let read = store.read(path).timeout(client.timeout());
        read.reduced_by(FieldRecords::VIEW)
    };
    let records: BTreeMap<Label, FieldRecord> = match id {
        None => typed(read(Path::ROOT).await?.into_bag().await?)?.unwrap_or_default(),
        Some(id) => {
            let missing = || {
                Failure::new(FailureKind::Missing, format!("there is no record {id}"))
                    .hint("`dhlrs record show '//STORE'` lists the existing records")
            };
            let label = Label::new(&id).map_err(|_| missing())?;
            let path = Path::from_labels([&id]).map_err(|_| missing())?;
            let record = typed(read(path).await?.into_bag().await?)?;
            [(label, record.ok_or_else(missing)?)].into()
        }
    };
    if args.action == RecordAction::Export {
        return export(&records, json, out);
    }
    for (id, record) in &records {
        out.line(&if json {
            record_json(id, record)
        } else {
            record_text(id, record)
        })?;
    }
    Ok(Exit::Done)
}

/// Prints one JSON object keyed by report id, so that `import` uses the ids as labels.
fn export(
    records: &BTreeMap<Label, FieldRecord>,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    out.line("{")?;
    for (place, (id, record)) in records.iter().enumerate() {
        let comma = if place + 1 < records.len() { "," } else { "" };
        out.line(&format!(
            "{}:{}{comma}",
            text_to_json(id),
            record_json(id, record)
        ))?;
    }
    out.line("}")?;
    let files: usize = records
        .values()
        .map(|record| record.attachments.len())
        .sum();
    if files > 0 {
        let message = format!(
            "the documents refer to {} only by hash",
            counted(files as u64, "attachment")
        );
        let hint = "`dhlrs attach ADDRESS FILE` adds a file to an imported document";
        remark("attachments_left_out", &message, hint, json);
    }
    Ok(Exit::Done)
}

fn typed<T: DeserializeOwned>(bag: Option<Bag>) -> Result<Option<T>, Failure> {
    let read = bag.map(|bag| bag.root().to_type()).transpose();
    read.map_err(|cause| {
        Failure::new(
            FailureKind::Bug,
            format!("the answer of the node is not a record: {cause}"),
        )
        .hint(OTHER_VERSION_HINT)
        .caused_by(cause)
    })
}
