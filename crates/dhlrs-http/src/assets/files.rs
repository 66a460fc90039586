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

enum Entry {
    Folder,
    File {
        file: std::fs::File,
        is_gzipped: bool,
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
    let takes_gzip = listed(request, header::ACCEPT_ENCODING).any(|coding| coding == "gzip");
    let entry = tokio::task::spawn_blocking(move || open(&folder, &name, takes_gzip)).await;
    match entry.ok().and_then(Result::ok).ok_or_else(missing)? {
        Entry::Folder => Ok(with_slash(request)),
        Entry::File { file, is_gzipped } => {
            let answer = with_header(
                content(file, request).map_err(|_| missing())?,
                header::CONTENT_TYPE,
                media_type,
            );
            Ok(match is_gzipped {
                true => with_header(answer, header::CONTENT_ENCODING, "gzip".to_owned()),
                false => answer,
            })
        }
    }
}

/// Returns the directory is reopened for each request, because a build may replace it. Symbolic links cannot escape the
/// directory.
fn open(folder: &Path, name: &str, takes_gzip: bool) -> io::Result<Entry> {
    let folder = Dir::open_ambient_dir(folder, cap_std::ambient_authority())?;
    let (plain, gzipped) = (folder.metadata(name)?, format!("{name}.gz"));
    if !plain.is_file() {
        return plain
            .is_dir()
            .then_some(Entry::Folder)
            .ok_or(io::ErrorKind::NotFound.into());
    }
    let is_gzipped = takes_gzip
        && folder
            .metadata(&gzipped)
            .is_ok_and(|own| own.is_file() && own.modified().ok() >= plain.modified().ok());
    let file = folder
        .open(if is_gzipped { &gzipped } else { name })?
        .into_std();
    Ok(Entry::File { file, is_gzipped })
}

fn content(file: std::fs::File, request: &Parts) -> io::Result<Response> {
    let metadata = file.metadata()?;
    let tag = format!(
        "\"{:x}-{:x}\"",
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
