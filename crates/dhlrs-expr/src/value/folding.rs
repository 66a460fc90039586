//! `fold`: the form of a text in which case and accents do not count.

use std::ops::RangeInclusive;

use unicode_normalization::UnicodeNormalization;

/// The accents of Latin, Greek and Cyrillic. The marks of other scripts distinguish letters, and stay.
const ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{36f}';

pub(super) fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for letter in text.nfkd().flat_map(char::to_lowercase) {
        match base_letters(letter) {
            Some(letters) => folded.push_str(letters),
            None if ACCENTS.contains(&letter) => {}
            None => folded.push(letter),
        }
    }
    folded.nfc().collect()
}

/// Unicode does not decompose these letters.
const fn base_letters(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ß' => "ss",
        'æ' => "ae",
        'œ' => "oe",
        'þ' => "th",
        'đ' | 'ð' => "d",
        'ħ' => "h",
        'ı' => "i",
        'ł' => "l",
        'ø' => "o",
        'ŧ' => "t",
        'ς' => "σ",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::fold;

    #[test]
    fn case_and_accents_do_not_count() {
        for (text, folded) in [
            ("Crème BRÛLÉE", "creme brulee"),
            ("cre\u{300}me", "creme"),
            ("Straße STRAẞE", "strasse strasse"),
            ("İSTANBUL ıslak", "istanbul islak"),
            ("Łódź Ørsted", "lodz orsted"),
            ("ΟΔΌΣ οδός", "οδοσ οδοσ"),
            ("ﬁn Ａ１", "fin a1"),
            ("ばは 각 कु", "ばは 각 कु"),
        ] {
            assert_eq!(fold(text), folded);
            assert_eq!(fold(folded), folded);
        }
    }
}
