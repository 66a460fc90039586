//! Refuses code that branches on the words of a message.

use std::path::Path;

use super::Problem;
use crate::{Workspace, XtaskError};

/// The ends of expressions that give a message.
const MESSAGES: &[&str] = &[
    "message",
    "message()",
    "reason",
    "why",
    "error.to_string()",
    "refusal.to_string()",
    "cause.to_string()",
    "failure.to_string()",
];
const TESTS: &[&str] = &[
    ".contains(",
    ".starts_with(",
    ".ends_with(",
    ".strip_prefix(",
    ".strip_suffix(",
    ".split_once(",
    ".rsplit_once(",
    ".find(",
    "==\"",
    "!=\"",
];
/// Parts of the paths of the sources that may do so.
const EXEMPT: &[&str] = &[
    // Stored data of releases has some facts only as words.
    "/migrate.rs",
    // Logs, spools and topics store the purpose of a write as its reason.
    "dhlrs-wire/src/purpose.rs",
    "-testkit/",
    // These look for the user's own argument in a message.
    "dhlrs-cli/src/arguments/home.rs",
    "dhlrs-cli/src/client.rs",
    // This compares a message with the text of its own cause.
    "dhlrs-node-core/src/error/chain.rs",
    // A NATS server reports these errors only as text.
    "dhlrs-transport-nats/src/session.rs",
];

pub(super) fn no_branch_on_words(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let mut problems = Vec::new();
    for file in workspace.files() {
        let name = file.to_string_lossy();
        let is_source =
            name.starts_with("crates/") && name.contains("/src/") && name.ends_with(".rs");
        if is_source && !EXEMPT.iter().any(|part| name.contains(part)) {
            problems.extend(branches(file, &workspace.read(file)?));
        }
    }
    Ok(problems)
}

fn branches(file: &Path, text: &str) -> Vec<Problem> {
    let product = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or(text);
    let mut problems = Vec::new();
    // The code so far, without white space, because a chain of calls can span lines.
    let mut code = String::new();
    for (number, line) in (1..).zip(product.lines()) {
        let begin = code.len();
        code.extend(line.split("//").take(1).flat_map(str::split_whitespace));
        let mut tests = TESTS
            .iter()
            .flat_map(|test| code[begin..].match_indices(test));
        if tests.any(|(at, _)| {
            MESSAGES
                .iter()
                .any(|message| code[..begin + at].ends_with(message))
        }) {
            let remedy = "this branches on the words of a message: use a kind or a field; only a `migrate.rs` may decode the words of stored data";
            problems.push(Problem::new(file, remedy).on_line(number));
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Vec<usize> {
        let problems = branches(Path::new("a.rs"), text);
        problems.iter().filter_map(|problem| problem.line).collect()
    }

    #[test]
    fn a_test_of_a_message_is_refused_also_across_lines() {
        assert_eq!(lines("if error.message().contains(\"full\") {}"), [1]);
        assert_eq!(lines("failure\n    .message\n    .starts_with(EDIT)"), [3]);
        assert_eq!(lines("if refusal.to_string() == \"no\" {}"), [1]);
    }

    #[test]
    fn comments_unit_tests_and_other_texts_pass() {
        assert!(lines("// message.contains(x)\nlabel.contains('.')").is_empty());
        assert!(lines("#[cfg(test)]\nmod tests {\nmessage.contains(x)").is_empty());
    }
}
