//! `import`: a file as batches that are merged, one after the other.

use std::{
    fs::File,
    io::{self, Read},
    path::Path as FilePath,
    sync::Arc,
};

use dhlrs::{StoreHandle, builders::WriteBuilder};
use dhlrs_bag::{
    Attributes, Edit, GuardedEdit, Label, Name, Value,
    formats::{
        CsvReader, FormatError, FormatErrorKind, JsonLines, PlainJsonReader, ReadNotes,
        ReadSetting, TextEncoding, TypedJsonReader, Utf8Reader, XmlReader, XmlRoot,
    },
};
use dhlrs_path::Path;
use dhlrs_wire::View;
use tokio::sync::mpsc;

use crate::{
    Exit, Failure, FailureKind,
    client::Client,
    command::{ImportArgs, ImportFormat},
    interchange::Batch,
    output::Output,
    program::broke_off,
    progress::progress_bar,
    render::counted,
};

mod cell;
pub(super) mod comparing;
mod cutting;

mod displaced;
mod document;
mod doubts;
mod form;
mod odd_rows;
mod report;
mod table;
mod toml;
mod yaml;
mod yaml_scalar;

use super::export::{ROOT_NAME, root_name};
use comparing::Held;
use cutting::{Cutter, whole_value};
use doubts::Doubts;
use report::{Report, Skipped};
use table::Table;

/// Batches that are read ahead of the one that is being written.
const BATCHES_AHEAD_MAX: usize = 2;

/// Lists of a document of which the store is asked whether it has them, for a note.
const LISTS_ASKED_MAX: usize = 8;

/// Whether the file can be read at all.
pub(super) fn check(args: &ImportArgs) -> Result<(), Failure> {
    open(&args.file).map(drop)
}

pub(super) async fn import(
    client: &Client,
    args: ImportArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let address = client.address(&args.target);
    let (input, bytes) = open(&args.file)?;
    let bar = progress_bar(bytes);
    let input = bar.wrap_read(input);
    let args = Arc::new(args);
    let compares = args.replace || args.if_missing || args.dry_run;
    let mut import = Import {
        args: &args,
        held: compares.then(|| Held::new(address.path())),
        store: client.store(&args.target.store),
        path: address.path().clone(),
        client,
        report: Report::default(),
        lists: 0,
        records_there: 0,
    };
    let (to_writer, mut pieces) = mpsc::channel(BATCHES_AHEAD_MAX);
    let file = args.file.display().to_string();
    let root_name = root_name(&address);
    let reader = tokio::task::spawn_blocking({
        let args = Arc::clone(&args);
        move || {
            let mut doubts = Doubts::default();
            let read = read(&args, input, &to_writer, &root_name, &mut doubts);
            // If nobody takes the pieces any more, the writer knows why.
            let _ = to_writer.blocking_send(Piece::Doubts(doubts));
            read
        }
    });
    let written = async {
        while let Some(piece) = pieces.recv().await {
            import.piece(piece).await?;
        }
        Ok(())
    }
    .await;
    // The reader ends when nobody takes its pieces.
    drop(pieces);
    let read = reader.await;
    bar.finish_and_clear();
    import.report.remarks(json);
    let before = |failure: Failure, nodes: u64| match nodes {
        _ if nodes == 0 || compares => failure,
        _ => failure.at(format_args!(
            "after {} had been imported",
            counted(nodes, "node")
        )),
    };
    written.map_err(|failure: Failure| before(failure, import.report.nodes))?;
    match read {
        Ok(Ok(())) => {}
        Ok(Err(cause)) => {
            return Err(before(import_failure(cause).at(file), import.report.nodes));
        }
        Err(cause) => {
            return Err(broke_off(&format!("reading {file}"), &cause));
        }
    }
    if let Some(held) = import.held.take() {
        // Otherwise the stored bag nodes would be removed in the place of the skipped ones.
        if args.replace && import.report.skipped.nodes > 0 {
            return Err(import.report.nothing_replaced());
        }
        import.compare(&held, json, out).await?;
    }
    import.report.finish(&address, json, out)
}

/// What the reader hands to the writer.
enum Piece {
    Batch(Batch),
    Value(Value),
    Attributes(Attributes),
    /// Rows that no node takes, with what is in them.
    Skipped(Skipped),
    /// What else differs from the file.
    Notes(ReadNotes),
    /// A list of numbered records has ended, and the next one begins.
    List {
        records: u64,
        /// The labels from the top down to the list.
        next: Option<Vec<Label>>,
    },
    /// The text is UTF-8, though it declares this encoding.
    Misdeclared(TextEncoding),
    /// Places that may have been meant in another way.
    Doubts(Doubts),
}

struct Import<'a> {
    args: &'a ImportArgs,
    /// The file so far. `None`: each piece is written at once.
    held: Option<Held>,
    store: StoreHandle,
    path: Path<'static>,
    client: &'a Client,
    report: Report,
    lists: usize,
    // How many records the present list has in the store already.
    records_there: u64,
}

impl Import<'_> {
    async fn piece(&mut self, piece: Piece) -> Result<(), Failure> {
        let path = self
            .held
            .as_ref()
            .map_or(&self.path, |held| &held.top)
            .clone();
        match piece {
            Piece::Batch(batch) => {
                let (rows, relabelled) = (batch.rows, &mut self.report.relabelled);
                let branch = relabelled.branch(self.client, &self.store, &self.path, batch);
                let branch = branch.await?;
                let refused = self.write(Edit::Merge { path, branch }).await?;
                self.report.nodes += rows.saturating_sub(refused);
            }
            Piece::Value(value) => {
                let refused = self.write(whole_value(path, value)).await?;
                self.report.nodes += 1_u64.saturating_sub(refused);
            }
            Piece::Attributes(attributes) => {
                self.write(Edit::SetAttributes { path, attributes }).await?;
            }
            Piece::Skipped(skipped) => self.report.skipped.add(skipped),
            Piece::Notes(notes) => self.report.notes = notes,
            Piece::List { records, next } => {
                self.report.laid_over += records.min(self.records_there);
                if records > 0 && self.report.numbers_in_replica.is_none() {
                    // Only a replica has this tree.
                    let policies = self.store.policies().timeout(self.client.timeout());
                    self.report.numbers_in_replica = Some(policies.await.is_ok());
                }
                self.records_there = match next {
                    Some(list) if !self.args.replace => self.records(&list).await,
                    _ => 0,
                };
            }
            Piece::Misdeclared(encoding) => self.report.misdeclared = Some(encoding),
            Piece::Doubts(doubts) => self.report.doubts = doubts,
        }
        Ok(())
    }

    // How many numbered records a list has in the store. If that cannot be read, the import may still be allowed.
    async fn records(&mut self, list: &[Label]) -> u64 {
        self.lists += 1;
        let path = (list.iter()).try_fold(self.path.clone(), |path, label| path.child(label));
        let Some((path, first)) = path
            .ok()
            .and_then(|path| path.child("0").ok().map(|first| (path, first)))
        else {
            return 0;
        };
        if self.lists > LISTS_ASKED_MAX {
            return 0;
        }
        let get = |path| {
            let get = self.store.get(path).view(View::Stored);
            get.timeout(self.client.timeout()).into_future()
        };
        match get(first).await {
            Ok(Some(record)) if record.value().is_none() => {
                let list = get(path).await.ok().flatten();
                list.map_or(0, |list| list.row.children)
            }
            _ => 0,
        }
    }

    // How many nodes were refused.
    async fn write(&mut self, edit: Edit) -> Result<u64, Failure> {
        match &mut self.held {
            Some(held) => held.push(edit).map(|()| 0),
            None => {
                self.send(self.store.batch(vec![GuardedEdit::from(edit)]))
                    .await
            }
        }
    }

    // How many nodes were refused.
    async fn send(&mut self, mut write: WriteBuilder) -> Result<u64, Failure> {
        if let Some(reason) = &self.args.reason {
            write = write.reason(reason.as_str());
        }
        let written = write
            .timeout(self.client.timeout())
            .await
            .map_err(|cause| match Failure::from(cause) {
                failure if failure.kind().exit() >= Exit::Unreachable => failure.hint(
                    "run the import again when the node is there: bag nodes that are already imported are merged, not duplicated",
                ),
                failure => failure,
            })?;
        let refused = written.skipped;
        self.report.written(&written);
        Ok(refused)
    }
}

type Input = Box<dyn Read + Send>;

fn read(
    args: &ImportArgs,
    input: impl Read,
    to_writer: &mpsc::Sender<Piece>,
    root_name: &str,
    doubts: &mut Doubts,
) -> Result<(), FormatError> {
    let key = args.key.clone();
    let mut cutter = Cutter::new(to_writer);
    if key.is_none() && !args.typed {
        cutter = cutter.telling_lists();
    }
    let mut text = Utf8Reader::new(input, args.encoding);
    let form = form::form(args, text.beginning().map_err(FormatError::io)?)?;
    // A failed download must not empty the bag. Without `--replace`, an empty log is an empty list.
    if args.replace
        && text
            .beginning()
            .map_err(FormatError::io)?
            .trim_ascii()
            .is_empty()
    {
        return Err(FormatError::new(
            FormatErrorKind::Refused,
            "the file is empty",
        ));
    }
    if !args.types.is_empty() && !matches!(form, ImportFormat::Csv | ImportFormat::Tsv) {
        let detail = "--types is for tables, and this file has another form";
        return Err(FormatError::new(FormatErrorKind::Syntax, detail));
    }
    match form {
        ImportFormat::Xml => {
            let mut reader = XmlReader::new(text, XmlRoot::Bag, key);
            cutter.cut(reader.by_ref())?;
            // An export calls the root element as its node, unless the node says another name.
            let name = reader.root_name().filter(|name| *name != root_name);
            let named = name.and_then(|name| Some((Name::new(ROOT_NAME).ok()?, Value::from(name))));
            let named = named.map(|own| Piece::Attributes(Attributes::from_iter([own])));
            let misdeclared = reader.input().overruled().map(Piece::Misdeclared);
            let notes = [Piece::Notes(*reader.notes())];
            for piece in named.into_iter().chain(misdeclared).chain(notes) {
                // If nobody takes the pieces any more, the writer knows why.
                let _ = to_writer.blocking_send(piece);
            }
            Ok(())
        }
        ImportFormat::Csv | ImportFormat::Tsv => {
            let mut reader = CsvReader::of_text(text, key);
            let tab = (form == ImportFormat::Tsv).then_some(b'\t');
            if let Some(separator) = args.delimiter.or(tab) {
                reader = reader.separated_by(separator);
            }
            if let Some(line) = args.header_line {
                reader = reader.header_on_line(line);
            }
            cutter.cut(Table::new(reader, args, doubts))
        }
        _ if args.typed => cutter.cut(TypedJsonReader::new(text)),
        ImportFormat::Yaml => {
            let text = document::whole_text(text)?;
            match yaml::read(&text, key.as_deref(), args.keep_tags, doubts) {
                Ok((document, top)) => cutter.cut(document.items(top, key)?),
                // The YAML parser refuses the surrogate pairs of JSON.
                Err(_) if serde_json::from_str::<serde_json::Value>(&text).is_ok() => {
                    cutter.cut(PlainJsonReader::new(text.as_bytes(), key))
                }
                Err(cause) => Err(cause),
            }
        }
        ImportFormat::Toml => {
            let text = document::whole_text(text)?;
            let (document, top) = toml::read(&text, doubts)
                .map_err(|cause| form::of_other_assignments(args, &text, cause))?;
            cutter.cut(document.items(top, key)?)
        }
        ImportFormat::Jsonl => cutter.cut(PlainJsonReader::new(JsonLines::new(text), key)),
        ImportFormat::Json => cutter.cut(PlainJsonReader::new(text, key)),
    }
}

// The input, and how long it is if that is known.
fn open(path: &FilePath) -> Result<(Input, Option<u64>), Failure> {
    if path == FilePath::new("-") {
        return Ok((Box::new(io::stdin()), None));
    }
    let cannot = |cause: io::Error| {
        Failure::new(FailureKind::File, format!("cannot be read: {cause}"))
            .at(path.display())
            .hint("name a JSON, YAML, TOML, CSV or XML file that you may read, or - for standard input")
            .caused_by(cause)
    };
    let file = File::open(path).map_err(cannot)?;
    let facts = file.metadata().map_err(cannot)?;
    if facts.is_dir() {
        return Err(cannot(io::ErrorKind::IsADirectory.into()));
    }
    Ok((Box::new(file), facts.is_file().then_some(facts.len())))
}

/// What is wrong with a file, and what to do about it.
pub(crate) fn import_failure(cause: FormatError) -> Failure {
    let hint = match (cause.setting(), cause.kind()) {
        (Some(ReadSetting::Encoding), _) => {
            "save the file in UTF-8, or name its encoding: --encoding windows-1252, utf-16le, shift_jis, …"
        }
        (Some(ReadSetting::Separator), _) => "set the column separator: --delimiter ';'",
        (Some(ReadSetting::HeaderLine), FormatErrorKind::MissingKey) => {
            "if a title stands above the header, name the line of the header with --header-line N; else choose another --key"
        }
        (Some(ReadSetting::HeaderLine), _) => {
            "correct the file there: a cell with a separator in it needs quotes. If another line names the columns, add \
             --header-line N; if the columns have another separator, add --delimiter"
        }
        (_, kind) => hint_for(kind),
    };
    Failure::new(FailureKind::BadInput, cause.to_string())
        .hint(format!(
            "{hint}; then import the file again: bag nodes that are already there are merged"
        ))
        .caused_by(cause)
}

fn hint_for(kind: FormatErrorKind) -> &'static str {
    match kind {
        FormatErrorKind::Io => "can the file be read to its end?",
        FormatErrorKind::Syntax => {
            "correct the file there; if it has another format, add --format json, jsonl, yaml, toml, csv, tsv or xml"
        }
        FormatErrorKind::MissingKey | FormatErrorKind::DuplicateKey => {
            "choose a --key that each record of a list has, with a different value in each; without --key, the labels are 0, 1, 2, …"
        }
        FormatErrorKind::DuplicateLabel => {
            "the labels of a bag are unique: rename one of the two, or remove it from the file"
        }
        FormatErrorKind::BadNumber => {
            "write the number as a string, or {\"$dec\":\"…\"} with --typed"
        }
        FormatErrorKind::BadValue => "correct the file there, or --types",
        FormatErrorKind::BadShape => {
            "--typed reads what `dhlrs export --typed` wrote; without it any JSON is read"
        }
        FormatErrorKind::BadLabel => {
            "each column needs a name, and each node a label, of 1 to 255 bytes without control characters"
        }
        _ => "correct the file there",
    }
}
