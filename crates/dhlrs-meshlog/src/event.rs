//! One event of a meshlog feed.

use std::fmt::{self, Write};

use dhlrs_transport_reticulum::{MeshIdentity, MeshKey, RESOURCE_BYTES_MAX};
use sha2::{Digest, Sha256};

use crate::json::{DEPTH_MAX, Json, inside};

/// Maximum size in bytes of an author's name, as written in JSON.
const AUTHOR_BYTES_MAX: usize = 128;

/// Maximum size in bytes of an event. It leaves room for the enclosing message.
pub(crate) const EVENT_BYTES_MAX: usize = RESOURCE_BYTES_MAX - 32;

/// The first 16 bytes of the SHA-256 of an event's body. It prints as 32 hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id([u8; 16]);

/// The wall time in ms and the counter of meshlog's hybrid clock.
pub(crate) type Stamp = (u64, u64);

/// An event whose id matches its content.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    /// The author's name as a JSON string token, including the quotes.
    pub(crate) author: String,
    /// The sequence number in the author's feed, starting at 1.
    pub(crate) seq: u64,
    pub(crate) id: Id,
    /// The id of the previous event in the feed; `None` for the first event.
    pub(crate) previous: Option<Id>,
    /// Whether the event has a signature, the JSON member `g`.
    pub(crate) is_signed: bool,
    /// The event as JSON, without white space.
    pub(crate) line: String,
}

impl Event {
    /// Parses an event. Returns `None` if a member is missing or exceeds a limit, or if the id is wrong.
    pub(crate) fn of(json: &Json<'_>) -> Option<Self> {
        let author = json.get("a")?.text_token()?;
        let id = Id::parse(inside(json.get("i")?.text_token()?))?;
        let previous = match inside(json.get("v")?.text_token()?) {
            "" => None,
            text => Some(Id::parse(text)?),
        };
        let event = Self {
            author: author.to_owned(),
            seq: json.get("s")?.number().filter(|seq| *seq > 0)?,
            id,
            previous,
            is_signed: json.get("g").is_some(),
            line: json.to_string(),
        };
        // The enclosing message adds two nesting levels: an object and a list.
        let fits = author.len() <= AUTHOR_BYTES_MAX + 2
            && event.line.len() <= EVENT_BYTES_MAX
            && json.depth() + 2 <= DEPTH_MAX;
        (fits && Id::of(&body(json)?) == id).then_some(event)
    }

    /// Creates a signed `field.set` event. `payload` is JSON. Returns `None` if the event would be too large.
    pub(crate) fn field_set(
        identity: &MeshIdentity,
        (seq, previous): (u64, Option<Id>),
        (wall_ms, counter): Stamp,
        payload: &str,
    ) -> Option<Self> {
        let author = author_of(identity);
        let previous = previous.map(|id| id.to_string()).unwrap_or_default();
        let members = format!(
            r#""a":{author},"s":{seq},"h":[{wall_ms},{counter}],"k":"field.set","p":{payload},"v":"{previous}""#
        );
        let body = body(&Json::parse(format!("{{{members}}}").as_bytes())?)?;
        let (id, signature) = (Id::of(&body), hex(&identity.sign(body.as_bytes())));
        let line = format!(r#"{{{members},"i":"{id}","g":"{signature}"}}"#);
        Self::of(&Json::parse(line.as_bytes())?)
    }

    /// Parses the author's name as an identity hash. Returns `None` if the name is not a hash.
    pub(crate) fn author_hash(&self) -> Option<[u8; 16]> {
        unhex(inside(&self.author))
    }

    pub(crate) fn is_signed_by(&self, key: &MeshKey) -> bool {
        let check = || {
            let json = Json::parse(self.line.as_bytes())?;
            let signature = unhex(inside(json.get("g")?.text_token()?))?;
            Some(key.has_signed(body(&json)?.as_bytes(), &signature))
        };
        check() == Some(true)
    }
}

/// Returns an identity's author name as a JSON string token.
pub(crate) fn author_of(identity: &MeshIdentity) -> String {
    format!("\"{}\"", hex(&identity.hash()))
}

/// Returns the bytes that the id hashes and the signature covers.
fn body(event: &Json<'_>) -> Option<String> {
    let [author, hlc, kind, payload, prev, seq] =
        ["a", "h", "k", "p", "v", "s"].map(|key| event.get(key));
    Some(format!(
        r#"{{"author":{},"hlc":{},"kind":{},"payload":{},"prev":{},"seq":{}}}"#,
        author?, hlc?, kind?, payload?, prev?, seq?
    ))
}

impl Id {
    fn of(body: &str) -> Self {
        let hash: [u8; 32] = Sha256::digest(body).into();
        Self(std::array::from_fn(|at| hash[at]))
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        unhex(text).map(Self)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(&self.0))
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Reads lowercase hex digits.
fn unhex<const BYTES: usize>(text: &str) -> Option<[u8; BYTES]> {
    let digit = |byte: u8| b"0123456789abcdef".iter().position(|own| *own == byte);
    let (pairs, []) = text.as_bytes().as_chunks() else {
        return None;
    };
    let bytes = (pairs.iter()).map(|[high, low]| Some((digit(*high)? << 4 | digit(*low)?) as u8));
    bytes.collect::<Option<Vec<u8>>>()?.try_into().ok()
}
