//! The identity key of a node, and its file.

use std::env;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use dhlrs_identity::{Ed25519Signer, PublicKey, SecretKey, Signer};
use dhlrs_storage::{OsVfs, Readers, SecretFile};
use tracing::warn;

use crate::entropy::random_bytes;
use crate::error::{NodeError, NodeErrorKind};

/// The retry interval, and the number of retries, while another process is creating the file.
const MAKING_MS: u64 = 10;
const MAKING_ATTEMPTS_MAX: u32 = 500;

/// The key pair with which a node authenticates to its neighbours.
///
/// An identity file contains the secret as 64 lowercase hex digits and a newline, readable only by its owner.
#[derive(Clone, Debug)]
pub struct Identity {
    secret: SecretKey,
    is_ephemeral: bool,
}

impl Identity {
    /// Creates an identity from these 32 secret bytes, which must come from a good random source.
    #[must_use]
    pub fn from_seed(seed: [u8; 32]) -> Self {
        Self {
            secret: SecretKey::from_bytes(seed),
            is_ephemeral: false,
        }
    }

    /// Generates an identity that is not stored.
    ///
    /// # Errors
    ///
    /// [`Entropy`](NodeErrorKind::Entropy).
    pub fn ephemeral() -> Result<Self, NodeError> {
        Ok(Self {
            is_ephemeral: true,
            ..Self::from_seed(random_bytes()?)
        })
    }

    /// Returns the user's key file: `$DHLRS_IDENTITY`, else `$XDG_CONFIG_HOME/dhlrs/identity`. Falls back to
    /// `~/.config/dhlrs/identity` if both variables are unset, or if only that file exists. `None`: the user has no home.
    #[doc(hidden)]
    #[must_use]
    pub fn user_path() -> Option<PathBuf> {
        const FILE: &str = "dhlrs/identity";
        if let Some(named) = env::var_os("DHLRS_IDENTITY").filter(|path| !path.is_empty()) {
            return Some(named.into());
        }
        // The XDG specification says to ignore relative paths.
        let named = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from);
        let named = named
            .filter(|dir| dir.is_absolute())
            .map(|dir| dir.join(FILE));
        let home = env::home_dir().filter(|home| !home.as_os_str().is_empty());
        match (named, home.map(|home| home.join(".config").join(FILE))) {
            (Some(named), Some(home)) if !named.exists() && home.exists() => Some(home),
            (named, home) => named.or(home),
        }
    }

    /// Reads the user's key file. `None`: it is missing or unusable.
    #[doc(hidden)]
    pub fn of_user() -> Option<Self> {
        load(&Self::user_path()?, false).ok()?
    }

    /// Reads an identity file. If it is missing, creates it and the directories above it. Processes that create it
    /// concurrently all get the same key.
    ///
    /// If the file system has no permission bits, every user who can access the file can read it, and a warning is
    /// logged.
    ///
    /// # Errors
    ///
    /// [`Identity`](NodeErrorKind::Identity) if the file contains no key, or if other users can read it. The message
    /// includes the path.
    pub fn load_or_create(path: impl AsRef<Path>) -> Result<Self, NodeError> {
        let path = path.as_ref();
        if let Some(identity) = load(path, false)? {
            return Ok(identity);
        }
        create(path).map_err(|error| {
            let what = format!("cannot write identity file {}: {error}", path.display());
            NodeError::caused_by(NodeErrorKind::Identity, what, error)
        })?;
        load(path, true)?.ok_or_else(|| unreadable(path, io::ErrorKind::NotFound.into()))
    }

    /// Returns the public key that identifies the node to other nodes.
    #[must_use]
    pub fn key(&self) -> PublicKey {
        self.signer().public_key()
    }

    /// Returns the secret key, from which a radio transport derives its address.
    #[doc(hidden)]
    #[must_use]
    pub fn secret_bytes(&self) -> [u8; 32] {
        self.secret.to_bytes()
    }

    /// Whether the key is lost when the process exits.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_ephemeral(&self) -> bool {
        self.is_ephemeral
    }

    #[doc(hidden)]
    pub fn signer(&self) -> Ed25519Signer {
        Ed25519Signer::new(self.secret.clone())
    }
}

fn load(path: &Path, is_new: bool) -> Result<Option<Identity>, NodeError> {
    let file = SecretFile::load(&OsVfs::new(), path).map_err(|error| unreadable(path, error))?;
    let Some(file) = file else { return Ok(None) };
    match file.readers {
        Readers::Others { mode } => return Err(others_may_read(path, mode)),
        // An access list may protect the file, so a warning at each start could be wrong.
        Readers::Unknown if cfg!(windows) && !is_new => {}
        Readers::Unknown if cfg!(windows) => warn!(
            "the identity file {} is outside of the user's profile: deny other users access to its directory with `icacls`",
            path.display()
        ),
        Readers::Unknown => warn!(
            "every user with access to the directory can read the identity file {}: its file system does not \
             support file permissions",
            path.display()
        ),
        _ => {}
    }
    parse(path, &file.bytes).map(Some)
}

fn unreadable(path: &Path, error: io::Error) -> NodeError {
    let what = format!("cannot read identity file {}: {error}", path.display());
    NodeError::caused_by(NodeErrorKind::Identity, what, error)
}

fn others_may_read(path: &Path, mode: u32) -> NodeError {
    let file = path.display();
    let what = format!(
        "other users can read the identity file {file} (mode {mode:o}): run `chmod 600 {file}`. If someone may have \
         read it, the node needs a new key, and new copies of its replicated stores"
    );
    NodeError::new(NodeErrorKind::Identity, what)
}

fn create(path: &Path) -> io::Result<()> {
    let dir = path.parent().unwrap_or(Path::new(""));
    if !dir.as_os_str().is_empty() {
        fs::create_dir_all(dir)?;
    }
    let seed = random_bytes().map_err(io::Error::other)?;
    let draft = random_bytes().map_err(io::Error::other)?;
    let draft = u64::from_le_bytes(*draft.first_chunk().unwrap_or(&[0; 8]));
    let mut text: String = seed.iter().map(|byte| format!("{byte:02x}")).collect();
    text.push('\n');
    let make = || SecretFile::make(&OsVfs::new(), path, draft, &text);
    for _ in 1..MAKING_ATTEMPTS_MAX {
        match make() {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                thread::sleep(Duration::from_millis(MAKING_MS));
            }
            made => return made,
        }
    }
    make()
}

fn parse(path: &Path, bytes: &[u8]) -> Result<Identity, NodeError> {
    // A secret key has the same text format as a public key.
    let bytes = String::from_utf8_lossy(bytes)
        .trim_end_matches(['\r', '\n'])
        .parse::<PublicKey>()
        .map_err(|error| {
            let what = format!(
                "{} is not an identity file: expected 64 lowercase hex digits",
                path.display()
            );
            NodeError::caused_by(NodeErrorKind::Identity, what, error)
        })?;
    Ok(Identity::from_seed(*bytes.as_bytes()))
}
