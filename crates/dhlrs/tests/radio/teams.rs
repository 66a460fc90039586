//! More than two nodes.

use dhlrs::reticulum::Radio;
use dhlrs::{Node, NodeErrorKind};
use tokio::time::sleep;

use crate::field::{HOUR, Site, base_url, become_equal, identity};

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
