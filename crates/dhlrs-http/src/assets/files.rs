//! `/app/`: the files of an application.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use cap_std::fs::Dir;
use futures_util::stream;
use tokio::io::AsyncReadExt;

use crate::request::target::decoded;
use crate::response::failure::Failure;
use crate::response::with_header;

const PIECE_BYTES_MAX: usize = 64 << 10;

/// The content codings of precompressed files, each with its file extension, in order of preference.
const CODINGS: [(&str, &str); 2] = [("br", "br"), ("gzip", "gz")];

enum Entry {
    Folder,
    File {
        file: std::fs::File,
        /// The content coding of the file. `None`: it is not compressed.
        coding: Option<&'static str>,
    },
}

pub(crate) async fn get(folder: Option<&Arc<Path>>, request: &Parts) -> Result<Response, Failure> {
    let missing = || Failure::new(StatusCode::NOT_FOUND, "no_url", "there is no such file");
    let folder = folder.cloned().ok_or_else(missing)?;
    let Some(name) = request.uri.path().strip_prefix("/app/") else {
        return Ok(with_slash(request));
    };
    let index = if request.uri.path().ends_with('/') {
        "index.html"
    } else {
        ""
    };
    let name = format!("{}{index}", decoded(name)?);
    // Hides dotfiles such as `.git` and `.env`.
    if name.split(['/', '\\']).any(|step| step.starts_with('.')) {
        return Err(missing());
    }
    let media_type = media_type(&name);
    // A coding with a weight, such as `br;q=0`, does not match. Browsers give these codings no weight.
    let accepted: Vec<_> = CODINGS
        .into_iter()
        .filter(|(coding, _)| listed(request, header::ACCEPT_ENCODING).any(|own| own == *coding))
        .collect();
    let entry = tokio::task::spawn_blocking(move || open(&folder, &name, &accepted)).await;
    match entry.ok().and_then(Result::ok).ok_or_else(missing)? {
        Entry::Folder => Ok(with_slash(request)),
        Entry::File { file, coding } => {
            let answer = with_header(
                content(file, coding, request).map_err(|_| missing())?,
                header::CONTENT_TYPE,
                media_type,
            );
            Ok(match coding {
                Some(coding) => with_header(answer, header::CONTENT_ENCODING, coding.to_owned()),
                None => answer,
            })
        }
    }
}

/// Opens the first accepted compressed copy that is not older than the file, or else the file itself.
///
/// The directory is reopened for each request, because a build may replace it. Symbolic links cannot escape the
/// directory.
fn open(folder: &Path, name: &str, accepted: &[(&'static str, &str)]) -> io::Result<Entry> {
    let folder = Dir::open_ambient_dir(folder, cap_std::ambient_authority())?;
    let plain = folder.metadata(name)?;
    if !plain.is_file() {
        return plain
            .is_dir()
            .then_some(Entry::Folder)
            .ok_or(io::ErrorKind::NotFound.into());
    }
    let (coding, name) = accepted
        .iter()
        .map(|(coding, extension)| (Some(*coding), format!("{name}.{extension}")))
        .find(|(_, compressed)| {
            folder
                .metadata(compressed)
                .is_ok_and(|own| own.is_file() && own.modified().ok() >= plain.modified().ok())
        })
        .unwrap_or_else(|| (None, name.to_owned()));
    let file = folder.open(name)?.into_std();
    Ok(Entry::File { file, coding })
}

fn content(file: std::fs::File, coding: Option<&str>, request: &Parts) -> io::Result<Response> {
    let metadata = file.metadata()?;
    // Two codings of a file can have the same time and length.
    let tag = format!(
        "\"{}{:x}-{:x}\"",
        coding.unwrap_or_default(),
        metadata
            .modified()?
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_nanos(),
        metadata.len()
    );
    let answer =
        if listed(request, header::IF_NONE_MATCH).any(|own| own.trim_start_matches("W/") == tag) {
            StatusCode::NOT_MODIFIED.into_response()
        } else {
            let pieces = stream::try_unfold(
                tokio::fs::File::from_std(file).take(metadata.len()),
                |mut file| async move {
                    let mut piece = Vec::with_capacity(PIECE_BYTES_MAX);
                    io::Result::Ok((file.read_buf(&mut piece).await? > 0).then_some((piece, file)))
                },
            );
            with_header(
                Response::new(Body::from_stream(pieces)),
                header::CONTENT_LENGTH,
                metadata.len().to_string(),
            )
        };
    Ok(with_header(answer, header::ETAG, tag))
}

fn listed(request: &Parts, name: header::HeaderName) -> impl Iterator<Item = &str> {
    request
        .headers
        .get_all(name)
        .into_iter()
        .flat_map(|value| value.to_str().unwrap_or_default().split(','))
        .map(str::trim)
}

fn media_type(name: &str) -> String {
    let guess = mime_guess::from_path(name).first_or_octet_stream();
    match guess.type_() == "text" {
        true => format!("{guess}; charset=utf-8"),
        false => guess.to_string(),
    }
}

/// Without the trailing slash, relative links in a directory's page would break.
fn with_slash(request: &Parts) -> Response {
    let last = request.uri.path().rsplit('/').next().unwrap_or_default();
    let query = request
        .uri
        .query()
        .map(|query| format!("?{query}"))
        .unwrap_or_default();
    with_header(
        StatusCode::TEMPORARY_REDIRECT.into_response(),
        header::LOCATION,
        format!("./{last}/{query}"),
    )
}
