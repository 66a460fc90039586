//! A subscriber is killed, and resumes by revision.

use dhlrs_cluster::Cluster;

use super::crew::{note, numbers, test_with};

/// The subscriber is killed after so many further messages.
const KILL_EVERY: usize = 480;

/// Only worker 0 subscribes. It notes each message with its revision, in one line.
async fn subscribe(cluster: &Cluster, worker: usize) {
    if worker > 0 {
        return;
    }
    let topic = cluster.dpubsub::<u64>("t").await.unwrap();
    let journal = std::fs::read_to_string("journal").unwrap_or_default();
    let after = numbers(&journal, "got").last().map_or(0, |last| last[1]);
    let mut inbox = loop {
        let from: dhlrs_wire::RevisionFrom = after.to_string().parse().unwrap();
        match topic.subscribe().from(from).await {
            Ok(inbox) => break inbox,
            Err(error) => assert!(error.is_transient(), "{error}"),
        }
    };
    loop {
        let message = inbox.recv().await.unwrap();
        note(&format!("got {message} {}", inbox.revision().number));
    }
}

fn messages(total: u64) {
    test_with(subscribe, async |mut crew| {
        let topic = crew.start(2).await.dpubsub::<u64>("t").await.unwrap();
        let publish = async {
            for message in 0..total {
                // A message with an unknown outcome stays in the outbox, and two of three members are alive.
                while topic
                    .publish(message)
                    .await
                    .is_err_and(|error| error.is_transient())
                {}
            }
        };
        let kill = async {
            let mut kills = 0;
            loop {
                let got = numbers(&crew.journal().await, "got");
                if kills == crew.deaths && got.len() >= (kills + 1) * KILL_EVERY {
                    crew.kill(0);
                    kills += 1;
                } else if kills == crew.deaths
                    && got.last().is_some_and(|last| last[0] == total - 1)
                {
                    return got;
                }
            }
        };
        let ((), got) = tokio::join!(publish, kill);
        assert_eq!(
            got.iter().map(|line| line[0]).collect::<Vec<_>>(),
            Vec::from_iter(0..total)
        );
        assert_eq!(crew.deaths, total as usize / KILL_EVERY);
    });
}

#[test]
fn a_thousand_messages_arrive_in_order_through_two_kills() {
    messages(1_000);
}

#[test]
#[ignore = "the long form"]
fn ten_thousand_messages_arrive_in_order_through_twenty_kills() {
    messages(10_000);
}
