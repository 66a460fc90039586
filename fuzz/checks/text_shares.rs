//! Any shares of a merged text read as a string, and the next edit reads back as it was written.

use dhlrs_bag::Bytes;
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_policy::{Policies, ShareLabel, ShareWriter, Shares, Sibling, Value};

/// Precedes each share but the first.
const SEPARATOR: u8 = 0xff;

/// Panics if a promise is broken.
pub(crate) fn check(data: &[u8]) {
    let policies = Policies::default();
    let sibling = |value| Sibling::new(value, Stamp::ZERO, PublicKey::from_bytes([0; 32]));
    let mut shares = Shares::default();
    for (at, bytes) in data.split(|byte| *byte == SEPARATOR).take(8).enumerate() {
        let label = ShareLabel::parse(&format!("Text~{:032x}", at + 1));
        shares.push(label, sibling(Value::Bytes(Bytes::new(bytes))));
    }
    let old = shares.show(&policies).expect("a value").value;
    assert!(old.is_null() || old.as_text().is_some());
    let kept = old
        .as_text()
        .unwrap_or_default()
        .split_inclusive(' ')
        .step_by(2);
    let new = format!("new {}end", String::from_iter(kept));
    let write = shares.set_text(&new, false, &mut ShareWriter::new(7), &policies);
    if let Some(write) = write.expect("a short text") {
        shares.apply(&write, sibling);
    }
    let shown = shares.show(&policies).expect("a value").value;
    assert_eq!(shown.as_text(), Some(new.as_str()));
}
