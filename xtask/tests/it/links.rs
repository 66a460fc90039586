//! The rule for links finds those that lead nowhere.

use xtask::tidy::broken_links;

const OTHER: &str = "# The root's key\n## Limits\n## Limits\n```sh\n# comment\n```\n";

fn problems(text: &str) -> Vec<String> {
    let files = [
        ("docs/page.md", text),
        ("docs/other.md", OTHER),
        ("src/lib.rs", ""),
    ];
    let files = files.map(|(file, text)| (file.into(), text.to_owned()));
    let problems = broken_links(&files.into());
    problems.iter().map(ToString::to_string).collect()
}

#[track_caller]
fn refuses(link: &str, defect: &str) {
    let expected = format!("docs/page.md:2: the link `{link}` {defect}");
    assert_eq!(problems(&format!("\n[`a`]({link})")), [expected]);
}

#[test]
fn links_to_files_folders_and_headings_pass() {
    let text = "# Own\n[a](#own) [b](other.md#the-roots-key) [c](./other.md#limits-1) [d](../src/lib.rs) [e](../src/)\n\
                [f](https://example.org/x) `[g](code)`\n```\n[h](code)\n```\n";
    assert_eq!(problems(text), [""; 0]);
}

#[test]
fn a_link_to_nothing_is_named_with_its_line() {
    refuses("gone.md", "names no file of the repository");
    refuses("../../docs/other.md", "names no file of the repository");
    refuses("other.md#comment", "names no heading of its page");
    refuses("#limits", "names no heading of its page");
}
