//! Helpers for TLS: the cryptography, files with CAs, and the errors of certificates in plain words.

mod ca_file;
mod certificate;
mod provider;

pub use ca_file::ca_file;
pub use certificate::{defect, distrust, explained};
pub use provider::{ensure_tls_provider, tls_provider};
