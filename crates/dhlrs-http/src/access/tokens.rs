//! Tokens, and the rights that each one grants.

use std::collections::HashMap;
use std::error::Error;
use std::io::Read;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::{fmt, fs};

use dhlrs_node::{FileChange, NodeHandle};
use dhlrs_path::StoreName;
use dhlrs_storage::{OsVfs, Readers, Vfs};
use dhlrs_wire::access::{Permit, Principal, PrincipalKind, words_of_lines};
use tokio::sync::watch;

const TOKEN_BYTES_MIN: usize = 16;
const NAME_BYTES_MAX: usize = 64;
const UNNAMED: &str = "unnamed";
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The tokens of a server. Only their hashes are kept.
#[derive(Clone)]
pub struct Tokens(Arc<AssertUnwindSafe<watch::Sender<Entries>>>);

/// Keyed by the hash of the token, which compares in constant time.
type Entries = HashMap<blake3::Hash, Entry>;

/// The lines of one token.
#[derive(Debug)]
struct Entry {
    principal: Arc<Principal>,
    /// Each bare `read`, `write` or `admin` among its scopes, with its line index. It is a mistake unless a store has that name.
    bare_rights: Vec<(usize, StoreName)>,
}

impl Tokens {
    /// Reads a file of tokens; see [`parse`](Self::parse).
    ///
    /// # Errors
    ///
    /// The file cannot be read, other users can access it, or a line is invalid.
    pub fn read(file: impl AsRef<std::path::Path>) -> Result<Self, TokensError> {
        Self::parse(&text_of(file.as_ref())?)
    }

    /// Parses lines `TOKEN [name=NAME] read|write [nodes] [STORE[/PATH]]…`. A token can have several. Lines that begin with `#`
    /// are comments.
    ///
    /// A line has one right. If a second one appears among its scopes, and the node has no store of that name, the
    /// [`router`](crate::router) logs an error and refuses the token.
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

    /// Replaces the tokens of all clones by those of a file, which may be empty.
    ///
    /// # Errors
    ///
    /// Fails like [`read`](Self::read), and then keeps the old tokens.
    #[doc(hidden)]
    pub fn reload(
        &self,
        file: &std::path::Path,
        change: FileChange,
        node: &NodeHandle,
    ) -> Result<(), TokensError> {
        let text = text_of(file)?;
        let entries = entries_of(&text)?;
        check_stores(&entries, node)?;
        if principals(&entries) != principals(&self.0.borrow()) {
            change
                .check_complete(&text)
                .map_err(|why| TokensError(why.to_owned()))?;
            log_changes(&self.0.borrow(), &entries);
            self.0.send_replace(entries);
        }
        Ok(())
    }

    /// Refuses a line with a second right, unless the node has a store of that name.
    #[doc(hidden)]
    pub fn check_stores(&self, node: &NodeHandle) -> Result<(), TokensError> {
        check_stores(&self.0.borrow(), node)
    }

    /// Like [`check_stores`](Self::check_stores), for a caller that cannot fail.
    pub(crate) fn withdraw_slips(&self, node: &NodeHandle) {
        if let Err(why) = self.check_stores(node) {
            tracing::error!("an access token is refused: {why}");
            self.0
                .send_modify(|entries| entries.retain(|_, entry| entry.slip(node).is_none()));
        }
    }

    /// Logs each store that a token names, and that the node lacks.
    #[doc(hidden)]
    pub fn warn_of_lacking_stores(&self, node: &NodeHandle) {
        for store in node.lacking_stores(
            self.0
                .borrow()
                .values()
                .flat_map(|token| token.principal.permits()),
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
        self.0
            .borrow()
            .get(&blake3::hash(token))
            .map(|entry| entry.principal.clone())
    }

    pub(crate) fn named(&self, name: &str) -> Vec<Principal> {
        let entries = self.0.borrow();
        let all = entries.values().map(|entry| &*entry.principal);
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
                        .is_none_or(|entry| entry.principal.permits() != principal.permits())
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
    let mut text = String::new();
    let read = file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text);
    if read.map_err(unreadable)? as u64 > FILE_BYTES_MAX {
        return Err(TokensError(format!(
            "it has more than the limit of {FILE_BYTES_MAX} bytes"
        )));
    }
    Ok(text)
}

fn entries_of(text: &str) -> Result<Entries, TokensError> {
    let mut lines = HashMap::<blake3::Hash, (Option<&str>, Vec<Permit>, Vec<_>)>::new();
    for (index, words) in words_of_lines(text) {
        let wrong = |why: &str| at_line(index, why);
        let mut words = words.peekable();
        let token = words.next().unwrap_or_default();
        if token.len() < TOKEN_BYTES_MIN || !token.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(wrong(&format!(
                "a token must have at least {TOKEN_BYTES_MIN} ASCII characters"
            )));
        }
        let (name, permits, bare_rights) = lines.entry(blake3::hash(token.as_bytes())).or_default();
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
        if !matches!(words.peek(), Some(&("read" | "write"))) {
            return Err(wrong(
                "expected `read` or `write` after the token and its optional `name=NAME`",
            ));
        }
        let bare = words.clone().skip(1).filter(|word| Permit::is_right(word));
        bare_rights.extend(bare.flat_map(StoreName::new).map(|store| (index, store)));
        permits.push(Permit::parse_leniently(words).map_err(wrong)?);
    }
    let entries = lines
        .into_iter()
        .map(|(hash, (name, permits, bare_rights))| {
            let principal = Arc::new(Principal::new(
                PrincipalKind::Token,
                name.unwrap_or(UNNAMED),
                permits,
            ));
            (
                hash,
                Entry {
                    principal,
                    bare_rights,
                },
            )
        });
    Ok(entries.collect())
}

fn principals(entries: &Entries) -> HashMap<&blake3::Hash, &Principal> {
    entries
        .iter()
        .map(|(hash, entry)| (hash, &*entry.principal))
        .collect()
}

/// The error quotes no scope, because any word may be a token.
fn log_changes(old: &Entries, new: &Entries) {
    let log = |change: &str, entry: &Entry| {
        tracing::info!(target: "dhlrs::access", "an edit of the access token file has {change}: {}", entry.principal);
    };
    for (_, entry) in old.iter().filter(|(hash, _)| !new.contains_key(hash)) {
        log("removed", entry);
    }
    for (hash, entry) in new {
        match old.get(hash) {
            None => log("added", entry),
            Some(earlier) if earlier.principal != entry.principal => log("changed", entry),
            Some(_) => {}
        }
    }
}

fn check_stores(entries: &Entries, node: &NodeHandle) -> Result<(), TokensError> {
    let first = entries.values().filter_map(|entry| entry.slip(node)).min();
    first.map_or(Ok(()), |index| Err(at_line(index, Permit::ONE_RIGHT)))
}

impl Entry {
    /// The index of its first line with a second right.
    fn slip(&self, node: &NodeHandle) -> Option<usize> {
        let mut words = self.bare_rights.iter();
        words.find_map(|(index, store)| (!node.has_store(store)).then_some(*index))
    }
}

fn at_line(index: usize, why: &str) -> TokensError {
    TokensError(format!("line {}: {why}", index + 1))
}

/// Why tokens cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokensError(pub(super) String);

impl fmt::Display for TokensError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for TokensError {}
