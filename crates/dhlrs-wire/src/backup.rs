//! A backup that an admin takes over the network. The node chooses the files, and the caller asks only for the next page.

use dhlrs_codec::bounded_bytes;
use serde::{Deserialize, Serialize};

use crate::message::MESSAGE_BYTES_MAX;

/// Asks for one page of a backup. Page 0 begins it, and each page can be read once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupRequest {
    /// The caller's name for this backup.
    pub backup: u64,
    /// `None`: the caller abandons the backup.
    pub page: Option<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupPage {
    /// Empty if the node is still preparing the next pieces.
    pub pieces: Vec<BackupPiece>,
    pub is_last: bool,
}

/// The next bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupPiece {
    /// The path within the backup, with `/` between its steps.
    pub file: String,
    #[serde(
        serialize_with = "dhlrs_codec::as_bytes",
        deserialize_with = "bounded_bytes::<_, MESSAGE_BYTES_MAX>"
    )]
    pub bytes: Vec<u8>,
}
