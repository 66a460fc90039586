//! Writes a file as batches that are merged, one after the other.

use std::io::{self, Read};
use std::sync::Arc;

use dhlrs_bag::{Attributes, Edit, GuardedEdit, marks};
use dhlrs_node::{StoreHandle, WriteBuilder};
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, View};
use tokio::sync::mpsc;

use super::alignment::{Aligner, Part, PlainForm};
use super::batch::Batch;
use super::comparison::Held;
use super::reading::{Piece, read};
use super::report::{Findings, ImportReport};
use super::{Import, ImportOptions};
use crate::error::{FileError, FileErrorKind};
use crate::expiry::ExpiryReader;
use crate::export::root_name;
use crate::note::ambiguities::Doubts;
use crate::note::counted;
use crate::progress::Progress;

/// The maximum number of batches that are read ahead of the batch being written.
const BATCHES_AHEAD_MAX: usize = 2;

pub(super) async fn import(
    import: Import,
    input: Box<dyn Read + Send>,
) -> Result<ImportReport, FileError> {
    let Import {
        store,
        path,
        options,
        progress,
        mut notes,
    } = import;
    let address = store.address().clone().at(path?);
    let input = CountingReader { input, progress };
    let options = Arc::new(options);
    let compares = options.replace || options.if_missing || options.dry_run;
    let mut writer = Writer {
        options: &options,
        held: compares.then(|| Held::new(address.path())),
        path: in_labels(&store, address.path(), &options).await,
        store,
        report: ImportReport::default(),
        findings: Findings::default(),
        expiry: ExpiryReader::default(),
        form: None,
        aligner: None,
    };
    let (to_writer, mut pieces) = mpsc::channel(BATCHES_AHEAD_MAX);
    let file = options
        .file
        .as_ref()
        .map_or("the input".into(), |file| file.to_string_lossy());
    let root_name = root_name(&address);
    let reader = tokio::task::spawn_blocking({
        let options = Arc::clone(&options);
        move || {
            let mut doubts = Doubts::default();
            let read = read(&options, input, &to_writer, &root_name, &mut doubts);
            // Ignore a failed send: a writer task that has stopped receiving already has an error to report.
            let _ = to_writer.blocking_send(Piece::Doubts(doubts));
            read
        }
    });
    let written = async {
        while let Some(piece) = pieces.recv().await {
            writer.piece(piece).await?;
        }
        Ok(())
    }
    .await;
    // Dropping the receiver stops the reader.
    drop(pieces);
    let read = reader.await;
    for note in std::mem::take(&mut writer.findings).into_notes() {
        notes.add(note);
    }
    if let Some(aligner) = writer.aligner.take().filter(|_| written.is_ok()) {
        aligner
            .notes()
            .await
            .into_iter()
            .for_each(|note| notes.add(note));
    }
    let before = |error: FileError, nodes: u64| match nodes {
        _ if nodes == 0 || compares => error,
        _ => error.at(format_args!(
            "after {} had been imported",
            counted(nodes, "node")
        )),
    };
    written.map_err(|error: FileError| before(error, writer.report.nodes))?;
    match read {
        Ok(Ok(())) => {}
        Ok(Err(cause)) => {
            return Err(before(FileError::from(cause).at(file), writer.report.nodes));
        }
        Err(cause) => {
            return Err(FileError::broke_off(&format!("reading {file}"), &cause));
        }
    }
    if let Some(held) = writer.held.take() {
        // Refuse the replacement, because otherwise the stored counterparts of the skipped bag nodes would be removed.
        if options.replace && writer.report.skipped.nodes > 0 {
            return Err(writer.report.nothing_replaced());
        }
        if options.if_missing {
            writer
                .expiry
                .keep_only_missing(&writer.store, &writer.path, options.timeout)
                .await?;
        }
        writer.compare(&held, &mut notes).await?;
        if !options.dry_run {
            writer.expiry.write(&writer.store, options.timeout).await?;
        }
    }
    writer.expiry.notes().for_each(|note| notes.add(note));
    writer.report.notes = notes.all;
    Ok(writer.report)
}

/// In a read, a number can be an item's position. In a batch, it is always a label.
async fn in_labels(
    store: &StoreHandle,
    path: &Path<'static>,
    options: &ImportOptions,
) -> Path<'static> {
    if path.query().is_none()
        && path.step_texts().any(marks::is_number)
        && let Ok(Some(found)) = store
            .get(path)
            .view(View::Stored)
            .timeout(options.timeout)
            .await
        && let Ok(path) = found.row.name.parse()
    {
        return path;
    }
    path.clone()
}

pub(super) struct Writer<'a> {
    pub(super) options: &'a ImportOptions,
    /// The buffered content of the file. `None`: each piece is written at once.
    held: Option<Held>,
    pub(super) store: StoreHandle,
    pub(super) path: Path<'static>,
    pub(super) report: ImportReport,
    findings: Findings,
    expiry: ExpiryReader,
    /// `None`: the file has its own labels and attributes.
    pub(super) form: Option<PlainForm>,
    /// `None`: no part of a plain file has been written.
    aligner: Option<Aligner<'a>>,
}

impl Writer<'_> {
    async fn piece(&mut self, piece: Piece) -> Result<(), FileError> {
        match piece {
            Piece::Form(form) => self.form = Some(form),
            Piece::Batch(batch) => {
                let batch = self.expiry.batch(&self.path, batch)?;
                self.content(batch.rows, Part::Batch(batch)).await?;
            }
            Piece::Value(value) => self.content(1, Part::Value(value)).await?,
            Piece::Attributes(mut attributes) => {
                // The position of an item belongs to its list.
                attributes.remove(marks::POSITION);
                self.expiry.top(&self.path, &mut attributes);
                self.attributes(attributes).await?;
            }
            Piece::Skipped(skipped) => self.report.skipped.add(skipped),
            Piece::Notes(notes) => self.report.xml = notes,
            Piece::Misdeclared(encoding) => self.findings.misdeclared = Some(encoding),
            Piece::Doubts(doubts) => self.findings.doubts = doubts,
        }
        if self.held.is_none() {
            self.expiry.write(&self.store, self.options.timeout).await?;
        }
        Ok(())
    }

    async fn content(&mut self, nodes: u64, part: Part) -> Result<(), FileError> {
        if let (Some(form), None, None) = (self.form, &self.held, &self.aligner) {
            let aligner = Aligner::new(self.options, form, &self.store, &self.path, None);
            self.aligner = Some(aligner.reading().await?);
        }
        let (attributes, parts) = match &mut self.aligner {
            Some(aligner) => aligner.align(vec![part]).await?,
            None => (Attributes::new(), vec![part]),
        };
        // Write the list mark first, so that an interrupted import leaves a list.
        self.attributes(attributes).await?;
        let mut refused = 0;
        for mut part in parts {
            if let Part::Batch(batch) = part {
                let rows = batch.rows;
                let branch = self
                    .findings
                    .relabelled
                    .branch(&self.store, self.options.timeout, &self.path, batch)
                    .await?;
                part = Part::Batch(Batch { branch, rows });
            }
            match &mut self.held {
                Some(held) => held.push(part)?,
                None => refused += self.write(part.into_edit(self.path.clone())).await?,
            }
        }
        self.report.nodes += nodes.saturating_sub(refused);
        Ok(())
    }

    async fn attributes(&mut self, attributes: Attributes) -> Result<(), FileError> {
        if let Some(held) = &mut self.held {
            held.attributes.merge(&attributes);
        } else if !attributes.is_empty() {
            let path = self.path.clone();
            self.write(Edit::SetAttributes { path, attributes }).await?;
        }
        Ok(())
    }

    // Writes an edit. Returns the number of bag nodes that were refused.
    async fn write(&mut self, edit: Edit) -> Result<u64, FileError> {
        self.send(self.store.batch(vec![GuardedEdit::from(edit)]).literal())
            .await
    }

    // Sends a write. Returns the number of bag nodes that were refused.
    pub(super) async fn send(&mut self, mut write: WriteBuilder) -> Result<u64, FileError> {
        if let Some(reason) = &self.options.reason {
            write = write.reason(reason.as_str());
        }
        let written = write
            .timeout(self.options.timeout)
            .outcome()
            .await
            .map_err(|cause| FileError::of(FileErrorKind::ImportWrite(cause.kind()), cause))?;
        let reasons = written
            .refusals
            .iter()
            .map(Refusal::message)
            .map(str::to_owned);
        self.report.skipped.note(written.skipped, reasons);
        self.report.revision = Some(written.revision);
        self.findings.replaced.add(&written);
        Ok(written.skipped)
    }
}

struct CountingReader {
    input: Box<dyn Read + Send>,
    progress: Progress,
}

impl Read for CountingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.progress.advance(bytes as u64);
        Ok(bytes)
    }
}
