//! `export`: writes a branch in a file format.

use std::error::Error;
use std::io;

use dhlrs::files::{Export, FileError, FileErrorKind, InputFormat, OutputFormat, TableChanges};
use dhlrs_bag::formats::{Loss, LossKind, Losses, text_to_json};
use dhlrs_path::StoreAddress;

use crate::client::Client;
use crate::command::ExportArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::{note, remark, remark_all};
use crate::output::{Output, WholeFile, file_failure, is_stdout, stdout_failure};
use crate::render::counted;

/// Rejects options that do not apply to the chosen format.
pub(crate) fn check(args: &ExportArgs) -> Result<(), Failure> {
    super::follow::check(&args.exec)?;
    format(args).map(drop)
}

pub(super) fn format(args: &ExportArgs) -> Result<OutputFormat, Failure> {
    let format = match (args.format, &args.output) {
        (Some(format), _) => InputFormat::from(format).into(),
        (None, Some(file)) => OutputFormat::of_file_name(file)?,
        (None, None) => OutputFormat::Json,
    };
    let (message, hint) = match format {
        OutputFormat::Csv | OutputFormat::Tsv if !args.typed => return Ok(format),
        _ if args.delimiter.is_some() || args.decimal_comma || args.attachments.is_some() => (
            "--delimiter, --decimal-comma and --attachments apply only to tables",
            "add --format csv, and omit --typed",
        ),
        OutputFormat::Xml if args.key.is_some() => (
            "--key does not apply to XML: an element keeps the name that it was imported with",
            "remove --key, or choose another format",
        ),
        OutputFormat::Json if args.typed => return Ok(OutputFormat::TypedJson),
        OutputFormat::Xml if args.typed => return Ok(OutputFormat::TypedXml),
        _ if args.typed => (
            "only JSON and XML can store types",
            "remove --typed, or add --format json",
        ),
        _ => return Ok(format),
    };
    Err(Failure::new(FailureKind::Usage, message).hint(hint))
}

pub(crate) async fn export(
    client: &Client,
    args: ExportArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target.store);
    let export = Export::new(&store, &args.target.path).timeout(client.timeout());
    let format = format(&args)?;
    let export = with_options(export, &args, format).open().await?;
    let report = match args.output.as_ref().filter(|path| !is_stdout(path)) {
        Some(path) => {
            let mut file = WholeFile::create(path)?;
            let written = export.write(file.out()).await;
            let report = written.map_err(|error| match output_error(&error) {
                Some(cause) => file_failure(file.draft(), cause),
                None if error.kind() == FileErrorKind::Unwritable => {
                    // The refusal is the failure to report.
                    let _ = std::fs::remove_file(file.draft());
                    error.into()
                }
                None => Failure::from(error).at(format_args!(
                    "{} is left incomplete",
                    file.draft().display()
                )),
            })?;
            file.finish()?;
            report
        }
        None => export.write(out).await.map_err(stdout_error)?,
    };
    for line in loss_lines(&report.losses, json) {
        note(&line);
    }
    remark_table(&report.table, json);
    remark_all(&report.notes, json);
    let is_table = matches!(format, OutputFormat::Csv | OutputFormat::Tsv);
    if !is_table && report.attachments > 0 {
        remark(
            "attachments_left_out",
            &format!(
                "the export refers to {}, but does not include the file contents",
                counted(report.attachments, "attachment")
            ),
            "`dhlrs backup` copies attachments too",
            json,
        );
    }
    remark_records(report.records_left_out, store.address(), json);
    if let Some(first) = report.attachments_missing.first() {
        let count = counted(report.attachments_missing.len() as u64, "file");
        let message = format!(
            "the table was written, but the attachments directory lacks {count}; the first is attached to {first}"
        );
        return Err(Failure::new(FailureKind::Missing, message)
            .hint("export again when a node with the files is reachable"));
    }
    Ok(Exit::Done)
}

pub(super) fn with_options(mut export: Export, args: &ExportArgs, format: OutputFormat) -> Export {
    if args.decimal_comma {
        export = export.decimal_comma();
    }
    if let Some(key) = &args.key {
        export = export.key(key);
    }
    if let Some(delimiter) = args.delimiter {
        export = export.delimiter(delimiter);
    }
    if let Some(dir) = &args.attachments {
        export = export.attachments(dir);
    }
    if let Some(at) = args.at {
        export = export.at(at);
    }
    export.format(format)
}

pub(super) fn stdout_error(error: FileError) -> Failure {
    match output_error(&error) {
        Some(cause) => stdout_failure(cause),
        None if error.kind() == FileErrorKind::Unwritable => error.into(),
        None => Failure::from(error).at("the output is left incomplete"),
    }
}

/// Returns the I/O error from writing the output, or `None` if the export failed for another reason.
pub(super) fn output_error(error: &impl Error) -> Option<io::Error> {
    let cause: &io::Error = error.source()?.downcast_ref()?;
    Some(io::Error::new(cause.kind(), cause.to_string()))
}

/// Prints a note if the store contains `dhlrs record` reports, which are outside the tree and so not exported.
fn remark_records(records: Result<u64, dhlrs::Error>, address: &StoreAddress, json: bool) {
    let message = match records {
        Ok(0) => return,
        Ok(records) => format!(
            "the export leaves out {} created with `dhlrs record`",
            counted(records, "record")
        ),
        Err(cause) => {
            format!(
                "the export leaves out any records created with `dhlrs record`; they could not be counted: {cause}"
            )
        }
    };
    let hint = format!("`dhlrs record show '{address}' --json` prints the records");
    remark("records_left_out", &message, &hint, json);
}

fn remark_table(changes: &TableChanges, json: bool) {
    if changes.guarded > 0 {
        let message = format!(
            "an apostrophe was put before {} that a spreadsheet would interpret as a formula",
            counted(changes.guarded, "text")
        );
        remark(
            "formula_guarded",
            &message,
            "`dhlrs import` removes it",
            json,
        );
    }
    if changes.pointed > 0 {
        let message = format!(
            "the decimal point is kept in {}; a spreadsheet with decimal commas may read the point as a thousands separator, or the text as a date",
            counted(changes.pointed, "text")
        );
        remark(
            "point_kept",
            &message,
            "--decimal-comma applies only to numbers: `dhlrs import --types auto` stores cells as numbers",
            json,
        );
    }
    if changes.attributes > 0 {
        let message = format!(
            "the table leaves out {}",
            counted(changes.attributes, "attribute")
        );
        remark(
            "attributes_left_out",
            &message,
            "JSON with --typed keeps attributes",
            json,
        );
    }
}

// Describes the data that the output format dropped or had to convert.
pub(super) fn loss_lines(losses: &Losses, json: bool) -> Vec<String> {
    let Losses {
        attributes,
        resolvers,
        values,
        characters,
        first,
    } = losses;
    let (changes, left_out): (Vec<&Loss>, Vec<&Loss>) =
        first.iter().partition(|loss| loss.kind.is_change());
    if json {
        let counts = format!(
            r#""left_out":{{"attributes":{attributes},"resolvers":{resolvers},"types":{values},"characters":{characters}}}"#
        );
        let changes: Vec<String> = (changes.iter())
            .map(|loss| text_to_json(&loss.to_string()))
            .collect();
        return match (losses.is_empty(), changes.is_empty()) {
            (true, _) => Vec::new(),
            (false, true) => vec![format!("{{{counts}}}")],
            (false, false) => vec![format!(r#"{{{counts},"changed":[{}]}}"#, changes.join(","))],
        };
    }
    let mut lines = Vec::new();
    if attributes + resolvers + values > 0 {
        let first = left_out
            .first()
            .map_or_else(String::new, |loss| format!(" (first {loss})"));
        lines.push(format!(
            "left out: {}, {}, the type of {}{first}; --typed keeps them",
            counted(*attributes, "attribute"),
            counted(*resolvers, "resolver"),
            counted(*values, "value"),
        ));
    }
    for kind in [
        LossKind::Keyed,
        LossKind::Unkeyed,
        LossKind::Element,
        LossKind::Label,
        LossKind::Space,
    ] {
        let mut of_kind = changes.iter().filter(|loss| loss.kind == kind);
        let Some(first) = of_kind.next() else {
            continue;
        };
        let more = match of_kind.count() {
            0 => String::new(),
            more => format!(" (and {more} more)"),
        };
        let remedy = match kind {
            LossKind::Keyed => "; to export it as a list, add --key FIELD",
            LossKind::Unkeyed => "; so --key writes the parent bag as an object, not as a list",
            _ => "",
        };
        lines.push(format!("changed: {first}{more}{remedy}"));
    }
    lines
}
