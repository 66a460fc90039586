//! A rule text is accepted, or refused with mistakes that lie in the text.

use dhlrs_rules::{MISTAKES_MAX, Rules};

/// Panics if a promise is broken.
pub(crate) fn check(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else {
        return;
    };
    for result in [Rules::parse(text), Rules::parse_alone("rules", text)] {
        let lines = text.replace("\r\n", "\n").split(['\r', '\n']).count();
        let mistakes = match &result {
            Ok(rules) => rules.warnings(),
            Err(error) => error.mistakes(),
        };
        assert!(result.is_ok() || !mistakes.is_empty());
        assert!(mistakes.len() <= MISTAKES_MAX);
        for mistake in mistakes {
            assert!(
                (1..=lines).contains(&(mistake.line() as usize)),
                "{mistake}"
            );
            assert!(!mistake.message().is_empty());
        }
    }
}
