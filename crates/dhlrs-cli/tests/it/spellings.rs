//! The program takes values and paths as they are spelled, or refuses them.

use crate::backups::Host;

#[test]
fn several_lines_from_stdin_keep_their_last_line_break() {
    let host = Host::with("");
    for (input, option, stored, printed) in [
        (r"a\nb\n", "", r#""a\nb\n""#, "a\nb\n"),
        (
            r"a\r\nb\r\n",
            "--type text",
            r#""a\r\nb\r\n""#,
            "a\r\nb\r\n",
        ),
        (r"a\r\n", "", r#""a""#, "a\n"),
        (r"a\n", "--keep-newline", r#""a\n""#, "a\n"),
        (r"[1,\n2]\n", "", "[1,2]", "[1,2]\n"),
    ] {
        host.run(&format!(
            "printf '{input}' | dhlrs set //main/text - {option}"
        ))
        .ok();
        assert_eq!(host.run("dhlrs export //main/text").ok().trim(), stored);
        assert_eq!(host.run("dhlrs get //main/text").ok(), printed);
    }
}

#[test]
fn add_prints_the_sum() {
    let sums = Host::with("").run("dhlrs add //main/n 40; dhlrs add //main/n 2.5 --sum");
    assert_eq!(sums.ok(), "40\n42.5\n");
}

#[test]
fn a_number_that_would_lose_its_spelling_does_not_replace_a_text() {
    let host = Host::with("");
    host.run("dhlrs set //main/password secret").ok();
    for number in ["1e5", "1.10", "-0"] {
        let done = host.run(&format!("dhlrs set //main/password {number}"));
        assert!(
            done.code == 3 && done.err.contains("--type text"),
            "{}",
            done.err
        );
    }
    assert_eq!(host.run("dhlrs get //main/password").ok(), "secret\n");
}

#[test]
fn a_refusal_gives_both_spellings_and_each_works() {
    let host = Host::with("");
    host.run(r"dhlrs set '//main/sites.a\.b' 1").ok();
    let refusal = host.run("dhlrs add //main/sites.a.b 1").err;
    for (spelling, sum) in [(r"sites.a\.b", "3\n"), (r#"["sites", "a", "b"]"#, "2\n")] {
        assert!(refusal.contains(spelling), "{refusal}");
        assert_eq!(
            host.run(&format!("dhlrs add '//main/{spelling}' 2")).ok(),
            sum
        );
    }
}

#[test]
fn a_refusal_reveals_no_label_outside_the_scope_of_a_key() {
    let host = Host::with("--access keys");
    host.run(r"dhlrs set '//main/sites.a\.b' 1").ok();
    for (name, scope, codes) in [
        ("narrow", "main/sites.a", [1, 0]),
        ("wide", "main/sites", [3, 3]),
    ] {
        host.run(&format!(
            "dhlrs access add $(dhlrs key --identity {name}) write {scope}"
        ))
        .ok();
        let code = |verb| {
            host.run(&format!("dhlrs {verb} //main/sites.a.b --identity {name}"))
                .code
        };
        assert_eq!(["get", "rm"].map(code), codes, "{name}");
    }
}
