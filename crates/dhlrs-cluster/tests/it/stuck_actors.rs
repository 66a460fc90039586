//! The context of actors, and the ways in which one could hang for good.

use std::time::Duration;

use dhlrs_cluster::{ActorContext, Cluster, ClusterErrorKind, HostOptions, actor};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::actors::Counter;
use crate::lab::{Lab, wait_ms};

const HOUR_MS: u64 = 3_600_000;

#[derive(Default, Serialize, Deserialize)]
struct Relay {
    #[serde(skip_serializing_if = "is_unlucky")]
    number: u8,
}

fn is_unlucky(number: &u8) -> bool {
    *number == 13
}

#[actor(crate = dhlrs_cluster)]
impl Relay {
    /// Calls the actors of the route, from its end. The last one greets.
    async fn pass(&self, context: &ActorContext<String>, mut route: Vec<char>) -> String {
        wait_ms(500).await;
        let Some(next) = route.pop() else {
            return format!("{} {}", context.value(), context.name());
        };
        let answer = context
            .cluster()
            .actor::<Self>(&next.to_string())
            .pass(route)
            .await;
        answer.unwrap_or_else(|error| format!("{:?}: {error}", error.kind()))
    }

    /// Lets `b` call `a`, and does not wait for that.
    async fn ask_for_call(&self, context: &ActorContext) {
        drop(
            timeout(
                Duration::from_millis(100),
                context.cluster().actor::<Self>("b").call_back(),
            )
            .await,
        );
    }

    async fn call_back(&self, context: &ActorContext) {
        wait_ms(500).await;
        context.cluster().actor::<Self>("a").swap(1).await.unwrap();
    }

    fn swap(&mut self, _: &ActorContext, number: u8) -> u8 {
        std::mem::replace(&mut self.number, number)
    }
}

async fn host_relays(member: &Cluster) {
    member
        .host_with::<Relay>(HostOptions::new().value("hello".to_owned()))
        .await
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_cycle_is_named_and_two_actors_that_wait_for_each_other_come_free() {
    let lab = Lab::of_three().await;
    assert!(
        lab[0]
            .host::<Relay>()
            .await
            .unwrap_err()
            .to_string()
            .contains("String")
    );
    for at in 0..3 {
        host_relays(&lab[at]).await;
    }
    let [a, b] = ["a", "b"].map(|name| lab[0].actor::<Relay>(name));
    assert_eq!(a.pass(vec!['c', 'b']).await.unwrap(), "hello c");
    assert_eq!(
        a.pass(vec!['b', 'c', 'b']).await.unwrap(),
        r#"Cycle: an actor would wait for itself: Relay "b" calls Relay "c" calls Relay "b""#
    );
    let (one, other) = tokio::try_join!(a.pass(vec!['b']), b.pass(vec!['a'])).unwrap();
    assert!((one + &other).contains("Overloaded: the call of pass has not begun"));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_was_given_up_does_not_begin() {
    let lab = Lab::of_three().await;
    let (near, far) = (
        lab[0].spawn_actor::<Counter>("c").await.unwrap(),
        lab[1].actor::<Counter>("c"),
    );
    for (counter, amount) in [(&near, 1), (&near, 10), (&far, 100)] {
        assert!(
            timeout(Duration::from_secs(1), counter.add(amount, 5_000))
                .await
                .is_err()
        );
    }
    assert_eq!(far.add(0, 0).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_method_that_hangs_is_named_and_a_deadline_ends_it() {
    let lab = Lab::of_three().await;
    let hung = lab[0].spawn_actor::<Counter>("hung").await.unwrap();
    assert_eq!(
        hung.add(1, HOUR_MS).await.unwrap_err().kind(),
        ClusterErrorKind::OutcomeUnknown
    );
    let refused = hung.add(1, 0).await.unwrap_err();
    assert!(
        refused.is_transient() && refused.to_string().contains("is still running add"),
        "{refused}"
    );
    assert_eq!(
        (
            lab.problems(0).await,
            lab.reports(r#"add of the actor Counter "hung""#)
        ),
        (vec!["actor_stuck"], 1)
    );

    lab[0]
        .host_with::<Counter>(HostOptions::new().deadline(Duration::from_secs(2)))
        .await
        .unwrap();
    let ended = lab[0].spawn_actor::<Counter>("ended").await.unwrap();
    assert!(
        ended
            .add(1, HOUR_MS)
            .await
            .unwrap_err()
            .to_string()
            .contains("was cancelled after 2s")
    );
    assert_eq!(ended.add(5, 0).await.unwrap(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_state_that_could_not_be_loaded_is_not_saved() {
    let cluster = Cluster::for_test().await.unwrap();
    host_relays(&cluster).await;
    let relay = cluster.actor::<Relay>("a");
    relay.swap(7).await.unwrap();
    assert_eq!(
        relay.swap(13).await.unwrap_err().kind(),
        ClusterErrorKind::BadValue
    );
    assert_eq!(relay.swap(8).await.unwrap(), 7);
}

#[tokio::test(start_paused = true)]
async fn a_call_to_an_actor_that_no_longer_waits_is_no_cycle() {
    let cluster = Cluster::for_test().await.unwrap();
    host_relays(&cluster).await;
    cluster.actor::<Relay>("a").ask_for_call().await.unwrap();
    wait_ms(2_000).await;
    assert_eq!(cluster.actor::<Relay>("a").swap(0).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_method_can_start_an_actor_while_the_only_host_closes() {
    let cluster = Cluster::for_test().await.unwrap();
    host_relays(&cluster).await;
    let relay = cluster.actor::<Relay>("a");
    let close = async {
        wait_ms(300).await;
        cluster.close().await;
    };
    assert_eq!(
        tokio::join!(relay.pass(vec!['b']), close).0.unwrap(),
        "hello b"
    );
}
