//! A target that differs from its source is a problem, until that is repaired or dismissed.

use dhlrs_bag::Edit;
use dhlrs_store::ForwardMode;
use dhlrs_wire::{BacklogAction, Request};

use crate::bench::{config, path, resolvers, set};
use crate::gateway::{Gateway, Log, Options};

/// A gateway whose centre has the tanks `a` and `b`.
fn with_tanks(mode: ForwardMode) -> Gateway {
    let mut gateway = Gateway::new(Options {
        mode,
        bytes_max: 16_000,
        ..Options::default()
    });
    gateway.edit(set("now.a.level", 1));
    gateway.edit(set("now.b.level", 2));
    gateway.catch_up();
    assert_eq!(gateway.problems(), [""; 0]);
    gateway
}

fn has_gap(gateway: &mut Gateway) -> bool {
    gateway.catch_up();
    gateway.problems().contains(&"forward_gap")
}

/// The tank `c` replaces `a`, and the backlog gives that up.
fn overflow(gateway: &mut Gateway) {
    gateway.remove("now.a");
    gateway.edit(set("now.c.level", 3));
    gateway.measure_offline(600);
}

#[test]
fn a_repair_outlasts_a_restart_and_reports_the_records_that_it_leaves() {
    let mut gateway = with_tanks(ForwardMode::Plain);
    overflow(&mut gateway);
    assert!(has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["a", "b", "count"]);
    gateway.ask(BacklogAction::Repair);
    gateway.restart();
    gateway.measure_offline(10);
    assert!(has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["a", "b", "c", "count"]);
    assert!(gateway.arrived.is_sorted_by(|a, b| a < b));
}

#[test]
fn an_exact_forward_repairs_a_gap_by_itself_and_touches_nothing_else() {
    let mut gateway = with_tanks(ForwardMode::Exact);
    gateway.centre.set("other.site", 1);
    gateway.centre.set("site.b?stale", true);
    gateway.centre.set("site.c", "no bag");
    let equal = |gateway: &mut Gateway| {
        gateway
            .centre
            .read("site.b.level", 0, dhlrs_wire::View::Stored)
            .unwrap()
            .rows
    };
    let before = equal(&mut gateway);
    overflow(&mut gateway);
    assert!(!has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["b", "c", "count"]);
    assert_eq!(equal(&mut gateway), before);
    assert_eq!(gateway.centre.shown("site.c.level").as_deref(), Some("3"));
    assert_eq!(gateway.centre.shown("other.site").as_deref(), Some("1"));
    assert!(
        gateway
            .centre
            .store
            .published()
            .node(&path("site.b"))
            .unwrap()
            .attributes()
            .is_empty()
    );
}

#[test]
fn adding_exact_keeps_the_backlog_and_compares_many_pages() {
    let mut gateway = Gateway::new(Options::default());
    for n in 0..60 {
        gateway.edit(set(&format!("now.own{n}"), "x".repeat(10_000)));
    }
    gateway.catch_up();
    for n in 0..60 {
        gateway.centre.remove(&format!("site.own{n}"));
        gateway
            .centre
            .set(&format!("site.stale{n}"), "x".repeat(10_000));
    }
    gateway.measure_offline(200);
    gateway.options.mode = ForwardMode::Exact;
    gateway.restart();
    assert!(!has_gap(&mut gateway));
    assert!(gateway.arrived.iter().copied().eq(1..=200));
    let labels = gateway.labels_at_centre();
    assert_eq!(labels.len(), 61);
    assert!(labels[1..].iter().all(|label| label.starts_with("own")));
}

#[test]
fn a_blank_gateway_clears_its_centre_only_on_request() {
    let mut gateway = with_tanks(ForwardMode::Exact);
    gateway.log = Log::default();
    gateway.restart();
    // Neither readings nor gaps change that.
    gateway.measure_offline(600);
    gateway.ask(BacklogAction::Dismiss);
    assert!(has_gap(&mut gateway));
    gateway.ask(BacklogAction::Dismiss);
    assert!(!has_gap(&mut gateway));
    gateway.measure_offline(600);
    assert!(has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["a", "b", "count"]);
    gateway.ask(BacklogAction::Repair);
    assert!(!has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["count"]);
}

#[test]
fn a_replaced_source_is_a_problem_unless_the_target_keeps_all() {
    for (mode, is_problem) in [(ForwardMode::Plain, true), (ForwardMode::Keep, false)] {
        let mut gateway = with_tanks(mode);
        gateway.log = Log::default();
        gateway.restart();
        assert_eq!(has_gap(&mut gateway), is_problem);
    }
}

#[test]
fn a_restored_source_is_a_problem() {
    let mut gateway = with_tanks(ForwardMode::Plain);
    gateway.options.is_restored = true;
    gateway.restart();
    assert!(has_gap(&mut gateway));
}

#[test]
fn a_restored_target_is_noticed_with_or_without_traffic_and_its_flag() {
    for (has_flag, readings) in [(true, 0), (true, 5), (false, 0), (false, 5)] {
        let mut gateway = with_tanks(ForwardMode::Plain);
        let backup = gateway.centre.disk.clone();
        gateway.edit(set("now.c.level", 3));
        gateway.catch_up();
        gateway.centre.disk = backup;
        let mut config = config(true);
        config.restored = has_flag;
        config.entropy = [99; 32];
        gateway.centre.restart_as(config, resolvers());
        gateway.measure_offline(readings);
        gateway.pass_ms(if readings == 0 { 600_000 } else { 0 });
        assert!(has_gap(&mut gateway), "{has_flag} {readings}");
        gateway.ask(BacklogAction::Repair);
        assert!(!has_gap(&mut gateway));
        assert_eq!(gateway.centre.shown("site.c.level").as_deref(), Some("3"));
        gateway.measure_offline(1);
        assert!(!has_gap(&mut gateway), "{has_flag} {readings}");
        assert!(gateway.arrived.iter().copied().eq(1..=readings as i64 + 1));
    }
}

#[test]
fn keep_leaves_out_the_removals_that_wait_already() {
    let mut gateway = with_tanks(ForwardMode::Plain);
    gateway.remove("now.a");
    gateway.edit(Edit::Clear { path: path("now") }.into());
    gateway.measure_offline(100);
    gateway.options.mode = ForwardMode::Keep;
    gateway.restart();
    assert!(!has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["a", "b", "count"]);
    assert!(gateway.arrived.iter().copied().eq(1..=100));
    assert_eq!(gateway.store.status().forwards[0].refused, 0);
}

#[test]
fn a_limit_that_the_program_has_set_stops_the_forward_until_a_repair() {
    let mut gateway = Gateway::new(Options {
        released_limit: Some(16_000),
        ..Options::default()
    });
    overflow(&mut gateway);
    gateway.restart();
    gateway.catch_up();
    assert_eq!(gateway.problems(), ["forward_stopped", "topic_gap"]);
    gateway.ask(BacklogAction::Repair);
    gateway.measure_offline(1);
    gateway.catch_up();
    assert_eq!(gateway.problems(), [""; 0]);
    assert_eq!(gateway.labels_at_centre(), ["c", "count"]);
    assert_eq!(gateway.arrived.last(), Some(&601));
}

#[test]
fn keep_lets_no_empty_value_replace_a_record() {
    let mut gateway = with_tanks(ForwardMode::Keep);
    gateway.remove("now.a");
    gateway.edit(set("now.a?unit", "cm"));
    gateway.edit(set("now.b", dhlrs_store::content_from_json(b"[]").unwrap()));
    assert!(!has_gap(&mut gateway));
    assert_eq!(gateway.centre.shown("site.a.level").as_deref(), Some("1"));
    assert_eq!(gateway.centre.shown("site.b.level").as_deref(), Some("2"));
}

#[test]
fn a_forward_that_is_not_saved_keeps_its_backlog_until_a_checkpoint() {
    for (before, meanwhile, is_lost) in [(3, 1, false), (210, 1, false), (210, 200, true)] {
        let mut gateway = Gateway::new(Options::default());
        gateway.measure_offline(before);
        gateway.options.target = "base/main/oders/site";
        gateway.options.spares_unknown = true;
        gateway.restart();
        gateway.measure_offline(meanwhile);
        gateway.options = Options::default();
        gateway.restart();
        assert_eq!(has_gap(&mut gateway), is_lost);
        // A forward that starts afresh sends only the present value.
        let expected = if is_lost { 1 } else { before + meanwhile };
        assert_eq!(gateway.arrived.len() as u64, expected as u64);
    }
}

#[test]
fn a_paused_forward_sends_nothing_and_keeps_its_backlog_through_checkpoints() {
    let mut gateway = Gateway::new(Options::default());
    gateway.measure_offline(10);
    gateway.options.is_paused = true;
    gateway.restart();
    gateway.measure_offline(500);
    gateway.restart();
    assert!(!has_gap(&mut gateway));
    assert_eq!(gateway.arrived.len(), 0);

    gateway.options.is_paused = false;
    gateway.restart();
    assert!(!has_gap(&mut gateway));
    assert_eq!(gateway.arrived.len(), 510);
}

#[test]
fn the_centre_lists_a_gap_and_the_admins_decision_survives_restarts_of_both() {
    for (action, labels) in [
        (BacklogAction::Repair, &["count"][..]),
        (BacklogAction::Dismiss, &["a", "b", "count"]),
    ] {
        let mut gateway = with_tanks(ForwardMode::Exact);
        gateway.centre.set("other.site", 1);
        gateway.log = Log::default();
        gateway.restart();
        gateway.measure_offline(1);
        assert!(has_gap(&mut gateway));
        gateway.centre.restart();
        assert_eq!(gateway.centre.problems(), ["forward_gap"]);
        gateway
            .ask_centre(Request::Backlogs {
                action,
                target: None,
            })
            .unwrap();
        assert_eq!(gateway.labels_at_centre(), ["a", "b", "count"]);
        gateway.centre.restart();
        gateway.restart();
        assert!(!has_gap(&mut gateway));
        assert_eq!(gateway.centre.problems(), [""; 0]);
        assert_eq!(gateway.labels_at_centre(), labels);
        assert!(gateway.centre.shown("other.site").is_some());
    }
}

#[test]
fn an_emptied_source_clears_a_restored_target_unless_it_is_restored_too() {
    for is_restored in [false, true] {
        let mut gateway = with_tanks(ForwardMode::Exact);
        let backup = gateway.centre.disk.clone();
        gateway.remove("now");
        gateway.catch_up();
        gateway.centre.disk = backup;
        let mut config = config(true);
        config.restored = true;
        config.entropy = [99; 32];
        gateway.centre.restart_as(config, resolvers());
        gateway.options.is_restored = is_restored;
        gateway.restart();
        assert_eq!(has_gap(&mut gateway), is_restored);
        assert_eq!(gateway.labels_at_centre().is_empty(), !is_restored);
    }
}

#[test]
fn a_source_that_was_restored_empty_does_not_clear_a_target_that_is_restored_later() {
    let mut gateway = with_tanks(ForwardMode::Exact);
    let backup = gateway.centre.disk.clone();
    gateway.remove("now");
    gateway.catch_up();
    gateway.options.is_restored = true;
    gateway.now.wall_ms = 1_800_000_000_000;
    gateway.restart();
    assert!(!has_gap(&mut gateway));
    gateway.centre.disk = backup;
    let mut config = config(true);
    config.restored = true;
    config.entropy = [99; 32];
    gateway.centre.restart_as(config, resolvers());
    gateway.options.is_restored = false;
    gateway.restart();
    assert!(has_gap(&mut gateway));
    assert_eq!(gateway.labels_at_centre(), ["a", "b"]);
}

/// Writes these versions of a document through a forward with `keep`, removes it, and returns the archived one.
fn archived(records: Option<&'static str>, versions: &[&str]) -> String {
    let mut gateway = Gateway::new(Options {
        mode: ForwardMode::Keep,
        records,
        ..Options::default()
    });
    for json in versions {
        gateway.edit(set(
            "now.doc",
            dhlrs_store::content_from_json(json.as_bytes()).unwrap(),
        ));
    }
    gateway.edit(set("now.doc?seen", true));
    gateway.remove("now.doc.note");
    gateway.remove("now.doc");
    assert!(!has_gap(&mut gateway));
    let recorded = dhlrs_store::Recorded::new(&"site.*".parse().unwrap());
    recorded
        .body(gateway.centre.store.published(), &path("site.doc"))
        .unwrap()
}

#[test]
fn keep_replaces_the_items_of_a_list_whole_and_merges_other_bags() {
    let old = r#"[{"a":1,"b":2},{"a":3}]"#;
    assert_eq!(
        archived(None, &[old, r#"[{"a":4}]"#]),
        r#"[{"a":4},{"a":3}]"#
    );
    assert_eq!(
        archived(None, &[r#"{"7":{"a":1,"b":2}}"#, r#"{"7":{"a":4}}"#]),
        r#"{"7":{"a":4,"b":2}}"#
    );
    assert_eq!(
        archived(None, &[old, "[]", r#"[{"a":4}]"#]),
        r#"[{"a":4},{"a":3}]"#
    );
}

#[test]
fn a_repair_under_keep_replaces_the_items_of_a_list_whole() {
    let mut gateway = with_tanks(ForwardMode::Keep);
    gateway.centre.set("site.faults.0.text", "dry run");
    gateway.edit(set("now.faults.0.code", 9));
    gateway.edit(set("now.faults?_json", "list"));
    overflow(&mut gateway);
    gateway.ask(BacklogAction::Repair);
    assert!(!has_gap(&mut gateway));
    assert_eq!(
        gateway.centre.shown("site.faults.0.code").as_deref(),
        Some("9")
    );
    assert_eq!(gateway.centre.shown("site.faults.0.text"), None);
}

#[test]
fn keep_with_a_pattern_archives_each_record_as_it_was_written() {
    let versions = [
        r#"{"lines":[{"a":1},{"a":2}],"old":1}"#,
        r#"{"lines":[{"b":3}],"note":"x"}"#,
    ];
    assert_eq!(archived(Some("now.*"), &versions), r#"{"lines":[{"b":3}]}"#);
}

#[test]
fn keep_with_a_pattern_lets_no_scalar_replace_the_bag_of_its_records() {
    let mut gateway = Gateway::new(Options {
        mode: ForwardMode::Keep,
        records: Some("now.days.*"),
        ..Options::default()
    });
    gateway.edit(set("now.days.d1.high", 7));
    gateway.edit(set("now.days", 0));
    gateway.edit(set("now.days", 1));
    gateway.edit(set("now.unit", "cm"));
    assert!(!has_gap(&mut gateway));
    assert_eq!(
        gateway.centre.shown("site.days.d1.high").as_deref(),
        Some("7")
    );
    assert!(gateway.centre.shown("site.unit").is_some());
}

#[test]
fn keep_merges_into_numbered_bags_that_are_new() {
    let mut gateway = with_tanks(ForwardMode::Keep);
    gateway.edit(set("now.lines.0.early", 1));
    gateway.remove("now.lines");
    gateway.edit(set("now.lines.0.late", 2));
    gateway.catch_up();
    gateway.log = Log::default();
    gateway.restart();
    gateway.edit(set("now.lines.0.next", 3));
    gateway.catch_up();
    assert!(["early", "late", "next"].iter().all(|field| {
        gateway
            .centre
            .shown(&format!("site.lines.0.{field}"))
            .is_some()
    }));
}
