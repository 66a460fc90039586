//! The file that holds a user's key: made at the first use, readable by its owner alone.

use std::{
    env,
    error::Error as _,
    path::{Path, PathBuf},
};

use dhlrs::Identity;
use dhlrs_identity::SecretKey;
use dhlrs_storage::{OsVfs, Readers, SecretFile};

use crate::arguments::home;
use crate::error::{Failure, FailureKind};
use crate::output::notes::note;

const SECRET_HEX_DIGITS: usize = 64;

/// What names a user's key file where `--identity` does not.
pub const IDENTITY_VARIABLE: &str = "DHLRS_IDENTITY";

/// The key of this user: in the file that `--identity` or `$DHLRS_IDENTITY` names, else in
/// `~/.config/dhlrs/identity`. What is not there is made; the directories above it only at the last place, because at
/// the others they may be a typing error.
///
/// # Errors
///
/// Those of [`load_or_make`]; `Identity` when the directory of a named file is not there, or `$HOME` is not set.
pub fn of_user(named: Option<&Path>, json: bool) -> Result<SecretKey, Failure> {
    let variable = env::var_os(IDENTITY_VARIABLE).filter(|path| !path.is_empty());
    let named = named.map(Path::to_owned).or(variable.map(PathBuf::from));
    let path = match &named {
        Some(path) => path.clone(),
        None => default_path()?,
    };
    let folder = folder_of(&path);
    if named.is_some() && !folder.exists() {
        return Err(failure(&path, format!("there is no directory {}", folder.display()))
            .hint("check the path for a typing error, or make the directory; the key file is made at the first use"));
    }
    let is_new = !path.exists();
    let key = load_or_make(&path)?;
    if is_new && !json {
        if named.is_some() {
            note(&format!("a new key was made: {}", path.display()));
        }
        say_who_reads(&path);
    }
    Ok(key)
}

/// `$XDG_CONFIG_HOME/dhlrs/identity`, or `~/.config/dhlrs/identity` where that is not set or the key is there already.
///
/// # Errors
///
/// When neither `$XDG_CONFIG_HOME` nor `$HOME` is set.
pub fn default_path() -> Result<PathBuf, Failure> {
    const FILE: &str = "dhlrs/identity";
    // As its specification says, a relative path counts as none.
    let named = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from);
    let named = named.filter(|dir| dir.is_absolute());
    let named = named.map(|dir| dir.join(FILE));
    let home = home::directory().map(|home| home.join(".config").join(FILE));
    match (named, home) {
        (Some(named), Some(home)) if !named.exists() && home.exists() => Ok(home),
        (Some(path), _) | (None, Some(path)) => Ok(path),
        (None, None) => Err(Failure::new(
            FailureKind::Identity,
            "the home directory is not known, so there is no place for this user's key",
        )
        .hint("name a file with --identity or $DHLRS_IDENTITY")),
    }
}

/// The key in `path`; if there is no such file, a new one is made and written.
///
/// Two processes that make the same file at once end with the same key.
///
/// # Errors
///
/// `Identity` when the file is no key file, others may read it, or it cannot be written.
pub fn load_or_make(path: &Path) -> Result<SecretKey, Failure> {
    if let Some(key) = load(path)? {
        return Ok(key);
    }
    Identity::load_or_create(path).map_err(|error| {
        let cause = error
            .source()
            .map_or_else(|| error.to_string(), ToString::to_string);
        failure(path, format!("cannot be written: {cause}"))
            .hint("check that this user may write there, or name another file with --identity FILE")
            .caused_by(error)
    })?;
    load(path)?.ok_or_else(|| failure(path, "the file was removed while it was being made"))
}

fn load(path: &Path) -> Result<Option<SecretKey>, Failure> {
    let file = SecretFile::load(&OsVfs::new(), path).map_err(|cause| {
        let hint = if path.is_dir() {
            "that is a directory; name a file in it, which is made if it is missing"
        } else {
            "check that this user may read it, or name another file with --identity FILE"
        };
        let failure = failure(path, format!("cannot be read: {cause}")).hint(hint);
        failure.caused_by(cause)
    })?;
    let Some(file) = file else { return Ok(None) };
    let text = String::from_utf8_lossy(&file.bytes);
    let bytes = parse_hex(text.trim_end()).ok_or_else(|| no_key_file(path))?;
    if let Readers::Others { mode } = file.readers {
        let what = format!("others may read it (mode {mode:o})");
        return Err(failure(path, what).hint(format!(
            "chmod 600 {}; if somebody may have read the key, remove the file to get a new key",
            path.display()
        )));
    }
    Ok(Some(SecretKey::from_bytes(bytes)))
}

/// Says so once, when the key is made, if the file system cannot keep it from others.
fn say_who_reads(path: &Path) {
    let made = SecretFile::load(&OsVfs::new(), path);
    if made.is_ok_and(|made| made.is_some_and(|made| made.readers == Readers::Unknown)) {
        note(&format!(
            "this file system has no file modes: every user with access to {} can read the key",
            path.display()
        ));
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

fn parse_hex(text: &str) -> Option<[u8; 32]> {
    if text.len() != SECRET_HEX_DIGITS || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let mut bytes = [0; 32];
    for (at, byte) in bytes.iter_mut().enumerate() {
        *byte = u8::from_str_radix(text.get(2 * at..2 * at + 2)?, 16).ok()?;
    }
    Some(bytes)
}

fn no_key_file(path: &Path) -> Failure {
    failure(
        path,
        format!("not a key file: expected {SECRET_HEX_DIGITS} hex digits"),
    )
    .hint("--identity takes a key file, or an unused name for a new key; restore a damaged key file from a copy")
}

fn failure(path: &Path, why: impl Into<String>) -> Failure {
    Failure::new(FailureKind::Identity, why).at(format_args!("key file {}", path.display()))
}
