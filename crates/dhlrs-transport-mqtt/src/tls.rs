//! The TLS settings of one connection.

use std::fmt::Display;
use std::sync::Arc;

use dhlrs_transport::{ServerCredentials, TransportError, TransportErrorKind};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

/// Reads the files on another thread.
pub(crate) async fn config(
    cas: Option<Vec<u8>>,
    login: ServerCredentials,
) -> Result<Arc<ClientConfig>, TransportError> {
    let reading = tokio::task::spawn_blocking(move || read(cas.as_deref(), &login));
    Ok(Arc::new(
        reading.await.map_err(unusable("the TLS settings"))??,
    ))
}

fn read(cas: Option<&[u8]>, login: &ServerCredentials) -> Result<ClientConfig, TransportError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match cas {
        Some(pem) => CertificateDer::pem_slice_iter(pem).flatten().collect(),
        None => rustls_native_certs::load_native_certs().certs,
    });
    let builder = ClientConfig::builder_with_provider(Arc::new(dhlrs_net::tls_provider()))
        .with_safe_default_protocol_versions()
        .map_err(unusable("the TLS versions"))?
        .with_root_certificates(roots);
    match (login.get("certificate"), login.get("key")) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (Some(certificate), Some(key)) => {
            let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect);
            let chain = chain.map_err(unusable(certificate))?;
            let private = PrivateKeyDer::from_pem_file(key).map_err(unusable(key))?;
            builder
                .with_client_auth_cert(chain, private)
                .map_err(|cause| match cause {
                    rustls::Error::InvalidCertificate(why) => {
                        unusable(certificate)(dhlrs_net::defect(&why))
                    }
                    other => unusable(certificate)(other),
                })
        }
        _ => Err(unusable("the client certificate")(
            "a client certificate needs both `certificate` and `key`",
        )),
    }
}

fn unusable<E: Display>(what: &str) -> impl FnOnce(E) -> TransportError {
    move |cause| {
        TransportError::new(
            TransportErrorKind::BadOptions,
            format!("{what} cannot be used: {cause}"),
        )
    }
}
