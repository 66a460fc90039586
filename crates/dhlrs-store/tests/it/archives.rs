//! An archive keeps the records of earlier sources, and a target lists its sources.

use dhlrs_bag::{Content, Edit};
use dhlrs_path::{LABEL_BYTES_MAX, NodeName};
use dhlrs_store::{Check, ForwardMode, Recorded, content_from_json};
use dhlrs_wire::{BacklogAction, GapNotice, Incarnation, ProblemKind, Request, SourceReport};
use serde_json::{Value as Json, json};

use crate::bench::{Bench, path, remote, set};
use crate::gateway::{Gateway, Log, Options};

const MINUTE_MS: u64 = 60_000;

fn content(json: &Json) -> Content {
    content_from_json(json.to_string().as_bytes()).unwrap()
}

fn with_days(options: Options, days: &Json) -> Gateway {
    let mut gateway = Gateway::new(Options {
        mode: ForwardMode::Keep,
        records: Some("now.days.*"),
        ..options
    });
    write(&mut gateway, "now.days", days);
    gateway
}

fn write(gateway: &mut Gateway, at: &str, json: &Json) {
    gateway.edit(set(at, content(json)));
    gateway.catch_up();
}

fn replace(gateway: &mut Gateway) {
    gateway.log = Log::default();
    gateway.folder().files.clear();
    gateway.restart();
}

fn archive(gateway: &Gateway) -> Json {
    let recorded = Recorded::new(&"site.*".parse().unwrap());
    let body = recorded.body(gateway.centre.store.published(), &path("site.days"));
    serde_json::from_str(&body.unwrap()).unwrap()
}

/// Whether the source and the target list moved records.
fn lists_moves(gateway: &mut Gateway) -> [bool; 2] {
    gateway.catch_up();
    [gateway.problems(), gateway.centre.problems()].map(|kinds| kinds.contains(&"records_moved"))
}

fn dismiss(target: Option<&str>) -> Request {
    Request::Backlogs {
        action: BacklogAction::Dismiss,
        target: target.map(str::to_owned),
    }
}

#[test]
fn each_new_source_moves_a_differing_record_once() {
    for is_logged in [true, false] {
        let options = Options {
            is_logged,
            ..Options::default()
        };
        let mut gateway = with_days(options, &json!({"mon": {"high": -4}}));
        replace(&mut gateway);
        write(&mut gateway, "now.days.tue", &json!({"high": -21}));
        gateway.centre.set("site.days.mon.note", "door open");
        gateway.centre.restart();
        assert_eq!(lists_moves(&mut gateway), [false; 2]);

        write(&mut gateway, "now.days.mon", &json!({"high": -19}));
        write(&mut gateway, "now.days.mon.high", &json!(-18));
        write(&mut gateway, "now.days.mon", &json!({"high": -17}));
        gateway.remove("now.days.mon");
        write(&mut gateway, "now.days.mon", &json!({"high": -16}));
        assert_eq!(lists_moves(&mut gateway), [true; 2]);

        replace(&mut gateway);
        write(&mut gateway, "now.days.mon", &json!({"high": -20}));
        let expected = json!({
            "mon": {"high": -20}, "mon-2": {"high": -4, "note": "door open"}, "mon-3": {"high": -16}, "tue": {"high": -21},
        });
        assert_eq!(archive(&gateway), expected);
        let problems = gateway.centre.store.problems(gateway.now);
        let message = &problems[0].message;
        assert!(
            message.ends_with("site.days.mon-3, site.days.mon-2"),
            "{message}"
        );
    }
}

#[test]
fn a_new_source_continues_an_equal_record_without_repeating_it() {
    let days = json!({"mon": {"high": -4, "doors": [{"n": 1}, {"n": 2}]}, "tue": 7});
    let mut gateway = with_days(Options::default(), &days);
    let revision = gateway.centre.revision().number;
    replace(&mut gateway);
    write(&mut gateway, "now.days", &days);
    assert_eq!(gateway.centre.revision().number, revision);
    write(&mut gateway, "now.days.mon.high", &json!(-3));
    assert_eq!(gateway.centre.shown("site.days.mon.high").unwrap(), "-3");
    assert_eq!(archive(&gateway).as_object().unwrap().len(), 2);
    assert_eq!(lists_moves(&mut gateway), [false; 2]);
}

#[test]
fn records_that_span_messages_are_compared_whole() {
    let days = |last: i64| -> Json {
        let day = |n| {
            (
                format!("d{n}"),
                json!({"a": n, "b": n, "c": n, "d": if n == 1_999 { last } else { 0 }}),
            )
        };
        (0..2_000).map(day).collect()
    };
    let mut gateway = with_days(Options::default(), &days(1));
    replace(&mut gateway);
    write(&mut gateway, "now.days", &days(2));
    gateway.ask(BacklogAction::Repair);
    gateway.catch_up();
    let mut expected = days(2);
    expected["d1999-2"] = days(1)["d1999"].take();
    assert!(archive(&gateway) == expected);
}

#[test]
fn lost_answers_and_restarts_move_nothing_twice() {
    let mut gateway = with_days(Options::default(), &json!({"mon": {"high": -4}}));
    replace(&mut gateway);
    gateway.catch_up();
    gateway.edit(set("now.days.mon.high", -19));
    while gateway.centre.shown("site.days.mon-2.high").is_none() {
        let mut requests = gateway.outgoing_requests.iter().map(|(_, request)| request);
        gateway.round_trip(requests.any(|request| matches!(request, Request::Write(_))));
        gateway.persist();
        gateway.pass_ms(100);
    }
    gateway.centre.restart();
    assert_eq!(lists_moves(&mut gateway), [true; 2]);
    gateway.restart();
    assert_eq!(gateway.problems(), ["records_moved"]);
    write(&mut gateway, "now.days.mon", &json!({"high": -18}));
    let expected = json!({"mon": {"high": -18}, "mon-2": {"high": -4}});
    assert_eq!(archive(&gateway), expected);
}

#[test]
fn a_dismissal_at_either_end_clears_both_until_the_next_move() {
    for is_at_centre in [true, false] {
        let mut gateway = with_days(Options::default(), &json!({"mon": 1, "tue": 2}));
        replace(&mut gateway);
        write(&mut gateway, "now.days.mon", &json!(3));
        assert_eq!(lists_moves(&mut gateway), [true; 2]);
        if is_at_centre {
            gateway.ask_centre(dismiss(None)).unwrap();
        } else {
            gateway.ask(BacklogAction::Dismiss);
        }
        gateway.centre.restart();
        gateway.restart();
        assert_eq!(lists_moves(&mut gateway), [false; 2]);
        write(&mut gateway, "now.days.mon-2", &json!(4));
        assert_eq!(lists_moves(&mut gateway), [true; 2]);
        let expected = json!({"mon": 3, "mon-2": 4, "mon-2-2": 1, "tue": 2});
        assert_eq!(archive(&gateway), expected);
    }
}

#[test]
fn a_source_keeps_the_records_that_it_has_sent_before_the_target_knew_it() {
    let mut gateway = Gateway::new(Options::default());
    write(&mut gateway, "now.days.mon", &json!({"high": -4}));
    gateway.options.mode = ForwardMode::Keep;
    gateway.options.records = Some("now.days.*");
    gateway.restart();
    write(&mut gateway, "now.days.mon", &json!({"low": -9}));
    assert_eq!(archive(&gateway), json!({"mon": {"low": -9}}));
}

#[test]
fn a_list_stays_a_list_if_an_item_moves() {
    let mut gateway = with_days(Options::default(), &json!({}));
    for n in [1, 2] {
        replace(&mut gateway);
        gateway.edit(set("now.days.0.n", n));
        let attributes = [("_json".parse().unwrap(), "list".into())]
            .into_iter()
            .collect();
        let path = path("now.days");
        gateway.edit(Edit::SetAttributes { path, attributes }.into());
        gateway.catch_up();
    }
    let mut items = archive(&gateway).as_array().unwrap().clone();
    items.sort_by_key(Json::to_string);
    assert_eq!(items, [json!({"n": 1}), json!({"n": 2})]);
}

/// A gateway that has these days, and then gets its forward to a centre with the maximum of an earlier Monday.
fn beginning_late(options: Options, days: &Json) -> Gateway {
    let mut gateway = Gateway::new(Options {
        target: "base/main/orders/former",
        is_paused: true,
        ..Options::default()
    });
    gateway.centre.set("site.days.mon.high", -4);
    gateway.edit(set("now.days", content(days)));
    gateway.options = options;
    gateway.restart();
    gateway
}

fn keeping() -> Options {
    Options {
        mode: ForwardMode::Keep,
        records: Some("now.days.*"),
        ..Options::default()
    }
}

/// Lets both ends work until the centre has a value.
#[track_caller]
fn deliver_until(gateway: &mut Gateway, at: &str) {
    for _ in 0..100 {
        gateway.round_trip(false);
        gateway.persist();
        if gateway.centre.shown(at).is_some() {
            return;
        }
        gateway.pass_ms(100);
    }
    panic!("`{at}` has not arrived");
}

#[test]
fn the_first_copy_of_a_source_with_a_past_moves_a_differing_record() {
    // The target answers a write before it knows the source, and the first copy follows, as after an upgrade from 0.1.
    let mut gateway = Gateway::new(Options {
        pattern: "now.*?",
        ..Options::default()
    });
    gateway.centre.set("site.days.mon.high", -4);
    write(&mut gateway, "now.days.mon.high", &json!(-19));
    write(&mut gateway, "now.count", &json!(1));
    assert_eq!(gateway.arrived, [1]);
    assert_eq!(archive(&gateway), json!({"mon": {"high": -4}}));
    gateway.options = keeping();
    gateway.restart();
    assert_eq!(lists_moves(&mut gateway), [true; 2]);
    let expected = json!({"mon": {"high": -19}, "mon-2": {"high": -4}});
    assert_eq!(archive(&gateway), expected);
}

#[test]
fn a_change_of_a_field_moves_a_record_that_the_source_has_not_claimed() {
    for (starts_now, has_neighbour) in [(false, false), (true, false), (true, true)] {
        let options = Options {
            starts_now,
            ..keeping()
        };
        let mut gateway = beginning_late(options, &json!({"mon": {"high": -19, "low": -30}}));
        let mut change = json!({"days": {"mon": {"high": -18}}});
        if has_neighbour {
            change["count"] = json!(1);
        }
        let Content::Branch(branch) = content(&change) else {
            panic!("an object is a branch");
        };
        let path = path("now");
        gateway.edit(Edit::Merge { path, branch }.into());
        gateway.restart();
        gateway.catch_up();
        let expected = json!({"mon": {"high": -18, "low": -30}, "mon-2": {"high": -4}});
        assert_eq!(archive(&gateway), expected);
        assert_eq!(gateway.problems(), ["records_moved"]);
        assert_eq!(gateway.centre.shown("site.count").is_some(), has_neighbour);
    }
}

#[test]
fn a_change_by_a_restored_source_moves_the_newer_record() {
    let mut gateway = with_days(
        Options::default(),
        &json!({"mon": {"high": -9, "low": -30}}),
    );
    let backup = gateway.log.clone();
    write(&mut gateway, "now.days.mon.high", &json!(-4));
    gateway.log = backup;
    gateway.options.is_restored = true;
    gateway.restart();
    write(&mut gateway, "now.days.mon.high", &json!(-8));
    let expected = json!({"mon": {"high": -8, "low": -30}, "mon-2": {"high": -4, "low": -30}});
    assert_eq!(archive(&gateway), expected);
}

#[test]
fn a_source_keeps_its_claim_to_an_equal_record_through_restarts() {
    let mut gateway = beginning_late(keeping(), &json!({"mon": {"high": -4}}));
    gateway.catch_up();
    gateway.centre.restart();
    gateway.restart();
    write(&mut gateway, "now.days.mon.low", &json!(-9));
    write(&mut gateway, "now.days.mon", &json!({"high": -3}));
    assert_eq!(archive(&gateway), json!({"mon": {"high": -3}}));
}

#[test]
fn a_dismissal_of_moves_spares_the_first_copy_and_the_retries() {
    for is_at_centre in [true, false] {
        let mut days = json!({"mon": {"high": -19}, "mild": {"high": 1}});
        for n in 0..1_000 {
            days[format!("r{n}")] = json!({"high": -1});
        }
        let mut gateway = beginning_late(keeping(), &days);
        let check = Check::parse("site.days.*", "high < 0").unwrap();
        gateway.centre.store.set_checks(vec![check]).unwrap();
        deliver_until(&mut gateway, "site.days.mon-2.high");
        if is_at_centre {
            gateway.catch_up();
            gateway.ask_centre(dismiss(None)).unwrap();
        } else {
            gateway.round_trip(false);
            gateway.persist();
            assert!(gateway.problems().contains(&"records_moved"));
            assert_eq!(gateway.centre.shown("site.days.r999.high"), None);
            gateway.ask(BacklogAction::Dismiss);
        }
        assert_eq!(lists_moves(&mut gateway), [false; 2]);
        assert_eq!(gateway.problems(), ["forward_gap"]);
        gateway.centre.store.set_checks(Vec::new()).unwrap();
        idle(&mut gateway, 30);
        days["mon-2"] = json!({"high": -4});
        assert!(archive(&gateway) == days);
    }
}

#[test]
fn a_record_that_cannot_move_blocks_no_other() {
    let long = "x".repeat(LABEL_BYTES_MAX);
    let days =
        |high: i64| json!({"fixed": {"high": high}, "mon": {"high": high}, &long: {"high": high}});
    let mut gateway = with_days(Options::default(), &days(-4));
    let check = Check::parse("site.days.fixed-2", "high > 0").unwrap();
    gateway.centre.store.set_checks(vec![check]).unwrap();
    replace(&mut gateway);
    write(&mut gateway, "now.days", &days(-19));
    let mut expected = days(-4);
    expected["mon-2"] = std::mem::replace(&mut expected["mon"], json!({"high": -19}));
    assert_eq!(archive(&gateway), expected);
    assert!(gateway.problems().contains(&"forward_gap"));

    gateway.centre.store.set_checks(Vec::new()).unwrap();
    idle(&mut gateway, 30);
    expected["fixed-2"] = std::mem::replace(&mut expected["fixed"], json!({"high": -19}));
    assert_eq!(archive(&gateway), expected);
}

fn sources(centre: &Bench) -> Vec<SourceReport> {
    centre.store.sources(centre.now, |_| false)
}

/// Lets time pass at both ends, and returns the number of requests of the gateway.
fn idle(gateway: &mut Gateway, minutes: u64) -> usize {
    let mut requests = 0;
    for _ in 0..minutes {
        gateway.centre.pass_ms(MINUTE_MS);
        gateway.pass_ms(MINUTE_MS);
        requests += gateway.outgoing_requests.len();
        gateway.round_trip(false);
        gateway.persist();
    }
    requests
}

#[test]
fn an_idle_source_is_heard_and_a_dead_one_is_silent_until_it_is_dismissed() {
    for is_logged in [true, false] {
        let mut gateway = Gateway::new(Options {
            is_logged,
            ..Options::default()
        });
        gateway.catch_up();
        assert!(idle(&mut gateway, 60) <= 6);
        // A source in memory that has never written sends nothing, so its route counts.
        let has_route = |node: &NodeName| !is_logged && node.as_str() == "gateway/main";
        let [source] = &gateway.centre.store.sources(gateway.centre.now, has_route)[..] else {
            panic!("one source is listed");
        };
        assert_eq!(source.source, "gateway/main/orders/now.**");
        assert!(source.heard_age_ms <= 10 * MINUTE_MS && !source.is_silent);
        let target = source.target.clone();
        write(&mut gateway, "now.count", &json!(1));
        assert_eq!(sources(&gateway.centre)[0].heard_age_ms, 0);

        gateway.centre.pass_ms(60 * MINUTE_MS);
        gateway.centre.restart();
        let source = &sources(&gateway.centre)[0];
        assert!(source.is_silent && source.heard_age_ms / MINUTE_MS == 60);
        gateway.ask_centre(dismiss(Some(&target))).unwrap();
        gateway.centre.restart();
        assert_eq!(sources(&gateway.centre), []);
        idle(&mut gateway, 11);
        assert!(!sources(&gateway.centre)[0].is_silent);
    }
}

#[test]
fn the_problems_of_a_node_come_and_go_at_the_target() {
    let mut gateway = with_days(Options::default(), &json!({"mon": 1}));
    for (kinds, names) in [(&[ProblemKind::DiskLow][..], &["disk_low"][..]), (&[], &[])] {
        gateway.store.note_node_problems(kinds);
        gateway.catch_up();
        gateway.centre.restart();
        assert_eq!(sources(&gateway.centre)[0].problems, names);
    }
}

#[test]
fn a_thousand_sources_with_gaps_fit() {
    let mut centre = Bench::logged();
    for site in 0..1_000_u64 {
        let notice = GapNotice {
            path: path(&format!("s{site}")),
            source: format!("s{site}/main/main/**"),
            incarnation: Incarnation(1),
            cause: Some("the backlog was full".to_owned()),
            is_repairing: false,
            sender: *site.to_le_bytes().first_chunk().unwrap(),
            problems: vec![ProblemKind::ForwardGap],
            dismissed_moves: 0,
            sends_probes: true,
        };
        centre
            .ask(remote(), Request::Gap(Box::new(notice)))
            .unwrap();
    }
    centre.restart();
    assert_eq!(
        (sources(&centre).len(), centre.problems().len()),
        (1_000, 1_000)
    );
}
