//! Relations of patterns to paths and to other patterns. All functions compare canonical spellings, are iterative, and
//! take time at most proportional to the product of both lengths.

use alloc::vec;
use alloc::vec::Vec;

use crate::step::StepTexts;

/// One step of a pattern in canonical spelling.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Token<'a> {
    Step(&'a str),
    Any,
    AnyDepth,
}

impl<'a> Token<'a> {
    pub(crate) fn of(text: &'a str) -> Self {
        match text {
            "*" => Self::Any,
            "**" => Self::AnyDepth,
            step => Self::Step(step),
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Tokens<'a> {
    texts: StepTexts<'a>,
}

impl<'a> Tokens<'a> {
    pub(crate) const fn new(texts: StepTexts<'a>) -> Self {
        Self { texts }
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        self.texts.next().map(Token::of)
    }
}

/// Whether the words match the pattern. Backtracking to the last `**` is enough, because it can reach everything that
/// an earlier `**` could.
pub(crate) fn matches<'p, W>(
    mut pattern: Tokens<'p>,
    mut words: impl Iterator<Item = W> + Clone,
    same: impl Fn(&'p str, &W) -> bool,
) -> bool {
    let mut retry = None;
    loop {
        let mut pattern_after = pattern.clone();
        let mut words_after = words.clone();
        let (token, word) = (pattern_after.next(), words_after.next());
        let fits = match (token, word) {
            (None, None) => return true,
            (Some(Token::AnyDepth), _) => {
                retry = Some((pattern_after.clone(), words.clone()));
                pattern = pattern_after;
                continue;
            }
            (Some(Token::Any), Some(_)) => true,
            (Some(Token::Step(step)), Some(word)) => same(step, &word),
            _ => false,
        };
        if fits {
            (pattern, words) = (pattern_after, words_after);
            continue;
        }
        let Some((pattern_behind, words_behind)) = &mut retry else {
            return false;
        };
        if words_behind.next().is_none() {
            return false;
        }
        (pattern, words) = (pattern_behind.clone(), words_behind.clone());
    }
}

/// Whether the steps, or an extension of them, match the pattern.
pub(crate) fn reaches(mut pattern: Tokens<'_>, steps: StepTexts<'_>) -> bool {
    for step in steps {
        match pattern.next() {
            Some(Token::AnyDepth) => return true,
            Some(Token::Any) => {}
            Some(Token::Step(text)) if text == step => {}
            _ => return false,
        }
    }
    true
}

/// Whether every path that matches `narrow` also matches `wide`.
///
/// In `wide`, a sequence of wildcards that contains `**` matches any number of steps from some minimum upward. The
/// segment between two such sequences begins and ends with a label, so it must match entirely within one segment of
/// `narrow` between two `**`. Otherwise that `**` could expand to labels that `wide` does not contain, and the match
/// would fail. `narrow` is therefore matched like a plain path, in which `*` is an unknown label and `**` adds no step.
pub(crate) fn includes(wide: Tokens<'_>, narrow: Tokens<'_>) -> bool {
    let narrow: Vec<_> = narrow.collect();
    // `least[i]` is the minimum number of steps that the first `i` tokens match.
    let mut least = Vec::with_capacity(narrow.len() + 1);
    least.push(0_usize);
    for token in &narrow {
        let before = least.last().copied().unwrap_or_default();
        least.push(before + usize::from(*token != Token::AnyDepth));
    }
    // `reached[i]` is true if the part of `wide` processed so far can match the first `i` tokens of `narrow`.
    let mut reached = vec![false; narrow.len() + 1];
    reached[0] = true;
    for part in parts(wide) {
        let mut next = vec![false; narrow.len() + 1];
        match part {
            Part::Gap { least: gap } => {
                let Some(first) = reached.iter().position(|&is| is) else {
                    return false;
                };
                for (at, next) in next.iter_mut().enumerate().skip(first) {
                    *next = least[at] - least[first] >= gap;
                }
            }
            Part::One(wide) => {
                for (at, narrow) in narrow.iter().enumerate() {
                    let fits = match (wide, narrow) {
                        (_, Token::AnyDepth) => false,
                        (Token::Any, _) => true,
                        (wide, narrow) => wide == *narrow,
                    };
                    next[at + 1] = fits && reached[at];
                }
            }
        }
        reached = next;
    }
    reached[narrow.len()]
}

enum Part<'a> {
    /// A sequence of wildcards that contains `**`.
    Gap {
        least: usize,
    },
    One(Token<'a>),
}

fn parts(tokens: Tokens<'_>) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    // In canonical form, each `*` of a sequence precedes its `**`.
    let mut singles = 0;
    for token in tokens {
        match token {
            Token::Any => singles += 1,
            Token::AnyDepth => {
                parts.push(Part::Gap { least: singles });
                singles = 0;
            }
            Token::Step(_) => {
                parts.extend((0..singles).map(|_| Part::One(Token::Any)));
                parts.push(Part::One(token));
                singles = 0;
            }
        }
    }
    parts.extend((0..singles).map(|_| Part::One(Token::Any)));
    parts
}

/// Whether some path matches both patterns.
pub(crate) fn intersects(left: Tokens<'_>, right: Tokens<'_>) -> bool {
    let right: Vec<_> = right.collect();
    let end = right.len();
    // Whether some path matches all of `left` so far and the first `i` tokens of `right`.
    let mut reached = vec![false; end + 1];
    reached[0] = true;
    pass_any_depth(&mut reached, &right);
    for token in left {
        if token == Token::AnyDepth {
            // A `**` in `left` can consume any token of `right`.
            for at in 0..end {
                reached[at + 1] |= reached[at];
            }
            continue;
        }
        let mut next = vec![false; end + 1];
        for (at, other) in right.iter().enumerate() {
            if !reached[at] {
                continue;
            }
            match (token, *other) {
                (_, Token::AnyDepth) => next[at] = true,
                (Token::Any, _) | (_, Token::Any) => next[at + 1] = true,
                (token, other) => next[at + 1] |= token == other,
            }
        }
        reached = next;
        pass_any_depth(&mut reached, &right);
    }
    reached[end]
}

/// Advances past each `**`, because it may match zero steps.
fn pass_any_depth(reached: &mut [bool], tokens: &[Token<'_>]) {
    for (at, token) in tokens.iter().enumerate() {
        if *token == Token::AnyDepth {
            reached[at + 1] |= reached[at];
        }
    }
}
