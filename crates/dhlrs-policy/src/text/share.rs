//! The bytes of a text's share: a header, and an update of `yrs` in its first encoding.
//!
//! Shares come from other nodes, and a panic ends a replica in a browser. So `yrs` gets only updates of plain text, and
//! only once it has all characters that they refer to.

use std::collections::BTreeMap;

use dhlrs_bag::{Bytes, Value};
use yrs::encoding::read::{Cursor, Read};

/// The name of the text in its document.
pub(super) const ROOT: &str = "t";
/// Yjs has client ids of 53 bits.
const CLIENT_MAX: u64 = (1 << 53) - 1;
/// Far below an overflow of `yrs`, which counts in `u32` and `i32`.
const CLOCK_MAX: u64 = 1 << 28;

const HAS_ORIGIN: u8 = 0x80;
const HAS_RIGHT_ORIGIN: u8 = 0x40;
const DELETED: u8 = 1;
const STRING: u8 = 4;

/// A well-formed share.
#[derive(Debug)]
pub(super) struct TextShare<'a> {
    /// The history that the update belongs to. 0: it began without a text.
    pub(super) generation: u64,
    /// The client id of the writer's own words. 0: the update has none.
    pub(super) client: u64,
    pub(super) update: &'a [u8],
    /// The inserted strings.
    pub(super) strings: Vec<&'a str>,
    /// For each client, the number of characters that the document must have before the update.
    pub(super) needs: BTreeMap<u64, u64>,
}

pub(super) fn encode(generation: u64, client: u64, update: &[u8]) -> Value {
    let header = [generation, client].map(u64::to_le_bytes);
    Value::Bytes(Bytes::new(&[header.as_flattened(), update].concat()))
}

impl<'a> TextShare<'a> {
    /// `None`: the share is malformed.
    pub(super) fn parse(value: &'a Value) -> Option<Self> {
        let (generation, rest) = value.as_bytes()?.split_first_chunk()?;
        let (client, update) = rest.split_first_chunk()?;
        let mut parser = Parser {
            bytes: update,
            strings: Vec::new(),
            brought: BTreeMap::new(),
            named: BTreeMap::new(),
        };
        parser.items()?;
        parser.deletions()?;
        let mut needs = parser.named;
        for (client, (start, end)) in parser.brought {
            let needed = needs.entry(client).or_default();
            // No writer refers to characters of its client that follow its update.
            if *needed > end {
                return None;
            }
            *needed = start;
        }
        let client = u64::from_le_bytes(*client);
        (parser.bytes.is_empty() && client <= CLIENT_MAX).then_some(Self {
            generation: u64::from_le_bytes(*generation),
            client,
            update,
            strings: parser.strings,
            needs,
        })
    }
}

struct Parser<'a> {
    bytes: &'a [u8],
    strings: Vec<&'a str>,
    /// The first and the end clock of each client's items.
    brought: BTreeMap<u64, (u64, u64)>,
    /// For each client, the end of the characters that origins and deletions refer to.
    named: BTreeMap<u64, u64>,
}

impl<'a> Parser<'a> {
    fn items(&mut self) -> Option<()> {
        for _ in 0..self.number(CLOCK_MAX)? {
            let count = self.length()?;
            let client = self.number(CLIENT_MAX)?;
            let start = self.number(CLOCK_MAX)?;
            let mut end = start;
            for _ in 0..count {
                end += self.item(client, end)?;
            }
            if end > CLOCK_MAX || self.brought.insert(client, (start, end)).is_some() {
                return None;
            }
        }
        Some(())
    }

    /// Returns the length of an item in UTF-16 code units.
    fn item(&mut self, client: u64, clock: u64) -> Option<u64> {
        let info = self.take(1)?[0];
        let origins = (info & (HAS_ORIGIN | HAS_RIGHT_ORIGIN)).count_ones();
        for _ in 0..origins {
            let (other, at) = (self.number(CLIENT_MAX)?, self.number(CLOCK_MAX)?);
            if other == client && at >= clock {
                return None;
            }
            self.name(other, at + 1);
        }
        if origins == 0 && (self.take(1)? != [1] || self.string()? != ROOT) {
            return None;
        }
        match info & !(HAS_ORIGIN | HAS_RIGHT_ORIGIN) {
            DELETED => self.length(),
            STRING => {
                let string = self.string().filter(|string| !string.is_empty())?;
                self.strings.push(string);
                Some(string.encode_utf16().count() as u64)
            }
            _ => None,
        }
    }

    fn deletions(&mut self) -> Option<()> {
        for _ in 0..self.number(CLOCK_MAX)? {
            let client = self.number(CLIENT_MAX)?;
            let mut end = 0;
            for _ in 0..self.length()? {
                end = self.number(CLOCK_MAX).filter(|start| *start >= end)? + self.length()?;
            }
            self.name(client, end);
        }
        Some(())
    }

    fn name(&mut self, client: u64, end: u64) {
        let named = self.named.entry(client).or_default();
        *named = end.max(*named);
    }

    fn length(&mut self) -> Option<u64> {
        self.number(CLOCK_MAX).filter(|length| *length > 0)
    }

    /// `yrs` reads most numbers as `u32`, so a longer spelling than the shortest could mean another number there.
    fn number(&mut self, most: u64) -> Option<u64> {
        let length = 1 + self.bytes.iter().take(8).position(|byte| *byte < 0x80)?;
        let digits = self.take(length)?;
        let number: u64 = Cursor::new(digits).read_var().ok()?;
        (number <= most && (length == 1 || digits.last() != Some(&0))).then_some(number)
    }

    fn string(&mut self) -> Option<&'a str> {
        let length = self.number(CLOCK_MAX)?;
        str::from_utf8(self.take(usize::try_from(length).ok()?)?).ok()
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.bytes.split_off(..length)
    }
}
