//! The user's key file. It is created on first use, and is readable only by its owner.

use std::{
    env,
    path::{Path, PathBuf},
};

use dhlrs::Identity;
use dhlrs_identity::SecretKey;
use dhlrs_storage::{OsVfs, Readers, SecretFile};

use crate::error::{Failure, FailureKind};
use crate::output::notes::note;

const SECRET_HEX_DIGITS: usize = 64;

/// The environment variable that specifies the key file if `--identity` is not given.
pub const IDENTITY_VARIABLE: &str = "DHLRS_IDENTITY";

/// Loads the user's key from `--identity`, `$DHLRS_IDENTITY` or `~/.config/dhlrs/identity`, creating the file if necessary.
/// Parent directories are created only for the default path: in a user-supplied path, a missing directory may be a typo.
///
/// # Errors
///
/// Returns the errors of [`load_or_make`]. Also fails with `Identity` if the directory of a user-supplied path does not
/// exist, or `$HOME` is not set.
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
            .hint("check the path for a typing error, or create the directory; the key file is created on first use"));
    }
    let is_new = !path.exists();
    let key = load_or_make(&path)?;
    if is_new && !json {
        if named.is_some() {
            note(&format!("a new key was generated: {}", path.display()));
        }
        say_who_reads(&path);
    }
    Ok(key)
}

/// Whether the user has a key file in the default location, or names one in `$DHLRS_IDENTITY`.
pub(crate) fn is_expected() -> bool {
    env::var_os(IDENTITY_VARIABLE).is_some_and(|path| !path.is_empty())
        || default_path().is_ok_and(|path| path.exists())
}

fn default_path() -> Result<PathBuf, Failure> {
    Identity::user_path().ok_or_else(|| {
        Failure::new(
            FailureKind::Identity,
            "the home directory is not known, so this user's key file has no default location",
        )
        .hint("specify a file with --identity or $DHLRS_IDENTITY")
    })
}

/// Loads the key from `path`, or generates and saves one if the file does not exist.
///
/// Two processes that create the file concurrently end up with the same key.
///
/// # Errors
///
/// `Identity` if the file is not a key file, is readable by other users, or cannot be written.
pub fn load_or_make(path: &Path) -> Result<SecretKey, Failure> {
    if let Some(key) = load(path)? {
        return Ok(key);
    }
    Identity::load_or_create(path).map_err(|error| {
        let cause = error
            .get_ref()
            .map_or_else(|| error.to_string(), ToString::to_string);
        failure(path, format!("cannot be written: {cause}"))
            .hint("check that this user may write there, or specify another file with --identity FILE")
            .caused_by(error)
    })?;
    load(path)?.ok_or_else(|| failure(path, "the file was removed while it was being created"))
}

fn load(path: &Path) -> Result<Option<SecretKey>, Failure> {
    let file = SecretFile::load(&OsVfs::new(), path).map_err(|cause| {
        let hint = if path.is_dir() {
            "the path is a directory; specify a file in it, which is created if it is missing"
        } else {
            "check that this user may read the file, or specify another file with --identity FILE"
        };
        let failure = failure(path, format!("cannot be read: {cause}")).hint(hint);
        failure.caused_by(cause)
    })?;
    let Some(file) = file else { return Ok(None) };
    let text = String::from_utf8_lossy(&file.bytes);
    let bytes = parse_hex(text.trim_end()).ok_or_else(|| no_key_file(path))?;
    if let Readers::Others { mode } = file.readers {
        let what = format!("other users can read the file (mode {mode:o})");
        return Err(failure(path, what).hint(format!(
            "run `chmod 600 {}`. If someone may have read the key, delete the file, and a new key will be generated",
            path.display()
        )));
    }
    Ok(Some(SecretKey::from_bytes(bytes)))
}

/// Warns when a key is created on a file system that cannot restrict read access.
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
    .hint("--identity takes a key file, or an unused file name for a new key; restore a damaged key file from a copy")
}

fn failure(path: &Path, why: impl Into<String>) -> Failure {
    Failure::new(FailureKind::Identity, why).at(format_args!("key file {}", path.display()))
}
