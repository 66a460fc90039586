//! The one identity that all members of a cluster have.

use dhlrs_node::Identity;

use crate::error::ClusterError;
use crate::layout::random_label;

/// The fewest characters of a secret. The public key lets an observer test guesses.
pub const SECRET_CHARS_MIN: usize = 32;

/// The identity of the members that have this secret. A client with it may connect to each of them. White space around the
/// secret does not count.
///
/// # Errors
///
/// [`Config`](crate::ClusterErrorKind::Config) if the secret is too short.
pub fn identity_of_secret(secret: &str) -> Result<Identity, ClusterError> {
    let secret = secret.trim();
    let chars = secret.chars().count();
    if chars < SECRET_CHARS_MIN {
        return Err(with_suggestion(&format!(
            "the secret has {chars} characters, and needs at least {SECRET_CHARS_MIN}"
        )));
    }
    Ok(Identity::from_seed(blake3::derive_key(
        "dhlrs cluster secret 1",
        secret.as_bytes(),
    )))
}

/// The identity of a cluster without a secret. Anybody can derive it, so it only keeps clusters on one machine apart.
pub(crate) fn identity_of_name(name: &str) -> Identity {
    Identity::from_seed(blake3::derive_key("dhlrs cluster name 1", name.as_bytes()))
}

pub(crate) fn no_secret() -> ClusterError {
    with_suggestion("a cluster beyond this machine needs a secret")
}

fn with_suggestion(mistake: &str) -> ClusterError {
    match (0..3)
        .map(|_| random_label())
        .collect::<Result<String, _>>()
    {
        Ok(secret) => ClusterError::config(format!(
            "{mistake}. Give all processes the same one, for example: export DHLRS_SECRET={secret}"
        )),
        Err(error) => error,
    }
}
