//! Nodes with nothing to say, and peers that are heard again.

use dhlrs::StoreOptions;
use dhlrs::reticulum::Radio;
use tokio::time::sleep;

use crate::field::{HOUR, MINUTE, Site, identity, travel_time};

async fn bytes_per_hour(site: &Site, hours: u32) -> u64 {
    let before = site.station.sent_bytes();
    sleep(hours * HOUR).await;
    (site.station.sent_bytes() - before) / u64::from(hours)
}

#[tokio::test(start_paused = true)]
async fn an_idle_node_with_two_links_sends_a_kilobyte_an_hour() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let base = Site::base(&radio).await;
        let teams = [Site::team(&radio, 1).await, Site::team(&radio, 2).await];
        travel_time(&teams[0].field, &teams[1].field, "hello").await;
        sleep(HOUR).await;
        let bytes = bytes_per_hour(&base, 24).await;
        println!("{bytes} B/h");
        assert!(bytes <= 1_000 && base.links() == 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_team_calls_rarely_while_its_base_is_away_or_refuses_it_and_at_once_when_that_restarts() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let team = Site::team(&radio, 1).await;
        sleep(HOUR).await;
        assert!(bytes_per_hour(&team, 4).await < 600);

        let refusing = Site::start(&radio, 0, |node| {
            node.listen("rns://radio")
                .allow(identity(9).key(), None)
                .store(StoreOptions::owned("own"))
        })
        .await;
        sleep(MINUTE).await;
        let before = team.station.sent_bytes();
        sleep(4 * MINUTE).await;
        assert_eq!(team.station.sent_bytes(), before);
        sleep(3 * HOUR).await;
        assert!(bytes_per_hour(&team, 8).await < 1_000);

        refusing.crash().await;
        let base = Site::base(&radio).await;
        assert!(travel_time(&base.field, &team.field, "welcome").await < MINUTE);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_team_leaves_its_dead_link_when_the_base_announces_a_restart() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, Site::team(&radio, 1).await);
        travel_time(&team.field, &base.field, "hello").await;
        sleep(2 * HOUR).await;
        base.crash().await;
        let base = Site::base(&radio).await;
        assert!(travel_time(&base.field, &team.field, "order").await < MINUTE);
    })
    .await;
}
