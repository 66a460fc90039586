//! Rules of a cluster that read other rule stores and mirrors, through changes of the leader.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use dhlrs_process_testkit::until;

use super::kills::leader;
use super::member::{Member, Site};
use super::program::{Calls, Program, STORED};
use crate::hook::{Hook, response};
use crate::mirrors::{serve, status, until_shown};

const SCORE: &str = r#"fact Claim() at "shop/claims.{id}" fact Score(id) key id
    rule "score" when c: Claim() then call f(scored: c.id) into Score(id: c.id)"#;
const PAY: &str =
    r#"fact Score() at "score/Score.{id}" rule "pay" when s: Score() then call f(paid: s.id)"#;

fn start(site: &Site, words: &str) -> Member {
    let member = site.spawn(site.serve(&Vec::from_iter(words.split(' '))));
    member.says("shop: ");
    member
}

fn set(site: &Site, path: &str, value: i64) {
    site.dhlrs(&["set", &format!("shop/any/shop/{path}"), &value.to_string()])
        .ok();
}

fn rules_status(site: &Site, member: &Member, store: &str) -> String {
    site.world
        .dhlrs(&[
            "rules",
            "status",
            &format!("//{store}"),
            "--via",
            &member.ready().1,
        ])
        .out
}

/// The number of different keys in the calls with this argument.
fn keys(hook: &Hook, name: &str, value: &str) -> usize {
    let posts = hook
        .posts()
        .into_iter()
        .filter(|post| post.body[name] == value);
    posts
        .map(|post| post.body["key"].to_string())
        .collect::<BTreeSet<_>>()
        .len()
}

fn calls_of(hook: &Hook) -> Calls {
    let mut calls = Calls::new();
    for body in hook.posts().into_iter().map(|post| post.body) {
        if let (Some(fact), Some(key), Some(value)) =
            (body["t"].as_u64(), body["k"].as_str(), body["v"].as_i64())
        {
            calls
                .entry((fact as usize, key.to_owned(), value))
                .or_default()
                .insert(body["key"].to_string());
        }
    }
    calls
}

fn keeps_keys(seed: u64, changes: usize) {
    let mut random = blake3::Hasher::new()
        .update(&seed.to_le_bytes())
        .finalize_xof();
    let mut roll = |below: usize| {
        let mut byte = [0];
        random.fill(&mut byte);
        usize::from(byte[0]) % below
    };
    let (site, hook, mut program) = (
        Site::new(),
        Hook::new(|_| response(200, "")),
        Program::new(&mut roll),
    );
    let mut stores = vec![
        ("score".to_owned(), SCORE.to_owned()),
        ("pay".to_owned(), PAY.to_owned()),
    ];
    for (number, part) in program.parts.iter().enumerate() {
        let text = program.text(part.clone(), "f", |fact| {
            program.maker(fact).unwrap_or("shop".to_owned())
        });
        stores.push((format!("r{number}"), text));
    }
    let mut words = format!("--function f={}", hook.url);
    for (store, text) in &stores {
        site.world.file(store, text);
        words += &format!(" --store {store}=rules:{store},reacts=//shop");
    }
    let mut members = [(); 3].map(|()| start(&site, &words));
    let mut claims = Vec::new();
    for round in 0..=changes {
        // A second election can follow the first.
        until("the leader reacts", || {
            let member = &members[leader(&site, &members)];
            stores
                .iter()
                .all(|(store, _)| rules_status(&site, member, store).contains(", reacts here"))
        });
        let at = leader(&site, &members);
        let fence = || {
            site.dhlrs(&["get", "shop/any/shop/rules.r0.leader?fence"])
                .ok()
        };
        let first_fence = fence();
        for turn in 0..16 {
            let (fact, key, value) = (roll(STORED), format!("k{}", roll(2)), roll(4) as i64);
            set(&site, &format!("T{fact}.{key}.v"), value);
            program.apply(&[(fact, key, value)]);
            if turn % 4 == 3 {
                set(&site, &format!("claims.c{round}-{turn}"), 1);
                claims.push(format!("c{round}-{turn}"));
            }
        }
        if round == 0 {
            // A busy machine can cause an election, during which short matches get no call.
            until("the calls of one store", || {
                program.has_exactly(&calls_of(&hook)) || fence() != first_fence
            });
        }
        if round < changes {
            members[at].signal(["-TERM", "-KILL"][round % 2]);
            let mut others = Vec::from(members);
            others.remove(at).exit_code();
            others.push(start(&site, &words));
            members = others.try_into().ok().unwrap();
        }
    }
    until("all calls", || {
        program.missing(&calls_of(&hook)).is_none()
            && claims.iter().all(|claim| keys(&hook, "paid", claim) > 0)
    });
    assert_eq!(program.additional(&calls_of(&hook)), None, "seed {seed}");
    for claim in claims {
        assert_eq!(
            [keys(&hook, "scored", &claim), keys(&hook, "paid", &claim)],
            [1, 1],
            "{claim}"
        );
    }
}

#[test]
fn chained_rules_repeat_a_call_only_with_its_key() {
    keeps_keys(1, 2);
}

#[test]
#[ignore = "takes minutes"]
fn chained_rules_repeat_a_call_only_with_its_key_in_10_programs() {
    (0..10).for_each(|seed| keeps_keys(seed, 4));
}

#[test]
fn a_new_leader_goes_on_with_a_fresh_mirror_and_a_minority_feeds_no_mirror() {
    let text = r#"fact Tank(bar) at "shop/tanks.{id}" fact Limit(bar) at "head/limits.*" fresh 7d fact Known(id) key id
        rule "known" when t: Tank() then emit Known(id: t.id)
        rule "high" per t when t: Tank() exists Limit(bar < t.bar) then call f(id: t.id)"#;
    let (site, is_up) = (Site::new(), Arc::new(AtomicBool::new(false)));
    let up = is_up.clone();
    let hook = Hook::new(move |post| match post.body["id"].as_str() {
        Some("wrong") => response(422, ""),
        _ => response(if up.load(SeqCst) { 200 } else { 503 }, ""),
    });
    site.world.file("desk.rules", text);
    let head = serve(&site.world, "head", "--store main");
    head.dhlrs(&site.world, &["set", "//main/limits.a.bar", "5"])
        .ok();
    let stores = "--store head=mirror:head/p/main --store desk=rules:desk.rules,reacts=//shop";
    let members = [(); 3].map(|()| {
        start(
            &site,
            &format!("--connect {} {stores} --function f={}", head.url, hook.url),
        )
    });
    leader(&site, &members);
    set(&site, "tanks.wrong.bar", 9);
    set(&site, "tanks.logged.bar", 9);
    let shows_calls = |member| {
        rules_status(&site, member, "desk").contains("1 call pending, 1 failed; last error")
    };
    until("each member shows the leader's calls", || {
        members.iter().all(shows_calls)
    });

    head.terminate();
    let at = leader(&site, &members);
    members[at].signal("-KILL");
    is_up.store(true, SeqCst);
    let mut others = [1, 2].map(|step| &members[(at + step) % 3]);
    let reacts = |member: &&Member| rules_status(&site, member, "desk").contains(", reacts here");
    until("a new leader", || others.iter().any(reacts));
    set(&site, "tanks.new.bar", 9);
    until("both calls", || {
        site.dhlrs(&["ls", "shop/any/shop/rules.desk.fired.high"])
            .out
            .lines()
            .count()
            == 2
    });
    assert_eq!(
        ["wrong", "logged", "new"].map(|id| keys(&hook, "id", id)),
        [1; 3]
    );

    others.sort_by_cached_key(reacts);
    let (name, url) = others[1].ready();
    let edge = serve(
        &site.world,
        "edge",
        &format!("--connect {url} --store copy=mirror:{name}/desk/Known"),
    );
    until_shown(&site.world, &edge, "//copy/Known.new.id", "new");
    others[0].signal("-KILL");
    until("the mirror is refused", || {
        status(&site.world, &edge, "//copy")["last_error"]
            .to_string()
            .contains("no quorum")
    });
}
