//! `get`, `ls`, `tree`, `attrs`, `query`.

use std::io::Write;

use dhlrs::RowStream;
use dhlrs_bag::Row;
use dhlrs_bag::formats::{JsonDocumentWriter, attributes_to_json, text_to_json, value_to_json};
use dhlrs_path::{Address, DEPTH_MAX};
use dhlrs_wire::{ReadRow, RefusalCause, RefusalKind, View};
use tempfile::SpooledTempFile;

use crate::client::Client;
use crate::command::{GetArgs, ListArgs, QueryArgs, ReadArgs, ViewArgs};
use crate::error::refusal::{OTHER_VERSION_HINT, history_failure};
use crate::error::{Exit, Failure, FailureKind};
use crate::output::{Output, stdout_failure};
use crate::read::reports::remark_reports;
use crate::read::stores::stores;
use crate::render::{NodeView, TreeDrawing, chosen, list_line, match_json, query_value, row_json};
use crate::values::literal;
use crate::values::target::ListTarget;

/// The maximum bytes of a list that are buffered in memory until its end is known.
const SPOOL_BYTES_MAX: usize = 16 << 20;

pub(crate) async fn get(
    client: &Client,
    args: &GetArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let printed = print(client, &args.read, json, out).await;
    let is_missing =
        (printed.as_ref()).is_err_and(|failure| failure.kind() == FailureKind::Missing);
    let address = client.address(&args.read.target);
    let Some(text) = args.default.as_ref().filter(|_| is_missing) else {
        if is_missing || printed.is_ok() && address.path().is_root() {
            out.flush()?;
            remark_reports(client, address.store(), json).await;
        }
        return printed;
    };
    let (kind, value) = default_json(text);
    let address = text_to_json(&address.to_string());
    out.line(&match json {
        true => format!(
            r#"{{"address":{address},"type":"{kind}","value":{value},"attrs":{{}},"default":true}}"#
        ),
        false => text.clone(),
    })?;
    Ok(Exit::Done)
}

/// Returns the type name and JSON form of the `--default` value, which may be a JSON object.
pub(crate) fn default_json(text: &str) -> (&'static str, String) {
    match (
        literal::parse(text, None),
        serde_json::from_str::<serde_json::Value>(text),
    ) {
        (Ok(value), _) => (value.type_name(), value_to_json(&value)),
        (_, Ok(bag)) if bag.is_object() || bag.is_array() => ("bag", bag.to_string()),
        _ => ("text", text_to_json(text)),
    }
}

async fn print(
    client: &Client,
    args: &ReadArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let asks_attributes = address.path().query().is_some();
    let depth = if asks_attributes { 0 } else { DEPTH_MAX };
    let (top, mut rows) = read(client, &args.view, &address, depth, View::Resolve).await?;
    let view = NodeView {
        address: &address,
        value: top.value.as_ref(),
        attributes: &top.attributes,
        changed: top.revision,
        revision: rows.revision(),
    };
    match view.text() {
        // A missing attribute is an error only if exactly one was requested. Otherwise missing attributes are omitted.
        None if asks_attributes => {
            return Err(Failure::new(
                FailureKind::Missing,
                format!("{address}: there is no such attribute"),
            )
            .hint("`dhlrs attrs ADDRESS` lists the existing attributes"));
        }
        // A stored file already ends its last line.
        Some(text) if !json => out.line(text.strip_suffix('\n').unwrap_or(&text))?,
        None if !json => {
            let mut bag = plain_bag(&mut *out, &top);
            while let Some(row) = rows.next().await? {
                bag.row(&branch_row(row)?).map_err(stdout_failure)?;
            }
            bag.finish(&top.attributes).map_err(stdout_failure)?;
        }
        _ => {
            let bag = match &top.value {
                None if !asks_attributes => bag_json(&mut rows, &top).await??,
                _ => format!(r#"{{"$branch":{}}}"#, top.children),
            };
            // `--if-rev` must accept `changed`. It also checks the bags in which a position is counted.
            let has_read_all = top.name == address.path().without_query().as_str()
                && (!asks_attributes || top.children == 0);
            let changed = if has_read_all {
                rows.changed()
            } else {
                view.revision.number
            };
            out.line(&NodeView { changed, ..view }.json(&bag))?;
        }
    }
    Ok(Exit::Done)
}

pub(crate) async fn ls(
    client: &Client,
    args: &ListArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let Some(ListTarget::Path(target)) = &args.target else {
        return stores(client, json, out).await;
    };
    let address = client.address(target);
    let (_, mut rows) = read(client, &args.view, &address, 1, View::Listing).await?;
    while let Some(row) = rows.next().await? {
        if json {
            out.line(&row_json("label", &row, rows.revision()))?;
        } else {
            out.line(&list_line(&row))?;
        }
    }
    Ok(Exit::Done)
}

pub(crate) async fn tree(
    client: &Client,
    args: &ReadArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let (mut top, mut rows) = read(client, &args.view, &address, DEPTH_MAX, View::Listing).await?;
    top.name = address.to_string();
    let mut drawing = TreeDrawing::default();
    let mut next = Some(top);
    while let Some(row) = next {
        if json {
            out.line(&row_json("label", &row, rows.revision()))?;
        } else {
            out.line(&drawing.line(&row))?;
        }
        next = rows.next().await?;
    }
    Ok(Exit::Done)
}

pub(crate) async fn attrs(
    client: &Client,
    args: &ReadArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let (top, _) = read(client, &args.view, &address, 0, View::Listing).await?;
    let attributes = chosen(&top.attributes, address.path().query());
    if json {
        out.line(&attributes_to_json(&attributes))?;
        return Ok(Exit::Done);
    }
    for (name, value) in attributes.iter() {
        out.line(&format!("{name}\t{}", value_to_json(value)))?;
    }
    Ok(Exit::Done)
}

pub(crate) async fn query(
    client: &Client,
    args: &QueryArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let pattern = &args.target.address.pattern;
    let store = client.store(&args.target.address.store);
    let mut rows = store
        .query(pattern.without_query())
        .timeout(client.timeout())
        .await?;
    while let Some(row) = rows.next().await? {
        let Some(value) = query_value(&row, pattern.query()) else {
            continue;
        };
        if json {
            out.line(&match_json(&row, pattern.query(), rows.revision()))?;
        } else {
            // Labels cannot contain tabs, so the path needs no quoting and can be passed to other commands.
            out.line(&format!("{}\t{value}", row.name))?;
        }
    }
    out.flush()?;
    remark_reports(client, store.address(), json).await;
    Ok(Exit::Done)
}

// Reads the addressed bag node and its descendants.
async fn read(
    client: &Client,
    args: &ViewArgs,
    address: &Address,
    depth: usize,
    view: View,
) -> Result<(ReadRow, RowStream), Failure> {
    let view = if args.stored { View::Stored } else { view };
    let store = client.node().remote(address.store());
    let mut rows = store
        .read(address.path().clone())
        .depth(u16::try_from(depth).unwrap_or(u16::MAX))
        .view(view)
        .timeout(client.timeout());
    if let Some(stamp) = args.at {
        rows = rows.at(stamp);
    }
    let mut rows = rows.await.map_err(|error| match args.at {
        Some(_) => history_failure(error),
        None => error.into(),
    })?;
    match rows.next().await? {
        Some(top) => Ok((top, rows)),
        None => Err(match why_unresolved(client, args, address).await {
            Some(why) => Failure::new(FailureKind::Missing, format!("{address}: {why}")).hint(
                format!("create the bag node first, then the attributes that its resolver needs: dhlrs set '{address}' null"),
            ),
            None => Failure::new(FailureKind::Missing, format!("{address}: there is nothing"))
                .hint("run `dhlrs ls ADDRESS` on the parent bag to list its children"),
        }),
    }
}

// Explains why a path is missing although it matches a resolver's pattern: resolvers run only for existing bag nodes.
// To detect this case, sends a refresh request, which the store refuses with the reason without running the resolver.
async fn why_unresolved(client: &Client, args: &ViewArgs, address: &Address) -> Option<String> {
    if args.stored || args.at.is_some() {
        return None;
    }
    let store = client.node().remote(address.store());
    let path = address.path().without_query().into_owned();
    let refusal = store.refresh(path).timeout(client.timeout()).await.err()?;
    let says_why = refusal.refusal() == Some(RefusalKind::Missing)
        && refusal.refusal_cause() != Some(RefusalCause::NoNode);
    says_why.then(|| refusal.message().to_owned())
}

/// Formats a bag as one line of JSON. An error in the outer `Result` means that the read failed.
pub(crate) async fn bag_json(
    rows: &mut RowStream,
    top: &ReadRow,
) -> Result<Result<String, Failure>, dhlrs::Error> {
    let mut bag = Ok::<_, Failure>(plain_bag(Vec::new(), top));
    while let Some(row) = rows.next().await? {
        bag = bag.and_then(|mut bag| {
            bag.row(&branch_row(row)?).map_err(stdout_failure)?;
            Ok(bag)
        });
    }
    let finished = bag.and_then(|bag| bag.finish(&top.attributes).map_err(stdout_failure));
    // Newlines inside strings are escaped, so this removes only the line breaks between children.
    Ok(finished.map(|(bytes, _)| String::from_utf8_lossy(&bytes).replace('\n', "")))
}

/// Starts writing a bag as `export` does.
fn plain_bag<W: Write>(out: W, top: &ReadRow) -> JsonDocumentWriter<W, SpooledTempFile> {
    JsonDocumentWriter::new(out, SpooledTempFile::new(SPOOL_BYTES_MAX), None).of(&top.attributes)
}

/// Converts a row of a read result to a row relative to the addressed bag.
fn branch_row(row: ReadRow) -> Result<Row, Failure> {
    row.into_branch_row().map_err(|cause| {
        Failure::new(
            FailureKind::Bug,
            format!("the node sent an invalid label: {cause}"),
        )
        .hint(OTHER_VERSION_HINT)
        .caused_by(cause)
    })
}
