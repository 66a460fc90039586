//! Names for several stores, such as `tech-*`, and the store of a claim among them.

use std::fmt::{self, Write as _};
use std::str::FromStr;

use dhlrs_path::{NAME_BYTES_MAX, StoreName};

/// The characters of a claim that stay in a name, besides letters and digits.
const PLAIN: &str = "-_.@|:+";
/// Precedes the hash of a long claim. No escaped claim contains it.
const HASH_MARK: &str = "%%";
/// The maximum length of a prefix. It leaves room for a hash.
const PREFIX_BYTES_MAX: usize = 128;

/// `PREFIX*`: all stores whose names begin with a text, which is not empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StorePrefix(StoreName);

/// One store, or all stores with a prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreSelector {
    One(StoreName),
    Prefix(StorePrefix),
}

impl StorePrefix {
    /// The text before the star. It sorts before all names that match.
    #[must_use]
    pub const fn start(&self) -> &StoreName {
        &self.0
    }

    #[must_use]
    pub fn matches(&self, store: &str) -> bool {
        store.starts_with(self.0.as_str())
    }

    /// Whether a name can match both prefixes.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.matches(other.0.as_str()) || other.matches(self.0.as_str())
    }

    /// Returns the store of a claim's value. Different values get different stores.
    #[must_use]
    pub fn store_of(&self, claim: &str) -> Option<StoreName> {
        StoreName::new(&name_of_claim(self.0.as_str(), claim)).ok()
    }
}

/// Returns a valid name of a store or a machine: the prefix, and the claim with percent escapes. A name that would be too
/// long ends with a hash of the claim.
#[must_use]
pub fn name_of_claim(prefix: &str, claim: &str) -> String {
    let mut name = prefix.to_owned();
    for letter in claim.chars() {
        if letter.is_alphanumeric() || PLAIN.contains(letter) {
            name.push(letter);
            continue;
        }
        for byte in letter.encode_utf8(&mut [0; 4]).bytes() {
            // Writing to a string cannot fail.
            let _ = write!(name, "%{byte:02X}");
        }
    }
    if name.len() > NAME_BYTES_MAX {
        let end = format!("{HASH_MARK}{}", blake3::hash(claim.as_bytes()));
        name.truncate(name.floor_char_boundary(NAME_BYTES_MAX - end.len()));
        name += &end;
    }
    name
}

impl StoreSelector {
    #[must_use]
    pub fn matches(&self, store: &str) -> bool {
        match self {
            Self::One(name) => name.as_str() == store,
            Self::Prefix(prefix) => prefix.matches(store),
        }
    }

    /// Whether each store of `other` matches.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        match (self, other) {
            (_, Self::One(name)) => self.matches(name.as_str()),
            (Self::Prefix(own), Self::Prefix(other)) => own.matches(other.0.as_str()),
            (Self::One(_), Self::Prefix(_)) => false,
        }
    }

    /// `None`: this is a prefix.
    #[must_use]
    pub const fn name(&self) -> Option<&StoreName> {
        match self {
            Self::One(name) => Some(name),
            Self::Prefix(_) => None,
        }
    }
}

impl FromStr for StorePrefix {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let start = text.strip_suffix('*');
        let start = start.filter(|start| start.len() <= PREFIX_BYTES_MAX);
        start.and_then(|start| start.parse().ok()).map(Self).ok_or(
            "a name for several stores must be a prefix of 1 to 128 bytes and a star, as in tech-*",
        )
    }
}

impl FromStr for StoreSelector {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.contains('*') {
            return text.parse().map(Self::Prefix);
        }
        text.parse()
            .map(Self::One)
            .map_err(|_| "invalid store name")
    }
}

impl fmt::Display for StorePrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}*", self.0)
    }
}

impl fmt::Display for StoreSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::One(name) => name.fmt(f),
            Self::Prefix(prefix) => prefix.fmt(f),
        }
    }
}
