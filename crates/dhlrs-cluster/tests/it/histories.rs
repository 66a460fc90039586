//! The law of the history: in an owned and in a strong store, it equals what a watch saw.

use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{ChangeKind, Shown};
use dhlrs_node::{ChangeLog, Node, StoreHandle, StoreLimits, StoreOptions, WatchEvent};
use dhlrs_process_testkit::Random;
use dhlrs_storage::{MemoryVfs, Survival, Vfs};
use dhlrs_wire::access::{Principal, PrincipalKind};
use dhlrs_wire::{LoggedChange, RefusalKind};

use crate::lab::{Lab, soon, wait_ms};

const PATTERN: &str = "t.**";

/// The revision, the path with any attribute, the old and the new content, the principal and the reason.
type Entry = (u64, String, Shown, Shown, String, String);

/// Makes random writes, and notes what a watch shows of them.
struct Witness {
    random: Random,
    seen: Vec<Entry>,
    last_revision: u64,
}

impl Witness {
    const fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed),
            seen: Vec::new(),
            last_revision: 0,
        }
    }

    async fn write(&mut self, store: &StoreHandle) {
        let random = &mut self.random;
        let name = random.pick(&["ada", "bo", "cem"]);
        let reason = format!("ticket {}", random.roll(3));
        let writer = store.clone().attributed_to(Arc::new(Principal::new(
            PrincipalKind::Jwt,
            name,
            Vec::new(),
        )));
        let (bag, number) = (
            format!("t.b{}", random.roll(3)),
            random.roll(50).cast_signed(),
        );
        let leaf = format!("{bag}.l{}", random.roll(4));
        let record = std::collections::BTreeMap::from([("l0", number), ("l1", 7)]);
        let mut watch = store.watch(PATTERN).await.unwrap();
        let written = match random.roll(9) {
            0 => writer.remove(bag.as_str()).reason(&reason).outcome().await,
            1 => {
                writer
                    .rename(leaf.as_str(), "l3")
                    .reason(&reason)
                    .outcome()
                    .await
            }
            2 => {
                writer
                    .move_to(leaf.as_str(), "t.b0.l2")
                    .reason(&reason)
                    .outcome()
                    .await
            }
            3 => {
                writer
                    .set(format!("{leaf}?unit").as_str(), number)
                    .reason(&reason)
                    .outcome()
                    .await
            }
            4 => {
                writer
                    .transaction(Vec::new())
                    .set_from(bag.as_str(), &record)
                    .add("t.sum", 1)
                    .reason(&reason)
                    .outcome()
                    .await
            }
            _ => {
                writer
                    .set(leaf.as_str(), number)
                    .reason(&reason)
                    .outcome()
                    .await
            }
        };
        if written.is_ok_and(|outcome| outcome.changed == Some(true)) {
            let Some(WatchEvent::Changes(told)) = soon(watch.next()).await else {
                panic!("the watch has ended");
            };
            self.last_revision = told.revision.number;
            for change in &told.changes {
                let mut see = |path, old, new| {
                    self.seen.push((
                        told.revision.number,
                        path,
                        old,
                        new,
                        format!("jwt:{name}"),
                        reason.clone(),
                    ));
                };
                if change.kind != ChangeKind::Attributes {
                    see(
                        change.path.to_string(),
                        change.old.clone(),
                        change.new.clone(),
                    );
                }
                for attribute in &change.attributes {
                    let [old, new] = [&attribute.old, &attribute.new]
                        .map(|value| value.clone().map_or(Shown::Absent, Shown::Scalar));
                    see(format!("{}?{}", change.path, attribute.name), old, new);
                }
            }
        }
    }

    /// Returns the last missing revision, or 0.
    async fn check(&self, store: &StoreHandle) -> u64 {
        let log = soon(store.change_log(PATTERN)).await.unwrap();
        let missing = log.missing.map_or(0, |missing| missing.revision);
        let listed = entries(&log);
        let later = |entries: &[Entry]| {
            Vec::from_iter(entries.iter().filter(|entry| entry.0 > missing).cloned())
        };
        assert_eq!(later(&listed), later(&self.seen));
        assert!(listed.iter().all(|entry| self.seen.contains(entry)));

        let mut paged: Vec<LoggedChange> = Vec::new();
        while let Some(next) = log.changes.get(paged.len()).filter(|_| paged.len() < 60) {
            let mut read = store.change_log(PATTERN).limit(7);
            if let Some(last) = paged.last() {
                read = read.before(last.position);
            }
            let page = read.await.unwrap();
            if page.changes.is_empty() {
                // A checkpoint in the background has pruned the log since the first read.
                let pruned = page.missing.map_or(0, |missing| missing.revision);
                assert!(pruned >= next.position.revision, "{page:?} lacks {next:?}");
                break;
            }
            paged.extend(page.changes);
        }
        assert_eq!(paged, log.changes[..paged.len()]);
        missing
    }
}

/// The oldest entry first.
fn entries(log: &ChangeLog) -> Vec<Entry> {
    let entries = log.changes.iter().rev().cloned().map(|change| {
        let attribute = change
            .attribute
            .map(|name| format!("?{name}"))
            .unwrap_or_default();
        let [principal, reason] = [change.principal, change.reason].map(Option::unwrap_or_default);
        (
            change.position.revision,
            format!("{}{attribute}", change.path),
            change.old,
            change.new,
            principal,
            reason,
        )
    });
    entries.collect()
}

fn seeds() -> std::ops::Range<u64> {
    0..if std::env::var_os("DHLRS_LONG").is_some() {
        30
    } else {
        2
    }
}

async fn owner(disk: &MemoryVfs, memory_bytes_max: u64) -> (Node, StoreHandle) {
    let limits = StoreLimits {
        window_changes_max: 20,
        ..StoreLimits::default()
    };
    let node = Node::builder("one/main".parse().unwrap())
        .store(StoreOptions::owned("main").limits(limits))
        .vfs(disk.clone())
        .data_dir("data")
        .memory_max(memory_bytes_max);
    let node = node.start().await.unwrap();
    let store = node.store("one/main/main").await.unwrap();
    (node, store)
}

#[tokio::test]
async fn the_history_of_an_owned_store_equals_its_watch_across_checkpoints_and_restarts() {
    for seed in seeds() {
        let (disk, mut witness, keeps_history) =
            (MemoryVfs::new(), Witness::new(seed), seed % 2 == 0);
        if keeps_history {
            disk.keep_history();
        }
        let mut missing = 0;
        for _ in 0..4 {
            let (node, store) = owner(&disk, u64::MAX).await;
            for _ in 0..60 {
                witness.write(&store).await;
            }
            missing = witness.check(&store).await;
            node.shutdown().await;
        }
        assert_eq!(missing == 0, keeps_history, "seed {seed}");
        assert!(missing < witness.last_revision);
    }
}

#[tokio::test(start_paused = true)]
async fn the_history_of_a_strong_store_equals_its_watch_at_each_member_across_elections() {
    for seed in seeds() {
        let mut lab = Lab::with(|config| config.checkpoint_bytes_min(8_000)).await;
        lab.disks.values().for_each(MemoryVfs::keep_history);
        let mut witness = Witness::new(seed);
        for round in 0..4 {
            let away = lab.by_role()[round % 2];
            let is_long = round == 3;
            lab.crash(away, Survival::SyncedOnly).await;
            wait_ms(5_000).await;
            for number in 0..if is_long { 150 } else { 8 } {
                let store = lab[(away + 1 + witness.random.below(2)) % 3].store();
                witness.write(&store).await;
                // The member needs a snapshot after two checkpoints, and one is due when the log outgrows the last.
                if is_long && number % 15 == 0 {
                    let filler = format!("{number:05}").repeat(20_000);
                    store.set("filler", filler).await.unwrap();
                    wait_ms(200).await;
                }
            }
            lab.start(away).await;
            lab.ready().await;
            for _ in 0..30 {
                let at = witness.random.below(3);
                witness.write(&lab[at].store()).await;
            }
            for at in 0..3 {
                let missing = witness.check(&lab[at].store()).await;
                assert_eq!(missing, 0, "seed {seed}, round {round}, member {at}");
            }
            assert!(!is_long || spans(&lab.disks[&away]) > 0, "seed {seed}");
        }
    }
}

/// The number of spans that a member has copied, or is copying.
fn spans(disk: &MemoryVfs) -> usize {
    let kept = disk.list("data/shop/1/stores/shop/history".as_ref());
    kept.iter().flatten().filter(|entry| entry.is_dir).count()
}

/// Returns in the middle of a copy, which takes no time on the paused clock.
async fn await_spans(disk: &MemoryVfs, count: usize) {
    soon(async {
        while spans(disk) < count {
            tokio::time::advance(Duration::from_micros(20)).await;
        }
    })
    .await;
}

/// A cluster whose history has many checkpoints.
async fn worn(witness: &mut Witness) -> Lab {
    let lab = Lab::with(|config| config.checkpoint_bytes_min(2_000)).await;
    lab.disks.values().for_each(MemoryVfs::keep_history);
    for _ in 0..150 {
        witness.write(&lab[0].store()).await;
        wait_ms(20).await;
    }
    lab
}

async fn replace_disk(lab: &mut Lab, at: usize) {
    lab.crash(at, Survival::SyncedOnly).await;
    let disk = MemoryVfs::new();
    disk.keep_history();
    lab.disks.insert(at, disk);
    lab.start(at).await;
}

#[tokio::test(start_paused = true)]
async fn the_history_outlives_every_disk_twice() {
    let mut witness = Witness::new(1);
    let mut lab = worn(&mut witness).await;
    for at in [0, 1, 2, 0, 1, 2] {
        replace_disk(&mut lab, at).await;
        lab.ready().await;
        assert_eq!(witness.check(&lab[at].store()).await, 0, "member {at}");
        for _ in 0..30 {
            witness.write(&lab[at].store()).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_the_history_goes_on_after_a_power_cut_and_an_election() {
    let mut witness = Witness::new(2);
    let mut lab = worn(&mut witness).await;
    let [leader, new, _] = lab.by_role();
    replace_disk(&mut lab, new).await;
    await_spans(&lab.disks[&new], 2).await;
    assert!(!lab[new].readiness().is_ready());
    lab.crash(new, Survival::SyncedOnly).await;
    let before = spans(&lab.disks[&new]);
    lab.start(new).await;
    await_spans(&lab.disks[&new], before + 1).await;
    lab.crash(leader, Survival::SyncedOnly).await;
    lab.start(leader).await;
    lab.ready().await;
    assert!(spans(&lab.disks[&new]) > before + 1);
    assert_eq!(witness.check(&lab[new].store()).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_member_is_ready_at_once_if_no_member_has_a_history() {
    let mut lab = Lab::with(|config| config.checkpoint_bytes_min(2_000)).await;
    let mut witness = Witness::new(3);
    for _ in 0..150 {
        witness.write(&lab[0].store()).await;
        wait_ms(20).await;
    }
    let began = tokio::time::Instant::now();
    replace_disk(&mut lab, 1).await;
    lab.ready().await;
    assert!(began.elapsed() < Duration::from_secs(20));
    assert!(witness.check(&lab[1].store()).await > 0);
}

#[tokio::test]
async fn large_values_come_in_pages_unless_the_memory_limit_leaves_no_room() {
    let disk = MemoryVfs::new();
    disk.keep_history();
    let (node, store) = owner(&disk, u64::MAX).await;
    for number in 0..12 {
        store
            .set(
                format!("t.n{number}").as_str(),
                "x".repeat(200_000).as_str(),
            )
            .await
            .unwrap();
    }
    let log = store.change_log("t.*").await.unwrap();
    let paths = Vec::from_iter(
        log.changes
            .iter()
            .rev()
            .map(|change| change.path.to_string()),
    );
    assert_eq!(
        paths,
        Vec::from_iter((0..12).map(|number| format!("t.n{number}")))
    );
    node.shutdown().await;

    let (_node, store) = owner(&disk, 4_000_000).await;
    let refused = store.change_log("t").await.unwrap_err();
    assert_eq!(refused.refusal(), Some(RefusalKind::StoreFull));
}
