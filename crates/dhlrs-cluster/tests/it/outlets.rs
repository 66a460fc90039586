//! A strong store consumes, publishes and forwards, through changes of its leader.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use dhlrs_cluster::ClusterConfig;
use dhlrs_node::{Node, StoreHandle, StoreOptions};
use dhlrs_storage::Survival;
use dhlrs_transport::{Keeps, ReadFrom, Reading, Record, Topic, Transport};
use dhlrs_trigger::{Event, Flow, Reactions};

use crate::lab::{Lab, PLACES, until, wait_ms};

fn with_outlets(config: ClusterConfig) -> ClusterConfig {
    config.store(|store| {
        store
            .consume("data.**", "memory://m9/in")
            .publish("data.**", "memory://m9/out")
            .forward("data.**", "client/1/copy/data")
    })
}

/// The place of the broker, for [`Lab::line`].
const BROKER: usize = 9;

async fn topic(lab: &Lab, name: &str, keeps: Keeps) -> Box<dyn Topic> {
    let url = format!("memory://m{BROKER}/{name}").parse().unwrap();
    lab.endpoint(PLACES).topic(&url, keeps).await.unwrap()
}

/// The key and the number of each published record. `None`: a removal.
async fn published(lab: &Lab) -> Vec<(String, Option<i64>)> {
    published_to(lab, "out").await
}

async fn published_to(lab: &Lab, name: &str) -> Vec<(String, Option<i64>)> {
    let topic = topic(lab, name, Keeps::Publication).await;
    let (mut reader, mut records) = (topic.read(ReadFrom::Start).await.unwrap(), Vec::new());
    while let Reading::Record { record, .. } = reader.next().await.unwrap() {
        records.push((
            record.key.unwrap(),
            record
                .body
                .and_then(|body| serde_json::from_slice(&body).ok()),
        ));
    }
    records
}

async fn target(lab: &Lab) -> (Node, StoreHandle) {
    let (node, _) = lab
        .outsider(&[0, 1, 2, 3, 4, 5], |node| {
            node.relay(false).store(StoreOptions::owned("copy"))
        })
        .await;
    let store = node.store("copy").await.unwrap();
    (node, store)
}

/// Collects each number that is written below `data`.
async fn numbers(store: &StoreHandle) -> Arc<Mutex<Vec<i64>>> {
    let numbers = Arc::new(Mutex::new(Vec::new()));
    let seen = numbers.clone();
    let note = move |event: &Event<'_>, _: &mut Reactions| {
        for change in event.changes() {
            if let dhlrs_bag::Shown::Scalar(value) = &change.new
                && change.kind != dhlrs_bag::ChangeKind::Attributes
            {
                seen.lock().unwrap().extend(value.as_int());
            }
        }
        Flow::Continue
    };
    store.on("data.*", note).await.unwrap();
    numbers
}

#[tokio::test(start_paused = true)]
async fn each_command_is_applied_published_and_forwarded_once_whatever_ends_a_lead() {
    // More keys than commands in a transaction, so that each command is a change.
    const KEYS: i64 = 70;
    const ROUND_COMMANDS: i64 = 3 * KEYS;
    let mut lab = Lab::with(with_outlets).await;
    let (_node, copy) = target(&lab).await;
    let (forwarded, commands) = (
        numbers(&copy).await,
        topic(&lab, "in", Keeps::Commands).await,
    );
    wait_ms(2_000).await;
    for round in 0..8 {
        let [leader, a, b] = lab.by_role();
        for n in round * ROUND_COMMANDS..(round + 1) * ROUND_COMMANDS {
            let (key, body) = (
                Some(format!("data.k{}", n % KEYS)),
                Some(n.to_string().into()),
            );
            commands
                .append(
                    vec![Record {
                        key,
                        headers: Vec::new(),
                        body,
                    }],
                    None,
                )
                .await
                .unwrap();
            match (n % ROUND_COMMANDS, round % 4) {
                (100, 0) => lab.crash(leader, Survival::SyncedOnly).await,
                (100, 1) => lab.stall(leader),
                (100, 2) => [a, b]
                    .into_iter()
                    .for_each(|other| lab.line(leader, other).cut()),
                (100, _) => lab.members.remove(&leader).unwrap().close().await,
                _ => wait_ms(3).await,
            }
        }
        wait_ms(6_000).await;
        lab.heal();
        if !lab.members.contains_key(&leader) {
            lab.start(leader).await;
        }
        wait_ms(6_000).await;
    }
    wait_ms(30_000).await;
    let expected: Vec<i64> = (0..8 * ROUND_COMMANDS).collect();
    let in_topic = published(&lab)
        .await
        .into_iter()
        .filter_map(|(_, number)| number)
        .collect();
    for mut found in [in_topic, forwarded.lock().unwrap().clone()] {
        found.sort_unstable();
        assert_eq!(found, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_topics_of_all_shards_have_a_sharded_map() {
    let publish = |store: StoreOptions| {
        if store.has_name("shop") {
            store.publish("maps.m.*", "memory://m9/out?history")
        } else {
            store
        }
    };
    let lab = Lab::with(move |config| config.shards(2).store(publish)).await;
    let map = lab[0].sharded_map::<i64, i64>("m").await.unwrap();
    for key in 0..10 {
        map.insert(key, key).await.unwrap();
    }
    wait_ms(5_000).await;
    let mut found = [
        published(&lab).await,
        published_to(&lab, "out-shard-1").await,
    ]
    .concat();
    found.sort_unstable();
    let expected = Vec::from_iter((0..10).map(|key| (format!("maps.m.{key}"), Some(key))));
    assert_eq!(found, expected);
}

async fn let_lead(lab: &Lab, leader: usize) {
    let drain_others = async |is_wanted| {
        for at in lab.members.keys().copied().filter(|at| *at != leader) {
            lab[at]
                .store()
                .drain(is_wanted, std::time::Duration::from_secs(5))
                .await
                .unwrap();
        }
    };
    drain_others(true).await;
    until("it leads", || lab[leader].is_leader()).await;
    drain_others(false).await;
    wait_ms(1_000).await;
}

async fn cause_checkpoints(lab: &Lab) {
    for n in 0..20 {
        lab[0]
            .store()
            .set("filler", n.to_string().repeat(20_000))
            .await
            .unwrap();
        wait_ms(600).await;
    }
}

/// Replaces all members by new ones, which get the data as an image.
async fn replace_members(lab: &mut Lab) {
    cause_checkpoints(lab).await;
    for at in 3..6 {
        lab.start(at).await;
    }
    lab.ready().await;
    for at in 0..3 {
        lab.members.remove(&at).unwrap().close().await;
    }
    wait_ms(20_000).await;
}

#[tokio::test(start_paused = true)]
async fn new_members_continue_an_idle_forward() {
    let mut lab = Lab::with(|config| with_outlets(config).checkpoint_bytes_min(1_000)).await;
    let (_node, copy) = target(&lab).await;
    let forwarded = numbers(&copy).await;
    lab[0].store().set("data.a", 1).await.unwrap();
    replace_members(&mut lab).await;
    lab[3].store().set("data.a", 2).await.unwrap();
    until("both changes have arrived", || {
        *forwarded.lock().unwrap() == [1, 2]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_the_revisions_repairs_the_topic_and_stops_the_forward() {
    let mut lab = Lab::with(|config| with_outlets(config).checkpoint_bytes_min(1_000)).await;
    lab[0].store().set("data.old", 1).await.unwrap();
    wait_ms(3_000).await;
    (0..3).for_each(|at| lab.line(at, BROKER).cut());
    lab[0].store().set("data.new", 2).await.unwrap();
    lab[0].store().remove("data.old").await.unwrap();
    replace_members(&mut lab).await;
    let folded: BTreeMap<_, _> = published(&lab).await.into_iter().collect();
    assert_eq!((folded["data.old"], folded["data.new"]), (None, Some(2)));
    assert_eq!(lab.problems(lab.leader()).await, ["forward_stopped"]);

    let (_node, copy) = target(&lab).await;
    let forwarded = numbers(&copy).await;
    let follower = (3..6).find(|at| *at != lab.leader()).unwrap();
    lab[follower].store().repair_gaps().await.unwrap();
    until("the present value has arrived", || {
        *forwarded.lock().unwrap() == [2]
    })
    .await;
    wait_ms(3_000).await;
    assert_eq!(lab.problems(lab.leader()).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_has_its_backlog_and_the_next_goes_on() {
    let mut lab = Lab::with(|config| with_outlets(config).checkpoint_bytes_min(1_000)).await;
    lab[0].store().set("data.a", 1).await.unwrap();
    cause_checkpoints(&lab).await;
    lab.crash(0, Survival::SyncedOnly).await;
    lab.start(0).await;
    lab.ready().await;
    let_lead(&lab, 0).await;
    assert_eq!(lab.problems(0).await, ["forward_waiting"]);
    let (_node, copy) = target(&lab).await;
    let forwarded = numbers(&copy).await;
    until("the backlog has arrived", || {
        *forwarded.lock().unwrap() == [1]
    })
    .await;
    lab[0].store().set("data.a", 2).await.unwrap();
    let_lead(&lab, 1).await;
    until("both changes have arrived", || {
        *forwarded.lock().unwrap() == [1, 2]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_forward_that_a_new_leader_has_stopped_goes_on_after_its_drain() {
    let mut lab = Lab::with(|config| with_outlets(config).checkpoint_bytes_min(1_000)).await;
    lab[0].store().set("data.a", 1).await.unwrap();
    cause_checkpoints(&lab).await;
    lab.start(3).await;
    lab.ready().await;
    lab.members.remove(&0).unwrap().close().await;
    wait_ms(20_000).await;
    let_lead(&lab, 3).await;
    assert_eq!(lab.problems(3).await, ["forward_stopped"]);
    let (_node, copy) = target(&lab).await;
    let forwarded = numbers(&copy).await;
    lab[3].store().set("data.a", 2).await.unwrap();
    let_lead(&lab, 1).await;
    until("both changes have arrived", || {
        *forwarded.lock().unwrap() == [1, 2]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_the_options_is_named_and_keeps_the_cursors() {
    let mut lab = Lab::with(with_outlets).await;
    let (_node, copy) = target(&lab).await;
    let (forwarded, leader) = (numbers(&copy).await, lab.leader());
    lab.crash(leader, Survival::SyncedOnly).await;
    lab.configure(|config| config);
    lab.start(leader).await;
    lab.ready().await;
    let_lead(&lab, leader).await;
    lab[leader].store().set("data.a", 1).await.unwrap();
    wait_ms(5_000).await;
    assert_eq!(lab.problems((leader + 1) % 3).await, ["member_options"]);
    lab[leader].close().await;
    until("the change has arrived", || {
        *forwarded.lock().unwrap() == [1]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_backlog_outlasts_checkpoints_and_power_cuts_of_all_members() {
    let mut lab = Lab::with(|config| with_outlets(config).checkpoint_bytes_min(1_000)).await;
    lab[0].store().set("data.a", 1).await.unwrap();
    cause_checkpoints(&lab).await;
    for at in 0..3 {
        lab.crash(at, Survival::SyncedOnly).await;
        lab.start(at).await;
        lab.ready().await;
    }
    let (_node, copy) = target(&lab).await;
    let forwarded = numbers(&copy).await;
    until("the change has arrived", || {
        *forwarded.lock().unwrap() == [1]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_first_copy_precedes_the_backlog_after_checkpoints_and_changes_of_the_leader() {
    let mut lab = Lab::with(|config| config.checkpoint_bytes_min(1_000)).await;
    lab[0].store().set("data.a", 1).await.unwrap();
    lab[0].store().set("data.b", 2).await.unwrap();
    lab.configure(|config| with_outlets(config).checkpoint_bytes_min(1_000));
    for member in 0..3 {
        lab.restart(member).await;
    }
    wait_ms(5_000).await;
    lab[0].store().remove("data.b").await.unwrap();
    lab[0].store().set("data.a", 3).await.unwrap();
    cause_checkpoints(&lab).await;
    for member in 0..3 {
        lab.restart(member).await;
    }
    let (_node, copy) = target(&lab).await;
    let forwarded = numbers(&copy).await;
    wait_ms(30_000).await;
    assert_eq!(*forwarded.lock().unwrap(), [1, 2, 3]);
    assert_eq!(lab.problems(lab.leader()).await, [""; 0]);
}
