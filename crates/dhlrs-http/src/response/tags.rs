//! The `ETag` of a read: `"INCARNATION/REVISION;HASH"`.
//!
//! A write's `If-Match` needs the revision. A read's `If-None-Match` needs the hash of the content: revisions also
//! advance with changes elsewhere, and a resolved value changes without a new revision.

use axum::http::request::Parts;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use dhlrs_wire::Revision;

use crate::response::with_header;

pub(crate) struct Tag<'a> {
    pub(crate) revision: Revision,
    pub(crate) hash: &'a str,
}

impl Tag<'_> {
    pub(crate) fn put_on(&self, answer: Response) -> Response {
        with_header(
            answer,
            header::ETAG,
            format!("\"{};{}\"", self.revision, self.hash),
        )
    }

    /// Returns whether the header `name` contains an entity tag with this tag's content hash.
    pub(crate) fn is_named(&self, request: &Parts, name: HeaderName) -> bool {
        let values = request.headers.get_all(name).into_iter();
        let mut tags = values
            .flat_map(|value| value.to_str().unwrap_or_default().split(','))
            .map(str::trim);
        tags.any(|tag| {
            tag == "*"
                || tag
                    .trim_end_matches('"')
                    .split_once(';')
                    // A proxy that compresses a response may append `-gzip`.
                    .is_some_and(|(_, hash)| hash.split('-').next() == Some(self.hash))
        })
    }

    /// Returns a 304 response if the caller already has the content.
    pub(crate) fn not_modified(&self, request: &Parts) -> Option<Response> {
        self.is_named(request, header::IF_NONE_MATCH)
            .then(|| self.put_on(StatusCode::NOT_MODIFIED.into_response()))
    }
}
