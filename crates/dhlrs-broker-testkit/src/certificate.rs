//! Certificates for servers on this machine.

use std::fs;
use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::BrokerError;

/// The authority's certificate, which clients trust.
pub(crate) const CA_FILE: &str = "ca.pem";
/// The server's certificate.
pub(crate) const CERT_FILE: &str = "cert.pem";
/// The server's private key.
pub(crate) const KEY_FILE: &str = "key.pem";
/// The private key and the certificate in one file, as Kafka reads them.
pub(crate) const KEY_AND_CERT_FILE: &str = "key-and-cert.pem";

/// Writes the four PEM files for a server at `127.0.0.1`, `::1` and `localhost`. The authority signs nothing else: its
/// key is dropped.
pub(crate) fn write(folder: &Path) -> Result<(), BrokerError> {
    let (ca, cert, key) = create()
        .map_err(|error| BrokerError::new(format!("cannot make a certificate: {error}")))?;
    let both = format!("{key}{cert}");
    for (name, text) in [
        (CA_FILE, &ca),
        (CERT_FILE, &cert),
        (KEY_FILE, &key),
        (KEY_AND_CERT_FILE, &both),
    ] {
        let path = folder.join(name);
        fs::write(&path, text).map_err(|error| BrokerError::io("cannot write", &path, error))?;
    }
    Ok(())
}

fn create() -> Result<(String, String, String), rcgen::Error> {
    let mut authority = CertificateParams::new(Vec::new())?;
    authority
        .distinguished_name
        .push(DnType::CommonName, "dhlrs test brokers");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let names = ["127.0.0.1", "::1", "localhost"].map(str::to_owned);
    let mut server = CertificateParams::new(names)?;
    server
        .distinguished_name
        .push(DnType::CommonName, "a test broker");
    let key = KeyPair::generate()?;
    let cert = server.signed_by(&key, &authority)?;
    Ok((authority.pem(), cert.pem(), key.serialize_pem()))
}
