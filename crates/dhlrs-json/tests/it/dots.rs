//! Addresses whose dots a path takes for separators.

use dhlrs_json::dots_note;

#[test]
fn an_address_gets_a_note_with_the_escaped_path() {
    for (path, parts, meant) in [
        ("hosts.10.0.0.7.up", "`10.0.0.7`", r"'hosts.10\.0\.0\.7.up'"),
        (
            "users.ana@example.org",
            "`ana@example.org`",
            r"'users.ana@example\.org'",
        ),
    ] {
        let note = dots_note(&path.parse().unwrap()).unwrap();
        assert!(
            note.message.contains(parts) && note.remedy.ends_with(meant),
            "{note}"
        );
    }
}

#[test]
fn other_paths_get_none() {
    for path in [
        r"users.ana@example\.org.name",
        "users.ana@home",
        "users.@ana.name",
        "grid.1.2.3",
        "a.1.b.2.c.3.d.4",
        "readings.2026.10.13.14.30",
    ] {
        assert_eq!(dots_note(&path.parse().unwrap()), None, "{path}");
    }
}
