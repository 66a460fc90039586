//! Files with the CAs that a person trusts.

use std::io;
use std::path::Path;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::{self, PemObject};

/// Reads a PEM file and checks that it has certificates. The error names the file.
///
/// # Errors
///
/// Any read error, and `InvalidData` if the file has no certificate or a damaged one.
pub fn ca_file(path: &Path) -> io::Result<Vec<u8>> {
    let shown = path.display();
    let text = std::fs::read(path);
    let text =
        text.map_err(|err| io::Error::new(err.kind(), format!("cannot read {shown}: {err}")))?;
    let bad = |why| io::Error::new(io::ErrorKind::InvalidData, format!("{shown} {why}"));
    let found: Result<Vec<_>, pem::Error> = CertificateDer::pem_slice_iter(&text).collect();
    match found {
        Ok(found) if found.is_empty() => Err(bad("has no certificate")),
        Ok(_) => Ok(text),
        Err(_) => Err(bad("is damaged, or not PEM")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_certificates_is_named() {
        let manifest = Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
        let err = ca_file(&manifest).unwrap_err().to_string();
        assert!(err.ends_with("Cargo.toml has no certificate"), "{err}");
        let err = ca_file(Path::new("absent.pem")).unwrap_err().to_string();
        assert!(err.starts_with("cannot read absent.pem: "), "{err}");
    }
}
