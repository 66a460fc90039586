//! The instructions to the page.

/// An instruction to the page, which executes instructions in order.
///
/// | kind | the page |
/// |---|---|
/// | `send`, `close` | sends `bytes` on the link `id`, or closes it |
/// | `up`, `down` | learns that the link `id` is established, or has ended for the reason `text`. `key` is `denied` for a refusal |
/// | `read` | reads the values whose keys begin with `key`, as job `id` |
/// | `put`, `delete` | notes `bytes` for `key`, or the deletion of all keys that begin with it |
/// | `commit` | stores the noted changes, all or none, as job `id` |
/// | `answer`, `error` | ends the call `id` with the JSON `text`, the revision `key`, and `bytes` |
/// | `changed` | learns that the store or the live query `key` has changed. If that is empty, only the status has |
/// | `warning` | logs `text` |
/// | `stopped` | learns that a log has failed. This driver serves only reads from now on |
#[cfg_attr(
    target_family = "wasm",
    wasm_bindgen::prelude::wasm_bindgen(getter_with_clone)
)]
#[derive(Debug, Default)]
pub struct Instruction {
    /// The kind of instruction, as listed in the table above.
    pub kind: String,
    /// The id of a link, a job or a call.
    pub id: u32,
    /// A short string, whose meaning depends on `kind`.
    pub key: String,
    /// JSON, or a message.
    pub text: String,
    /// A frame, or a value.
    pub bytes: Vec<u8>,
}

impl Instruction {
    pub(crate) fn new(kind: &str, id: u32) -> Self {
        Self {
            kind: kind.to_owned(),
            id,
            ..Self::default()
        }
    }

    pub(crate) fn put(key: String, bytes: Vec<u8>) -> Self {
        Self::new("put", 0).with_key(key).with_bytes(bytes)
    }

    pub(crate) fn delete(prefix: String) -> Self {
        Self::new("delete", 0).with_key(prefix)
    }

    pub(crate) fn answer(json: String) -> Self {
        Self::new("answer", 0).with_text(json)
    }

    pub(crate) fn with_key(self, key: impl ToString) -> Self {
        Self {
            key: key.to_string(),
            ..self
        }
    }

    pub(crate) fn with_text(self, text: String) -> Self {
        Self { text, ..self }
    }

    pub(crate) fn with_bytes(self, bytes: Vec<u8>) -> Self {
        Self { bytes, ..self }
    }
}
