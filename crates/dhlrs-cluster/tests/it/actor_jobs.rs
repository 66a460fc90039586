//! Actors that push jobs, read without serialising, and are deleted.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use dhlrs_cluster::{
    ACTOR_JOBS_MAX, ActorContext, Cluster, ClusterErrorKind, QueueOptions, Readiness, actor,
};
use serde::{Deserialize, Serialize, Serializer};
use tokio::time::Instant;

use crate::lab::{Lab, until};

#[derive(Default, Serialize, Deserialize)]
struct Hall {
    sold: usize,
}

#[actor(crate = dhlrs_cluster)]
impl Hall {
    fn sell(&mut self, context: &ActorContext, seats: usize) {
        (0..seats).for_each(|seat| context.push("payments", seat));
        self.sold += seats;
        assert_ne!(seats, 13);
    }

    fn remind(&self, context: &ActorContext) {
        context.push_after("payments", 99, Duration::from_secs(3));
    }

    fn close(&mut self, context: &ActorContext) {
        context.push("payments", self.sold);
        context.delete();
    }

    #[read_only]
    fn sold(&self) -> usize {
        self.sold
    }

    #[read_only]
    fn cheat(&self, context: &ActorContext) {
        context.delete();
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_is_saved_with_the_state_or_not_at_all() {
    let cluster = Cluster::for_test().await.unwrap();
    let hall = cluster.spawn_actor::<Hall>("a").await.unwrap();
    hall.sell(2).await.unwrap();
    let (tree, _) = cluster.store().published().unwrap();
    let revision = |path: &str| tree.node(&path.parse().unwrap()).unwrap().revision();
    assert_eq!(
        revision("actors.Hall.a.sold"),
        revision("queues.payments.ready.#1")
    );
    assert_eq!(
        hall.sell(13).await.unwrap_err().kind(),
        ClusterErrorKind::BadValue
    );
    assert_eq!(
        hall.sell(ACTOR_JOBS_MAX + 1).await.unwrap_err().kind(),
        ClusterErrorKind::TooLarge
    );
    assert_eq!(
        hall.cheat().await.unwrap_err().kind(),
        ClusterErrorKind::BadValue
    );
    assert_eq!(hall.sold().await.unwrap(), 2);
    cluster.store().set("actors.Hall.a.sold", 0).await.unwrap();
    assert_eq!(
        hall.remind().await.unwrap_err().kind(),
        ClusterErrorKind::Conflict
    );
    let counts = cluster
        .dqueue::<usize>("payments")
        .await
        .unwrap()
        .counts()
        .await
        .unwrap();
    assert_eq!((counts.ready, counts.delayed), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn a_delay_follows_the_paused_clock_and_a_hopeless_job_is_not_retried() {
    let cluster = Cluster::for_test().await.unwrap();
    let hall = cluster.spawn_actor::<Hall>("a").await.unwrap();
    let jobs = cluster
        .dqueue_with::<usize>("payments", QueueOptions::new())
        .await
        .unwrap();
    // The real clock gets ahead.
    std::thread::sleep(Duration::from_millis(1_500));
    let began = Instant::now();
    hall.remind().await.unwrap();
    let job = jobs.take().await.unwrap();
    assert_eq!(began.elapsed().as_secs_f64().round(), 3.0);
    job.fail("no such card").await.unwrap();
    let dead = jobs.dead(0..9).await.unwrap();
    assert_eq!(
        Vec::from_iter(
            dead.iter()
                .map(|dead| (dead.job, dead.tries, dead.error.as_deref()))
        ),
        [(Some(99), 1, Some("no such card"))]
    );
}

#[tokio::test(start_paused = true)]
async fn a_deleted_actor_begins_again_even_if_its_state_was_unreadable() {
    let lab = Lab::of_three().await;
    lab[0].host::<Hall>().await.unwrap();
    let hall = lab[1].actor::<Hall>("a");
    hall.sell(1).await.unwrap();
    hall.close().await.unwrap();
    assert_eq!(hall.sold().await.unwrap(), 0);
    lab[1]
        .store()
        .set("actors.Hall.b.sold", "many")
        .await
        .unwrap();
    assert_eq!(
        lab[1].actor::<Hall>("b").sold().await.unwrap_err().kind(),
        ClusterErrorKind::BadValue
    );
    for name in ["b", "never"] {
        lab[2].delete_actor::<Hall>(name).await.unwrap();
    }
    assert_eq!(lab.labels(0, "actors.Hall"), [""; 0]);
    assert_eq!(lab.labels(0, "queues.payments.ready").len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_read_only_call_does_not_serialise_but_notices_a_write_from_outside() {
    static SERIALISED: AtomicU32 = AtomicU32::new(0);
    fn counted<S: Serializer>(n: &u8, to: S) -> Result<S::Ok, S::Error> {
        SERIALISED.fetch_add(1, Ordering::Relaxed);
        to.serialize_u8(*n)
    }
    #[derive(Default, Serialize, Deserialize)]
    struct Dial {
        #[serde(serialize_with = "counted")]
        n: u8,
    }
    #[actor(crate = dhlrs_cluster)]
    impl Dial {
        #[read_only]
        fn n(&self) -> u8 {
            self.n
        }
    }
    let cluster = Cluster::for_test().await.unwrap();
    cluster.store().set("actors.Dial.a.n", 1).await.unwrap();
    let dial = cluster.spawn_actor::<Dial>("a").await.unwrap();
    dial.n().await.unwrap();
    let loading = SERIALISED.load(Ordering::Relaxed);
    cluster.store().set("other", 1).await.unwrap();
    assert_eq!(dial.n().await.unwrap(), 1);
    assert_eq!(SERIALISED.load(Ordering::Relaxed), loading);
    cluster.store().set("actors.Dial.a.n", 2).await.unwrap();
    assert_eq!(
        dial.n().await.unwrap_err().kind(),
        ClusterErrorKind::Conflict
    );
    assert_eq!(dial.n().await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_member_without_a_quorum_is_not_ready() {
    let lab = Lab::of_three().await;
    let [_, follower, _] = lab.by_role();
    lab.stall(follower);
    until("no leader", || {
        lab[follower].readiness() == Readiness::NoLeader
    })
    .await;
    lab.heal();
    until("ready", || lab[follower].readiness().is_ready()).await;
}

#[tokio::test(start_paused = true)]
async fn a_hashed_name_and_a_random_default_are_stored_and_stay() {
    static IDS: AtomicU32 = AtomicU32::new(0);
    #[derive(Serialize, Deserialize)]
    struct Ticket {
        id: u32,
        uses: u32,
    }
    impl Default for Ticket {
        fn default() -> Self {
            Self {
                id: IDS.fetch_add(1, Ordering::Relaxed),
                uses: 0,
            }
        }
    }
    #[actor(crate = dhlrs_cluster)]
    impl Ticket {
        #[read_only]
        fn id(&self) -> u32 {
            self.id
        }

        fn punch(&mut self) {
            self.uses += 1;
        }
    }
    let cluster = Cluster::for_test().await.unwrap();
    let (store, ticket) = (
        cluster.store(),
        cluster.spawn_actor::<Ticket>("%").await.unwrap(),
    );
    let id = ticket.id().await.unwrap();
    assert_eq!(
        store.get_into("actors.Ticket.#0.id").await.unwrap(),
        Some(id)
    );
    for _ in 0..2 {
        ticket.punch().await.unwrap();
        assert_eq!(
            store.get_as("actors.Ticket.#0?key").await.unwrap(),
            Some("%".to_owned())
        );
    }
}
