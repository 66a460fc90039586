//! `dhlrs transaction`.

use crate::desk::{Desk, says};

const ORDER: &str = r#"{"op":"add","path":"stock","value":-2}

{"op":"check","path":"open","if":"present"}
{"op":"set","path":"orders.o1","value":{"items":2},"if":"missing"}
"#;

#[test]
fn steps_apply_together_or_not_at_all() {
    let desk = Desk::new();
    for shop in ["//main/shop", "//field"] {
        desk.import("s.json", r#"{"open":true,"stock":5}"#, shop)
            .ok();
        let line = format!("transaction {shop}");
        assert_eq!(desk.feed(&line, ORDER).ok(), "2\n");
        says(
            &desk.feed(&line, ORDER),
            3,
            &["line 4", "no step was applied"],
        );
        assert_eq!(
            desk.json(shop),
            r#"{"open":true,"stock":3,"orders":{"o1":{"items":2}}}"#
        );
    }
}

#[test]
fn a_revision_guards_a_branch() {
    let desk = Desk::new();
    desk.run("set //main/a.b 1").ok();
    let step = "\u{feff}{\"op\":\"set\",\"path\":\"a\",\"value\":{\"b\":2},\"if\":\"1\"}\r\n";
    desk.feed("transaction", step).ok();
    desk.feed("transaction", step).fails(3);
}

#[test]
fn a_wrong_line_is_named_and_nothing_is_sent() {
    let desk = Desk::new();
    let steps = "{\"op\":\"set\",\"path\":\"a\",\"value\":1}\n{\"op\":\"put\",\"path\":\"b\"}\n";
    says(&desk.feed("transaction", steps), 2, &["line 2", "put"]);
    says(
        &desk.feed("transaction", "\n"),
        2,
        &["no transaction steps"],
    );
    assert_eq!(desk.json("//main"), "{}");
}
