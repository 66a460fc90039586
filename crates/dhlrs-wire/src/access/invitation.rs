//! Invitations and their text encoding.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use dhlrs_bag::Timestamp;
use dhlrs_codec::bounded_vec;
use dhlrs_identity::PublicKey;
use serde::{Deserialize, Serialize};

use crate::text;

pub const INVITATION_URLS_MAX: usize = 8;
const PREFIX: &str = "dhlrs1-";
const CHECKSUM_BYTES: usize = 4;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The secret seed of the invitation key, which authorises enrolling another key.
    pub seed: [u8; 32],
    pub inviter: PublicKey,
    /// The expiry time, for display only. The inviter enforces expiry by its own access file and clock.
    #[serde(with = "text")]
    pub until: Timestamp,
    /// The URLs of the inviter, without its key.
    #[serde(deserialize_with = "bounded_vec::<_, _, INVITATION_URLS_MAX>")]
    pub urls: Vec<String>,
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = dhlrs_codec::encode(self, usize::MAX).map_err(|_| fmt::Error)?;
        bytes.extend_from_slice(&blake3::hash(&bytes).as_bytes()[..CHECKSUM_BYTES]);
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Invitation {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // Ignore whitespace, because mail programs wrap long lines.
        let text: String = text.split_whitespace().collect();
        let text = text
            .strip_prefix(PREFIX)
            .ok_or("invalid invitation: an invitation must begin with `dhlrs1-`")?;
        let bytes = URL_SAFE_NO_PAD.decode(text).unwrap_or_default();
        let whole = bytes
            .split_last_chunk::<CHECKSUM_BYTES>()
            .filter(|(content, sum)| blake3::hash(content).as_bytes().starts_with(*sum));
        whole
            .and_then(|(content, _)| dhlrs_codec::decode(content, content.len()).ok())
            .ok_or("the invitation is damaged or incomplete: copy all of it again")
    }
}

impl fmt::Debug for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Invitation")
            .field("urls", &self.urls)
            .finish_non_exhaustive()
    }
}
