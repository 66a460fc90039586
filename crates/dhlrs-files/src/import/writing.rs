//! Writes a file as batches that are merged, one after the other.

use std::io::{self, Read};
use std::sync::Arc;

use dhlrs_bag::{Edit, GuardedEdit, Label};
use dhlrs_node::{StoreHandle, WriteBuilder};
use dhlrs_path::Path;
use dhlrs_wire::{Refusal, View};
use tokio::sync::mpsc;

use super::comparing::Held;
use super::cutting::whole_value;
use super::reading::{Piece, read};
use super::report::{Findings, ImportReport};
use super::{Import, ImportOptions};
use crate::error::{FileError, FileErrorKind};
use crate::export::root_name;
use crate::note::counted;
use crate::note::doubts::Doubts;
use crate::progress::Progress;

/// Batches that are read ahead of the one that is being written.
const BATCHES_AHEAD_MAX: usize = 2;

/// Lists of a document of which the store is asked whether it has them, for a note.
const LISTS_ASKED_MAX: usize = 8;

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
        store,
        path: address.path().clone(),
        report: ImportReport::default(),
        findings: Findings::default(),
        lists: 0,
        records_there: 0,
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
            // If nobody takes the pieces any more, the writer knows why.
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
    // The reader ends when nobody takes its pieces.
    drop(pieces);
    let read = reader.await;
    for note in std::mem::take(&mut writer.findings).into_notes() {
        notes.add(note);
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
        // Otherwise the stored bag nodes would be removed in the place of the skipped ones.
        if options.replace && writer.report.skipped.nodes > 0 {
            return Err(writer.report.nothing_replaced());
        }
        writer.compare(&held, &mut notes).await?;
    }
    writer.report.notes = notes.all;
    Ok(writer.report)
}

pub(super) struct Writer<'a> {
    pub(super) options: &'a ImportOptions,
    /// The file so far. `None`: each piece is written at once.
    held: Option<Held>,
    pub(super) store: StoreHandle,
    pub(super) path: Path<'static>,
    pub(super) report: ImportReport,
    findings: Findings,
    lists: usize,
    // How many records the present list has in the store already.
    records_there: u64,
}

impl Writer<'_> {
    async fn piece(&mut self, piece: Piece) -> Result<(), FileError> {
        let path = self
            .held
            .as_ref()
            .map_or(&self.path, |held| &held.top)
            .clone();
        match piece {
            Piece::Batch(batch) => {
                let (rows, relabelled) = (batch.rows, &mut self.findings.relabelled);
                let branch =
                    relabelled.branch(&self.store, self.options.timeout, &self.path, batch);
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
            Piece::Notes(notes) => self.report.xml = notes,
            Piece::List { records, next } => {
                self.findings.laid_over += records.min(self.records_there);
                if records > 0 && self.findings.numbers_in_replica.is_none() {
                    // Only a replica has this tree.
                    let policies = self.store.policies().timeout(self.options.timeout);
                    self.findings.numbers_in_replica = Some(policies.await.is_ok());
                }
                self.records_there = match next {
                    Some(list) if !self.options.replace => self.records(&list).await,
                    _ => 0,
                };
            }
            Piece::Misdeclared(encoding) => self.findings.misdeclared = Some(encoding),
            Piece::Doubts(doubts) => self.findings.doubts = doubts,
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
            get.timeout(self.options.timeout).into_future()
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
    async fn write(&mut self, edit: Edit) -> Result<u64, FileError> {
        match &mut self.held {
            Some(held) => held.push(edit).map(|()| 0),
            None => {
                self.send(self.store.batch(vec![GuardedEdit::from(edit)]))
                    .await
            }
        }
    }

    // How many nodes were refused.
    pub(super) async fn send(&mut self, mut write: WriteBuilder) -> Result<u64, FileError> {
        if let Some(reason) = &self.options.reason {
            write = write.reason(reason.as_str());
        }
        let written = write
            .timeout(self.options.timeout)
            .await
            .map_err(|cause| FileError::of(FileErrorKind::ImportWrite(cause.kind()), cause))?;
        let reasons = written.refusals().map(Refusal::message).map(str::to_owned);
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
