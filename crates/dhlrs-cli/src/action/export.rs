//! `export`: a branch at one revision, page by page.

mod table;

use std::io::{self, Read, Seek, SeekFrom, Write};

use dhlrs::{RowStream, builders::ReadBuilder};
use dhlrs_bag::{
    Row, Value,
    formats::{
        JsonDocumentWriter, Loss, LossKind, Losses, PlainJsonWriter, TypedJsonWriter, XmlForm,
        XmlWriter, text_to_json,
    },
};
use dhlrs_path::{Address, DEPTH_MAX, Path, Step};
use dhlrs_reducer::FieldRecords;
use dhlrs_wire::{ReadRow, RefusalKind, View};
use tempfile::SpooledTempFile;

use self::table::{Style, TableChanges, TableWriter};
use crate::{
    Exit, Failure, FailureKind, StoreTarget,
    client::Client,
    command::{ExportArgs, ExportFormat},
    output::{Output, WholeFile, file_failure, is_stdout, stdout_failure},
    program::{note, remark},
    refusal::OTHER_VERSION_HINT,
    render::counted,
};

/// What is kept in memory of a list until its end is known; the rest waits in a temporary file.
const SPOOL_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Refuses options that the format has no use for.
pub(super) fn check(args: &ExportArgs) -> Result<(), Failure> {
    let is_table = args.format == ExportFormat::Csv;
    let (message, hint) = match is_table {
        true if args.typed => (
            "a table has no room for types",
            "leave out --typed, or --format csv",
        ),
        false if args.delimiter.is_some() || args.decimal_comma => (
            "--delimiter and --decimal-comma are for tables",
            "add --format csv",
        ),
        _ => return Ok(()),
    };
    Err(Failure::new(FailureKind::Usage, message).hint(hint))
}

pub(super) async fn export(
    client: &Client,
    args: ExportArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let read = client
        .store(&args.target.store)
        .read(address.path().clone())
        .depth(u16::try_from(DEPTH_MAX).unwrap_or(u16::MAX))
        .view(View::Stored)
        .timeout(client.timeout());
    let mut rows = args.at.into_iter().fold(read, ReadBuilder::at).await?;
    let top = rows.next().await?.ok_or_else(|| {
        Failure::new(FailureKind::Missing, format!("{address}: there is nothing"))
            .hint("`dhlrs ls ADDRESS` of the bag above shows what is there")
    })?;
    let mut rows = ExportedRows {
        attachments: top.attributes.get("blob").is_some().into(),
        rows,
    };
    let form = match (args.format, args.typed) {
        (ExportFormat::Json, false) => Form::PlainJson {
            key: args.key.clone(),
        },
        (ExportFormat::Csv, _) if top.value.is_some() => {
            let message = format!("{address} is one value, and a table needs a bag of records");
            return Err(Failure::new(FailureKind::Usage, message).hint("export the bag above it"));
        }
        (ExportFormat::Csv, _) => Form::Table(Style::of(&args)),
        (ExportFormat::Json, true) => Form::TypedJson,
        (ExportFormat::Xml, _) if args.key.is_some() => {
            return Err(Failure::new(
                FailureKind::Usage,
                "--key is for JSON: in XML an element has the name that it was imported with",
            )
            .hint("leave --key out, or --format xml"));
        }
        (ExportFormat::Xml, typed) => Form::Xml {
            form: if typed {
                XmlForm::Typed
            } else {
                XmlForm::Plain
            },
            root: match top.attributes.get(ROOT_NAME).and_then(Value::as_text) {
                Some(name) => name.to_owned(),
                None => root_name(&address),
            },
        },
    };
    let losses = match args.output.as_ref().filter(|path| !is_stdout(path)) {
        Some(path) => {
            let mut file = WholeFile::create(path)?;
            let draft = file.draft().to_owned();
            let losses = document(&top, &mut rows, &form, file.out())
                .await
                .map_err(|broken| match broken {
                    Broken::Read(failure) => {
                        failure.at(format_args!("{} is left incomplete", draft.display()))
                    }
                    Broken::Write(cause) => file_failure(&draft, cause),
                })?;
            file.finish()?;
            losses
        }
        None => document(&top, &mut rows, &form, out)
            .await
            .map_err(|broken| match broken {
                Broken::Read(failure) => failure.at("the output is left incomplete"),
                Broken::Write(cause) => stdout_failure(cause),
            })?,
    };
    match losses {
        Lost::Nothing => {}
        Lost::OfDocument(losses) => loss_lines(&losses, json).iter().for_each(|line| note(line)),
        Lost::OfTable(changes) => changes.tell(json),
    }
    remark_name(&args, json);
    if args.typed && rows.attachments > 0 {
        remark(
            "attachments_left_out",
            &format!(
                "the export names {}, without the content",
                counted(rows.attachments, "attachment")
            ),
            "`dhlrs backup` copies attachments too",
            json,
        );
    }
    if address.path().is_root() {
        remark_records(client, &args.target.store, json).await;
    }
    Ok(Exit::Done)
}

/// Says so if the name of the file suggests another format.
fn remark_name(args: &ExportArgs, json: bool) -> Option<()> {
    let file = args.output.as_ref()?;
    let (written, own) = match args.format {
        ExportFormat::Json => ("JSON", "json"),
        ExportFormat::Xml => ("XML", "xml"),
        ExportFormat::Csv if args.delimiter == Some(b'\t') => ("CSV with tabs", "tsv"),
        ExportFormat::Csv => ("CSV", "csv"),
    };
    let ending = file.extension()?.to_string_lossy().to_ascii_lowercase();
    let hint = match ending.as_str() {
        ending if ending == own => return None,
        "json" => "--format json writes JSON",
        "xml" => "--format xml writes XML",
        "csv" => "--format csv writes a table with commas",
        "tsv" | "tab" => "--format csv --delimiter tab writes a table with tabs",
        "xlsx" | "xls" | "ods" => {
            "no --format writes a workbook; spreadsheets open a .csv file of --format csv"
        }
        "yaml" | "yml" | "toml" | "ini" | "jsonl" | "ndjson" => "--format is json, xml or csv",
        _ => return None,
    };
    let message = format!(
        "{} contains {written}, although its name suggests another format",
        file.display()
    );
    remark("output_name", &message, hint, json);
    Some(())
}

/// Says so if the store has data of `dhlrs record`, which is not in its tree.
async fn remark_records(client: &Client, target: &StoreTarget, json: bool) {
    let store = client.store(target);
    let records = store.get(Path::ROOT).reduced_by(FieldRecords::VIEW);
    let message = match records.timeout(client.timeout()).await {
        Ok(Some(top)) if top.row.children > 0 => format!(
            "the export leaves out {} of `dhlrs record`",
            counted(top.row.children, "record")
        ),
        Ok(_) => return,
        // Only a replicated store has records.
        Err(cause) if cause.refusal() == Some(RefusalKind::Unsupported) => return,
        Err(cause) => {
            format!("the export leaves out the data of `dhlrs record`, if there is any ({cause})")
        }
    };
    let address = store.address();
    let hint = format!("`dhlrs record show '{address}' --json` prints the records");
    remark("records_left_out", &message, &hint, json);
}

/// The attribute in which an import keeps the name of the root element, where it is not [`root_name`].
pub(super) const ROOT_NAME: &str = "_tag";

/// What the root element is called for want of another name: as the node that it is exported from.
pub(super) fn root_name(address: &Address) -> String {
    match address.path().steps().next_back() {
        Some(Step::Label(label)) => label.into_owned(),
        _ => address.store().store().to_string(),
    }
}

/// What ended a document before its end.
enum Broken {
    Read(Failure),
    Write(std::io::Error),
}

impl From<std::io::Error> for Broken {
    fn from(cause: std::io::Error) -> Self {
        Self::Write(cause)
    }
}

/// What is written.
enum Form {
    PlainJson { key: Option<String> },
    TypedJson,
    Xml { form: XmlForm, root: String },
    Table(Style),
}

/// The differences between the output and the tree.
enum Lost {
    Nothing,
    OfDocument(Losses),
    OfTable(TableChanges),
}

struct ExportedRows {
    rows: RowStream,
    /// The rows so far that name an attachment.
    attachments: u64,
}

async fn document<W: Write + Send>(
    top: &ReadRow,
    rows: &mut ExportedRows,
    form: &Form,
    mut out: W,
) -> Result<Lost, Broken> {
    let attributes = &top.attributes;
    let losses = match (&top.value, form) {
        (_, Form::Table(style)) => {
            let spool = Spool(SpooledTempFile::new(SPOOL_BYTES_MAX));
            let mut table = TableWriter::new(style.clone(), spool);
            while let Some(row) = next(rows).await? {
                table.row(&row)?;
            }
            Lost::OfTable(table.finish(&mut out)?)
        }
        (Some(value), Form::TypedJson) => {
            TypedJsonWriter::value(&mut out, value, attributes)?;
            Lost::Nothing
        }
        (Some(value), Form::PlainJson { .. }) => {
            Lost::OfDocument(PlainJsonWriter::value(&mut out, value, attributes)?)
        }
        (Some(value), Form::Xml { form, root }) => {
            Lost::OfDocument(XmlWriter::value(&mut out, *form, root, value, attributes)?)
        }
        (None, Form::TypedJson) => {
            let mut bag = TypedJsonWriter::begin(&mut out)?;
            while let Some(row) = next(rows).await? {
                bag.row(&row)?;
            }
            bag.finish(attributes)?;
            Lost::Nothing
        }
        (None, Form::PlainJson { key }) => {
            let spool = Spool(SpooledTempFile::new(SPOOL_BYTES_MAX));
            let mut bag = JsonDocumentWriter::new(&mut out, spool, key.clone()).of(attributes);
            while let Some(row) = next(rows).await? {
                bag.row(&row)?;
            }
            Lost::OfDocument(bag.finish(attributes)?.1)
        }
        (None, Form::Xml { form, root }) => {
            let mut bag = XmlWriter::begin(&mut out, *form, root, attributes)?;
            while let Some(row) = next(rows).await? {
                bag.row(&row)?;
            }
            Lost::OfDocument(bag.finish()?.1)
        }
    };
    out.flush()?;
    Ok(losses)
}

/// A temporary file whose errors say that it is one.
struct Spool(SpooledTempFile);

impl Spool {
    fn named(cause: io::Error) -> io::Error {
        let place = std::env::temp_dir();
        let text = format!("a temporary file in {}: {cause}", place.display());
        io::Error::new(cause.kind(), text)
    }
}

impl Read for Spool {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(Self::named)
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map_err(Self::named)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(Self::named)
    }
}

impl Seek for Spool {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to).map_err(Self::named)
    }
}

async fn next(rows: &mut ExportedRows) -> Result<Option<Row>, Broken> {
    match rows.rows.next().await {
        Ok(None) => Ok(None),
        Ok(Some(row)) => {
            rows.attachments += u64::from(row.attributes.get("blob").is_some());
            branch_row(row).map(Some).map_err(Broken::Read)
        }
        Err(cause) => Err(Broken::Read(cause.into())),
    }
}

/// Begins a bag as plain JSON.
pub(super) fn plain_bag<W: Write>(out: W) -> Result<PlainJsonWriter<W>, Failure> {
    PlainJsonWriter::begin(out).map_err(stdout_failure)
}

/// A row of a read, as one of what is inside the addressed bag.
pub(super) fn branch_row(row: ReadRow) -> Result<Row, Failure> {
    row.into_branch_row().map_err(|cause| {
        Failure::new(
            FailureKind::Bug,
            format!("the node sent an invalid label: {cause}"),
        )
        .hint(OTHER_VERSION_HINT)
        .caused_by(cause)
    })
}

// What a document has no room for, and what it spells in another way than the tree.
fn loss_lines(losses: &Losses, json: bool) -> Vec<String> {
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
    if attributes + resolvers + values + characters > 0 {
        let spelled = match characters {
            0 => String::new(),
            _ => format!(", characters of {}", counted(*characters, "text")),
        };
        let first = left_out
            .first()
            .map_or_else(String::new, |loss| format!(" (first {loss})"));
        lines.push(format!(
            "left out: {}, {}, the type of {}{spelled}{first}; --typed keeps them",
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
            LossKind::Keyed => "; --key FIELD writes a list",
            LossKind::Unkeyed => "; so --key writes the bag around it as an object, not as a list",
            _ => "",
        };
        lines.push(format!("changed: {first}{more}{remedy}"));
    }
    lines
}
