//! Client and server TLS, both using rustls with ring.

use std::sync::{Arc, PoisonError, RwLock};

use rustls::crypto::CryptoProvider;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::sync::OnceCell;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::Pem;
use dhlrs_net::defect;
use dhlrs_transport::{TransportError, TransportErrorKind};

/// The transport's own certificate, and the CAs that it trusts.
pub(crate) struct Tls {
    certificate: Option<Arc<Certificate>>,
    roots: Option<Arc<RootCertStore>>,
    // Initialised lazily: the system's certificates take milliseconds to read, and only some `wss://` clients need
    // them.
    connector: OnceCell<TlsConnector>,
}

impl Tls {
    pub(crate) fn none() -> Self {
        Self {
            certificate: None,
            roots: None,
            connector: OnceCell::new(),
        }
    }

    pub(crate) fn new(
        cert: Option<&Pem>,
        key: Option<&Pem>,
        ca: Option<&Pem>,
    ) -> Result<Self, TransportError> {
        let certificate = match (cert, key) {
            (Some(cert), Some(key)) => Some(Arc::new(Certificate {
                present: certified(cert, key)?.into(),
                cert: cert.clone(),
                key: key.clone(),
            })),
            (None, None) => None,
            (Some(_), None) => return Err(bad("--tls-cert needs --tls-key as well")),
            (None, Some(_)) => return Err(bad("--tls-key needs --tls-cert as well")),
        };
        let roots = ca.map(custom_roots).transpose()?.map(Arc::new);
        Ok(Self {
            certificate,
            roots,
            connector: OnceCell::new(),
        })
    }

    pub(crate) fn acceptor(&self) -> Result<TlsAcceptor, TransportError> {
        let certificate = self
            .certificate
            .clone()
            .ok_or_else(|| bad("wss:// listeners need --tls-cert and --tls-key"))?;
        let config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|err| bad_because("TLS versions", err))?
            .with_no_client_auth()
            .with_cert_resolver(certificate);
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    pub(crate) fn reload(&self) -> Result<(), TransportError> {
        if let Some(Certificate { cert, key, present }) = self.certificate.as_deref() {
            let next = certified(cert, key)?;
            *present.write().unwrap_or_else(PoisonError::into_inner) = next;
        }
        Ok(())
    }

    pub(crate) async fn connector(&self) -> Result<TlsConnector, TransportError> {
        let connector = self.connector.get_or_try_init(|| async {
            let roots = match &self.roots {
                Some(roots) => Arc::clone(roots),
                None => Arc::new(native_roots().await?),
            };
            let config = ClientConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()
                .map_err(|err| bad_because("TLS versions", err))?
                .with_root_certificates(roots)
                .with_no_client_auth();
            Ok(TlsConnector::from(Arc::new(config)))
        });
        connector.await.cloned()
    }
}

/// A reloadable certificate with its key. Reloading does not affect open connections.
#[derive(Debug)]
struct Certificate {
    cert: Pem,
    key: Pem,
    present: RwLock<Arc<CertifiedKey>>,
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(
            self.present
                .read()
                .unwrap_or_else(PoisonError::into_inner)
                .clone(),
        )
    }
}

fn certified(cert: &Pem, key: &Pem) -> Result<Arc<CertifiedKey>, TransportError> {
    let (chain, key_source) = (cert.certificates("--tls-cert")?, key);
    CertifiedKey::from_der(chain, key.private_key("--tls-key")?, &provider())
        .map(Arc::new)
        .map_err(|err| {
            let why = match &err {
                rustls::Error::InconsistentKeys(_) => {
                    format!("the key in {key_source} does not match the certificate in {cert}")
                }
                rustls::Error::InvalidCertificate(why) => {
                    format!("the certificate in {cert}: {}", defect(why))
                }
                other => format!("{cert} and {key_source} cannot be used: {other}"),
            };
            bad_as("--tls-cert and --tls-key", why, err)
        })
}

fn custom_roots(ca: &Pem) -> Result<RootCertStore, TransportError> {
    let mut roots = RootCertStore::empty();
    for cert in ca.certificates("--tls-ca")? {
        roots.add(cert).map_err(|err| {
            let why = match &err {
                rustls::Error::InvalidCertificate(why) => {
                    format!("a certificate in {ca}: {}", defect(why))
                }
                other => format!("a certificate in {ca} cannot be trusted: {other}"),
            };
            bad_as("--tls-ca", why, err)
        })?;
    }
    Ok(roots)
}

async fn native_roots() -> Result<RootCertStore, TransportError> {
    let found = tokio::task::spawn_blocking(rustls_native_certs::load_native_certs)
        .await
        .map_err(|err| bad_because("cannot load the system's certificates", err))?;
    let mut roots = RootCertStore::empty();
    // Skip system certificates that rustls cannot parse, and use the rest.
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let why = found.errors.into_iter().next();
        let detail = "this system has no CA certificates; give one with --tls-ca";
        return Err(match why {
            Some(err) => bad_because(detail, err),
            None => bad(detail),
        });
    }
    Ok(roots)
}

// Selects the crypto provider explicitly: the process-wide default may be different or unset.
fn provider() -> Arc<CryptoProvider> {
    Arc::new(dhlrs_net::tls_provider())
}

fn bad(detail: &'static str) -> TransportError {
    TransportError::new(TransportErrorKind::BadOptions, detail)
}

fn bad_because(what: &str, err: impl std::error::Error + Send + Sync + 'static) -> TransportError {
    let why = err.to_string();
    bad_as(what, why, err)
}

fn bad_as(
    what: &str,
    why: String,
    err: impl std::error::Error + Send + Sync + 'static,
) -> TransportError {
    let detail = format!("{what}: {why}");
    TransportError::caused_by(TransportErrorKind::BadOptions, detail, err)
}
