//! Leaders are killed and stopped under a stream of writes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use dhlrs::{Node, RefusalKind};
use dhlrs_process_testkit::{eventually, until};

use super::member::{Member, Site};

/// The label and the time of each acknowledged write.
type Acknowledged = Arc<Mutex<Vec<(String, Instant)>>>;

/// Writes through one member. Each label is written once and only if it is missing, so a second application would be refused.
async fn write(url: String, client: usize, acknowledged: Acknowledged) {
    let node = Node::client(url).unwrap().start().await.unwrap();
    let store = node.store("shop/any/shop").await.unwrap();
    for label in (0..).map(|number| format!("{client}-{number}")) {
        match store.set(["log", &label], 1).if_missing().await {
            Ok(_) => acknowledged.lock().unwrap().push((label, Instant::now())),
            Err(error) => assert_ne!(
                error.refusal(),
                Some(RefusalKind::PreconditionFailed),
                "{label} was applied twice"
            ),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub(super) fn leader(site: &Site, members: &[Member; 3]) -> usize {
    eventually(|| {
        let status = site.dhlrs(&["status"]).out;
        let leads = |member: &Member| {
            status.contains(&format!("ready, 3 of 3, leader {}", member.ready().0))
        };
        members.iter().position(leads).ok_or(status)
    })
}

#[expect(
    clippy::print_stdout,
    reason = "the pause is a figure, and no condition"
)]
fn survives(kills: usize, stops: usize) {
    let (site, acknowledged) = (Site::new(), Acknowledged::default());
    let mut members = site.three();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let writers = [0, 1, 2].map(|at| runtime.spawn(write(site.url(at), at, acknowledged.clone())));
    let writes_go_on = || {
        let wanted = acknowledged.lock().unwrap().len() + 30;
        until("writes are acknowledged", || {
            acknowledged.lock().unwrap().len() >= wanted
        });
    };
    for round in 0..kills + stops {
        writes_go_on();
        let leader = leader(&site, &members);
        members[leader].signal(if round < kills { "-KILL" } else { "-STOP" });
        writes_go_on();
        match round < kills {
            true => members[leader] = site.start(),
            false => members[leader].signal("-CONT"),
        }
        members[leader].ready();
    }
    writes_go_on();
    assert!(
        writers.iter().all(|writer| !writer.is_finished()),
        "a writer has failed"
    );
    drop(runtime);

    let acknowledged = acknowledged.lock().unwrap();
    for member in &members {
        let log = site.dhlrs_at(member, &["get", "shop/any/shop/log"]).ok();
        let log: serde_json::Map<_, _> = serde_json::from_str(&log).unwrap();
        let missing: BTreeSet<_> = acknowledged
            .iter()
            .filter(|(label, _)| !log.contains_key(label))
            .collect();
        assert!(missing.is_empty(), "{missing:?}");
    }
    let pause = acknowledged
        .windows(2)
        .map(|pair| pair[1].1 - pair[0].1)
        .max()
        .unwrap();
    println!(
        "{} writes; the longest pause was {pause:.2?}, and the aim is 2 s",
        acknowledged.len()
    );
}

#[test]
fn nothing_is_lost_or_applied_twice_when_the_leader_is_killed_or_stopped() {
    survives(3, 1);
}

#[test]
#[ignore = "the long form"]
fn nothing_is_lost_or_applied_twice_after_twenty_kills_and_five_stops() {
    survives(20, 5);
}
