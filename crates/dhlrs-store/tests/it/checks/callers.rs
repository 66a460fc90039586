//! Checks that use the caller, the steps of the path and the server's time.

use std::sync::Arc;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Content, Edit, GuardedEdit, ServerTime, Timestamp};
use dhlrs_store::{Check, Input, RequestId};
use dhlrs_wire::access::{Permit, Principal, PrincipalKind};
use dhlrs_wire::{Extra, Intent, Request, Ttl};

use super::{as_restore, checked, refuses, remove, rename, send};
use crate::bench::{Bench, intent, local, path, set};

/// Whether the store accepts the write of a caller that may write all stores.
fn accepts(bench: &mut Bench, (kind, name): (PrincipalKind, &str), intent: Intent) -> bool {
    let id = RequestId(u64::MAX);
    bench.handle(Input::Request {
        id,
        caller: local(),
        timeout_ms: 5_000,
        request: Request::write(intent),
        principal: Some(Arc::new(Principal::new(
            kind,
            name,
            vec![Permit::UNLIMITED],
        ))),
    });
    bench.answer(id).unwrap().is_ok()
}

fn write(edit: GuardedEdit) -> Intent {
    intent([0; 16], 0, vec![edit])
}

fn document(at: &str, action: impl Fn(Document) -> Action, json: &str) -> GuardedEdit {
    Edit::document(path(at), action(Document::parse(json).unwrap())).into()
}

#[test]
fn callers_of_two_kinds_never_share_a_user() {
    use PrincipalKind::{Anonymous, Jwt, Key, Token};
    let users = [
        ((Jwt, "ana"), "ana"),
        ((Key, "ana"), "key:ana"),
        ((Token, "ana"), "token:ana"),
        ((Jwt, "token:ana"), "jwt:token:ana"),
        ((Jwt, "jwt:token:ana"), "jwt:jwt:token:ana"),
        ((Jwt, "urn:ana"), "urn:ana"),
        ((Anonymous, "http"), "anonymous:http"),
    ];
    let mut bench = checked(&[("posts.*", "by == $user")]);
    for (caller, user) in users {
        for (_, claimed) in users {
            let post = write(set("posts.p.by", claimed));
            assert_eq!(
                accepts(&mut bench, caller, post),
                user == claimed,
                "{user} as {claimed}"
            );
            bench.remove("posts");
        }
        assert!(!accepts(
            &mut bench,
            caller,
            write(set("posts.p.text", "hi"))
        ));
    }
}

#[test]
fn only_the_node_itself_has_no_user() {
    let mut bench = checked(&[("totals.*", "$user == null")]);
    let anonymous = (PrincipalKind::Anonymous, "http");
    assert!(!accepts(&mut bench, anonymous, write(set("totals.a", 1))));
    bench.set("totals.a", 2);
    assert!(!accepts(&mut bench, anonymous, write(set("totals.a", 3))));
}

#[test]
fn a_ttl_removes_only_records_that_its_caller_may_remove() {
    let [ana, ben] = ["ana", "ben"].map(|name| (PrincipalKind::Jwt, name));
    let mut bench = checked(&[("posts.*", "not $removed or by == $user")]);
    bench.set("posts.p.by", "ana");
    let mut expiry = intent([0; 16], 0, Vec::new());
    expiry.extras.push(Extra::Expire {
        path: path("posts.p"),
        ttl: Some(Ttl {
            ms: 1_000,
            is_held: false,
        }),
    });
    assert!(!accepts(&mut bench, ben, write(remove("posts.p"))));
    assert!(!accepts(&mut bench, ben, expiry.clone()));
    assert!(accepts(&mut bench, ana, expiry));
    bench.pass_ms(2_000);
    assert_eq!(bench.shown("posts.p.by"), None);
}

#[test]
fn a_restore_and_the_status_skip_checks_of_the_caller_and_the_time() {
    let mut bench = checked(&[("posts.*", "by == $user"), ("posts.*", "at == now")]);
    refuses(&mut bench, vec![set("posts.p.by", "ana")], "posts.p fails");
    send(&mut bench, vec![set("posts.p.by", "ana")], as_restore).unwrap();
    assert_eq!(bench.problems(), [""; 0]);
}

#[test]
fn a_name_in_the_pattern_is_the_label_at_its_step() {
    let mut bench = checked(&[(
        "orders.{guest}.{id}",
        r#"field("guest") == guest and id != "x""#,
    )]);
    bench.set("orders.ana.o1.guest", "ana");
    refuses(
        &mut bench,
        vec![set("orders.ana.o2.guest", "ben")],
        "`orders.{guest}.{id}: ",
    );
    refuses(
        &mut bench,
        vec![set("orders.ana.x.guest", "ana")],
        "orders.ana.x fails",
    );
    refuses(
        &mut bench,
        vec![rename("orders.ana", "ben")],
        "orders.ben.o1 fails",
    );
    for pattern in [
        "a.{x}.{x}",
        "a.{X}",
        "a.{}",
        "a.{now}",
        "a.tech-{x}",
        "a.{x.y}",
    ] {
        let message = Check::parse(pattern, "true").unwrap_err().to_string();
        assert!(message.contains("a valid, unique name"), "{message}");
    }
}

#[test]
fn each_write_of_a_document_can_have_the_time_of_the_store() {
    let mut bench = checked(&[("posts.*", "at == now")]);
    let marked = r#"{"at":{"$dt":"now"}}"#;
    let save = |value| Action::Save {
        base: Document::parse("{}").unwrap(),
        value,
    };
    for edit in [
        document("posts.p", Action::set, marked),
        document("posts.p", Action::Update, marked),
        document("posts.p", Action::Patch, marked),
        document("posts", save, &format!(r#"{{"q":{marked}}}"#)),
        document("posts", |item| Action::insert(item, None), marked),
        Edit::set_from(path("posts.p.at"), &ServerTime)
            .unwrap()
            .into(),
    ] {
        bench.pass_ms(5);
        let before = bench.revision();
        assert_ne!(bench.write(vec![edit]).unwrap().revision, before);
    }
    let now = Timestamp::from_ms(bench.now.wall_ms);
    let list = Edit::set_from(path("times"), &[ServerTime; 2]).unwrap();
    bench.write(vec![list.into()]).unwrap();
    assert_eq!(
        bench
            .shown("times")
            .unwrap()
            .matches(&now.to_string())
            .count(),
        2
    );
    bench.pass_ms(1);
    refuses(&mut bench, vec![set("posts.r.at", now)], "posts.r fails");
    bench.restart();
    assert_eq!(bench.shown("posts.p.at"), Some(now.to_string()));
}

#[test]
fn the_marker_is_never_data_and_data_is_never_the_marker() {
    let mut bench = Bench::logged();
    let data = std::collections::BTreeMap::from([("$dt", "now")]);
    let edit = Edit::set_from(path("doc"), &data).unwrap();
    bench.write(vec![edit.into()]).unwrap();
    assert_eq!(bench.shown("doc.$dt").as_deref(), Some("now"));
    let message = Content::from_type(&ServerTime).unwrap_err().to_string();
    assert!(message.contains("with `set_from`"), "{message}");
}
