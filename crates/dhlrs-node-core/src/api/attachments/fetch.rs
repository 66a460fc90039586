//! Fetches the blob of a bag node. Also contains the code shared with attaching.

use std::collections::VecDeque;
use std::ops::Range;
use std::pin::pin;
use std::time::Duration;

use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Attributes, Value};
use dhlrs_blob::{BlobHash, BlobId, Outline, PIECE_BYTES};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{BlobReply, BlobRequest, Refusal, RefusalKind, Reply, Request, View};
use futures_util::future::BoxFuture;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use crate::api::conversions::IntoPath;
use crate::api::store_handle::StoreHandle;
use crate::error::{Error, ErrorKind};
use crate::mailbox::shared::PendingCall;

/// The attributes that describe a blob.
const SIZE: &str = "size";
const MIME: &str = "mime";
const FILE: &str = "file";
/// The maximum number of pieces in flight: 1 MiB in total.
pub(crate) const PIECES_UNDER_WAY: usize = 4;
/// How long a transfer may stall.
const PATIENCE_MS: u64 = 30_000;
/// The pause after a transient error.
const RETRY_MS: u64 = 200;
/// How many lost links may restart the timeout of one piece. The limit ends a fetch whose links keep
/// breaking.
const BREAKS_MAX: u32 = 3;

impl StoreHandle {
    /// Downloads the content that [`attach`](Self::attach) stored at a bag node into `to`. If the store is replicated and its
    /// process lacks the bytes, that process fetches them from any reachable process, stores them, and streams them to the
    /// caller. A mirror fetches them from its source. Every piece is verified.
    ///
    /// After an error, `to` may contain partial data. The store's process keeps the pieces that it has received, so a retry
    /// resumes from them.
    ///
    /// Fails as `NoBlob` if no reachable process has the file, and as `Missing` if there is no such bag node or nothing is
    /// attached to it.
    pub fn fetch<'a>(
        &self,
        path: impl IntoPath,
        to: impl AsyncWrite + Unpin + Send + 'a,
    ) -> FetchBuilder<'a> {
        FetchBuilder {
            handle: self.clone(),
            path: path.into_path(),
            to: Box::new(to),
            patience: Patience::default(),
            progress: Progress::default(),
            range: 0..u64::MAX,
            hash: None,
        }
    }
}

/// A pending download of a blob. It resumes automatically after a lost link.
#[must_use = "nothing is fetched until this is awaited"]
pub struct FetchBuilder<'a> {
    handle: StoreHandle,
    path: Result<Path<'static>, ParsePathError>,
    to: Box<dyn AsyncWrite + Unpin + Send + 'a>,
    patience: Patience,
    progress: Progress,
    range: Range<u64>,
    /// The requested file. `None`: the winning attachment.
    hash: Option<BlobHash>,
}

/// The description of a fetched attachment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fetched {
    /// The hash and the size.
    pub blob: BlobId,
    /// The media type, such as `image/jpeg`; `application/octet-stream` if none was given.
    pub mime: String,
    /// The name of the attached file; empty if none was given.
    pub file_name: String,
}

impl FetchBuilder<'_> {
    /// Sets the maximum time to wait for each piece of 256 KiB. Replaces the [`patience`](Self::patience) setting.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.patience = Patience::new(timeout, true);
        self
    }

    /// Sets how long an interrupted transfer is retried. The default is 30 s. While the links are up, a piece has no time
    /// limit.
    pub fn patience(mut self, patience: Duration) -> Self {
        self.patience = Patience::new(patience, false);
        self
    }

    /// Sets a callback that receives the number of bytes written so far, and the total size.
    pub fn progress(mut self, notify: impl FnMut(u64, u64) + Send + 'static) -> Self {
        self.progress = Progress::new(notify);
        self
    }

    /// Writes only this byte range, clamped to the size of the blob.
    pub const fn range(mut self, bytes: Range<u64>) -> Self {
        self.range = bytes;
        self
    }

    /// Chooses among concurrent attachments, which [`conflicts`](StoreHandle::conflicts) lists. `None`: the winning
    /// attachment.
    #[cfg(feature = "replicated")]
    pub fn blob(mut self, hash: impl Into<Option<BlobHash>>) -> Self {
        self.hash = hash.into();
        self
    }

    async fn fetch(mut self) -> Result<Fetched, Error> {
        let fetched = self.name().await?;
        self.transfer(fetched.blob).await?;
        Ok(fetched)
    }

    /// Downloads this blob, regardless of which attachment wins at the bag node.
    pub(super) async fn transfer(mut self, id: BlobId) -> Result<(), Error> {
        self.patience.begin();
        let outline = loop {
            match self.outline(id).await {
                Ok(outline) => break outline,
                Err(error) => self.patience.pause(error).await?,
            }
        };
        // A node has sent the outline, so the blob exists. From here on, wait for that node if it is unreachable.
        self.patience.waits_for_blobs = true;
        self.patience.begin();
        let mut written = (self.range.start.min(id.size_bytes) / PIECE_BYTES as u64) as u32;
        self.progress.notify(0, id.size_bytes);
        while let Err(error) = self.pieces(&outline, &mut written).await {
            self.patience.pause(error).await?;
        }
        let flushed = self.to.flush().await;
        flushed.map_err(|error| Error::caused_by(ErrorKind::Io, error))
    }

    /// Reads the attributes that describe the requested file.
    #[doc(hidden)]
    pub async fn attributes(&mut self) -> Result<Attributes, Error> {
        let path = self.path.clone()?;
        let address = format!("{}/{path}", self.handle.address);
        let missing = |what: &str| Refusal::new(RefusalKind::Missing, format!("{address}: {what}"));
        let get = self.handle.get(path.clone()).view(View::Stored);
        let reading = get.timeout(self.patience.limit).await?;
        let mut attributes = reading.map(|reading| reading.attributes().clone());
        let wanted = self.hash.map(|hash| hash.to_string());
        let is_wanted = |file: &Attributes| text(file, BLOB) == wanted;
        #[cfg(feature = "replicated")]
        if wanted.is_some() && !attributes.as_ref().is_some_and(is_wanted) {
            let conflicts = self
                .handle
                .conflicts(path)
                .timeout(self.patience.limit)
                .await
                .map_err(|error| {
                    if attributes.is_none() && error.refusal() == Some(RefusalKind::Unsupported) {
                        missing("there is nothing").into()
                    } else {
                        error
                    }
                })?;
            let mut files = conflicts
                .iter()
                .flat_map(dhlrs_json::FoundConflict::attachments)
                .map(|(_, file)| file);
            attributes = Some(files.find(is_wanted).ok_or_else(|| {
                missing("neither its attachment nor a concurrently attached file has this hash")
            })?);
        }
        Ok(attributes.ok_or_else(|| missing("there is nothing"))?)
    }

    /// Reads the description of the blob.
    async fn name(&mut self) -> Result<Fetched, Error> {
        let attributes = &self.attributes().await?;
        let address = format!("{}/{}", self.handle.address, self.path.clone()?);
        let hash = text(attributes, BLOB).ok_or_else(|| {
            Refusal::new(
                RefusalKind::Missing,
                format!("{address}: nothing is attached to it"),
            )
        })?;
        let size_bytes = match attributes.get(SIZE) {
            Some(Value::Int(size)) => u64::try_from(*size).ok(),
            _ => None,
        };
        match (hash.parse::<BlobHash>(), size_bytes) {
            (Ok(hash), Some(size_bytes)) => Ok(Fetched {
                blob: BlobId { hash, size_bytes },
                mime: text(attributes, MIME).unwrap_or_default(),
                file_name: text(attributes, FILE).unwrap_or_default(),
            }),
            _ => {
                let message = format!(
                    "{address}: its attributes `blob` and `size` are not the hash of a blob and its size in bytes"
                );
                Err(Refusal::new(RefusalKind::Invalid, message).into())
            }
        }
    }

    async fn outline(&mut self, id: BlobId) -> Result<Outline, Error> {
        let fetch = true;
        let request = BlobRequest::Outline { id, fetch };
        let mut call = self.patience.ask(&self.handle, request).await?;
        match self.patience.answer(&mut call).await? {
            BlobReply::Outline(outline) if outline.id() == id => Ok(outline),
            _ => Err(self.unfit()),
        }
    }

    /// Writes the pieces that are missing; `written` counts the pieces written so far.
    async fn pieces(&mut self, outline: &Outline, written: &mut u32) -> Result<(), Error> {
        let (id, fetch) = (outline.id(), true);
        let mut next = *written;
        let mut under_way: VecDeque<PendingCall> = VecDeque::new();
        let end = self
            .range
            .end
            .div_ceil(PIECE_BYTES as u64)
            .min(outline.piece_count().into()) as u32;
        while *written < end {
            while next < end && under_way.len() < PIECES_UNDER_WAY {
                let index = next;
                let request = BlobRequest::Piece { id, index, fetch };
                under_way.push_back(self.patience.ask(&self.handle, request).await?);
                next += 1;
            }
            let Some(mut call) = under_way.pop_front() else {
                break;
            };
            let bytes = match self.patience.answer(&mut call).await? {
                BlobReply::Piece(bytes) if outline.fits(*written, &bytes) => bytes,
                _ => return Err(self.unfit()),
            };
            let within = |at: u64| {
                at.saturating_sub(u64::from(*written) * PIECE_BYTES as u64)
                    .min(bytes.len() as u64) as usize
            };
            let wanted = bytes
                .get(within(self.range.start)..within(self.range.end))
                .unwrap_or_default();
            let wrote = self.to.write_all(wanted).await;
            wrote.map_err(|error| Error::caused_by(ErrorKind::Io, error))?;
            *written += 1;
            let bytes = u64::from(*written) * outline.piece_bytes(0) as u64;
            self.progress
                .notify(bytes.min(id.size_bytes), id.size_bytes);
            self.patience.begin();
        }
        Ok(())
    }

    fn unfit(&self) -> Error {
        let node = self.handle.address.node();
        let message = format!("{node} sent data that does not match the blob's hash");
        Error::new(ErrorKind::Unexpected, message)
    }
}

impl<'a> IntoFuture for FetchBuilder<'a> {
    type Output = Result<Fetched, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.fetch())
    }
}

impl std::fmt::Debug for FetchBuilder<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FetchBuilder")
            .field("handle", &self.handle)
            .field("path", &self.path)
            .finish_non_exhaustive()
    }
}

fn text(attributes: &Attributes, name: &str) -> Option<String> {
    match attributes.get(name) {
        Some(Value::Text(text)) => Some(text.to_string()),
        _ => None,
    }
}

/// How long to keep retrying without progress.
#[derive(Debug)]
pub(crate) struct Patience {
    limit: Duration,
    /// Whether the limit also applies to a piece in flight.
    is_strict: bool,
    since: Instant,
    /// The number of links lost while transferring the current piece.
    breaks: u32,
    /// Whether to keep retrying when no reachable node has the blob.
    waits_for_blobs: bool,
}

impl Default for Patience {
    fn default() -> Self {
        Self::new(Duration::from_millis(PATIENCE_MS), false)
    }
}

impl Patience {
    pub(crate) fn new(limit: Duration, is_strict: bool) -> Self {
        Self {
            limit,
            is_strict,
            since: Instant::now(),
            breaks: 0,
            waits_for_blobs: false,
        }
    }

    pub(crate) const fn limit(&self) -> Duration {
        self.limit
    }

    /// Restarts the timer after progress.
    pub(crate) fn begin(&mut self) {
        (self.since, self.breaks) = (Instant::now(), 0);
    }

    /// Pauses after a transient error. Returns the error if it is permanent, or if the time limit
    /// has passed.
    pub(crate) async fn pause(&self, error: Error) -> Result<(), Error> {
        let passes = match error.refusal() {
            Some(
                RefusalKind::Timeout
                | RefusalKind::Unavailable
                | RefusalKind::Overloaded
                | RefusalKind::NoRoute,
            ) => true,
            Some(RefusalKind::NoBlob) => self.waits_for_blobs,
            _ => false,
        };
        if !passes || self.since.elapsed() >= self.limit {
            return Err(error);
        }
        sleep(Duration::from_millis(RETRY_MS)).await;
        Ok(())
    }

    pub(crate) async fn ask(
        &self,
        handle: &StoreHandle,
        request: BlobRequest,
    ) -> Result<PendingCall, Error> {
        let request = Request::Blob(Box::new(request));
        // The piece queues behind the pieces in flight, and each of them may take the full time limit.
        let patience = self.limit.saturating_mul(PIECES_UNDER_WAY as u32 + 1);
        handle.begin(request, patience).await
    }

    pub(crate) async fn answer(&mut self, call: &mut PendingCall) -> Result<BlobReply, Error> {
        let mut answer = pin!(call.answer());
        let mut answered = timeout(self.limit, &mut answer).await;
        if answered.is_err() && !self.is_strict {
            let late = answer.await;
            // The piece was being transferred until its link closed. Only a timeout reported by a node indicates a
            // stall.
            let stood_still = late
                .as_ref()
                .is_err_and(|error| error.refusal() == Some(RefusalKind::Timeout));
            if late.is_ok() || !stood_still && self.breaks < BREAKS_MAX {
                self.since = Instant::now();
                self.breaks += u32::from(late.is_err());
            }
            answered = Ok(late);
        }
        match answered {
            Ok(Ok(Reply::Blob(reply))) => Ok(*reply),
            Ok(Ok(_)) => Err(Error::unexpected()),
            Ok(Err(error)) => Err(error),
            Err(_) => {
                let ms = self.limit.as_millis();
                let message = format!("no piece of the blob arrived within {ms} ms");
                Err(Refusal::new(RefusalKind::Timeout, message).into())
            }
        }
    }
}

/// The callback for the progress of a transfer.
#[derive(Default)]
pub(crate) struct Progress(Option<Box<dyn FnMut(u64, u64) + Send>>);

impl Progress {
    pub(crate) fn new(notify: impl FnMut(u64, u64) + Send + 'static) -> Self {
        Self(Some(Box::new(notify)))
    }

    pub(crate) fn notify(&mut self, bytes: u64, size_bytes: u64) {
        if let Some(notify) = &mut self.0 {
            notify(bytes, size_bytes);
        }
    }
}
