//! The labels of keys and of list items.

use dhlrs_bag::{Label, marks};

/// The span of UUIDs of version 7 that one millisecond has. New labels lie within it before their successor.
const MILLISECOND: u128 = 1 << 80;
/// The least distance of new labels. Two copies choose the same one about once in so many concurrent insertions at one place.
const DISTANCE_MIN: u128 = 1 << 28;

/// The key itself, unless it is empty, too long, or has control characters.
#[must_use]
pub fn label_of(key: &str) -> String {
    match Label::new(key) {
        Ok(_) => key.to_owned(),
        Err(_) => format!(
            "{}{}",
            marks::KEY_LABEL,
            &blake3::hash(key.as_bytes()).to_hex()[..32]
        ),
    }
}

/// Ascending labels for the items of a list. `kept` has the ascending labels that items should keep. One is given up only if no
/// label fits before it. `fresh` is a new UUID of version 7, so later appends sort behind the list.
pub(super) fn unique(kept: &[Option<&str>], fresh: u128) -> Vec<String> {
    let mut labels: Vec<String> = Vec::with_capacity(kept.len());
    let last = |labels: &[String]| labels.last().map_or(0, |label| number_of(label));
    for (at, label) in kept.iter().enumerate() {
        let Some(mut label) = label.map(str::to_owned) else {
            continue;
        };
        let (low, count) = (last(&labels), at - labels.len());
        // Nothing fits before a number. Each copy replaces it by the same UUID, so that the item stays one.
        if let Ok(number) = label.parse::<u32>()
            && (count > 0 || low > 0)
        {
            label = uuid((u128::from(number) + 1) * MILLISECOND);
        }
        if let Some(new) = between(low, number_of(&label), count, fresh)
            .filter(|_| low == 0 || low < number_of(&label))
        {
            labels.extend(new.chain([label]));
        }
    }
    let (low, left) = (last(&labels), kept.len() - labels.len());
    // The clock of another writer may be ahead.
    match between(low, fresh, left, fresh)
        .or_else(|| between(low, low.saturating_add(MILLISECOND), left, fresh))
    {
        Some(new) => labels.into_iter().chain(new).collect(),
        None => unique(&vec![None; kept.len()], fresh),
    }
}

fn between(
    low: u128,
    high: u128,
    count: usize,
    random: u128,
) -> Option<impl Iterator<Item = String>> {
    let low = low.max(high.saturating_sub(MILLISECOND));
    let distance = high.saturating_sub(low) / (count as u128 + 1);
    (count == 0 || distance >= DISTANCE_MIN).then(|| {
        (1..=count as u128).map(move |at| uuid(low + at * distance - random % (distance / 2)))
    })
}

/// Numbers for the items of a list, with new ones from `next` on. `None`: a new item stands before a kept one.
pub(super) fn numbered(kept: &[Option<&str>], next: u64) -> Option<Vec<String>> {
    let old = kept.iter().flatten().map(|label| (*label).to_owned());
    kept.is_sorted_by_key(Option::is_none).then(|| {
        old.chain((next..).map(|number| number.to_string()))
            .take(kept.len())
            .collect()
    })
}

fn uuid(bits: u128) -> String {
    let hex = format!("{bits:032x}");
    [
        &hex[..8],
        &hex[8..12],
        &hex[12..16],
        &hex[16..20],
        &hex[20..],
    ]
    .join("-")
}

/// The bits of a UUID. Numbers sort before all of them.
fn number_of(label: &str) -> u128 {
    match marks::is_number(label) {
        true => 0,
        false => u128::from_str_radix(&label.replace('-', ""), 16).unwrap_or_default(),
    }
}
