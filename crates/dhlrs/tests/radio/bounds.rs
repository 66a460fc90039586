//! Two nodes at 1,200 bit/s, with a tenth of all packets lost.
#![expect(clippy::print_stdout, reason = "the figures are worth reading")]

use dhlrs::WatchEvent;
use dhlrs::reticulum::Radio;
use tokio::time::sleep;

use crate::field::{
    HOUR, MINUTE, Site, arrives, become_equal, cost, fetched, noise, survey, travel_time,
    work_apart,
};

async fn keeps_the_bounds(seed: u64) {
    let (radio, air) = Radio::builder()
        .bit_per_s(1_200)
        .loss_percent(10, seed)
        .build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, Site::team(&radio, 1).await);
        team.node.connected(HOUR).await.unwrap();

        work_apart(&base, &team).await;
        // A lost packet fails an attempt to link, and the next one comes up to 10 minutes later. So that wait has no tight bound.
        let (sites, began) = ([&base, &team], tokio::time::Instant::now());
        let link = async { team.node.connected(3 * HOUR).await.map(|_| began.elapsed()).unwrap() };
        let (link, merge) = tokio::join!(link, cost(&radio, become_equal(&sites)));
        assert_eq!(base.field.snapshot().await.unwrap().len(), 400);

        let forward = cost(&radio, async {
            for number in 0..100 {
                team.own.set(format!("out.n{number}"), number).await.unwrap();
            }
            arrives(&base.own, "in.n99").await;
        });
        let forward = forward.await;

        let large = cost(&radio, async {
            team.field.set("large", dhlrs::bag::Bytes::new(&noise(200_000))).await.unwrap();
            arrives(&base.field, "large").await;
        });
        let large = large.await;

        let idle = cost(&radio, sleep(6 * HOUR)).await;

        println!("seed {seed}: link {link:.0?}, merge {merge:.0?}, forward {forward:.0?}, 200 KB {large:.0?}, idle {idle:.0?}");
        assert!(merge.0 <= link + 20 * MINUTE && merge.1 <= 120_000);
        assert!(forward.0 <= 15 * MINUTE);
        assert!(large.1 <= 600_000);
        assert!(idle.1 <= 100_000);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_merge_a_forward_a_large_value_and_idle_hours_keep_their_bounds() {
    keeps_the_bounds(0).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "plays 20 patterns of loss"]
async fn the_bounds_hold_for_20_seeds() {
    for seed in 1..=20 {
        keeps_the_bounds(seed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_goes_on_after_an_hour_out_of_range() {
    let (radio, air) = Radio::builder().bit_per_s(300).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, Site::team(&radio, 1).await);
        team.node.connected(HOUR).await.unwrap();
        let mut watch = team.at_base().watch("alarm").timeout(HOUR).await.unwrap();
        team.station.set_in_range(false);
        sleep(HOUR).await;
        base.own.set("alarm", true).await.unwrap();
        team.station.set_in_range(true);
        let event = tokio::time::timeout(HOUR, watch.next()).await.unwrap();
        assert!(matches!(event, Some(WatchEvent::Changes(_))), "{event:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_write_whose_caller_has_given_up_arrives_once_and_floods_nothing() {
    let (radio, air) = Radio::builder().bit_per_s(300).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, Site::team(&radio, 1).await);
        team.node.connected(HOUR).await.unwrap();
        team.at_base().set("count", 0).timeout(HOUR).await.unwrap();
        sleep(10 * MINUTE).await;
        let (_, bytes) = cost(&radio, async {
            let at_once = std::time::Duration::from_secs(1);
            team.at_base()
                .add("count", 1)
                .timeout(at_once)
                .await
                .unwrap_err();
            sleep(20 * MINUTE).await;
        })
        .await;
        assert_eq!(base.own.get_as("count").await.unwrap(), Some(1));
        assert!(bytes < 10_000, "{bytes}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_photo_is_sent_once_and_gives_way_to_a_change() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, Site::team(&radio, 1).await);
        team.field
            .attach("photo", std::io::Cursor::new(noise(20_000)))
            .await
            .unwrap();
        arrives(&base.field, "photo").await;
        let change = async {
            sleep(MINUTE).await;
            travel_time(&team.field, &base.field, "alarm").await
        };
        let photo = cost(&radio, async {
            assert!(fetched(&base.field, "photo").await == noise(20_000))
        });
        let (photo, change) = tokio::join!(photo, change);
        println!("photo {photo:.0?}, change {change:.0?}");
        assert!(photo.1 < 35_000 && change < MINUTE / 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_photo_is_not_offered_by_radio_and_a_sync_says_so() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let (base, team) = (Site::base(&radio).await, Site::team(&radio, 1).await);
        let photo = std::io::Cursor::new(noise(20_000));
        team.field.attach("photo", photo).await.unwrap();
        let synced = team.field.sync().timeout(10 * MINUTE).await.unwrap();
        let kinds = Vec::from_iter(synced.notes.iter().map(|note| note.kind.name()));
        assert_eq!(kinds, ["files_only_here"]);
        sleep(10 * MINUTE).await;
        let missing = base
            .field
            .missing_attachments(dhlrs::path::Path::ROOT)
            .await;
        assert_eq!(missing.unwrap().len(), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_backlog_of_100_records_takes_less_than_half_of_its_single_changes() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let team = Site::team(&radio, 1).await;
        survey(&team.field).await;
        let base = Site::base(&radio).await;
        let (_, bytes) = cost(&radio, become_equal(&[&base, &team])).await;
        println!("{bytes} bytes, with the connection");
        assert!(bytes < 22_000);
    })
    .await;
}
