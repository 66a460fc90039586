//! The description of an uploaded file.

use dhlrs_bag::{Attributes, Edit, Name, Value, marks};
use dhlrs_blob::BlobId;
use dhlrs_path::Path;
use serde::{Serialize, Serializer};
use serde_json::json;

const ANY_BYTES: &str = "application/octet-stream";
/// The media type that curl sends by default.
const CURL_DEFAULT: &str = "application/x-www-form-urlencoded";
/// The media type that JavaScript's `fetch` gives to any string.
const FETCH_DEFAULT: &str = "text/plain;charset=UTF-8";

/// A file that a store has received. It serializes as `{"$file":{"name","type","size","hash"}}`, and a write of that
/// document attaches the file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attachment {
    /// The hash and the size.
    pub blob: BlobId,
    /// The name of the file. Empty: it has none.
    pub name: String,
    /// The media type, such as `image/jpeg`.
    pub mime: String,
}

impl Attachment {
    /// Describes a blob. If `mime` is empty or only the default of an HTTP client, the extension of `name` decides.
    #[doc(hidden)]
    #[must_use]
    pub fn new(blob: BlobId, name: &str, mime: &str) -> Self {
        let guess = || mime_guess::from_path(name).first_raw();
        let mime = match mime {
            "" | CURL_DEFAULT => guess().unwrap_or(ANY_BYTES),
            FETCH_DEFAULT => guess().unwrap_or(mime),
            _ => mime,
        };
        Self {
            blob,
            name: name.to_owned(),
            mime: mime.to_owned(),
        }
    }

    /// Returns the edits that attach the file to a bag node. The planner refuses them if the bag node has content.
    ///
    /// They remove all four attributes first. Unchanged ones would otherwise be skipped, and the winner of two concurrent
    /// attachments could end up with the other's size.
    #[doc(hidden)]
    #[must_use]
    pub fn edits(&self, path: &Path<'static>) -> [Edit; 2] {
        let own: [(_, Value); 4] = [
            ("blob", self.blob.hash.to_string().into()),
            ("size", Value::Int(self.blob.size_bytes.cast_signed())),
            ("mime", self.mime.as_str().into()),
            ("file", self.name.as_str().into()),
        ];
        let removed = own.clone().map(|(name, _)| (name, Value::Null));
        [removed, own].map(|list| {
            let named = list
                .into_iter()
                .filter_map(|(name, value)| Some((Name::new(name).ok()?, value)));
            Edit::SetAttributes {
                path: path.clone(),
                attributes: Attributes::from_iter(named),
            }
        })
    }
}

impl Serialize for Attachment {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = json!({
            "name": self.name,
            "type": self.mime,
            "size": self.blob.size_bytes,
            "hash": self.blob.hash.to_string(),
        });
        json!({ marks::FILE: fields }).serialize(serializer)
    }
}
