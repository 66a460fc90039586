//! Attaches a blob to a bag node: uploads the bytes first, then writes the attributes that refer to the blob.

use std::collections::VecDeque;
use std::io::SeekFrom;
use std::time::Duration;

use dhlrs_bag::{GuardedEdit, Precondition};
use dhlrs_blob::{BlobId, Outline, OutlineBuilder, PIECE_BYTES};
use dhlrs_json::{Attachment, check_edit};
use dhlrs_path::{ParsePathError, Path};
use dhlrs_wire::{BlobReply, BlobRequest, Extra, Refusal, RefusalKind, Revision, RevisionFrom};
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncSeek, AsyncSeekExt};

use crate::api::attachments::fetch::{PIECES_UNDER_WAY, Patience, Progress};
use crate::api::conversions::IntoPath;
use crate::api::store_handle::StoreHandle;
use crate::error::{Error, ErrorKind};
use crate::mailbox::shared::PendingCall;

impl StoreHandle {
    /// Attaches content to a bag node, and creates the bag node if it is missing. A bag node with children or a value is
    /// refused, because they would hide the file.
    ///
    /// The store's process checks and keeps the bytes piece by piece. Then the bag node gets the attributes `blob` (the
    /// blake3 hash), `size`, `mime` and `file`. A replicated store replicates only the attributes; the bytes go to the
    /// processes that [fetch](Self::fetch) them.
    ///
    /// The content is read twice, 256 KiB at a time, and must not change during the upload.
    ///
    /// ```
    /// use std::io::Cursor;
    ///
    /// # use dhlrs_node as dhlrs;
    /// use dhlrs::{Node, StoreOptions};
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let node = Node::builder("base/main".parse()?)
    ///     .store(StoreOptions::replicated("field"))
    ///     .start()
    ///     .await?;
    /// let field = node.store("field").await?;
    /// let photo = Cursor::new(b"a photo".to_vec());
    /// let attached = field.attach("w1.photo", photo).mime("image/jpeg").await?;
    ///
    /// let mut copy = Vec::new();
    /// let fetched = field.fetch("w1.photo", &mut copy).await?;
    /// assert_eq!((fetched.blob, copy), (attached.blob, b"a photo".to_vec()));
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    pub fn attach<'a>(
        &self,
        path: impl IntoPath,
        content: impl AsyncRead + AsyncSeek + Unpin + Send + 'a,
    ) -> AttachBuilder<'a> {
        let to = AttachTo {
            path: path.into_path(),
            precondition: None,
            unchanged_since: None,
            reason: None,
            extras: Vec::new(),
        };
        AttachBuilder::new(self, Box::new(content), to)
    }

    /// Uploads content without attaching it, so that a transaction can attach it. The result is a document for
    /// `set_from`. Write it soon: a restart or a prune makes the store forget the upload, and the write then fails as
    /// `NoBlob`.
    ///
    /// ```
    /// use std::io::Cursor;
    ///
    /// # use dhlrs_node as dhlrs;
    /// use dhlrs::{Node, StoreOptions};
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder("base/main".parse()?).store(StoreOptions::owned("main")).start().await?;
    /// # let store = node.store("main").await?;
    /// let created = store.set("w1.depth", 31).await?;
    /// let thumbnail = store.upload(Cursor::new(b"small")).file_name("w1.jpg").await?;
    /// let write = store.transaction(Vec::new()).guard("w1", created.revision);
    /// write.set_from("w1.thumbnail", &thumbnail).await?;
    /// # node.shutdown().await;
    /// # Ok(())
    /// # }
    /// ```
    pub fn upload<'a>(
        &self,
        content: impl AsyncRead + AsyncSeek + Unpin + Send + 'a,
    ) -> AttachBuilder<'a, UploadOnly> {
        AttachBuilder::new(self, Box::new(content), UploadOnly)
    }
}

/// A pending upload of an attachment. After a lost link, it resumes automatically from the first missing piece. A new
/// attempt with the same content also resumes from that piece.
#[must_use = "nothing is sent until this is awaited"]
pub struct AttachBuilder<'a, To = AttachTo> {
    handle: StoreHandle,
    to: To,
    content: Box<dyn Content + 'a>,
    mime: String,
    file: String,
    patience: Patience,
    progress: Progress,
}

/// Marks the [`AttachBuilder`] of [`StoreHandle::attach`], which writes to a bag node after the upload.
#[derive(Debug)]
pub struct AttachTo {
    path: Result<Path<'static>, ParsePathError>,
    precondition: Option<Precondition>,
    unchanged_since: Option<RevisionFrom>,
    reason: Option<String>,
    extras: Vec<Extra>,
}

/// Marks the [`AttachBuilder`] of [`StoreHandle::upload`].
#[derive(Debug)]
#[non_exhaustive]
pub struct UploadOnly;

/// A source that can be read twice.
trait Content: AsyncRead + AsyncSeek + Unpin + Send {}

impl<T: AsyncRead + AsyncSeek + Unpin + Send> Content for T {}

/// The result of a successful attach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attached {
    /// The hash and the size.
    pub blob: BlobId,
    /// The revision that attached the blob to the bag node.
    pub revision: Revision,
}

impl AttachBuilder<'_> {
    /// Attaches only if the bag node is missing.
    pub const fn if_missing(mut self) -> Self {
        self.to.precondition = Some(Precondition::Missing);
        self
    }

    /// Attaches only if the bag node exists.
    pub const fn if_present(mut self) -> Self {
        self.to.precondition = Some(Precondition::Present);
        self
    }

    /// Compare-and-swap: attaches only if the bag node exists, and nothing at or below it has changed since this revision.
    pub fn if_revision(mut self, revision: impl Into<RevisionFrom>) -> Self {
        self.to.unchanged_since = Some(revision.into());
        self
    }

    /// Attaches only while a lock of this store is held. `holder` is its [`StoreLock::holder`](crate::StoreLock::holder).
    pub fn if_locked(self, holder: &Path<'static>) -> Self {
        self.with_extras([Extra::Locked(holder.clone())])
    }

    /// Sets the reason of the write that refers to the uploaded content.
    pub fn reason(mut self, reason: impl Into<String>) -> Self {
        self.to.reason = Some(reason.into());
        self
    }

    /// Adds options to the write that refers to the uploaded content.
    #[doc(hidden)]
    pub fn with_extras(mut self, extras: impl IntoIterator<Item = Extra>) -> Self {
        self.to.extras.extend(extras);
        self
    }

    async fn attach(mut self) -> Result<Attached, Error> {
        let path = self.to.path.clone()?;
        let outline = self.outline().await?;
        self.upload(&outline).await?;
        let check = self.to.precondition.map(|own| check_edit(&path, own));
        let edits = self.describe(&outline).edits(&path).map(GuardedEdit::from);
        let mut write = self
            .handle
            .transaction(check.into_iter().chain(edits).collect());
        if let Some(revision) = self.to.unchanged_since {
            write = write.guard(path, revision);
        }
        if let Some(reason) = self.to.reason.take() {
            write = write.reason(reason);
        }
        for extra in self.to.extras.drain(..) {
            write = write.with_extra(Some(extra));
        }
        let written = write.timeout(self.patience.limit()).await;
        let written = written.map_err(Error::without_edit)?;
        self.patience.begin();
        if self.was_pruned(&outline).await {
            self.upload(&outline).await?;
        }
        Ok(Attached {
            blob: outline.id(),
            revision: written.revision,
        })
    }
}

impl<'a, To> AttachBuilder<'a, To> {
    fn new(handle: &StoreHandle, content: Box<dyn Content + 'a>, to: To) -> Self {
        Self {
            handle: handle.clone(),
            to,
            content,
            mime: String::new(),
            file: String::new(),
            patience: Patience::default(),
            progress: Progress::default(),
        }
    }

    /// Sets the media type, such as `image/jpeg`: the attribute `mime`. By default it follows from the extension of the
    /// [file name](Self::file_name), or is `application/octet-stream`.
    pub fn mime(mut self, mime: impl Into<String>) -> Self {
        self.mime = mime.into();
        self
    }

    /// Sets the name of the file: the attribute `file`. The default is empty.
    pub fn file_name(mut self, name: impl Into<String>) -> Self {
        self.file = name.into();
        self
    }

    /// Sets the maximum time allowed for transferring each piece of 256 KiB. Replaces the [`patience`](Self::patience)
    /// setting.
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

    /// Sets a callback that receives the number of bytes uploaded so far, and the total size.
    pub fn progress(mut self, notify: impl FnMut(u64, u64) + Send + 'static) -> Self {
        self.progress = Progress::new(notify);
        self
    }

    async fn upload(&mut self, outline: &Outline) -> Result<(), Error> {
        self.patience.begin();
        while let Err(error) = self.send(outline).await {
            self.patience.pause(error).await?;
        }
        Ok(())
    }

    fn describe(&self, outline: &Outline) -> Attachment {
        Attachment::new(outline.id(), &self.file, &self.mime)
    }

    async fn outline(&mut self) -> Result<Outline, Error> {
        let mut outline = OutlineBuilder::new();
        let mut piece = Vec::with_capacity(PIECE_BYTES);
        loop {
            read_piece(&mut self.content, &mut piece).await?;
            let pushed = outline.push(&piece);
            pushed.map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
            if piece.len() < PIECE_BYTES {
                return Ok(outline.finish());
            }
        }
    }

    /// Sends the pieces that the store's process lacks, a few at a time.
    async fn send(&mut self, outline: &Outline) -> Result<(), Error> {
        let (id, pieces) = (outline.id(), outline.piece_count());
        let mut call = self.ask(BlobRequest::Offer(outline.clone())).await?;
        let mut held = self.held(&mut call).await?;
        self.notify(outline, held);
        let offset = u64::from(held) * PIECE_BYTES as u64;
        let sought = self.content.seek(SeekFrom::Start(offset)).await;
        sought.map_err(|error| Error::caused_by(ErrorKind::Io, error))?;
        let mut next = held;
        let mut under_way: VecDeque<PendingCall> = VecDeque::new();
        while held < pieces {
            while next < pieces && under_way.len() < PIECES_UNDER_WAY {
                let mut bytes = Vec::with_capacity(PIECE_BYTES);
                read_piece(&mut self.content, &mut bytes).await?;
                if !outline.fits(next, &bytes) {
                    let message = "the content changed while it was being read";
                    return Err(Error::new(ErrorKind::Io, message));
                }
                let index = next;
                under_way.push_back(self.ask(BlobRequest::Put { id, index, bytes }).await?);
                next += 1;
            }
            let Some(mut call) = under_way.pop_front() else {
                break;
            };
            let now_held = self.held(&mut call).await?;
            if now_held <= held {
                // The node has lost pieces that it had received, and reports where to resume.
                let message = "the node has lost pieces of the blob: attach it again";
                return Err(Refusal::new(RefusalKind::Unavailable, message).into());
            }
            held = now_held;
            self.notify(outline, held);
            self.patience.begin();
        }
        Ok(())
    }

    /// Pruning could have deleted the blob before the bag node referred to it. If this check gets
    /// no answer, the write is treated as successful.
    async fn was_pruned(&mut self, outline: &Outline) -> bool {
        let Ok(mut call) = self.ask(BlobRequest::Find(outline.id())).await else {
            return false;
        };
        let found = self.patience.answer(&mut call).await;
        found.is_err_and(|error| error.refusal() == Some(RefusalKind::NoBlob))
    }

    fn notify(&mut self, outline: &Outline, held: u32) {
        let bytes = u64::from(held) * PIECE_BYTES as u64;
        let size_bytes = outline.size_bytes();
        self.progress.notify(bytes.min(size_bytes), size_bytes);
    }

    async fn ask(&mut self, request: BlobRequest) -> Result<PendingCall, Error> {
        self.patience.ask(&self.handle, request).await
    }

    async fn held(&mut self, call: &mut PendingCall) -> Result<u32, Error> {
        match self.patience.answer(call).await? {
            BlobReply::Held { pieces } => Ok(pieces),
            _ => Err(Error::unexpected()),
        }
    }
}

impl<'a> IntoFuture for AttachBuilder<'a> {
    type Output = Result<Attached, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.attach())
    }
}

impl<'a> IntoFuture for AttachBuilder<'a, UploadOnly> {
    type Output = Result<Attachment, Error>;
    type IntoFuture = BoxFuture<'a, Self::Output>;

    fn into_future(mut self) -> Self::IntoFuture {
        Box::pin(async move {
            let outline = self.outline().await?;
            self.upload(&outline).await?;
            Ok(self.describe(&outline))
        })
    }
}

impl<To: std::fmt::Debug> std::fmt::Debug for AttachBuilder<'_, To> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AttachBuilder")
            .field("handle", &self.handle)
            .field("to", &self.to)
            .finish_non_exhaustive()
    }
}

/// Reads until the piece is full or the content ends.
async fn read_piece(
    content: &mut (impl AsyncRead + Unpin),
    piece: &mut Vec<u8>,
) -> Result<(), Error> {
    piece.clear();
    let read = content.take(PIECE_BYTES as u64).read_to_end(piece).await;
    read.map(drop)
        .map_err(|error| Error::caused_by(ErrorKind::Io, error))
}
