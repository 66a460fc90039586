//! `add` and `append`.

use dhlrs::{Error, RefusalKind};
use dhlrs_bag::formats::{ReadLimits, value_to_json};
use dhlrs_bag::{Bag, Content, Value};
use dhlrs_json::sum_member;
use dhlrs_wire::RefusalCause;

use crate::client::Client;
use crate::command::{AddArgs, AppendArgs};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::remark_all;
use crate::values::literal::{self, ValueType};
use crate::write::{outcome, set};

pub(crate) async fn add(
    client: &Client,
    args: AddArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target.store);
    let mut add = store.add(args.target.path.clone(), args.amount);
    if let Some(reason) = args.reason {
        add = add.reason(reason);
    }
    if let Some(ttl) = args.ttl {
        add = add.expire(&args.target.path, ttl);
    }
    if let Some(holder) = &args.locked.if_locked {
        add = add.if_locked(holder);
    }
    let add = add.timeout(client.timeout());
    let address = client.address(&args.target).to_string();
    let (sum, done) = add.sum_and_outcome().await.map_err(not_added)?;
    match sum {
        _ if json => out.line(&outcome::line(&address, &done, &sum_member(&done), json))?,
        Some(Value::Decimal(sum)) => out.line(&sum.to_string())?,
        Some(sum) => out.line(&value_to_json(&sum))?,
        None => {}
    }
    remark_all(&done.notes, json);
    Ok(Exit::Done)
}

fn not_added(cause: Error) -> Failure {
    let hint = match cause.refusal() {
        _ if cause.outcome_unknown() => {
            "the amount may have been added, and a retry would add the amount again: read the value first"
        }
        _ if cause.refusal_cause() == Some(RefusalCause::AddToFloat) => {
            "replicas could round a sum of floats differently: set the number again with --type decimal"
        }
        _ if cause.refusal_cause() == Some(RefusalCause::AddToText) => {
            "if the text is a number, set it again with --type int or --type decimal"
        }
        _ if cause.refusal_cause() == Some(RefusalCause::AddUnderPolicy) => {
            "`dhlrs policy list '//STORE'` shows the bindings; a counter needs a path without a policy"
        }
        Some(RefusalKind::ThroughScalar) => {
            "remove the value above ADDRESS, or add at another path"
        }
        _ => return cause.into(),
    };
    Failure::from(cause).hint(hint)
}

/// Validates VALUE before connecting to a node.
pub(crate) fn check_append(args: &AppendArgs) -> Result<(), Failure> {
    match args.value.as_str() {
        "-" => Ok(()),
        text if args.value_type == Some(ValueType::Json) => literal::document(text).map(drop),
        text => content(text, args.value_type).map(drop),
    }
}

/// Parses a value as `set` does, or a JSON document as a bag.
fn content(text: &str, value_type: Option<ValueType>) -> Result<Content, Failure> {
    let value = literal::parse(text, value_type).map(Content::from);
    if value_type.is_some() || (value.is_ok() && !text.trim_start().starts_with('{')) {
        return value;
    }
    match Bag::from_json(text.as_bytes(), &ReadLimits::default()) {
        Ok(bag) => Ok(bag.root().branch().into()),
        Err(cause) if text.trim_start().starts_with('{') => {
            Err(Failure::new(FailureKind::BadValue, cause.to_string()).hint(
                "write a JSON object in single quotes, or store it unchanged with --type text",
            ))
        }
        Err(_) => value,
    }
}

pub(crate) async fn append(
    client: &Client,
    args: AppendArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let text = match args.value.as_str() {
        "-" => set::stdin(args.value_type, args.keep_newline).await?,
        _ => args.value.clone(),
    };
    let store = client.store(&args.target.store);
    let mut append = match args.value_type {
        Some(ValueType::Json) => store.append_document(args.target.path, literal::document(&text)?),
        other => store.append(args.target.path, content(&text, other)?),
    };
    if args.keyed {
        append = append.keyed();
    }
    if args.list {
        append = append.to_list();
    }
    if let Some(position) = args.position {
        append = append.position(position);
    }
    if let Some(reason) = args.reason {
        append = append.reason(reason);
    }
    if let Some(ttl) = args.ttl {
        append = append.ttl(ttl);
    }
    if let Some(holder) = &args.locked.if_locked {
        append = append.if_locked(holder);
    }
    let address = store.address().clone().at(append.path().clone());
    let done = append
        .timeout(client.timeout())
        .outcome()
        .await
        .map_err(|cause| {
            let hint = match cause.refusal() {
                _ if cause.outcome_unknown() => {
                    format!("the child may have been created: dhlrs get '{address}'")
                }
                Some(RefusalKind::ThroughScalar) => "ADDRESS must be a bag, or missing".to_owned(),
                _ => return Failure::from(cause),
            };
            Failure::from(cause).hint(hint)
        })?;
    out.line(&if json {
        outcome::line(&address.to_string(), &done, "", json)
    } else {
        address.path().to_string()
    })?;
    remark_all(&done.notes, json);
    if args.value_type.is_none() {
        set::remark_spelling(&text, json);
    }
    Ok(Exit::Done)
}
