//! `import`: reads a file into a bag.

use std::fs::File;
use std::io;
use std::path::Path as FilePath;

use dhlrs::files::{Import, ImportReport, SKIPPED_REASONS_MAX};
use dhlrs_bag::formats::{ReadNotes, text_to_json};
use dhlrs_path::Address;

use crate::client::Client;
use crate::command::ImportArgs;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::Output;
use crate::output::notes::{note, remark};
use crate::output::progress::{follow_bytes, progress_bar};
use crate::render::{counted, planned_line, remark_note};
use crate::write::attach::unreadable;

/// Checks that the file is readable before connecting to a node.
pub(crate) fn check(args: &ImportArgs) -> Result<(), Failure> {
    size(&args.file).map(drop)
}

pub(crate) async fn import(
    client: &Client,
    args: ImportArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let store = client.store(&args.target.store);
    let bar = progress_bar(size(&args.file)?);
    let import = Import::new(&store, &args.target.path)
        .timeout(client.timeout())
        .progress(follow_bytes(&bar))
        .on_note({
            let bar = bar.clone();
            move |note| {
                bar.finish_and_clear();
                remark_note(note, json);
            }
        });
    let import = with_options(import, &args);
    let report = if is_stdin(&args.file) {
        import.file_name(&args.file).read(io::stdin()).await
    } else {
        import.read_file(&args.file).await
    };
    bar.finish_and_clear();
    print(&report?, &client.address(&args.target), json, out)
}

fn with_options(mut import: Import, args: &ImportArgs) -> Import {
    if let Some(format) = args.format {
        import = import.format(format.into());
    }
    for (column, wanted) in args.types.iter().flat_map(|types| &types.named) {
        import = import.column_type(column, *wanted);
    }
    if args.types.iter().any(|types| types.detects) {
        import = import.detect_types();
    }
    if args.typed {
        import = import.typed();
    }
    if args.keep_tags {
        import = import.keep_tags();
    }
    if args.decimal_comma {
        import = import.decimal_comma();
    }
    if args.replace {
        import = import.replace();
    }
    if args.if_missing {
        import = import.if_missing();
    }
    if args.dry_run {
        import = import.dry_run();
    }
    if let Some(key) = &args.key {
        import = import.key(key);
    }
    if let Some(reason) = &args.reason {
        import = import.reason(reason);
    }
    if let Some(encoding) = args.encoding {
        import = import.encoding(encoding);
    }
    if let Some(delimiter) = args.delimiter {
        import = import.delimiter(delimiter);
    }
    if let Some(header_line) = args.header_line {
        import = import.header_line(header_line);
    }
    if let Some(revision) = args.if_unchanged_since {
        import = import.replace_if_unchanged_since(revision);
    }
    import
}

fn is_stdin(path: &FilePath) -> bool {
    path == FilePath::new("-")
}

// Checks that the input is readable, and returns its length if known.
fn size(path: &FilePath) -> Result<Option<u64>, Failure> {
    if is_stdin(path) {
        return Ok(None);
    }
    let hint =
        "specify a JSON, YAML, TOML, CSV or XML file that is readable, or - for standard input";
    let cannot = |cause: io::Error| unreadable(path, cause).hint(hint);
    let facts = path.metadata().map_err(cannot)?;
    if facts.is_dir() {
        return Err(cannot(io::ErrorKind::IsADirectory.into()));
    }
    // Opening a named pipe would consume its writer.
    if facts.is_file() {
        File::open(path).map_err(cannot)?;
    }
    Ok(facts.is_file().then_some(facts.len()))
}

fn print(
    report: &ImportReport,
    address: &Address,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let (nodes, skipped) = (report.nodes, report.skipped.nodes);
    if let Some(changes) = &report.planned {
        for change in changes {
            out.line(&planned_line(change, json))?;
        }
        out.flush()?;
        let message = format!(
            "the import would make {}",
            counted(changes.len() as u64, "change")
        );
        remark("dry_run", &message, "nothing was written", json);
    } else if json {
        let address = text_to_json(&address.to_string());
        let first: Vec<String> = report
            .skipped
            .first
            .iter()
            .map(|why| text_to_json(why))
            .collect();
        let at = report.revision.map_or_else(String::new, |at| {
            format!(
                r#","revision":{},"incarnation":"{}""#,
                at.number, at.incarnation
            )
        });
        out.line(&format!(
                r#"{{"address":{address},"nodes":{nodes},"skipped":{skipped},"first_skipped":[{}],"kept_as_text":{},"comments":{}{at}}}"#,
                first.join(","),
                report.xml.kept_as_text,
                report.xml.comments,
            ))?;
    } else {
        let at = report
            .revision
            .map_or_else(String::new, |at| format!(", revision {}", at.number));
        out.line(&format!("{} imported{at}", counted(nodes, "node")))?;
        if report.removed > 0 {
            note(&format!(
                "removed: {} that the file does not have",
                counted(report.removed, "node")
            ));
        }
        note_lines(&report.xml).iter().for_each(|line| note(line));
    }
    if skipped == 0 {
        return Ok(Exit::Done);
    }
    if !json {
        for why in &report.skipped.first {
            note(&format!("skipped: {why}"));
        }
        let more = skipped.saturating_sub(SKIPPED_REASONS_MAX as u64);
        if more > 0 && report.skipped.first.len() >= SKIPPED_REASONS_MAX {
            note(&format!("skipped: and {more} more"));
        }
    }
    out.flush()?;
    Err(Failure::new(
            FailureKind::CheckFailed,
            match skipped {
                1 => "1 bag node was skipped".to_owned(),
                many => format!("{many} bag nodes were skipped"),
            },
        )
        .hint("correct them in the file, or remove conflicting bag nodes with `dhlrs rm`; then import the file again: bag nodes that are already there are merged"))
}

// Describes how the imported tree differs from the file, apart from skipped bag nodes.
fn note_lines(notes: &ReadNotes) -> Vec<String> {
    let said = [
        (
            notes.kept_as_text,
            "kept as text",
            "calendar date or time of day, for which there is no type",
            "calendar dates and times of day, for which there is no type",
        ),
        (
            notes.comments,
            "left out",
            "comment, processing instruction or document type",
            "comments, processing instructions and document types",
        ),
        (
            notes.spaces,
            "left out",
            "stretch of whitespace between XML elements, before any text in the parent element",
            "stretches of whitespace between XML elements, before any text in the parent element",
        ),
    ];
    (said.into_iter().filter(|(count, ..)| *count > 0))
        .map(|(count, done, one, many)| {
            format!("{done}: {count} {}", if count == 1 { one } else { many })
        })
        .collect()
}
