//! Uploads and downloads of attachments.

use std::io;
use std::ops::Range;

use axum::body::{Body, Bytes, HttpBody};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use dhlrs_bag::marks::BLOB;
use dhlrs_bag::{Precondition, Value};
use dhlrs_blob::{BLOB_BYTES_MAX, BlobHash};
use dhlrs_node_core::{AttachBuilder, Error, Fetched, StoreHandle};
use dhlrs_path::Path;
use dhlrs_wire::access::Right;
use dhlrs_wire::{Extra, RefusalKind, Revision, View, WriteOutcome};
use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
use futures_util::{StreamExt, stream};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt, DuplexStream};

use crate::access::{check_place, keys};
use crate::read::missing;
use crate::request::body::{check_size, deadline, next_piece};
use crate::request::parameters::Parameters;
use crate::request::ranges::range_of;
use crate::request::target::{Target, encoded};
use crate::response::failure::Failure;
use crate::response::spool::Taken;
use crate::response::tags::Tag;
use crate::response::{answer, json_answer, with_header, written};
use crate::state::Api;
use crate::state::users::Share;
use crate::write::Writer;

const PIECE_BYTES_MAX: usize = 64 << 10;
/// The maximum length in a header of a file name (in characters) or a media type (in bytes).
const HEADER_TEXT_MAX: usize = 255;
const ANY_BYTES: &str = "application/octet-stream";

/// `PUT ?attachment`: uploads a file, and attaches it to a bag node.
pub(crate) async fn attach(
    api: &Api,
    writer: &Writer<'_>,
    body: Body,
) -> Result<Response, Failure> {
    let Writer {
        parameters,
        request,
        ..
    } = writer;
    parameters.only(&["attachment", "name", "reason", "lock"])?;
    let path = writer.target.bag_node()?;
    let (precondition, since) = writer.conditions()?;
    let holder = parameters.parsed("lock")?;
    if let Some(holder) = &holder {
        check_place(writer.principal, Right::Write, writer.target, holder)?;
    }
    let received = Received::of(api, request, body, BLOB_BYTES_MAX).await?;
    let once = keys::once(request, &received.hash.to_hex())?;
    let extras = [
        holder.map(Extra::Locked),
        once.and_then(|_| keys::series(request)).map(Extra::Series),
        once.map(Extra::Once),
    ];
    let mut attach = named(writer.store.attach(path, received.file), writer)
        .with_extras(extras.into_iter().flatten());
    attach = match precondition {
        Some(Precondition::Missing) => attach.if_missing(),
        Some(_) => attach.if_present(),
        None => attach,
    };
    if let Some(since) = since {
        attach = attach.if_revision(since);
    }
    if let Some(reason) = parameters.text("reason") {
        attach = attach.reason(reason);
    }
    let _turn = api.uploads.acquire().await;
    let attached = attach.await.map_err(Error::without_edit)?;
    let more = format!(
        r#","blob":"{}","size":{}"#,
        attached.blob.hash, attached.blob.size_bytes
    );
    Ok(written(
        StatusCode::OK,
        &WriteOutcome::at(attached.revision),
        &more,
    ))
}

/// `POST ?upload`: uploads a file, and returns the description with which a later write attaches it.
pub(crate) async fn upload(
    api: &Api,
    writer: &Writer<'_>,
    body: Body,
) -> Result<Response, Failure> {
    writer.parameters.only(&["upload", "name"])?;
    writer.refuse_conditions("put the condition on the write that attaches the file")?;
    let received = Received::of(api, writer.request, body, BLOB_BYTES_MAX).await?;
    let _turn = api.uploads.acquire().await;
    let attachment = named(writer.store.upload(received.file), writer).await?;
    Ok(json_answer(
        StatusCode::OK,
        serde_json::json!(attachment).to_string(),
    ))
}

fn named<'a, To>(upload: AttachBuilder<'a, To>, writer: &Writer<'_>) -> AttachBuilder<'a, To> {
    let media_type = writer.request.headers.get(header::CONTENT_TYPE);
    let media_type = media_type.and_then(|value| value.to_str().ok());
    upload
        .file_name(writer.parameters.text("name").unwrap_or_default())
        .mime(media_type.unwrap_or_default())
}

/// A request body in a temporary file. The protocol sends the hash before the content, so the content is read twice.
pub(super) struct Received {
    pub(super) file: tokio::fs::File,
    hash: blake3::Hash,
    /// The space of the file, in the router's total and in the user's share.
    _space: (Taken, Option<Taken>),
}

impl Received {
    pub(super) async fn of(
        api: &Api,
        request: &Parts,
        body: Body,
        bytes_max: u64,
    ) -> Result<Self, Failure> {
        check_size(body.size_hint().lower(), bytes_max)?;
        let mut file = tokio::fs::File::from_std(tempfile::tempfile()?);
        let mut hasher = blake3::Hasher::new();
        let mut taken = api.room.take();
        let mut share = Share::of(request).map(|share| share.uploads.take());
        let mut pieces = body.into_data_stream();
        while let Some(piece) = next_piece(&mut pieces, deadline()).await? {
            check_size(hasher.update(&piece).count(), bytes_max)?;
            taken.grow(piece.len())?;
            if let Some(share) = &mut share {
                share.grow(piece.len())?;
            }
            file.write_all(&piece).await?;
        }
        file.flush().await?;
        file.rewind().await?;
        let hash = hasher.finalize();
        api.senders.note(request, &hash.to_hex());
        Ok(Self {
            file,
            hash,
            _space: (taken, share),
        })
    }
}

pub(crate) async fn download(
    api: &Api,
    target: &Target,
    request: &Parts,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    parameters.only(&["attachment", "hash"])?;
    let (store, path) = (target.handle(&api.node), target.bag_node()?);
    let wanted: Option<BlobHash> = parameters.parsed("hash")?;
    let (revision, attributes) = if wanted.is_some() {
        let mut fetch = store.fetch(path, tokio::io::sink()).blob(wanted);
        (Revision::NONE, fetch.attributes().await?)
    } else {
        let reading = store.get(path).view(View::Stored).await?;
        let reading = reading.ok_or_else(|| missing(target))?;
        (reading.revision, reading.row.attributes)
    };
    let text = |name| attributes.get(name).and_then(Value::as_text);
    let (Some(hash), Some(&Value::Int(size))) = (text(BLOB), attributes.get("size")) else {
        return Err(Failure::refused(
            RefusalKind::Missing,
            format!("{path}: nothing is attached to it"),
        ));
    };
    let (tag, size) = (Tag { revision, hash }, size.unsigned_abs());
    if let Some(answer) = tag.not_modified(request) {
        return Ok(answer);
    }
    let part = asked_part(request, &tag, size);
    if part.as_ref().is_some_and(Range::is_empty) {
        let failure = Failure::new(
            StatusCode::RANGE_NOT_SATISFIABLE,
            "usage",
            format!("the requested range is outside the attachment, which has {size} bytes"),
        );
        return Ok(with_header(
            failure.into_response(),
            header::CONTENT_RANGE,
            format!("bytes */{size}"),
        ));
    }
    let Range { start, end } = part.clone().unwrap_or(0..size);
    let body = match request.method {
        Method::HEAD => Body::empty(),
        _ => {
            Download::new(&store, path, (hash, wanted), start..end)
                .into_body()
                .await?
        }
    };
    let mut answer = with_header(
        answer(StatusCode::OK, ANY_BYTES, body),
        header::CONTENT_LENGTH,
        (end - start).to_string(),
    );
    if part.is_some() {
        *answer.status_mut() = StatusCode::PARTIAL_CONTENT;
        answer = with_header(
            answer,
            header::CONTENT_RANGE,
            format!("bytes {start}-{}/{size}", end - 1),
        );
    }
    answer = with_header(
        tag.put_on(answer),
        header::ACCEPT_RANGES,
        "bytes".to_owned(),
    );
    Ok(described(answer, text("mime"), text("file")))
}

fn asked_part(request: &Parts, tag: &Tag<'_>, size_bytes: u64) -> Option<Range<u64>> {
    let is_same =
        !request.headers.contains_key(header::IF_RANGE) || tag.is_named(request, header::IF_RANGE);
    range_of(
        request.headers.get(header::RANGE)?.to_str().ok()?,
        size_bytes,
    )
    .filter(|_| is_same && request.method == Method::GET)
}

fn described(mut answer: Response, media_type: Option<&str>, file: Option<&str>) -> Response {
    if let Some(media_type) = media_type.filter(|text| is_media_type(text)) {
        answer = with_header(answer, header::CONTENT_TYPE, media_type.to_owned());
    }
    let name: String = file
        .unwrap_or_default()
        .chars()
        .take(HEADER_TEXT_MAX)
        .collect();
    let disposition = match name.is_empty() {
        true => "attachment".to_owned(),
        false => format!("attachment; filename*=UTF-8''{}", encoded(&name)),
    };
    with_header(answer, header::CONTENT_DISPOSITION, disposition)
}

fn is_media_type(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/.+-_;= ".contains(&byte);
    text.len() <= HEADER_TEXT_MAX && text.contains('/') && text.bytes().all(is_plain)
}

/// A blob fetch that makes progress only as the client reads bytes.
struct Download {
    fetch: MaybeDone<BoxFuture<'static, Result<Fetched, Error>>>,
    /// `None`: the last chunk has been read.
    pipe: Option<DuplexStream>,
    /// The hash of the content that the headers describe.
    hash: String,
    left_bytes: u64,
}

impl Download {
    /// `wanted` is the hash that the caller has given. `None`: the caller wants the bag node's own attachment.
    fn new(
        store: &StoreHandle,
        path: &Path<'static>,
        (hash, wanted): (&str, Option<BlobHash>),
        bytes: Range<u64>,
    ) -> Self {
        let left_bytes = bytes.end - bytes.start;
        let (pipe, to) = tokio::io::duplex(PIECE_BYTES_MAX);
        Self {
            fetch: maybe_done(
                store
                    .fetch(path, to)
                    .blob(wanted)
                    .range(bytes)
                    .into_future(),
            ),
            pipe: Some(pipe),
            hash: hash.to_owned(),
            left_bytes,
        }
    }

    /// Waits for the first chunk, so that a missing blob can be reported with an error status.
    async fn into_body(mut self) -> Result<Body, Failure> {
        let first = self.next().await?;
        let rest = stream::try_unfold(self, |mut own| async move {
            let piece = own
                .next()
                .await
                .map_err(|failure| io::Error::other(failure.message))?;
            Ok::<_, io::Error>(piece.map(|piece| (piece, own)))
        });
        Ok(Body::from_stream(stream::iter(first.map(Ok)).chain(rest)))
    }

    async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let Some(pipe) = &mut self.pipe else {
            return Ok(None);
        };
        let mut piece = Vec::with_capacity(PIECE_BYTES_MAX);
        let bytes = tokio::select! {
            bytes = pipe.read_buf(&mut piece) => bytes?,
            () = &mut self.fetch => pipe.read_buf(&mut piece).await?,
        };
        self.left_bytes = self.left_bytes.saturating_sub(bytes as u64);
        if bytes > 0 && self.left_bytes > 0 {
            return Ok(Some(piece.into()));
        }
        // The last chunk waits for verification, because a reader treats a body of the announced length as complete.
        self.pipe = None;
        (&mut self.fetch).await;
        match std::pin::Pin::new(&mut self.fetch)
            .take_output()
            .transpose()?
        {
            Some(fetched)
                if fetched
                    .blob
                    .hash
                    .to_string()
                    .eq_ignore_ascii_case(&self.hash) =>
            {
                Ok(Some(piece.into()))
            }
            _ => Err(Failure::refused(
                RefusalKind::Unavailable,
                "the attachment was replaced during the download",
            )),
        }
    }
}
