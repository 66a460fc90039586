//! Downloads an operator-supplied URL with a GET request.

use url::Url;

use super::post::certificates_of;
use super::{HttpConfig, HttpResolver};
use crate::error::{IoError, IoErrorKind};

/// Reads a URL as [`HttpResolver`] does, but also allows private addresses. `authorities` contains PEM certificates to
/// trust in addition to the system's CAs.
///
/// # Errors
///
/// Returns the errors of [`HttpResolver::new`] and [`HttpResolver::resolve`].
#[doc(hidden)]
pub async fn download(
    url: &str,
    authorities: Option<&[u8]>,
    body_bytes_max: usize,
) -> Result<Vec<u8>, IoError> {
    let mut resolver = HttpResolver::new(HttpConfig {
        body_bytes_max,
        ..HttpConfig::new(url)
    })?;
    resolver.connector = resolver.connector.reaching_any_address();
    if let Some(pem) = authorities {
        resolver.connector = resolver.connector.also_trusting(certificates_of(pem)?)?;
    }
    let url = Url::parse(url)
        .map_err(|error| IoError::new(IoErrorKind::Config, "invalid URL").because(error))?;
    Ok(resolver.receive(url).await?.body)
}
