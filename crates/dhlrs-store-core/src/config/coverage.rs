//! The meaning of a forward's pattern: the bag nodes that it sends, its records, and its other spellings.

use dhlrs_path::{Path, Pattern};

use crate::config::Forward;

impl Forward {
    /// Returns the pattern of all bag nodes that the forward sends: its matches and their content. A pattern with a query
    /// leaves the content out.
    #[must_use]
    pub fn covered(&self) -> Pattern {
        let whole = joined(self.pattern.step_texts().chain(["**"]), "");
        whole
            .filter(|_| self.pattern.query().is_none())
            .unwrap_or_else(|| self.pattern.clone())
    }

    /// Returns the patterns that name the same matches, with or without their content. A forward keeps its backlog when
    /// its pattern changes to one of them.
    #[must_use]
    pub fn other_spellings(&self) -> Vec<Pattern> {
        let mut steps = Vec::from_iter(self.pattern.step_texts());
        let is_deep = steps.pop_if(|step| *step == "**").is_some();
        let children = is_deep.then(|| [&steps[..], &["*"]].concat());
        let mut spellings = Vec::new();
        for stem in [steps].into_iter().chain(children) {
            let stem = || stem.iter().copied();
            let plain = joined(stem(), "");
            spellings.extend(plain.as_ref().and_then(with_content));
            spellings.extend(plain);
            spellings.extend(joined(stem(), "?"));
            spellings.extend(joined(stem().chain(["**"]), ""));
        }
        spellings.retain(|pattern| *pattern != self.pattern);
        spellings
    }

    /// Describes how to name the records of an archive with this pattern. `None`: the matches are its records.
    #[must_use]
    pub fn ambiguity_of_records(&self, store: &str) -> Option<String> {
        let Self { pattern, to } = self;
        let mut steps = Vec::from_iter(pattern.step_texts());
        if !steps.contains(&"**") && (steps.contains(&"*") || pattern.query().is_some()) {
            return None;
        }
        steps.pop_if(|step| *step == "**");
        if !steps.iter().any(|step| step.starts_with('*')) {
            steps.push("*");
        }
        let steps = steps
            .iter()
            .map(|step| if *step == "**" { "*" } else { *step });
        let records = Vec::from_iter(steps).join(".");
        Some(format!(
            "`keep` must name the records in {pattern}, to tell a removed record from a removed field. If they are {records}, \
             write `keep={records},{store}/{pattern}={to}`, or call `forward_keeping` in Rust"
        ))
    }

    /// Returns the records of a forward that names none. `None`: they are ambiguous, or have no content.
    pub fn implied_records(&self) -> Option<Pattern> {
        let is_implied = self.pattern.query().is_none() && self.ambiguity_of_records("").is_none();
        is_implied.then(|| self.pattern.clone())
    }

    /// Returns the path of a bag node at the target. `None`: the result would not be a valid path.
    pub fn path_at_target(&self, path: &Path<'_>) -> Option<Path<'static>> {
        let rest = path.strip_prefix(&self.pattern.literal_prefix())?;
        self.to.path().join(&rest).ok()
    }

    /// The inverse of [`path_at_target`](Self::path_at_target).
    pub fn path_at_source(&self, path: &Path<'_>) -> Option<Path<'static>> {
        let rest = path.strip_prefix(self.to.path())?;
        self.pattern.literal_prefix().join(&rest).ok()
    }

    pub fn with_pattern(&self, pattern: Pattern) -> Self {
        let to = self.to.clone();
        Self { pattern, to }
    }
}

/// Returns the usual spelling of a pattern's matches with their content: `orders.**` for `orders.*`.
pub fn with_content(pattern: &Pattern) -> Option<Pattern> {
    let mut steps = Vec::from_iter(pattern.step_texts());
    steps.pop_if(|step| *step == "*");
    joined(steps.into_iter().chain(["**"]), "")
}

/// Returns the spelling of a pattern's matches without their content: `orders.*?` for `orders.*`.
pub fn without_content(pattern: &Pattern) -> Option<Pattern> {
    joined(pattern.step_texts(), "?")
}

fn joined<'a>(steps: impl Iterator<Item = &'a str>, query: &str) -> Option<Pattern> {
    Pattern::parse(&(Vec::from_iter(steps).join(".") + query)).ok()
}
