//! Why a certificate is not trusted, in plain words.

use std::io;

use rustls::CertificateError;

/// Why the certificate of a server is not trusted. `remedy` explains how to add a trusted CA, and follows the words "if
/// the CA is yours,".
#[must_use]
pub fn distrust(host: &str, why: &CertificateError, remedy: &str) -> String {
    match why {
        CertificateError::UnknownIssuer => format!(
            "its certificate comes from a CA that is not trusted here; if the CA is yours, {remedy}"
        ),
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "its certificate has expired: renew it on the server, or correct this machine's clock"
                .to_owned()
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "its certificate is not valid yet: wait, or correct this machine's clock".to_owned()
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            format!("its certificate is not for {host:?}: use a name that it lists")
        }
        other => format!("its certificate is invalid: {}", defect(other)),
    }
}

/// Describes a defect of the certificate itself.
#[must_use]
pub fn defect(why: &CertificateError) -> &'static str {
    match why {
        CertificateError::BadEncoding => "it is damaged, or not a certificate",
        CertificateError::BadSignature => "its signature does not match its issuing CA",
        CertificateError::Revoked => "its CA has revoked it",
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "it is not valid for server authentication"
        }
        CertificateError::UnhandledCriticalExtension => {
            "it has a critical extension that is not supported here"
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "its signature algorithm is not supported here; use ECDSA, Ed25519, or RSA with SHA-256"
        }
        CertificateError::Other(other) => match other.0.downcast_ref() {
            Some(webpki::Error::CaUsedAsEndEntity) => {
                "it is a CA certificate; the certificate of a server needs CA:FALSE (`dhlrs serve --help` shows how \
                 one is made)"
            }
            Some(webpki::Error::EndEntityUsedAsCa) => {
                "it was signed by a certificate that is not a CA certificate"
            }
            Some(webpki::Error::UnsupportedCertVersion) => {
                "it is not an X.509 version 3 certificate; add an extension, such as subjectAltName"
            }
            _ => BROKEN_RULE,
        },
        // For these errors, the library prints only its internal identifiers.
        _ => BROKEN_RULE,
    }
}

const BROKEN_RULE: &str = "it breaks a rule for certificates: `openssl verify` may show which one, `dhlrs serve \
                           --help` shows how to make a valid one";

/// An error of TLS that speaks of a distrusted certificate in plain words; any other one as it is.
/// `remedy` is that of [`distrust`].
#[must_use]
pub fn explained(host: &str, error: io::Error, remedy: &str) -> io::Error {
    let tls = error.get_ref().and_then(|error| error.downcast_ref());
    let Some(rustls::Error::InvalidCertificate(why)) = tls else {
        return error;
    };
    let message = distrust(host, why, remedy);
    io::Error::new(error.kind(), Distrusted { message, error })
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct Distrusted {
    message: String,
    #[source]
    error: io::Error,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_certificate_error_shows_the_code_behind_it() {
        let odd = CertificateError::UnsupportedSignatureAlgorithmContext {
            signature_algorithm_id: vec![6, 9, 42],
            supported_algorithms: Vec::new(),
        };
        for why in [
            odd,
            CertificateError::UnknownIssuer,
            CertificateError::UnknownRevocationStatus,
            CertificateError::ApplicationVerificationFailure,
        ] {
            let code = format!("{why:?}");
            let code = code.split([' ', '(']).next().unwrap().to_owned();
            let error = io::Error::other(rustls::Error::InvalidCertificate(why));
            let told = explained("example.com", error, "name it").to_string();
            assert!(!told.contains(&code) && !told.contains('['), "{told}");
            assert!(told.starts_with("its certificate "), "{told}");
        }
        let other = explained("a", io::Error::other("a fault"), "name it");
        assert_eq!(other.to_string(), "a fault");
    }
}
