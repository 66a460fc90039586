//! The identity that all members of a cluster share.
//!
//! A member has one key, and accepts the key of one other secret. So members in adjacent steps of a rotation accept
//! each other.

use std::path::Path;

use dhlrs_node::{Identity, PublicKey};

use crate::error::ClusterError;
use crate::layout::random_label;

/// The minimum length of a secret in characters. A short secret is unsafe, because an observer can test guesses against
/// the public key.
pub const SECRET_CHARS_MIN: usize = 32;

/// Derives the members' identity from the cluster secret. A client with this identity may connect to any member.
/// Leading and trailing white space in the secret is ignored.
///
/// # Errors
///
/// [`Config`](crate::ClusterErrorKind::Config) if the secret is too short.
pub fn identity_of_secret(secret: &str) -> Result<Identity, ClusterError> {
    let secret = secret.trim();
    let chars = secret.chars().count();
    if chars < SECRET_CHARS_MIN {
        return Err(with_suggestion(&format!(
            "the secret has {chars} characters, but needs at least {SECRET_CHARS_MIN}"
        )));
    }
    Ok(Identity::from_seed(blake3::derive_key(
        "dhlrs cluster secret 1",
        secret.as_bytes(),
    )))
}

/// Returns the key of the other secret of a rotation. `None`: there is no other secret, or it equals `secret`.
pub(crate) fn other_key(
    secret: Option<&str>,
    other: Option<&str>,
) -> Result<Option<PublicKey>, ClusterError> {
    let Some(other) = other else {
        return Ok(None);
    };
    let Some(secret) = secret else {
        return Err(ClusterError::config(
            "$DHLRS_OTHER_SECRET needs $DHLRS_SECRET",
        ));
    };
    let Ok(identity) = identity_of_secret(other) else {
        return Err(ClusterError::config(format!(
            "$DHLRS_OTHER_SECRET needs at least {SECRET_CHARS_MIN} characters"
        )));
    };
    Ok((secret.trim() != other.trim()).then(|| identity.key()))
}

/// The identity of a cluster without a secret, which may be confined to a directory. Any process can derive this
/// identity, so it counts only between the processes of one user.
pub(crate) fn identity_of_name(name: &str, directory: Option<&Path>) -> Identity {
    let directory = directory.map_or(&[][..], |path| path.as_os_str().as_encoded_bytes());
    let material = [name.as_bytes(), directory].concat();
    Identity::from_seed(blake3::derive_key("dhlrs cluster name 1", &material))
}

pub(crate) fn no_secret() -> ClusterError {
    with_suggestion("a cluster that is reachable from other machines needs a secret")
}

fn with_suggestion(mistake: &str) -> ClusterError {
    match (0..3)
        .map(|_| random_label())
        .collect::<Result<String, _>>()
    {
        Ok(secret) => ClusterError::config(format!(
            "{mistake}. Give all processes the same secret, for example: export DHLRS_SECRET={secret}"
        )),
        Err(error) => error,
    }
}
