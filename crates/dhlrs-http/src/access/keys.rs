//! The header `Idempotency-Key`.

use axum::http::request::Parts;
use axum::http::{HeaderName, header};
use dhlrs_wire::{KeySeries, Once, Receipt};

use crate::access::identity;
use crate::request::target::decoded;
use crate::response::failure::Failure;

pub(crate) const HEADER: HeaderName = HeaderName::from_static("idempotency-key");
const KEY_BYTES_MAX: usize = 255;

/// Returns the identity of a write: its key, scoped to the caller, and all parts of the request that determine its
/// effect.
pub(crate) fn once(request: &Parts, body: &str) -> Result<Option<Once>, Failure> {
    let mut keys = request.headers.get_all(HEADER).into_iter();
    let key = match (keys.next(), keys.next()) {
        (None, _) => return Ok(None),
        (Some(key), None) if (1..=KEY_BYTES_MAX).contains(&key.len()) => key.as_bytes(),
        _ => {
            return Err(Failure::usage(format!(
                "`Idempotency-Key` must be one string of 1 to {KEY_BYTES_MAX} bytes"
            )));
        }
    };
    let condition = |name| {
        request
            .headers
            .get(name)
            .map_or(&[][..], |value| value.as_bytes())
    };
    // Decode the path, because a proxy may change its percent-encoding.
    let path = decoded(request.uri.path())?;
    let texts = [
        request.method.as_str(),
        &path,
        request.uri.query().unwrap_or_default(),
        body,
    ]
    .map(str::as_bytes);
    Ok(Some(Once {
        key: hash([identity(request), key]),
        request: hash(
            texts
                .into_iter()
                .chain([header::IF_MATCH, header::IF_NONE_MATCH].map(condition)),
        ),
        receipt: Receipt::Nothing,
    }))
}

/// Returns the series of a key `dhlrs-series:ID:NUMBER`, scoped to the caller.
pub(crate) fn series(request: &Parts) -> Option<KeySeries> {
    let key = request.headers.get(HEADER)?.to_str().ok()?;
    let (id, number) = key.strip_prefix("dhlrs-series:")?.rsplit_once(':')?;
    Some(KeySeries {
        number: number.parse().ok()?,
        id: hash([identity(request), id.as_bytes()]),
    })
}

fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> [u8; 16] {
    let (mut hasher, mut hash) = (blake3::Hasher::new(), [0; 16]);
    for part in parts {
        hasher
            .update(&(part.len() as u64).to_le_bytes())
            .update(part);
    }
    hasher.finalize_xof().fill(&mut hash);
    hash
}
