//! More than two nodes.

use dhlrs::reticulum::Radio;
use dhlrs::transport::MemoryPubSub;
use dhlrs::{Node, NodeErrorKind, ReticulumIdentity, StoreOptions};
use tokio::time::sleep;

use crate::field::{HOUR, MINUTE, Site, arrives, base_url, become_equal, identity};

#[tokio::test(start_paused = true)]
async fn five_nodes_become_equal_after_one_was_out_of_range_for_a_week() {
    let (radio, air) = Radio::builder()
        .bit_per_s(1_200)
        .loss_percent(10, 0)
        .build();
    air.carry(async {
        let mut sites = vec![Site::base(&radio).await];
        for number in 1..5 {
            sites.push(Site::team(&radio, number).await);
        }
        sites[4].node.connected(HOUR).await.unwrap();
        sites[4].station.set_in_range(false);
        for turn in 0..28 {
            for (number, site) in sites.iter().enumerate() {
                site.field
                    .set(format!("n{number}.turn{turn}"), turn)
                    .await
                    .unwrap();
                site.field.set("last", number as i64).await.unwrap();
            }
            sleep(6 * HOUR).await;
        }
        assert!(sites[0].field.get("n4").await.unwrap().is_none());
        sites[4].station.set_in_range(true);
        become_equal(&Vec::from_iter(&sites)).await;
        for number in 0..5 {
            let path = format!("n{number}.turn27");
            assert_eq!(sites[1].field.get_as(path).await.unwrap(), Some(27));
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_answers_at_the_address_of_another_is_refused_by_its_key() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let impostor = Node::builder("n0/main".parse().unwrap())
            .identity(identity(9))
            .transport("rns", identity(0).reticulum().on(radio.station()))
            .listen("rns://radio")
            .allow_any();
        let _impostor = impostor.start().await.unwrap();
        let team = Node::builder("n1/main".parse().unwrap())
            .transport("rns", identity(1).reticulum().on(radio.station()));
        let refusal = team.start().await.unwrap().dial(&base_url()).await;
        assert_eq!(refusal.kind(), NodeErrorKind::WrongPeer, "{refusal}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_faster_link_takes_over_from_the_radio_and_hands_back() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (broker, url) = (MemoryPubSub::new(), "memory+pubsub://broker/realm/base");
        let builder = |number| {
            Node::builder(format!("n{number}/main").parse().unwrap())
                .identity(identity(number))
                .transport("rns", identity(number).reticulum().on(radio.station()))
                .transport("memory+pubsub", broker.clone())
                .store(StoreOptions::replicated("field"))
        };
        let base = builder(0).listen("rns://radio").listen(url).allow_any();
        let base = base.start().await.unwrap();
        let team = builder(1).connect(base_url()).start().await.unwrap();
        let (there, here) = (
            base.store("field").await.unwrap(),
            team.store("field").await.unwrap(),
        );
        team.connected(HOUR).await.unwrap();

        let fast = async {
            // The radio tries once more, and is refused.
            sleep(10 * MINUTE).await;
            let before = radio.sent_bytes();
            here.set("photo", "x".repeat(200_000)).await.unwrap();
            sleep(MINUTE).await;
            assert!(there.get("photo").await.unwrap().is_some());
            assert!(radio.sent_bytes() - before < 1_000);
        };
        let pinned = format!("{url}?key={}", identity(0).key());
        tokio::select! {
            ended = team.dial(&pinned) => panic!("{ended}"),
            () = fast => {}
        }
        here.set("note", 1).await.unwrap();
        arrives(&there, "note").await;
    })
    .await;
}
