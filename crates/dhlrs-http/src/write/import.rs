//! `POST ?import`: reads a file into a bag.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::Response;
use dhlrs_files::{Import, ImportReport, InputFormat};
use dhlrs_path::Path;
use dhlrs_wire::access::Right;
use serde_json::json;

use crate::access::check_place;
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;
use crate::write::Writer;
use crate::write::attachments::Received;

const IMPORT_BYTES_MAX: u64 = 32 << 20;
/// A dry run compares in memory, which takes up to 300 times the size of a table.
const DRY_RUN_BYTES_MAX: u64 = 256 << 10;

pub(crate) async fn import(
    api: &Api,
    writer: &Writer<'_>,
    body: Body,
) -> Result<Response, Failure> {
    let parameters = writer.parameters;
    parameters.only(&["import", "name", "key", "dry_run", "reason"])?;
    writer.refuse_conditions("omit the header: an import may take several transactions")?;
    // A file can attach any stored file by its hash.
    check_place(writer.principal, Right::Read, writer.target, &Path::ROOT)
        .map_err(|failure| failure.hint("an import needs the right to read the whole store"))?;
    let name = parameters.text("name").unwrap_or_default();
    let mut import = Import::new(&writer.store, writer.target.bag_node()?)
        .format(format_of(name)?)
        .file_name(name);
    import = parameters.text("key").into_iter().fold(import, Import::key);
    if let Some(reason) = parameters.text("reason") {
        import = import.reason(reason);
    }
    let mut bytes_max = IMPORT_BYTES_MAX;
    if parameters.flag("dry_run")? {
        (import, bytes_max) = (import.dry_run(), DRY_RUN_BYTES_MAX);
    }
    let received = Received::of(api, writer.request, body, bytes_max).await?;
    let bytes = usize::try_from(received.file.metadata().await?.len()).unwrap_or(usize::MAX);
    let _turn = api.imports.acquire().await;
    let _memory = api.large_bodies.turn(&api.node, bytes).await;
    let report = import.read(received.file.into_std().await).await?;
    Ok(json_answer(StatusCode::OK, report_json(&report)))
}

/// XML is left out, because it can contain resolvers.
fn format_of(name: &str) -> Result<InputFormat, Failure> {
    let (_, extension) = name.rsplit_once('.').unwrap_or_default();
    Ok(match extension.to_ascii_lowercase().as_str() {
        "csv" => InputFormat::Csv,
        "tsv" => InputFormat::Tsv,
        "json" => InputFormat::Json,
        "jsonl" | "ndjson" => InputFormat::Jsonl,
        "yaml" | "yml" => InputFormat::Yaml,
        "toml" => InputFormat::Toml,
        _ => {
            let message =
                "the `name` of the file must end with .csv, .tsv, .json, .jsonl, .yaml or .toml";
            return Err(Failure::usage(message).hint("`dhlrs import` reads further formats"));
        }
    })
}

fn report_json(report: &ImportReport) -> String {
    let mut json = json!({
        "nodes": report.nodes,
        "skipped": report.skipped.nodes,
        "first_skipped": report.skipped.first,
        "remarks": Vec::from_iter(report.notes.iter().map(ToString::to_string)),
    });
    if let Some(changes) = &report.planned {
        let mut counts = BTreeMap::<&str, u64>::new();
        for change in changes {
            *counts.entry(change.kind.name()).or_default() += 1;
        }
        json["planned"] = json!(counts);
    }
    json.to_string()
}
