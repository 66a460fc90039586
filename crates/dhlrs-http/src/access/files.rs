//! The senders of recent uploads. A token with scopes may attach a file that it has sent.

use std::collections::VecDeque;
use std::sync::Mutex;

use axum::http::request::Parts;

use crate::access::identity;
use crate::mutex::lock;

/// The maximum number of uploads whose senders a router remembers.
const SENDERS_MAX: usize = 4_096;

/// The recent uploads, each as a hash of its sender and its content. The newest is last.
#[derive(Debug, Default)]
pub(crate) struct Senders(Mutex<VecDeque<blake3::Hash>>);

impl Senders {
    pub(crate) fn note(&self, request: &Parts, hash: &str) {
        let mut uploads = lock(&self.0);
        if uploads.len() == SENDERS_MAX {
            uploads.pop_front();
        }
        uploads.push_back(upload_of(request, hash));
    }

    pub(crate) fn has_sent(&self, request: &Parts, hash: &str) -> bool {
        lock(&self.0).contains(&upload_of(request, hash))
    }
}

fn upload_of(request: &Parts, hash: &str) -> blake3::Hash {
    blake3::keyed_hash(blake3::hash(identity(request)).as_bytes(), hash.as_bytes())
}
