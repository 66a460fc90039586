//! Tokens, and the rights that each one grants.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::{fmt, fs};

use dhlrs_bag::formats::read_lines;
use dhlrs_node_access::FileChange;
use dhlrs_node_core::NodeHandle;
use dhlrs_storage::{OsVfs, Readers, Vfs};
use dhlrs_wire::access::{Permit, Principal, PrincipalKind, words_of_lines};
use tokio::sync::watch;

const TOKEN_BYTES_MIN: usize = 16;
const NAME_BYTES_MAX: usize = 64;
const FILE_BYTES_MAX: usize = 1 << 20;

/// The tokens of a server. Only their hashes are kept.
#[derive(Clone)]
pub struct Tokens(Arc<AssertUnwindSafe<watch::Sender<Entries>>>);

/// Keyed by the hash of the token, which compares in constant time.
type Entries = HashMap<blake3::Hash, Arc<Principal>>;

impl Tokens {
    /// Reads a file of tokens; see [`parse`](Self::parse).
    ///
    /// # Errors
    ///
    /// The file cannot be read, other users can access it, or a line is invalid.
    pub fn read(file: impl AsRef<std::path::Path>) -> Result<Self, TokensError> {
        Self::parse(&text_of(file.as_ref())?)
    }

    /// Parses lines `TOKEN [name=NAME] read|write [nodes] [STORE[/PATH]]…` and `TOKEN [name=NAME] work [STORE[/FUNCTION]]…`.
    /// A token can have several. Lines that begin with `#` are comments.
    ///
    /// A line has one right. To name a store that is called `read`, `write` or `admin`, add a slash, as in `read/`.
    ///
    /// # Errors
    ///
    /// A line is invalid, a token has two names, or there is none. The message quotes nothing, because any word may be a token.
    pub fn parse(text: &str) -> Result<Self, TokensError> {
        let tokens = entries_of(text)?;
        match tokens.is_empty() {
            true => Err(TokensError("it contains no token".to_owned())),
            false => Ok(Self(Arc::new(AssertUnwindSafe(watch::Sender::new(tokens))))),
        }
    }

    pub(crate) fn none() -> Self {
        Self(Arc::default())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// Replaces the tokens of all clones by those of a file, which may be empty.
    ///
    /// # Errors
    ///
    /// Fails like [`read`](Self::read), and then keeps the old tokens.
    #[doc(hidden)]
    pub fn reload(&self, file: &std::path::Path, change: FileChange) -> Result<(), TokensError> {
        let text = text_of(file)?;
        let entries = entries_of(&text)?;
        if entries != *self.0.borrow() {
            change
                .check_complete(&text)
                .map_err(|why| TokensError(why.to_owned()))?;
            log_changes(&self.0.borrow(), &entries);
            self.0.send_replace(entries);
        }
        Ok(())
    }

    /// Logs each store that a token names, and that the node lacks.
    #[doc(hidden)]
    pub fn warn_of_lacking_stores(&self, node: &NodeHandle) {
        for store in node.lacking_stores(
            self.0
                .borrow()
                .values()
                .flat_map(|principal| principal.permits()),
        ) {
            // A long word may be a token in the wrong place.
            let name = Some(store.as_str()).filter(|name| name.len() < TOKEN_BYTES_MIN);
            let name = name.map_or_else(|| format!("{:.4}…", store.as_str()), str::to_owned);
            tracing::warn!(
                "an access token refers to the store {name}, which does not exist on this node: correct the name, or add the store"
            );
        }
    }

    pub(crate) fn principal_of(&self, token: &[u8]) -> Option<Arc<Principal>> {
        self.0.borrow().get(&blake3::hash(token)).cloned()
    }

    pub(crate) fn named(&self, name: &str) -> Vec<Principal> {
        let entries = self.0.borrow();
        let all = entries.values().map(Arc::as_ref);
        all.filter(|own| own.name() == name).cloned().collect()
    }

    /// Ends when the token no longer has the rights of this principal.
    pub(crate) fn withdrawal(
        &self,
        token: &[u8],
        principal: Arc<Principal>,
    ) -> impl Future<Output = ()> + use<> {
        let (tokens, hash) = (self.clone(), blake3::hash(token));
        async move {
            _ = tokens
                .0
                .subscribe()
                .wait_for(|now| {
                    now.get(&hash)
                        .is_none_or(|own| own.permits() != principal.permits())
                })
                .await
        }
    }
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tokens({})", self.0.borrow().len())
    }
}

pub(super) fn text_of(file: &std::path::Path) -> Result<String, TokensError> {
    let unreadable = |error| TokensError(format!("cannot be read: {error}"));
    // Docker creates a directory if the source of a mount is missing.
    if file.is_dir() {
        return Err(TokensError("is a directory, not a file".to_owned()));
    }
    // Read-only, because probing the mode would look like a change of the file, and trigger a reload.
    if let Readers::Others { mode } = OsVfs::read_only().readers(file).map_err(unreadable)? {
        let mut why = format!("other users can access it: its mode is {mode:04o}, not 0600");
        if cfg!(target_os = "linux") && mode & 0o007 == 0 {
            why.push_str(", and this process is not in the file's group");
        }
        return Err(TokensError(why));
    }
    let file = fs::File::open(file).map_err(unreadable)?;
    read_lines(file, None, FILE_BYTES_MAX).map_err(|error| TokensError(error.to_string()))
}

fn entries_of(text: &str) -> Result<Entries, TokensError> {
    let mut lines = HashMap::<blake3::Hash, (Option<&str>, Vec<Permit>)>::new();
    for (index, words) in words_of_lines(text) {
        let wrong = |why: &str| TokensError(format!("line {}: {why}", index + 1));
        let mut words = words.peekable();
        let token = words.next().unwrap_or_default();
        if token.len() < TOKEN_BYTES_MIN || !token.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(wrong(&format!(
                "a token must have at least {TOKEN_BYTES_MIN} ASCII characters"
            )));
        }
        let (name, permits) = lines.entry(blake3::hash(token.as_bytes())).or_default();
        // `TOKEN=NAME` would be ambiguous, because a token can contain `=`.
        if let Some(given) = words.peek().and_then(|word| word.strip_prefix("name=")) {
            words.next();
            if !(1..=NAME_BYTES_MAX).contains(&given.len()) || given.contains(token) {
                return Err(wrong(&format!(
                    "a name must have 1 to {NAME_BYTES_MAX} bytes, and must not contain the token"
                )));
            }
            if *name.get_or_insert(given) != given {
                return Err(wrong("an earlier line gives this token another name"));
            }
        }
        if !matches!(words.peek(), Some(&("read" | "write" | "work"))) {
            return Err(wrong(
                "expected `read`, `write` or `work` after the token and its optional `name=NAME`",
            ));
        }
        permits.push(Permit::parse(words).map_err(wrong)?);
    }
    let entries = lines.into_iter().map(|(hash, (name, permits))| {
        let principal = Principal::new(
            PrincipalKind::Token,
            name.unwrap_or(Principal::UNNAMED),
            permits,
        );
        (hash, Arc::new(principal))
    });
    Ok(entries.collect())
}

/// The error quotes no scope, because any word may be a token.
fn log_changes(old: &Entries, new: &Entries) {
    let log = |change: &str, principal: &Principal| {
        tracing::info!(target: "dhlrs::access", "an edit of the access token file has {change}: {principal}");
    };
    for (_, principal) in old.iter().filter(|(hash, _)| !new.contains_key(hash)) {
        log("removed", principal);
    }
    for (hash, principal) in new {
        match old.get(hash) {
            None => log("added", principal),
            Some(earlier) if earlier != principal => log("changed", principal),
            Some(_) => {}
        }
    }
}

/// Why tokens cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TokensError(pub(super) String);
