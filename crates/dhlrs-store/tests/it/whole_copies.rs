//! A forward begins with the present values, and retries the changes that its target refuses.

use dhlrs_bag::{Edit, Position};
use dhlrs_store::{Check, ForwardMode, content_from_json};
use dhlrs_wire::{BacklogAction, RefusalKind, Request};

use crate::bench::{path, set};
use crate::gateway::{Gateway, Options};

/// A gateway that has these records, and then gets its forward.
fn beginning_late(options: Options, records: &[(&str, &str)]) -> Gateway {
    let mut gateway = Gateway::new(Options {
        target: "base/main/orders/former",
        is_paused: true,
        ..Options::default()
    });
    for (label, json) in records {
        put(&mut gateway, label, json);
    }
    gateway.options = options;
    gateway.restart();
    gateway
}

fn put(gateway: &mut Gateway, label: &str, json: &str) {
    let content = content_from_json(json.as_bytes()).unwrap();
    gateway.edit(set(&format!("now.{label}"), content));
}

fn require(gateway: &mut Gateway, formula: &str) {
    let check = Check::parse("site.*", formula).unwrap();
    gateway.centre.store.set_checks(vec![check]).unwrap();
}

/// The records at the centre in their order, such as `a: x=1 y=2`.
fn at_centre(gateway: &Gateway) -> Vec<String> {
    let site = gateway.centre.store.published().node(&path("site"));
    let records = site.iter().flat_map(|site| site.children());
    let shown = records.map(|record| {
        let fields = record.children().map(|field| {
            let value = field.value().unwrap().as_int().unwrap();
            format!(" {}={value}", field.label())
        });
        format!("{}:{}", record.label(), fields.collect::<String>())
    });
    shown.collect()
}

/// Lets both ends work, and checks that both or neither list a gap.
#[track_caller]
fn settle(gateway: &mut Gateway, has_gap: bool) {
    gateway.catch_up();
    let expected = Vec::from_iter(has_gap.then_some("forward_gap"));
    assert_eq!(gateway.problems(), expected);
    assert_eq!(gateway.centre.problems(), expected);
}

#[test]
fn the_first_copy_precedes_the_changes_that_wait_for_an_absent_target() {
    let mut gateway = beginning_late(Options::default(), &[("a", r#"{"x":1,"y":2}"#)]);
    require(&mut gateway, "x > 0 and y > 0");
    for x in 2..10 {
        gateway.edit(set("now.a.x", x));
        gateway.refuse(RefusalKind::NoRoute);
        gateway.pass_ms(3_600_000);
    }
    settle(&mut gateway, false);
    assert_eq!(at_centre(&gateway), ["a: x=9 y=2"]);
    assert_eq!(gateway.store.status().forwards[0].refused, 0);
}

#[test]
fn the_first_copy_survives_a_crash_at_each_step() {
    for steps in 0..6 {
        let labels = Vec::from_iter((0..150).map(|n| format!("r{n}")));
        let records = labels.iter().map(|label| (&**label, r#"{"x":1,"y":2}"#));
        let mut gateway = beginning_late(Options::default(), &Vec::from_iter(records));
        require(&mut gateway, "x > 0 and y > 0");
        for _ in 0..steps {
            gateway.persist();
            gateway.round_trip(false);
        }
        gateway.edit(set("now.r149.x", 5));
        put(&mut gateway, "new", r#"{"x":3,"y":4}"#);
        gateway.restart();
        settle(&mut gateway, false);
        let mut expected = Vec::from_iter((0..149).map(|n| format!("r{n}: x=1 y=2")));
        expected.extend(["r149: x=5 y=2", "new: x=3 y=4"].map(str::to_owned));
        assert_eq!(at_centre(&gateway), expected, "{steps}");
    }
}

fn archive() -> Options {
    Options {
        mode: ForwardMode::Keep,
        records: Some("now.*"),
        ..Options::default()
    }
}

/// The text of the gap that the source lists.
fn gap_text(gateway: &mut Gateway) -> String {
    gateway.store.problems(gateway.now).remove(0).message
}

#[test]
fn an_archive_gets_the_records_that_were_removed_before_a_restart_and_the_first_contact() {
    // Many changes cause checkpoints, after which only the spool has the first values.
    for changes in [0, 500] {
        let records = [
            ("a", r#"{"x":1}"#),
            ("b", r#"{"x":2}"#),
            ("c", r#"{"x":3}"#),
        ];
        let mut gateway = beginning_late(archive(), &records);
        gateway.restart();
        gateway.edit(set("now.b.paid", 1));
        gateway.remove("now.b");
        gateway.remove("now.c");
        for n in 0..=changes {
            gateway.edit(set("now.a.n", changes - n));
            gateway.run_work();
        }
        assert!(gateway.log.kept_records() < 400);
        gateway.restart();
        gateway.restart();
        settle(&mut gateway, false);
        assert_eq!(
            at_centre(&gateway),
            ["a: x=1 n=0", "b: x=2 paid=1", "c: x=3"]
        );
    }
}

#[test]
fn the_first_copy_precedes_the_backlog_after_a_restart_and_a_request_for_repair() {
    for is_repaired in [false, true] {
        let mut gateway = beginning_late(Options::default(), &[("a", r#"{"x":1,"y":2}"#)]);
        require(&mut gateway, "x > 0 and y > 0");
        gateway.edit(set("now.a.x", 5));
        gateway.restart();
        if is_repaired {
            gateway.ask(BacklogAction::Repair);
        }
        settle(&mut gateway, false);
        assert_eq!(at_centre(&gateway), ["a: x=5 y=2"]);
        assert_eq!(gateway.store.status().forwards[0].refused, 0);
    }
}

#[test]
fn an_archive_keeps_a_gap_if_a_restart_loses_first_values_that_the_backlog_has_no_room_for() {
    let labels = Vec::from_iter((0..300).map(|n| format!("r{n}")));
    let records = Vec::from_iter(labels.iter().map(|label| (&**label, r#"{"x":1}"#)));
    for restarts in [false, true] {
        let options = Options {
            bytes_max: 16 << 10,
            ..archive()
        };
        let mut gateway = beginning_late(options, &records);
        gateway.remove("now.r7");
        if restarts {
            gateway.restart();
        }
        settle(&mut gateway, restarts);
        assert_eq!(
            gateway.labels_at_centre().len(),
            300 - usize::from(restarts)
        );
    }
}

#[test]
fn no_part_of_a_refused_record_arrives() {
    for knows_refusal in [false, true] {
        let mut gateway = Gateway::new(Options::default());
        require(&mut gateway, "x != 200");
        put(&mut gateway, "a", r#"{"x":1}"#);
        put(&mut gateway, "b", r#"{"x":200,"y":2}"#);
        if knows_refusal {
            settle(&mut gateway, true);
        }
        gateway.edit(set("now.b.paid", 1));
        gateway.remove("now.b.y");
        gateway.edit(set("now.a.paid", 1));
        settle(&mut gateway, true);
        assert_eq!(at_centre(&gateway), ["a: x=1 paid=1"]);
        gateway.edit(set("now.b.x", 20));
        settle(&mut gateway, false);
        assert_eq!(at_centre(&gateway), ["a: x=1 paid=1", "b: x=20 paid=1"]);
    }
}

/// A gateway whose first copy has left the centre's `n`.
fn with_difference(pattern: &'static str) -> Gateway {
    let options = Options {
        pattern,
        ..Options::default()
    };
    let mut gateway = beginning_late(options, &[("n", "1"), ("a", r#"{"x":1}"#)]);
    gateway.centre.set("site.n", 7);
    settle(&mut gateway, true);
    gateway
}

#[test]
fn a_difference_does_not_hide_lost_refusals() {
    let mut gateway = with_difference("now.**");
    require(&mut gateway, "x != 200");
    for n in 0..257 {
        put(&mut gateway, &format!("r{n}"), r#"{"x":200}"#);
    }
    gateway.restart();
    settle(&mut gateway, true);
    let text = gap_text(&mut gateway);
    assert!(text.contains("are not retried"), "{text}");
    assert!(text.contains("had other values"), "{text}");
}

#[test]
fn a_widened_forward_makes_a_first_copy_beside_an_open_gap() {
    let mut gateway = with_difference("now.*?");
    assert_eq!(at_centre(&gateway), ["n:", "a:"]);
    gateway.options.pattern = "now.**";
    gateway.restart();
    gateway.edit(set("now.a.y", 2));
    gateway.restart();
    settle(&mut gateway, true);
    assert_eq!(at_centre(&gateway), ["n:", "a: x=1 y=2"]);
    assert!(gap_text(&mut gateway).contains("had other values"));
}

#[test]
fn a_differing_value_stays_and_opens_a_gap_except_under_exact() {
    for (mode, expected) in [
        (ForwardMode::Plain, "a: x=7 y=2"),
        (ForwardMode::Exact, "a: x=1 y=2"),
    ] {
        let options = Options {
            mode,
            ..Options::default()
        };
        let mut gateway = beginning_late(options, &[("a", r#"{"x":1,"y":2}"#)]);
        gateway.centre.set("site.a.x", 7);
        settle(&mut gateway, mode == ForwardMode::Plain);
        assert_eq!(at_centre(&gateway), [expected]);
        gateway.ask(BacklogAction::Repair);
        settle(&mut gateway, false);
        assert_eq!(at_centre(&gateway), ["a: x=1 y=2"]);
    }
}

#[test]
fn the_first_copy_needs_no_right_to_read_and_leaves_equal_values_alone() {
    let mut gateway = beginning_late(Options::default(), &[("a", r#"{"x":1,"y":2}"#)]);
    let written = gateway.centre.set("site.a.x", 1);
    gateway.persist();
    assert!(
        (gateway.outgoing_requests.iter()).any(|(_, request)| matches!(request, Request::Read(_)))
    );
    gateway.refuse(RefusalKind::Denied);
    settle(&mut gateway, false);
    assert_eq!(at_centre(&gateway), ["a: x=1 y=2"]);
    let x = gateway.centre.store.published().node(&path("site.a.x"));
    assert_eq!(x.unwrap().revision(), written);
}

#[test]
fn from_now_leaves_the_present_values_out() {
    let options = Options {
        starts_now: true,
        ..Options::default()
    };
    let mut gateway = beginning_late(options, &[("a", r#"{"x":1}"#)]);
    put(&mut gateway, "b", r#"{"x":2}"#);
    gateway.options.starts_now = false;
    gateway.restart();
    settle(&mut gateway, false);
    assert_eq!(at_centre(&gateway), ["b: x=2"]);
}

#[test]
fn a_refused_record_of_the_first_copy_does_not_hold_back_its_neighbours() {
    let records = [
        ("a", r#"{"x":1}"#),
        ("b", r#"{"x":200}"#),
        ("c", r#"{"x":3}"#),
    ];
    let mut gateway = beginning_late(Options::default(), &records);
    require(&mut gateway, "x < 100");
    settle(&mut gateway, true);
    assert_eq!(at_centre(&gateway), ["a: x=1", "c: x=3"]);
    require(&mut gateway, "x < 1000");
    settle(&mut gateway, false);
    assert_eq!(at_centre(&gateway), ["a: x=1", "b: x=200", "c: x=3"]);
}

/// A gateway whose centre has `a` and `c`, and has refused `b`.
fn with_refusal(options: Options) -> Gateway {
    let mut gateway = Gateway::new(options);
    require(&mut gateway, "x < 100 and y > 0");
    put(&mut gateway, "a", r#"{"x":1,"y":1}"#);
    put(&mut gateway, "b", r#"{"x":200,"y":2}"#);
    put(&mut gateway, "c", r#"{"x":3,"y":3}"#);
    settle(&mut gateway, true);
    assert_eq!(at_centre(&gateway), ["a: x=1 y=1", "c: x=3 y=3"]);
    gateway
}

#[test]
fn a_refused_record_arrives_with_its_latest_content_after_restarts_of_both_ends() {
    for mode in [ForwardMode::Plain, ForwardMode::Exact, ForwardMode::Keep] {
        let mut gateway = with_refusal(Options {
            mode,
            ..Options::default()
        });
        gateway.restart();
        gateway.centre.restart();
        require(&mut gateway, "x < 100 and y > 0");
        assert_eq!(gateway.problems(), ["forward_gap"]);
        assert_eq!(gateway.centre.problems(), ["forward_gap"]);
        gateway.edit(set("now.b.x", 20));
        settle(&mut gateway, false);
        assert_eq!(
            at_centre(&gateway),
            ["a: x=1 y=1", "b: x=20 y=2", "c: x=3 y=3"]
        );
    }
}

#[test]
fn a_record_that_is_moved_beside_a_refused_one_gets_its_place() {
    let mut gateway = with_refusal(Options::default());
    put(&mut gateway, "d", r#"{"x":400,"y":4}"#);
    let position = Some(Position::AfterLabel("d".parse().unwrap()));
    let (path, to) = (path("now.a"), path("now.a"));
    gateway.edit(Edit::Move { path, to, position }.into());
    settle(&mut gateway, true);
    require(&mut gateway, "x > 0");
    gateway.pass_ms(600_000);
    settle(&mut gateway, false);
    let expected = ["b: x=200 y=2", "c: x=3 y=3", "d: x=400 y=4", "a: x=1 y=1"];
    assert_eq!(at_centre(&gateway), expected);
}

#[test]
fn a_retry_writes_only_the_refused_paths() {
    let mut gateway = with_refusal(Options::default());
    gateway.remove("now.b");
    gateway.edit(set("now.a.x", 500));
    gateway.remove("now.c.y");
    settle(&mut gateway, true);
    gateway.centre.set("site.a.y", 9);
    require(&mut gateway, "x < 1000");
    gateway.pass_ms(600_000);
    settle(&mut gateway, false);
    assert_eq!(at_centre(&gateway), ["a: x=500 y=9", "c: x=3"]);
}

#[test]
fn a_refusal_ends_when_it_is_dismissed_at_either_end() {
    for is_at_centre in [false, true] {
        let mut gateway = with_refusal(Options::default());
        let action = BacklogAction::Dismiss;
        if is_at_centre {
            let target = None;
            gateway
                .ask_centre(Request::Backlogs { action, target })
                .unwrap();
        } else {
            gateway.ask(action);
        }
        settle(&mut gateway, false);
        require(&mut gateway, "x > 0");
        gateway.restart();
        settle(&mut gateway, false);
        assert_eq!(gateway.labels_at_centre(), ["a", "c"]);
    }
}

#[test]
fn retries_become_rare() {
    let mut gateway = with_refusal(Options::default());
    let mut writes = 0;
    for _ in 0..3_600 {
        let is_write = |(_, request): &&(_, Request)| matches!(request, Request::Write(_));
        writes += gateway.outgoing_requests.iter().filter(is_write).count();
        gateway.persist();
        gateway.round_trip(false);
        gateway.pass_ms(1_000);
    }
    assert!((5..10).contains(&writes), "{writes}");
}

#[test]
fn too_many_refusals_become_one_gap() {
    let mut gateway = with_refusal(Options::default());
    for n in 0..300 {
        put(&mut gateway, &format!("r{n}"), r#"{"x":200,"y":1}"#);
    }
    settle(&mut gateway, true);
    require(&mut gateway, "x > 0");
    gateway.restart();
    settle(&mut gateway, true);
    assert_eq!(gateway.labels_at_centre(), ["a", "c"]);
    gateway.ask(BacklogAction::Repair);
    settle(&mut gateway, false);
    assert_eq!(gateway.labels_at_centre().len(), 303);
}

#[test]
fn a_restored_source_retries_nothing() {
    let mut gateway = with_refusal(Options::default());
    require(&mut gateway, "x > 0");
    gateway.centre.set("site.b.x", 50);
    gateway.options.is_restored = true;
    gateway.restart();
    gateway.catch_up();
    assert_eq!(gateway.centre.problems(), ["forward_gap"]);
    assert_eq!(gateway.centre.shown("site.b.x").as_deref(), Some("50"));
}

#[test]
fn an_archive_reports_a_refused_record_that_the_source_has_removed() {
    for mode in [ForwardMode::Plain, ForwardMode::Keep] {
        let mut gateway = with_refusal(Options {
            mode,
            ..Options::default()
        });
        gateway.remove("now.b");
        gateway.pass_ms(600_000);
        settle(&mut gateway, mode == ForwardMode::Keep);
    }
}

#[test]
fn a_refusal_is_found_although_thousands_of_answers_were_lost() {
    let mut gateway = Gateway::new(Options::default());
    require(&mut gateway, "x < 100");
    settle(&mut gateway, false);
    put(&mut gateway, "a", r#"{"x":1}"#);
    settle(&mut gateway, false);
    put(&mut gateway, "b", r#"{"x":200}"#);
    for n in 0..1_100 {
        gateway.edit(set("now.a.n", n));
    }
    // The source goes back to its cursor before these answers, as after a power cut.
    let log = gateway.log.clone();
    let files = gateway.folder().files.clone();
    for _ in 0..40 {
        gateway.run_work();
        gateway.round_trip(false);
    }
    assert_eq!(gateway.centre.shown("site.a.n").as_deref(), Some("1099"));
    gateway.log = log;
    gateway.folder().files = files;
    gateway.restart();
    settle(&mut gateway, true);
    require(&mut gateway, "x > 0");
    gateway.pass_ms(600_000);
    settle(&mut gateway, false);
    assert_eq!(gateway.labels_at_centre(), ["a", "b"]);
}
