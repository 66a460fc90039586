//! Lets `jsonwebtoken` verify signatures with `ring`.

use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::signature::{Error, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use ring::error::Unspecified;
use ring::hmac;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| {
        let remedy = "to sign, enable the feature `rust_crypto` or `aws_lc_rs` of jsonwebtoken";
        Err(ErrorKind::Provider(remedy.to_owned()).into())
    },
    verifier_factory: |&algorithm, key| match key.family() == algorithm.family() {
        true => Ok(Box::new(RingVerifier(algorithm, key.clone()))),
        false => Err(ErrorKind::InvalidKeyFormat.into()),
    },
    key_utils: KeyUtils::new_unimplemented(),
};

/// Installs this crate's crypto provider, unless the program has already installed a provider.
pub(super) fn install_provider() {
    if CryptoProvider::try_get_default().is_none() {
        _ = PROVIDER.install_default();
    }
}

struct RingVerifier(Algorithm, DecodingKey);

impl JwtVerifier for RingVerifier {
    fn algorithm(&self) -> Algorithm {
        self.0
    }
}

impl Verifier<Vec<u8>> for RingVerifier {
    fn verify(&self, message: &[u8], proof: &Vec<u8>) -> Result<(), Error> {
        let Self(algorithm, key) = self;
        let bytes = || key.try_get_as_bytes().map_err(|_| Unspecified);
        let mac = |hash| hmac::verify(&hmac::Key::new(hash, bytes()?), message, proof);
        let curve = |curve: &'static dyn VerificationAlgorithm| {
            UnparsedPublicKey::new(curve, bytes()?).verify(message, proof)
        };
        let rsa = |padding| match key.kind() {
            DecodingKeyKind::RsaModulusExponent { n, e } => {
                // Some identity providers add a leading zero byte, which `ring` refuses.
                let [n, e] = [n, e].map(|number| number.strip_prefix(&[0]).unwrap_or(number));
                RsaPublicKeyComponents { n, e }.verify(padding, message, proof)
            }
            DecodingKeyKind::SecretOrDer(_) => Err(Unspecified),
        };
        let outcome = match algorithm {
            Algorithm::HS256 => mac(hmac::HMAC_SHA256),
            Algorithm::HS384 => mac(hmac::HMAC_SHA384),
            Algorithm::HS512 => mac(hmac::HMAC_SHA512),
            Algorithm::ES256 => curve(&signature::ECDSA_P256_SHA256_FIXED),
            Algorithm::ES384 => curve(&signature::ECDSA_P384_SHA384_FIXED),
            Algorithm::EdDSA => curve(&signature::ED25519),
            Algorithm::RS256 => rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            Algorithm::RS384 => rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            Algorithm::RS512 => rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            Algorithm::PS256 => rsa(&signature::RSA_PSS_2048_8192_SHA256),
            Algorithm::PS384 => rsa(&signature::RSA_PSS_2048_8192_SHA384),
            Algorithm::PS512 => rsa(&signature::RSA_PSS_2048_8192_SHA512),
            _ => Err(Unspecified),
        };
        outcome.map_err(|Unspecified| Error::new())
    }
}
