//! Maps a URL to addresses at a broker.

use super::datagram::Id;
use crate::{TransportError, TransportErrorKind, TransportUrl};

/// Maximum length in bytes of a realm and of a name.
const WORD_BYTES_MAX: usize = 64;

/// A checked `SCHEME://HOST[:PORT]/REALM/NAME`.
#[derive(Clone, Debug)]
pub(super) struct Address {
    /// The URL without its key.
    pub(super) url: TransportUrl,
    /// The address of the listener's mailbox.
    pub(super) listener: String,
}

impl Address {
    pub(super) fn of(url: &TransportUrl) -> Result<Self, TransportError> {
        let url = url.clone().without_key();
        let words = url.path().strip_prefix('/');
        match words.and_then(|words| words.split_once('/')) {
            Some((realm, name)) if is_word(realm) && is_word(name) => Ok(Self {
                listener: format!("dhlrs.{realm}.{name}"),
                url,
            }),
            _ => Err(TransportError::new(
                TransportErrorKind::BadUrl,
                format!(
                    "{url}: to link nodes, write {}://{}/REALM/NAME; REALM and NAME must have 1 to \
                     {WORD_BYTES_MAX} characters of A-Z a-z 0-9 _ -",
                    url.scheme(),
                    url.authority()
                ),
            )),
        }
    }

    /// The address of the mailbox of the connecting side of a channel.
    pub(super) fn connector(&self, id: Id) -> String {
        format!("{}.{id}", self.listener)
    }
}

fn is_word(word: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    (1..=WORD_BYTES_MAX).contains(&word.len()) && word.bytes().all(is_letter)
}
