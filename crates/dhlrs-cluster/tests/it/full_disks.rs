//! A cluster whose data fills its disks.

use dhlrs_node::StoreOptions;
use dhlrs_storage::Survival;
use dhlrs_wire::RefusalKind;

use crate::lab::{Lab, until, wait_ms};

const DISK_BYTES: u64 = 14 << 20;

/// Writes until the store refuses, or has written twice the size of a disk. Returns the refusal.
pub(crate) async fn fill(lab: &Lab, at: usize, keys: u64) -> Option<RefusalKind> {
    for n in 0..DISK_BYTES * 2 / 200_000 {
        let (path, text) = (
            format!("docs.d{}", n % keys),
            format!("{n:04}").repeat(50_000),
        );
        if let Err(error) = lab[at].store().set(path, text).await {
            return error.refusal();
        }
        wait_ms(50).await;
    }
    None
}

#[tokio::test(start_paused = true)]
async fn growing_writes_are_refused_until_a_removal_has_made_room() {
    let mut lab = Lab::of_three().await;
    lab[0]
        .dqueue::<u8>("jobs")
        .await
        .unwrap()
        .push(7)
        .await
        .unwrap();
    lab.disks
        .values()
        .for_each(|disk| disk.set_capacity_bytes(Some(DISK_BYTES)));
    assert_eq!(fill(&lab, 0, u64::MAX).await, Some(RefusalKind::StoreFull));
    // Data, a checkpoint of it and the reserve of 8 MiB leave room for 15 documents.
    let documents = lab.labels(0, "docs").len();
    assert!((13..=19).contains(&documents), "{documents}");
    // A checkpoint can free a little, so another program takes that.
    lab.disks
        .values()
        .for_each(|disk| disk.set_capacity_bytes(Some(DISK_BYTES - (2 << 20))));
    wait_ms(12_000).await;
    assert_eq!(lab.problems(0).await, ["disk_low"; 3]);

    lab.crash(2, Survival::SyncedOnly).await;
    lab.start(2).await;
    lab.ready().await;
    assert!(lab[2].store().get("docs.d0").await.unwrap().is_some());
    drop(lab[2].dlock("l").await.unwrap().lock().await.unwrap());
    let jobs = lab[2].dqueue::<u8>("jobs").await.unwrap();
    jobs.take()
        .await
        .unwrap()
        .retry("long ".repeat(500))
        .await
        .unwrap();
    jobs.take().await.unwrap().ack().await.unwrap();
    let (till, _) = lab
        .outsider(&[0], |node| {
            node.store(StoreOptions::owned("till").forward("sales.**", "shop/any/shop/sales"))
        })
        .await;
    till.store("till")
        .await
        .unwrap()
        .set("sales.s1", 5)
        .await
        .unwrap();
    wait_ms(10_000).await;
    assert!(lab.labels(0, "sales").is_empty());

    lab[0].store().remove("docs").await.unwrap();
    until("the forward has waited", || {
        lab.labels(0, "sales") == ["s1"]
    })
    .await;
    lab[0].store().set("docs.new", 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn small_disks_take_any_number_of_overwrites() {
    let lab = Lab::of_three().await;
    lab.disks
        .values()
        .for_each(|disk| disk.set_capacity_bytes(Some(DISK_BYTES)));
    assert_eq!(fill(&lab, 0, 2).await, None);
}

#[tokio::test(start_paused = true)]
async fn one_small_disk_refuses_nothing() {
    let lab = Lab::of_three().await;
    let [leader, small, _] = lab.by_role();
    lab.disks[&small].set_capacity_bytes(Some(DISK_BYTES));
    assert_eq!(fill(&lab, leader, u64::MAX).await, None);
}
