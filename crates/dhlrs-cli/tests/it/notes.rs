//! Notes and options that only the program has, and the rights to a note. The conformance suite has the others.

use dhlrs_broker_testkit::skip_without;

use crate::backups::Host;
use crate::world::World;

#[test]
fn a_file_from_stdin_keeps_its_last_line_break_or_gets_a_note() {
    let host = Host::with("");
    for (input, option, stored, is_noted) in [
        (r"a\nb\n", "", r"a\nb", true),
        (r"a\nb\n", "--keep-newline", r"a\nb\n", false),
        (r"a\n", "", "a", false),
    ] {
        let said = host
            .run(&format!(
                "printf '{input}' | dhlrs set //main/text - {option} 2>&1"
            ))
            .ok();
        assert_eq!(said.contains("--keep-newline"), is_noted, "{said}");
        assert_eq!(
            host.run("dhlrs export //main/text").ok().trim(),
            format!("\"{stored}\"")
        );
    }
}

#[test]
fn add_prints_the_sum_on_request() {
    let sums = Host::with("").run("dhlrs add //main/n 40 --sum; dhlrs add //main/n 2.5 --sum");
    assert_eq!(sums.ok(), "40\n42.5\n");
}

#[test]
fn a_key_gets_no_note_on_a_path_that_it_may_not_read() {
    let host = Host::with("--access keys");
    host.run(r"dhlrs set '//main/sites.a\.b' 1").ok();
    for (name, scope, is_noted) in [
        ("narrow", "main/sites.a", false),
        ("wide", "main/sites", true),
    ] {
        let said = host.run(&format!(
            "dhlrs access add $(dhlrs key --identity {name}) write {scope}; dhlrs rm //main/sites.a.b --identity {name} 2>&1"
        ));
        assert_eq!(said.ok().contains("exists"), is_noted, "{name}");
    }
}

#[test]
fn a_token_gets_no_note_on_a_path_that_it_may_not_read() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let [narrow, wide] = ["n", "w"].map(|letter| letter.repeat(32));
    world.file(
        "tokens",
        format!("{narrow} write main/sites.a\n{wide} write main/sites\n"),
    );
    assert!(world.shell("chmod 600 tokens").status().unwrap().success());
    let mut node = world.serve(&["--http", "127.0.0.1:0", "--http-tokens", "tokens"]);
    node.dhlrs(&world, &["set", r"//main/sites.a\.b", "1"]).ok();
    let url = format!("{}/v2/stores/main/sites.a.b", node.http_address());
    for (token, is_noted) in [(narrow, false), (wide, true)] {
        let curl = format!("curl -s --noproxy '*' -X DELETE --oauth2-bearer {token} {url}");
        let answer = String::from_utf8(world.shell(&curl).output().unwrap().stdout).unwrap();
        assert!(answer.contains(r#""changed":false"#), "{answer}");
        assert_eq!(answer.contains("dotted_label"), is_noted, "{answer}");
    }
}

#[test]
fn a_kept_entry_says_that_its_key_is_removed() {
    let host = Host::with("--access keys");
    host.run("dhlrs access add $(dhlrs key --identity worker)=worker write main/up")
        .ok();
    let mut kept =
        host.start("exec dhlrs set //main/up.a 1 --ttl 8s --keep-alive --identity worker");
    kept.line();
    host.run("dhlrs access rm worker").ok();
    // A renewal may fail before the link has ended.
    let mut notes = (0..5).map(|_| kept.note());
    assert!(notes.any(|note| note.contains("access is denied") || note.contains("may not")));
}
