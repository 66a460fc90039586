//! `key`: prints the user's public key.

use dhlrs_identity::{Ed25519Signer, Signer};

use crate::client::identity_file;
use crate::command::KeyArgs;
use crate::error::{Exit, Failure};
use crate::output::Output;

pub(crate) fn key(args: &KeyArgs, json: bool, out: &mut Output) -> Result<Exit, Failure> {
    let secret = identity_file::of_user(args.identity.as_deref(), json)?;
    let key = Ed25519Signer::new(secret).public_key();
    if json {
        out.line(&format!(r#"{{"key":"{key}"}}"#))?;
    } else {
        out.line(&key.to_string())?;
    }
    Ok(Exit::Done)
}
