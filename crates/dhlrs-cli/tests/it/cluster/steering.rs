//! The list of members, the drain, and the HTTP of a member.

use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use super::member::{Member, Site};
use crate::http::curl;

#[test]
fn a_drained_leader_has_handed_its_vote_to_a_learner() {
    let site = Site::new();
    let members = site.three();
    let rows = || -> Vec<Json> {
        let lines = site.dhlrs(&["cluster", "members", "--json"]).ok();
        lines
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    };
    let (name, url) = members[super::kills::leader(&site, &members)].ready();
    crate::desk::says(
        &site.dhlrs(&["cluster", "drain", &url]),
        0,
        &["no other member could replace this one as a voter"],
    );
    let other = members
        .iter()
        .map(Member::ready)
        .find(|(other, _)| *other != name)
        .unwrap();
    site.world
        .dhlrs(&[
            "cluster",
            "drain",
            &other.0,
            "--via",
            &other.1,
            "--timeout",
            "3s",
        ])
        .fails(4);
    site.dhlrs(&["cluster", "drain", &other.0, "--undo"]).ok();
    assert!(
        site.dhlrs(&["cluster", "drain", "nobody"])
            .err
            .contains("is not a member")
    );

    let heir = site.start();
    heir.ready();
    assert_eq!(
        site.dhlrs(&["cluster", "drain", &name]).ok(),
        format!("{name} can be stopped\n")
    );
    until("the list shows it", || {
        rows().iter().any(|row| {
            row["name"] == name
                && row["address"] == url
                && row["role"] == "learner"
                && row["state"] == "draining"
                && row["lag"] == 0
        })
    });
    let table = site.dhlrs(&["cluster", "members"]).ok();
    assert!(
        table.starts_with("NAME ") && table.matches(env!("CARGO_PKG_VERSION")).count() == 4,
        "{table}"
    );
}

#[test]
fn an_event_stream_ends_without_a_majority_and_resumes_without_a_gap() {
    if skip_without(&["curl"]) {
        return;
    }
    let site = Site::new();
    let member = site.spawn(site.serve(&["--http", "127.0.0.1:0"]));
    member.says("shop: ");
    let others = [site.start(), site.start()];
    let http = member
        .says(" http://")
        .rsplit(' ')
        .next()
        .unwrap()
        .trim_end_matches('/')
        .to_owned();
    let follow = |path: &str, id: &str| {
        let headers = format!("-H 'Accept: text/event-stream' -H 'Last-Event-ID:{id}'");
        Member::of(&mut site.world.shell(&format!(
            "exec curl --noproxy '*' -fsSN {headers} '{http}{path}'"
        )))
    };
    let far = format!("/v2/nodes/{}/stores/shop/x", others[0].ready().0);
    others[1].ready();
    site.dhlrs(&["set", "shop/any/shop/x", "1"]).ok();
    let metrics = curl(&site.world, &format!("{http}/metrics")).ok();
    for name in [
        "lag_entries",
        "elections_total",
        "sync_seconds_total",
        "commit_seconds_total",
    ] {
        assert!(
            metrics.contains(&format!("\ndhlrs_cluster_{name}{{")),
            "{metrics}"
        );
    }
    let streams = ["/v2/stores/shop/x", &format!("{far}?live"), &far].map(|path| follow(path, ""));
    streams
        .iter()
        .for_each(|stream| drop(stream.says("data: 1")));
    let [local, live, patient] = streams;
    let id = local.says("id: ").replace("id: ", "");

    drop(others);
    live.says("event: end");
    local.says("event: end");
    // With status 503, curl would fail, and a browser would give up.
    let early = follow("/v2/stores/shop/x", &id);
    early.says("event: end");
    assert_eq!((local.exit_code(), early.exit_code()), (Some(0), Some(0)));

    let back = [site.start(), site.start()];
    back.iter().for_each(|member| drop(member.ready()));
    site.dhlrs_at(&member, &["set", "shop/any/shop/x", "2"])
        .ok();
    for stream in [follow("/v2/stores/shop/x", &id), patient] {
        stream.says(r#"data: [{"path":"x","value":2"#);
    }
}
