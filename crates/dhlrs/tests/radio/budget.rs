//! Budgets of airtime, measured at the antennas.

use std::io::Cursor;
use std::time::Duration;

use dhlrs::reticulum::Radio;
use dhlrs::{NodeHandle, StoreOptions};
use tokio::time::sleep;

use crate::field::{
    HOUR, MINUTE, Site, arrives, base_url, become_equal, cost, fetched, noise, survey, travel_time,
};

const BUDGET: &str = "&budget=5kB/h";

/// Does the work, and asserts that no site sends more than `bytes_max` in any hour since its start.
async fn within(bytes_max: u64, sites: &[&Site], work: impl Future<Output = ()>) {
    let mut samples = vec![vec![0]; sites.len()];
    let watch = async {
        loop {
            sleep(Duration::from_secs(10)).await;
            for (site, samples) in sites.iter().zip(&mut samples) {
                let sent = site.station.sent_bytes();
                let bytes = sent - samples[samples.len().saturating_sub(361)];
                assert!(bytes <= bytes_max, "{}: {bytes} B/h", site.node.name());
                samples.push(sent);
            }
        }
    };
    tokio::select! {
        () = work => {}
        () = watch => {}
    }
}

#[tokio::test(start_paused = true)]
async fn three_nodes_keep_their_budget_for_a_day_and_each_change_arrives() {
    for (bit_per_s, loss_percent) in [(1_200, 0), (1_200, 3), (50_000, 0)] {
        let (radio, air) = Radio::builder()
            .bit_per_s(bit_per_s)
            .loss_percent(loss_percent, 1)
            .build();
        air.carry(async {
            let site = |number| Site::in_mesh(&radio, number, BUDGET);
            let sites = [&site(0).await, &site(1).await, &site(2).await];
            within(5_000, &sites, async {
                let mut late = Vec::new();
                for turn in 0..48 {
                    let path = format!("wells.w{turn}.depth");
                    sites[turn % 3].field.set(&path, 31).await.unwrap();
                    sleep(30 * MINUTE).await;
                    for site in sites {
                        late.extend(
                            site.field
                                .get(&path)
                                .await
                                .unwrap()
                                .is_none()
                                .then_some(turn),
                        );
                    }
                }
                println!(
                    "{bit_per_s} bit/s, {loss_percent} % lost: later than the next change: {late:?}"
                );
                // The first hours also pay for the links.
                assert!(loss_percent > 0 || late.iter().all(|turn| *turn < 6));
                tokio::time::timeout(3 * HOUR, become_equal(&sites))
                    .await
                    .unwrap();
            })
            .await;
        })
        .await;
    }
}

async fn team_with_budget(radio: &Radio) -> Site {
    let forwarding = StoreOptions::owned("own").forward("out.**", "n0/main/own/in");
    Site::start(radio, 1, |node| {
        node.connect(base_url() + BUDGET).store(forwarding)
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn hours_of_waiting_for_the_budget_end_and_repeat_nothing() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, team_with_budget(&radio).await);
        within(5_000, &[&team], async {
            team.field
                .attach("photo", Cursor::new(noise(10_000)))
                .await
                .unwrap();
            arrives(&base.field, "photo").await;
            let value = || dhlrs::bag::Bytes::new(&noise(10_000));
            let photo = cost(&radio, async {
                assert!(fetched(&base.field, "photo").await == noise(10_000))
            })
            .await;
            team.field.set("report", value()).await.unwrap();
            let replica = cost(&radio, arrives(&base.field, "report")).await;
            team.own.set("out.report", value()).await.unwrap();
            let forward = cost(&radio, async {
                sleep(2 * HOUR).await;
                let report = NodeHandle::from(&team.node)
                    .report_of(None, true)
                    .await
                    .unwrap();
                assert!(
                    report.radio_waiting_bytes() >= 10_000
                        && report.airtime.unwrap().used_bytes > 2_500
                );
                arrives(&base.own, "in.report").await;
            })
            .await;
            println!("photo {photo:.0?}, replica {replica:.0?}, forward {forward:.0?}");
            for (took, bytes) in [photo, replica, forward] {
                assert!(took > 2 * HOUR && took < 6 * HOUR && bytes < 22_000);
            }
        })
        .await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_peer_without_a_budget_pauses_for_the_acknowledgements() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, team_with_budget(&radio).await);
        within(5_000, &[&team], async {
            travel_time(&team.field, &base.field, "hello").await;
            base.own
                .set("map", dhlrs::bag::Bytes::new(&noise(60_000)))
                .await
                .unwrap();
            let map = cost(&radio, async {
                drop(team.at_base().get("map").timeout(6 * HOUR).await.unwrap())
            })
            .await;
            println!("{map:.0?}");
            assert!(map.1 < 90_000);
            survey(&base.field).await;
            become_equal(&[&base, &team]).await;
        })
        .await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_budget_below_the_idle_cost_is_kept_and_is_a_problem() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (poor, other) = (
            Site::in_mesh(&radio, 0, "&budget=600B/h").await,
            Site::in_mesh(&radio, 1, BUDGET).await,
        );
        within(600, &[&poor], sleep(6 * HOUR)).await;
        assert_eq!(poor.problems().await, ["budget_too_low"]);
        assert!(other.problems().await.is_empty());
    })
    .await;
}
