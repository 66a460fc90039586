//! The keys that verify tokens: shared secrets, and the public keys of a JWKS (RFC 7517).

use std::fs::File;
use std::io::Read;
use std::path::Path;

use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Header};
use serde_json::Value;

/// RFC 7518 requires a secret at least as long as the hash output. A shorter secret could be guessed offline from a
/// single token.
const SECRET_BYTES_MIN: usize = 32;
pub(super) const JWKS_BYTES_MAX: usize = 1 << 20;
/// Limits the work for a token without a `kid`, which is checked against every key.
const JWKS_KEYS_MAX: usize = 64;

pub(super) struct Key {
    pub(super) id: Option<String>,
    pub(super) material: DecodingKey,
    /// The hash of the key's text.
    pub(super) fingerprint: blake3::Hash,
    algorithms: Vec<Algorithm>,
}

impl Key {
    pub(super) fn of_secret(secret: &str) -> Result<Self, &'static str> {
        let material = DecodingKey::from_secret(secret.as_bytes())
            .ok()
            .filter(|_| secret.len() >= SECRET_BYTES_MIN)
            .ok_or("a secret must have at least 32 bytes; `openssl rand -hex 32` generates one")?;
        Ok(Self {
            id: None,
            material,
            fingerprint: blake3::hash(secret.as_bytes()),
            algorithms: AlgorithmFamily::Hmac.algorithms().to_vec(),
        })
    }

    /// Returns `None` if the JWK is not a public signing key, or its type is unknown.
    fn of_jwk(jwk: &Value) -> Option<Self> {
        let text = |name: &str| jwk[name].as_str();
        // Some providers pad their Base64.
        let number = |name| text(name).map(|text| text.trim_end_matches('='));
        let operations = jwk["key_ops"].as_array();
        if text("use").is_some_and(|purpose| purpose != "sig")
            || operations.is_some_and(|all| !all.contains(&"verify".into()))
        {
            return None;
        }
        let point = || DecodingKey::from_ec_components(number("x")?, number("y")?).ok();
        let (material, mut algorithms) = match (text("kty")?, text("crv")) {
            ("RSA", _) => (
                DecodingKey::from_rsa_components(number("n")?, number("e")?).ok()?,
                AlgorithmFamily::Rsa.algorithms().to_vec(),
            ),
            ("EC", Some("P-256")) => (point()?, vec![Algorithm::ES256]),
            ("EC", Some("P-384")) => (point()?, vec![Algorithm::ES384]),
            ("OKP", Some("Ed25519")) => (
                DecodingKey::from_ed_components(number("x")?).ok()?,
                vec![Algorithm::EdDSA],
            ),
            _ => return None,
        };
        if let Some(name) = text("alg") {
            algorithms = vec![name.parse().ok().filter(|own| algorithms.contains(own))?];
        }
        let fields = ["kid", "alg", "n", "e", "x", "y"].map(text);
        Some(Self {
            id: text("kid").map(str::to_owned),
            material,
            fingerprint: blake3::hash(format!("{fields:?}").as_bytes()),
            algorithms,
        })
    }

    /// Returns the key decides the algorithm, so that a token cannot use a public key as a secret.
    pub(super) fn fits(&self, header: &Header) -> bool {
        self.algorithms.contains(&header.alg)
            && (self.id.is_none() || header.kid.is_none() || self.id == header.kid)
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint
    }
}

pub(super) fn read(file: &Path) -> Result<Vec<Key>, String> {
    let mut json = Vec::new();
    File::open(file)
        .and_then(|file| file.take(JWKS_BYTES_MAX as u64 + 1).read_to_end(&mut json))
        .map_err(|error| error.to_string())?;
    match json.len() <= JWKS_BYTES_MAX {
        true => parse(&json),
        false => Err(format!(
            "it has more than the limit of {JWKS_BYTES_MAX} bytes"
        )),
    }
}

/// Parses a JWKS, skipping the keys that this crate cannot use to verify tokens.
pub(super) fn parse(json: &[u8]) -> Result<Vec<Key>, String> {
    let set: Value =
        serde_json::from_slice(json).map_err(|error| format!("it is not JSON: {error}"))?;
    let all = set["keys"].as_array().ok_or(
        "it has no list `keys`; use the URL that your identity provider publishes as `jwks_uri`",
    )?;
    let keys = Vec::from_iter(all.iter().filter_map(Key::of_jwk));
    match keys.len() <= JWKS_KEYS_MAX {
        true => Ok(keys),
        false => Err(format!(
            "it has more than the limit of {JWKS_KEYS_MAX} keys"
        )),
    }
}
