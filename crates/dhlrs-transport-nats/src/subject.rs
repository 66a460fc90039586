//! Converts between record keys and NATS subjects.
//!
//! Each step of a path becomes one token, so `v1\.5.status` is `TOPIC.v1=2E5.status`, and NATS wildcards match steps.
//! Keys that are not valid paths can be converted too.

/// The token of a record without a key.
const NO_KEY: &str = "=";
/// The placeholder for an empty step, because NATS does not allow empty tokens.
const EMPTY: &str = "==";
/// Characters that a path escapes with a backslash when they are literal.
const PATH_SYNTAX: &[u8] = b"./#?*~&=\\";

/// Returns the subject for `key`, without the `TOPIC.` prefix.
pub(crate) fn of_key(key: Option<&str>) -> String {
    let Some(key) = key else {
        return NO_KEY.to_owned();
    };
    let mut subject = String::with_capacity(key.len() + 8);
    let mut token_start = 0;
    let mut bytes = key.bytes().peekable();
    while let Some(byte) = bytes.next() {
        let escaped = bytes.next_if(|next| byte == b'\\' && PATH_SYNTAX.contains(next));
        match (byte, escaped) {
            (_, Some(byte)) => push_escaped(&mut subject, "=", byte),
            (b'.', None) => {
                end_token(&mut subject, token_start);
                subject.push('.');
                token_start = subject.len();
            }
            (b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'_' | b'-', None) => {
                subject.push(char::from(byte));
            }
            // An unescaped syntax character is not part of a label, so it needs a different escape.
            (byte, None) if PATH_SYNTAX.contains(&byte) => push_escaped(&mut subject, "==", byte),
            (byte, None) => push_escaped(&mut subject, "=", byte),
        }
    }
    end_token(&mut subject, token_start);
    subject
}

fn end_token(subject: &mut String, token_start: usize) {
    if subject.len() == token_start {
        subject.push_str(EMPTY);
    }
}

fn push_escaped(subject: &mut String, mark: &str, byte: u8) {
    subject.push_str(mark);
    for digit in [byte >> 4, byte & 15] {
        let digit = char::from_digit(u32::from(digit), 16).unwrap_or_default();
        subject.push(digit.to_ascii_uppercase());
    }
}

/// Converts a subject, without its `TOPIC.` prefix, to a key. An escape that [`of_key`] does not write is kept as it
/// is.
pub(crate) fn to_key(subject: &str) -> Option<String> {
    if subject == NO_KEY {
        return None;
    }
    let mut key = Vec::with_capacity(subject.len());
    for (at, token) in subject.split('.').enumerate() {
        if at > 0 {
            key.push(b'.');
        }
        if token != EMPTY {
            push_step(&mut key, token.as_bytes());
        }
    }
    match String::from_utf8(key) {
        Ok(key) => Some(key),
        // Another program wrote escapes that do not decode to UTF-8. Keep the subject unchanged.
        Err(_) => Some(subject.to_owned()),
    }
}

fn push_step(key: &mut Vec<u8>, mut token: &[u8]) {
    while let Some((&byte, rest)) = token.split_first() {
        token = rest;
        let bare = rest.strip_prefix(b"=").filter(|_| byte == b'=');
        if let Some((found, after)) = bare.and_then(hex_byte) {
            key.push(found);
            token = after;
        } else if let Some((found, after)) = hex_byte(rest).filter(|_| byte == b'=') {
            if PATH_SYNTAX.contains(&found) {
                key.push(b'\\');
            }
            key.push(found);
            token = after;
        } else {
            key.push(byte);
        }
    }
}

fn hex_byte(text: &[u8]) -> Option<(u8, &[u8])> {
    let (digits, rest) = text.split_first_chunk::<2>()?;
    let digit = |byte: u8| {
        let digit = char::from(byte).to_digit(16)?;
        (!byte.is_ascii_lowercase()).then_some(digit)
    };
    let [high, low] = *digits;
    let byte = u8::try_from(digit(high)? << 4 | digit(low)?).ok()?;
    Some((byte, rest))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[track_caller]
    fn is(key: &str, subject: &str) {
        assert_eq!(of_key(Some(key)), subject);
        assert_eq!(to_key(subject).as_deref(), Some(key));
    }

    #[test]
    fn a_step_is_a_token() {
        is("orders.o1.status", "orders.o1.status");
        is(r"v1\.5.a\=b", "v1=2E5.a=3Db");
        is("a b.é", "a=20b.=C3=A9");
        is("", "==");
        is("a..b.", "a.==.b.==");
        is("#3.a=b", "==233.a==3Db");
        assert_eq!(of_key(None), "=");
        assert_eq!(to_key("="), None);
    }

    #[test]
    fn other_programs_may_write_any_subject() {
        for (subject, key) in [
            ("a=b", "a=b"),
            ("=zz", "=zz"),
            ("=FF", "=FF"),
            ("a=2eb", "a=2eb"),
        ] {
            assert_eq!(to_key(subject).as_deref(), Some(key));
        }
    }

    #[test]
    fn the_syntax_of_paths_is_this() {
        for byte in b' '..=b'~' {
            let path = dhlrs_path::Path::default();
            let path = path.child(&char::from(byte).to_string()).unwrap();
            let is_escaped = path.as_str().starts_with('\\');
            assert_eq!(PATH_SYNTAX.contains(&byte), is_escaped, "{path}");
        }
    }

    proptest! {
        #[test]
        fn every_key_has_a_subject_of_its_own(key in r"([a.=\\#2E]|\PC|\x00){0,12}") {
            let subject = of_key(Some(&key));
            prop_assert!(!subject.split('.').any(str::is_empty));
            prop_assert!(subject.bytes().all(|b| b.is_ascii_alphanumeric() || b"=._-".contains(&b)));
            prop_assert_eq!(to_key(&subject), Some(key));
        }

        #[test]
        fn any_subject_but_the_reserved_one_has_a_key(subject in "[a=2EF.]{1,12}") {
            let key = to_key(&subject);
            prop_assert_eq!(key.is_none(), subject == NO_KEY);
            prop_assert_eq!(to_key(&of_key(key.as_deref())), key);
        }
    }
}
