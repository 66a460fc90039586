//! Writes a file as batches that are merged, one after the other.

use std::sync::Arc;

use dhlrs_bag::document::{Action, ImportPart};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Attributes, BRANCH_NODES_MAX, Bag, Branch, Content, Edit, GuardedEdit};
use dhlrs_document::check_dotted;
use dhlrs_node_core::{StoreHandle, WriteBuilder};
use dhlrs_path::{Dotted, Path};
use dhlrs_wire::{Refusal, RefusalKind, View, WriteOutcome};
use tokio::sync::mpsc;

use super::comparison::Held;
use super::parts::Parts;
use super::reading::{FileReader, Input, Piece};
use super::report::{Findings, ImportReport};
use super::{Import, ImportOptions};
use crate::error::{FileError, FileErrorKind};
use crate::expiry::ExpiryReader;
use crate::export::root_name;
use crate::note::ambiguities::Doubts;
use crate::note::counted;
use crate::stored::unfit;

/// The maximum number of batches that are read ahead of the batch being written.
const BATCHES_AHEAD_MAX: usize = 2;

pub(super) async fn import(import: Import, input: Input) -> Result<ImportReport, FileError> {
    let Import {
        store,
        path,
        options,
        progress,
        mut notes,
    } = import;
    let address = store.address().clone().at(path?);
    let (path, is_occupied) = in_labels(&store, address.path(), &options).await?;
    let options = Arc::new(options);
    let compares = options.replace || options.if_missing || options.dry_run;
    let mut writer = Writer {
        options: &options,
        held: compares.then(|| Held::new(&path)),
        is_occupied,
        path,
        store,
        report: ImportReport::default(),
        findings: Findings::default(),
        expiry: ExpiryReader::default(),
        parts: None,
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
            let reader = FileReader {
                options: &options,
                to_writer: &to_writer,
                root_name: &root_name,
                doubts: &mut doubts,
            };
            let read = reader.read(input, progress);
            // Ignore a failed send: a writer task that has stopped receiving already has an error to report.
            let _ = to_writer.blocking_send(Piece::Doubts(doubts));
            read
        }
    });
    let mut written = async {
        while let Some(piece) = pieces.recv().await {
            writer.piece(piece).await?;
        }
        Ok(())
    }
    .await;
    // Dropping the receiver stops the reader.
    drop(pieces);
    let read = reader.await;
    if written.is_ok()
        && matches!(read, Ok(Ok(())))
        && let Some((part, nodes)) = writer.parts.as_mut().and_then(Parts::finish)
    {
        written = writer.part(part, nodes).await;
    }
    for note in std::mem::take(&mut writer.findings).into_notes() {
        notes.add(note);
    }
    let is_held = writer.held.is_some();
    let before = |error: FileError, nodes: u64| match nodes {
        _ if nodes == 0 || is_held => error,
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
        writer.compare(held, &mut notes).await?;
        if !options.dry_run {
            writer.expiry.write(&writer.store, options.timeout).await?;
        }
    }
    writer.expiry.notes().for_each(|note| notes.add(note));
    writer.report.notes = notes.all;
    Ok(writer.report)
}

/// Resolves the positions in the path, because the labels of the writes are literal. A missing list item is refused.
/// Also returns whether a bag with children, or a list, is stored there.
async fn in_labels(
    store: &StoreHandle,
    path: &Path<'static>,
    options: &ImportOptions,
) -> Result<(Path<'static>, bool), FileError> {
    for depth in (0..=path.depth())
        .rev()
        .take_while(|_| path.query().is_none())
    {
        // The store checks dotted text against its labels.
        let is_dotted = path.is_dotted() && depth == path.depth();
        let read = store
            .get(path.head(depth).into_owned().dotted(is_dotted))
            .view(View::Stored);
        let row = match read.timeout(options.timeout).await {
            Ok(Some(found)) => found.row,
            Ok(None) => continue,
            // A caller that may not read may still write.
            Err(cause) if cause.refusal() == Some(RefusalKind::Denied) => break,
            Err(cause) => {
                return Err(FileError::of(
                    FileErrorKind::ImportWrite(cause.kind()),
                    cause,
                ));
            }
        };
        let missing = path.tail(path.depth() - depth);
        if !missing.is_root() && Shape::of(&row.attributes) == Some(Shape::List) {
            let message = format!("`{}` is no item of the list", path.head(depth + 1));
            return Err(dhlrs_node_core::Error::from(Refusal::new(
                RefusalKind::BadPosition,
                message,
            ))
            .into());
        }
        let has_items =
            row.children > 0 || row.value.is_some_and(|value| value.as_list().is_some());
        let existing = Path::parse(&row.name)?.into_owned();
        let labelled = existing.join(&missing)?;
        let mut known = Bag::new();
        let branch = Branch::new();
        known
            .edit(Edit::Merge {
                path: existing,
                branch,
            })
            .map_err(unfit)?;
        check_dotted(
            &known,
            &labelled.clone().dotted(path.is_dotted()),
            &[],
            true,
        )
        .map_err(dhlrs_node_core::Error::from)?;
        return Ok((labelled, has_items && missing.is_root()));
    }
    Ok((path.clone(), false))
}

pub(super) struct Writer<'a> {
    pub(super) options: &'a ImportOptions,
    /// The buffered content of the file. `None`: each piece is written at once.
    held: Option<Held>,
    /// Whether the target had children or items when the import began.
    is_occupied: bool,
    pub(super) store: StoreHandle,
    pub(super) path: Path<'static>,
    pub(super) report: ImportReport,
    findings: Findings,
    expiry: ExpiryReader,
    /// `None`: the file has its own labels and attributes, and is written as it is.
    pub(super) parts: Option<Parts>,
}

impl Writer<'_> {
    async fn piece(&mut self, piece: Piece) -> Result<(), FileError> {
        match piece {
            Piece::Plain(form, columns) => {
                self.parts = Some(Parts::new(form, columns, self.options))
            }
            Piece::Labelled {
                outline,
                is_plain_xml,
            } => {
                // Only a comparison finds the stored lists that the file replaces.
                if self.is_occupied && (outline.has_lists || outline.nodes <= BRANCH_NODES_MAX) {
                    self.held.get_or_insert_with(|| Held::new(&self.path));
                }
                if let Some(held) = &mut self.held {
                    (held.has_lists, held.is_plain_xml) = (outline.has_lists, is_plain_xml);
                }
            }
            Piece::List => self.parts.iter_mut().for_each(Parts::begin_list),
            Piece::Batch(batch) => {
                let batch = self.expiry.batch(&self.path, batch)?;
                let (nodes, timeout) = (batch.rows, self.options.timeout);
                let relabelled = &mut self.findings.relabelled;
                let branch = relabelled
                    .branch(&self.store, timeout, &self.path, batch)
                    .await?;
                self.content(branch.into(), nodes).await?;
            }
            Piece::Value(value) => self.content(value.into(), 1).await?,
            Piece::Attributes(mut attributes) => {
                // The position of an item belongs to its list.
                attributes.remove(marks::POSITION);
                self.expiry.top(&self.path, &mut attributes);
                self.attributes(attributes).await?;
            }
            Piece::Skipped(skipped) => self.report.skipped.add(skipped),
            Piece::Notes(notes) => self.report.xml = notes,
            Piece::Doubts(doubts) => self.findings.doubts = doubts,
        }
        if self.held.is_none() {
            self.expiry.write(&self.store, self.options.timeout).await?;
        }
        Ok(())
    }

    /// Writes or holds a batch with `nodes` new bag nodes, or the only value of a file.
    async fn content(&mut self, content: Content, nodes: u64) -> Result<(), FileError> {
        if let Some(held) = &mut self.held {
            self.report.nodes += nodes;
            return held.push(content, nodes);
        }
        let Some(parts) = &mut self.parts else {
            let written = self.write(exact_edit(self.path.clone(), content)).await?;
            self.report.nodes += nodes.saturating_sub(written.skipped);
            return Ok(());
        };
        match parts.push(content, nodes)? {
            Some((part, nodes)) => self.part(part, nodes).await,
            None => Ok(()),
        }
    }

    async fn part(&mut self, part: ImportPart, nodes: u64) -> Result<(), FileError> {
        let edit = GuardedEdit::from(Edit::document(self.path.clone(), Action::Import(part)));
        loop {
            let written = self.request(self.store.batch(vec![edit.clone()])).await?;
            match written.refusals.first() {
                // The store has removed some of the items that the file lacks.
                Some(refusal)
                    if refusal.kind() == RefusalKind::Overloaded
                        && written.changed != Some(false) => {}
                // The top level was refused, so no later part can be written either.
                Some(refusal) if refusal.kind() == RefusalKind::Exists => {
                    return Err(FileError::new(FileErrorKind::OtherData, refusal.message()));
                }
                _ => {
                    self.note_skipped(&written);
                    self.report.nodes += nodes.saturating_sub(written.skipped);
                    return Ok(());
                }
            }
        }
    }

    pub(super) async fn attributes(&mut self, attributes: Attributes) -> Result<(), FileError> {
        if let Some(held) = &mut self.held {
            held.attributes.merge(&attributes);
        } else if !attributes.is_empty() {
            let path = self.path.clone();
            self.write(Edit::SetAttributes { path, attributes }).await?;
        }
        Ok(())
    }

    pub(super) async fn write(&mut self, edit: Edit) -> Result<WriteOutcome, FileError> {
        self.send(self.store.batch(vec![edit.into()]).literal())
            .await
    }

    /// Sends a write, and reports the bag nodes that it skips.
    pub(super) async fn send(&mut self, write: WriteBuilder) -> Result<WriteOutcome, FileError> {
        let written = self.request(write).await?;
        self.note_skipped(&written);
        Ok(written)
    }

    async fn request(&mut self, mut write: WriteBuilder) -> Result<WriteOutcome, FileError> {
        if let Some(reason) = &self.options.reason {
            write = write.reason(reason.as_str());
        }
        let written = write
            .timeout(self.options.timeout)
            .outcome()
            .await
            .map_err(|cause| FileError::of(FileErrorKind::ImportWrite(cause.kind()), cause))?;
        self.report.revision = Some(written.revision);
        self.findings.replaced.add(&written);
        Ok(written)
    }

    fn note_skipped(&mut self, written: &WriteOutcome) {
        let reasons = written.refusals.iter().map(Refusal::message);
        self.report
            .skipped
            .note(written.skipped, reasons.map(str::to_owned));
    }
}

/// Returns the edit for the content of a file that has its own labels and attributes.
pub(super) fn exact_edit(path: Path<'static>, content: Content) -> Edit {
    match content {
        Content::Branch(branch) => Edit::Merge { path, branch },
        value => Edit::set(path, value),
    }
}
