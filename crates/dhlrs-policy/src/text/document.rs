//! The `yrs` document of one generation of a text.

use yrs::updates::decoder::Decode;
use yrs::{
    ClientID, Doc, GetString, OffsetKind, Options, ReadTxn, StateVector, Text, TextRef, Transact,
    Update,
};

use super::share::{ROOT, TextShare};
use super::splices::Splice;

pub(super) struct TextDocument {
    doc: Doc,
    text: TextRef,
}

impl TextDocument {
    /// Creates an empty document, whose edits have this client id.
    pub(super) fn new(client: u64) -> Self {
        let doc = Doc::with_options(Options {
            offset_kind: OffsetKind::Utf16,
            ..Options::with_guid_and_client_id(ROOT.into(), ClientID::new(client))
        });
        let text = doc.get_or_insert_text(ROOT);
        Self { doc, text }
    }

    /// Applies the shares whose predecessors are among them. Also returns whether each share was applied.
    pub(super) fn of(client: u64, shares: &[&TextShare<'_>]) -> (Self, Vec<bool>) {
        let mut is_broken = vec![false; shares.len()];
        'again: loop {
            let document = Self::new(client);
            let mut is_applied = vec![false; shares.len()];
            let mut has_grown = true;
            // A draft that is written again may rank after the shares that follow it.
            while std::mem::take(&mut has_grown) {
                for (at, share) in shares.iter().enumerate() {
                    if is_applied[at] || is_broken[at] || !document.has_needs_of(share) {
                        continue;
                    }
                    if !document.apply(share.update) {
                        is_broken[at] = true;
                        continue 'again;
                    }
                    is_applied[at] = true;
                    has_grown = true;
                }
            }
            return (document, is_applied);
        }
    }

    fn has_needs_of(&self, share: &TextShare<'_>) -> bool {
        let known = self.doc.transact().state_vector();
        let known = |client| u64::from(known.get(&ClientID::new(client)));
        (share.needs.iter()).all(|(client, end)| known(*client) >= *end)
    }

    /// Returns whether the whole update has applied. If not, the document is unusable.
    pub(super) fn apply(&self, update: &[u8]) -> bool {
        let mut txn = self.doc.transact_mut();
        Update::decode_v1(update).is_ok_and(|update| txn.apply_update(update).is_ok())
            && !txn.has_missing_updates()
    }

    /// Returns the tokens with their separators.
    pub(super) fn text(&self) -> String {
        self.text.get_string(&self.doc.transact())
    }

    /// Edits the content, which is `old`, and returns the update.
    pub(super) fn edit(&self, old: &str, splices: Vec<Splice>) -> Vec<u8> {
        let units = |text: &str| text.encode_utf16().count() as u32;
        let mut txn = self.doc.transact_mut();
        let (mut passed, mut index) = (0, 0);
        for splice in splices {
            index += units(&old[passed..splice.removed.start]);
            passed = splice.removed.end;
            let removed = units(&old[splice.removed]);
            // The new spelling of a word continues the item of the old one, so its keystrokes leave one tombstone.
            self.text
                .insert(&mut txn, index + removed, &splice.inserted);
            if removed > 0 {
                self.text.remove_range(&mut txn, index, removed);
            }
            index += units(&splice.inserted);
        }
        txn.encode_update_v1()
    }

    /// Returns one update with the whole document.
    pub(super) fn state(&self) -> Vec<u8> {
        (self.doc.transact()).encode_state_as_update_v1(&StateVector::default())
    }
}
